"""The keys of a store by the arcs of the circle that they lie in, and what two stores compare of them.

Law: an index of names; entries are read from the records when they are asked for.

The digest of an arc is the sum of a hash of each of its keys, so that only those are hashed again which have
changed (Bellare and Micciancio, "A New Paradigm for Collision-free Hashing", Eurocrypt 1997: AdHash).
Deleted keys may be far more than all others. Once hashed they lie aside, where only a handover looks.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Mapping
from hashlib import blake2b
from operator import countOf
from typing import NamedTuple

from cloudburst_runtime.anna import past
from cloudburst_runtime.anna.past import NEVER, Origin, origin
from cloudburst_runtime.anna.records import Records
from cloudburst_runtime.anna.ring import Part, partition_of
from cloudburst_runtime.anna.stored import Stored
from cloudburst_runtime.ids import Micros
from cloudburst_runtime.vectors import Vector, covers

ANSWER_BYTES_MAX = 1_048_576
"""An answer has no more bytes of entries than this once it has one."""

ENTRY_BYTES = 64
"""What an entry counts besides its value."""

HASH_BITS = 60
"""Of a key: the most that Python keeps in 32 bytes."""
DIGEST_BYTES = 12

Have = list[tuple[str, Micros, Vector]]
HaveEarlier = dict[str, tuple[Origin, list[Origin]]]
"""By key, up to where nothing is kept, and which versions before the current one are."""


class Lacking(NamedTuple):
    """What another store lacks: the keys, of some keys earlier versions, and whether that is not all."""

    keys: list[str]
    earlier: dict[str, list[Stored]]
    more: bool


class Arcs:
    """An index over records: deleted keys, too, as long as they are remembered.

    Examples
    --------
    >>> from cloudburst_runtime.config import Config
    >>> from cloudburst_runtime.lattices import Max
    >>> mine, theirs = Records(Config(), "node"), Records(Config(), "s2")
    >>> _ = mine.keep("k", 0, Max(7))
    >>> arcs = Arcs(mine)
    >>> arcs.add("k")
    >>> arc = partition_of("k")
    >>> arcs.digest(arc) == Arcs(theirs).digest(arc)
    False
    >>> arcs.lacking(arc, have=[])
    Lacking(keys=['k'], earlier={}, more=False)
    """

    def __init__(self, records: Records) -> None:
        self._apart: Mapping[str, None] = {}
        self._digests: dict[Part, bytes] = {}
        self._records = records
        self._keys: dict[int, dict[str, int | None]] = {}
        self._gone: dict[int, dict[str, int]] = {}  # the deleted ones that are hashed, and not in `_keys`
        self._hashed: dict[int, None] = {}  # the arcs whose keys' hashes hold, as far as there are any
        for key in (*records.live, *records.deleted):
            self.add(key)

    def part(self, apart: Mapping[str, None]) -> None:
        """These keys are not compared with the arc that they lie in, but by themselves."""
        moved, self._apart = self._apart.keys() ^ apart.keys(), apart
        for key in sorted(moved):
            if self._records.find(key) is not None:
                self.add(key)

    def add(self, key: str) -> None:
        """There is a record of the key, another than before."""
        arc = partition_of(key)
        self._keys.setdefault(arc, {})[key] = None
        self._outdate(arc, key)

    def drop(self, key: str) -> None:
        """There is none any more."""
        arc = partition_of(key)
        self._keys.get(arc, {}).pop(key, None)
        self._outdate(arc, key)

    def _outdate(self, arc: int, key: str) -> None:
        if arc in self._gone:
            self._gone[arc].pop(key, None)
        self._digests.pop(arc, None)
        self._digests.pop(key, None)

    def forget_digests(self) -> None:
        """Any key may have another record than before."""
        self._digests.clear()
        self._hashed.clear()

    def all(self) -> Iterable[tuple[int, Iterable[str]]]:
        """All arcs, with their keys but for those that lie aside; none may come or go meanwhile."""
        return self._keys.items()

    def keys(self, arc: int) -> list[str]:
        """All keys of an arc."""
        return [*self._keys.get(arc, ()), *self._gone.get(arc, ())]

    def _find(self, part: Part) -> dict[str, Stored]:
        keys = [part] if isinstance(part, str) else self.keys(part)
        if not keys:
            return {}  # as in most arcs, where there are few keys
        if self._apart and not isinstance(part, str):
            keys = [key for key in keys if key not in self._apart]
        found: dict[str, Stored] = {}
        for key in keys:
            record = self._records.find(key)
            if record is None:
                self.drop(key)  # a deletion that is remembered no more
            else:
                found[key] = record
        return found

    def digest(self, part: Part, deleted: bool = False) -> bytes:
        """Equal, as good as surely, for stores that have the same keys, in the same versions, after the same.

        Deleted keys count only if they are asked for: each store forgets those of results.
        """
        if not isinstance(part, str) and part not in self._keys:
            return b""
        digest = self._digests.get(part)
        if digest is None:
            digest = self._digests[part] = self._digest(part)
        return digest + self._deletions(part) if deleted else digest

    def _deletions(self, part: Part) -> bytes:
        """After `_digest`, which lays them aside."""
        if isinstance(part, str):
            return _sum([self._hash(part)] if part in self._records.deleted else [])
        return _sum(self._gone[part].values()) if part in self._gone else b""

    def _digest(self, part: Part) -> bytes:
        if isinstance(part, str):
            return _sum([self._hash(part)] if part in self._records.live else [])
        hashes = self._hashes(part)
        for key in [key for key, known in hashes.items() if known is None]:
            if key in self._records.live:
                hashes[key] = 0 if key in self._apart else self._hash(key)
                continue
            del hashes[key]
            if key in self._records.deleted:
                self._gone.setdefault(part, {})[key] = 0 if key in self._apart else self._hash(key)
        return _sum(hashes.values())

    def _hashes(self, arc: int) -> dict[str, int | None]:
        """The keys of an arc but for those that lie aside, with the hashes that still hold."""
        if arc not in self._hashed:
            self._keys[arc], self._hashed[arc] = dict.fromkeys(self.keys(arc)), None
            self._gone.pop(arc, None)
        return self._keys[arc]

    def _hash(self, key: str) -> int:
        """Of the versions of a key, or of its deletion."""
        records = self._records
        record = records.live.get(key)
        if record is None:
            said = f"{key}\0{records.deleted[key].generation}"
        else:
            said = f"{key}\0{record.generation}\0{sorted(records.version(record).items())}"
        if earlier := records.past.get(key):  # it is empty after a change was taken back
            said += f"\0{[*map(origin, earlier)]}"
        return int.from_bytes(blake2b(said.encode(), digest_size=8).digest()) >> 64 - HASH_BITS

    def effort(self, part: Part) -> int:
        """How many keys have to be looked at for the digest of a part."""
        if isinstance(part, str) or part in self._digests or part not in self._keys:
            return 0
        return countOf(self._hashes(part).values(), None)

    def count(self, arc: int) -> int:
        """How many keys exist in an arc."""
        return sum(map(self._records.live.__contains__, self._hashes(arc))) if arc in self._keys else 0

    def have(self, part: Part) -> Have:
        """What there is in a part, without values."""
        version = self._records.version
        return [(key, record.generation, version(record)) for key, record in self._find(part).items()]

    def earlier(self, part: Part, every: bool = False) -> HaveEarlier:
        """Which earlier versions there are of the keys of a part that have any.

        ``every``: of all keys, the current ones too. Else a store that is behind may send its own as an
        earlier one, which is not kept here, and fill each answer with it.
        """
        records = self._records
        if every:
            return {
                key: (records.pasts.floor(key), [*map(origin, records.versions(key))])
                for key in self._find(part)
            }
        return {
            key: (records.pasts.floor(key), [*map(origin, records.past.get(key, ()))])
            for key in self._find(part)
            if key in records.past or key in records.pasts.cuts
        }

    def lacking(
        self, part: Part, have: Have, earlier: HaveEarlier | None = None, unreadable: Container[str] = ()
    ) -> Lacking:
        """What somebody lacks of a part who has this, or the first of it that fits into an answer."""
        theirs = {key: (generation, version) for key, generation, version in have}
        found = Lacking([], {}, False)
        room = ANSWER_BYTES_MAX
        for key, record in self._find(part).items():
            generation, version = theirs.get(key, (-1, {}))
            lacks = not self._is_covered(record, generation, version)
            versions = self._before(key, record, generation, version, lacks, (earlier or {}).get(key))
            if not lacks and (not versions or key in unreadable):  # what is never sent would always lack
                continue
            room -= sum(ENTRY_BYTES + each.nbytes for each in ([record] if lacks else []) + versions)
            if (found.keys or found.earlier) and room < 0:
                return found._replace(more=True)
            if lacks:
                found.keys.append(key)
            if versions:
                found.earlier[key] = versions
        return found

    def _is_covered(self, record: Stored, generation: Micros, version: Vector) -> bool:
        return generation >= record.generation and covers(version, self._records.version(record))

    def _before(
        self,
        key: str,
        record: Stored,
        generation: Micros,
        version: Vector,
        lacks: bool,
        known: tuple[Origin, list[Origin]] | None,
    ) -> list[Stored]:
        """The versions before the current one that somebody lacks who has this of the key."""
        if record.lattice is None or generation > record.generation:
            return []
        versions = [*self._records.past.get(key, ())]
        if not lacks and version != self._records.version(record):  # ours is an earlier one there
            versions.append(record)
        floor, has = known or (NEVER, [])
        return past.lacking(versions, has, floor) if versions else []


def _sum(hashes: Iterable[int | None]) -> bytes:
    total = sum(filter(None, hashes))
    return total.to_bytes(DIGEST_BYTES, "little") if total else b""
