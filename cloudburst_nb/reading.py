"""What a person reads of a function: its source text and its signature.

Law: nothing here fails; what cannot be found is an empty string.
"""

from __future__ import annotations

import ast
import functools
import inspect
import linecache
import os
import re
import textwrap
import tokenize
import types
from collections.abc import Callable, Iterable, Iterator
from typing import Any, NamedTuple

from cloudburst_runtime.annotated import signature

SIGNATURE_CHARACTERS_MAX = 500
SIGNATURE_TOKEN = (
    r"""'(?:\\.|[^'\\])*'|"(?:\\.|[^"\\])*"|(?P<mark>[][(){}<>,]) ?(?P<name>\*|\w+(?=[,:=)]))?"""
)
"""A text, or else a bracket or comma with what might be the next parameter."""
CELL_CHARACTERS_MAX = 200_000
"""Of cells longer than this in all, tracebacks in executors show no lines."""


def source_of(target: object) -> str:
    """The text of a function or class, dedented; empty where there is none.

    Examples
    --------
    >>> source_of(len)
    ''
    """
    while isinstance(target, functools.partial):
        target = target.func
    if isinstance(target, type) and (found := _class_source(target)):
        return found
    try:
        return textwrap.dedent(inspect.getsource(target))  # type: ignore[arg-type]
    except (OSError, TypeError, SyntaxError, IndexError, tokenize.TokenError):
        return ""


def _class_source(cls: type) -> str:
    """The text of a class, found by way of its methods.

    `inspect` looks for one of the notebook in the file of the program that runs, if that has one.
    """
    for method in vars(cls).values():
        if not isinstance(method, types.FunctionType):
            continue
        lines = linecache.getlines(method.__code__.co_filename)
        for place in _classes("".join(lines)):
            if place.name == cls.__name__ and place.head <= method.__code__.co_firstlineno <= place.last:
                return place.text(lines)
    return _class_in_cells(cls) if cls.__module__ == "__main__" else ""


def _class_in_cells(cls: type) -> str:
    """The text of a class without methods of its own, from the last cell that defines one of that name."""
    head = f"class {cls.__name__}"
    for entry in reversed([*linecache.cache.values()]):
        if len(entry) != 4 or entry[1] is not None:  # it is in a file
            continue
        if any(line.startswith(head) for line in entry[2]):  # few cells need be parsed
            for place in _classes("".join(entry[2])):
                if place.name == cls.__name__ and not place.indent:
                    return place.text(entry[2])
    return ""


class _Place(NamedTuple):
    """Where a class is: the lines of its first decorator, of its name and of its end, and its column."""

    name: str
    first: int
    head: int
    last: int
    indent: int

    @classmethod
    def of(cls, node: ast.ClassDef) -> _Place:
        first = min([node.lineno, *(decorator.lineno for decorator in node.decorator_list)])
        return cls(node.name, first, node.lineno, node.end_lineno or node.lineno, node.col_offset)

    def text(self, lines: list[str]) -> str:
        return textwrap.dedent("".join(lines[self.first - 1 : self.last]))


@functools.lru_cache(maxsize=16)
def _classes(text: str) -> tuple[_Place, ...]:
    """Those of a file or a cell; to parse 1,000 lines takes ten times as long as to register a class."""
    try:
        tree = ast.parse(text)
    except SyntaxError:  # a cell with magics in it
        return ()
    return tuple(_Place.of(node) for node in ast.walk(tree) if isinstance(node, ast.ClassDef))


def cells_of(parts: Iterable[object]) -> dict[str, str]:
    """The texts of the cells that functions and classes were defined in, by the file name of their code.

    No other process can read them: they are in no file, only in `linecache`.
    """
    cells: dict[str, str] = {}
    room = CELL_CHARACTERS_MAX
    for code in (code for part in parts for code in _codes(part)):
        if code.co_filename in cells or os.path.exists(code.co_filename):
            continue
        text = "".join(linecache.getlines(code.co_filename))
        if text and len(text) <= room:
            cells[code.co_filename] = text
            room -= len(text)
    return cells


def _codes(part: object) -> Iterator[types.CodeType]:
    part = inspect.unwrap(part) if callable(part) else part
    members = vars(part).values() if isinstance(part, type) else [part]
    for member in members:
        if isinstance(member, types.FunctionType):
            yield member.__code__


def parameters_of(entry: Callable[..., Any]) -> list[inspect.Parameter] | None:
    """A callable's parameters; None where Python does not know them (some builtins)."""
    try:
        return list(signature(entry).parameters.values())
    except (ValueError, TypeError):
        return None


def signature_of(entry: Callable[..., Any], *, drop: int = 0) -> str:
    """The signature as text, without its first ``drop`` parameters; empty where there is none.

    Examples
    --------
    >>> def follow(cloudburst, key, depth=2): ...
    >>> signature_of(follow, drop=1)
    '(key, depth=2)'
    """
    try:
        whole = _told_by(entry)
        kept = list(whole.parameters.values())[drop:]
        text = str(whole.replace(parameters=kept))
    except Exception:  # the repr of a default value is anyone's code
        return ""
    if len(text) <= SIGNATURE_CHARACTERS_MAX:
        return text
    return f"{text[: SIGNATURE_CHARACTERS_MAX - 1]}…"


def _told_by(entry: Callable[..., Any]) -> inspect.Signature:
    """That of what a decorator has wrapped, unless the wrapper takes more by position."""
    told = signature(entry)
    if not inspect.isfunction(entry) or hasattr(entry, "__signature__"):
        return told
    by_position = sum(each.kind < each.KEYWORD_ONLY for each in told.parameters.values())
    if entry.__code__.co_argcount > by_position:
        bare = types.FunctionType(entry.__code__, {}, None, entry.__defaults__, entry.__closure__)
        bare.__kwdefaults__ = entry.__kwdefaults__
        return signature(bare)
    return told


def positional_names(told: str) -> list[str]:
    """The parameters that may be given by position, in what `signature_of` gave, as far as it can be read.

    It is not parsed as Python: a default reads as its ``repr`` likes, and a long signature is cut short.

    Examples
    --------
    >>> positional_names("(x: tuple[a, b, c], /, key=<built-in function len>, *rest, z=1) -> int")
    ['x', 'key']
    """
    names, depth = [], 0
    for token in re.finditer(SIGNATURE_TOKEN, told):
        mark = token["mark"] or ""
        depth += (mark in ("(", "[", "{", "<")) - (mark in (")", "]", "}", ">"))
        name = token["name"] if depth == 1 and mark in ("(", ",") else None
        if depth < 1 or name == "*":
            break
        if name:
            names.append(name)
    return names


def may_take(name: str, told: str, raw: object) -> bool:
    """Whether a function takes an argument of this name, as far as that is known.

    Parameters
    ----------
    told, raw
        What `signature_of` gave; the function, if it is here: a wrapper may have more than it tells.

    Examples
    --------
    >>> [may_take("y", told, None) for told in ("(x, y: int = 1)", "(**more)", "", "(x='y', yy=y)")]
    [True, True, False, False]
    """
    code = raw.__code__ if isinstance(raw, types.FunctionType) else None
    if code is not None and name in code.co_varnames[: code.co_argcount + code.co_kwonlyargcount]:
        return True
    return bool(re.search(rf"(^\(|, )(\*\*|{name}[,:=)])", told))
