"""What a function uses of the modules that travel by value: with a value, only that goes along.

Law: in doubt a module goes whole. It is *sliced* only for code that does nothing with it but read attributes
that it has; so ``helpers.f(x)`` takes along what ``from helpers import f`` would, and the module's imports.

A module of 500 lines takes 15 ms to pickle, and would for each argument with a method that uses it.
"""

from __future__ import annotations

import dis
import functools
from types import CodeType, FunctionType, ModuleType
from typing import Any, NamedTuple

from cloudpickle.cloudpickle import _extract_code_globals, _should_pickle_by_reference

from . import inplace
from .reads import CODES_MAX, codes_in, globals_named

SEARCHING_NAMES = frozenset(("globals", "eval", "exec", "get_type_hints"))
SEARCHING_ATTRIBUTES = frozenset(("__globals__", "f_globals", "__subclasses__", "get_type_hints"))
"""By these, code finds what nothing names."""

Paths = list[list[str]]
"""For each use of something, the attributes that are read from it, one of the other."""


class Slice(NamedTuple):
    """Some attributes of a module; those that are modules may be slices in turn."""

    module: ModuleType
    attributes: dict[str, Any]


def is_module_by_value(part: object) -> bool:
    """Whether it is a module that lies beside the notebook, or has come from there."""
    return type(part) is ModuleType and (part in inplace.modules or not _should_pickle_by_reference(part))


def globals_of(function: FunctionType) -> dict[str, Any]:
    """Those that a function names, with a `Slice` for each module that need not go whole.

    Examples
    --------
    >>> helpers = ModuleType("helpers")
    >>> helpers.a, helpers.b = 1, 2
    >>> globals_of(eval("lambda: helpers.a"))["helpers"].attributes
    {'a': 1}
    >>> globals_of(eval("lambda: vars(helpers)"))
    {'helpers': <module 'helpers'>}
    """
    code = function.__code__
    return {
        name: _sliced(part, _paths(code, name)) if is_module_by_value(part) else part
        for name, part in globals_named(function).items()
    }


@functools.lru_cache(maxsize=CODES_MAX)
def searches(code: CodeType) -> bool:
    """Whether it may need more of modules than any code names."""
    return not SEARCHING_NAMES.isdisjoint(_extract_code_globals(code)) or any(
        not SEARCHING_ATTRIBUTES.isdisjoint(each.co_names) for each in codes_in(code)
    )


def imports_of(module: ModuleType) -> dict[str, Any]:
    """What it has of installed modules, and an empty slice of each other one, which has imports in turn.

    A formula may name these, and a plugin works by being imported.
    """
    found: dict[str, Any] = {}
    for name, part in vars(module).copy().items():
        if type(part) is ModuleType:
            found[name] = Slice(part, {}) if is_module_by_value(part) else part
        elif issubclass(type(part), (type, FunctionType)) and _is_installed(part, module):
            found[name] = part
    return found


def _is_installed(part: Any, within: ModuleType) -> bool:
    return part.__module__ != within.__name__ and bool(_should_pickle_by_reference(part))


def has_hooks(module: ModuleType) -> bool:
    """Whether its code runs as classes are made, such as for a registry: then their order counts."""
    return any(
        ("__init_subclass__" in vars(part) or issubclass(part, type)) and not _is_installed(part, module)
        for part in list(vars(module).values())
        if issubclass(type(part), type)
    )


def _sliced(part: Any, paths: Paths) -> Any:
    if not is_module_by_value(part):
        return part
    space = vars(part)
    if "__getattr__" in space or not all(path and path[0] in space for path in paths):
        return part
    onward: dict[str, Paths] = {}
    for name, *rest in paths:
        if rest and type(space[name]) is ModuleType and not is_module_by_value(space[name]):
            return part  # that may be a submodule, which only other code has imported
        onward.setdefault(name, []).append(rest)
    return Slice(part, {name: _sliced(space[name], rest) for name, rest in onward.items()})


@functools.lru_cache(maxsize=CODES_MAX)
def _paths(code: CodeType, name: str) -> Paths:
    """Of a global. A text that names it may be evaluated by a library, as a formula or a query."""
    if f"{name}." in _texts(code):
        return [[]]
    paths: Paths = []
    for each in codes_in(code):
        path: list[str] = []
        for step in dis.get_instructions(each):
            if step.opname in ("LOAD_ATTR", "LOAD_METHOD"):
                path.append(step.argval)
            elif step.opname != "EXTENDED_ARG":
                path = []
                if step.opcode in dis.hasname and step.argval == name and step.opname != "STORE_ATTR":
                    paths.append(path)
    return paths


def _texts(code: CodeType) -> str:
    return repr([part for each in codes_in(code) for part in each.co_consts if type(part) in (str, tuple)])
