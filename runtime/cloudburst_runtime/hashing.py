"""A class by value gets its ``__hash__`` ahead of its other attributes.

Law: pickles refer to `begin`, so it stays where it is.

A class is made empty, and filled when all that is in it has been unpickled. A set of its own objects that a
method reads would be filled before, by their addresses, and none of them be found in it afterwards.
"""

from __future__ import annotations

from types import FunctionType
from typing import Any, NamedTuple

from . import inplace
from .alike import WRAPPERS
from .slices import names_in

_IMPLIED = {
    "str": ("__str__", "__repr__"),
    "repr": ("__repr__",),
    "tuple": ("__iter__",),
    "astuple": ("__dataclass_fields__",),
}
"""What code with such a name in it may use of a class."""


class _Ahead(NamedTuple):
    cls: type
    needed: dict[str, Any]

    def __reduce__(self) -> Any:
        return begin, tuple(self)


def with_hash_first(cls: type, attributes: dict[str, Any]) -> dict[str, Any]:
    """The attributes of a class, as they are to be pickled."""
    if type(attributes.get("__hash__")) is not FunctionType:
        return attributes
    needed: dict[str, Any] = {}
    names = ["__hash__"]
    for name in names:  # which grows
        names += _IMPLIED.get(name, ())
        if name in attributes and name not in needed:
            needed[name] = attributes[name]
            names += _named_by(attributes[name])
    first = {"__hash__": _Ahead(cls, needed)}
    return first | attributes | first


def _named_by(part: Any) -> list[str]:
    function = getattr(part, WRAPPERS[type(part)][0]) if type(part) in WRAPPERS else part
    return names_in(function.__code__) if type(function) is FunctionType else []


def begin(cls: type, needed: dict[str, Any]) -> Any:
    """Let a class that is still empty hash; returns the ``__hash__`` that it is to be filled with."""
    own = needed["__hash__"]

    def meanwhile(self: object) -> Any:
        try:
            return own(self)
        except Exception:  # it lacks something yet; the table can at least be gone through
            return object.__hash__(self)

    if inplace.is_empty(cls):
        for name, part in (needed | {"__hash__": meanwhile}).items():
            setattr(cls, name, part)
    return own
