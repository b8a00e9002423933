"""Modules beside the notebook that functions import themselves: after an edit, they are imported again.

Law: it finds nothing for Python, and looks for edits only when a function is loaded; a call comes by here
only if it changes the import path. What imports an edited module is forgotten with it, and each with its
whole package, so that code which has one of them keeps it whole. All others keep their state.

Notebooks in two folders may each have a ``utils.py``. Such *namesakes* take turns in ``sys.modules``, as the
import path changes, and each keeps its state.
"""

from __future__ import annotations

import ast
import contextlib
import functools
import importlib.util
import os
import sys
from collections.abc import Iterable, Iterator, Sequence
from importlib.machinery import ModuleSpec, PathFinder
from itertools import accumulate
from types import ModuleType
from typing import Any

import msgspec

from cloudburst_runtime.imported import variables_of
from cloudburst_runtime.sources import Sources, import_path

Stamp = tuple[int, int] | None


class _Package(msgspec.Struct, frozen=True):
    """One that is taken out of ``sys.modules``: its modules, and what was noted of them."""

    modules: dict[str, ModuleType]
    noted: dict[str, tuple[ModuleSpec, Stamp]]


class Edits:
    """An entry of ``sys.meta_path``, which notes what files were like as they were imported."""

    def __init__(self) -> None:
        self._roots: set[str] = set()
        self._sources: Sources | None = None
        self._noted: dict[str, tuple[ModuleSpec, Stamp]] = {}
        self._namesakes: dict[str, dict[str, _Package]] = {}
        """Those whose turn it is not, by name and file."""
        self._packages: set[str] = set()
        """All that were ever noted."""
        self._on_path: set[str | None] = set()
        """Files of theirs that a client's import path has led to."""
        self._file_of = functools.cache(_file_of)

    def find_spec(self, name: str, path: Sequence[str] | None = None, target: object = None) -> None:
        """A module is about to be imported."""
        if (sources := self._sources) is None:
            return
        folders = list(filter(sources.may_lie_in, sys.path if path is None else path))
        spec = PathFinder.find_spec(name, folders)
        if spec is not None and sources.has(name, spec.origin):
            self._noted[name] = spec, _stamp(spec)
            self._packages.add(self._package_of(name))

    def before_loading(self, roots: list[str]) -> None:
        """A function is loaded whose notebook has its modules under these folders."""
        if not self._roots.issuperset(roots):
            self._roots.update(roots)
            self._sources = Sources(sorted(self._roots))
        _look_again_for_missing_folders()
        self._file_of.cache_clear()
        edited = [spec for spec, stamp in list(self._noted.values()) if _stamp(spec) not in (stamp, None)]
        for spec in edited:
            with contextlib.suppress(OSError):  # it cannot tell two versions of one size and second
                os.remove(spec.cached or "")
        if edited:
            outdated = self._outdated_by(spec.name for spec in edited)
            if not outdated.issubset(self._namesakes):  # those whose turn it is not may import it as well
                self._namesakes.clear()
            for package in outdated:
                self._forget(package)

    def follow_path(self, before: list[str]) -> None:
        """The import path is another than this: a name that leads to another file now means that one.

        What user code has imported from a folder of its own choice stays.
        """
        path = import_path()
        for package in list(self._packages):
            self._on_path.add(self._file_of(package, *before))
            wanted, present = self._file_of(package, *path), _origin(package)
            is_due = (
                wanted in self._namesakes.get(package, ()) if present is None else present in self._on_path
            )
            if wanted in (None, present) or not is_due or self._is_being_imported(package):
                continue
            waiting = self._namesakes.setdefault(package, {})
            taken = self._take_out(package)
            if present is not None:
                waiting[present] = taken
            if (due := waiting.pop(wanted, None)) is not None:
                sys.modules.update(due.modules)
                self._noted.update(due.noted)
                folder, _, part = package.rpartition(".")
                _variables(folder)[part] = due.modules[package]

    def _package_of(self, name: str) -> str:
        """The outermost of the user's that a module is in, or itself."""
        return next((each for each in _way_to(name) if each in self._noted), name)

    def _outdated_by(self, edited: Iterable[str]) -> set[str]:
        """The packages of these modules, and those that import them, also by way of others."""
        modules = [(self._package_of(name), _Imports(spec)) for name, (spec, _) in list(self._noted.items())]
        outdated: set[str] = set()
        more = set(map(self._package_of, edited))
        while more:
            outdated |= more
            more = {user for user, imports in modules if user not in outdated and self._uses(imports, more)}
        return outdated

    def _uses(self, imports: _Imports, packages: set[str]) -> bool:
        return any(self._package_of(used) in packages for used in imports.perhaps_of(packages))

    def _forget(self, package: str) -> None:
        if self._is_being_imported(package):
            return
        if _origin(package) in (None, self._noted[package][0].origin):
            self._take_out(package)
        else:  # a namesake
            for name in self._names_in(package):
                self._noted.pop(name, None)

    def _names_in(self, package: str) -> list[str]:
        return [name for name in {*sys.modules, *self._noted} if f"{name}.".startswith(f"{package}.")]

    def _is_being_imported(self, package: str) -> bool:
        """By a thread, or by a call that is suspended."""
        specs = (_variables(name).get("__spec__") for name in self._names_in(package))
        return any(getattr(spec, "_initializing", False) for spec in specs)

    def _take_out(self, package: str) -> _Package:
        names = self._names_in(package)
        folder, _, part = package.rpartition(".")
        _variables(folder).pop(part, None)
        return _Package(
            {name: sys.modules.pop(name) for name in names if name in sys.modules},
            {name: self._noted.pop(name) for name in names if name in self._noted},
        )


def _look_again_for_missing_folders() -> None:
    """Python never does. `importlib.invalidate_caches` would import all that reads packages' metadata."""
    for folder, finder in list(sys.path_importer_cache.items()):
        if finder is None and os.path.isdir(folder):
            sys.path_importer_cache.pop(folder, None)


def _way_to(name: str) -> Iterator[str]:
    return accumulate(name.split("."), "{}.{}".format)


def _variables(name: str) -> dict[str, Any]:
    return variables_of(sys.modules.get(name))


def _origin(name: str) -> str | None:
    """The file of a module that is imported."""
    return getattr(_variables(name).get("__spec__"), "origin", None)


def _file_of(name: str, *path: str) -> str | None:
    """The file that an import would read, of a module that is in no package but folders."""
    *folders, last = name.split(".")
    places = [os.path.join(entry, *folders) for entry in path]
    return getattr(PathFinder.find_spec(last, places), "origin", None)


class _Imports:
    """What a module has of others, and what its statements import; its file is parsed once at most."""

    def __init__(self, spec: ModuleSpec) -> None:
        self._spec = spec
        self._had = [
            part.__name__ for part in list(_variables(spec.name).values()) if type(part) is ModuleType
        ]

    def perhaps_of(self, packages: set[str]) -> list[str]:
        """All that are of these other packages, and more. To parse takes far longer than to search."""
        names = (package.rpartition(".")[2] for package in packages)
        is_named = any(not name.isascii() or name.encode() in self._source for name in names)
        return [*self._had, *self._stated] if is_named else self._had

    @functools.cached_property
    def _source(self) -> bytes:
        with contextlib.suppress(OSError), open(str(self._spec.origin), "rb") as file:
            return file.read()
        return b""

    @functools.cached_property
    def _stated(self) -> list[str]:
        return list(_imported_by(self._source, self._spec.parent))


def _imported_by(source: bytes, parent: str | None) -> Iterator[str]:
    with contextlib.suppress(SyntaxError, ValueError):
        for node in ast.walk(ast.parse(source)):
            if isinstance(node, ast.Import):
                yield from (alias.name for alias in node.names)
            elif isinstance(node, ast.ImportFrom):
                with contextlib.suppress(ImportError):  # it is in no package
                    module = importlib.util.resolve_name("." * node.level + (node.module or ""), parent)
                    yield from (f"{module}.{alias.name}" for alias in node.names)


def _stamp(spec: ModuleSpec) -> Stamp:
    """None if the file is gone: then what was imported is all there is."""
    try:
        status = os.stat(str(spec.origin))
    except OSError:
        return None
    return status.st_mtime_ns, status.st_size
