"""Short pickles of many items, which leave their classes and functions to one *glossary*.

Law: each item arrives as from `values.encode`: with objects of its own, and with its classes as they were
when it was pickled. What is to be read later says nothing of those before it.

To name a class takes longer than to pickle an object of it, and to send one of the notebook's takes twenty
times as long. So a pickle is handed the entries as if they were its buffers. It begins by noting those that
were there before it, as its pickler had them noted; and takes new ones where they first occur.
"""

from __future__ import annotations

import copyreg
import pickle
from collections.abc import Callable
from functools import cache, partial
from operator import call
from types import BuiltinFunctionType, FunctionType, ModuleType
from typing import Any

from . import definitions, inplace
from .by_value import BY_VALUE, ValuePickler, dumps_by_value
from .errors import fails
from .makeup import Makeup, travels_by_name
from .parted import PlainPickles, short_file
from .spelling import REDUCERS

ENTRIES_MAX = 32
"""Each item takes all that there are so far."""

Glossary = list[tuple[bytes, bool]]
"""Pickles, and whether they are `definitions`."""
Load = Callable[[bytes], Any]

_ENTRY = pickle.PickleBuffer(bytearray())
"""What stands for the next one."""
_NOTE = pickle.NEXT_BUFFER + pickle.MEMOIZE + pickle.POP


class ItemPickles:
    """Those of items that come one by one, as far as they are shorter than ``bytes_max``.

    The first one that is not plain gets none: who encodes it sees whether such items are small, and has lost
    no time if they are not. After the next one that gets none, none is tried.

    Parameters
    ----------
    is_steady
        Whether no code runs between two items that might change a class.

    Examples
    --------
    >>> items = ItemPickles(100)
    >>> first, second, third = map(items.of, ([1], range(2), range(3)))
    >>> load = reader(items.glossary)
    >>> load(first), second, load(third), items.of(lambda: 4)
    ([1], None, range(0, 3), None)
    """

    def __init__(self, bytes_max: int, is_steady: bool = False) -> None:
        self.glossary: Glossary = []
        self._bytes_max, self._is_steady = bytes_max, is_steady
        self._plain: PlainPickles | None = PlainPickles(bytes_max)
        self._pickler: _ItemPickler | None = None
        self._has_ended = False

    def of(self, item: Any) -> bytes | None:
        """Its pickle; None if it has to be encoded by itself."""
        if self._plain is not None:
            if (data := self._plain.of(item)) is None:
                self._plain = None
            return data
        if self._has_ended:
            return None
        self._has_ended = True  # unless this one goes well
        pickler = self._pickler = self._pickler or _ItemPickler(self._bytes_max, self.glossary)
        if not (self._is_steady or all(map(Makeup.holds, pickler.makeups))):
            return None
        try:
            data = pickler.dumps_item(item)
        except pickle.PicklingError:
            return None
        except Exception:
            if not fails(_ItemPickler(self._bytes_max, []).dumps_item, item):
                raise  # a signal handler's
            return None
        self._has_ended = False
        return data


def reader(glossary: Glossary) -> Load:
    """What loads the items that have this one. An entry is read when the first of them needs it."""
    if not glossary:
        return pickle.loads
    entries = [
        partial(definitions.defined, data) if is_defined else cache(partial(pickle.loads, data))
        for data, is_defined in glossary
    ]
    return lambda data: pickle.loads(data, buffers=map(call, entries))


def _is_in_band(buffer: pickle.PickleBuffer) -> bool:
    return buffer is not _ENTRY


class _ItemPickler(ValuePickler):
    """Refuses code by value, but for classes that share nothing with their objects."""

    def __init__(self, bytes_max: int, glossary: Glossary) -> None:
        self._written: list[bytes] = []
        super().__init__(short_file(self._written, bytes_max), _is_in_band)
        self._glossary, self._room_bytes = glossary, bytes_max
        self._noted: dict[int, tuple[int, Any]] = {}
        """The memo with which an item begins."""
        self._of_code = self.dispatch_table.keys() - copyreg.dispatch_table.keys()
        for kind in REDUCERS.keys() - self.dispatch_table.keys():
            self.dispatch_table[kind] = REDUCERS[kind]
            self._ordinary.add(kind)
        self.makeups: list[Makeup] = []

    def dumps_item(self, item: Any) -> bytes:
        """Nothing can be dumped after an error."""
        notes = _NOTE * len(self._noted)
        pickle.Pickler.dump(self, item)
        self.memo = self._noted
        return notes + self._written.pop()

    def reducer_override(self, obj: Any) -> Any:
        kind = type(obj)
        if kind in self._ordinary or obj is inplace.identity:
            return NotImplemented
        if kind is BuiltinFunctionType and type(obj.__self__) is not ModuleType:
            return NotImplemented
        if kind in self._of_code or issubclass(kind, ModuleType):
            raise pickle.PicklingError
        with BY_VALUE.registered():
            if not issubclass(kind, (type, FunctionType, BuiltinFunctionType)):
                return super().reducer_override(obj)
            self._enter(obj)
        return inplace.identity, (_ENTRY,)

    def _enter(self, code: Any) -> None:
        is_defined = type(code) is not BuiltinFunctionType and not travels_by_name(code)
        data = self._definition(code) if is_defined else dumps_by_value(code)
        self._room_bytes -= len(data)
        if self._room_bytes < 0 or len(self._noted) == ENTRIES_MAX:
            raise pickle.PicklingError
        self._noted[id(code)] = len(self._noted), code
        self._glossary.append((data, is_defined))

    def _definition(self, code: Any) -> bytes:
        known = definitions.definition(code, ValuePickler.dumps) if isinstance(code, type) else None
        if known is None or not known.is_sure or known.makeup.is_family:
            raise pickle.PicklingError
        self.makeups.append(known.makeup)
        return known.data
