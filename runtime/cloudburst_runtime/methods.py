"""Bound methods of classes that travel as their `definitions`: by their names in these classes.

Law: a method arrives with what it had captured when it was sent. Where its class was defined, that
stays as it is, so the function goes along in a pickle of its own, which is read only there. Pickles refer to
`bound`, so it stays where it is.

cloudpickle has the function in the value's pickle. A class cannot go as its definition beside a function that
it has, so each such value would have the whole class pickled, and unpickled.
"""

from __future__ import annotations

import pickle
import weakref
from collections.abc import Callable
from types import FunctionType, MethodType
from typing import Any

from . import inplace
from .definitions import Definition, as_argument
from .makeup import travels_by_name

_pickles: weakref.WeakKeyDictionary[FunctionType, tuple[bytes, bytes]] = weakref.WeakKeyDictionary()
"""Of a function, that of a definition which has it, and its own of that time."""


def class_of(method: MethodType) -> type | None:
    """That of a method's object, if both travel by value and it has the function under its name.

    Examples
    --------
    >>> class Model:
    ...     def fit(self): ...
    >>> class_of(Model().fit) is Model, class_of(MethodType(lambda self: 0, Model()))
    (True, None)
    """
    function, owner = method.__func__, method.__self__
    cls: Any = owner if issubclass(type(owner), type) else type(owner)
    if type(function) is not FunctionType or travels_by_name(cls) or travels_by_name(function):
        return None
    return cls if _found(cls, function.__name__) is function else None


def _found(cls: type, name: str) -> Any:
    """Neither a ``__getattr__`` is asked, nor a descriptor."""
    found = next((vars(base)[name] for base in cls.__mro__ if name in vars(base)), None)
    return found.__func__ if type(found) is classmethod else found


def reduced(method: Any, cls: type, known: Definition, dumps: Callable[[object], bytes]) -> Any:
    """How a pickle has a method beside the definition of its class; None if it cannot go so.

    ``dumps`` pickles a function, and all its code by value.
    """
    function = method.__func__
    if known.makeup.is_family or not known.makeup.reaches(function):  # two methods would not share a table
        return None
    kept = _pickles.get(function)
    if kept is None or kept[0] != known.data:
        kept = _pickles[function] = known.data, dumps(function)
    return bound, (cls, function.__name__, method.__self__, as_argument(kept[1]))


def bound(cls: type, name: str, owner: object, alone: bytes | memoryview) -> MethodType:
    """The method of a class that has just arrived, for an object; ``alone``: the pickle of its function."""
    found = None if inplace.is_defined_here(cls) else _found(cls, name)
    return MethodType(found if type(found) is FunctionType else pickle.loads(alone), owner)
