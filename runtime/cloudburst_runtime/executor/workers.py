"""Processes that user code starts itself, as with `multiprocessing.Pool`: they take what a notebook defined.

Law: `multiprocessing` is not imported here, and what it can pickle stays as it is.

In a notebook, pickle names such a function and finds it in ``__main__``, which a forked process has too. An
executor has another ``__main__``, so there what pickle refuses goes with its code.
"""

from __future__ import annotations

import io
import pickle
from collections.abc import Callable
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from importlib.util import spec_from_file_location
from types import ModuleType
from typing import Any

from cloudburst_runtime.by_value import Pickler

REDUCTION = "multiprocessing.reduction"


class Finder:
    """Has that module changed as soon as somebody imports it: an entry of ``sys.meta_path``."""

    @staticmethod
    def find_spec(name: str, path: Any = None, target: object = None) -> ModuleSpec | None:
        """What the import system asks of each module."""
        found = PathFinder.find_spec(name, path) if name == REDUCTION else None
        if found is None or found.origin is None:
            return None
        return spec_from_file_location(name, found.origin, loader=_Changed(name, found.origin))


class _Changed(SourceFileLoader):
    def exec_module(self, module: ModuleType) -> None:
        super().exec_module(module)
        module.ForkingPickler.dumps = classmethod(by_value(module.ForkingPickler))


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
