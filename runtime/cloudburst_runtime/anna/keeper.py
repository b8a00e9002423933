"""The keeper: what of a replica lies on disk, and which of it must be in memory before an event is taken.

Law: this file turns changes into `Persist` and says what must be loaded; it writes and reads nothing, and
does not know what a request means. It is the only one that puts a `Cold` in the place of a value, and the
only one that takes it away again.

With a ``state_dir`` every version is on disk, and a value leaves memory by being forgotten. Without, nothing
is; then a value that must leave is written at that moment, to a file that ends with the runtime. If that has
no room, the put that was the event's last change is refused. A deletion is not, nor a write that was left.
Nor is who reads: until the next change, only what is on disk leaves.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING

import msgspec

from cloudburst_runtime.anna import tiers
from cloudburst_runtime.anna.deltas import stands_for
from cloudburst_runtime.anna.durable import FORMAT, HERE, Here, change_of, key_of, seq_of, version_place
from cloudburst_runtime.anna.logs import Growth, Logs
from cloudburst_runtime.anna.past import in_order
from cloudburst_runtime.anna.records import Records
from cloudburst_runtime.anna.stored import Change, Cold, Stored, type_of
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Loaded, Persist, Unwritten
from cloudburst_runtime.lattices import AnyLattice
from cloudburst_runtime.messages import Papers

if TYPE_CHECKING:
    from cloudburst_runtime.anna.recovery import Recovered

PAGE_BYTES = 4096
"""To write less takes as long."""


class _Demotion(msgspec.Struct, frozen=True):
    """A version whose value has left memory, as it was."""

    key: str
    warm: Stored


class Keeper:
    """The disk's side of one replica's records.

    Parameters
    ----------
    records
        Of the replica.
    config
        For ``state_dir``, ``memory_bytes_max``, ``cold_bytes_min`` and the bounds of history.

    Attributes
    ----------
    papers
        What is to be on disk of who this is, if anything is.
    logs
        Which values lie on disk in pieces; whoever writes there does so through them.
    unreadable
        By key, why its value cannot be had.
    """

    def __init__(self, records: Records, config: Config) -> None:
        self.papers: Papers | None = None
        self.logs = Logs()
        self.unreadable: dict[str, str] = {}
        self._records = records
        self._durable = bool(config.state_dir)
        self._bytes_max = config.memory_bytes_max
        self._cold_bytes_min = config.cold_bytes_min
        self._whole_bytes_max = config.history_bytes_max
        if config.history_max < 2:
            self._whole_bytes_max = min(self._whole_bytes_max, PAGE_BYTES)
        self._used: dict[str, None] = {}
        self._heavy: dict[str, None] = {}
        """The keys that have a value in memory that could leave it, the coldest first: there may be
        millions of others, which are small or have left."""
        self._older: dict[str, None] = {}  # those of them of which an earlier version may be such
        self._written: dict[bytes, None] = {}  # without a state_dir: the places that are on disk
        self._damaged: dict[str, list[bytes]] = {}
        self._begun: list[Persist] = []
        self._life = 1
        self._latest: Change | None = None
        """Without a ``state_dir`` and until `shrink`, the change that is undone if no value can leave for it:
        never a deletion. What it has ended is not removed before."""
        self._full = False  # a read could not let values leave, and nothing has changed since

    # ------------------------------------------------------------ the beginning

    def recover(self, found: Recovered) -> None:
        """Take over what was on disk when this store began; ``found`` has no versions afterwards."""
        records = self._records
        self._life = found.life
        if found.here is not None:
            records.deletions.forgotten = found.here.forgotten
        for key, places in self.logs.recover(found).items():
            found.damaged.setdefault(key, []).extend(places)
        self.unreadable = {key: f"key {key!r} is damaged on disk" for key in found.damaged}
        for key in list(found.versions):
            self.unreadable.pop(key, None)
            for version in records.recall(key, in_order(found.versions.pop(key))):
                self._begun.append(Persist(version_place(key, version.seq), None))
            self._weigh(key)
        for places in found.damaged.values():  # a place is never used again while something else lies there
            records.seq = max(records.seq, *map(change_of, places))
        records.deletions.sort()
        records.results.sort(sorted(records.live, key=lambda key: records.live[key].seq))
        if found.here is not None:
            records.succeed(found.here.name)
        self._damaged = found.damaged
        found.versions.clear()  # shells keep the rest, and would keep these tables in memory
        found.pieces = {}

    def begin(self) -> list[Persist]:
        """What is written first: whose store this is."""
        if not self._durable:
            return []
        begun, self._begun = self._begun, []
        return [Persist(HERE, self._here()), *begun, *self.shrink()]

    def _here(self) -> Here:
        return Here(FORMAT, self._records.name, self._records.deletions.forgotten, self._life, self.papers)

    # ------------------------------------------------------------ changes

    def changed(
        self, change: Change, sync: bool, beyond: bool = False, part: AnyLattice | None = None
    ) -> list[Persist]:
        """What a change means for the disk; ``beyond`` as of `Persist`, ``part``: what it brought."""
        key, record = change.key, change.record
        self.unreadable.pop(key, None)
        self._full = False
        if self._is_heavy(record):
            self._heavy[key] = None
            if key in self._records.past:
                self._older[key] = None
        elif key in self._heavy or change.beside:
            self._weigh(key)
        if self._durable:
            return self._lasting(change, sync, beyond, part)
        is_over = self._bytes_max is not None and self._records.warm_bytes > self._bytes_max
        before, self._latest = self._latest, change if is_over and record.lattice is not None else None
        if not self._written and not self._damaged:  # there is nothing on disk
            return []
        effects = [] if before is None else self._cleared(before, spare=True)
        if self._latest is None:
            effects += self._cleared(change, spare=True)
        return effects

    def _cleared(self, change: Change, spare: bool) -> list[Persist]:
        """Without a ``state_dir``: remove what was written of the versions that a change has ended."""
        places = [version_place(key, version.seq) for key, version in change.dropped]
        return self._remove([*places, *self._damaged.pop(change.key, ())], spare)

    def _lasting(self, change: Change, sync: bool, beyond: bool, part: AnyLattice | None) -> list[Persist]:
        """With a ``state_dir``: write the versions that have come, and remove those that have gone."""
        key, record, before = change.key, change.record, change.before
        effects: list[Persist] = []
        if record is not before:
            # what can be kept as an earlier version is written whole, so that there is one to fall back on
            is_large = before is not None and before.nbytes > self._whole_bytes_max
            growth = _growth(change, part) if is_large else None
            effects.append(
                Persist(version_place(key, record.seq), record, sync, (change,), beyond, False, growth)
            )
        if change.beside:
            effects += _beside(change, sync, beyond)
        forgets = False
        for other, version in change.dropped:
            effects.append(Persist(version_place(other, version.seq), None, sync))
            forgets |= other != key
        if self._damaged:
            effects += [Persist(place, None, sync) for place in self._damaged.pop(key, ())]
        if forgets:  # a deletion of another key is remembered no more
            effects.append(Persist(HERE, self._here(), sync))
        return effects

    def _remove(self, places: list[bytes], spare: bool) -> list[Persist]:
        """Have nothing under these places any more; without a ``state_dir``, only some were written."""
        there = [place for place in places if self._durable or self._written.pop(place, 0) is None]
        return [Persist(place, None, spare=spare) for place in there]

    def secured(self, key: str, beyond: bool = False) -> list[Persist]:
        """What is to wait until the current version of a key, or its deletion, is on disk; ``beyond`` as of
        `Persist`."""
        if not self._durable or (record := self._records.find(key)) is None:
            return []
        return [Persist(version_place(key, record.seq), None, beyond=beyond, again=True)]

    def dropped(self, versions: Iterable[tuple[str, Stored]]) -> list[Persist]:
        """These versions are kept no more, for other stores have the key."""
        places = []
        for key, version in versions:
            places.append(version_place(key, version.seq))
            self._weigh(key)
        return self._remove(places, spare=True)

    def take_back(self, event: Unwritten) -> None:
        """What could not be written has not happened."""
        for persist in reversed(event.persists):
            if persist.record is None and not self._durable:
                self._written[persist.place] = None
            for done in reversed(persist.undo or ()):
                if isinstance(done, Change):
                    self._records.undo(done)
                else:
                    self._bring_back(done)
                self._weigh(done.key)
        if event.persists and all(persist.spare for persist in event.persists):
            self._full = True
            self.shrink()  # what is on disk leaves

    def _bring_back(self, done: _Demotion) -> None:
        """A value that could not be written is in memory again, whatever has been done with it since."""
        self._written.pop(version_place(done.key, done.warm.seq), None)
        version = self._records.at(done.key, done.warm.seq)
        if version is not None and isinstance(version.lattice, Cold):
            self._records.swap(done.key, version, done.warm.lattice)

    # ------------------------------------------------------------ what is cold

    def cold(self, keys: Iterable[str]) -> list[bytes]:
        """Where the current values of these keys lie that are not in memory."""
        places = []
        for key in keys:
            record = self._records.live.get(key)
            if record is not None and isinstance(record.lattice, Cold) and key not in self.unreadable:
                places.append(version_place(key, record.seq))
        return places

    def cold_versions(self, key: str, versions: Iterable[Stored]) -> list[bytes]:
        """Where those of these versions of a key lie that are not in memory."""
        if key in self.unreadable:
            return []
        return [version_place(key, each.seq) for each in versions if isinstance(each.lattice, Cold)]

    def use(self, keys: Iterable[str]) -> None:
        """These keys are used; that is noted of those whose values could leave memory, or have."""
        limit = self._bytes_max
        if limit is not None and self._records.warm_bytes > tiers.NOTED_FROM_SHARE * limit:
            for key in keys:
                self._used.pop(key, None)
                if self._is_large(key):
                    self._used[key] = None

    def _is_large(self, key: str) -> bool:
        record = self._records.live.get(key)
        return record is not None and record.nbytes >= self._cold_bytes_min

    def loaded(self, event: Loaded) -> None:
        """Values that were cold are here, or cannot be had."""
        for place, found in event.found.items():
            key, seq = key_of(place), seq_of(place)
            for version in self._records.versions(key):
                if version.seq != seq or not isinstance(version.lattice, Cold):
                    continue
                if isinstance(found, Stored) and found.lattice is not None:
                    self._records.swap(key, version, found.lattice)
                else:
                    self._lose(key, version, found or f"the value of key {key!r} is not on disk")
            self._weigh(key)

    def _lose(self, key: str, version: Stored, why: str) -> None:
        """A value cannot be had: an earlier version takes its place, if there is one."""
        self._damaged.setdefault(key, []).append(version_place(key, version.seq))
        if not self._records.fall_back(key, version):
            self.unreadable[key] = why

    # ------------------------------------------------------------ memory

    def shrink(self, beyond: bool = False, stays: bool = False) -> list[Persist]:
        """Let values leave memory if there are too many; without room, the latest change is undone, unless it
        ``stays``."""
        latest, self._latest = self._latest, None
        if latest is None:
            return self._let_leave((), beyond)
        effects = self._let_leave(() if stays else (latest,), beyond)
        return [*self._cleared(latest, spare=stays or not effects), *effects]

    def _let_leave(self, undo: tuple[Change, ...], beyond: bool) -> list[Persist]:
        wanted = tiers.excess(self._records.warm_bytes, self._bytes_max)
        if not wanted:
            return []
        effects: list[Persist] = []
        before = self._records.warm_bytes
        looked_at: list[str] = []
        for key, version in self._earlier(looked_at):
            if before - self._records.warm_bytes >= wanted:
                break
            effects += self._demote(key, version, undo, beyond)
        left = wanted - (before - self._records.warm_bytes)
        for key in tiers.coldest(self._current(), self._used, left):
            effects += self._demote(key, self._records.live[key], undo, beyond)
            looked_at.append(key)
        for key in self._used:  # they go to the back, or a use would count only until the next step
            if self._heavy.pop(key, 0) is None:
                self._heavy[key] = None
        self._used.clear()
        for key in looked_at:
            self._weigh(key)
        return effects

    def _is_heavy(self, version: Stored) -> bool:
        """Whether its value is in memory, and worth a place on disk alone."""
        return version.nbytes >= self._cold_bytes_min and type(version.lattice) is not Cold

    def _weigh(self, key: str) -> None:
        record, past = self._records.live.get(key), self._records.past
        if record is not None and not past.is_packed(key) and any(map(self._is_heavy, past.get(key, ()))):
            self._heavy[key] = self._older[key] = None
            return
        self._older.pop(key, None)
        if record is not None and self._is_heavy(record):
            self._heavy[key] = None
        else:
            self._heavy.pop(key, None)
            if not self._is_large(key):
                self._used.pop(key, None)

    def _earlier(self, looked_at: list[str]) -> Iterator[tuple[str, Stored]]:
        past = self._records.past
        for key in self._older:
            looked_at.append(key)
            for version in list(past.get(key, ())):
                if self._is_heavy(version) and self._may_leave(key, version):
                    yield key, version

    def _current(self) -> Iterator[tuple[str, int]]:
        live = self._records.live
        for key in self._heavy:
            record = live[key]
            if self._is_heavy(record) and (not self._full or self._may_leave(key, record)):
                yield key, record.nbytes

    def _may_leave(self, key: str, version: Stored) -> bool:
        return not self._full or version_place(key, version.seq) in self._written

    def _demote(self, key: str, version: Stored, undo: tuple[Change, ...], beyond: bool) -> list[Persist]:
        lattice = version.lattice
        assert lattice is not None
        assert not isinstance(lattice, Cold)
        self._records.swap(key, version, Cold(type_of(lattice)))
        place = version_place(key, version.seq)
        if self._durable or place in self._written:
            return []
        self._written[place] = None
        return [Persist(place, version, True, (*undo, _Demotion(key, version)), beyond, not undo)]


def _beside(change: Change, sync: bool, beyond: bool) -> list[Persist]:
    """Write the earlier versions that have come from another store."""
    key = change.key
    return [Persist(version_place(key, each.seq), each, sync, (change,), beyond) for each in change.beside]


def _growth(change: Change, part: AnyLattice | None) -> Growth | None:
    """How a value came about, if that is worth writing in its place."""
    if part is None or change.before is None or not stands_for(part, change):
        return None
    return Growth(version_place(change.key, change.before.seq), part)
