"""Rows of a `series` that have nothing but what earlier ones had: objects of the same classes, and no code.

Law: such a row gets the pickle that a `ValuePickler` would write. Nothing is decided here: at the first thing
that none of those has judged, the row is left to one.

To set one up, and have it judge the same classes again, takes several times as long as a small pickle.
"""

from __future__ import annotations

import contextlib
import pickle
from typing import Any

from .by_value import ValuePickler
from .definitions import Checked, Definition, are_too_long, defined, definition
from .spelling import collector
from .streams import File

PATIENCE_MAX, MISS_COST, MISSED_BYTES = 32, 4, 4_096
"""A row that is routine earns one, and a miss costs one more for so many bytes that it has written in vain.
Without patience nothing is tried."""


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
        self._patience = PATIENCE_MAX

    def learn(self, pickler: ValuePickler) -> None:
        """From one that has dumped a row without code."""
        if self._patience > 0:
            self.ordinary |= pickler.ordinary
            self.named |= pickler.named
            self.table |= pickler.dispatch_table

    def dump(self, row: object) -> tuple[File, list[memoryview], set[type]] | None:
        """Its pickle and buffers, and the types of its objects; None if it is no routine."""
        if not self.checked or self._patience <= 0:
            return None
        file, buffers = File(), list[memoryview]()
        pickler = _Pickler(self, file, buffers)
        with contextlib.suppress(_Unknown):
            pickler.dump(row)
            if pickler.definitions:  # else the next rows may do with plain pickle
                self._patience = min(PATIENCE_MAX, self._patience + 1)
                return file, buffers, pickler.kinds
        self._patience -= MISS_COST + file.tell() // MISSED_BYTES
        return None


class _Pickler(pickle.Pickler):
    def __init__(self, routine: Routine, file: File, buffers: list[memoryview]) -> None:
        self.dispatch_table = routine.table
        super().__init__(file, 5, buffer_callback=collector(buffers))
        self._routine = routine
        self.kinds: set[type] = set()
        self.definitions: list[Definition] = []

    def reducer_override(self, obj: Any) -> Any:
        routine, kind = self._routine, type(obj)
        if kind in routine.ordinary or id(obj) in routine.named:
            self.kinds.add(kind)
            return NotImplemented
        known = routine.checked.get(obj) if issubclass(kind, type) else None
        if known is None or known.makeup.is_family:  # whether its tables would come twice is up to the row
            raise _Unknown
        self.definitions.append(known)
        if are_too_long(self.definitions) or definition(obj, ValuePickler.dumps, known) is not known:
            raise _Unknown
        return known.reduced(obj)
