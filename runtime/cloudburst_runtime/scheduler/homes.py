"""Which executor each client tries first, so that several do not all begin with the same one.

Law: this changes the order within a lease and nothing else, and nothing for a client that is the only one.

A client knows only its own calls, and sends one that is alone to the first executor of its lease. If it waits
there behind another client's, it is stolen; but not while C code keeps that executor's interpreter.
"""

from __future__ import annotations

from itertools import count

from cloudburst_runtime.ids import PeerName
from cloudburst_runtime.messages import Hello, Plan
from cloudburst_runtime.scheduler.leases import Placement
from cloudburst_runtime.scheduler.pool import Pool


class Homes:
    """Those of the clients of one pool. Each takes the lowest rank that is free at its first lease."""

    def __init__(self, pool: Pool) -> None:
        self._pool = pool
        self._ranks: dict[PeerName, int | None] = {}

    def welcome(self, client: Hello) -> None:
        """That of a function gets none: it has rules of its own (`client.callers`)."""
        if self._pool.config.has_homes and all(each.pid != client.pid for each in self._pool.ready()):
            self._ranks.setdefault(client.name, None)

    def forget(self, client: PeerName) -> None:
        """It is lost: the next one takes its place, and finds what the executor there has loaded."""
        self._ranks.pop(client, None)

    def ordered(self, client: PeerName, plan: Plan, placement: Placement) -> Placement:
        """A placement in a client's order; as it is if a function batches, where all requests are to meet."""
        rank = self._ranks.get(client, 0)
        if rank is None:
            taken = set(self._ranks.values())
            rank = self._ranks[client] = next(each for each in count() if each not in taken)
        if not rank or any(node.batching for node in plan.nodes):
            return placement
        return [self._turned(names, rank) for names in placement]

    def _turned(self, names: list[PeerName], rank: int) -> list[PeerName]:
        """Executors that came under load stay last: they are to become idle again."""
        executors = self._pool.executors
        regular = [name for name in names if executors[name].regular]
        first = rank % max(1, len(regular))
        return [*regular[first:], *regular[:first], *(name for name in names if not executors[name].regular)]
