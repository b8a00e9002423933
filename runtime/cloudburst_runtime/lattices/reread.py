"""A large set or map that is read again and again is decoded twice; from then on, only what changes of it.

Law: no reader can tell: each gets a collection of its own, in the same order, and shares only what nobody can
change. Nothing is kept of a lattice that is read once. Its versions have one `Memo` among them, with the one
that was read last; only a version to which a reader comes back, such as a snapshot, gets one of its own.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Callable, Mapping
from itertools import chain
from typing import Any, TypeAlias, TypeVar

from cloudburst_runtime.canonical import BARE, canonical
from cloudburst_runtime.lattices.base import Lattice
from cloudburst_runtime.lattices.layers import changes_of

Decoded = TypeVar("Decoded", list[Any], dict[Any, Any])
Entries: TypeAlias = Mapping[bytes, Any]
SortKey: TypeAlias = Callable[[Any], Any]

ITEM_BYTES_MAX = 256
"""Longer items are not kept: caches would not know of that memory, and to decode them is mostly to copy."""

ITEMS_PER_CHANGE = 64
"""So many are decoded in the time that it takes to find the place of one."""

_COPIED = frozenset((list, dict))


class Memo:
    """The entries that were read last, and what they came to. Neither is ever changed: no lock."""

    __slots__ = ("last",)

    def __init__(self) -> None:
        self.last: tuple[Entries, Any] | None = None


class _Nested(dict[Any, Any]):
    """One with lists or dicts among its values, whose items nobody can change."""

    __slots__ = ()

    def copy(self) -> dict[Any, Any]:
        return {name: each.copy() if type(each) in _COPIED else each for name, each in self.items()}


def pass_on(before: Lattice, after: Lattice) -> None:
    """One has become the other by a merge."""
    if "memo" in before.__dict__:
        after.__dict__["memo"] = before.__dict__["memo"]


def reread(
    lattice: Lattice, entries: Entries, decode: Callable[[Entries], Decoded], key: SortKey = canonical
) -> Decoded:
    """What ``decode`` makes of the entries of a lattice; whoever hands it to a reader is to use its ``copy``.

    That is canonical values in a list, or as the keys of a dict, sorted by ``key``.
    """
    notes = lattice.__dict__
    memo: Memo | None = notes.get("memo")
    was_read, notes["read"] = "read" in notes, True
    if memo is None:
        notes["memo"] = Memo()
        return decode(entries)
    decoded: Decoded | None = None
    if (last := memo.last) is not None:
        kept: Decoded = last[1]
        if last[0] is entries:
            return kept
        if was_read:
            memo = notes["memo"] = Memo()
        changes = changes_of(last[0], entries, len(entries) // ITEMS_PER_CHANGE)
        if changes is not None and (fresh := _keepable(decode(changes))) is not None:
            decoded = _patched(kept, fresh, key)
            if isinstance(decoded, dict) and _Nested in (type(kept), type(fresh)):
                decoded = _Nested(decoded)
    is_short = lattice.nbytes <= ITEM_BYTES_MAX * len(entries)
    if decoded is not None and len(decoded) == len(entries):  # else some are one to Python, as 1 and 1.0
        memo.last = (entries, decoded) if is_short else None
        return decoded
    decoded = decode(entries)
    keepable = _keepable(decoded) if is_short else None
    memo.last = None if keepable is None else (entries, keepable)
    return decoded if keepable is None else keepable


def _keepable(decoded: Decoded) -> Decoded | None:
    """The same with a ``copy`` that shares nothing which can be changed; None if it is too deep for that."""
    if isinstance(decoded, list) or not (kinds := set(map(type, decoded.values())) - BARE):
        return decoded
    if not kinds <= {tuple, *_COPIED}:
        return None
    parts = (each for each in decoded.values() if type(each) in kinds)
    items = chain.from_iterable(chain(each, each.values()) if type(each) is dict else each for each in parts)
    if not all(map(BARE.__contains__, map(type, items))):
        return None
    return decoded if kinds == {tuple} else _Nested(decoded)


def _patched(kept: Decoded, fresh: Decoded, key: SortKey) -> Decoded | None:
    """Both in one; None if the order is in doubt."""
    if isinstance(kept, list):
        places = _places(kept, fresh, key)
        return None if places is None else _spliced(kept, fresh, places)
    new = [name for name in fresh if name not in kept]
    if not new:
        return kept | fresh
    names = list(kept)
    if (places := _places(names, new, key)) is None:
        return None
    values = _spliced(list(kept.values()), [None] * len(new), places)
    patched = dict(zip(_spliced(names, new, places), values, strict=True))
    patched.update(fresh)
    return patched


def _places(items: list[Any], new: list[Any], key: SortKey) -> list[int] | None:
    """In front of which item each new one belongs; None if one sorts as equal to an item."""
    places = []
    for sought in map(key, new):
        place = bisect_left(items, sought, key=key)
        if place < len(items) and key(items[place]) == sought:
            return None
        places.append(place)
    return places


def _spliced(items: list[Any], new: list[Any], places: list[int]) -> list[Any]:
    spliced, start = [], 0
    for item, place in zip(new, places, strict=True):
        spliced += items[start:place]
        spliced.append(item)
        start = place
    spliced += items[start:]
    return spliced
