"""Bound methods of classes that travel as their `definitions`: by their names in these classes.

So it is with a function that a method has as a default or names as a global, and that a value holds too.

Law: a method arrives with what it had captured when it was sent. Where its class was defined, that
stays as it is, so the function goes along in a pickle of its own, which is read only there. Pickles refer to
`function_in`, so it stays where it is.

cloudpickle has the function in the value's pickle. A class cannot go as its definition beside a function that
it has, so each such value would have the whole class pickled, and unpickled.
"""

from __future__ import annotations

import pickle
import weakref
from collections.abc import Callable, Iterator
from types import FunctionType, MethodType
from typing import Any, NamedTuple

from . import inplace, reads
from .definitions import Definition, as_argument
from .makeup import travels_by_name

Way = tuple[str, Any] | None
"""From an attribute of a class to a function: a method's slot, and the place in that; None: it is that."""
Place = tuple[str, Way]

_pickles: weakref.WeakKeyDictionary[FunctionType, tuple[bytes, bytes]] = weakref.WeakKeyDictionary()
"""Of a function, that of a definition which has it, and its own of that time."""
_ways: weakref.WeakKeyDictionary[FunctionType, tuple[bytes, Place | None]] = weakref.WeakKeyDictionary()
"""The same with where the class has it."""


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
    return cls if _found(cls, function.__name__)[1] is function else None


def _found(cls: type, name: str) -> tuple[type, Any]:
    """The first of its bases that has the name, and what; no ``__getattr__`` or descriptor is asked."""
    base = next((each for each in cls.__mro__ if name in vars(each)), cls)
    found = vars(base).get(name)
    return base, found.__func__ if type(found) is classmethod else found


class Named(NamedTuple):
    """In a pickle it stands for a function that a class has; ``alone``: that function's pickle."""

    cls: type
    name: str
    alone: bytes
    way: Way = None

    def __reduce__(self) -> Any:
        return function_in, (self.cls, self.name, as_argument(self.alone), self.way)


def named(function: Any, cls: type, known: Definition, dumps: Callable[[object], bytes]) -> Named | None:
    """What stands for a function beside the definition of its class; None if it cannot go so.

    ``dumps`` pickles a function, and all its code by value.
    """
    if known.makeup.is_family or not known.makeup.reaches(function):  # two methods would not share a table
        return None
    kept = _pickles.get(function)
    if kept is None or kept[0] != known.data:
        kept = _pickles[function] = known.data, dumps(function)
    return Named(cls, function.__name__, kept[1])


def held(function: FunctionType, known: Definition, dumps: Callable[[object], bytes]) -> Named | None:
    """The same of one that is not bound."""
    cls, kept = known.classes[0], _ways.get(function)
    if kept is None or kept[0] != known.data:
        found = ((name, way) for name, way, each in _near(cls) if each is function)
        kept = _ways[function] = known.data, next(found, None)
    if kept[1] is None or (stands := named(function, cls, known, dumps)) is None:
        return None
    return stands._replace(name=kept[1][0], way=kept[1][1])


def _near(cls: type) -> Iterator[tuple[str, Way, Any]]:
    """What its pickle has as attributes, and as the defaults and globals of those that are functions."""
    for name in dict.fromkeys(name for base in cls.__mro__[:-1] for name in vars(base)):
        base, method = _found(cls, name)
        if type(method) is not FunctionType or travels_by_name(base) or travels_by_name(method):
            continue
        yield name, None, method
        for at, default in enumerate(method.__defaults__ or ()):
            yield name, ("__defaults__", at), default
        for keyword, default in (method.__kwdefaults__ or {}).items():
            yield name, ("__kwdefaults__", keyword), default
        for variable, value in reads.globals_named(method).items():
            yield name, ("__globals__", variable), value


def function_in(cls: type, name: str, alone: bytes | memoryview, way: Way = None) -> Any:
    """A function of a class that has just arrived, as it was sent."""
    base, found = _found(cls, name)
    if type(found) is not FunctionType or any(map(inplace.is_defined_here, (cls, base))):
        return pickle.loads(alone)
    return found if way is None else getattr(found, way[0])[way[1]]
