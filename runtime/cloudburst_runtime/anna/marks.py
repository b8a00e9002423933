"""Which keys are more than a place for plain values: marks that the store makes, and that writers look at.

Law: a key without a mark is watched by nobody, awaited by nobody and was never deleted; and whatever it
holds is a plain value, that was left there or might have been. So another plain value can be left there, by
anybody who may leave something (`entrusted`), and nothing can be amiss with it.

Before the store does anything by which a key is more than that, it marks the key, and then takes all that
was left until then. Who leaves a value looks afterwards whether there is a mark. So one of the two notices.

Several keys may have the same place for their marks. That costs them the way by the store, and nothing else.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Any
from zlib import crc32

from cloudburst_runtime.anna.results import RESULTS_PREFIX
from cloudburst_runtime.messages import Delete, Get, Put

if TYPE_CHECKING:
    import mmap

PLACES = 1 << 20
"""A byte each. Among a hundred thousand keys with a mark, one in ten without has the place of another."""


class Marks:
    """The marks of one store's keys.

    Parameters
    ----------
    memory
        A power of two of bytes, which the store writes and writers read.

    Examples
    --------
    >>> marks = Marks(bytearray(PLACES))
    >>> marks.note(Put(1, "k", None)), marks.note(Put(2, "k", None)), marks.bears("k"), marks.bears("other")
    (True, False, True, False)
    """

    __slots__ = ("_mask", "_memory")

    def __init__(self, memory: bytearray | mmap.mmap) -> None:
        self._memory = memory
        self._mask = len(memory) - 1

    def bears(self, key: str) -> bool:
        """Whether a key may have a mark."""
        return self._memory[crc32(key.encode()) & self._mask] != 0

    def note(self, request: Any) -> bool:
        """Mark the keys that a request makes more than places for plain values; whether there was one.

        Of several keys that are read together, one may have been written because of another.
        """
        kind = type(request)
        if kind is Put or kind is Delete:
            return self._mark((request.key,))
        if kind is Get and (request.watch or request.wait or len(request.keys) > 1):
            return self._mark(request.keys)
        return False

    def _mark(self, keys: Iterable[str]) -> bool:
        memory, mask, new = self._memory, self._mask, False
        for key in keys:
            if key.startswith(RESULTS_PREFIX):  # nobody begins such a key (`own`), and there may be many
                continue
            place = crc32(key.encode()) & mask
            if not memory[place]:
                memory[place] = 1
                new = True
        return new
