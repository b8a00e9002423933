"""Copies of functions: a function is one node of a DAG, so to have it twice is to have it under two names."""

from __future__ import annotations

import dataclasses
from typing import TYPE_CHECKING

from cloudburst_nb import runtimes
from cloudburst_nb.widgets.drawing.editing import Refused
from cloudburst_nb.widgets.drawing.sketch import Sketch

if TYPE_CHECKING:
    from cloudburst_nb.client import Client


def register_copies(client: Client, sketch: Sketch, of: str = "") -> None:
    """Register what the sketch has copies of under their names, if that was not done since they last changed.

    With ``of``, only the copies of that function.

    Raises
    ------
    Refused
        If a function was registered by another process, which alone has its code.
    """
    for name, node in sketch.nodes.items():
        if node.copy_of and of in ("", node.copy_of):
            with runtimes.state.lock:  # or another thread's newer copy might be replaced with this one
                _copy(client, node.copy_of, name)


def _copy(client: Client, of: str, name: str) -> None:
    origin, known = runtimes.state.known.get(of), runtimes.state.known.get(name)
    if origin is None:
        raise Refused(f"{of!r} was registered by another process: only there it can be copied")
    if known is None or (known._copy_of == of and known._packed.spec != origin._packed_as(name).spec):
        client._adopt(origin.copy(name))


def without_former_copies(sketch: Sketch) -> Sketch:
    """The sketch in which those are no copies any more whose names a cell has given to other functions."""
    known = runtimes.state.known
    former = {
        name: dataclasses.replace(node, copy_of="")
        for name, node in sketch.nodes.items()
        if node.copy_of and name in known and known[name]._copy_of != node.copy_of
    }
    return dataclasses.replace(sketch, nodes={**sketch.nodes, **former}) if former else sketch
