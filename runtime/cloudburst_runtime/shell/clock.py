"""Where shells read clocks. (The executor's sandbox times user code itself; cores are told the time.)"""

from __future__ import annotations

import contextlib
import mmap
import os
import struct
import time

from cloudburst_runtime.ids import HybridClock, Micros, Millis
from cloudburst_runtime.shell.names import CLOCK_NAME

ORIGIN = struct.Struct("q")
UPTIME: int = getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC)
"""The clock that nobody sets, and that goes on while a laptop sleeps."""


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

    def close(self) -> None:
        """Hold no file any more."""


class RuntimeClock(HybridClock):
    """The clock of all processes of a runtime's host: it follows the wall clock forward, but not back.

    Else a write would lose against an earlier one of another process, for as long as the wall clock was set
    back. The time is that since the host's start, after an origin, which lies in a file in ``directory`` that
    all have mapped. The node alone moves it (`reach`): users' tests make other processes travel in time.
    Without the file it is a process's own.

    Examples
    --------
    >>> import tempfile
    >>> with tempfile.TemporaryDirectory() as directory:
    ...     make_clock(directory)
    ...     RuntimeClock(directory).reach(tomorrow := wall_us() + 86_400_000_000)
    ...     RuntimeClock(directory).tick(0.0) >= tomorrow
    True
    """

    __slots__ = ("_origin",)

    def __init__(self, directory: str) -> None:
        super().__init__(0)
        self._origin: memoryview | list[Micros] = [wall_us() - _uptime_us()]
        with (
            contextlib.suppress(OSError, ValueError),
            open(os.path.join(directory, CLOCK_NAME), "r+b") as file,
        ):
            self._origin = memoryview(mmap.mmap(file.fileno(), ORIGIN.size)).cast("q")

    def read(self) -> Micros:
        """What time it is."""
        return self._origin[0] + _uptime_us()

    def reach(self, stamp: Micros) -> None:
        """Let it be no earlier than this from now on, for all processes."""
        if (origin := stamp - _uptime_us()) > self._origin[0]:
            self._origin[0] = origin

    def tick(self, now: Millis) -> Micros:
        """A stamp later than every stamp given out or observed before."""
        stamp = self._origin[0] + time.clock_gettime_ns(UPTIME) // 1000  # `read`, without two calls
        self.last = stamp if stamp > self.last else self.last + 1
        return self.last

    def close(self) -> None:
        """Hold no file any more."""
        self._origin = [self._origin[0]]


def make_clock(directory: str) -> None:
    """Make the file of a new runtime's `RuntimeClock`; raises `OSError` if there is no room."""
    with open(os.path.join(directory, CLOCK_NAME), "wb") as file:
        file.write(ORIGIN.pack(wall_us() - _uptime_us()))


def _uptime_us() -> Micros:
    return time.clock_gettime_ns(UPTIME) // 1000
