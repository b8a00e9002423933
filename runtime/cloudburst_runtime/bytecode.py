"""Code in pickles: it says which Python it is for, and no other one makes it.

Law: pickles refer to the functions below, so they stay where they are. Bytecode is one minor version's own;
another that ran it could end the process, and with it a notebook that has only read a key.
"""

from __future__ import annotations

import contextlib
import gc
import threading
import types
from collections.abc import Iterator
from typing import Any

from cloudpickle.cloudpickle import (
    _DYNAMIC_CLASS_TRACKER_BY_CLASS,
    _DYNAMIC_CLASS_TRACKER_BY_ID,
    _make_skeleton_class,
)

from . import inplace
from .config import PYTHON
from .errors import SerializationError

HOOK = "__init_subclass__"
_hooks_lock = threading.RLock()


def check(name: str, python: str) -> None:
    """Refuse what was defined in another minor version of Python; empty: what any can run.

    Examples
    --------
    >>> check("scale", "2.7")
    Traceback (most recent call last):
        ...
    cloudburst_runtime.errors.SerializationError: 'scale' was defined in Python 2.7, whose code Python 3...
    """
    if python not in ("", PYTHON):
        raise SerializationError(
            f"{name!r} was defined in Python {python}, whose code Python {PYTHON} cannot run: define it again"
        )


def code(name: str, python: str, *parts: Any) -> types.CodeType:
    """A code object, as `inplace.code`."""
    check(name, python)
    return inplace.code(*parts)


def empty_class(name: str, python: str, make: Any, *parts: Any) -> Any:
    """What ``make`` makes of the parts: a class, before anything that is in it is read.

    One that is here already is not made again, only to be dropped: ``__init_subclass__`` would hear of that.
    If such a hook of a base that has travelled misses the class's keywords or attributes, the class is made
    without it: what it did in the notebook travels, too.
    """
    check(name, python)
    known = _DYNAMIC_CLASS_TRACKER_BY_ID.get(parts[-2])  # where cloudpickle has the identity, of enums too
    if known is not None:
        return known
    try:
        return make(*parts)
    except Exception:
        if make is not _make_skeleton_class or not (hooked := _with_travelled_hooks(bases=parts[2])):
            raise
    if gc.isenabled():
        gc.collect(1)  # the one that failed is young, and among the `__subclasses__`
    with _without_hooks(hooked):
        return make(*parts)


def _with_travelled_hooks(bases: tuple[type, ...]) -> list[type]:
    above = (each for base in types.resolve_bases(bases) for each in base.__mro__)
    return [each for each in above if HOOK in vars(each) and each in _DYNAMIC_CLASS_TRACKER_BY_CLASS]


@contextlib.contextmanager
def _without_hooks(classes: list[type]) -> Iterator[None]:
    """Meanwhile those of these classes only pass on to the next."""
    with _hooks_lock:
        hooks = {each: vars(each)[HOOK] for each in classes}
        try:
            for each in hooks:
                passing = classmethod(lambda cls, base=each: super(base, cls).__init_subclass__())
                type.__setattr__(each, HOOK, passing)
            yield
        finally:
            for each, hook in hooks.items():
                type.__setattr__(each, HOOK, hook)


def has_code(cls: type) -> bool:
    """Whether a class has functions of its own, as every dataclass and named tuple has."""
    functions = [part for part in vars(cls).values() if isinstance(part, types.FunctionType)]
    return any(part.__qualname__.startswith(f"{cls.__qualname__}.") for part in functions)
