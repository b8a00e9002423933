"""A class that is defined again as it was is the same class: after its cell has run again, and in the next
kernel. So ``isinstance`` and ``==`` know what was stored, and what an older function returns.

Law: two classes are *twins* only if each is made of the same code and constants, and uses nothing else but
imports and classes of which that is true. In doubt they are not: the objects of one would run the other's
methods. Where a name stands for one of them, that one is what arrives, as with `pickle`.

cloudpickle tells classes apart by a random identity, which each gets when it first travels. One that can have
twins gets its name instead, and a digest of what it is made of then.
"""

from __future__ import annotations

import builtins
import dataclasses
import enum
import functools
import pickle
import sys
import types
import typing
from collections.abc import Iterable, Mapping
from typing import Any

from cloudpickle.cloudpickle import (
    _DYNAMIC_CLASS_TRACKER_BY_CLASS,
    _DYNAMIC_CLASS_TRACKER_BY_ID,
    _DYNAMIC_CLASS_TRACKER_LOCK,
    _extract_code_globals,
    _get_or_create_tracker_id,
)

from . import annotated, by_name, inplace, kinds, reads
from .alike import WRAPPERS, is_special
from .makeup import BOOK_NAMES, PARTS_MAX, is_generated, travels_by_name
from .mutables import Unsteady

MARK = "="
"""Such an identity begins with it, and no random one."""

_INCIDENTAL = frozenset(
    (
        *("__firstlineno__", "__static_attributes__", "__slotnames__", "_abc_impl"),
        *("__annotations__", "__annotations_cache__", "__annotate_func__", "__classdictcell__"),
        *("_hashable_values_", "_unhashable_values_", "_unhashable_values_map_"),
        *("_value2member_map_", "_inverted_"),
    )
)
"""Attributes that say where a class stands or how it was used, or that are looked at in another way."""
_SAID_BY_REPR = (type(None), type(...), bool, int, float, complex, str, bytes, range)
_MAPPINGS = (dict, types.MappingProxyType, getattr(builtins, "frozendict", dict))
_IN_C = (
    *(types.GetSetDescriptorType, types.MemberDescriptorType),
    *(types.WrapperDescriptorType, types.MethodDescriptorType),
)
_OF_CODE = (
    *("co_name", "co_code", "co_consts", "co_names", "co_varnames", "co_freevars", "co_cellvars"),
    *("co_argcount", "co_posonlyargcount", "co_kwonlyargcount", "co_flags", "co_exceptiontable"),
)
_HOLDERS: dict[Any, tuple[str, ...]] = {
    **WRAPPERS,
    types.CodeType: _OF_CODE,
    types.MethodType: ("__self__", "__func__"),
    functools.cached_property: ("func",),
    dataclasses.Field: dataclasses.Field.__slots__,
    dataclasses._DataclassParams: dataclasses._DataclassParams.__slots__,  # type: ignore[attr-defined]
    dataclasses.InitVar: ("type",),
    typing.TypeVar: ("__name__", "__bound__", "__constraints__"),
    typing.NewType: ("__name__", "__supertype__"),
}
"""Objects of these types are no more than these attributes."""


def identify(cls: type) -> None:
    """A class may be about to travel: if it can have twins, it gets their identity."""
    if not _is_named(cls) or cls in _DYNAMIC_CLASS_TRACKER_BY_CLASS:
        return
    from hashlib import blake2b  # with all of OpenSSL, and executors never come here

    try:
        digest = blake2b(ascii(_Description().of(cls)).encode(), digest_size=16).hexdigest()
    except Exception:
        _get_or_create_tracker_id(cls)
        return
    inplace.leaves(cls)
    identity = f"{MARK}{cls.__module__}:{cls.__qualname__}:{digest}"
    with _DYNAMIC_CLASS_TRACKER_LOCK:
        _DYNAMIC_CLASS_TRACKER_BY_ID[_DYNAMIC_CLASS_TRACKER_BY_CLASS.setdefault(cls, identity)] = cls


def known(identity: str) -> type | None:
    """The class that this process has of that identity, if it has one."""
    named = _named_twin(identity)
    return _DYNAMIC_CLASS_TRACKER_BY_ID.get(identity) if named is None else named


def is_superseded(cls: type) -> bool:
    """Whether its name has come to stand for a twin."""
    return _named_twin(_DYNAMIC_CLASS_TRACKER_BY_CLASS.get(cls, "")) not in (None, cls)


def _named_twin(identity: str) -> type | None:
    """The class that the name in an identity stands for, if it has that identity."""
    if not identity.startswith(MARK) or (named := _named(*identity[1:].split(":")[:2])) is None:
        return None
    if named not in _DYNAMIC_CLASS_TRACKER_BY_CLASS:
        identify(named)
    return named if _DYNAMIC_CLASS_TRACKER_BY_CLASS.get(named) == identity else None


def _is_named(cls: type) -> bool:
    return _named(getattr(cls, "__module__", ""), cls.__qualname__) is cls


def _named(module: str, qualname: str) -> type | None:
    """The class of that name in the notebook, or in a module beside it."""
    if module != "__main__" and module not in by_name.travelling:
        return None
    found: Any = sys.modules.get(module)
    for name in qualname.split("."):
        found = getattr(found, "__dict__", {}).get(name)
        if not issubclass(type(found), type):
            return None
    return typing.cast(type, found)


class _Description:
    """One pass over a class. What it gives is lists of constants, in an order that no hash seed changes.

    Raises
    ------
    Unsteady
        At a part that can change, or of which nothing is known.
    """

    def __init__(self) -> None:
        self._met: dict[Any, int] = {}
        self._count = 0

    def of(self, part: Any) -> Any:
        """Of any part."""
        self._count += 1
        if self._count > PARTS_MAX:
            raise Unsteady
        kind = type(part)
        if kind in _SAID_BY_REPR:
            return part
        if kind is tuple:
            return ["tuple", *map(self.of, part)]
        if kind is frozenset:
            return ["set", *sorted(ascii(self.of(each)) for each in part)]
        if kind is types.FunctionType or kind is types.ModuleType or issubclass(kind, type):
            return self._code(part)
        if kind in _HOLDERS:
            take = self._book if kind is dataclasses.Field else self.of
            return [kind.__name__, *(take(getattr(part, name)) for name in _HOLDERS[kind])]
        return self._object(part, kind)

    def _object(self, part: Any, kind: type) -> Any:
        if isinstance(part, enum.Enum):
            return [self.of(kind), self.of(part._name_), self.of(part._value_)]
        if kind in _IN_C:
            return ["slot", part.__objclass__.__qualname__, part.__name__]
        if kind is types.BuiltinFunctionType:
            return ["builtin", self.of(part.__self__), part.__name__]
        if typing.get_origin(part) is not None:
            return ["hint", self.of(typing.get_origin(part)), self._book(list(typing.get_args(part)))]
        if kind is typing.ForwardRef:
            return ["hint", annotated.text_of(part)]
        if kind.__module__ == "dataclasses":  # its marks, such as that of no default
            return ["mark", kind.__name__, getattr(part, "name", "")]
        if kind.__name__ == "_tuplegetter":
            return ["item", part.__reduce__()[1]]
        if kind in kinds.CONSTANTS or kinds.is_constant(kind):
            return ["pickled", pickle.dumps(part)]
        raise Unsteady

    def _book(self, part: Any) -> Any:
        """Of what Python keeps for itself, as of fields and members: there a table counts as a constant."""
        if type(part) is list:
            return ["list", *map(self._book, part)]
        if type(part) in _MAPPINGS:
            return ["dict", *([self.of(key), self._book(value)] for key, value in part.items())]
        return self.of(part)

    def _code(self, part: Any) -> Any:
        """Of a class, function or module."""
        if travels_by_name(part):
            name = [part.__name__] if type(part) is types.ModuleType else [part.__module__, part.__qualname__]
            return ["imported", *name]
        if type(part) is types.ModuleType:
            raise Unsteady
        if part in self._met:
            return ["again", self._met[part]]
        self._met[part] = len(self._met)
        return self._function(part) if type(part) is types.FunctionType else self._class(part)

    def _class(self, cls: Any) -> Any:
        identity = _DYNAMIC_CLASS_TRACKER_BY_CLASS.get(cls)
        has_twins = identity.startswith(MARK) if identity else _is_named(cls)
        if not (has_twins and kinds.is_plain_metaclass(type(cls))):
            raise Unsteady
        members = cls.__members__.values() if issubclass(cls, enum.Enum) else ()
        return [
            ["class", cls.__qualname__, self.of((type(cls), *cls.__bases__))],
            self._book(annotated.annotations_of(cls)),
            *(self._attributes(vars(each)) for each in (cls, *members)),
        ]

    def _attributes(self, table: Mapping[str, Any]) -> Any:
        names = sorted(table.keys() - _INCIDENTAL)
        return [[name, (self._book if name in BOOK_NAMES else self.of)(table[name])] for name in names]

    def _function(self, function: types.FunctionType) -> Any:
        if not all(map(is_special, vars(function))):
            raise Unsteady
        return [
            self.of((function.__code__, function.__defaults__)),
            [[name, self.of(value)] for name, value in (function.__kwdefaults__ or {}).items()],
            self._book(annotated.annotations_of(function)),
            self._attributes(vars(function)),
            [[name, self.of(value)] for name, value in _cells_of(function)],
            [[name, self.of(value)] for name, value in _globals_of(function)],
        ]


def _cells_of(function: types.FunctionType) -> Iterable[tuple[str, Any]]:
    """Not where a dataclass notes whose ``__repr__`` runs, nor what it was before it got its slots."""
    code = function.__code__
    passed = ("cls", "__class__") if is_generated(code) else ("repr_running",)
    cells = zip(code.co_freevars, function.__closure__ or (), strict=True)
    return [(name, cell.cell_contents) for name, cell in cells if name not in passed]


def _globals_of(function: types.FunctionType) -> Iterable[tuple[str, Any]]:
    """No variable may be among them: an old object would bring its value to the functions that get it."""
    used = reads.globals_named(function)
    if any(
        name not in used and name not in vars(builtins) for name in _extract_code_globals(function.__code__)
    ):
        raise Unsteady
    if not all(isinstance(each, type) or _is_imported(each) for each in used.values()):
        raise Unsteady
    return sorted(used.items())


def _is_imported(part: Any) -> bool:
    kind = type(part)
    if kind is types.FunctionType or kind is types.ModuleType:
        return travels_by_name(part)
    return kind is types.BuiltinFunctionType or (callable(part) and kinds.is_constant(kind))
