"""Which variables a function reads, as its bytecode tells.

Law: it looks at code and runs none. Whoever sends, compares or writes out a function takes in what is
`overlooked`, so that all mean the same variables.
"""

from __future__ import annotations

import contextlib
import dis
import functools
import re
from collections.abc import Iterator
from inspect import CO_OPTIMIZED
from types import CodeType, FunctionType
from typing import Any

from cloudpickle.cloudpickle import _extract_code_globals

CODES_MAX = 4096
GLOBAL_READS = ("LOAD_GLOBAL",)
CLASS_READS = ("LOAD_NAME", "LOAD_FROM_DICT_OR_GLOBALS")
GIVEN_TO_CLASSES = ("__name__", "__annotations__")
QUERIES_MAX = 100
"""A list or dict with more items is data."""
QUERIED = r"(?<![\w.])@(\w+)"
"""Not as in an e-mail address, or in ``recall@k``."""


def globals_read(function: FunctionType) -> dict[str, Any]:
    """All the globals that it reads, of those that exist."""
    space, names = function.__globals__, global_names(function.__code__, GLOBAL_READS)
    return {name: space[name] for name in names if name in space} | overlooked(function)


def globals_named(function: FunctionType) -> dict[str, Any]:
    """Those that go into its pickle: also the ones that it only assigns to."""
    space, names = function.__globals__, _extract_code_globals(function.__code__)
    return {name: space[name] for name in names if name in space} | overlooked(function)


def overlooked(function: FunctionType) -> dict[str, Any]:
    """The globals that it reads and cloudpickle does not see: in the bodies of classes, and in queries.

    Examples
    --------
    >>> overlooked(eval("lambda frame: frame.query('a > @limit')", {"limit": 3}))
    {'limit': 3}
    """
    space, names = function.__globals__, (*in_class_bodies(function.__code__), *_queried(function))
    return {name: space[name] for name in names if name in space}


@functools.lru_cache(maxsize=CODES_MAX)
def in_class_bodies(code: CodeType) -> list[str]:
    """The names that classes within it read before any line of theirs may have set them."""
    return list(dict.fromkeys(_class_reads(code, set())))


def _class_reads(code: CodeType, own: set[str]) -> Iterator[str]:
    """``own``: what the class around it has set, which its annotations see; empty outside of classes."""
    if not code.co_flags & CO_OPTIMIZED:
        own = set(GIVEN_TO_CLASSES)
    for step in dis.get_instructions(code) if own else ():
        if step.opname == "STORE_NAME":
            own.add(step.argval)
        elif step.opname in CLASS_READS and step.argval not in own:
            yield step.argval
    for inner in code.co_consts:
        if type(inner) is CodeType:
            yield from _class_reads(inner, own)


def defaults_count(function: FunctionType) -> bool:
    """Whether the globals that it reads may be others than those of the same code without defaults."""
    given = function.__defaults__, function.__kwdefaults__
    return any(given) and _may_query(function.__code__) and any(map(_texts_in, given))


def _queried(function: FunctionType) -> list[str]:
    """Those as in ``df.query("a > @LIMIT")``, also where the text is a default, a global, or in one."""
    code = function.__code__
    if not _may_query(code):
        return []
    codes = list(codes_in(code))
    constants = [part for each in codes for part in each.co_consts if part is not function.__doc__]
    parts = [*constants, function.__defaults__, function.__kwdefaults__]
    parts += map(function.__globals__.get, _extract_code_globals(code))
    names = [name for part in parts for text in _texts_in(part) for name in re.findall(QUERIED, text)]
    own = {name for each in codes for name in each.co_varnames + each.co_cellvars + each.co_freevars}
    return [name for name in names if name not in own]


@functools.lru_cache(maxsize=CODES_MAX)
def _may_query(code: CodeType) -> bool:
    return any({"query", "eval"}.intersection(each.co_names) for each in codes_in(code))


def _texts_in(part: Any) -> list[str]:
    items = part.values() if type(part) is dict else part if type(part) in (list, tuple) else [part]
    return [item for item in items if type(item) is str and "@" in item] if len(items) <= QUERIES_MAX else []


@functools.lru_cache(maxsize=CODES_MAX)
def rebinds(code: CodeType) -> bool:
    """Whether it assigns to a variable of its closure, which other functions may have in theirs."""
    steps = (step for each in codes_in(code) for step in dis.get_instructions(each))
    return bool(code.co_freevars) and any(
        step.opname in ("STORE_DEREF", "DELETE_DEREF") and step.argval in code.co_freevars for step in steps
    )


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
