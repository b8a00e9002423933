"""Rows of a `series` that have nothing but what earlier ones had: objects of the same classes, and no code.

Law: such a row gets the pickle that a `ValuePickler` would write. Nothing is decided here: at the first thing
that none of those has judged, the row is left to one.

To set one up, and have it judge the same classes again, takes several times as long as a small pickle.
"""

from __future__ import annotations

import pickle
from typing import Any

from .by_value import ValuePickler
from .definitions import FURTHER_BYTES_MAX, Checked, defined
from .spelling import collector
from .streams import File

CREDIT_MAX, MISS_COST = 32, 4
"""A row that is routine earns one. Without credit nothing is tried: each miss begins a pickle in vain."""


class _Unknown(Exception):
    """A row has something that only a `ValuePickler` can judge."""


class Routine:
    """What the picklers of a series have found out, besides the definitions that they have ``checked``.

    Attributes
    ----------
    ordinary, named, table
        Those of all the picklers together; the last is their ``dispatch_table``.
    """

    def __init__(self, checked: Checked) -> None:
        self.checked = checked
        self.ordinary: set[type] = set()
        self.named: dict[int, object] = {id(defined): defined}
        self.table: dict[type, Any] = {}
        self._credit = CREDIT_MAX

    def learn(self, pickler: ValuePickler) -> None:
        """From one that has dumped a row without code."""
        if self._credit > 0:
            self.ordinary |= pickler.ordinary
            self.named |= pickler.named
            self.table |= pickler.dispatch_table

    def dump(self, row: object) -> tuple[File, list[memoryview], set[type]] | None:
        """Its pickle and buffers, and the types of its objects; None if it is no routine."""
        if not self.checked or self._credit <= 0:
            return None
        file, buffers = File(), list[memoryview]()
        pickler = _Pickler(self, file, buffers)
        try:
            pickler.dump(row)
            is_routine = bool(pickler.lengths)  # else the next rows may do with plain pickle
        except _Unknown:
            is_routine = False
        self._credit = min(CREDIT_MAX, self._credit + (1 if is_routine else -MISS_COST))
        return (file, buffers, pickler.kinds) if is_routine else None


class _Pickler(pickle.Pickler):
    def __init__(self, routine: Routine, file: File, buffers: list[memoryview]) -> None:
        self.dispatch_table = routine.table
        super().__init__(file, 5, buffer_callback=collector(buffers))
        self._routine = routine
        self.kinds: set[type] = set()
        self.lengths: list[int] = []
        """Of the definitions so far."""

    def reducer_override(self, obj: Any) -> Any:
        routine, kind = self._routine, type(obj)
        if kind in routine.ordinary or id(obj) in routine.named:
            self.kinds.add(kind)
            return NotImplemented
        known = routine.checked.get(obj) if issubclass(kind, type) else None
        if known is None or known.makeup.is_family:  # whether its tables would come twice is up to the row
            raise _Unknown
        self.lengths.append(len(known.data))
        if sum(self.lengths) - max(self.lengths) > FURTHER_BYTES_MAX:
            raise _Unknown
        return known.reduced(obj)
