"""The timers that a core has set.

Law: decides from times that it is told, and owns no clock. Of a key only the time that was set last counts.
"""

from __future__ import annotations

import heapq
from collections.abc import Iterator
from math import inf

from cloudburst_runtime.ids import Millis

SPARE_MAX = 64
"""So many times that count no more are kept beyond one for each timer."""


class Timers:
    """Keys, each with the time at which it is due.

    Attributes
    ----------
    earliest
        None is due before; infinite if there is none.

    Examples
    --------
    >>> timers = Timers()
    >>> for key, due in [("tea", 3.0), ("egg", 5.0), ("tea", 9.0)]:
    ...     timers.set(key, due)
    >>> list(timers.take(now=6.0)), timers.earliest
    (['egg'], 9.0)
    >>> list(timers.take(now=9.0)), timers.earliest
    (['tea'], inf)
    """

    __slots__ = ("_due", "_heap", "earliest")

    def __init__(self) -> None:
        self.earliest: Millis = inf
        self._heap: list[tuple[Millis, str]] = [(inf, "")]
        self._due: dict[str, Millis] = {}

    def set(self, key: str, due: Millis) -> None:
        """Set a timer, or move it."""
        if self._due.get(key) == due:
            return
        if due < self.earliest:  # first, as a signal's handler may raise amid this
            self.earliest = due
        heapq.heappush(self._heap, (due, key))
        self._due[key] = due

    def take(self, now: Millis) -> Iterator[str]:
        """The keys that are due, the earliest first; also those that are set meanwhile."""
        heap = self._heap
        while heap[0][0] <= now:
            due, key = heap[0]
            if is_set := self._due.get(key) == due:
                del self._due[key]  # first again: what is set is to be in the heap
            heapq.heappop(heap)
            if is_set:
                yield key
        if len(heap) > 2 * len(self._due) + SPARE_MAX:  # late ones would stay until their time has come
            heap[:] = [*sorted([(due, key) for key, due in self._due.items()]), (inf, "")]
        while heap[0][0] < inf and self._due.get(heap[0][1]) != heap[0][0]:
            heapq.heappop(heap)  # it was moved: nobody is to wake up for it
        self.earliest = heap[0][0]
