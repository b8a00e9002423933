"""Copies into shared memory; large ones by two threads, as one processor gets half of what memory can give.

Law: once a `Copy` has ended, nothing more is written, whoever was at work on it. What the memory is for is
not known here.

Both threads take one stretch after the other, so the caller does all by itself if the other one gets no
processor, and waits for no more than one stretch of the other's. But to let the other one work, it has to let
go of the interpreter, and a third thread that computes may keep that for milliseconds each time; so may
another process the processor of the one that helps. Who is held up so goes on alone.
"""

from __future__ import annotations

import mmap
import os
import threading
from collections import deque
from collections.abc import Callable
from typing import Any

from cloudburst_runtime.imported import imported
from cloudburst_runtime.shell import helping
from cloudburst_runtime.shell.spinning import Patience, clock_us

STRETCH_BYTES = 1 << 20
"""Copied at a time; in between other threads get their turn, and interrupts are seen."""
LAST_BYTES = 2 * STRETCH_BYTES
"""So many take about as long as to wake a process."""
HELPED_BYTES_MIN = 6 * STRETCH_BYTES
"""Of less, most is done before another thread is awake."""
HELD_UP_US = 1_000.0
"""A stretch takes a tenth of this."""

_patience = Patience()
"""Whether copies of this process ask for help: not for a while after one was held up."""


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
        self._size = starts[-1] + buffers[-1].nbytes
        for buffer, start in zip(buffers, starts, strict=True):
            for at in range(0, buffer.nbytes, STRETCH_BYTES):
                self._left.append((start + at, buffer[at : at + STRETCH_BYTES]))
        self._helped = threading.Lock()
        self._error: BaseException | None = None
        self._memory: Any = None
        self._array: Any = None
        """The memory as NumPy has it, which lets other threads run while it copies; None: nobody helps."""
        self._offset = 0

    def into(self, memory: mmap.mmap, offset: int, soon: Callable[[], None]) -> None:
        """Do it; ``soon`` is called when what takes long is nearly done. Who is interrupted calls `end`."""
        self._memory, self._offset = memory, offset
        if self._size >= HELPED_BYTES_MIN and _patience.may_look(clock_us()):
            self._ask_for_help()
        if self._size > LAST_BYTES:
            self._write(self._size - LAST_BYTES)
            soon()
        self._write(self._size)
        began = clock_us()
        self.end()
        self._note(began)
        if self._array is not None:
            _patience.found()
        if self._error is not None:
            raise self._error

    def into_file(self, fd: int, offset: int) -> None:
        """The same by the system, which says so if there is no room: with an OSError."""
        for start, stretch in self._left:
            done = 0
            while done < stretch.nbytes:
                done += os.pwrite(fd, stretch[done:], offset + start + done)

    def end(self) -> None:
        """Leave out what has not been begun, and wait for what has."""
        self._left.clear()
        with self._helped:
            pass

    def _ask_for_help(self) -> None:
        numpy = imported("numpy", "frombuffer")
        if numpy is not None and (helper := helping.helper()) is not None:
            self._array = numpy.frombuffer(self._memory, numpy.uint8)
            helper.put(self._help)

    def _help(self) -> None:
        with self._helped:
            try:
                while (array := self._array) is not None and self._write_one(array) < self._size:
                    pass
            except BaseException as error:  # a stretch is missing
                self._error = error

    def _write(self, until: int) -> None:
        """Write stretches, up to one that reaches so far."""
        reached = 0
        while reached < until:
            began = clock_us()
            reached = self._write_one(self._memory if self._array is None else self._array)
            self._note(began)

    def _write_one(self, target: Any) -> int:
        """Write the next stretch; returns where it ends, or where all do if there is none."""
        try:
            start, stretch = self._left.popleft()
        except IndexError:
            return self._size
        end = start + stretch.nbytes
        target[self._offset + start : self._offset + end] = stretch
        return end

    def _note(self, began: float) -> None:
        """The caller has taken a step that began then; if it was held up, help is of no use for a while."""
        if self._array is not None and (took_us := clock_us() - began) > HELD_UP_US:
            self._array = None
            _patience.lost(took_us, began + took_us)
