"""Locks, thread-local data and context variables of modules.

Law: each process has one of its own. Of a module that travels by value that is made there, as if it had been
imported; of an installed one it is the module's, if the package's own functions use it. What else there is of
these types does not travel, for whoever shares a lock wants one for all.

A module has them as variables, in its classes, and in objects such as a pool or a cache that it made.
"""

from __future__ import annotations

import contextlib
import contextvars
import sys
import threading
import types
from collections.abc import Iterable, Iterator
from typing import Any

import cloudpickle

from . import inplace

MAIN = "__main__"
_package: contextvars.ContextVar[str] = contextvars.ContextVar("package", default="")

DEPTH_MAX = 4
"""A condition of a queue of an object of a module has its lock so deep."""
_CLOSED = set(map(id, (types.FunctionType, types.NoneType, bool, int, float, str, bytes, tuple, list, dict)))
"""What is not looked into: most of what a module has. By identity, for a class may have no hash."""


def is_lock(value: object) -> bool:
    """Whether it is a plain lock.

    Examples
    --------
    >>> is_lock(threading.Lock()), is_lock(threading.Lock)
    (True, False)
    """
    return type(value) in LOCKS


@contextlib.contextmanager
def used_by(function: object) -> Iterator[None]:
    """Within this block, a function is pickled, and what its package has is found there."""
    module = getattr(function, "__module__", None) or MAIN
    token = _package.set("" if module == MAIN else module.partition(".")[0])
    try:
        yield
    finally:
        _package.reset(token)


def _installed() -> list[str]:
    package = _package.get()
    return [name for name in list(sys.modules) if package and name.partition(".")[0] == package]


def _place_of(guard: object) -> tuple[str, str] | None:
    """The module that came or travels by value and has it, and where."""
    for place, here in list(inplace.guards.items()):
        if here is guard:
            return place
    return _found_in(cloudpickle.list_registry_pickle_by_value(), guard)


def _found_in(modules: Iterable[str], guard: object) -> tuple[str, str] | None:
    for name in sorted(modules):
        for path, part in _parts_of(sys.modules.get(name)):
            if part is guard:
                return name, path
    return None


def _parts_of(module: object) -> Iterator[tuple[str, object]]:
    seen: set[int] = set()
    level: list[tuple[str, object]] = [("", module)]
    for _ in range(DEPTH_MAX):
        outer, level = level, []
        for path, whole in outer:
            for name, part in _inside(whole):
                if id(type(part)) not in _CLOSED and id(part) not in seen:
                    seen.add(id(part))
                    yield f"{path}.{name}", part
                    if not isinstance(part, types.ModuleType):
                        level.append((f"{path}.{name}", part))


def _inside(whole: object) -> list[tuple[str, object]]:
    try:  # not by getattr, which may run code
        get = type.__getattribute__ if isinstance(whole, type) else object.__getattribute__
        return list(get(whole, "__dict__").items())
    except (AttributeError, TypeError):
        return []


def _reduced(guard: Any) -> Any:
    place = _place_of(guard)
    if place is None and (place := _found_in(_installed(), guard)) is not None:
        return inplace.part_of, place
    if place is None:
        raise TypeError(f"cannot pickle {type(guard).__module__ + '.' + type(guard).__name__!r} object")
    if type(guard) is not contextvars.ContextVar:
        return inplace.guard, (*place, _MAKERS[type(guard)])
    default: tuple[Any, ...] = ()
    with contextlib.suppress(LookupError):
        default = (contextvars.Context().run(guard.get),)
    return inplace.guard, (*place, contextvars.ContextVar, guard.name, *default)


LOCKS: dict[type, Any] = {
    type(threading.Lock()): threading.Lock,
    type(threading.RLock()): threading.RLock,
}
_MAKERS = {**LOCKS, threading.local: threading.local}
REDUCERS: dict[type, Any] = dict.fromkeys([*_MAKERS, contextvars.ContextVar], _reduced)
"""For a pickler's ``dispatch_table``."""
