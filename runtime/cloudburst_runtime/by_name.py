"""Pickling as ``pickle.dumps`` does, code by its name; but arrays and tensors have their elements beside it.

Law: that holds for this pickle alone. Others, such as those of ``torch.save``, are read elsewhere.
"""

from __future__ import annotations

import copyreg
import io
import pickle
import sys
from collections.abc import Callable, Collection, Container
from types import FunctionType
from typing import Any

from . import editions, marshalled
from .marshalled import FRAME_BYTES
from .reducers import Reducer, reducer
from .streams import File

Collect = Callable[[pickle.PickleBuffer], Any]

BEGUN_BYTES = 2 * FRAME_BYTES
"""Only a value that has filled so much is looked at for `marshalled`: the many others are not sampled."""
travelling: Container[str] = ()
"""Modules, as `by_value` sets them: at their first class or function, to go on would be in vain."""
_write = io.BytesIO.write


class _Overtaken(Exception):
    """The pickler need not go on: the argument stands for its value."""


class _File(File):
    """Stops the pickler of a value that `marshalled` takes; not after long bytes, which that would copy."""

    value: object = None

    def write(self, piece: Any, /) -> int:
        if len(piece) < FRAME_BYTES:  # as `File` would: small values are spared the call
            return _write(self, piece)
        if self.value is not None and self.tell() >= BEGUN_BYTES and not self.long:
            value, self.value = self.value, None
            if (written := marshalled.whole(value)) is not None:
                raise _Overtaken(written)
        return super().write(piece)


def _check_class(cls: type) -> Any:
    """Of one that came by value, pickle would import the module, only to find another class there."""
    module = cls.__module__
    if module in travelling or (module not in sys.modules and editions.has_come(cls)):
        raise pickle.PicklingError
    return NotImplemented


def _check_function(function: FunctionType) -> Any:
    """The same of a function, whose globals are those of no import then."""
    module = function.__module__
    if module in travelling or (module not in sys.modules and "__spec__" not in function.__globals__):
        raise pickle.PicklingError
    return NotImplemented


class Pickler(pickle.Pickler):
    """For one value. It has no ``__init__``, which would take as long as to pickle a small one."""

    reducers: dict[type, Reducer | None] | None = None
    """By type; None as long as there were only numbers, texts, bytes and Python's own containers."""

    def reducer_override(self, obj: Any) -> Any:
        reducers, kind = self.reducers, type(obj)
        if reducers is None:
            reducers = self.reducers = {type: _check_class}  # nearly each object names its class
        if kind not in reducers:
            if kind is FunctionType:
                reducers[kind] = _check_function
            else:
                reducers[kind] = _check_class if issubclass(kind, type) else reducer(kind)
        reduce = reducers[kind]
        return NotImplemented if reduce is None else reduce(obj)


def dumps(
    value: object, collect: Collect, of_arrays: dict[type, Reducer] | None = None, same_bytes: bool = False
) -> tuple[File, Collection[type]]:
    """The pickle, and the types of its objects; none if it names nothing, and so need not be searched.

    ``of_arrays``: in place of `reducer`, for a value that is known to have something of NumPy's.
    ``same_bytes``: see `values.encode`.

    Examples
    --------
    >>> dumps({"__main__": [b"a"]}, bool)[1], range in dumps([range(3)], bool)[1]
    ((), True)
    """
    file = _File()
    if not same_bytes:
        file.value = value
    pickler = Pickler(file, 5, buffer_callback=collect)
    if of_arrays and copyreg.dispatch_table.keys().isdisjoint(of_arrays):
        pickler.reducers = {**of_arrays}
    try:
        pickler.dump(value)
    except _Overtaken as overtaken:
        file = _File()
        pickle.dump(overtaken.args[0], file, 5)
    return file, pickler.reducers or ()
