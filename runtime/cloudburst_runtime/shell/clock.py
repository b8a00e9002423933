"""Where shells read clocks. (The executor's sandbox times user code itself; cores are told the time.)"""

from __future__ import annotations

import time

from cloudburst_runtime.ids import HybridClock, Micros, Millis


def now_ms() -> Millis:
    """The host's monotonic clock, in milliseconds: the same in every process of the host."""
    return time.monotonic() * 1000.0


class HostClock(HybridClock):
    """A hybrid logical clock that reads this host's wall clock for each stamp.

    The monotonic one stands still while a laptop sleeps. Who went by that would be behind all processes that
    are started afterwards, for good, and of two writes the earlier one would stay.
    """

    __slots__ = ()

    def __init__(self) -> None:
        super().__init__(0)

    def tick(self, now: Millis) -> Micros:
        """A stamp later than every stamp given out or observed before."""
        wall = (
            time.clock_gettime_ns(time.CLOCK_REALTIME) // 1000
        )  # not `time.time`, which users' tests freeze
        self.last = wall if wall > self.last else self.last + 1
        return self.last
