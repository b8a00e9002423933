"""Where shells read clocks. (The executor's sandbox times user code itself; cores are told the time.)"""

from __future__ import annotations

import contextlib
import mmap
import os
import struct
import time

from cloudburst_runtime.ids import HybridClock, Micros, Millis
from cloudburst_runtime.shell.names import CLOCK_NAME
from cloudburst_runtime.steady import MONOTONIC

ORIGIN = struct.Struct("q")
UPTIME: int = getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC)
"""The clock that nobody sets, and that goes on while a laptop sleeps."""


def now_ms() -> Millis:
    """The host's monotonic clock, in milliseconds: the same in every process of the host."""
    return time.clock_gettime(MONOTONIC) * 1000.0


def wall_us() -> Micros:
    """The host's wall clock; not by `time.time`, which users' tests freeze."""
    return time.clock_gettime_ns(time.CLOCK_REALTIME) // 1000


def uptime_us() -> Micros:
    """The time since the host was started."""
    return time.clock_gettime_ns(UPTIME) // 1000


class HostClock(HybridClock):
    """A hybrid logical clock that reads for each stamp how long this host is up, and adds an origin.

    The monotonic clock stands still while a laptop sleeps, and the wall clock may be set back. Who went by
    either would be behind others then, and of two writes the earlier one would stay.
    """

    __slots__ = ("_origin",)

    def __init__(self) -> None:
        super().__init__(0)
        self._origin: memoryview | list[Micros] = [wall_us() - uptime_us()]

    def read(self) -> Micros:
        """What time it is."""
        return self._origin[0] + uptime_us()

    def tick(self, now: Millis) -> Micros:
        """A stamp later than every stamp given out or observed before."""
        stamp = self._origin[0] + time.clock_gettime_ns(UPTIME) // 1000  # `read`, without two calls
        self.last = stamp if stamp > self.last else self.last + 1
        return self.last

    def close(self) -> None:
        """Hold no file any more."""
        self._origin = [self._origin[0]]


class RuntimeClock(HostClock):
    """The clock of all processes of a runtime's host: it follows the wall clock forward, but not back.

    The origin lies in a file in ``directory`` that all have mapped. The node alone moves it (`reach`): users'
    tests make other processes travel in time. Without the file it is a process's own.

    Examples
    --------
    >>> import tempfile
    >>> with tempfile.TemporaryDirectory() as directory:
    ...     make_clock(directory)
    ...     RuntimeClock(directory).reach(tomorrow := wall_us() + 86_400_000_000)
    ...     RuntimeClock(directory).tick(0.0) >= tomorrow
    True
    """

    __slots__ = ()

    def __init__(self, directory: str) -> None:
        super().__init__()
        with (
            contextlib.suppress(OSError, ValueError),
            open(os.path.join(directory, CLOCK_NAME), "r+b") as file,
        ):
            self._origin = memoryview(mmap.mmap(file.fileno(), ORIGIN.size)).cast("q")

    def reach(self, stamp: Micros) -> None:
        """Let it be no earlier than this from now on, for all processes."""
        if (origin := stamp - uptime_us()) > self._origin[0]:
            self._origin[0] = origin


class RemoteClock(HostClock):
    """A runtime's clock as another host knows it, which asks for the time now and then.

    The answer was true at some moment between question and arrival (Cristian, "Probabilistic clock
    synchronization", 1989). Clocks that may agree are taken to: mostly they do, better than this could tell.

    Examples
    --------
    >>> clock = RemoteClock()
    >>> clock.begin(tomorrow := wall_us() + 86_400_000_000, asked=uptime_us())
    >>> clock.tick(0.0) >= tomorrow
    True
    """

    __slots__ = ()

    def begin(self, theirs: Micros, asked: Micros) -> None:
        """As `follow`, of the first answer, whose question has waited for the connection: a wrong clock is
        set to the least that it can be, for a stamp that is ahead makes others' later writes lose."""
        least = theirs - uptime_us()
        if not least <= self._origin[0] <= theirs - asked:
            self._origin[0] = least

    def follow(self, theirs: Micros, asked: Micros) -> None:
        """The runtime's clock showed ``theirs`` between the uptime ``asked`` and now: move as little as
        that takes, so that a late answer does no harm."""
        self._origin[0] = min(max(self._origin[0], theirs - uptime_us()), theirs - asked)


def make_clock(directory: str) -> None:
    """Make the file of a new runtime's `RuntimeClock`; raises `OSError` if there is no room."""
    with open(os.path.join(directory, CLOCK_NAME), "wb") as file:
        file.write(ORIGIN.pack(wall_us() - uptime_us()))
