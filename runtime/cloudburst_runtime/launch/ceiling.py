"""The ``memory_limit`` of executors, which gives way a little.

Law: no executor stays without any memory for longer than `LOOK_MS`; none has more than its limit, its
ballast and `GRACE_BYTES_MAX`.

To carry an exception through a ``with`` or ``finally``, CPython needs memory for one integer. Without that it
tries again for ever, and neither a signal nor another thread gets a turn: help has to come from outside.
"""

from __future__ import annotations

import contextlib
import os
import resource

from cloudburst_runtime.config import Config
from cloudburst_runtime.executor.ballast import BALLAST_BYTES
from cloudburst_runtime.ids import Millis
from cloudburst_runtime.shell import heap, memory

THREAD_BYTES = 40 << 20
"""What OpenBLAS reserves for a thread, mostly in vain. Where it cannot, it hangs or ends the process."""
LOOK_MS = 1_000.0
FULL_BYTES = 1 << 18
"""With less than this left, the C library's heap may be unable to grow."""
GRACE_BYTES, GRACE_BYTES_MAX = 2 << 20, 16 << 20
"""So much more is given to one that is full: at each look, and in all."""


def allowance(taken: int, allowed: int, usual: int) -> int | None:
    """How many bytes an executor may have from now on; None if it is full, and is to get no more."""
    most = usual + GRACE_BYTES_MAX
    if taken > most - FULL_BYTES:
        return None
    if taken > allowed - FULL_BYTES:
        return min(most, taken + GRACE_BYTES)
    return usual if taken < usual - GRACE_BYTES else allowed


class Ceiling:
    """That of all executors of a runtime that has a limit."""

    def __init__(self, config: Config) -> None:
        further = min(config.threads, os.cpu_count() or 1) - 1
        self._soft = config.executor_memory_bytes + further * THREAD_BYTES + BALLAST_BYTES
        self._hard = self._soft + GRACE_BYTES_MAX
        self._due: Millis = 0.0

    def impose(self) -> None:
        """On this process, which has one thread so far."""
        heap.share()
        resource.setrlimit(resource.RLIMIT_DATA, (self._soft, self._hard))

    def wait_ms(self, now: Millis) -> Millis:
        """How long it is until the next `look`."""
        return max(0.0, self._due - now)

    def look(self, pids: list[int], now: Millis) -> list[int]:
        """Give more to those that are full, and take it back once it is not needed; who is beyond help."""
        self._due = now + LOOK_MS
        return [pid for pid in pids if not self._make_room(pid)]

    def _make_room(self, pid: int) -> bool:
        """False if it has none, and is to get no more."""
        if taken := memory.data_bytes(pid):
            with contextlib.suppress(OSError):  # it has ended
                soft, hard = resource.prlimit(pid, resource.RLIMIT_DATA)
                if hard != self._hard or soft < self._soft:  # user code's own
                    return True
                allowed = allowance(taken, soft, self._soft)
                if allowed is None:
                    return False
                if allowed != soft:
                    resource.prlimit(pid, resource.RLIMIT_DATA, (allowed, hard))
        return True
