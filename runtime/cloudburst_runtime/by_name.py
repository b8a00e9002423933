"""Pickling as ``pickle.dumps`` does, code by its name; but arrays and tensors have their elements beside it.

Law: that holds for this pickle alone. Others, such as those of ``torch.save``, are read elsewhere.
"""

from __future__ import annotations

import copyreg
import pickle
from collections.abc import Callable
from typing import Any

from . import tensors, unbuffered
from .imported import imported
from .streams import File
from .unbuffered import Reducers

Collect = Callable[[pickle.PickleBuffer], Any]


class Pickler(pickle.Pickler):
    """For one value. It has no ``__init__``, which would take as long as to pickle a small one."""

    of_arrays: Reducers | None = None
    """In place of those of `unbuffered`."""
    reducers: Reducers | None = None
    """None as long as there were only numbers, texts, bytes and Python's own containers."""

    def reducer_override(self, obj: Any) -> Any:
        reducers = self.reducers
        if reducers is None:
            reducers = self.reducers = _reducers(self.of_arrays or unbuffered.reducers())
        return reducers[type(obj)](obj) if type(obj) in reducers else NotImplemented


def _reducers(of_arrays: Reducers) -> Reducers:
    """Those of tensors, and of arrays unless the user has registered his own."""
    reducers = of_arrays if copyreg.dispatch_table.keys().isdisjoint(of_arrays) else {}
    torch = imported("torch", "Tensor")
    return reducers if torch is None else {**reducers, torch.Tensor: tensors.reduced}


def dumps(value: object, collect: Collect, of_arrays: Reducers | None = None) -> tuple[File, bool]:
    """The pickle, and whether it names anything: to search a long one takes longer than to make it.

    Examples
    --------
    >>> dumps({"__main__": [b"a"]}, bool)[1], dumps([range(3)], bool)[1]
    (False, True)
    """
    file = File()
    pickler = Pickler(file, 5, buffer_callback=collect)
    if of_arrays:
        pickler.of_arrays = of_arrays
    pickler.dump(value)
    return file, pickler.reducers is not None
