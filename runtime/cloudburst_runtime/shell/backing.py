"""The memory behind an arena's file: there before it is written, and in huge pages where there are any.

Law: this file knows neither segments nor locks, and that there are no huge pages is no error.

An array in huge pages is summed or copied a fifth to a third faster than one in pages of 4 KB, as NumPy's own
large arrays are; and making one takes a tenth of the time that its 512 small pages do. A file in ``/dev/shm``
has small pages, whatever the system's settings are, unless it is mapped and a process asks for the range
(``MADV_COLLAPSE``, Linux 6.1; refused where an administrator has set ``shmem_enabled`` to ``deny``).
That works where a mapping and the file agree on where a huge page begins, and ranges that have some memory
already. Others see the same pages; those whose mapping agrees too need one fault for each.

To get memory takes three times as long as to copy into it, and thirty times on a virtual machine that has to
ask its host. So two threads do that, and leave the interpreter to others meanwhile.
"""

from __future__ import annotations

import contextlib
import ctypes
import errno
import mmap
import os
import resource
import sys
from collections.abc import Callable
from functools import partial
from typing import Any

from cloudburst_runtime.imported import imported
from cloudburst_runtime.libc import LIBC, failure
from cloudburst_runtime.segments import HUGE_BYTES
from cloudburst_runtime.shell import helping

MAP_FIXED = 0x10
MADV_POPULATE_WRITE = 23
MADV_COLLAPSE = 25
STRETCH_BYTES = 1 << 24
"""Made at a stretch; in between interrupts are seen."""

PUNCH_HOLE = 3  # FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE
PUNCH_BYTES = HUGE_BYTES

MAPPED_BYTES_MIN = 1 << 23

PLACES_MAX = 10
"""So many places for a mapping are looked at."""

_mmap = LIBC["mmap"]
_mmap.restype = ctypes.c_void_p


def to_map(file_bytes: int, end: int) -> int:
    """How much of a file to map for what ends there.

    All of it, so that the mapping lasts. But a gigabyte for each writer would soon use up an address space
    that is limited (``ulimit -v``), which the user needs: then no more than twice what is in use.
    """
    if resource.getrlimit(resource.RLIMIT_AS)[0] == resource.RLIM_INFINITY:
        return file_bytes
    return min(file_bytes, max(MAPPED_BYTES_MIN, 1 << (end - 1).bit_length()))


def mapped(fd: int, length: int, access: int = mmap.ACCESS_DEFAULT) -> mmap.mmap:
    """Map a file's first ``length`` bytes, if possible so that its huge pages can be mapped whole.

    Python cannot say where. But the system puts one mapping below the other (or above): what is too much is
    filled, for as long as it takes to map the file again beside it.
    """
    fillers = []
    with contextlib.suppress(OSError):  # the address space may be limited
        for _ in range(PLACES_MAX):
            memory = mmap.mmap(fd, length, access=access)
            excess = _address(memory) % HUGE_BYTES
            if not excess:
                return memory
            memory.close()
            fillers.append(mmap.mmap(fd, min(length, _filler_bytes(length) + excess), access=access))
    fillers.clear()
    return mmap.mmap(fd, length, access=access)


class Private(mmap.mmap):
    """A mapping that keeps the ``hold`` on what it shows: however an array is made of it, that keeps it."""

    hold: object


def may_be_private() -> bool:
    """Whether a `private` mapping costs no more than is written: towards a limit it counts whole."""
    limits = {resource.getrlimit(kind)[0] for kind in (resource.RLIMIT_DATA, resource.RLIMIT_AS)}
    return sys.platform == "linux" and limits == {resource.RLIM_INFINITY}


def private(fd: int, offset: int, size: int) -> tuple[Private, int]:
    """Map a range of a file so that what is written to it is this process's own; and where it begins there.

    Python's own way would keep a descriptor, and split huge pages. So the range takes the place of a part of
    a mapping without a file, which is a huge page longer, and ends with that.

    Raises
    ------
    OSError
        If there is no room for it.
    """
    memory = Private(-1, size + HUGE_BYTES, mmap.MAP_PRIVATE)
    address = _address(memory)
    begin, lead = (offset - address) % HUGE_BYTES, offset % mmap.PAGESIZE  # only whole pages are mapped
    where, length = ctypes.c_void_p(address + begin - lead), ctypes.c_size_t(lead + size)
    access, flags = mmap.PROT_READ | mmap.PROT_WRITE, mmap.MAP_PRIVATE | MAP_FIXED
    if not address or _mmap(where, length, access, flags, fd, ctypes.c_long(offset - lead)) != where.value:
        raise OSError("shared memory cannot be mapped")
    return memory, begin


def keep_open(fd: int) -> None:
    """Keep a file open with its locks for as long as this program runs, whatever descriptors it closes: a
    page of it is mapped for good, if there is room."""
    _mmap(None, ctypes.c_size_t(mmap.PAGESIZE), mmap.PROT_READ, mmap.MAP_SHARED, fd, ctypes.c_long(0))


def _filler_bytes(length: int) -> int:
    """So much that it fits into no gap but the one where the mapping was, and does not move what is there."""
    return length // 2 // HUGE_BYTES * HUGE_BYTES


def _address(memory: mmap.mmap) -> int:
    """Where it is mapped; 0 if that cannot be found out: large values are arrays, nearly always."""
    numpy = imported("numpy", "frombuffer")
    if numpy is None:
        return 0
    bytes_: Any = numpy.frombuffer(memory, numpy.uint8, 1)
    return int(bytes_.__array_interface__["data"][0])


def punch(fd: int, offset: int, size: int) -> None:
    """Give the memory behind a range of an arena's file back to the system; it reads as zeroes from then on.

    That takes half a second for each gigabyte. Python's own way to it (``madvise``) would keep the
    interpreter meanwhile; and it is done in stretches, because who writes to the file waits too.
    """
    for at in range(0, size, PUNCH_BYTES):
        length = min(PUNCH_BYTES, size - at)
        LIBC.fallocate(fd, PUNCH_HOLE, ctypes.c_long(offset + at), ctypes.c_long(length))


class Backing:
    """Has memory behind ranges of an arena's file.

    Parameters
    ----------
    fd
        The file.
    """

    def __init__(self, fd: int) -> None:
        self._fd = fd
        self.huge = True
        """Whether the system has not yet refused to make huge pages."""

    def populate(self, memory: mmap.mmap, offset: int, size: int) -> int:
        """Have memory behind a range before it is written: a page that cannot be had would be fatal then.

        Parameters
        ----------
        offset, size
            The range. From a multiple of a huge page on, its whole huge pages become such.

        Returns
        -------
        int
            How many bytes have memory behind them.

        Raises
        ------
        OSError
            If there is no memory.
        """
        length = -(-size // mmap.PAGESIZE) * mmap.PAGESIZE
        helping.share(partial(self._stretch, memory, offset + at, part) for at, part in stretches(length))
        return length

    def _stretch(self, memory: mmap.mmap, offset: int, length: int) -> None:
        """It lets go of the interpreter once at most: a thread that computes keeps that for milliseconds."""
        whole = length // HUGE_BYTES * HUGE_BYTES
        is_little_left = not whole or (self.huge and self._collapse(memory, offset, whole))
        self._have(memory.madvise if is_little_left else partial(_advise, memory), offset, length)

    def _collapse(self, memory: mmap.mmap, offset: int, length: int) -> bool:
        """Make a range huge pages; once the system has refused that, it is not asked again."""
        for at in range(offset, offset + length, HUGE_BYTES):
            self._have(memory.madvise, at, mmap.PAGESIZE)
        try:
            _advise(memory, MADV_COLLAPSE, offset, length)
        except OSError:
            self.huge = False
            return False
        return True

    def _have(self, advise: Callable[[int, int, int], None], offset: int, length: int) -> None:
        try:
            advise(MADV_POPULATE_WRITE, offset, length)
        except OSError as error:
            if error.errno != errno.EINVAL:
                raise
            os.posix_fallocate(self._fd, offset, length)  # a kernel before 5.14


def stretches(length: int) -> list[tuple[int, int]]:
    """Where each begins, and how long it is: about half for each of two threads, in whole huge pages.

    Examples
    --------
    >>> [(at >> 20, part >> 20) for at, part in stretches(39 << 20)]
    [(0, 10), (10, 10), (20, 10), (30, 9)]
    """
    count = 2 * -(-length // (2 * STRETCH_BYTES))
    step = -(-length // (count * HUGE_BYTES)) * HUGE_BYTES
    return [(at, min(step, length - at)) for at in range(0, length, step)]


def _advise(memory: mmap.mmap, option: int, offset: int, length: int) -> None:
    """As ``memory.madvise``, which keeps the interpreter."""
    first = ctypes.c_char.from_buffer(memory, offset)  # while this lives, the mapping cannot be closed
    if LIBC.madvise(ctypes.byref(first), ctypes.c_size_t(length), option):
        raise failure()
