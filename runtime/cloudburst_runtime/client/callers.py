"""Calls that a function makes pass over the executors whose own functions make calls.

Law: this only narrows the choice among the executors of a lease, and never to none; or it chooses the
function's own, while that runs calls inline (`inlining`). What it goes by may be out of date: a call that
waits behind a caller all the same is handed over, as any other.

A client knows only its own calls, so an executor whose function waits for calls seems free to it. What is
sent there lies until it is stolen, which takes milliseconds and half a dozen messages.

But it is by what waits behind callers that the scheduler learns of cores without work (`scheduler.awaited`).
So they are passed over only if the others can keep all cores busy, or for short calls: those would be stolen
before the scheduler is told. And only for a few: hundreds are done no sooner for it.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping

from cloudburst_runtime.client.calls import Held
from cloudburst_runtime.client.silence import SILENT_LOAD
from cloudburst_runtime.ids import Millis, PeerName

FEW = 16
"""Up to so many calls for each of the others."""
LONG_MS = 20.0
"""A call that takes longer hardly notices a move, and is soon worth another executor. So may the first."""


class Callers:
    """What the client of a function knows of those like it.

    Parameters
    ----------
    is_calling
        Whether what an executor runs has made calls.
    cores
        How many executors can compute at once.
    load
        How many tasks of this client each has.
    """

    def __init__(
        self, is_calling: Callable[[PeerName], bool], cores: int, load: Mapping[PeerName, int]
    ) -> None:
        self._is_calling = is_calling
        self._cores = cores
        self._load = load
        self.own: PeerName = ""
        self.at_home_until: Millis = 0.0

    def at_home(self, held: Held, now: Millis) -> list[PeerName]:
        """The function's own executor, if a call would have to be summoned there from wherever it went."""
        return [self.own] if now < self.at_home_until and all(map(self._is_calling, held.executors)) else []

    def for_one(self, held: Held, near: list[PeerName]) -> list[PeerName]:
        """As `passed_over`, of one call: mostly the first executor takes it, whatever the others do."""
        is_free = not (self._load.get(near[0]) or self._is_calling(near[0]))
        return near if is_free else self.passed_over(held, near, 1)

    def passed_over(self, held: Held, near: list[PeerName], count: int) -> list[PeerName]:
        """Among which of a lease's executors to deal so many calls; all, if they load or run for long."""
        last = held.last
        if held.warmths is not None or not last or last[-1].ended - last[0].started > LONG_MS:
            return near
        load = self._load
        others = [peer for peer in near if not self._is_calling(peer) and load.get(peer, 0) < SILENT_LOAD]
        are_few = count + sum(load.get(peer, 0) for peer in others) <= FEW * len(others)
        return others if are_few and (held.short or len(others) >= self._cores) else near
