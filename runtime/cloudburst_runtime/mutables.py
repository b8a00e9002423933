"""What a class reaches that can be changed in place: tables, small arrays and plain objects.

Law: they are unchanged if each has the very same objects in it, in the same order, or the same bytes. To be
equal is not enough: 1, 1.0 and True are. No code of the user's runs here.
"""

from __future__ import annotations

import copyreg
import gc
import pickle
import sys
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Set
from itertools import chain
from operator import call, is_
from typing import Any

DICTS = frozenset((dict, defaultdict, Counter))
TABLES = DICTS | {list, set}
CONTAINERS = TABLES | {tuple, frozenset}
ITEMS_MAX = 250_000
"""Of all tables together: they are kept alive as long as they are remembered."""
ARRAY_BYTES_MAX = 1 << 16
"""Of all arrays together: larger ones had better travel beside the pickle."""
LONG_MIN = 500
"""So many items are worth being looked at by themselves."""


class Unsteady(Exception):
    """A class cannot be pickled by itself and remembered: it has to go with all else that a value has."""


class Mutables:
    """Those of one class.

    Attributes
    ----------
    all
        By their identities.

    Examples
    --------
    >>> units, mutables = {"m": [1, len]}, Mutables()
    >>> mutables.add_container(units, {str, int})
    [<built-in function len>]
    >>> mutables.remember()
    >>> units["m"][0] = 1.0
    >>> mutables.are_unchanged()
    False
    """

    def __init__(self, items_max: int = ITEMS_MAX) -> None:
        self._items_max = items_max
        self.all: dict[int, Any] = {}
        self._tables: list[Any] = []
        self._long: list[Any] = []
        self._dicts: list[Any] = []
        self._objects: list[Any] = []
        self._arrays: list[Any] = []
        self._items = self._array_bytes = 0
        self._parts: list[tuple[Any, ...]] = []
        self._measures: list[Any] = []

    def add_container(self, container: Any, constants: Set[type]) -> list[Any]:
        """One of `CONTAINERS`, and those within it; returns what else they have but ``constants``."""
        level, others = [container], []
        while level := [*{id(each): each for each in level if id(each) not in self.all}.values()]:
            self._items += sum(map(len, level))
            if self._items > self._items_max:
                raise Unsteady
            for each in level:
                if type(each) in TABLES:
                    self._add_table(each)
            parts = [part for part in gc.get_referents(*level) if type(part) not in constants]
            others += [part for part in parts if type(part) not in CONTAINERS]
            level = [part for part in parts if type(part) in CONTAINERS]
        return others

    def _add_table(self, table: Any) -> None:
        self.all[id(table)] = table
        is_dict = type(table) in DICTS
        if len(table) >= LONG_MIN and type(table) is not defaultdict:  # which has its factory besides
            self._long += (table, table.values()) if is_dict else (table,)
        else:
            self._tables.append(table)
            if is_dict:
                self._dicts.append(table)

    def add_object(self, plain: object) -> list[Any]:
        """One that is nothing but its attributes; returns what it refers to."""
        slots = copyreg._slotnames(type(plain))  # type: ignore[attr-defined]
        if not all(hasattr(plain, name) for name in slots):
            raise Unsteady  # its referents do not say which are empty
        self.all[id(plain)] = plain
        self._objects.append(plain)
        return [vars(plain) if type(plain).__dictoffset__ else None, *gc.get_referents(plain)]

    def add_array(self, array: Any) -> None:
        """One of NumPy's."""
        self._array_bytes += array.nbytes
        if (
            self._array_bytes > ARRAY_BYTES_MAX
            or array.dtype.kind not in "biufc"
            or not array.flags.writeable
        ):
            raise Unsteady
        self.all[id(array)] = array
        self._arrays.append(array)

    def remember(self) -> None:
        """As they are now, they count as unchanged."""
        self._measures, self._parts = self._measure(), [*self._look()]

    def are_unchanged(self) -> bool:
        """Since `remember`."""
        if not self.all:
            return True
        return self._measure() == self._measures and all(map(_are_same, self._look(), self._parts))

    def references(self) -> list[int]:
        """How many there are to each. The view of an array may refer to what that is a view of."""
        bases = [each.base for each in self._arrays if each.base is not None]
        return [*map(sys.getrefcount, chain(self.all.values(), bases))]

    def _measure(self) -> list[Any]:
        arrays = [(each.shape, each.dtype, each.flags.num, each.tobytes()) for each in self._arrays]
        return [*map(len, self._tables), *arrays]

    def _look(self) -> Iterable[tuple[Any, ...]]:
        parts = gc.get_referents(*self._tables, *self._objects)
        parts += chain.from_iterable(self._dicts)  # keys that are texts are no referents
        return map(tuple, (parts, *self._long))


def _are_same(one: tuple[Any, ...], other: tuple[Any, ...]) -> bool:
    if len(one) != len(other):
        return False
    if len(one) < LONG_MIN:
        return all(map(is_, one, other))
    import ctypes  # few need it, and no start is to wait for it

    # A tuple ends with the addresses of its items: these are compared in a tenth of the time.
    start, size = tuple.__basicsize__, len(one) * tuple.__itemsize__
    return ctypes.string_at(id(one) + start, size) == ctypes.string_at(id(other) + start, size)


def clear_memo(pickler: pickle.Pickler, objects: Collection[Any]) -> bool:
    """Clear that of a pickler; returns whether it held one of these, as it does all that was written.

    To read the memo would take as long as it took to pickle.
    """
    steps: list[Iterable[Any]] = [
        map(sys.getrefcount, objects),
        map(call, [pickler.clear_memo]),
        map(sys.getrefcount, objects),
    ]
    before, _, after = map(list, steps)  # with no Python between them, no other thread changes the counts
    return before != after
