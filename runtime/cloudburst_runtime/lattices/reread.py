"""A large set or map that is read again and again is decoded twice, and copied from then on.

Law: no reader can tell: each gets a collection of its own, and shares only what nobody can change. What is
kept goes with the lattice, and nothing is kept of one that is read once.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, TypeVar

from cloudburst_runtime.canonical import BARE
from cloudburst_runtime.lattices.base import Lattice

Decoded = TypeVar("Decoded", list[Any], dict[Any, Any])

ITEM_BYTES_MAX = 256
"""Longer items are not kept: caches would not know of that memory, and to decode them is mostly to copy."""


def reread(lattice: Lattice, decode: Callable[[], Decoded]) -> Decoded:
    """What ``decode`` makes of a lattice each time: canonical values in a list, or as the keys of a dict."""
    notes = lattice.__dict__
    kept: Decoded | None = notes.get("decoded")
    if kept is not None:
        return kept.copy()
    decoded = decode()
    notes["reads"] = reads = notes.get("reads", 0) + 1
    if reads == 2 and lattice.nbytes <= ITEM_BYTES_MAX * len(decoded) and _is_flat(decoded):
        notes["decoded"] = decoded.copy()
    return decoded


def _is_flat(decoded: Decoded) -> bool:
    return isinstance(decoded, list) or BARE.issuperset(map(type, decoded.values()))
