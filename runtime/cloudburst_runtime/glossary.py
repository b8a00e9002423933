"""Short pickles of many items, which leave their classes and functions to one *glossary*.

Law: each item arrives as from `values.encode`: with objects of its own, and with its classes as they were
when it was pickled. It reads no entry but those that it names.

To name a class takes longer than to pickle an object of it, and to send one of the notebook's takes twenty
times as long. So a pickle has the number of its entry instead, and is handed what looks these up as if that
were a buffer. It begins by noting that, as its pickler has noted `_entry`.
"""

from __future__ import annotations

import copyreg
import pickle
from collections.abc import Callable
from functools import cache, partial
from types import BuiltinFunctionType, FunctionType, ModuleType
from typing import Any

from . import definitions
from .by_value import BY_VALUE, ValuePickler, dumps_by_value
from .errors import fails
from .makeup import Makeup, travels_by_name
from .parted import PlainPickles, short_file
from .spelling import REDUCERS, collector

Glossary = list[tuple[bytes, bool]]
"""Pickles, and whether they are `definitions`."""
Load = Callable[[bytes], Any]

_BEGIN = pickle.NEXT_BUFFER + pickle.MEMOIZE + pickle.POP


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
        self._new_pickler = partial(_ItemPickler, bytes_max, is_steady)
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
        self._pickler = self._pickler or self._new_pickler(self.glossary)
        try:
            data = self._pickler.dumps_item(item)
        except pickle.PicklingError:
            return None
        except Exception:
            if not fails(self._new_pickler([]).dumps_item, item):
                raise  # a signal handler's
            return None
        self._has_ended = False
        return data


def reader(glossary: Glossary) -> Load:
    """What loads the items that have this one."""
    entries = [
        partial(definitions.defined, data) if is_defined else cache(partial(pickle.loads, data))
        for data, is_defined in glossary
    ]
    return partial(pickle.loads, buffers=[lambda number: entries[number]()])


def _entry(number: int) -> Any:
    """Stands for what the `reader` has."""


_MEMO = {id(_entry): (0, _entry)}


class _ItemPickler(ValuePickler):
    """Refuses code by value, but for classes that share nothing with their objects; and what would come out
    otherwise than where `values.encode` finds no such code: errors, and buffers beside the pickle."""

    def __init__(self, bytes_max: int, is_steady: bool, glossary: Glossary) -> None:
        self._written: list[bytes] = []
        self._buffers: list[memoryview] = []
        super().__init__(short_file(self._written, bytes_max), collector(self._buffers))
        self._glossary, self._room_bytes, self._is_steady = glossary, bytes_max, is_steady
        self._entered: dict[int, tuple[Any, Makeup | None, Any]] = {}
        """By the identity of a class or function: what stands for it, what has to hold, and itself."""
        self._refused = self.dispatch_table.keys() - copyreg.dispatch_table.keys()
        """Types that only a pickler by value knows: many of them are code."""
        for kind in REDUCERS.keys() - self.dispatch_table.keys():
            self.dispatch_table[kind] = REDUCERS[kind]
            self.ordinary.add(kind)
        self.memo = _MEMO

    def dumps_item(self, item: Any) -> bytes:
        """Nothing can be dumped after an error."""
        pickle.Pickler.dump(self, item)
        if self._buffers:
            raise pickle.PicklingError
        self.memo = _MEMO
        return _BEGIN + self._written.pop()

    def reducer_override(self, obj: Any) -> Any:
        kind = type(obj)
        if kind in self.ordinary:
            return NotImplemented
        if (entered := self._entered.get(id(obj))) is not None:
            reduced, makeup, _ = entered
            if makeup is not None and not makeup.holds():
                raise pickle.PicklingError
            return reduced
        if kind is BuiltinFunctionType and type(obj.__self__) is not ModuleType:
            return NotImplemented
        if kind in self._refused or issubclass(kind, (ModuleType, BaseException)):
            raise pickle.PicklingError
        with BY_VALUE.registered():
            is_code = issubclass(kind, (type, FunctionType, BuiltinFunctionType))
            return self._enter(obj) if is_code else super().reducer_override(obj)

    def _enter(self, code: Any) -> Any:
        if type(code) is BuiltinFunctionType or travels_by_name(code):
            data, makeup = dumps_by_value(code), None
        else:
            known = definitions.definition(code, ValuePickler.dumps) if isinstance(code, type) else None
            if known is None or not known.is_sure or known.makeup.is_family:
                raise pickle.PicklingError
            data, makeup = known.data, known.makeup
        self._room_bytes -= len(data)
        if self._room_bytes < 0:
            raise pickle.PicklingError
        reduced = _entry, (len(self._glossary),)
        self._glossary.append((data, makeup is not None))
        self._entered[id(code)] = reduced, None if self._is_steady else makeup, code
        return reduced
