"""Memory that stays shared after a fork.

Law: nothing that a program can see is changed here, only where the interpreter will write.

A child shares its parent's pages until either writes to one, and then all of that page is copied. That Python
counts references cannot be helped. Three other kinds of writes can, which go all over what imports have left:

- the collector writes to each object that it looks at;
- the cache of methods lets go of an old name for each new one that it takes;
- new objects go into the gaps that freed ones have left, a few in each page.
"""

from __future__ import annotations

import gc
import sys

SMALL_BYTES_MAX, STEP_BYTES = 512, 16
"""Python's allocator has pools for objects up to this size, each for one multiple of the step."""

ROW_BYTES = 2048
"""So much free memory in one piece is no gap any more."""

FILLED_BYTES_MAX = 1 << 17
"""For each size; another allocator may never give objects in a row."""

_fillers: list[object] = []


def prepare() -> None:
    """After imports, before the forks that are to share them."""
    (getattr(sys, "_clear_internal_caches", None) or sys._clear_type_cache)()  # the first from Python 3.13 on
    gc.freeze()
    gc.collect()  # it has nothing to look at, and frees the tuples, lists and dicts that are kept for reuse
    for size in range(3 * STEP_BYTES, SMALL_BYTES_MAX + 1, STEP_BYTES):  # no bytes are smaller
        _fill_gaps(size)


def _fill_gaps(size: int) -> None:
    """Make objects of this size, and keep them, until they come to lie side by side."""
    length = size - sys.getsizeof(b"")
    last = row_bytes = 0
    for _ in range(FILLED_BYTES_MAX // size):
        _fillers.append(filler := bytes(length))
        row_bytes = row_bytes + size if id(filler) == last + size else 0
        last = id(filler)
        if row_bytes >= ROW_BYTES:
            return
