"""Pickling as ``pickle.dumps`` does, code by its name; but arrays and tensors have their elements beside it.

Law: that holds for this pickle alone. Others, such as those of ``torch.save``, are read elsewhere.
"""

from __future__ import annotations

import copyreg
import pickle
from collections.abc import Callable
from typing import Any

from .reducers import Reducer, reducer
from .streams import File

Collect = Callable[[pickle.PickleBuffer], Any]


class Pickler(pickle.Pickler):
    """For one value. It has no ``__init__``, which would take as long as to pickle a small one."""

    reducers: dict[type, Reducer | None] | None = None
    """By type; None as long as there were only numbers, texts, bytes and Python's own containers."""

    def reducer_override(self, obj: Any) -> Any:
        reducers, kind = self.reducers, type(obj)
        if reducers is None:
            reducers = self.reducers = {type: None}  # nearly each object names its class
        if kind not in reducers:
            reducers[kind] = reducer(kind)
        reduce = reducers[kind]
        return NotImplemented if reduce is None else reduce(obj)


def dumps(value: object, collect: Collect, of_arrays: dict[type, Reducer] | None = None) -> tuple[File, bool]:
    """The pickle, and whether it names anything: to search a long one takes longer than to make it.

    ``of_arrays``: in place of `reducer`, for a value that is known to have something of NumPy's.

    Examples
    --------
    >>> dumps({"__main__": [b"a"]}, bool)[1], dumps([range(3)], bool)[1]
    (False, True)
    """
    file = File()
    pickler = Pickler(file, 5, buffer_callback=collect)
    if of_arrays and copyreg.dispatch_table.keys().isdisjoint(of_arrays):
        pickler.reducers = {**of_arrays}
    pickler.dump(value)
    return file, pickler.reducers is not None
