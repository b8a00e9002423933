"""The journal: what cores persist is on disk before anything that depends on it is sent.

Law: *all persistence of a batch precedes its sends.* A core says `Persist` among its effects and need not
know when that happens; the journal takes a batch of events, gathers what is to be written, writes it in one
transaction (*group commit*), and gives out the effects only then. What need not be waited for is written
with the next batch that is, or after `flush_ms`; sooner if it is more than `STAGED_BYTES_MAX`.

If the transaction cannot be written, each event's part is tried by itself. Where that fails too, what the
event was to send is dropped, as if the network had lost it, and the core hears `Unwritten`: it takes the
change back and refuses the request. Later events of the batch that have seen the change fall with it
(`fallout`). What was answered already, since nobody waited, is *refused*: it is kept and tried again, and
until the disk has it, every put waits, so that who writes hears of a full disk. Puts also wait
while the disk has more than it is to have (`Storage.is_overdrawn`).
A read that lets values leave memory is answered also if there is no room for them: they stay. Nor does
anything fail for a spare removal, which needs room too on a disk that is quite full: that is `litter`.

A `Journal` wraps a core and is one. What it asks of the disk is `Storage`, real or simulated; without one, it
makes one when it is first needed (for values that do not fit into memory).
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from math import inf
from typing import Any

import msgspec
from msgspec.structs import replace

from cloudburst_runtime.anna.durable import Damaged, key_of
from cloudburst_runtime.anna.fallout import REPEATABLE, Fallout, request_of
from cloudburst_runtime.anna.litter import Litter
from cloudburst_runtime.anna.logs import Growth, Leeway, Logs, Storage, read
from cloudburst_runtime.anna.stored import Stored
from cloudburst_runtime.effects import (
    Core,
    Load,
    Loaded,
    PeerLost,
    Persist,
    Received,
    Record,
    Send,
    SetTimer,
    Timer,
    Unwritten,
)
from cloudburst_runtime.errors import StorageError
from cloudburst_runtime.ids import Millis
from cloudburst_runtime.lattices import lub
from cloudburst_runtime.messages import Failure

TIMER = "journal:flush"
RETRY_FLUSHES = 10
"""What was refused is tried again after so many times ``flush_ms``."""
STAGED_BYTES_MAX = 32 << 20
"""So much may wait for ``flush_ms``, besides the latest batch: nobody is served while it is written, and it
is in memory three times then. What was overwritten meanwhile is never written, and does not count; of a
large value that has grown, the join of the parts does."""
LOADS_MAX = 10
"""How often one event may ask to load: what it needs is there after the first time."""

_JOURNALED = frozenset((Persist, Load))


class _Group(Record, frozen=True):
    """What one event has led to."""

    event: Any
    effects: list[Any]
    persists: list[Persist]


class _Verdict(msgspec.Struct, frozen=True):
    """What is left of a group whose batch could not be written, what the core is to hear, and its event if
    that is to be taken ``again``."""

    effects: list[Any]
    unwritten: Unwritten | None
    again: Received | None


class Journal:
    """A core whose effects wait for the disk.

    Parameters
    ----------
    core
        What decides.
    storage
        Where to write.
    open_storage
        Makes a storage when there is none and one is needed.
    flush_ms
        How long something that is not waited for may not be on disk.
    logs
        Those that were found in the storage.

    Examples
    --------
    >>> from cloudburst_runtime.anna.replica import ReplicaCore
    >>> from cloudburst_runtime.config import Config
    >>> from cloudburst_runtime.effects import Received
    >>> from cloudburst_runtime.lattices import Max
    >>> from cloudburst_runtime.messages import Put
    >>> class Disk(dict):
    ...     read, close, is_overdrawn = dict.get, dict.clear, False
    ...     def write(self, changes, leeway):
    ...         self.update(changes)
    >>> disk = Disk()
    >>> journal = Journal(ReplicaCore(Config(state_dir="somewhere")), disk)
    >>> [acknowledgement] = journal.handle(Received("c1", Put(1, "k", Max(7))), 0.0)
    >>> len(disk)
    1
    """

    def __init__(
        self,
        core: Core,
        storage: Storage | None = None,
        open_storage: Callable[[], Storage] | None = None,
        flush_ms: Millis = 100.0,
        logs: Logs | None = None,
    ) -> None:
        self.core = core
        self.storage = storage
        self.unwritten = 0
        """How often something could not be written."""
        self._open_storage = open_storage
        self._flush_ms = flush_ms
        self._batch: dict[bytes, Any] = {}  # what the events at hand persist, the newest of each place
        self._staged: dict[bytes, Any] = {}  # what earlier ones did, and is not on disk yet
        self._staged_bytes = 0
        self._logs = Logs() if logs is None else logs
        self._grown: dict[bytes, Growth] = {}  # how some of both came about
        self._rooms: dict[bytes, float] = {}  # how much more these may grow before they count whole
        self._refused: dict[bytes, Any] = {}  # what was acknowledged, and then could not be written
        self._litter = Litter()
        self._armed = False

    def start(self, now: Millis) -> list[Any]:
        """Bring the core to life."""
        return self._settle([self._group(None, self.core.start(now), now)], now)

    def handle(self, event: Any, now: Millis) -> list[Any]:
        """Take one event; return what is to be done once what it persists is on disk."""
        if self._staged or self._refused or (type(event) is Timer and event.key == TIMER):
            return self.handle_all((event,), now)
        effects = self.core.handle(event, now)
        if _JOURNALED.isdisjoint(map(type, effects)):
            return effects
        return self._settle([self._group(event, effects, now)], now)

    def handle_all(self, events: Iterable[Any], now: Millis) -> list[Any]:
        """Take events; return what is to be done, in order, once all that they persist is on disk.

        Several at once only with a ``state_dir``: `fallout` knows nothing of changes that a spill takes back.
        """
        groups: list[_Group] = []
        flush = False
        for event in events:
            if type(event) is Timer and event.key == TIMER:
                flush, self._armed = True, False
            else:
                groups.append(self._group(event, self.core.handle(event, now), now))
        return self._settle(groups, now, flush)

    def flush(self) -> bool:
        """This is the end: write what was acknowledged, with `Leeway.MOST`; whether all is on disk."""
        self._sweep()
        return not self._write_most(_by_key({**self._refused, **self._staged}), Leeway.MOST)

    # ------------------------------------------------------------ before the disk

    def _group(self, event: Any, effects: Sequence[Any], now: Millis) -> _Group:
        group = _Group(event, [], [])
        self._sort(effects, group, now, LOADS_MAX)
        return group

    def _sort(self, effects: Sequence[Any], group: _Group, now: Millis, loads_max: int) -> None:
        """Sort effects into a group; what must be loaded is, and its event taken again, one by one."""
        loads = []
        for effect in effects:
            if type(effect) not in _JOURNALED:
                group.effects.append(effect)
            elif type(effect) is Load:
                loads.append(effect)
            elif effect.again:
                if (unwritten := self._lacking(effect.place)) is not None:
                    group.persists.append(replace(effect, record=unwritten[effect.place]))
                    self._batch[effect.place] = unwritten[effect.place]
            else:
                group.persists.append(effect)
                self._batch[effect.place] = effect.record
                if effect.growth is not None:
                    self._grown[effect.place] = effect.growth
        for load in loads if loads_max else ():
            self._sort(self._loaded(load, now), group, now, loads_max - 1)

    def _loaded(self, load: Load, now: Millis) -> list[Any]:
        found = {place: self._read(place) for place in load.places}
        return [*self.core.handle(Loaded(found), now), *self.core.handle(load.event, now)]

    def _lacking(self, place: bytes) -> dict[bytes, Any] | None:
        """Where the record of a place waits, if the disk does not have it yet."""
        return next((each for each in (self._batch, self._staged, self._refused) if place in each), None)

    def _read(self, place: bytes) -> Any:
        unwritten = self._lacking(place)
        if unwritten is not None:
            return unwritten[place]
        try:
            return read(self._disk(), place)
        except (Damaged, StorageError) as error:
            return f"the value of key {key_of(place)!r} cannot be read from disk: {error}"

    def _disk(self) -> Storage:
        if self.storage is None:
            assert self._open_storage is not None, "nothing to write to"
            self.storage = self._open_storage()
        return self.storage

    # ------------------------------------------------------------ the disk, and after

    def _settle(self, groups: list[_Group], now: Millis, flush: bool = False) -> list[Any]:
        if flush:
            self._sweep()
        if flush and self._refused:
            self._write_most(_by_key(self._refused))
        batch, self._batch = self._batch, {}
        if batch or self._staged:
            persists = [persist for group in groups for persist in group.persists]
            if flush or any(persist.sync for persist in persists) or self._must_wait(persists):
                if self._write({**self._staged, **batch}) is not None:
                    return self._one_by_one(groups, now)
                self._staged.clear()
                self._staged_bytes = 0
                self._grown.clear()
                self._rooms.clear()
            elif batch and self._stage(batch, persists) > STAGED_BYTES_MAX:
                self._armed = True
                groups.append(_Group(None, [SetTimer(TIMER, now)], []))
        if not self._armed and (self._staged or self._refused or self._litter):
            groups.append(self._later(now))
        if len(groups) == 1:
            return groups[0].effects
        return [effect for group in groups for effect in group.effects]

    def _must_wait(self, persists: list[Persist]) -> bool:
        """Whether these bring a value while room is short. Results expire amid any request, also a read."""
        is_short = bool(self._refused) or (self.storage is not None and self.storage.is_overdrawn)
        return is_short and any(_has_value(persist.record) for persist in persists)

    def _stage(self, batch: dict[bytes, Any], persists: list[Persist]) -> int:
        """Let this wait, too; how many bytes are left to write of what has waited before."""
        added = 0
        for place, record in batch.items():
            if place not in self._grown:
                self._staged_bytes -= _nbytes(self._staged.get(place))
                added += _nbytes(record)
        if self._grown:
            added += sum(map(self._grown_bytes, persists))
        self._staged.update(batch)
        self._staged_bytes += added
        return self._staged_bytes - added

    def _grown_bytes(self, persist: Persist) -> int:
        """What is to be written for a version that has grown: what it brought, unless a log has to begin."""
        if persist.growth is None:
            return 0
        upon, nbytes = persist.growth.upon, self._gather(persist.place, persist.growth)
        room = self._rooms.pop(upon, self._logs.room(upon))
        self._rooms[persist.place] = room - nbytes if nbytes <= room else inf
        return nbytes if nbytes <= room else _nbytes(persist.record)

    def _gather(self, place: bytes, growth: Growth) -> int:
        """Join a part with those that wait before it, so that what it overwrites is gone; how many bytes more
        they have."""
        before = self._grown.pop(growth.upon, None)
        if before is None:
            return growth.part.nbytes
        joined = self._grown[place] = Growth(before.upon, lub(before.part, growth.part))
        return joined.part.nbytes - before.part.nbytes

    def _later(self, now: Millis) -> _Group:
        self._armed = True
        soon = self._flush_ms * (RETRY_FLUSHES if self._refused else 1)
        return _Group(None, [SetTimer(TIMER, now + soon)], [])

    def _write(self, changes: dict[bytes, Any], leeway: Leeway = Leeway.NONE) -> Failure | None:
        try:
            self._logs.write(self._disk(), changes, self._grown, leeway)
        except StorageError as error:
            return Failure(type(error).__name__, str(error))
        if self._refused:
            for place in changes:  # what is written of a place is later than what was refused
                self._refused.pop(place, None)
        return None

    def _write_most(self, units: list[dict[bytes, Any]], leeway: Leeway = Leeway.NONE) -> dict[bytes, Any]:
        """Write as many of these as there is room for, each whole or not at all; the others come back."""
        together = {place: record for unit in units for place, record in unit.items()}
        if not together or self._write(together, leeway) is None:
            return {}
        if len(units) == 1:
            return together
        half = len(units) // 2
        return {**self._write_most(units[:half], leeway), **self._write_most(units[half:], leeway)}

    def _one_by_one(self, groups: list[_Group], now: Millis) -> list[Any]:
        """The batch cannot be written: write what can be, in order; the rest is taken back, in reverse."""
        waiting, self._staged, self._staged_bytes = self._staged, {}, 0
        self._refused.update(self._write_most(_by_key(waiting)))
        gone = {group.event.peer for group in groups if type(group.event) is PeerLost}
        fallout = Fallout()
        verdicts = [self._judge(group, fallout) for group in groups]
        self._grown.clear()
        self._rooms.clear()
        again = [each.again for each in verdicts if each.again is not None and each.again.peer not in gone]
        repeated = set(map(request_of, again)) - {None}
        for verdict in reversed(verdicts):
            if verdict.unwritten is not None:
                self.unwritten += 1
                said = self.core.handle(verdict.unwritten, now)
                undecided = repeated if verdict.again else repeated - {request_of(verdict.unwritten.event)}
                verdict.effects.extend(each for each in said if request_of(each) not in undecided)
        effects = [effect for verdict in verdicts for effect in verdict.effects]
        for event in again:
            effects += self.handle(event, now)
        if (self._refused or self._litter) and not self._armed:
            effects += self._later(now).effects
        return effects

    def _judge(self, group: _Group, fallout: Fallout) -> _Verdict:
        """Write what one event persists, unless it rests on a version that is to be taken back."""
        event, effects, persists = group.event, group.effects, self._remove_spares(group.persists)
        again = event if type(event) is Received and type(event.message) in REPEATABLE else None
        failure = fallout.under(event, persists)
        if failure is None and persists:
            leeway = Leeway.ALL if any(persist.beyond for persist in persists) else Leeway.NONE
            failure = self._write({persist.place: persist.record for persist in persists}, leeway)
            again = again if failure is None else None
        if failure is None:
            kept = fallout.sift(event, effects)
            return _Verdict(kept, None, again if len(kept) < len(effects) else None)
        if persists and all(persist.spare for persist in persists):
            return _Verdict(effects, Unwritten(None, persists, failure), None)
        fallout.lose(persists, failure)
        kept = [effect for effect in effects if type(effect) is not Send]
        unsent = tuple(effect for effect in effects if type(effect) is Send)
        return _Verdict(kept, Unwritten(event, persists, failure, unsent), again)

    def _remove_spares(self, persists: list[Persist]) -> list[Persist]:
        """Make the removals that are spare, now or when the disk lets us; return what is left to write."""
        gone = {each.place: None for each in persists if _is_litter(each)}
        if not gone:
            return persists
        for place in gone:
            self._refused.pop(place, None)
        self._litter.add(_by_key(gone))
        self._sweep()
        self.unwritten += bool(self._litter)
        left = (each for each in persists if not _is_litter(each))
        return [replace(each, record=None) if each.place in gone else each for each in left]

    def _sweep(self) -> None:
        self._litter.sweep(lambda removals: self._write(removals) is None)


def _is_litter(persist: Persist) -> bool:
    return persist.spare and persist.record is None


def _has_value(record: Any) -> bool:
    return type(record) is Stored and record.lattice is not None


def _nbytes(record: Any) -> int:
    return record.nbytes if type(record) is Stored else 0


def _by_key(changes: dict[bytes, Any]) -> list[dict[bytes, Any]]:
    """Changes in pieces that belong together: a version may go only if the one after it is there."""
    units: dict[str, dict[bytes, Any]] = {}
    for place, record in changes.items():
        units.setdefault(key_of(place), {})[place] = record
    return list(units.values())
