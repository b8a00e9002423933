"""What the last changes of a key brought, so that whoever has what was before need not be sent all there is.

Law: the join of what was before and of the parts is what is now. A *part* is the element that a put or
another store brought; the join of two parts is a part again (Almeida, Shoker and Baquero, "Delta State
Replicated Data Types", JPDC 2018, sections 4 and 5).

A store keeps the parts of its own changes while another owner may lack them. Each says which change it goes
on from: a store that has the sender's changes of the key up to there, in the same generation, has all up to
the part's own once it has merged it, whatever else it has. One that has not says so, and is sent the whole.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Mapping

import msgspec

from cloudburst_runtime.anna.past import Origin, origin
from cloudburst_runtime.anna.records import Records
from cloudburst_runtime.anna.stored import Change, Cold, Stored
from cloudburst_runtime.ids import Micros
from cloudburst_runtime.lattices import LWW, AnyLattice, lub
from cloudburst_runtime.messages import Entry
from cloudburst_runtime.vectors import Vector, joined

PARTS_MAX = 64
"""Parts of a key that are kept; then the whole is sent, which is as good."""

KEPT_BYTES_MAX = 32 << 20
"""Beyond, the parts of the keys that have not changed for longest go: they stay in memory when their values
leave it, and a store that is behind would have all kept that was added meanwhile."""


class _Part(msgspec.Struct, frozen=True):
    """What the change ``seq`` brought, which came after this store's change ``base`` of the key."""

    base: int
    seq: int
    lattice: AnyLattice
    deps: Vector
    generation: Micros
    nbytes: int


def is_worth(part: AnyLattice, record: Stored) -> bool:
    """Whether a part is much smaller than the whole."""
    return 2 * part.nbytes <= record.nbytes


def goes_on(change: Change) -> bool:
    """Whether a change went on from a value that was there, so that what it brought may be a part."""
    record, before = change.record, change.before
    if before is None or before.lattice is None or record.lattice is None:
        return False
    return before.generation == record.generation


def stands_for(part: AnyLattice, change: Change) -> bool:
    """Whether what a change brought is given, rather than the whole, to a cache or a disk that has the
    version before."""
    return goes_on(change) and is_worth(part, change.record)


def _is_over(parts: list[_Part], record: Stored) -> bool:
    """Whether another store's deletion has ended what these went on from."""
    return parts[-1].generation != record.generation


class Deltas:
    """The parts of one store's own changes.

    Parameters
    ----------
    records
        What it keeps.

    Examples
    --------
    >>> from cloudburst_runtime.config import Config
    >>> from cloudburst_runtime.lattices import SetLattice
    >>> records = Records(Config(), "s2")
    >>> deltas = Deltas(records)
    >>> large = SetLattice({b"%d" % n: None for n in range(100)})
    >>> deltas.note(records.keep("k", 0, large), None)
    >>> more = SetLattice({b"a": None})
    >>> deltas.note(records.keep("k", 0, large.merge(more)), more)
    >>> deltas.since("k", 2)
    (1, Entry(generation=0, lattice=SetLattice(elements={b'a': None}), version={'s2': 2}, deps={}))
    >>> deltas.since("k", 1) is None
    True
    """

    def __init__(self, records: Records) -> None:
        self._records = records
        # The key that has changed last is the last. A dict's first is found only past all that were deleted.
        self._parts: OrderedDict[str, list[_Part]] = OrderedDict()
        self._nbytes = 0

    def note(self, change: Change, part: AnyLattice | None) -> None:
        """This store has made a change; ``part``: what it brought, if it is not the whole."""
        key, record, before = change.key, change.record, change.before
        if part is None or before is None or not is_worth(part, record):
            self.drop(key)
            return
        parts = self._parts.get(key)
        base = self._records.version(before).get(self._records.name, 0)
        if parts and (parts[-1].seq != base or len(parts) >= PARTS_MAX or _is_over(parts, record)):
            self.drop(key)
        self._keep(key, _Part(base, record.seq, part, record.deps or {}, record.generation, part.nbytes))

    def _keep(self, key: str, part: _Part) -> None:
        parts = self._parts[key] = self._parts.pop(key, [])
        parts.append(part)
        self._nbytes += part.nbytes
        while self._nbytes > KEPT_BYTES_MAX and len(self._parts) > 1:
            self.drop(next(iter(self._parts)))

    def since(self, key: str, first: int) -> tuple[int, Entry] | None:
        """What this store's changes of a key brought, the one numbered ``first`` and all later ones.

        With the change on which that builds; None if it is not known, or is not worth it.
        """
        record, parts = self._records.live.get(key), self._parts.get(key)
        if record is None or not parts or _is_over(parts, record):
            return None
        number = self._records.version(record).get(self._records.name, 0)
        wanted = [part for part in parts if part.seq >= first]
        if not wanted or wanted[0].seq != first or wanted[-1].seq != number:
            return None
        lattice, deps = wanted[0].lattice, wanted[0].deps
        for part in wanted[1:]:
            lattice, deps = lub(lattice, part.lattice), joined(deps, part.deps)
        if not is_worth(lattice, record):
            return None
        return wanted[0].base, Entry(record.generation, lattice, {self._records.name: number}, deps)

    def nbytes(self, key: str, first: int) -> int | None:
        """About how many bytes `since` would give; None if there is no such part."""
        parts = self._parts.get(key)
        if not parts or first < parts[0].seq:
            return None
        return sum(part.nbytes for part in parts if part.seq >= first)

    def origins(self, entries: Mapping[str, Entry]) -> dict[str, Origin]:
        """When and by whom those of these entries were written that do not say so themselves."""
        live = self._records.live
        return {
            key: origin(live[key])
            for key, entry in entries.items()
            if entry.lattice is not None and type(entry.lattice) is not LWW
        }

    def full(self, key: str) -> Vector:
        """The version of the whole of which `since` gives a part."""
        return self._records.version(self._records.live[key])

    def drop(self, key: str) -> None:
        """Every store has the key as it is, or is to be sent the whole."""
        for part in self._parts.pop(key, ()):
            self._nbytes -= part.nbytes

    def clear(self) -> None:
        """Nothing is known of what other stores have."""
        self._parts.clear()
        self._nbytes = 0

    def builds_on(self, key: str, entry: Entry, base: int, sender: str) -> bool:
        """Whether what a store has sent as a part may be merged here."""
        record = self._records.live.get(key)
        if record is None or record.generation != entry.generation:
            return record is not None and record.generation > entry.generation
        if type(record.lattice) is Cold:  # it cannot be read
            return False
        return self._records.version(record).get(sender, 0) >= base
