"""Copies of functions: a function is one node of a DAG, so to have it twice is to have it under two names."""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

from cloudburst_nb import runtimes
from cloudburst_nb.function import CloudFunction
from cloudburst_nb.packaging import Packed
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
    packed = origin._current_packed()
    spec = msgspec.structs.replace(packed.spec, name=name, version=0)
    if known is None or known._packed.spec != spec:
        made = CloudFunction(Packed(spec, packed.raw, packed.captured, [], packed.init))
        runtimes.announce(made)
        client._adopt(made)
