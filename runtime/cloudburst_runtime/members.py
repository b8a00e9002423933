"""The members of an enum that travels by value.

Law: each has there the names, the value, the content and the attributes that it has here. Pickles refer to
`empty_enum` and `member`, so they stay where they are.

cloudpickle leaves out aliases and attributes. And it makes each member from its value, though that need not
be what stood in the class: not if the enum is also a dataclass or a date, or has a ``__new__``.
"""

from __future__ import annotations

import enum
import pickle
import types
from functools import cached_property
from typing import Any

from cloudpickle.cloudpickle import _lookup_class_or_track

from . import editions, inplace
from .alike import is_note
from .errors import fails

Contents = list[tuple[tuple[Any, ...], dict[str, Any]]]
"""For each member, what the ``__new__`` of its `inplace.base_in_c` takes, and its attributes that are
constants: it may be hashed before the others come."""

_CONSTANTS = (str, int, float, bool, bytes, type(None))


def enum_parts(cls: Any, parts: tuple[Any, ...], state: Any) -> tuple[Any, ...]:
    """What `empty_enum` takes, from what cloudpickle has for its own; ``state`` is changed to go with it."""
    bases, name, qualname, _, module, identity, _ = parts
    named = cls._member_map_
    for alias in named:
        state[0].pop(alias, None)
    made = {each._name_: each for each in named.values()}
    given = {own: _given_to(each) for own, each in made.items()}
    sent = {to: {key: part for key, part in its.items() if _travels(part)} for to, its in given.items()}
    if any(sent.values()):
        state[1][editions.MEMBERS] = {to: its for to, its in sent.items() if its}
    is_whole = all(len(sent[to]) == len(given[to]) for to in given)  # else a base may make the rest again
    # An alias that is called as an attribute of members is: only the metaclass can have it be both.
    made |= {alias: named[alias] for alias in ("name", "value") if alias in named}
    values = {own: each._value_ for own, each in made.items()}
    names = {alias: each._name_ for alias, each in named.items()}
    contents = _contents(cls, [*made.values()]) if is_whole else None
    return bases, name, qualname, module, values, names, contents, identity, _further_values(cls)


def _given_to(member: enum.Enum) -> dict[str, Any]:
    """Its attributes, but for those that it makes again by itself."""
    return {
        name: value
        for name, value in vars(member).items()
        if not (is_note(name, value) or isinstance(getattr(type(member), name, None), cached_property))
    }


def _travels(value: object) -> bool:
    return isinstance(value, type | types.FunctionType | enum.Enum) or not fails(pickle.dumps, value)


def _contents(cls: Any, members: list[Any]) -> Contents | None:
    """None if members are made from their values: that is right, or no better way is known."""
    base, new = inplace.base_in_c(cls), cls._new_member_
    if base.__module__ == "datetime":
        return [(base.__reduce__(each)[1], _constants_of(each)) for each in members]
    if cls._member_type_ is base and (type(new) is not types.FunctionType or new.__module__ == "enum"):
        return None
    if base is not object and not hasattr(base, "__getnewargs__"):
        return None
    return [(() if base is object else base.__getnewargs__(each), _constants_of(each)) for each in members]


def _constants_of(member: object) -> dict[str, Any]:
    return {name: value for name, value in _attributes(member).items() if type(value) in _CONSTANTS}


def _attributes(of: object) -> dict[str, Any]:
    """Those in slots too."""
    state: Any = object.__getstate__(of)
    return {**(state[0] or {}), **state[1]} if type(state) is tuple else state or {}


def _further_values(cls: Any) -> dict[Any, str]:
    """By which members are found besides. Flags note there what they have been combined to."""
    found = {} if issubclass(cls, enum.Flag) else cls._value2member_map_.copy()
    return {
        value: each._name_
        for value, each in found.items()
        if value is not each._value_ and not isinstance(value, cls) and _is_named(each)
    }


def _is_named(member: Any) -> bool:
    return type(member)._member_map_.get(getattr(member, "_name_", None)) is member


def empty_enum(
    bases: tuple[Any, ...],
    name: str,
    qualname: str,
    module: str,
    values: dict[str, Any],
    names: dict[Any, str],
    contents: Contents | None,
    identity: str,
    further: dict[Any, str],
) -> Any:
    """An enum with its members, and nothing else in it."""
    meta: Any = type(bases[-1])
    body = meta.__prepare__(name, bases)
    if contents:
        each = zip(values.values(), contents, strict=True)
        body["__new__"], body["__init__"] = lambda cls, *_: _made(cls, *next(each)), lambda *_: None
    for own, value in values.items():
        body[own] = enum.member(value) if callable(value) else value
    cls = meta.__new__(meta, name, bases, body)
    if contents:
        del cls.__init__, cls.__new_member__
        cls._new_member_ = _made  # with a closure in it, it would be unpickled anew for each value
    _name_all(cls, names)
    cls.__module__, cls.__qualname__ = module, qualname
    cls._value2member_map_.update({value: member(cls, own) for value, own in further.items()})
    return _lookup_class_or_track(identity, cls)


def _name_all(cls: Any, names: dict[Any, str]) -> None:
    """Add the aliases, each in its place."""
    named = {alias: member(cls, own) for alias, own in names.items()}
    for alias in named.keys() - cls._member_map_.keys():
        if isinstance(alias, str):
            setattr(cls, alias, named[alias])
    cls._member_map_.clear()
    cls._member_map_.update(named)


def _made(cls: Any, value: Any, content: tuple[Any, ...]) -> Any:
    args, constants = content
    made = inplace.base_in_c(cls).__new__(cls, *args)
    fields = _attributes(value) if type(value) is cls._member_type_ else {}
    inplace.complete(made, {**fields, **constants, "_value_": value})
    return made


def reduced(each: enum.Enum) -> Any:
    """A member by its name if the copy of its value may be equal to no other. Else by its value, as usual:
    ``_missing_`` may have added it since the other process got the enum."""
    if type(each).__reduce_ex__ is not enum.Enum.__reduce_ex__:
        return NotImplemented
    by_name = type(each._value_) not in _CONSTANTS and _is_named(each)
    return (member, (type(each), each._name_)) if by_name else (type(each), (each._value_,))


def member(cls: Any, name: str) -> Any:
    """That of this name."""
    return cls._member_map_[name]
