"""What a function uses of the modules that travel by value: with a value, only that goes along.

Law: in doubt a module goes whole. It is *sliced* only for code that does nothing with it but read attributes
that it has; so ``helpers.f(x)`` takes along what ``from helpers import f`` would, and the module's imports.

A module of 500 lines takes 15 ms to pickle, and would for each argument with a method that uses it.
"""

from __future__ import annotations

import contextlib
import dis
import functools
import re
from collections.abc import Iterator
from types import CodeType, FunctionType, ModuleType
from typing import Any, NamedTuple

from cloudpickle.cloudpickle import _extract_code_globals, _should_pickle_by_reference

from . import inplace

CODES_MAX = 4096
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
    code, space = function.__code__, function.__globals__
    implied = () if space.get("__name__") == "__main__" else (*_in_class_bodies(code), *_queried(function))
    named = {name: space[name] for name in (*_extract_code_globals(code), *implied) if name in space}
    return {
        name: _sliced(part, _paths(code, name)) if is_module_by_value(part) else part
        for name, part in named.items()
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
def _in_class_bodies(code: CodeType) -> list[str]:
    """Globals that cloudpickle overlooks."""
    return global_names(code, ("LOAD_NAME",))


def defaults_count(function: FunctionType) -> bool:
    """Whether its `globals_of` may be others than those of the same code without defaults."""
    has_some = bool(function.__defaults__ or function.__kwdefaults__)
    return has_some and function.__globals__.get("__name__") != "__main__" and _may_query(function.__code__)


def _queried(function: FunctionType) -> list[str]:
    """Those as in ``df.query("a > @LIMIT")``, also where the text is a default, a global, or in one."""
    code = function.__code__
    if not _may_query(code):
        return []
    parts = [_texts(code), function.__defaults__, function.__kwdefaults__]
    parts += map(function.__globals__.get, _extract_code_globals(code))
    return [name for part in parts for text in _texts_in(part) for name in re.findall(r"@(\w+)", text)]


@functools.lru_cache(maxsize=CODES_MAX)
def _may_query(code: CodeType) -> bool:
    return any({"query", "eval"}.intersection(each.co_names) for each in codes_in(code))


def _texts_in(part: Any) -> list[str]:
    items = part.values() if type(part) is dict else part if type(part) in (list, tuple) else [part]
    return [item for item in items if type(item) is str and "@" in item]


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


def captured(function: FunctionType) -> Iterator[tuple[str, object]]:
    """The variables that a function carries along: (name, value) of its closure and its globals."""
    cells = zip(function.__code__.co_freevars, function.__closure__ or (), strict=False)
    for name, cell in cells:
        with contextlib.suppress(ValueError):  # an empty cell
            yield name, cell.cell_contents
    for name in names_in(function.__code__):
        if name in function.__globals__:
            yield name, function.__globals__[name]


def global_names(code: CodeType, operations: tuple[str, ...]) -> list[str]:
    """The names of globals that ``code``, or code nested in it, touches by one of ``operations``."""
    return list(dict.fromkeys(name for operation, name in _named(code) if operation in operations))


@functools.lru_cache(maxsize=CODES_MAX)
def _named(code: CodeType) -> tuple[tuple[str, str], ...]:
    """Its operations on names: `dis` is slow, and one registration asks four times."""
    steps = (step for each in codes_in(code) for step in dis.get_instructions(each))
    return tuple((step.opname, step.argval) for step in steps if step.opcode in dis.hasname)


def names_in(code: CodeType) -> list[str]:
    """Those of all globals and attributes that ``code``, or code nested in it, touches."""
    return list(dict.fromkeys(name for each in codes_in(code) for name in each.co_names))


def codes_in(code: CodeType) -> Iterator[CodeType]:
    """Itself, and that of the functions, classes and comprehensions within it."""
    yield code
    for part in code.co_consts:
        if type(part) is CodeType:
            yield from codes_in(part)
