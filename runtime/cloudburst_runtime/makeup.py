"""What a class is made of, so that some microseconds tell whether its pickle would still be the same.

Law: in doubt there is no `Makeup`. One is had only of a class that reaches nothing but constants, what is
imported, and `mutables`, functions, classes and `slices` of which the same is true.
Texts and tuples may become two, as they do with any class that is imported; unless its code asks with ``is``.
"""

from __future__ import annotations

import abc
import builtins
import dis
import enum
import gc
import sys
import types
import typing
from collections.abc import Iterable
from functools import cached_property, lru_cache
from itertools import chain, pairwise, repeat
from operator import attrgetter, is_
from typing import Any

from cloudpickle.cloudpickle import _BUILTIN_TYPE_NAMES, _extract_code_globals, _should_pickle_by_reference

from . import annotated, kinds, reads, slices
from .alike import MISSING, WRAPPERS, is_special
from .imported import variables_of
from .mutables import CONTAINERS, ITEMS_MAX, Mutables, Unsteady

PARTS_MAX = 5_000
"""To look at more takes about as long as to pickle them."""
ASKING_MAX = 64
"""Of so many functions that ask with ``is`` the instructions are kept: one may come with each value."""

_FROZEN_DICT = getattr(builtins, "frozendict", None)
"""Since Python 3.15; each field of a dataclass has one."""
_BOOKS = frozenset((dict, list, set, types.MappingProxyType))
"""In what Python keeps its books on a class: fields, annotations, members."""
_BOOK_NAMES = frozenset(
    (
        *("__annotations__", "__annotations_cache__", "__slots__", "__slotnames__"),
        *("__dataclass_fields__", "_field_defaults"),
        *("_member_names_", "_member_map_", "_value2member_map_"),
        *("_hashable_values_", "_unhashable_values_", "_unhashable_values_map_"),
    )
)
"""Under which names."""
_OF_ANNOTATIONS = ("typing", "types", "collections.abc")
_NOT_SENT = frozenset(("__classdictcell__", "__annotate_func__", "_abc_impl"))
_SETS_GLOBAL = frozenset((dis.opmap["STORE_GLOBAL"], dis.opmap["DELETE_GLOBAL"]))
_SETS_CELL = frozenset((dis.opmap["STORE_DEREF"], dis.opmap["DELETE_DEREF"]))
_GENERATED = ("<string>", "<attrs generated")
"""The files of methods that are written for a dataclass or the like."""
_name = attrgetter("__name__")


def travels_by_name(part: Any) -> bool:
    """Whether a class, function or module travels by its name.

    Examples
    --------
    >>> travels_by_name(dict), travels_by_name(lambda: 0)
    (True, False)
    """
    if type(part) is types.ModuleType:
        return not slices.is_module_by_value(part)
    return bool(_should_pickle_by_reference(part) or part in _BUILTIN_TYPE_NAMES)


def is_generated(code: types.CodeType) -> bool:
    """Whether it is of a method that was written for a dataclass or the like."""
    return code.co_filename.startswith(_GENERATED) and is_special(code.co_name)


class Makeup:
    """All places that the pickle of a class is taken from, and what is in them now.

    Attributes
    ----------
    names
        Of the attributes that users have given to it, and to the classes that it reaches.
    classes
        Itself and these.
    mutables
        What they reach that can be changed in place; `holds` does not look into it.
    is_family
        Whether they have to be in one pickle: they have mutables, share a function, or reach each other.

    Raises
    ------
    Unsteady
        If there can be none.

    Examples
    --------
    >>> class Point:
    ...     unit = "m"
    >>> makeup = Makeup(Point)
    >>> makeup.holds()
    True
    >>> Point.unit = "km"
    >>> makeup.holds()
    False
    """

    def __init__(self, cls: type, items_max: int = ITEMS_MAX) -> None:
        self.names: set[str] = set()
        self.mutables = Mutables(items_max)
        self.is_family = False
        self._holders: list[Any] = []
        self._tables: list[Iterable[Any]] = []
        self._spaces: list[dict[str, Any]] = []
        self._globals: list[str] = []
        self.classes: list[type] = []
        self._owners: dict[types.FunctionType, type] = {}
        self._listed: set[types.FunctionType] = set()
        """Functions in containers: they may be looked for there."""
        self._within: list[type] = []
        self._seen: dict[tuple[int, int], Any] = {}
        self._modules: int | None = None
        """How many there were, if it names one: what is imported of a package goes along."""
        self._registrations: object = None
        """How many there were with any abstract class, if it reaches one: those with that would go along."""
        self._class(cls)
        self._parts = self._look()
        if len(self._parts) > PARTS_MAX:
            raise Unsteady
        self.is_family |= bool(self.mutables.all)
        if self.is_family and any("__init_subclass__" in vars(each) for each in self.classes):
            raise Unsteady  # it may change them while they are unpickled
        self.mutables.remember()

    def holds(self) -> bool:
        """Whether each of the places still has the very same object in it."""
        parts = self._look()
        return (
            len(parts) == len(self._parts)
            and all(map(is_, parts, self._parts))
            and self._modules in (None, len(sys.modules))
            and self._registrations in (None, abc.get_cache_token())
        )

    def overlaps(self, other: Makeup) -> bool:
        """Whether the other has something of its tables, too, of which two pickles would make two."""
        return not (
            self.mutables.all.keys().isdisjoint(other.mutables.all.keys())
            and self._listed.isdisjoint(other._owners)
        )

    def reaches(self, function: types.FunctionType) -> bool:
        """Whether the function is in their pickle."""
        return function in self._owners

    def _look(self) -> list[Any]:
        parts = gc.get_referents(*self._holders)
        parts += chain.from_iterable(self._tables)  # keys that are texts are no referents
        parts += map(dict.get, self._spaces, self._globals, repeat(MISSING))
        parts += map(_name, self.classes)
        return parts

    def _all(self, parts: Iterable[Any]) -> None:
        for part in parts:
            place = (id(self._within[-1]), id(part))  # for each class anew: they may share a function
            if type(part) not in kinds.CONSTANTS and place not in self._seen:
                self._seen[place] = part
                if len(self._seen) > PARTS_MAX:
                    raise Unsteady
                self._one(part)

    def _one(self, part: Any) -> None:
        if id(part) in self.mutables.all:
            return
        kind = type(part)
        if kind in CONTAINERS:
            items = self.mutables.add_container(part, kinds.CONSTANTS)
            self._all(items)
            self._listed.update(
                item for item in items if type(item) is types.FunctionType and item in self._owners
            )
        elif kind is _FROZEN_DICT:
            self._all(chain(part, part.values()))
        elif issubclass(kind, type):
            if part is not self._within[-1] and not travels_by_name(part):
                self._class(part)
        elif kind is types.FunctionType:
            if not travels_by_name(part):
                self._function(part)
        elif kind is types.ModuleType and travels_by_name(part):
            self._modules = len(sys.modules)
        elif kind is slices.Slice:
            self._variables(vars(part.module), part.attributes)
        elif kind is types.BuiltinFunctionType:
            self._all([] if type(part.__self__) is types.ModuleType else [part.__self__])
        elif kind is types.MethodType:
            self._all([part.__self__, part.__func__])
        elif issubclass(kind, enum.Enum):
            self._all([kind])
        elif kind in WRAPPERS or kind.__module__ == "dataclasses" or kind.__name__ == "_tuplegetter":
            self._holders.append(part)
            self._books(gc.get_referents(part))
        else:
            self._object(part, kind)

    def _object(self, part: Any, kind: type) -> None:
        """Of a class in the standard library or in NumPy, or a plain one."""
        if kinds.is_constant(kind):
            self._all([getattr(part, "tzinfo", None)])
        elif kind is cached_property:
            self._holders.append(vars(part))
            self._all([part.func])
        elif kind is typing.TypeVar:
            self._all([part.__bound__, part.__constraints__])
        elif kind.__module__ in _OF_ANNOTATIONS and typing.get_origin(part) is not None:
            self._all([getattr(part, name, None) for name in ("__origin__", "__args__", "__metadata__")])
        elif (kind.__module__, kind.__name__) == ("numpy", "ndarray"):
            self.mutables.add_array(part)
        elif kind is types.MappingProxyType and gc.get_referents(part) == [{}]:
            self._books([part])  # all fields of attrs have the same
        elif kinds.is_plain(kind):
            self._all(self.mutables.add_object(part))
        else:
            raise Unsteady

    def _books(self, parts: Iterable[Any]) -> None:
        """As `_all`, where dicts and lists are Python's own, and no value has them in it."""
        for part in parts:
            if type(part) in _BOOKS:
                self._holders.append(part)
                if type(part) is dict:
                    self._tables.append(part)
                self._books(gc.get_referents(part))
            else:
                self._all([part])

    def _class(self, cls: type) -> None:
        if not kinds.is_plain_metaclass(type(cls)):
            raise Unsteady
        self.is_family |= cls in self._within
        if cls in self.classes:
            return
        if isinstance(cls, abc.ABCMeta):
            self._registrations = self._registrations or abc.get_cache_token()
            if abc._get_dump(cls)[0]:  # type: ignore[attr-defined]
                raise Unsteady
        self.classes.append(cls)
        self._within.append(cls)
        self._all([cls.__bases__, *annotated.annotations_of(cls).values()])
        self._holders.append(cls)
        self._attributes(gc.get_referents(vars(cls))[0], cls.__name__)
        if issubclass(cls, enum.Enum):
            for member in cls.__members__.values():
                self._attributes(vars(member), cls.__name__)
        self._within.pop()

    def _attributes(self, table: dict[str, Any], owner: str) -> None:
        self._holders.append(table)
        self._tables.append(table)
        for name, part in list(table.items()):
            if name in _BOOK_NAMES:
                self._books([part])
            elif name not in _NOT_SENT:
                self._all([part])
                if not is_special(name):
                    self.names.add(f"{owner}.{name}")

    def _variables(self, space: dict[str, Any], parts: dict[str, Any]) -> None:
        self._spaces += repeat(space, len(parts))
        self._globals += parts
        self._all(parts.values())

    def _function(self, function: types.FunctionType) -> None:
        code, space = function.__code__, function.__globals__
        if self._owners.setdefault(function, self._within[-1]) is not self._within[-1]:
            self.is_family = True
            return
        if not stands_alone(function):
            raise Unsteady
        self._holders.append(function)
        self._variables(space, dict.fromkeys(_extract_code_globals(code)) | slices.globals_of(function))
        self._all([function.__defaults__, *(function.__kwdefaults__ or {}).values()])
        self._books([function.__kwdefaults__, annotated.sayable(function).__annotations__])
        self._attributes(vars(function), function.__name__)
        for name, cell in zip(code.co_freevars, function.__closure__ or (), strict=True):
            self._holders.append(cell)
            take = self._books if name == "repr_running" else self._all  # of each dataclass's `__repr__`
            take(gc.get_referents(cell))


def stands_alone(function: types.FunctionType) -> bool:
    """Whether it does the same in a pickle of its own as in one with other code.

    Examples
    --------
    >>> stands_alone(lambda x: x + 1), stands_alone(lambda: globals())
    (True, False)
    """
    has_state = not all(map(is_special, vars(function))) or slices.searches(function.__code__)
    return not (has_state or _tells_copies(function))


@lru_cache(maxsize=ASKING_MAX)
def _steps_of(code: types.CodeType) -> list[dis.Instruction]:
    return [*dis.get_instructions(code)]


def _tells_copies(function: types.FunctionType) -> bool:
    """Whether it could notice that other parts of a value have copies of what it uses: it assigns to a
    variable outside of itself, or asks whether two things are one that may be texts, tuples or functions."""
    for code in reads.codes_in(function.__code__):
        operations = set(code.co_code[::2])
        if operations & _SETS_GLOBAL or (function.__closure__ and operations & _SETS_CELL):
            return True
        if dis.opmap["IS_OP"] in operations and not is_generated(code):
            steps = _steps_of(code)
            asking = (at for at, step in enumerate(steps) if step.opname == "IS_OP")
            if not all(_gives_no_copy(steps[: at + 1], function.__globals__) for at in asking):
                return True
    return False


def _gives_no_copy(steps: list[dis.Instruction], space: dict[str, Any]) -> bool:
    """Whether the last one is given a constant, a class, an enum's member or a sentinel: none comes twice."""
    path: list[str] = []
    for after, step in pairwise(reversed(steps)):
        if after.is_jump_target:
            return False
        if step.opname != "LOAD_ATTR":
            break
        path.insert(0, step.argval)
    if step.opname == "LOAD_CONST" or path[-1:] == ["__class__"]:
        return True
    if step.opname != "LOAD_GLOBAL":
        return False
    if step.argval not in space:  # a builtin
        return True
    part = space[step.argval]
    for name in path:
        part = (part.__members__ if type(part) is enum.EnumType else variables_of(part)).get(name)
    return type(part) is object or issubclass(type(part), (type, enum.Enum))
