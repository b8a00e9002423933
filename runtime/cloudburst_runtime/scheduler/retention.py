"""Outdated plans, and versions that the registry has no room for, stay as long as calls may need them.

Law: such a plan goes when each client that ever had a lease on it is lost, or has said that it is done with
it; such a *surplus* version goes with its last plan. Plans are small, so many are asked about together; while
there is no surplus, no timer is set.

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
OUTDATED_MIN = 64
"""So many outdated plans are worth a question."""


class Retention:
    """Who may still need which plans."""

    def __init__(self, resend_ms: Millis, registry: Registry, pool: Pool, leases: Leases) -> None:
        self._resend_ms = resend_ms
        self._registry = registry
        self._pool = pool
        self._leases = leases
        self._plans: dict[PeerName, dict[int, None]] = {}
        self._pause = 1
        self._needed = 0
        """How many outdated plans had to stay the last time."""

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

    def set_aside(self, now: Millis) -> list[Effect]:
        """Versions have become surplus: `look`, unless their plans are gone already."""
        effects = self._unpin(self._registry.drop_surplus(), [])
        return effects + self.look(now) if self._registry.surplus else effects

    def tidy(self, now: Millis) -> list[Effect]:
        """Plans may have become outdated: `look` if they are many, and twice those that had to stay."""
        return self.look(now) if len(self._registry.outdated) >= max(OUTDATED_MIN, 2 * self._needed) else []

    def look(self, now: Millis, again: bool = False) -> list[Effect]:
        """Free what nobody needs, and ask about the rest; ever more seldom if it is ``again``."""
        effects = self._free()
        for client, leased in self._plans.items():
            if plans := [plan for plan in self._registry.outdated if plan in leased]:
                effects.append(Send(client, AskPlansDone(plans, self._leases.serial)))
        if not self._registry.surplus:
            return effects
        self._pause = min(2 * self._pause, PAUSE_MAX) if again else 1
        return [*effects, SetTimer(TIMER, now + self._pause * self._resend_ms)]

    def _free(self) -> list[Effect]:
        """Executors are told, of versions too: they may have fetched one after it was replaced."""
        outdated = self._registry.outdated
        plans = [plan for plan in outdated if not any(plan in leased for leased in self._plans.values())]
        for plan in plans:
            self._registry.drop(plan)
            self._leases.granted.pop(plan, None)  # who is done has given its lease back
        self._needed = len(outdated)
        return self._unpin(self._registry.drop_surplus(), plans)

    def _unpin(self, versions: list[tuple[str, int]], plans: list[int]) -> list[Effect]:
        told = self._pool.ready() if versions or plans else []
        return [Send(executor.name, Unpin(versions, plans)) for executor in told]
