"""The C library's memory: what functions have freed is kept for the next ones, and given back at rest.

Law: advice only. Where the C library takes none (it is not glibc), nothing is different.

A function that works with arrays frees some megabytes when it ends, and the next one needs as much. glibc
gives most of that back to the system at once, and each page that it gets again has to be cleared and mapped
anew: for arrays of 8 MB that takes more time than to compute with them.
"""

from __future__ import annotations

import gc

from cloudburst_runtime.libc import LIBC
from cloudburst_runtime.shell import memory

TRIM_THRESHOLD, MMAP_THRESHOLD, ARENA_MAX = -1, -3, -8
"""As ``malloc.h`` numbers them."""
KEPT_BYTES_MAX = 1 << 27
"""So much free memory stays at the heap's end."""
RECYCLED_BYTES_MAX = 1 << 25
"""What is larger never comes from the heap; glibc allows no more."""
HEAPS_MAX = 2
"""The second is for the first thread that is started, which reads beside long functions. In the main one,
what it has read would lie above all that such a function frees, and none of that could be given back."""
REST_MS = 1_000.0
"""An executor without calls for so long gives back what is free."""
MESSAGE_BYTES = 1 << 20
"""What the copies of one message and its answer take together, if their values do not lie in an arena."""
WORTH_BYTES = 1 << 25
"""For less, nobody looks through all objects, or all that is free."""


def expect_messages() -> None:
    """Keep what messages need, in a process that is the user's, and whose settings are to stay.

    glibc keeps twice as much as the largest block that was ever freed, and at first less than a message of
    100 KB frees. This one is never written to, so it takes no memory.
    """
    bytes(MESSAGE_BYTES)


def keep() -> None:
    """From now on, keep what is freed in this process."""
    if hasattr(LIBC, "mallopt"):
        LIBC.mallopt(MMAP_THRESHOLD, RECYCLED_BYTES_MAX)
        LIBC.mallopt(TRIM_THRESHOLD, KEPT_BYTES_MAX)


def share() -> None:
    """Let all threads that this process is yet to start share `HEAPS_MAX` heaps.

    Else each gets its own, which counts towards a limit at the largest that it ever was, and what is free in
    it is of no use to other threads.
    """
    if hasattr(LIBC, "mallopt"):
        LIBC.mallopt(ARENA_MAX, HEAPS_MAX)


def give_back() -> None:
    """Give back all memory that is free."""
    if hasattr(LIBC, "malloc_trim"):
        LIBC.malloc_trim(0)


class Garbage:
    """What functions have left in cycles. Python looks for it only while further objects are made.

    To look takes the longer the more objects there are: 30 ms with pandas imported.

    Parameters
    ----------
    is_limited
        Whether the process has a memory limit, towards which private mappings count.
    """

    def __init__(self, is_limited: bool = False) -> None:
        self._least = memory.private()
        self._shared = 0  # what the garbage may hold of shared memory, which does not show as growth
        self._shared_max = 0 if is_limited else WORTH_BYTES

    def is_due(self) -> bool:
        """Whether `give_back` would look for garbage; if not, it is brief."""
        return bool(self._shared) or self._has_grown()

    def _has_grown(self) -> bool:
        return memory.private() > self._least + max(WORTH_BYTES, self._least // 4)

    def note_unloaded(self, shared_bytes: int) -> None:
        """Functions were dropped amid work, with so much shared memory: `give_back`, unless that can wait."""
        self._shared += shared_bytes
        if self._shared > self._shared_max or self._has_grown():
            self.give_back()

    def give_back(self) -> None:
        """Give back all that is free; garbage too, if that `is_due` even so."""
        give_back()
        if self.is_due() and gc.isenabled():
            gc.collect()
            give_back()
            self._least = memory.private()
        else:
            self._least = min(self._least, memory.private())
        self._shared = 0


class Kept:
    """How much a store keeps: what is free is given back when that is a quarter less than it was.

    glibc would do so only at the heap's end.
    """

    def __init__(self) -> None:
        self._most = 0

    def note(self, nbytes: int) -> None:
        """It keeps so much now."""
        if nbytes > self._most:
            self._most = nbytes
        elif self._most - nbytes > WORTH_BYTES and self._most - nbytes > self._most // 4:
            self._most = nbytes
            give_back()
