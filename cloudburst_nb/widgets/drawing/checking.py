"""What is wrong with a sketch as it stands, in words that stand beside the node.

Law: pure. An *error* keeps the DAG from being run (a second sink, a function that is not there, too many
inputs); a *warning* may turn out well: a predecessor that returns a tuple supplies several arguments.
"""

from __future__ import annotations

import ast
from collections.abc import Mapping
from functools import lru_cache
from typing import Literal, NamedTuple

from cloudburst_nb.widgets.drawing.editing import parsed
from cloudburst_nb.widgets.drawing.sketch import Sketch

Level = Literal["error", "warning"]
UNBOUNDED = 1_000_000
NAMES_SHOWN_MAX = 4


class Mark(NamedTuple):
    """Something that is to be mended, and why."""

    level: Level
    text: str


class Known(NamedTuple):
    """A registered function, as the palette has it."""

    version: int
    signature: str = ""
    runtime: object = None
    """Each counts versions from 1."""


def changed(before: Mapping[str, Known], now: Mapping[str, Known]) -> dict[str, int | None]:
    """The functions that are others now, with their versions; None: gone, or of another runtime.

    Examples
    --------
    >>> changed({"a": Known(1), "b": Known(1), "c": Known(1)}, {"a": Known(1), "b": Known(2)})
    {'b': 2, 'c': None}
    """
    return {
        name: new.version if new is not None and new.runtime == old.runtime else None
        for name, old in before.items()
        if (new := now.get(name)) != old
    }


class Takes(NamedTuple):
    """How many positional arguments a function takes, and what they are called; what it needs by name."""

    least: int
    most: int
    names: tuple[str, ...]
    by_name: tuple[str, ...]


@lru_cache(maxsize=4096)
def takes(signature: str) -> Takes | None:
    """Read a signature; None if it cannot be read.

    Examples
    --------
    >>> takes("(x, y=1) -> int")
    Takes(least=1, most=2, names=('x', 'y'), by_name=())
    >>> takes("(first, *rest)").most == UNBOUNDED
    True
    """
    try:
        (function,) = ast.parse(f"def f{signature}: pass").body
    except (SyntaxError, ValueError):
        return None
    if not isinstance(function, ast.FunctionDef):
        return None
    arguments = function.args
    positional = [each.arg for each in (*arguments.posonlyargs, *arguments.args)]
    if positional[:1] == ["cloudburst"]:  # the executor supplies the library
        positional = positional[1:]
    least = max(0, len(positional) - len(arguments.defaults))
    most = UNBOUNDED if arguments.vararg else len(positional)
    named = zip(arguments.kwonlyargs, arguments.kw_defaults, strict=True)
    by_name = tuple(each.arg for each, default in named if default is None)
    return Takes(least, most, tuple(positional), by_name)


def marks(sketch: Sketch, known: Mapping[str, Known]) -> dict[str, list[Mark]]:
    """By node, all that is wrong with it."""
    found: dict[str, list[Mark]] = {name: [] for name in sketch.nodes}
    _mark_sinks(sketch, found)
    for name, node in sketch.nodes.items():
        function = known.get(node.copy_of or name)
        if function is None:
            found[name].append(Mark("error", f"no function {node.copy_of or name!r} is registered"))
            continue
        found[name] += filter(None, (_mismatch(sketch, name, function), _nameless(name, function)))
    return {name: wrong for name, wrong in found.items() if wrong}


def _mark_sinks(sketch: Sketch, found: dict[str, list[Mark]]) -> None:
    sinks = sketch.sinks
    if len(sinks) < 2:
        return
    for sink in sinks:
        others = [other for other in sinks[: NAMES_SHOWN_MAX + 2] if other != sink]
        shown = ", ".join(others[:NAMES_SHOWN_MAX]) + (", …" if len(others) > NAMES_SHOWN_MAX else "")
        found[sink].append(
            Mark("error", f"{len(sinks)} sinks, and a DAG has one: its result. Others are {shown}")
        )


def _mismatch(sketch: Sketch, name: str, function: Known) -> Mark | None:
    """Whether the function gets as many arguments as it takes."""
    needs = takes(function.signature)
    inputs = len(sketch.inputs[name])
    written = parsed(sketch.nodes[name].arguments).elts
    if needs is None or any(isinstance(argument, ast.Starred) for argument in written):
        return None
    if sketch.nodes[name].invalid is not None:  # it runs once per input
        inputs = min(inputs, 1)
    given = inputs + len(written)
    call = f"{name}{function.signature}"
    if given > needs.most:
        much = f"{given} arguments: {len(written)} fixed and {inputs} by arrows" if written else f"{given}"
        return Mark("error", f"{call} takes at most {needs.most}, and gets {much}")
    if given >= needs.least or not sketch.inputs[name]:  # a source gets its arguments with the call
        return None
    return Mark("warning", f"{call} needs {needs.least}, and gets {given}, unless a tuple comes")


def _nameless(name: str, function: Known) -> Mark | None:
    """Whether the function needs what nobody can give it here; a decorator of its own still may."""
    needs = takes(function.signature)
    if needs is None or not needs.by_name:
        return None
    wanted = ", ".join(f"{each}=…" for each in needs.by_name)
    return Mark(
        "warning",
        f"{name}{function.signature} needs {wanted}, and a DAG gives arguments by position only: "
        f"give {'it a default' if len(needs.by_name) == 1 else 'them defaults'}",
    )


def obstacle(sketch: Sketch, found: Mapping[str, list[Mark]]) -> str:
    """Why the DAG cannot be defined as it is; empty if it can.

    Examples
    --------
    >>> obstacle(Sketch("pipe"), {})
    'the DAG has no function yet'
    """
    if not sketch.nodes:
        return "the DAG has no function yet"
    for name, wrong in found.items():
        for mark in wrong:
            if mark.level == "error":
                return f"{name}: {mark.text}"
    return ""
