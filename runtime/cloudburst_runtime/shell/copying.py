"""Copies into shared memory; large ones by two threads, as one processor gets half of what memory can give.

Law: once a `Copy` has ended, nothing more is written, whoever was at work on it. What the memory is for is
not known here.

Both threads take one stretch after the other, so the caller does all by itself if the other one gets no
processor, and waits for no more than one stretch of the other's.
"""

from __future__ import annotations

import _thread
import contextlib
import mmap
import os
import queue
import threading
from collections import deque
from collections.abc import Callable
from functools import cache, partial
from typing import Any

from cloudburst_runtime.imported import imported
from cloudburst_runtime.shell.processors import to_spare

STRETCH_BYTES = 1 << 20
"""Copied at a time; in between other threads get their turn, and interrupts are seen."""
LAST = 2
"""So many stretches take about as long as to wake a process."""
HELPED_BYTES_MIN = 6 * STRETCH_BYTES
"""Of less, most is done before another thread is awake."""


class Copy:
    """Some buffers on their way into memory.

    Parameters
    ----------
    buffers, starts
        What is copied, and where each of them is to begin.

    Examples
    --------
    >>> memory = mmap.mmap(-1, 8)
    >>> Copy([memoryview(b"ab"), memoryview(b"cd")], [0, 4]).into(memory, 1, lambda: None)
    >>> memory[:7]
    b'\\x00ab\\x00\\x00cd'
    """

    def __init__(self, buffers: list[memoryview], starts: list[int]) -> None:
        self._left: deque[tuple[int, memoryview]] = deque()
        self._size = 0
        for buffer, start in zip(buffers, starts, strict=True):
            self._size += buffer.nbytes
            for at in range(0, buffer.nbytes, STRETCH_BYTES):
                self._left.append((start + at, buffer[at : at + STRETCH_BYTES]))
        self._helped = threading.Lock()
        self._error: BaseException | None = None

    def into(self, memory: mmap.mmap, offset: int, soon: Callable[[], None]) -> None:
        """Do it; ``soon`` is called when what takes long is nearly done. Who is interrupted calls `end`."""
        target: Any = memory
        numpy = imported("numpy", "frombuffer") if self._size >= HELPED_BYTES_MIN else None
        if numpy is not None and (helper := _helper()) is not None:
            target = numpy.frombuffer(
                memory, numpy.uint8
            )  # unlike Python, it lets others run while it copies
            helper.put(partial(self._help, target, offset))
        self._write(target, offset, soon if self._size > LAST * STRETCH_BYTES else None)
        self.end()
        if self._error is not None:
            raise self._error

    def end(self) -> None:
        """Leave out what has not been begun, and wait for what has."""
        self._left.clear()
        with self._helped:
            pass

    def _help(self, target: Any, offset: int) -> None:
        with self._helped:
            try:
                self._write(target, offset)
            except BaseException as error:  # a stretch is missing
                self._error = error

    def _write(self, target: Any, offset: int, soon: Callable[[], None] | None = None) -> None:
        left = self._left
        while left:
            try:
                start, stretch = left.popleft()
            except IndexError:  # the other thread has taken it
                return
            if soon is not None and len(left) < LAST:
                soon()
                soon = None
            target[offset + start : offset + start + stretch.nbytes] = stretch


@cache
def _helper() -> queue.SimpleQueue[Callable[[], None]] | None:
    """Where to leave work for the other thread, which is begun now; None if there is to be none.

    `threading` would wait for the thread, in which a finalizer may run that waits for its caller.
    """
    if to_spare():
        work: queue.SimpleQueue[Callable[[], None]] = queue.SimpleQueue()
        with contextlib.suppress(RuntimeError):  # no more threads
            _thread.start_new_thread(_work_off, (work,))
            return work
    return None


def _work_off(work: queue.SimpleQueue[Callable[[], None]]) -> None:
    while True:
        work.get()()


os.register_at_fork(after_in_child=_helper.cache_clear)
