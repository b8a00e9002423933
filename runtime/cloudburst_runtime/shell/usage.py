"""How much of the processors this process uses: whether it computes, or waits for something else.

Law: what a process does is what all its threads do, and all processes that it has started: a function may
compute in the threads of a library (polars, OpenMP) or in a pool of processes, while its own thread waits.
Nor does it wait for nothing while a store computes for it. What it computes may be no more than `Polls`.
"""

from __future__ import annotations

import contextlib
import math
import os
import time
from collections.abc import Iterator, Sequence

from cloudburst_runtime.ids import Millis
from cloudburst_runtime.shell import brief
from cloudburst_runtime.shell.clock import now_ms

STORE_MS = 1.0
"""Where there is a disk or a network, what is longer than this is taken for a wait for them."""

KEYS_MAX = 1_000
"""More keys are not told apart."""

HELD_POLLS = 0.25
"""So much of a poll it is to read a key that the cache holds: that leaves more of the time for computing."""


class Usage:
    """Counts from when it is made, from the last `begin` or the last `share`, whichever was latest.

    ``in_memory``: all stores are on this host and wait for no disk, so one that answers late is busy.
    """

    def __init__(self, in_memory: bool = False) -> None:
        self._store_ms = math.inf if in_memory else STORE_MS
        self._asked_at: Millis = math.inf
        self._at, self._used, self._threads = now_ms(), _used_ms(), dict(_threads(os.getpid()))
        self._stores = self._before_ms = 0.0

    def begin(self) -> None:
        """Count from now on."""
        at, used, threads = now_ms(), _used_ms(), dict(_threads(os.getpid()))
        self._before_ms += self._counted(used, threads)
        self._at, self._used, self._threads, self._stores = at, used, threads, 0.0

    def total_ms(self) -> float:
        """All that was counted since it was made; the next `share` is none the different for it."""
        return self._before_ms + self._counted(_used_ms(), dict(_threads(os.getpid())))

    def _counted(self, used: float, threads: dict[str, float]) -> float:
        busy = sum(now - self._threads.get(thread, 0.0) for thread, now in threads.items())
        return max(busy, used - self._used) + self._stores + max(0.0, self._waited(self._asked_at))

    def asks_store(self) -> Millis:
        """A store is asked now, which may take longer than from one `share` to the next; returns the time."""
        self._asked_at = now = now_ms()
        return now

    def asked_store(self, since: Millis) -> None:
        """A store has answered what it was asked then. More processes would only have it answer later."""
        self._asked_at = math.inf
        self._stores += self._waited(since)

    @contextlib.contextmanager
    def store_is_behind(self) -> Iterator[None]:
        """A wait for one that has too much to do counts in full, though it be for a disk or a network."""
        usual_ms, self._store_ms = self._store_ms, math.inf
        since = self.asks_store()
        try:
            yield
        finally:
            self.asked_store(since)
            self._store_ms = usual_ms

    def _waited(self, since: Millis) -> Millis:
        return min(self._store_ms, now_ms() - max(since, self._at))

    def share(self) -> float:
        """The share of a processor that was used, or would have been had there been one: 0 to 1 or more.

        On a busy machine, who computes gets little of a processor: so to be ready to run counts as well. That
        is known of threads that are still there; of others, what they have used.
        """
        at, before_ms = self._at, self._before_ms
        self.begin()
        return (self._before_ms - before_ms) / max(1.0, self._at - at)


class Polls:
    """How often something is asked for, to the processor's time that is used meanwhile."""

    def __init__(self) -> None:
        self._last = (0.0, 0, 0.0)
        self._asked = self._told = 0
        self._keys: set[str] = set()

    def by_client(self, kind: str, keys: Sequence[str]) -> None:
        """A function reads these keys by a client of its own, as with ``cb.get``; or it changes one."""
        if kind != "read":
            self._told += 1
            return
        self._asked += len(keys)
        if len(self._keys) < KEYS_MAX:
            self._keys.update(keys[:KEYS_MAX])

    def keys(self) -> int:
        """How many different ones were read so since the last time."""
        keys, self._keys = self._keys, set()
        return len(keys)

    def rate(self, asked: int, told: int, held: int = 0, started_ms: float = 0.0) -> float:
        """For each millisecond since the last time, from totals; 0 if something was told as well.

        ``held``: reads besides, of keys that the cache held. ``started_ms``: see `started_ms`.
        """
        polls, told = asked + self._asked + held * HELD_POLLS, told + self._told
        (polls_then, told_then, then), used = self._last, time.process_time() * 1000.0 + started_ms
        self._last = (polls, told, used)
        return (polls - polls_then) / max(1.0, used - then) if told == told_then else 0.0


def surplus_ms() -> float:
    """How much more this thread has computed than slept, since some time; to wait for a processor is neither.

    Where the system does not tell of that wait, it counts as sleep.
    """
    ready_ms = 0.0
    with contextlib.suppress(OSError, ValueError, IndexError):
        ready_ms = int(_read("/proc/thread-self/schedstat")[1]) / 1e6
    used_ms = time.thread_time() * 1000.0
    return used_ms - (now_ms() - used_ms - ready_ms)


def started_ms() -> float:
    """What the processes that this one has started have used, whether they have ended or not."""
    threads = dict(_threads(os.getpid())) if _has_children() else {}
    with contextlib.suppress(OSError):
        for own in os.listdir("/proc/self/task") if threads else ():
            threads.pop(own, None)
    return sum(threads.values()) + sum(os.times()[2:4]) * 1000


def _used_ms() -> float:
    """What this process has used, and those that it has started and that have ended."""
    return sum(os.times()[:4]) * 1000


def _threads(process: int) -> Iterator[tuple[str, float]]:
    """The threads of a process and of those that it has started, with how many milliseconds each has run or
    was ready to; nothing where the system does not say so."""
    is_parent = process != os.getpid() or _has_children()
    with contextlib.suppress(OSError):
        for thread in os.listdir(f"/proc/{process}/task"):
            with contextlib.suppress(OSError, ValueError):  # it has just ended
                running, ready, _ = _read(f"/proc/{process}/task/{thread}/schedstat")
                yield thread, (int(running) + int(ready)) / 1e6
                for child in _read(f"/proc/{process}/task/{thread}/children") if is_parent else ():
                    yield from _threads(int(child))


def _has_children() -> bool:
    """Whether this process may have any: one system call spares most executors a dozen files."""
    try:
        os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOHANG | os.WNOWAIT)
    except (ChildProcessError, AttributeError):  # the latter where there is no /proc either
        return False
    return True


def _read(path: str) -> list[str]:
    return os.fsdecode(brief.contents(path)).split()
