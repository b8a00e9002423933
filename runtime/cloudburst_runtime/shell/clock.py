"""Where shells read clocks. (The executor's sandbox times user code itself; cores are told the time.)"""

from __future__ import annotations

import time

from cloudburst_runtime.ids import HybridClock, Micros, Millis


def now_ms() -> Millis:
    """The host's monotonic clock, in milliseconds: the same in every process of the host."""
    return time.monotonic() * 1000.0


def wall_us() -> Micros:
    """The host's wall clock; not by `time.time`, which users' tests freeze."""
    return time.clock_gettime_ns(time.CLOCK_REALTIME) // 1000


def lead_of(theirs: Micros, asked: Micros, answered: Micros) -> Micros:
    """How far another host's wall clock is ahead, which showed ``theirs`` between two times of ours.

    Clocks that may agree are taken to: mostly they do, better than this could tell. Otherwise it is the least
    that it can be: who errs is to be behind, for a stamp that is ahead makes others' later writes lose.

    Examples
    --------
    >>> lead_of(15, 10, 20), lead_of(500, 10, 20), lead_of(-500, 10, 20)
    (0, 480, -520)
    """
    return 0 if asked <= theirs <= answered else theirs - answered


class HostClock(HybridClock):
    """A hybrid logical clock that reads this host's wall clock for each stamp.

    The monotonic one stands still while a laptop sleeps. Who went by that would be behind all processes that
    are started afterwards, for good, and of two writes the earlier one would stay.

    ``lead_us`` is added: on another host than the runtime's, it makes up for the difference of the two.
    """

    __slots__ = ()

    def __init__(self, lead_us: Micros = 0) -> None:
        super().__init__(lead_us)

    def tick(self, now: Millis) -> Micros:
        """A stamp later than every stamp given out or observed before."""
        wall = wall_us() + self._offset_us
        self.last = wall if wall > self.last else self.last + 1
        return self.last
