"""The values of references that need no copy: decoded once, and kept while there is room.

Law: those that were used longest ago go first, but none that the call at hand or the one before it has got:
the call may yet ask for that.

The cache knows only how long a pickle is, and a dict of short texts takes fifteen times as much once it is
decoded. So the objects are counted that come of it.
"""

from __future__ import annotations

import sys
import weakref
from collections import OrderedDict, deque
from collections.abc import Callable
from typing import Any, NamedTuple

from cloudburst_runtime.editions import Decoded
from cloudburst_runtime.ids import TaskId
from cloudburst_runtime.lattices import AnyLattice
from cloudburst_runtime.lattices.wrap import pickled_bytes, reveal

Derived = Callable[[str, AnyLattice, Callable[[AnyLattice], Any]], Any]

OBJECT_BYTES = 64
COUNTED_BYTES_MIN = 1 << 10
"""To count takes long where there are many objects: a smaller value is taken for one in each four bytes."""
KEYS_MAX = 65_536


class _Kept(NamedTuple):
    """It ends by itself when its key changes or leaves the cache."""

    decoded: weakref.ref[Decoded]
    nbytes: int
    used_by: TaskId


class Decodings:
    """Those of one executor.

    Parameters
    ----------
    derived
        Keeps what is made of a key's value as long as that is held, as `Shelf.derived` does.
    bytes_max
        About how much they may take together.
    """

    def __init__(self, derived: Derived, bytes_max: int) -> None:
        self._derived = derived
        self._bytes_max = bytes_max
        self._kept: OrderedDict[str, _Kept] = OrderedDict()
        self._bytes = 0
        self._latest: deque[TaskId] = deque(maxlen=2)

    def get(self, key: str, lattice: AnyLattice, task: TaskId) -> Any:
        """What a task gets of a key that has this element."""
        decoded: Decoded = self._derived(key, lattice, lambda held: Decoded(lambda: reveal(held)))
        if task not in self._latest:
            self._latest.append(task)
        kept = self._kept.get(key)
        if kept is not None and kept.decoded() is decoded:
            self._kept[key] = _Kept(kept.decoded, kept.nbytes, task)
            self._kept.move_to_end(key)
            return decoded.get()
        self._forget(key)
        self._make_room()
        value, nbytes = _measured(decoded, pickled_bytes(lattice))
        self._kept[key] = _Kept(weakref.ref(decoded), nbytes, task)
        self._bytes += nbytes
        return value

    def _make_room(self) -> None:
        while self._bytes > self._bytes_max or len(self._kept) >= KEYS_MAX:
            oldest = next(iter(self._kept))
            if self._kept[oldest].used_by in self._latest:
                break
            self._forget(oldest)

    def _forget(self, key: str) -> None:
        if (kept := self._kept.pop(key, None)) is not None:
            self._bytes -= kept.nbytes
            if (decoded := kept.decoded()) is not None:
                decoded.forget()


def _measured(decoded: Decoded, nbytes: int) -> tuple[Any, int]:
    """The value, and about how many bytes it takes."""
    if nbytes < COUNTED_BYTES_MIN:
        return decoded.get(), nbytes // 4 * OBJECT_BYTES
    before = sys.getallocatedblocks()
    value = decoded.get()
    return value, nbytes + max(0, sys.getallocatedblocks() - before) * OBJECT_BYTES
