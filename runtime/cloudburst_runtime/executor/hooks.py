"""What is done to a module as soon as somebody has imported it.

Law: the module is not imported for that.
"""

from __future__ import annotations

from collections.abc import Callable
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from types import ModuleType
from typing import Any


class AfterImport:
    """An entry of ``sys.meta_path``: gives the module of this ``name`` to ``then``."""

    def __init__(self, name: str, then: Callable[[Any], None]) -> None:
        self._name = name
        self._then = then

    def find_spec(self, name: str, path: Any = None, target: object = None) -> ModuleSpec | None:
        """What the import system asks of each module."""
        found = PathFinder.find_spec(name, path) if name == self._name else None
        if found is None or not isinstance(found.loader, SourceFileLoader):
            return None
        found.loader = _Loader(name, found.loader.path, self._then)
        return found


class _Loader(SourceFileLoader):
    def __init__(self, name: str, path: str, then: Callable[[Any], None]) -> None:
        super().__init__(name, path)
        self._then = then

    def exec_module(self, module: ModuleType) -> None:
        super().exec_module(module)
        self._then(module)
