"""How a cache is kept informed of what it holds, by the stores that watch it.

Law: an entry is *held* only while its store surely watches it for us: it came with an answer of the current
epoch, later than all that was heard of before, and no `Unwatch` of it was sent meanwhile. This file knows of
updates and their accounts, not what a read or a write is.

So a key that is held misses no update, or the account of updates shows it; then a new epoch begins, with
nothing held. An update that is lost ends the holding, and so does one that goes on from what is not here.
"""

from __future__ import annotations

from collections.abc import Callable

from cloudburst_runtime.anna.freshness import Freshness
from cloudburst_runtime.anna.interest import Interest
from cloudburst_runtime.anna.outbox import Effect, Outbox
from cloudburst_runtime.anna.shelf import Shelf, includes
from cloudburst_runtime.anna.sources import Sources
from cloudburst_runtime.effects import Send
from cloudburst_runtime.ids import HybridClock, Millis, PeerName
from cloudburst_runtime.lattices.compound import newest
from cloudburst_runtime.lattices.wrap import is_lost
from cloudburst_runtime.messages import Entry, Get, GetReply, PutReply, Resync, Unwatch, Update
from cloudburst_runtime.vectors import Vector, covers


class Subscription:
    """One cache's subscription to the changes of the keys that it holds.

    Parameters
    ----------
    shelf, sources, outbox, clock, next_req
        Of the cache.
    patience_ms
        How long an update may be missing.
    """

    def __init__(
        self,
        shelf: Shelf,
        sources: Sources,
        outbox: Outbox,
        clock: HybridClock,
        next_req: Callable[[], int],
        patience_ms: Millis,
    ) -> None:
        self._shelf = shelf
        self._held = shelf.entries
        self._sources = sources
        self._outbox = outbox
        self._clock = clock
        self._next_req = next_req
        self._patience_ms = patience_ms
        self._expected: dict[str, dict[int, None]] = {}
        """By key, the reads under way that ask to watch it, and were sent since it was let go."""

    # ------------------------------------------------------------ entries

    def begin_read(self, get: Get) -> None:
        """A read that asks to watch its keys is under way, until `end_read`."""
        for key in get.keys:
            self._expected.setdefault(key, {})[get.req] = None

    def end_read(self, get: Get) -> set[str]:
        """A read has ended; returns those of its keys that the store watches for it, if it has answered."""
        watched: set[str] = set()
        for key in get.keys:
            reads = self._expected.get(key)
            if reads is not None and get.req in reads:
                watched.add(key)
                del reads[get.req]
                if not reads:
                    del self._expected[key]
        return watched

    def observe(self, key: str, entry: Entry) -> None:
        """An entry was seen, here or on another way: what is written from now on is later."""
        self._clock.observe(max(entry.generation, newest(entry.lattice)))
        if entry.generation:  # few have one: saves a call in each read
            self._shelf.note_generation(key, entry.generation)
        self._sources.see(entry.version)

    def updated(
        self, update: Update, store: PeerName, now: Millis, interest: Interest | None
    ) -> list[Effect]:
        """A store tells of a change; ``interest`` says whether to go on holding the key."""
        fresh = self._sources.freshness(store)
        if update.epoch != fresh.epoch:
            return []
        fresh.receive(update.number, update.seq, now, update.known)
        self.observe(update.key, update.entry)
        if not self._sources.are_one:
            self._sources.see_at(store, update.key, update.entry.version)
        if update.key in self._held:
            effects = self._absorb(update, interest)
        else:
            effects = [] if update.key in self._expected else [self._unwatch(store, [update.key])]
        if fresh.broken(now, self._patience_ms):
            effects.append(self._resync(fresh))
        return effects + self._watch_gap(fresh)

    def _absorb(self, update: Update, interest: Interest | None) -> list[Effect]:
        key = update.key
        if interest is None:
            wanted = self._shelf.changed(key)
        else:
            wanted = interest.changed(key, self._held[key].lattice, update.entry.lattice)
        if wanted and not is_lost(update.entry.lattice) and self._goes_on(update):
            self._shelf.absorb(key, update.entry)
            return self.shrink()
        return self.give_up([key])

    def _goes_on(self, update: Update) -> bool:
        """Whether what is held has what an update goes on from."""
        held = self._held[update.key]
        if not update.base or held.generation > update.entry.generation:
            return True
        return held.generation == update.entry.generation and covers(held.version, update.base)

    def has_all(self, key: str, head: Entry) -> bool:
        """Whether what is held of a key includes the entry of which this is all but the value."""
        return includes(self._held.get(key), head)

    def give_up(self, keys: list[str]) -> list[Effect]:
        """Hold these keys no longer."""
        for key in keys:
            self._shelf.drop(key)
        return self._let_go(keys)

    def shrink(self) -> list[Effect]:
        """Hold no more than there is room for."""
        gone = self._shelf.evict()
        return self._let_go(gone) if gone else []

    def _let_go(self, gone: list[str]) -> list[Effect]:
        """These keys are held no longer: nobody need watch them for us."""
        for key in gone:
            self._expected.pop(key, None)
        return [self._unwatch(home, keys) for home, keys in self._sources.release(gone).items()]

    def _unwatch(self, store: PeerName, keys: list[str]) -> Send:
        return Send(store, Unwatch(keys, self._next_req()))

    # ------------------------------------------------------------ epochs

    def account(
        self,
        fresh: Freshness,
        reply: GetReply | PutReply,
        now: Millis,
        known: Vector | None = None,
        confirmed: bool = False,
    ) -> list[Effect]:
        """Note how far an answer says we should be; ``confirmed``: it was asked for in a settled epoch."""
        if reply.epoch == fresh.epoch:
            fresh.confirmed = True
            fresh.promise(reply.pushed, reply.seq, now, known or {})
            return self._watch_gap(fresh)
        fresh.hear(reply.seq)
        if confirmed:  # the replica has forgotten us
            return [self._resync(fresh)]
        return [self.announce(fresh)] if fresh.announced and not fresh.confirmed else []

    def announce(self, fresh: Freshness) -> Send:
        """Tell a store which epoch it is."""
        fresh.announced = True
        return Send(fresh.store, Resync(fresh.epoch))

    def _resync(self, fresh: Freshness) -> Send:
        self.drop_all(fresh)
        return self.announce(fresh)

    def drop_all(self, fresh: Freshness) -> None:
        """Hold nothing any more that this store watches for us."""
        fresh.restart()
        for key in [key for key in self._held if self._sources.home(key) == fresh.store]:
            self._shelf.drop(key)
            self._sources.release([key])

    def wake(self, now: Millis) -> list[Effect]:
        """The cache's timer has gone off: an update may be missing for too long, or a request unanswered."""
        effects: list[Effect] = [
            self._resync(fresh) for fresh in self._sources.broken(now, self._patience_ms)
        ]
        effects += self._outbox.wake(now)
        earliest = self._outbox.due
        for fresh in self._sources.fresh.values():
            effects += self._watch_gap(fresh)
        return effects if earliest is None else effects + self._outbox.arm(earliest)

    def _watch_gap(self, fresh: Freshness) -> list[Effect]:
        since = fresh.gap_since
        return [] if since is None else self._outbox.arm(since + self._patience_ms)
