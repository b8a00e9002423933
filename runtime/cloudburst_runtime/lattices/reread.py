"""A large set or map that is read again and again is decoded twice; from then on, only what changes of it.

Law: no reader can tell: each gets a collection of its own, in the same order, and shares only what nobody can
change. Nothing is kept of a lattice that is read once. Its versions have one `Memo` among them, with the one
that was read last; only a version to which a reader comes back, such as a snapshot, gets one of its own.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Callable, Iterable, Mapping
from operator import call
from typing import Any, TypeAlias, TypeVar

from cloudburst_runtime.canonical import canonical, levels
from cloudburst_runtime.lattices.base import Lattice
from cloudburst_runtime.lattices.layers import changes_of

Decoded = TypeVar("Decoded", list[Any], dict[Any, Any])
Entries: TypeAlias = Mapping[bytes, Any]
SortKey: TypeAlias = Callable[[Any], Any]
Values: TypeAlias = dict[Any, Any] | Iterable[tuple[Any, Any]]
Maker: TypeAlias = Callable[[], Any]

SHORT_BYTES_MAX = 256
"""Items up to here are kept whatever is in them; a list of numbers takes ten times as much, decoded."""
ITEM_BYTES_MAX, WHOLE_BYTES_MAX = 4096, 32 << 20
"""Longer ones are kept up to this length on average, and in all, if they have no more than `PARTS_MAX`."""
PARTS_MAX = 16
SAMPLED = 64
"""So many of a list are looked at for that."""

ITEMS_PER_CHANGE = 64
"""So many are decoded in the time that it takes to find the place of one."""


class Memo:
    """The entries that were read last, and what they came to. Neither changes its items: no lock."""

    __slots__ = ("last",)

    def __init__(self) -> None:
        self.last: tuple[Entries, Any] | None = None


class KeptMap(dict[Any, Any]):
    """What a map has come to (`copies`); ``makers`` make those of its values that a reader may change.

    ``first``: a complete dict that is at hand anyway; the first `copy` gives it away.
    """

    __slots__ = ("_first", "makers")

    def __init__(self, values: Values, makers: dict[Any, Maker], first: dict[Any, Any] | None = None) -> None:
        super().__init__(values)
        self.makers = makers
        self._first = {} if first is None else {0: first}  # of two threads, only one takes it out

    def copy(self) -> dict[Any, Any]:
        if (own := self._first.pop(0, None)) is None:
            own = super().copy()
            own.update(zip(self.makers, map(call, self.makers.values()), strict=True))
        return own

    def makers_with(self, fresh: KeptMap) -> dict[Any, Maker]:
        """Those of the map in which these entries are new, or changed."""
        makers = self.makers | fresh.makers
        for name in fresh.keys() - fresh.makers.keys():
            makers.pop(name, None)
        return makers


def pass_on(before: Lattice, after: Lattice) -> None:
    """One has become the other by a merge."""
    if "memo" in before.__dict__:
        after.__dict__["memo"] = before.__dict__["memo"]


def reread(
    lattice: Lattice,
    entries: Entries,
    decode: Callable[[Entries], Decoded],
    key: SortKey = canonical,
    keep: Callable[[Entries], Decoded] | None = None,
) -> Decoded:
    """What ``decode`` makes of the entries of a lattice; whoever hands it to a reader is to use its ``copy``.

    That is canonical values in a list, or as the keys of a dict, sorted by ``key``. A dict needs ``keep``,
    which is like ``decode`` but returns a `KeptMap`.
    """
    notes = lattice.__dict__
    memo: Memo | None = notes.get("memo")
    was_read, notes["read"] = "read" in notes, True
    if memo is None:
        notes["memo"] = Memo()
        return decode(entries)
    if (last := memo.last) is not None:
        kept: Decoded = last[1]
        if last[0] is entries:
            return kept
        if was_read:
            memo = notes["memo"] = Memo()
    is_short = lattice.nbytes <= SHORT_BYTES_MAX * len(entries)
    if not is_short and lattice.nbytes > min(ITEM_BYTES_MAX * len(entries), WHOLE_BYTES_MAX):
        memo.last = None
        return decode(entries)
    keep, decoded = keep or decode, None
    changes = None if last is None else changes_of(last[0], entries, len(entries) // ITEMS_PER_CHANGE)
    if changes is not None:
        decoded = _patched(kept, keep(changes), key)
    if decoded is None or len(decoded) != len(entries):  # some are one to Python, as 1 and 1.0
        decoded = keep(entries)
    is_kept = (
        is_short or isinstance(decoded, dict) or _have_few_parts(decoded[:: len(decoded) // SAMPLED + 1])
    )
    memo.last = (entries, decoded) if is_kept else None
    return decoded


def _have_few_parts(items: list[Any]) -> bool:
    """Whether these are long for their texts, which take little more when they are decoded."""
    return sum(len(level) for level, _ in levels(items)) <= PARTS_MAX * len(items)


def _patched(kept: Decoded, fresh: Decoded, key: SortKey) -> Decoded | None:
    """Both in one; None if the order is in doubt."""
    if isinstance(kept, list):
        places = _places(kept, fresh, key)
        return None if places is None else _spliced(kept, fresh, places)
    assert isinstance(kept, KeptMap)
    assert isinstance(fresh, KeptMap)
    before: Values = kept
    if new := [name for name in fresh if name not in kept]:
        if (places := _places(names := list(kept), new, key)) is None:
            return None
        values = _spliced(list(kept.values()), [None] * len(new), places)
        before = zip(_spliced(names, new, places), values, strict=True)
    patched = KeptMap(before, kept.makers_with(fresh))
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
