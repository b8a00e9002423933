"""What this writer has added to each counter: the running totals that its puts carry.

Law: the only place that turns an amount to add into a total. A put of a total may arrive twice, or after
a later one, and still counts once; a put of an amount may not.

A total belongs to a key, its generation, and for counters inside maps to the path of map keys that leads
there. It becomes part of the tally only when the store has acknowledged it, so a refused put leaves no trace.
A tally is dropped when there are too many (`capacity`), and when a store had no room for a put, of which a
repetition may find some: the next total would be hidden by that one. One that was dropped cannot be
continued, so from then on new tallies are kept under a fresh writer's name; the counter sums over names, and
nothing is lost.

Tallies of maps are dropped, too, when they have too many totals together: their keys may be long deleted.
Each name takes room in the store, though; so a map that is written again makes room for its like, and is the
last to go from then on. That room has no ceiling.
"""

from __future__ import annotations

import math
from collections import OrderedDict
from typing import NamedTuple, TypeAlias

from cloudburst_runtime.anna.capacity import Capacity
from cloudburst_runtime.effects import Record
from cloudburst_runtime.ids import Micros, PeerName
from cloudburst_runtime.lattices import AnyLattice, Counter, Grow, MapLattice, Number

SUMS_MAX = 100_000
"""Totals that a writer keeps at first, besides one for each key."""

WENT_MAX = 100_000
"""Maps of which it remembers that they were dropped."""

TOTAL_MAX = 2**63 - 1

Path: TypeAlias = tuple[bytes, ...]
Sums: TypeAlias = dict[Path, tuple[Number, Number]]


class Tally:
    """One key's totals by this writer, in one generation. ``came_back``: one before it was dropped."""

    __slots__ = ("came_back", "generation", "sums", "writer")

    def __init__(self, generation: Micros, writer: PeerName) -> None:
        self.generation = generation
        self.writer = writer
        self.sums: Sums = {}
        self.came_back = False


class _Dropped(NamedTuple):
    """The tally of a map, and how many totals it had."""

    generation: Micros
    size: int


class Draft(Record, frozen=True):
    """A delta made into totals, not yet acknowledged: what to put, and what is then true."""

    lattice: AnyLattice
    tally: Tally
    sums: Sums


class Totals:
    """The tallies of one writer.

    Parameters
    ----------
    writer
        The writer's name; no other process may ever write to the same store under it.
    capacity
        For how many keys.

    Examples
    --------
    >>> totals = Totals("c1")
    >>> totals.commit("k", totals.draft("k", 0, Counter({"c1": (2, 0)})))
    >>> totals.draft("k", 0, Counter({"c1": (1, 0)})).lattice
    Counter(totals={'c1': (3, 0)})
    """

    def __init__(self, writer: PeerName, capacity: Capacity | None = None, sums_max: int = SUMS_MAX) -> None:
        self._writer = writer
        self._lives = 0
        self._tallies: dict[str, Tally] = {}
        self._capacity = capacity or Capacity()
        self._count, self._room = 0, sums_max
        self._went: OrderedDict[str, _Dropped] = OrderedDict()

    def generation(self, key: str) -> Micros:
        """The generation of the key's tally; 0 if there is none."""
        tally = self._tallies.get(key)
        return 0 if tally is None else tally.generation

    def draft(self, key: str, generation: Micros, delta: AnyLattice) -> Draft:
        """What to put so that ``delta`` is added to the key in that generation.

        Raises
        ------
        OverflowError
            If a total would not fit into 64 bits.
        """
        tally = self._tallies.get(key)
        if tally is None or tally.generation != generation:
            name = self._writer if not self._lives else f"{self._writer}~{self._lives}"
            tally = Tally(generation, name)
        sums: Sums = {}
        return Draft(_totalled(delta, (), tally, sums), tally, sums)

    def commit(self, key: str, draft: Draft) -> None:
        """The store has the draft, or may have it."""
        tally, before = draft.tally, self._tallies.pop(key, None)
        if before is not None:
            self._count -= len(before.sums)
        elif (went := self._went.pop(key, None)) is not None and went.generation == tally.generation:
            self._room += 2 * went.size
            tally.came_back = True
        else:
            self._capacity.begun(key, tally.generation)
        tally.sums.update(draft.sums)
        self._count += len(tally.sums)
        self._tallies[key] = tally
        if len(self._tallies) > self._capacity.keys_max:
            self._drop(self._capacity.evict(self._tallies, self.generation))
        elif self._count - len(self._tallies) > self._room:
            self._drop_maps(key)

    def abandon(self, key: str) -> None:
        """Nobody knows whether the store will have the key's last draft: what follows is counted anew."""
        self._drop([key])

    def _drop_maps(self, latest: str) -> None:
        """The oldest, until half of the room is left. If the latest takes more, there is more."""
        self._room = max(self._room, 2 * len(self._tallies[latest].sums))
        excess = self._count - len(self._tallies) - self._room
        if excess <= 0:
            return
        keys, excess = [], excess + self._room // 2
        for key, tally in sorted(self._tallies.items(), key=lambda item: item[1].came_back):
            if len(tally.sums) > 1 and excess > 0 and key != latest:
                keys.append(key)
                excess -= len(tally.sums) - 1
                self._went[key] = _Dropped(tally.generation, len(tally.sums))
        while len(self._went) > WENT_MAX:
            self._went.popitem(last=False)
        self._drop(keys)

    def _drop(self, keys: list[str]) -> None:
        for key in keys:
            if (tally := self._tallies.pop(key, None)) is not None:
                self._count -= len(tally.sums)
        self._lives += 1


def _totalled(delta: AnyLattice, path: Path, tally: Tally, sums: Sums) -> AnyLattice:
    if type(delta) is Counter:
        up, down = tally.sums.get(path, (0, 0))
        for more, less in delta.totals.values():
            up, down = up + more, down + less
        if up > TOTAL_MAX or down > TOTAL_MAX:  # floats may be
            _refuse_overflow(up, down)
        sums[path] = total = (up, down)
        return Counter({tally.writer: total})
    if isinstance(delta, MapLattice):
        return MapLattice(
            {key: _totalled(part, (*path, key), tally, sums) for key, part in delta.entries.items()}
        )
    if isinstance(delta, Grow):
        up, down = tally.sums.get(path, (0, 0))
        up += sum(delta.totals.values())
        _refuse_overflow(up)
        sums[path] = (up, down)
        return Grow({tally.writer: up})
    return delta


def _refuse_overflow(*totals: Number) -> None:
    for total in totals:
        if (total > TOTAL_MAX) if type(total) is int else math.isinf(total):
            raise OverflowError(f"a counter's total of {total} does not fit into 64 bits")
