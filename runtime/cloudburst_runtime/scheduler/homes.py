"""Which executor each client tries first, so that several do not all begin with the same one.

Law: this changes the order within a lease and nothing else, and nothing for the first client.

A client knows only its own calls, and sends one that is alone to the first executor of its lease. If it waits
there behind another client's, it is stolen; but not while C code keeps that executor's interpreter.
Clients that meet all the same are parted by the executor (`executor.crowding`).
"""

from __future__ import annotations

from itertools import count

from cloudburst_runtime.ids import PeerName
from cloudburst_runtime.messages import Hello, Plan
from cloudburst_runtime.scheduler.leases import Placement
from cloudburst_runtime.scheduler.pool import Pool
from cloudburst_runtime.scheduler.registry import Registry


class Homes:
    """Those of the clients of one pool. Each takes the lowest rank that is free at its first lease."""

    def __init__(self, registry: Registry, pool: Pool) -> None:
        self._registry, self._pool = registry, pool
        self._ranks: dict[PeerName, int | None] = {}

    def welcome(self, client: Hello) -> None:
        """That of a function gets none: it has rules of its own (`client.callers`)."""
        if self._pool.config.has_homes and all(each.pid != client.pid for each in self._pool.ready()):
            self._ranks.setdefault(client.name, None)

    def forget(self, client: PeerName) -> None:
        """It is lost: the next one takes its place, and finds what the executor there has loaded."""
        self._ranks.pop(client, None)

    def ordered(self, client: PeerName, plan: Plan, placement: Placement) -> Placement:
        """A placement in a client's order; as it is if the calls of all clients had better meet."""
        rank = self._ranks.get(client, 0)
        if rank is None:
            taken = set(self._ranks.values())
            rank = self._ranks[client] = next(each for each in count() if each not in taken)
        if not rank or self._is_for_all(plan):
            return placement
        eligible = self._eligible()
        return [_turned(names, eligible, rank) for names in placement]

    def _is_for_all(self, plan: Plan) -> bool:
        """Requests are to fill one batch; and a class may take long to build, unknown to a new client."""
        latest = self._registry.latest
        return any(node.batching or latest(node.function).kind == "class" for node in plan.nodes)

    def _eligible(self) -> set[PeerName]:
        """Not executors that came under load: they are to become idle again. Nor those of batching functions,
        which are the youngest."""
        regular = [e.name for e in self._pool.ready() if e.regular]
        return set(regular[: max(0, len(regular) - len(self._registry.batchers(gpu=False)))])


def _turned(names: list[PeerName], eligible: set[PeerName], rank: int) -> list[PeerName]:
    """Those that may be homes, from that of this rank on; then the others."""
    homes = [name for name in names if name in eligible]
    first = rank % max(1, len(homes))
    return [*homes[first:], *homes[:first], *(name for name in names if name not in eligible)]
