"""When the calls of a client have taken too long.

Law: the timer goes off no later than the earliest deadline of an unfinished call. Nearly all calls end in
time, and nobody says so here; their deadlines are dropped in bulk, and wake the client once at most.
"""

from __future__ import annotations

import heapq
from collections.abc import Iterator, Mapping, Sequence
from math import inf

from cloudburst_runtime.client.calls import OwnedCall
from cloudburst_runtime.effects import SetTimer
from cloudburst_runtime.ids import Millis
from cloudburst_runtime.messages import Failure

TIMER = "deadline"

SPARE_MAX = 64
"""So many deadlines are kept beyond two for each unfinished call."""


class Deadlines:
    """Those of one client's unfinished ``calls``, which are by number."""

    def __init__(self, calls: Mapping[int, OwnedCall]) -> None:
        self._calls = calls
        self._heap: list[tuple[Millis, int]] = []
        self._due: Millis = inf

    def add(self, calls: Sequence[OwnedCall]) -> list[SetTimer]:
        """These have time-outs (`OwnedCall.set_timeout`)."""
        if len(self._heap) > 2 * len(self._calls) + SPARE_MAX:
            self._heap = sorted(entry for entry in self._heap if entry[1] in self._calls)
        for call in calls:
            assert call.deadline is not None
            heapq.heappush(self._heap, (call.deadline, call.number))
            self._due = min(self._due, call.deadline)
        return [SetTimer(TIMER, self._due)]

    def late(self, now: Millis) -> Iterator[OwnedCall]:
        """The timer has gone off: the calls whose time is over."""
        while self._heap and (self._heap[0][0] <= now or self._heap[0][1] not in self._calls):
            _, number = heapq.heappop(self._heap)
            if number in self._calls:
                yield self._calls[number]

    def arm(self) -> list[SetTimer]:
        """After that, set it for the next one."""
        self._due = self._heap[0][0] if self._heap else inf
        return [SetTimer(TIMER, self._due)] if self._heap else []


def too_late(call: OwnedCall) -> Failure:
    """What such a call ends with."""
    return Failure(
        "CallTimeout",
        f"the call of {call.target!r} took longer than its timeout of {call.timeout:g} s, "
        "which counts from when it was made: it includes what the call waited behind others",
    )
