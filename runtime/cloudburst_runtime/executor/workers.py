"""Processes that user code starts itself, as with `multiprocessing.Pool`: they take what a notebook defined.

Law: `multiprocessing` is not imported here, and what it can pickle stays as it is.

In a notebook, pickle names such a function and finds it in ``__main__``, which a forked process has too. An
executor has another ``__main__``, so there what pickle refuses goes with its code.
"""

from __future__ import annotations

import io
import pickle
from collections.abc import Callable
from typing import Any

from cloudburst_runtime.by_value import Pickler
from cloudburst_runtime.executor.hooks import AfterImport

REDUCTION = "multiprocessing.reduction"


def _change(reduction: Any) -> None:
    reduction.ForkingPickler.dumps = classmethod(by_value(reduction.ForkingPickler))


FINDER = AfterImport(REDUCTION, _change)


def by_value(forking: Any) -> Callable[..., memoryview]:
    """The method ``dumps`` of `multiprocessing`'s pickler, for what that refuses, too."""
    plain = forking.dumps.__func__

    class WithCode(Pickler):
        dispatch_table = Pickler.dispatch_table.new_child(forking._extra_reducers)  # connections, locks

    def dumps(cls: Any, obj: Any, protocol: int | None = None) -> memoryview:
        try:
            data: memoryview = plain(cls, obj, protocol)
        except (pickle.PicklingError, AttributeError):
            file = io.BytesIO()
            WithCode(file, protocol).dump(obj)
            data = file.getbuffer()
        return data

    return dumps
