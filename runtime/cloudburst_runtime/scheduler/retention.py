"""Versions that the registry has no room for stay as long as calls may need them.

Law: such a *surplus* version goes when each client that ever had a lease on a plan with it is lost, or has
said that it is done with that plan; or when the registry drops the plan. While there is no surplus, nothing
is sent and no timer is set.

No call passes through the scheduler, so it has to ask. A client that is done with an outdated plan stays so,
for only a call that has the plan can ask for it again: an answer is true however late and often it comes.
"""

from __future__ import annotations

from collections.abc import Iterable

from cloudburst_runtime.effects import Send, SetTimer
from cloudburst_runtime.ids import Millis, PeerName
from cloudburst_runtime.messages import AskPlansDone, Unpin
from cloudburst_runtime.scheduler.events import Effect
from cloudburst_runtime.scheduler.leases import Leases
from cloudburst_runtime.scheduler.pool import Pool
from cloudburst_runtime.scheduler.registry import Registry

TIMER = "retention"
PAUSE_MAX = 8
"""So many times ``resend_ms`` pass between two questions at most."""


class Retention:
    """Who may still need which plans."""

    def __init__(self, resend_ms: Millis, registry: Registry, pool: Pool, leases: Leases) -> None:
        self._resend_ms = resend_ms
        self._registry = registry
        self._pool = pool
        self._leases = leases
        self._plans: dict[PeerName, dict[int, None]] = {}
        self._pause = 1

    def leased(self, client: PeerName, plan: int) -> None:
        """A client may make calls of this plan."""
        self._plans.setdefault(client, {})[plan] = None

    def done(self, client: PeerName, plans: Iterable[int]) -> list[Effect]:
        """A client will not need these plans again."""
        for plan in plans:
            self._plans.get(client, {}).pop(plan, None)
        return self._free()

    def forget(self, client: PeerName) -> list[Effect]:
        """A client is lost, and its calls with it."""
        return self._free() if self._plans.pop(client, None) else []

    def dropped(self, plans: Iterable[int]) -> None:
        """The registry knows these plans no more."""
        for plan in plans:
            for leased in self._plans.values():
                leased.pop(plan, None)

    def look(self, now: Millis, again: bool = False) -> list[Effect]:
        """Free what nobody needs, and ask about the rest; ever more seldom if it is ``again``."""
        effects = self._free()
        if not self._registry.surplus:
            return effects
        outdated = self._registry.surplus_by_plan()
        for client, leased in self._plans.items():
            if plans := [plan for plan in outdated if plan in leased]:
                effects.append(Send(client, AskPlansDone(plans, self._leases.serial)))
        self._pause = min(2 * self._pause, PAUSE_MAX) if again else 1
        return [*effects, SetTimer(TIMER, now + self._pause * self._resend_ms)]

    def _free(self) -> list[Effect]:
        """Executors are told, too: they may have fetched a version after it was replaced."""
        outdated = self._registry.surplus_by_plan()
        used = [plan for plan in outdated if any(plan in leased for leased in self._plans.values())]
        needed = {key for plan in used for key in outdated[plan]}
        freed = [key for key in self._registry.surplus if key not in needed]
        for key in freed:
            del self._registry.surplus[key]
        return [Send(executor.name, Unpin(freed)) for executor in self._pool.ready()] if freed else []
