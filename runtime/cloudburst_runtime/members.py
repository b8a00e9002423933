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

Contents = list[tuple[Any, ...]]
"""For each name of a member, what the ``__new__`` of its `inplace.base_in_c` takes."""


def enum_parts(cls: Any, parts: tuple[Any, ...], state: Any) -> tuple[Any, ...]:
    """What `empty_enum` takes, from what cloudpickle has for its own; ``state`` is changed to go with it."""
    bases, name, qualname, _, module, identity, _ = parts
    named = cls._member_map_
    for alias in named:
        state[0].pop(alias, None)
    given = {each._name_: _given_to(each) for each in named.values()}
    sent = {to: {key: part for key, part in its.items() if _travels(part)} for to, its in given.items()}
    if any(sent.values()):
        state[1][editions.MEMBERS] = {to: its for to, its in sent.items() if its}
    is_whole = all(len(sent[to]) == len(given[to]) for to in given)  # else a base may make the rest again
    values = {alias: each._value_ for alias, each in named.items()}
    contents = _contents(cls) if is_whole else None
    return bases, name, qualname, module, values, contents, identity, _further_values(cls)


def _given_to(member: enum.Enum) -> dict[str, Any]:
    """Its attributes, but for those that it makes again by itself."""
    return {
        name: value
        for name, value in vars(member).items()
        if not (is_note(name, value) or isinstance(getattr(type(member), name, None), cached_property))
    }


def _travels(value: object) -> bool:
    return isinstance(value, type | types.FunctionType | enum.Enum) or not fails(pickle.dumps, value)


def _contents(cls: Any) -> Contents | None:
    """None if members are made from their values: that is right, or no better way is known."""
    base, members = inplace.base_in_c(cls), cls._member_map_.values()
    if base.__module__ == "datetime":
        return [base.__reduce__(each)[1] for each in members]
    if cls._member_type_ is base and type(cls._new_member_) is not types.FunctionType:
        return None
    if base is object:
        return [() for _ in members]
    return [*map(base.__getnewargs__, members)] if hasattr(base, "__getnewargs__") else None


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
    for alias, value in values.items():
        body[alias] = enum.member(value) if callable(value) else value
    cls = meta.__new__(meta, name, bases, body)
    if contents:
        del cls.__init__, cls.__new_member__
    cls.__module__, cls.__qualname__ = module, qualname
    cls._value2member_map_.update({value: member(cls, alias) for value, alias in further.items()})
    return _lookup_class_or_track(identity, cls)


def _made(cls: Any, value: Any, content: tuple[Any, ...]) -> Any:
    made = inplace.base_in_c(cls).__new__(cls, *content)
    if type(value) is cls._member_type_:  # it may be hashed before its attributes come
        state: Any = object.__getstate__(value)
        for attributes in state if type(state) is tuple else [state]:
            inplace.complete(made, attributes or {})
    object.__setattr__(made, "_value_", value)
    return made


def reduced(each: enum.Enum) -> Any:
    """A member by its name: the copy of its value may be equal to no other."""
    is_usual = type(each).__reduce_ex__ is enum.Enum.__reduce_ex__
    return (member, (type(each), each._name_)) if is_usual and _is_named(each) else NotImplemented


def member(cls: Any, name: str) -> Any:
    """That of this name."""
    return cls._member_map_[name]
