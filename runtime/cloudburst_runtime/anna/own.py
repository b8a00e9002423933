"""The keys that one writer was entrusted with (`entrusted`): what it writes and reads of them by itself.

Law: decides what may be left for the store, and knows what is true then; how it is left is the shell's
business.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import TypeAlias

import msgspec

from cloudburst_runtime.anna.interest import changes_worth
from cloudburst_runtime.anna.marks import Marks
from cloudburst_runtime.anna.outbox import UNMARKED, Outbox, Terms
from cloudburst_runtime.anna.results import RESULTS_PREFIX
from cloudburst_runtime.anna.shelf import Shelf
from cloudburst_runtime.anna.totals import Draft, Totals
from cloudburst_runtime.anna.withdrawals import ALL, Withdrawals, lot_of
from cloudburst_runtime.effects import Record
from cloudburst_runtime.ids import HybridClock, Micros
from cloudburst_runtime.lattices import LWW, AnyLattice, MapLattice, OrderedSet, lub
from cloudburst_runtime.lattices.compound import WITHOUT_VALUES, below, newest
from cloudburst_runtime.lattices.wrap import counts
from cloudburst_runtime.messages import Put, PutReply
from cloudburst_runtime.vectors import Vector

KEYS_MAX = 1024
"""So many keys are entrusted to one writer at a time."""

READ_BYTES_MAX = 4096
"""A value that is longer is read from the store, but for the latest `LONG_MAX` plain ones outside arenas."""
LONG_MAX = 8

ENTRIES_MAX = 1_000
"""To add more to a map takes far longer than to wait for the store, and they might find no room."""

MAP_BYTES_MAX = 1 << 16
"""The same of plain values in a map, which never lie in an arena."""

MISSING_MAX = 8
"""So many writes that were left in vain are remembered: each thread has one at most, until it puts that,
and a row one more, until it ends (`executor.endings`)."""

ADDED: frozenset[type] = WITHOUT_VALUES - {OrderedSet}
"""Types whose elements are added to each other, which cannot fail. An ordered set is often read after each
put, and its writer would have to fetch all of a long one each time."""
MERGEABLE = ADDED | {LWW}
"""Types of which any two elements can be merged."""
Addition: TypeAlias = tuple[type, type | None]
"""One of `ADDED`, or a map and the type that its values have."""


def addition_of(lattice: AnyLattice) -> Addition | None:
    """What can be added to an element, as it can to others; None: it is none of these.

    Examples
    --------
    >>> from cloudburst_runtime.lattices import Counter, Grow
    >>> [each.name for each in addition_of(MapLattice({b"word": Counter()}))]
    ['map', 'counter']
    >>> addition_of(MapLattice({b"word": Counter(), b"other": Grow()})) is None
    True
    """
    if type(lattice) is MapLattice:
        return (MapLattice, inner) if (inner := lattice.sole_type) in MERGEABLE else None
    return (type(lattice), None) if type(lattice) in ADDED else None


def may_begin(key: str, delta: AnyLattice) -> bool:
    """Whether this may be left under a key, if that has no mark (`marks`)."""
    return type(delta) is LWW and delta.value.shared is None and not key.startswith(RESULTS_PREFIX)


class Left(Record, frozen=True):
    """A write that is about to be left: what the store is to find, and what is then true.

    ``large``: the value lies in shared memory. ``begins``: it is under a key that this writer is not
    entrusted with: one without a mark (`marks`).
    """

    put: Put
    draft: Draft | None
    value: AnyLattice | None
    large: bool
    begins: bool = False


class _Trust:
    """A key that this writer was entrusted with."""

    __slots__ = (
        "addition",
        "arena",
        "counts",
        "generation",
        "jointly",
        "kind",
        "lot",
        "seq",
        "stamp",
        "until",
        "value",
    )

    def __init__(self, put: Put, reply: PutReply) -> None:
        self.seq = reply.seq
        self.lot = lot_of(put.key)
        self.until = reply.entrusted  # the first withdrawal that may end it
        self.jointly = reply.jointly
        self.addition = addition_of(put.lattice)
        self.counts = counts(put.lattice)
        self.generation: Micros = put.generation
        self.kind = type(put.lattice)
        self.arena = _arena_of(put.lattice)  # the store can reach this part of the writer's memory
        self.stamp = newest(put.lattice)  # of the latest plain value
        self.value: AnyLattice | None = None  # of the key, if it is known and kept

    def takes(self, delta: MapLattice) -> bool:
        """Whether a map may be added to the one under this key; an empty one is no addition."""
        addition = self.addition
        if addition is None or len(delta.entries) > ENTRIES_MAX or addition_of(delta) != addition:
            return False
        return addition[1] is not LWW or delta.nbytes <= MAP_BYTES_MAX


def _arena_of(lattice: AnyLattice) -> str | None:
    shared = lattice.value.shared if type(lattice) is LWW else None
    return None if shared is None else shared.arena


class Own:
    """The keys that one writer was entrusted with.

    Parameters
    ----------
    totals, shelf, outbox, clock, next_req
        Of the writer's cache. While that waits for an answer, nothing is left: it might overtake a request.

    Attributes
    ----------
    keys
        By name, what is known of them; some may have been withdrawn since.
    begins
        The latest `PutReply.begins`: until when plain values may be left under keys without a mark.
    missing
        Writes that were left in vain and are not put yet, and the generation of the key, or `UNMARKED`.
    """

    def __init__(
        self,
        totals: Totals,
        shelf: Shelf,
        outbox: Outbox,
        clock: HybridClock,
        next_req: Callable[[], int],
    ) -> None:
        self.keys: dict[str, _Trust] = {}
        self.begins = 0
        self.missing: list[tuple[AnyLattice, Micros]] = []
        self._totals = totals
        self._shelf = shelf
        self._outbox = outbox
        self._clock = clock
        self._next_req = next_req
        self._long: dict[str, None] = {}  # the keys whose long values are kept, the latest last

    def told(self, put: Put, reply: PutReply) -> None:
        """A put was acknowledged, and the key entrusted, or it had no mark."""
        if reply.begins:
            self.begins = max(self.begins, reply.begins)  # it may come late
        elif put.generation >= self._shelf.generation(put.key):
            if len(self.keys) >= KEYS_MAX and put.key not in self.keys:  # some were withdrawn
                self.keys.clear()
            self.keys[put.key] = _Trust(put, reply)

    def clear(self) -> None:
        """The store is gone."""
        self.keys.clear()
        self.begins = 0

    def are_unwatched(self, keys: Iterable[str], marks: Marks, withdrawals: Withdrawals) -> bool:
        """Whether the marks show that no cache has any of these keys. Of results no mark tells, and a store
        that has withdrawn everything may have ceased to make them."""
        return withdrawals.spare(ALL, self.begins) and not any(
            marks.bears(key) or key.startswith(RESULTS_PREFIX) for key in keys
        )

    def write(
        self, key: str, delta: AnyLattice, withdrawals: Withdrawals, known: Callable[[], Vector]
    ) -> Left | None:
        """What to leave of a write; None: it has to be put in the ordinary way.

        ``known``: the changes that the writer may have known of.
        """
        if self._outbox.open:
            return None
        if key not in self.keys:
            return self._begin(key, delta, known) if withdrawals.spare(ALL, self.begins) else None
        trust = self._trust(key, withdrawals)
        if trust is None or type(delta) is not trust.kind:
            return None
        if type(delta) is LWW:
            return self._replace(key, delta, trust)
        if type(delta) is MapLattice and not trust.takes(delta):
            return None
        if key in self._shelf.entries and self._stays_held(key):
            if below(delta, self._shelf.entries[key].lattice):
                self._shelf.changed(key)  # it costs as much as a change, and the store will tell of none
            return None
        draft = None
        if trust.counts:
            try:
                draft = self._totals.draft(key, trust.generation, delta)
            except OverflowError:
                return None
            delta = draft.lattice
        put = Put(self._next_req(), key, delta, trust.generation, False, self._clock.last, left=trust.seq)
        value = None
        if trust.jointly:
            put.seen = known()
        elif trust.value is not None or key in self._shelf.entries:
            value = self._grow(key, delta, trust)
        return Left(put, draft, value, False)

    def _trust(self, key: str, withdrawals: Withdrawals) -> _Trust | None:
        """What is known of a key, if it is still entrusted."""
        trust = self.keys.get(key)
        if trust is None or withdrawals.spare(trust.lot, trust.until):
            return trust
        del self.keys[key]
        return None

    def _stays_held(self, key: str) -> bool:
        """Who adds to a long set and reads it in turn had better wait for the store than fetch it anew.

        The shelf counts an executor's unread changes; a client's `Interest` lets go after about as many.
        """
        held = self._shelf.entries[key].lattice
        if held is None or held.nbytes <= READ_BYTES_MAX:
            return False
        return self._shelf.unread.get(key, 0) < changes_worth(held)

    def _grow(self, key: str, delta: AnyLattice, trust: _Trust) -> AnyLattice | None:
        """Hold a key no longer that is added to; returns what it has then, if that is to be kept."""
        held = self._shelf.entries.get(key)
        before = trust.value if held is None else held.lattice
        if held is not None:  # the store does not tell us of what we leave
            self._shelf.drop(key)
        value = None if before is None else lub(before, delta)
        return None if value is None or value.nbytes > READ_BYTES_MAX else value

    def _replace(self, key: str, delta: LWW, trust: _Trust) -> Left | None:
        """`write` of a plain value."""
        large = delta.value.shared is not None
        if delta.stamp <= trust.stamp or (large and _arena_of(delta) != trust.arena):
            return None  # of two threads the later one was faster, or the store cannot reach our memory
        trust.stamp = delta.stamp
        if key in self._shelf.entries:  # the store does not tell us of what we leave
            self._shelf.drop(key)
        put = Put(self._next_req(), key, delta, trust.generation, False, self._clock.last, left=trust.seq)
        return Left(put, None, None if large else delta, large)

    def _begin(self, key: str, delta: AnyLattice, known: Callable[[], Vector]) -> Left | None:
        """`write` under a key that has no mark."""
        if not may_begin(key, delta):
            return None
        stamp = self._clock.last
        put = Put(self._next_req(), key, delta, self.begins - 1, False, stamp, seen=known(), left=-1)
        return Left(put, None, None, False, begins=True)

    def wrote(self, left: Left) -> None:
        """The store finds what was left."""
        if left.begins:
            return
        key, value = left.put.key, left.value
        if left.draft is not None:
            self._totals.commit(key, left.draft)
        self.keys[key].value = value
        if type(value) is LWW and value.nbytes > READ_BYTES_MAX:
            self._keep_long(key)

    def _keep_long(self, key: str) -> None:
        """Who writes a state again and again mostly reads it in between; but not that of a thousand keys."""
        self._long[key] = self._long.pop(key, None)
        if len(self._long) > LONG_MAX:
            oldest = next(iter(self._long))
            del self._long[oldest]
            if oldest in self.keys:
                self.keys[oldest].value = None

    def doubt(self, key: str) -> None:
        """Nobody knows whether a write was left: the store is asked again, and totals begin anew."""
        self.keys.pop(key, None)
        self._totals.abandon(key)

    def missed(self, left: Left, delta: AnyLattice) -> None:
        """The store may not find what was left: its writer is about to put it in the ordinary way."""
        generation = UNMARKED if left.begins else left.put.generation
        self.missing = [*self.missing[1 - MISSING_MAX :], (delta, generation)]

    def terms(self, delta: AnyLattice, terms: Terms) -> Terms:
        """On which terms to put this, if it was left in vain."""
        for item in self.missing:
            if item[0] is delta:
                self.missing = [each for each in self.missing if each is not item]
                return msgspec.structs.replace(terms, left=item[1])
        return terms

    def read(self, keys: list[str], withdrawals: Withdrawals) -> list[AnyLattice | None] | None:
        """What these keys have, if that is known of all of them."""
        found: list[AnyLattice | None] = []
        for key in keys:
            trust = self._trust(key, withdrawals)
            if trust is None or trust.value is None:
                return None
            found.append(trust.value)
        return found
