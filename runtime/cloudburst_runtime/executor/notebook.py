"""What code of a notebook finds there without having it among its variables.

Law: nothing is imported for it that an executor does not have anyway.
"""

from __future__ import annotations

import builtins
import dataclasses
import sys
import typing
from types import SimpleNamespace

from cloudburst_runtime.executor import figures
from cloudburst_runtime.imported import imported

MARKS = {
    "typing": typing,
    "dataclasses": dataclasses,
    "ClassVar": typing.ClassVar,
    "InitVar": dataclasses.InitVar,
    "KW_ONLY": dataclasses.KW_ONLY,
}
"""`dataclasses` looks for these in ``__main__`` where annotations are texts; without them it makes fields."""


def furnish() -> None:
    """Have it in this process, and in those that it forks."""
    vars(builtins)["display"] = display
    vars(sys.modules["__main__"]).update(MARKS)


def display(*things: object, display_id: object = None, **options: object) -> SimpleNamespace | None:
    """Stands for IPython's: it keeps figures and pictures, and prints all else. So does an update."""
    plots = imported("matplotlib.figure", "Figure")
    for thing in things:
        if plots is not None and isinstance(thing, plots.Figure):
            figures.keep(thing)
        elif isinstance(picture := _as(thing, "png"), bytes):
            figures.keep_png(picture)
        else:
            sys.stdout.write(f"{_as(thing, 'markdown') or repr(thing)}\n")
    return SimpleNamespace(display=display, update=display) if display_id else None


def _as(thing: object, form: str) -> object:
    """What it says of itself in that form, without the metadata; None if nothing."""
    method = getattr(type(thing), f"_repr_{form}_", None)
    said = None if method is None else method(thing)
    return said[0] if isinstance(said, tuple) else said
