"""A class by value gets its ``__hash__`` ahead of its other attributes.

Law: pickles refer to `begin`, so it stays where it is.

A class is made empty, and filled when all that is in it has been unpickled. A set of its own objects that a
method reads would be filled before, by their addresses, and none of them be found in it afterwards.
The ``__setstate__`` of a record with slots goes ahead, too. A user's does not: it may need all the rest.
"""

from __future__ import annotations

import functools
from collections.abc import Iterable
from types import FunctionType
from typing import Any, NamedTuple

from . import inplace, kinds, reads, slices
from .alike import WRAPPERS, is_special
from .makeup import is_generated, travels_by_name

_IMPLIED = {
    "str": ("__str__", "__repr__"),
    "repr": ("__repr__",),
    "tuple": ("__iter__",),
    "astuple": ("__dataclass_fields__",),
}
"""What code with such a name in it may use of a class."""
_UNNAMED = ("__dataclass_fields__", "__iter__", "__len__", "__getitem__", "__str__", "__repr__")
"""And what any code may."""
_DESCRIPTORS: dict[type, tuple[str, ...]] = {**WRAPPERS, functools.cached_property: ("func",)}


class Ahead(NamedTuple):
    """In a pickle: a class gets these attributes here and now."""

    cls: type
    needed: dict[str, Any]

    def __reduce__(self) -> Any:
        return begin, tuple(self)


def ahead(cls: type, attributes: dict[str, Any]) -> list[Ahead]:
    """What is to be unpickled before these attributes of a class.

    Any of it may lead to the objects: so what is surely needed comes first, and the rest one by one.
    """
    hashes = type(cls.__hash__) is FunctionType
    sure = _named_by_hash(attributes) if hashes else {}
    further: list[str] = []
    if any(map(kinds.is_of_records, _among(cls.__mro__, ["__setstate__"])[:1])):
        further += ("__setstate__", "__dataclass_fields__")
    if hashes and not (is_generated(cls.__hash__.__code__) or kinds.is_of_records(cls.__hash__)):
        further += _reached_by_hash(cls)
    rest = {name: attributes[name] for name in further if name in attributes and name not in sure}
    return [Ahead(cls, some) for some in (sure, *({name: part} for name, part in rest.items())) if some]


def _named_by_hash(attributes: dict[str, Any]) -> dict[str, Any]:
    """Itself, what it names of the class, and so on."""
    needed: dict[str, Any] = {}
    names = ["__hash__"]
    for name in names:  # which grows
        names += _IMPLIED.get(name, ())
        if name in attributes and name not in needed:
            needed[name] = attributes[name]
            if type(function := _unwrapped(attributes[name])) is FunctionType:
                names += reads.names_in(function.__code__)
    return needed


def _reached_by_hash(cls: type) -> list[str]:
    """The names that it may use by way of bases, other functions and texts; the likelier ones first."""
    found: list[str] = []
    seen: set[FunctionType] = set()
    for start in ("__hash__", *_UNNAMED, "__eq__"):  # the last may be there already, in a base
        if start in _UNNAMED:
            found.append(start)
        parts = _among(cls.__mro__, [start])
        for part in map(_unwrapped, parts):  # which grows
            if type(part) is not FunctionType or part in seen:
                continue
            seen.add(part)
            texts = [each for each in part.__code__.co_consts if type(each) is str]
            names = [name for name in reads.names_in(part.__code__) + texts if not is_special(name)]
            used = [] if travels_by_name(part) else [value for _, value in reads.captured(part)]
            owners = [
                each for each in used if issubclass(type(each), type) or slices.is_module_by_value(each)
            ]
            found += names
            parts += used + _among([*cls.__mro__, *owners], names)
    return found


def _among(owners: Iterable[Any], names: list[str]) -> list[Any]:
    return [space[name] for space in map(vars, owners) for name in names if name in space]


def _unwrapped(part: Any) -> Any:
    return getattr(part, _DESCRIPTORS[type(part)][0]) if type(part) in _DESCRIPTORS else part


def begin(cls: type, needed: dict[str, Any]) -> Any:
    """Give these to a class that is still empty; returns the ``__hash__``, which stored pickles may use."""
    own: Any = needed.get("__hash__")

    def meanwhile(self: object) -> Any:
        try:
            return own(self)
        except Exception:  # it lacks something yet; the table can at least be gone through
            return object.__hash__(self)

    inplace.lend(cls, needed | {"__hash__": meanwhile} if own else needed)
    return own
