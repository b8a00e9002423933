"""System calls that wait for nobody, and keep the interpreter where another thread would not give it back.

Law: only for files in memory and those that the kernel makes up. They raise what Python's own do.

Those let go of the interpreter each time. A thread that computes then keeps it for 5 ms, for a call of a
microsecond; and a large value takes some ten of them on its way. The way by ``ctypes`` keeps it, but adds
5 % to a call with an array: so it is taken for a while after one was held up.
"""

from __future__ import annotations

import ctypes
import errno
import os
from collections.abc import Callable
from fcntl import fcntl
from os import pread, pwrite  # now: user code may mock them later
from typing import Any

from cloudburst_runtime.libc import KEEPING, failure
from cloudburst_runtime.steady import monotonic

HELD_UP_SECONDS, KEEP_SECONDS = 0.004, 0.25
READ_BYTES = 4_096


def _of_libc(name: str) -> Callable[..., int]:
    """The function whose offsets have 64 bits, where there are two."""
    function = getattr(KEEPING, f"{name}64", None) or getattr(KEEPING, name)

    def call(*args: Any) -> int:
        result: int = function(*args)
        if result < 0:
            raise failure()
        return result

    return call


_fcntl, _open, _pread, _pwrite, _close = map(_of_libc, ("fcntl", "open", "pread", "pwrite", "close"))


def _read(fd: int, size: int, offset: int) -> bytes:
    buffer = bytearray(size)
    first = ctypes.c_char.from_buffer(buffer)
    count = _pread(fd, ctypes.byref(first), ctypes.c_size_t(size), ctypes.c_int64(offset))
    return bytes(buffer[:count])


def _write(fd: int, data: bytes, offset: int) -> int:
    return _pwrite(fd, data, ctypes.c_size_t(len(data)), ctypes.c_int64(offset))


class Calls:
    """``pread``, ``pwrite``, and ``fcntl`` with a command that only reads its argument."""

    def __init__(self) -> None:
        self.keep_until(0.0)

    def note(self, began: float) -> None:
        """A few of them were made since that second: to time each one would cost more than ``ctypes``."""
        now = monotonic()
        if now > began + HELD_UP_SECONDS:
            self.keep_until(now + KEEP_SECONDS)
        elif 0.0 < self._until < now:
            self.keep_until(0.0)

    def keep_until(self, second: float) -> None:
        """Keep the interpreter up to the first `note` after that; 0: let go of it."""
        self._until = second
        self.pread: Callable[[int, int, int], bytes] = _read if second else pread
        self.pwrite: Callable[[int, bytes, int], int] = _write if second else pwrite
        self.fcntl: Callable[[int, int, bytes], object] = _fcntl if second else fcntl


CALLS = Calls()


def exists(path: bytes) -> bool:
    """Whether there is such a file, or may be. It always keeps the interpreter."""
    return not KEEPING.access(path, os.F_OK) or ctypes.get_errno() != errno.ENOENT


def contents(path: str) -> bytes:
    """All of a file. It always keeps the interpreter: none is read for each value."""
    fd, data = _open(os.fsencode(path), os.O_RDONLY | os.O_CLOEXEC), b""
    try:
        while more := _read(fd, READ_BYTES, len(data)):
            data += more
    finally:
        _close(fd)
    return data
