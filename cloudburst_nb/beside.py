"""The modules that lie beside the notebook: they travel by value, as the file says now.

Law: this module finds them, and brings an edited one up to date; it does not know what is packed.

Executors live longer than an edit of ``helpers.py``, so a module that the user edits must not be imported
there once and for all. What lies under the working directory, under that in which the kernel began, or beside
the notebook or script, and is not installed (`cloudburst_runtime.sources`) is taken along.

When a function is registered, each such module that it reaches, and whose file changed since the import,
is executed again, in place, in the way of ``importlib.reload``; but from the source, as the bytecode
cache cannot tell two versions of one size and second. Then each name in the notebook or in another such
module that was bound to a function or class of the old version is bound to the new one, so that
``from helpers import f`` follows the edit too. Constants that were imported by name do not.
"""

from __future__ import annotations

import contextlib
import functools
import importlib.machinery
import importlib.util
import os
import sys
import types
from collections.abc import Container, Iterable, Iterator
from itertools import compress
from operator import is_not
from typing import Any, NamedTuple

from cloudburst_runtime.by_value import BY_VALUE
from cloudburst_runtime.errors import SerializationError
from cloudburst_runtime.imported import variables_of
from cloudburst_runtime.reads import global_names
from cloudburst_runtime.sources import Sources, libraries

from .capturing import Variable, is_marked, survey


class _Stamp(NamedTuple):
    """What the file of a module looked like when the module was last executed."""

    mtime_ns: int
    size: int
    digest: bytes


_UNKNOWN = _Stamp(0, 0, b"")
_stamps: dict[str, _Stamp] = {}
_asked_for: set[str] = set()
_executed: set[str] = set()
"""Modules that were executed again, and whose former cloud functions may still be in use."""


def include(modules: Iterable[types.ModuleType]) -> None:
    """These modules travel by value from now on, besides those that are found; each as it is loaded."""
    _asked_for.update(module.__name__ for module in modules)
    BY_VALUE.set(beside_modules())


def refresh(target: Any) -> Any:
    """Find the modules that travel by value, bring them up to date, and make them known to `BY_VALUE`.

    Parameters
    ----------
    target
        What is about to be packed.

    Returns
    -------
    object
        The target, or what stands in its place in a module that was executed again.

    Raises
    ------
    SerializationError
        If an edited module cannot be executed; it then is as it was before.
    """
    found = beside_modules()
    BY_VALUE.set(found)
    edited = [module for module in found if _was_edited(module)]
    # The last imported comes first: a module is executed before those that import it.
    for module in reversed(_reached(target, found) if edited else []):
        if module not in edited:
            continue
        replaced = _execute_again(module)
        _rebind(replaced, _namespaces(target, found))
        target = replaced.get(id(target), (target, target))[1]
    if _executed:
        _follow([module for module in found if module.__name__ in _executed], _namespaces(target, found))
    return target


def beside_modules() -> list[types.ModuleType]:
    """The loaded modules that travel by value, in the order of their import.

    Examples
    --------
    >>> import json
    >>> json in beside_modules()
    False
    """
    sources, (others, specs) = Sources(folders := roots()), _not_beside(*folders)
    found, loaded = {}, sys.modules.copy()
    loaded.pop("__main__", None)
    for name in [*_asked_for, *_reloaded(loaded, specs)]:
        others.pop(name, None)
        specs.pop(name, None)
    # Those that are not known to be others, picked without a step of Python for each of thousands.
    for name, module in compress(loaded.items(), map(is_not, map(others.get, loaded), loaded.values())):
        if type(module).__name__ == "_LazyModule":  # of `LazyLoader`: any look at it would execute it
            continue
        path = _fact(module, "__file__")
        if _fact(module, "__name__") == name and (name in _asked_for or sources.has(name, path)):
            found[name] = module
        elif path is not None:
            others[name], specs[name] = module, _fact(module, "__spec__")
    return [*_folders_of(found), *found.values()]


@functools.lru_cache(maxsize=1)
def _not_beside(*roots: str) -> tuple[dict[str, types.ModuleType], dict[str, object]]:
    """Modules whose files were seen to be none of the user's under these roots, and their specs then."""
    return {}, {}


def _reloaded(loaded: dict[str, types.ModuleType], specs: dict[str, object]) -> Iterator[str]:
    """The names of those that have another spec by now, and so perhaps another file.

    To ask each of thousands would take as long as all the rest. But a reload puts its module last in
    ``sys.modules``, so none is before one that is as it was; but only once that has been executed.
    """
    yield from list(getattr(importlib, "_RELOADING", ()))
    for name in reversed(loaded):
        if (spec := specs.get(name)) is not None:
            if _fact(loaded[name], "__spec__") is spec:
                return
            yield name


def would_import(name: str) -> bool:
    """Whether ``import name`` finds a module or a package beside the notebook; it is not imported."""
    spec = importlib.machinery.PathFinder.find_spec(name)
    if spec is None:
        return False
    inits = [os.path.join(folder, "__init__.py") for folder in spec.submodule_search_locations or ()]
    return any(Sources(roots()).has(name, path) for path in [spec.origin, *inits])


def _folders_of(found: dict[str, types.ModuleType]) -> list[types.ModuleType]:
    """Packages without an ``__init__.py`` of which nothing else is imported: by name they would be empty."""
    above = {name.rsplit(".", up)[0] for name in found for up in range(1, name.count(".") + 1)}
    packages = [sys.modules[name] for name in sorted(above - found.keys()) if name in sys.modules]
    return [package for package in packages if _is_folder_of(package, found)]


def _is_folder_of(package: types.ModuleType, found: Container[str]) -> bool:
    return type(_fact(package, "__loader__")) is importlib.machinery.NamespaceLoader and all(
        inner in found or _is_folder_of(part, found)
        for name, part in list(vars(package).items())
        if (inner := f"{package.__name__}.{name}") == _fact(part, "__name__")
    )


def half_imported(variables: Iterable[Variable]) -> list[str]:
    """The names of variables by which one comes to a module whose import has not ended: it lacks something.

    Modules that import each other, or the package that they are in, find each other so.
    """
    return [
        variable.name
        for variable in variables
        if isinstance(variable.value, types.ModuleType) and _leads_to_an_import(variable.value)
    ]


def _leads_to_an_import(module: types.ModuleType) -> bool:
    pending, seen = [module], {id(module)}
    while pending:
        part = pending.pop()
        if _fact(part, "__name__") not in BY_VALUE.names:
            continue
        if getattr(_fact(part, "__spec__"), "_initializing", False):
            return True
        for inner in variables_of(part).values():
            if isinstance(inner, types.ModuleType) and id(inner) not in seen:
                seen.add(id(inner))
                pending.append(inner)
    return False


def _fact(module: object, name: str) -> Any:
    return variables_of(module).get(name)


def roots() -> list[str]:
    """The folders, each with a closing separator, that count as beside the notebook."""
    main = sys.modules.get("__main__")
    folders = []
    with contextlib.suppress(FileNotFoundError):  # the working directory was removed
        folders.append(os.getcwd())
    callers = _fact(main, "__file__"), _fact(main, "__vsc_ipynb_file__"), os.environ.get("JPY_SESSION_NAME")
    folders += [os.path.dirname(c) for c in callers if isinstance(c, str) and os.path.isabs(c)]
    if callable(get_ipython := _fact(main, "get_ipython")):  # not all servers say where the notebook is
        began = getattr(get_ipython(), "starting_dir", None)
        folders += [began] if isinstance(began, str) else []
    folders += [os.path.realpath(folder) for folder in folders]
    closed = dict.fromkeys(os.path.join(folder, "") for folder in folders)
    launchers = tuple(libraries())  # python -m ipykernel
    return [root for root in closed if not root.startswith(launchers)]


# ---------------------------------------------------------------- edits


def _reached(target: object, found: list[types.ModuleType]) -> list[types.ModuleType]:
    """Those of the modules that what ``target`` carries along comes from, in the order of ``found``."""
    modules = {module.__name__: module for module in found}
    pending = [target, *(variable.value for variable in survey(target).variables)]
    # What they import themselves, the notebook may have too: it reads their results with that.
    own = [*pending, *(vars(target).values() if isinstance(target, type) else ())]
    codes = [part.__code__ for part in own if isinstance(part, types.FunctionType)]
    pending += [modules.get(name) for code in codes for name in global_names(code, ("IMPORT_NAME",))]
    reached: dict[str, None] = {}
    while pending:
        part = pending.pop()
        name = _home(part)
        if name in modules and name not in reached:
            reached[name] = None
            pending.extend(vars(modules[name]).values())
    return [module for module in found if module.__name__ in reached]


def _home(part: object) -> str:
    """The module that a module, function, class or instance comes from."""
    if isinstance(part, types.ModuleType):
        return part.__name__
    owner = part if isinstance(part, types.FunctionType | type) else type(part)
    return str(owner.__module__)


def _was_edited(module: types.ModuleType) -> bool:
    # Only what the plain loader made: a test runner's or a debugger's loader makes other code of it.
    if type(getattr(_fact(module, "__spec__"), "loader", None)) is not importlib.machinery.SourceFileLoader:
        return False
    path = str(module.__file__)
    known = _stamps.get(module.__name__)
    try:
        status = os.stat(path)
        if known is not None and known[:2] == (status.st_mtime_ns, status.st_size):
            return False
        stamp = _stamp(path, status)
    except OSError:  # the file is gone: what was imported is all there is
        return False
    edited = known.digest != stamp.digest if known is not None else _bytecode_tells_of_edit(module, status)
    if edited and not _is_executing(module):
        return True
    if edited:
        _executed.add(module.__name__)
    _stamps[module.__name__] = stamp
    return False


def _is_executing(module: types.ModuleType) -> bool:
    """Whether it is the module's own file that registers a function: an import, a reload or we execute it."""
    frame: types.FrameType | None = sys._getframe()
    while frame is not None:
        if frame.f_globals is vars(module) and frame.f_code.co_name == "<module>":
            return True
        frame = frame.f_back
    return False


def _stamp(path: str, status: os.stat_result) -> _Stamp:
    import hashlib  # with all of OpenSSL

    with open(path, "rb") as file:
        return _Stamp(status.st_mtime_ns, status.st_size, hashlib.blake2b(file.read()).digest())


def _bytecode_tells_of_edit(module: types.ModuleType, status: os.stat_result) -> bool:
    """True if the bytecode that the import left behind was made from another version of the file."""
    cached = _fact(module, "__spec__").cached  # since Python 3.15 a module has no `__cached__`
    if cached is None:
        return False
    try:
        with open(cached, "rb") as file:
            header = file.read(16)
    except OSError:
        return False
    if len(header) < 16 or int.from_bytes(header[4:8], "little"):  # named by hash, not by time
        return False
    made_of = int.from_bytes(header[8:12], "little"), int.from_bytes(header[12:16], "little")
    if made_of == (int(status.st_mtime) & 0xFFFFFFFF, status.st_size & 0xFFFFFFFF):
        return False
    if not sys.dont_write_bytecode and os.access(os.path.dirname(cached), os.W_OK):
        return True
    import psutil  # seldom needed, and slow to import

    # The import may have found it outdated already, and has had to leave it.
    return bool(status.st_ctime >= psutil.Process().create_time())


def _execute_again(module: types.ModuleType) -> dict[int, tuple[Any, Any]]:
    """Execute a module's file in place; return its old functions and classes by id, with the new ones."""
    path = str(module.__file__)
    before, known = dict(vars(module)), _stamps.get(module.__name__, _UNKNOWN)
    try:
        stamp = _stamp(path, os.stat(path))
        with open(path, "rb") as file:
            source = importlib.util.decode_source(file.read())
        exec(compile(source, path, "exec", dont_inherit=True), vars(module))
    except BaseException as error:
        vars(module).clear()
        vars(module).update(before)
        _stamps[module.__name__] = known  # functions that it has registered found the file new
        if not isinstance(error, Exception):
            raise
        raise SerializationError(
            f"module {module.__name__!r} ({path}) was edited since it was imported, and cannot be "
            f"imported again: {type(error).__name__}: {error}"
        ) from error
    _stamps[module.__name__] = stamp
    return {
        id(old): (old, vars(module)[name])
        for name, old in before.items()
        if isinstance(old, types.FunctionType | type)
        and old.__module__ == module.__name__
        and vars(module).get(name, old) is not old
    }


def _rebind(replaced: dict[int, tuple[Any, Any]], namespaces: list[dict[str, Any]]) -> None:
    for namespace in namespaces:
        for name, value in list(namespace.items()):
            if id(value) in replaced:
                namespace[name] = replaced[id(value)][1]


def _follow(modules: list[types.ModuleType], namespaces: list[dict[str, Any]]) -> None:
    """Bind names of cloud functions that these modules have made again to the new ones.

    Whoever has executed a module, such as IPython's autoreload, has brought its plain functions up to date,
    but knows nothing of cloud functions.
    """
    for module in modules:
        if _is_executing(module):
            continue
        own = [value for value in vars(module).values() if is_marked(value)]
        newest = {(type(value), value.name): value for value in own}
        former = {
            id(value): (value, newest[type(value), value.name])
            for space in namespaces
            for value in list(space.values())
            if is_marked(value)
            and value.__module__ == module.__name__
            and (type(value), value.name) in newest
            and all(value is not other for other in own)
        }
        _rebind(former, namespaces)
        _executed.discard(module.__name__)


def _namespaces(target: Any, modules: list[types.ModuleType]) -> list[dict[str, Any]]:
    """Where names may be bound to functions of an edited module: the notebook, and modules beside it."""
    parts = [target, *(variable.value for variable in survey(target).variables)]
    parts += [member for part in parts if isinstance(part, type) for member in vars(part).values()]
    spaces = [part.__globals__ for part in parts if isinstance(part, types.FunctionType)]
    spaces += [vars(module) for module in (sys.modules.get("__main__"), *modules) if module is not None]
    return list({id(space): space for space in spaces if _is_ours(space, modules)}.values())


def _is_ours(space: dict[str, Any], modules: list[types.ModuleType]) -> bool:
    name = space.get("__name__")
    return name == "__main__" or any(name == module.__name__ for module in modules)
