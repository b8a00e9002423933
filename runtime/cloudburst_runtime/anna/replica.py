"""One replica of the store: it takes puts, reads and deletions, and answers.

Law: everything that changes the store goes through `ReplicaCore`; this file does not know what a value
means, only that it merges. It knows nothing of other replicas. What it keeps is in `records`, who watches
a key or waits for it in `watches`.

An entry is the pair (generation, lattice), ordered lexicographically, and so a lattice again: a deletion
begins a new generation, in which the key is empty. A put names the generation that its writer knows of;
one that is too old is not merged but answered with the newer generation, so a late write never revives
a deleted key. Deleted keys are remembered, by the only store up to a bound; past it, the newest generation
that was dropped stands for all keys that are unknown.

Who reads with ``watch`` is pushed each later change. Updates are numbered per peer and *epoch*, and each
answer says how many have been sent: so a cache finds out what it has missed, and begins a new epoch.
"""

from __future__ import annotations

import heapq
import math
from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, TypeAlias

from cloudburst_runtime.anna import meetings
from cloudburst_runtime.anna.deltas import Deltas, goes_on, stands_for
from cloudburst_runtime.anna.entrusted import Entrusted
from cloudburst_runtime.anna.keeper import Keeper
from cloudburst_runtime.anna.own import MERGEABLE, addition_of
from cloudburst_runtime.anna.past import Origin
from cloudburst_runtime.anna.records import Records
from cloudburst_runtime.anna.results import is_shown
from cloudburst_runtime.anna.stored import Change, Cold, Stored, changes_in, compact, type_of
from cloudburst_runtime.anna.watches import PARKED_MAX, Watches
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import (
    Load,
    Loaded,
    PeerLost,
    Persist,
    Received,
    Send,
    TakeLeft,
    Unwritten,
    Withdraw,
)
from cloudburst_runtime.errors import InvalidName, LatticeMismatch, check_name
from cloudburst_runtime.ids import NODE, Micros, Millis, PeerName
from cloudburst_runtime.lattices import LWW, AnyLattice, below, join
from cloudburst_runtime.lattices.wrap import bounded, brought, is_lost, placed
from cloudburst_runtime.messages import (
    TAKEN,
    Delete,
    Earlier,
    Entry,
    Failed,
    Failure,
    Forget,
    Get,
    GetReply,
    GetVersion,
    History,
    HistoryReply,
    Keys,
    KeysReply,
    Message,
    Met,
    Put,
    PutReply,
    Resync,
    Unwatch,
    VersionReply,
)
from cloudburst_runtime.shared import LOST
from cloudburst_runtime.values import Value
from cloudburst_runtime.vectors import Vector

if TYPE_CHECKING:
    from cloudburst_runtime.anna.recovery import Recovered

REQUESTS = (Put, Get, Delete, Keys, Unwatch, Resync, Forget, History, GetVersion)
"""The messages that are for a replica."""

DELETES_KEPT_MAX = 4096
"""Deletes per peer that are remembered by request, so that a repetition does not delete again."""

MOVED_BYTES_MIN = 1 << 19
"""What is smaller is not moved to shared memory for a reader: it is sent sooner."""

STAMP_MAX = 2**63 - 1

Event: TypeAlias = Received | PeerLost | Loaded | Unwritten
Effect: TypeAlias = Send | Persist | Load | Withdraw | TakeLeft


class ReplicaCore:
    """The store replica as a core: requests in, answers and updates out.

    Parameters
    ----------
    config
        For the limits, and whether what changes is written to disk.
    name
        Under which its changes count in versions and floors.
    found
        What is on disk already.

    Attributes
    ----------
    entrusted
        What writers need not wait for; None: they always do. Whoever can carry out `Withdraw` and
        `TakeLeft` may set it, if neither a disk nor other stores are to have a write first.
    share
        Gives a large value that has come from a disk or another host in shared memory, if there is room. That
        changes where it lies, not what is decided.

    Examples
    --------
    >>> from cloudburst_runtime.lattices import Max
    >>> replica = ReplicaCore(Config())
    >>> _ = replica.handle(Received("c1", Put(1, "k", Max(7))), 0.0)
    >>> [effect] = replica.handle(Received("c2", Get(1, ["k"])), 0.0)
    >>> effect.message.entries[0].lattice
    Max(value=7)
    """

    def __init__(self, config: Config, name: PeerName = NODE, found: Recovered | None = None) -> None:
        self.name = name
        self._siblings_max = config.siblings_max
        self._history_max = config.history_max
        self.records = Records(config, name)
        self.keeper = Keeper(self.records, config)
        self.watches = Watches()
        self.deltas: Deltas | None = None  # there are other stores to tell
        self.entrusted: Entrusted | None = None
        self.share: Callable[[Value], Value | None] = lambda value: None
        self._warm_bytes_max = math.inf if config.memory_bytes_max is None else config.memory_bytes_max
        if found is not None:
            self.keeper.recover(found)
        self._handlers: dict[type, Callable[[PeerName, Any], list[Effect]]] = {
            Put: self._put,
            Get: self._get,
            Delete: self._delete,
            Keys: self._keys,
            Unwatch: self._unwatch,
            Resync: self._resync,
            Forget: self._forget,
            History: self._history,
            GetVersion: self._get_version,
        }

    def start(self, now: Millis) -> list[Effect]:
        """Say on disk whose store this is, if it is kept there."""
        return list(self.keeper.begin())

    def handle(self, event: Event, now: Millis) -> list[Effect]:
        """Take one event; return what is to be sent and written, in order."""
        if type(event) is Received:
            return self._received(event)
        if isinstance(event, PeerLost):
            self.watches.lose(event.peer)
            if self.entrusted is not None:
                self.entrusted.lose(event.peer)
        elif isinstance(event, Loaded):
            self.keeper.loaded(event)
        else:
            return self._unwritten(event)
        return []

    def _received(self, event: Received, amid: bool = False) -> list[Effect]:
        """``amid``: of another message, for which all must stay in memory that is there."""
        message: Message = event.message
        handler = self._handlers.get(type(message))
        if handler is None:
            return []
        left = message if type(message) is Put and message.left else None
        if self.entrusted is not None:
            if self.entrusted.writers and (writers := self.entrusted.disturbed(event.peer, message)):
                return self._withdraw(writers, event)
            if left is None and not self._is_like_left(message) and self.entrusted.noted(message):
                return [TakeLeft(event)]
        if left is not None and left.left < 0 and not self._begins(event.peer, left):
            return []
        if self.records.cold:
            places = self._needed(message)
            if places:
                return [Load(places, event)]
        if left is not None:
            return self._take_left(event.peer, left)
        effects = handler(event.peer, message)
        if self.records.results.too_many:
            if self.deltas is not None:  # other stores are to be told: `StoreCore` goes on, in the same order
                return effects
            effects += self.expire()
        if self.records.warm_bytes > self._warm_bytes_max and not amid:
            effects += self.keeper.shrink()
        return effects

    def _is_like_left(self, message: Message) -> bool:
        if type(message) is not Put or self.entrusted is None or message.key not in self.records.live:
            return False
        return self.entrusted.is_like_left(message)

    def _begins(self, peer: PeerName, put: Put) -> bool:
        """Whether a value counts that was left where there was no mark; then it is as all that was left."""
        if self.entrusted is not None and self.entrusted.is_late(peer, put.generation):
            return False
        put.left = -put.left
        put.generation = self.records.generation(put.key)  # others may have been deleted, and forgotten
        return True

    def _take_left(self, peer: PeerName, put: Put) -> list[Effect]:
        """A write that its writer does not wait for: it stays, though there may be no room for others."""
        self.watches.unwatch(peer, Unwatch([put.key], put.req))
        effects = self._put(peer, put)[:-1]  # without the answer
        if self.records.warm_bytes > self._warm_bytes_max:
            effects += self.keeper.shrink(stays=True)
            if self.entrusted is not None and self.entrusted.is_joint(put.key):
                effects += self._withdraw({peer: None})  # each further one may be read from disk and written
        return effects

    def call_in(self, event: Received) -> list[Effect]:
        """Entrust nobody from now on; what is to be done before ``event`` is taken: nothing, or it comes
        again."""
        if self.entrusted is None:
            return []
        writers = list(self.entrusted.writers)
        self.entrusted.writers.clear()  # the shell looks there, too
        self.entrusted = None
        return [Withdraw(writer, event if writer is writers[-1] else None) for writer in writers]

    def _end_trust(self) -> list[Effect]:
        """Withdraw all that was entrusted: whoever writes next may have to be refused."""
        return [] if self.entrusted is None else self._withdraw(dict.fromkeys(self.entrusted.writers))

    def _needed(self, message: Message) -> list[bytes]:
        """Where the values lie that a request looks at and that are not in memory."""
        if isinstance(message, GetVersion):
            version = self.records.asked(message)
            return [] if version is None else self.keeper.cold_versions(message.key, [version])
        return self.keeper.cold(self._read(message))

    def _read(self, message: Message) -> list[str]:
        """The keys whose values a request looks at: no head, nor what a later write replaces."""
        if isinstance(message, Get):
            heads = set(message.heads)
            keys = [key for key in message.keys if key not in heads]
            self.keeper.use(keys)
            return keys
        if not isinstance(message, Put):
            return []
        record = self.records.live.get(message.key)
        replaced = record is not None and self._replaces(message, record)
        return [] if replaced else [message.key]

    def _unwritten(self, event: Unwritten) -> list[Effect]:
        """It did not happen, and who asked for it learns why."""
        self.keeper.take_back(event)
        for change in changes_in(event.persists):
            if change.record.lattice is None:  # a repetition is to delete after all
                self.watches.forget_deletion(change.record.writer, change.record.generation)
        asked = event.event
        if not isinstance(asked, Received) or (type(asked.message) is Put and asked.message.left):
            return self._end_trust()
        req = getattr(asked.message, "req", None)
        return [] if req is None else [Send(asked.peer, Failed(req, event.failure))]

    @property
    def seq(self) -> int:
        """How many changes there have been."""
        return self.records.seq

    @property
    def nbytes(self) -> int:
        """About how many bytes keys and values have."""
        return self.records.nbytes

    @property
    def key_count(self) -> int:
        """How many keys exist."""
        return len(self.records.live)

    def entry(self, key: str, plain: bool = False) -> Entry | None:
        """What is kept under a key; ``plain``: the value itself, not where it lies in shared memory."""
        return self.records.entry(self.records.find(key), plain)

    def holders(self, key: str) -> list[PeerName]:
        """The peers that cache ``key`` and are kept informed of it."""
        return self.watches.readers(key)

    # ------------------------------------------------------------ writes

    def _put(self, peer: PeerName, put: Put) -> list[Effect]:
        key, theirs = put.key, put.lattice
        record = self.records.live.get(key)
        known = self.records.generation(key) if record is None else record.generation
        if put.once and self.records.find(key) is not None:
            return [Send(peer, Failed(put.req, Failure(TAKEN, f"there is a key {key!r}, or was one")))]
        if put.generation < known:
            deleted = key in self.records.deleted
            return [*self.keeper.secured(key), self._acknowledge(peer, put.req, known, deleted=deleted)]
        if put.made and self.records.is_deleted_after(key, put.made, put.generation):
            return [*self.keeper.secured(key), self._acknowledge(peer, put.req, put.generation)]
        if is_lost(theirs):
            text = f"the store cannot reach the shared memory in which the value for key {key!r} lies"
            return [Send(peer, Failed(put.req, Failure(LOST, text)))]
        mine = None if record is None else record.lattice
        met: Sequence[Met] = ()
        part: AnyLattice | None = None
        try:
            if mine is None or put.generation > known:
                self._check(key, put.generation)
                merged = theirs
            elif type(mine) is type(theirs) is LWW and theirs.stamp > mine.stamp:  # as of `join`
                merged = part = theirs
            elif isinstance(mine, Cold):  # a later write replaces it, or it cannot be read
                merged = theirs
            elif below(theirs, mine):
                effects = self._came_late(key, theirs, put.sync)
                if type(theirs) is LWW:  # it is lost: its writer does not know what the key has
                    return [*effects, self._acknowledge(peer, put.req, known)]
                return self._conclude(peer, put, mine, False, effects)
            else:
                whole = join(mine, theirs, key)
                merged = bounded(whole, self._siblings_max)
                part = brought(theirs, whole, merged)
            if record is not None and put.generation == known and record.writer != peer:
                met = self._met(record, put, peer)
            merged = compact(merged)
            change = self.records.keep(key, put.generation, merged, put.stamp, peer, put.deps, met, put.left)
            effects = self._changed(change, put.sync, record is None, part)
            if self.deltas is not None:
                self.deltas.note(change, part if goes_on(change) else None)
        except (LatticeMismatch, InvalidName, RecursionError) as error:
            return [_failed(peer, put.req, error)]
        if record is not None and not self._is_like_left(put):
            return self._conclude(peer, put, merged, record.writer == peer, effects)
        begins = 0 if self.entrusted is None or put.left else self.entrusted.welcome(peer)
        return [*effects, self._acknowledge(peer, put.req, put.generation, begins=begins)]

    def _conclude(
        self, peer: PeerName, put: Put, lattice: AnyLattice, again: bool, effects: list[Effect]
    ) -> list[Effect]:
        """Acknowledge a put of a key that has this now, and entrust its writer with it if that may be."""
        may_be = self.entrusted is not None and not put.left and not self.watches.is_read(put.key, peer)
        entrusted, jointly = self._entrust(peer, put, lattice, again, effects) if may_be else (0, False)
        return [*effects, self._acknowledge(peer, put.req, put.generation, entrusted, jointly=jointly)]

    def _entrust(
        self, peer: PeerName, put: Put, lattice: AnyLattice, again: bool, effects: list[Effect]
    ) -> tuple[int, bool]:
        """Who has written a key ``again`` may have it to himself; who adds to one that he does not hold may
        go on with that, while all is in memory. Returns what he is told, and whether it is jointly."""
        trust, key = self.entrusted, put.key
        assert trust is not None
        if type(lattice) in MERGEABLE and (trust.is_sole(key) or (again and not trust.is_joint(key))):
            effects += self._withdraw({peer: None} if trust.is_full(peer) else {})
            return trust.entrust(key, peer), False
        if self.records.cold or self.watches.is_watched(key) or (addition := addition_of(lattice)) is None:
            return 0, False
        was_his = trust.is_sole(key)  # he has deleted it, and begun a map there
        effects += self._withdraw({peer: None} if was_his or trust.is_full(peer) else {})
        return trust.entrust_jointly(put, addition, peer), True

    def _withdraw(
        self, writers: Mapping[PeerName, list[str] | None], then: Received | None = None
    ) -> list[Effect]:
        """Take keys from these, or with None everything; ``then`` comes again after what they have left."""
        assert self.entrusted is not None
        return [
            Withdraw(writer, then if nth == len(writers) else None, self.entrusted.withdraw(writer, keys))
            for nth, (writer, keys) in enumerate(writers.items(), 1)
        ]

    def _met(self, record: Stored, put: Put, peer: PeerName) -> Sequence[Met]:
        """The write itself, if its writer had surely not seen the version of another that it comes upon."""
        if not self.records.unseen(record, put.seen):
            return ()
        return () if isinstance(record.lattice, meetings.KEEP_BOTH) else meetings.over(put, peer)

    def _came_late(self, key: str, theirs: AnyLattice, sync: bool) -> list[Effect]:
        """A write that changes nothing, for what is there includes it, or is later."""
        if type(theirs) is LWW and type(self.records.live[key].lattice) is LWW:
            met = meetings.late(theirs, self.records.versions(key), self._history_max)
            if met is not None:
                return [*self.keeper.changed(self.records.note(key, met), sync)]
        return [*self.keeper.secured(key)] if sync else []

    def _delete(self, peer: PeerName, delete: Delete) -> list[Effect]:
        state = self.watches.peer(peer)
        done = state.deleted.get(delete.req)
        if done is not None:
            return [*self.keeper.secured(delete.key, beyond=True), self._acknowledge(peer, delete.req, done)]
        known = self.records.generation(delete.key)
        if delete.generation < known and not self.records.deletions.alone:  # it must not end a later put
            return [
                *self.keeper.secured(delete.key, beyond=True),
                self._acknowledge(peer, delete.req, known, outdated=True),
            ]
        try:
            self._check(delete.key, delete.stamp)
        except InvalidName as error:
            return [_failed(peer, delete.req, error)]
        generation = self.records.next_generation(delete.key, delete.stamp, delete.stride)
        state.deleted[delete.req] = generation
        if len(state.deleted) > DELETES_KEPT_MAX:
            state.deleted.popitem(last=False)
        makes_room = delete.key in self.records.live  # no limit refuses that, though its record splits a page
        effects = self._end(delete.key, generation, delete.stamp, peer, True, delete.deps, makes_room)
        effects.append(self._acknowledge(peer, delete.req, generation))
        return effects

    def _end(
        self,
        key: str,
        generation: Micros,
        stamp: Micros,
        writer: PeerName,
        sync: bool,
        deps: Vector,
        beyond: bool = False,
    ) -> list[Effect]:
        """Begin a generation in which the key is empty."""
        change = self.records.keep(key, generation, None, stamp, writer, deps)
        effects = self._changed(change, sync, False, beyond=beyond)
        if self.deltas is not None:
            self.deltas.note(change, None)
        return effects

    def expire(self, ended: Callable[[str], object] = lambda key: None) -> list[Effect]:
        """Delete the oldest results while there are too many; ``ended`` is told of each."""
        effects: list[Effect] = []
        results = self.records.results
        while results.too_many:
            key = results.oldest()
            record = self.records.live[key]
            effects += self._end(key, record.generation + 1, record.stamp, self.name, False, {})
            ended(key)
        return effects

    def absorb(
        self, key: str, entry: Entry, origin: Origin | None = None, full: Vector | None = None
    ) -> list[Effect]:
        """Merge what another store has of the key, as of `Records.absorb`; `make_room` is to follow."""
        if self.records.cold and self.keeper.cold([key]):
            assert self.records.is_replaced(key, entry), "a value is merged that was not loaded"
        new = entry.lattice is not None and key not in self.records.live
        change = self.records.absorb(key, entry, origin, full)
        if change is None:
            return []
        new = new and key in self.records.live
        part = entry.lattice if entry.generation == change.record.generation else None  # or it was deleted
        return self._changed(change, True, new, part, beyond=True)

    def lay(self, key: str, versions: list[Earlier]) -> list[Effect]:
        """Merge the earlier versions that another store has of the key: nobody need be told."""
        change = None if key in self.keeper.unreadable else self.records.lay(key, versions)
        if change is None:
            return []
        effects: list[Effect] = [*self.keeper.secured(key)]  # if that is taken back, the one before must stay
        return [*effects, *self.keeper.changed(change, True, beyond=True)]

    def make_room(self) -> list[Persist]:
        """Let values leave memory once all of another store's message is merged: until then, what was loaded
        for it must stay."""
        return self.keeper.shrink(beyond=True)

    def discard(self, key: str) -> list[Effect]:
        """Keep nothing of the key: other stores do."""
        return list(self.keeper.dropped(self.records.discard(key)))

    def _changed(
        self, change: Change, sync: bool, new: bool, part: AnyLattice | None = None, beyond: bool = False
    ) -> list[Effect]:
        """Write a change, tell who watches the key, answer who waits for it; ``part``: what it brought."""
        key = change.key
        effects: list[Effect] = [*self.keeper.changed(change, sync, beyond, part)]
        if self.watches.is_watched(key):
            effects += self._publish(key, *self._news(change, part))
        if new:
            for peer, get in self.watches.awaken(key, self._lacks):
                effects += self._received(Received(peer, get), amid=True)
        return effects

    @staticmethod
    def _replaces(put: Put, record: Stored) -> bool:
        """Whether a put makes the value before it useless, whatever that is."""
        if put.generation != record.generation:
            return True
        later = type(put.lattice) is LWW and put.lattice.stamp > record.stamp
        return later and isinstance(record.lattice, Cold) and record.lattice.name == LWW.name

    def _news(self, change: Change, part: AnyLattice | None) -> tuple[Entry, Vector]:
        """What a cache that has the version before is told, and that version; nothing stands for any."""
        record, before = change.record, change.before
        if part is None or before is None or not stands_for(part, change):
            entry = self.records.entry(record)
            assert entry is not None
            return entry, {}
        version = self.records.version
        return Entry(record.generation, part, version(record), record.deps or {}), version(before)

    def _publish(self, key: str, entry: Entry, base: Vector) -> Sequence[Effect]:
        return self.watches.publish(key, self.records.seq, entry, base)

    @staticmethod
    def _check(key: str, stamp: Micros) -> None:
        check_name(key, "key")
        if not 0 <= stamp < STAMP_MAX:
            raise InvalidName(f"key {key!r}: the stamp {stamp} is no time")

    def _acknowledge(
        self,
        peer: PeerName,
        req: int,
        generation: Micros,
        entrusted: int = 0,
        begins: int = 0,
        deleted: bool = False,
        outdated: bool = False,
        jointly: bool = False,
    ) -> Send:
        seq, state = self.records.seq, self.watches.peers.get(peer)
        pushed, epoch = (0, 0) if state is None else (state.pushed, state.epoch)
        told = (entrusted, begins, deleted, None, outdated, jointly)
        return Send(peer, PutReply(req, generation, seq, pushed, epoch, *told))

    # ------------------------------------------------------------ reads

    def _get(self, peer: PeerName, get: Get) -> list[Effect]:
        records = self.records
        if get.wait:
            for index, key in enumerate(get.keys):
                if self._lacks(key):
                    return self._park(peer, get, index)
        if self.keeper.unreadable:
            for key in get.keys:
                if key in self.keeper.unreadable:
                    failure = Failure("StorageError", self.keeper.unreadable[key])
                    return [Send(peer, Failed(get.req, failure))]
        heads = set(get.heads)
        if not get.plain:
            self._share(get.keys)
        entries = [records.head(key) if key in heads else self.entry(key, get.plain) for key in get.keys]
        if get.watch:
            self.watches.add(peer, get)
        state = self.watches.peers.get(peer)
        if state is None:
            return [Send(peer, GetReply(get.req, entries, records.seq))]
        return [Send(peer, GetReply(get.req, entries, records.seq, state.pushed, state.epoch))]

    def _share(self, keys: list[str]) -> None:
        """Else each reader would be sent a copy, again and again if its cache has no room for that."""
        for key in keys:
            record = self.records.live.get(key)
            if record is None or record.nbytes < MOVED_BYTES_MIN or isinstance(record.lattice, Cold):
                continue
            assert record.lattice is not None
            if (lattice := placed(record.lattice, self.share)) is not record.lattice:
                self.records.swap(key, record, lattice)

    def _lacks(self, key: str) -> bool:
        """Whether a read that waits for a key is to go on waiting."""
        return key not in self.records.live and key not in self.keeper.unreadable

    def _park(self, peer: PeerName, get: Get, index: int) -> list[Effect]:
        if self.watches.park(peer, get, index):
            return []
        text = (
            f"{PARKED_MAX} reads of {peer} wait for keys that do not exist, for all its clients; no more may"
        )
        return [Send(peer, Failed(get.req, Failure("NoResources", text)))]

    def _keys(self, peer: PeerName, keys: Keys) -> list[Effect]:
        live = self.records.live
        prefix = keys.prefix
        found = self.records.prefixes.under(prefix) if prefix else live
        if keys.limit:
            names = heapq.nsmallest(keys.limit, [key for key in found if is_shown(key, prefix)])
        else:  # to sort would keep all others waiting many times as long
            names = list(found) if keys.bare else sorted(found)
        if keys.bare:
            return [Send(peer, KeysReply(keys.req, names, [], [], [], [], []))]
        kinds = [type_of(lattice) for key in names if (lattice := live[key].lattice) is not None]
        nobody: list[PeerName] = []  # one for all: else the garbage collector looks at as many
        readers = [self.holders(key) or nobody for key in names]
        sizes = [live[key].nbytes for key in names]
        versions = [1 + self.records.past.length_of(key) for key in names]
        return [Send(peer, KeysReply(keys.req, names, kinds, sizes, readers, versions, [1] * len(names)))]

    def _history(self, peer: PeerName, history: History) -> list[Effect]:
        versions = [self.records.describe(version) for version in self.records.versions(history.key)]
        return [Send(peer, HistoryReply(history.req, versions, self.records.known(history.key)))]

    def _get_version(self, peer: PeerName, get: GetVersion) -> list[Effect]:
        version = self.records.asked(get)
        if version is not None and get.key in self.keeper.unreadable:
            return [Send(peer, Failed(get.req, Failure("StorageError", self.keeper.unreadable[get.key])))]
        entry = None if version is None else self.records.entry(version, True)
        return [Send(peer, VersionReply(get.req, entry, self.records.known(get.key)))]

    # ------------------------------------------------------------ watches

    def _unwatch(self, peer: PeerName, unwatch: Unwatch) -> list[Effect]:
        self.watches.unwatch(peer, unwatch)
        return []

    def _resync(self, peer: PeerName, resync: Resync) -> list[Effect]:
        self.watches.resync(peer, resync)
        return []

    def _forget(self, peer: PeerName, forget: Forget) -> list[Effect]:
        self.watches.unpark(peer, forget.req)
        return []


def _failed(peer: PeerName, req: int, error: Exception) -> Send:
    if isinstance(error, RecursionError):
        return Send(peer, Failed(req, Failure("SerializationError", "the value is nested too deeply")))
    return Send(peer, Failed(req, Failure(type(error).__name__, str(error))))
