"""The cache: the one component through which a process reads and writes the store.

Law: an entry in the cache only ever moves forward, in (generation, lattice). The file decides what a read
may show, what must be asked for, and whom to ask. `writes` does all that changes the store, `subscription`
keeps informed what is held; `shelf` keeps the entries, `freshness` knows how far they are informed,
`interest` what a client holds, `unwatched` what it keeps without that, `sources` which store is asked, and
`outbox` what has not been answered.

A key that is *held* misses no update (`subscription`). So a read at ``floor`` may be answered from the cache
once that is synced up to there. Held entries include the known absence of a key.

A cache may be behind a floor for a change of any key. So of a value that is held only the *head* is asked
for, the entry without the value; the updates that it lacked come before the answer. Should it lack something
even then, the whole is asked for, and merged.

A value in shared memory may be *lost* on its way here, because a later one has replaced it: then it is
asked for again, plain, which succeeds whatever happens.

A read or write is an *operation*, numbered by the embedding core and answered by one `Answer`.
"""

from __future__ import annotations

from collections.abc import Callable, Container
from typing import Any

from cloudburst_runtime.anna import capacity
from cloudburst_runtime.anna.interest import Interest
from cloudburst_runtime.anna.outbox import (
    NO_TERMS,
    TIMER,
    Answer,
    Change,
    Effect,
    Outbox,
    Reading,
    Request,
    Terms,
    Writing,
)
from cloudburst_runtime.anna.shelf import EXECUTOR_WEIGHT, LIMITED_WEIGHT, Shelf
from cloudburst_runtime.anna.sources import Sources
from cloudburst_runtime.anna.subscription import Subscription
from cloudburst_runtime.anna.unwatched import Unwatched
from cloudburst_runtime.anna.writes import Writes
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import PeerLost, Received, Send, Timer
from cloudburst_runtime.ids import NODE, HybridClock, Millis, PeerName, is_store
from cloudburst_runtime.lattices import AnyLattice
from cloudburst_runtime.lattices.wrap import counts, is_lost
from cloudburst_runtime.messages import (
    Elsewhere,
    Entry,
    Failed,
    Failure,
    Forget,
    Get,
    GetReply,
    PutReply,
    Ring,
    Update,
)
from cloudburst_runtime.unanswered import at_rest
from cloudburst_runtime.vectors import Vector


class CacheCore:
    """A sub-core of executors, and with ``caching=False`` of clients.

    Parameters
    ----------
    config
        For ``cache_bytes_max``, ``executor_memory_bytes``, ``memory_bytes_max`` and ``resend_ms``.
    name
        The writer's name; no other process may ever write to the same store under it.
    clock
        The process's hybrid clock; it observes the stamps of everything seen here.
    caching
        Whether to hold all that is read, and to answer reads from that. Without, each `read` is a round trip.
    next_req
        The source of request numbers, increasing; shared with the embedding core's other requests.
    is_amid
        As `Unanswered` wants it.

    Attributes
    ----------
    interest
        Without ``caching``: which keys are held all the same, for `peek`; None: none.
    own
        Keys that need not be asked for, nor written by `write`.

    Examples
    --------
    >>> from itertools import count
    >>> from cloudburst_runtime.lattices import Max
    >>> cache = CacheCore(Config(), "e1", HybridClock(0), True, count(1).__next__)
    >>> [put, timer] = cache.write(10, "k", Max(7), 0.0)
    >>> cache.handle(Received("node", PutReply(put.message.req, 0, seq=1)), 1.0)
    [Answer(op=10, result=Entry(generation=0, lattice=Max(value=7), version={}, deps={}))]
    """

    def __init__(
        self,
        config: Config,
        name: PeerName,
        clock: HybridClock,
        caching: bool,
        next_req: Callable[[], int],
        is_amid: Callable[[PeerName], bool] = at_rest,
    ) -> None:
        self.plain = False  # whether to read all values plain: where no shared memory can be reached
        self.sync = config.durability == "disk"  # whether writes that do not say wait for the disk
        self.interest: Interest | None = None
        self.on_reroute: Callable[[], None] = lambda: None  # called when keys have other stores
        self._clock = clock
        self._caching = caching
        self._next_req = next_req
        self._sources = sources = Sources(name)
        self._outbox = outbox = Outbox(config.resend_ms, is_amid)
        within: Callable[[int], int] = config.within_memory_limit if caching else int  # a client has no limit
        weight = 1.0 if not caching else LIMITED_WEIGHT if config.executor_memory_bytes else EXECUTOR_WEIGHT
        self._shelf = shelf = Shelf(within(config.cache_bytes_max), config.memory_bytes_max, weight)
        self._unwatched = Unwatched(config.cache_bytes_max)
        self._waits: dict[int, list[int]] = {}
        """The requests of each read that waits for its keys: there may be thousands, to be cancelled."""
        self._held, self._unread = shelf.entries, shelf.unread
        self.derived = shelf.derived
        self._subscription = Subscription(shelf, sources, outbox, clock, next_req, config.resend_ms)
        each_bytes = within(2 * capacity.BYTES_MAX) // 2  # totals and dots
        self._writes = Writes(name, clock, next_req, shelf, sources, outbox, self._subscription, each_bytes)
        self.own = self._writes.own
        self._handlers: dict[type, Callable[[Any, PeerName, Millis], list[Effect]]] = {
            GetReply: self._got,
            PutReply: self._writes.answered,
            Update: self._updated,
            Failed: self._refused,
            Elsewhere: self._sent_elsewhere,
            Ring: self._told_ring,
        }

    # ------------------------------------------------------------ what the embedding core calls

    @property
    def floor(self) -> Vector:
        """The highest changes that were heard of: the floor for whoever continues from here."""
        return self._sources.floor

    @property
    def has_one_store(self) -> bool:
        """Whether there has never been another store than the node's."""
        return self._sources.are_one

    def store_of(self, key: str) -> PeerName:
        """Which store is asked about a key."""
        return self._sources.store_of(key)

    @property
    def nbytes(self) -> int:
        """About how many bytes are held."""
        return self._shelf.nbytes

    @property
    def outstanding(self) -> int:
        """Requests that were not answered yet."""
        return len(self._outbox.open)

    def holds(self, keys: list[str]) -> bool:
        """Whether any of these keys is held, so that a `peek` is worth it; from any thread."""
        return not self._held.keys().isdisjoint(keys)

    def peek(self, key: str, floor: Vector) -> Entry | None:
        """The entry if it is held and includes all changes up to ``floor``, else None: then `read`.

        The same object comes back until the entry changes. Its lattice is None if the key is known not
        to exist.
        """
        entry, sources = self._held.get(key), self._sources
        if entry is None:
            return None
        if key in self._unread:
            self._unread.pop(key, None)
        is_reached = floor is sources.covered and sources.are_one  # a call more would show in each read
        if floor and not is_reached and not sources.covers(key, floor):
            return None
        try:
            self._held.move_to_end(key)
        except KeyError:  # user code reads without a lock, and another thread has dropped it just now
            return None
        return entry

    def peek_all(self, keys: list[str], floor: Vector) -> list[Entry] | None:
        """The entries of several keys, if `peek` has each of them."""
        held, entries = self._held, []
        try:
            for key in keys:
                entries.append(held[key])
                held.move_to_end(key)
        except KeyError:
            return None
        for key in keys if self._unread else ():
            self._unread.pop(key, None)
        return None if floor and not self._sources.cover_all(keys, floor) else entries

    def read(self, op: int, keys: list[str], floor: Vector, now: Millis, wait: bool = False) -> list[Effect]:
        """Read keys, with all changes up to ``floor``; with ``wait``, once all of them exist."""
        found: dict[str, Entry] = {}
        for key in keys if self._caching else ():
            entry = self.peek(key, floor)
            if entry is not None and not (wait and entry.lattice is None):
                found[key] = entry
        return self._conclude(op, keys, found, floor, wait, now, first=True)

    def write(
        self,
        op: int,
        key: str,
        lattice: AnyLattice,
        now: Millis,
        sync: bool | None = None,
        terms: Terms = NO_TERMS,
    ) -> list[Effect]:
        """Merge a delta (of ``lattices.wrap.delta``) into a key; answered when the store has it.

        ``sync``: when it has it on disk, if it has one; None: as `sync` says for all.
        """
        if sync is None:
            sync = self.sync
        if self._unwatched.entries:
            self._unwatched.drop(key)
        if self.own.missing:
            terms = self.own.terms(lattice, terms)
        if counts(lattice):
            return self._writes.add(op, key, lattice, sync, terms, now)
        return self._writes.put(op, key, lattice, sync, terms, self._clock.last, now)

    def delete(self, op: int, key: str, now: Millis, terms: Terms = NO_TERMS) -> list[Effect]:
        """Delete a key; answered when the store has done so. Of the terms only the dependencies count."""
        self._unwatched.drop(key)
        return self._writes.delete(op, key, terms.deps, now)

    def cancel(self, op: int) -> list[Effect]:
        """Nobody waits for this operation any more. A write that was sent may still take effect."""
        self._writes.cancel(op)
        effects: list[Effect] = []
        for req in self._waits.pop(op, None) or list(self._outbox.open):
            request = self._outbox.open.get(req)
            if request is not None and request.op == op:
                effects += self._abandon(req, request)
        return effects

    def observe(self, key: str, entry: Entry) -> None:
        """An entry was seen, here or on another way: what is written from now on is later."""
        self._subscription.observe(key, entry)

    def fail(self, failure: Failure) -> list[Effect]:
        """Answer every operation with a failure: the store is gone. A write may have taken effect."""
        ops = list(dict.fromkeys(request.op for request in self._outbox.open.values()))
        ops += self._writes.give_up()
        for request in self._outbox.open.values():
            if isinstance(request, Reading):
                self._subscription.end_read(request.message)
        self._outbox.open.clear()
        self._waits.clear()
        return [Answer(op, failure) for op in ops if op is not None]

    def refuse(self, store: PeerName, failure: Failure, now: Millis) -> list[Effect]:
        """Nothing gets to this store for now: what is to go there fails, and is not sent later."""
        effects: list[Effect] = []
        while open_there := [req for req, each in self._outbox.open.items() if each.peer == store]:
            for req in open_there:  # the next addition to a counter follows each
                effects += self._refused(Failed(req, failure), store, now)
        return [effect for effect in effects if type(effect) is not Send or effect.peer != store]

    def handle(self, event: Received | PeerLost | Timer, now: Millis) -> list[Effect]:
        """Take an answer, an update, the timer, or the loss of a store; anything else is ignored."""
        if type(event) is Received:
            handler = self._handlers.get(type(event.message))
            return [] if handler is None else handler(event.message, event.peer, now)
        if isinstance(event, Timer):
            return self._subscription.wake(now) if event.key == TIMER else []
        return self._lose(event.peer, now)

    # ------------------------------------------------------------ reads

    def _conclude(
        self,
        op: int,
        keys: list[str],
        found: dict[str, Entry],
        floor: Vector,
        wait: bool,
        now: Millis,
        lost: bool = False,
        first: bool = False,
    ) -> list[Effect]:
        """Answer, or ask for what is missing; the ``first`` time, for the heads of what is held."""
        if wait:
            self._waits.pop(op, None)
        missing = (
            [key for key in dict.fromkeys(keys) if key not in found] if found or len(keys) > 1 else keys[:]
        )
        if not missing:
            return [Answer(op, [found[key] for key in keys])]
        groups = self._sources.group(missing)
        interest = self.interest if self._sources.are_one else None  # else a client asks each time
        parts: list[Reading] = []
        effects: list[Effect] = []
        for store, some in groups.items():
            fresh = self._sources.freshness(store)
            watch = self._caching or (interest is not None and interest.wants(some))
            if watch and not fresh.announced:
                effects.append(self._subscription.announce(fresh))
            asked = self._sources.asked(floor)
            heads = self._with_values(some) if first and self._held else []
            # Not of several: one that had to be asked for again would be of a later moment than the others.
            if first and len(keys) == 1 and keys[0] in self._unwatched.entries:
                heads = some
            get = Get(self._next_req(), some, wait, watch, lost or self.plain, asked, heads)
            reading = Reading(op, get, keys, found, fresh.epoch, fresh.confirmed)
            reading.floor = floor
            if watch:
                self._subscription.begin_read(get)
            if wait:
                self._waits.setdefault(op, []).append(get.req)
            if len(groups) > 1:
                reading.parts = parts
                parts.append(reading)
            effects += self._outbox.post(reading, now, store)
        return effects

    def _with_values(self, keys: list[str]) -> list[str]:
        """Those of some keys of which a value is held."""
        held = self._held
        return [key for key in keys if key in held and held[key].lattice is not None]

    def _got(self, reply: GetReply, store: PeerName, now: Millis) -> list[Effect]:
        request = self._outbox.take_as(Reading, reply.req)
        if request is None:
            return []
        fresh = self._sources.freshness(store)
        latest = reply.seq >= fresh.seen
        effects = self._subscription.account(
            fresh, reply, now, reply.known, request.confirmed and request.epoch == fresh.epoch
        )
        if request.message.heads:
            effects += self._subscription.give_up(self._unknown(request.message, reply))
        watched = self._subscription.end_read(request.message) if request.message.watch else ()
        to_hold = watched if latest and reply.epoch == fresh.epoch else ()
        self._take_entries(request, reply.entries, store, to_hold)
        if self._held:
            if not (latest or self._caching) and _is_overtaken(request, store, reply.seq):
                request.found.clear()
            effects += self._subscription.shrink()
        return effects + self._answer_read(request, now)

    def _unknown(self, get: Get, reply: GetReply) -> list[str]:
        """The keys whose values were held when a store was asked that knows nothing of them: an update has
        gone astray, and the deletion that it told of is forgotten."""
        unknown = {key for key, entry in zip(get.keys, reply.entries, strict=False) if entry is None}
        return self._with_values([*filter(unknown.__contains__, get.heads)]) if unknown else []

    def _take_entries(
        self, request: Reading, entries: list[Entry | None], store: PeerName, to_hold: Container[str]
    ) -> None:
        """Note what a reading has found: not a value that is lost, nor a head of more than is held."""
        heads = set(request.message.heads)
        may_watch = self._caching or (self.interest is not None and self._sources.are_one)
        for key, entry in zip(request.message.keys, entries, strict=False):
            known = entry or Entry(0, None)
            self._subscription.observe(key, known)
            if not self._sources.are_one:
                self._sources.see_at(store, key, known.version)
            if self.interest is not None:
                self.interest.asked(key, known.version, self._held.get(key, known).lattice)
            if is_lost(known.lattice):
                request.lost = True
                continue
            if key in heads and not self._subscription.has_all(key, known):
                if (kept := self._unwatched.confirmed(key, known)) is None:
                    continue
                known = kept
            elif not may_watch and len(request.keys) == 1:
                self._unwatched.note(key, known)
            if key in self._held:
                known = self._shelf.absorb(key, known)
            elif key in to_hold:
                self._shelf.put(key, known)
                self._sources.hold(key, store)
            request.found[key] = known
            if key in self._held:
                self._sources.include(key, request.message.floor)

    def _answer_read(self, request: Reading, now: Millis) -> list[Effect]:
        if request.op is None:
            return []
        get = request.message
        is_whole = request.found and not (request.parts or get.wait or get.heads or request.lost)
        if is_whole and not self._caching:
            return [Answer(request.op, [*map(request.found.__getitem__, request.keys)])]
        if request.parts:
            request.parts.remove(request)
            for other in request.parts:
                other.lost |= request.lost
            if request.parts:
                return []
        if not self._caching and not all(map(request.found.__contains__, request.keys)):
            request.found.clear()  # all are to be of one moment, and no update may tell of the others
        found = {key: self._held.get(key, entry) for key, entry in request.found.items()}
        if get.wait:  # what was deleted again is waited for again
            found = {key: entry for key, entry in found.items() if entry.lattice is not None}
        return self._conclude(request.op, request.keys, found, request.floor, get.wait, now, request.lost)

    def _refused(self, failed: Failed, store: PeerName, now: Millis) -> list[Effect]:
        request = self._outbox.open.get(failed.req)
        if request is None or (isinstance(request, Change) and request.peer != store):  # that may take it
            return []
        del self._outbox.open[failed.req]
        if isinstance(request, Change):
            return self._writes.refused(request, failed.failure, now)
        assert isinstance(request, Reading)
        self._subscription.end_read(request.message)
        effects = self._abandon_parts(request)
        if request.op is None:
            return effects
        self._waits.pop(request.op, None)
        return [*effects, Answer(request.op, failed.failure)]

    def _abandon(self, req: int, request: Request) -> list[Effect]:
        request.op = None
        if isinstance(request, Writing):
            self._writes.abandon(request.message.key)
        if not isinstance(request, Reading):
            return []
        del self._outbox.open[req]
        self._subscription.end_read(request.message)
        return [Send(request.peer, Forget(req))] if request.message.wait else []

    def _abandon_parts(self, request: Reading) -> list[Effect]:
        """One of an operation's readings failed, and so the operation has."""
        effects: list[Effect] = []
        for other in request.parts:
            if other is not request:
                effects += self._abandon(other.message.req, other)
        request.parts.clear()
        return effects

    def _updated(self, update: Update, store: PeerName, now: Millis) -> list[Effect]:
        return self._subscription.updated(update, store, now, self.interest)

    # ------------------------------------------------------------ stores that come and go

    def _told_ring(self, ring: Ring, store: PeerName, now: Millis) -> list[Effect]:
        """Some keys have other owners: let go of what is held from the old ones, and ask the new."""
        if not self._sources.adopt(ring):
            return []
        stray = [key for key in self._held if not self._sources.serves(self._sources.home(key), [key])]
        return self._subscription.give_up(stray) + self._reroute(list(self._outbox.open.values()), now)

    def _sent_elsewhere(self, message: Elsewhere, store: PeerName, now: Millis) -> list[Effect]:
        effects = self._told_ring(message.ring, store, now)
        request = self._outbox.open.get(message.req)
        ring = self._sources.ring
        if request is None or ring is None or request.peer != store:
            return effects
        if message.ring.epoch < ring.epoch:  # the store has not heard: let it hear, and ask again
            return [*effects, Send(store, ring), Send(store, request.message)]
        if isinstance(request, Change) and self._sources.serves(store, [request.message.key]):
            return [*effects, Send(store, request.message)]  # it was turned away, as the other owners changed
        # We know of no other owner to ask, as when all have died. The next ring may not be sent here.
        return effects + self._outbox.hasten(request, now)

    def _lose(self, store: PeerName, now: Millis) -> list[Effect]:
        """A store is gone, or the runtime is."""
        if store == NODE:
            self.own.clear()
            if self._sources.freshness(NODE).announced:
                self._subscription.drop_all(self._sources.freshness(NODE))
            return []
        if not is_store(store):
            return []
        self._sources.lose(store)
        self._subscription.drop_all(self._sources.freshness(store))
        return self._reroute(self._outbox.sent_to(store), now)

    def _reroute(self, requests: list[Request], now: Millis) -> list[Effect]:
        """Send these requests to the owners of their keys, if they were sent to others."""
        self.on_reroute()
        effects: list[Effect] = []
        for request in requests:
            message = request.message
            keys = message.keys if isinstance(message, Get) else [message.key]
            if message.req not in self._outbox.open or self._sources.serves(request.peer, keys):
                continue
            if isinstance(request, Reading):
                effects += self._read_again(request, now)
            elif isinstance(request, Change):
                effects += self._writes.send(request, now)
        return effects

    def _read_again(self, request: Reading, now: Millis) -> list[Effect]:
        """Ask anew for the keys of a reading, now that others have them."""
        op = request.op
        effects = self._abandon(request.message.req, request) + self._abandon_parts(request)
        if op is None:
            return effects
        found, wait = request.found, request.message.wait
        return effects + self._conclude(op, request.keys, found, request.floor, wait, now, request.lost)


def _is_overtaken(request: Reading, store: PeerName, seq: int) -> bool:
    """Whether one of several keys is held as of a later change than that at which the others were read."""
    return len(request.keys) > 1 and any(each.version.get(store, 0) > seq for each in request.found.values())
