"""One store among several: a replica, and what it owes to the others.

Law: nothing is acknowledged that one crash could lose, and nothing is read that is older than what the
reader has seen. With one store this file hands on, and does nothing else. What stores tell each other is in
`partner`, what several of them answer together in `surveyor`.

*Who serves.* The current owners of a key serve it (`owners`); others answer `Elsewhere`, with the ring.

*Writes* go to any owner. It merges, tells the other owners (`exchange`), and acknowledges once most owners
have the change (`safety`): so two have it, whichever one dies. If a deletion overtook it there, the writer is
told to put again. Of three owners or more, one may not know of a deletion that was acknowledged: so it hears
the others also for a put that changes nothing. A put that is to be made once is taken of one attempt alone
(`fences`).

*Reads* go to any owner, and carry the floor of their session. An owner that is not informed up to it *pulls*
the key from the stores concerned before it answers. So it does before it takes an addition that depends on
changes, to a set or a counter say: else it would show that without an earlier one of the same session.

*Changes of the ring.* An owner compares each part that has changed hands, or lost an owner, with all of its
sources, former owners among them (`reconcile`); until then it pulls what it is asked for; if it was an
owner all along, only for writes. Majorities of two rings need not overlap: so for a write the sources answer
only when they have the ring, and take none by the old one any more; and what waits for its majority when the
owners change is asked for again. When every store has compared everything, the node settles the ring, and who
keeps a part no longer drops it. What changes while the ring is settled is compared once more some time later.

*A value that cannot be read* is pulled from the other stores before its key is served again, and compared
with them in any case (`doubts`).

*Stores that are away*, on other hosts, and may come back: what only they may have is not served (`absent`).
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import partial
from typing import Any

from cloudburst_runtime.anna.doubts import hear
from cloudburst_runtime.anna.durable import key_of
from cloudburst_runtime.anna.fallout import lasting
from cloudburst_runtime.anna.owners import Owners
from cloudburst_runtime.anna.partner import BETWEEN_STORES, TIMER, Effects
from cloudburst_runtime.anna.replica import ReplicaCore
from cloudburst_runtime.anna.safety import is_merged
from cloudburst_runtime.anna.shelf import includes
from cloudburst_runtime.anna.stored import Stored, changes_in
from cloudburst_runtime.anna.surveyor import Surveyor
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Load, Loaded, PeerLost, Received, Send, SetTimer, Timer, Unwritten
from cloudburst_runtime.ids import NODE, Millis, PeerName
from cloudburst_runtime.lattices.wrap import adds_up, is_lost
from cloudburst_runtime.messages import (
    OVERTAKEN,
    Delete,
    Elsewhere,
    Entry,
    Failed,
    Failure,
    Forget,
    Get,
    Gossip,
    Heard,
    Inquire,
    Pull,
    Pulled,
    Put,
    PutReply,
    Resync,
    Ring,
    StoreStats,
)
from cloudburst_runtime.unanswered import at_rest
from cloudburst_runtime.vectors import Vector

Request = Put | Delete | Get
Stores = tuple[PeerName, ...]

RINGS_MAX = 64
"""Fewer come while one transaction is written."""

ROUTINE = frozenset((Put, Delete, Get, Gossip, Heard, Pull, Pulled))
"""Messages that make nothing due sooner than the shortest of a store's intervals from now."""


class StoreCore(Surveyor):
    """A store as a core.

    Parameters
    ----------
    config
        For ``resend_ms``, ``anti_entropy_ms`` and ``stats_ms``.
    replica
        What it keeps.
    is_amid
        Whether something is just under way to or from a peer.

    Examples
    --------
    >>> from cloudburst_runtime.lattices import Max
    >>> from cloudburst_runtime.messages import Members
    >>> store = StoreCore(Config(), ReplicaCore(Config()))
    >>> members = Members(["node", "s2"])
    >>> ring = Ring(1, members, 2, live=members.names, born=2)
    >>> _ = store.handle(Received("node", ring), 0.0)
    >>> [gossip, timer] = store.handle(Received("c1", Put(1, "k", Max(7))), 1.0)
    >>> gossip.peer, gossip.message.keys
    ('s2', ['k'])
    """

    def __init__(
        self, config: Config, replica: ReplicaCore, is_amid: Callable[[PeerName], bool] = at_rest
    ) -> None:
        super().__init__(config, replica, is_amid)
        self._elastic = config.stores_max > 1
        self._counted: tuple[tuple[int, int, int], dict[int, int]] = ((0, 0, 0), {})
        """Ring, changes and keys when the arcs' keys were counted last, and how many those were."""
        self._taken_with: dict[int, list[tuple[PeerName, int]]] = {}
        """By epoch, where the gossip begins that had waited for that ring: it is written together with it."""
        self._armed: Millis | None = None
        self._soonest_ms = min(config.resend_ms, config.away_ms, config.anti_entropy_ms, config.stats_ms)
        """The shortest interval of all that `_first_due` asks."""
        self._handlers |= {
            Ring: self._on_ring,
            Pulled: self._on_pulled,
            Put: self._on_request,
            Delete: self._on_request,
            Get: self._on_request,
            Forget: self._on_forget,
            Resync: self._on_resync,
            Inquire: self._on_inquire,
        }

    # ------------------------------------------------------------ the core's face

    @property
    def key_count(self) -> int:
        """How many keys there are here."""
        return self.replica.key_count

    @property
    def nbytes(self) -> int:
        """About how many bytes they take."""
        return self.replica.nbytes

    def counts(self) -> dict[int, int]:
        """How many keys there are by arc, as of `Reconciler.counts`; without a ring, all as if in one."""
        if self.owners is None:
            return {0: self.key_count}
        state = (self.owners.epoch, self.replica.seq, self.key_count)
        if state != self._counted[0]:
            self._counted = state, self.reconciler.counts()
        return self._counted[1]

    def holders(self, key: str) -> list[PeerName]:
        """The peers that have cached the key from here."""
        return self.replica.holders(key)

    def start(self, now: Millis) -> Effects:
        """Nothing: a store waits to be asked."""
        return list(self.replica.start(now))

    def handle(self, event: Any, now: Millis) -> Effects:
        """Take one event; return what is to be done, in order."""
        if self.owners is None:
            return self._alone(event, now)
        if type(event) is Received:
            return self._received(event, now)
        if type(event) is Timer:
            return self._on_timer(now) if event.key == TIMER else []
        if type(event) is PeerLost:
            self.pulls.lose(event.peer)
            self.absent.lose(event.peer)
        elif type(event) is Unwritten:
            return self._unwritten(event, now)
        elif type(event) is Loaded and not all(type(each) is Stored for each in event.found.values()):
            return self._unread(event, now)
        return list(self.replica.handle(event, now))

    def _received(self, event: Received, now: Millis) -> Effects:
        kind, records = type(event.message), self.replica.records
        handler = self._handlers.get(kind)
        if handler is None:
            return self._informed(self.replica.handle(event, now))
        if loads := self._loads(event):
            return loads
        effects = handler(event.peer, event.message, now)
        if records.results.too_many:
            effects += self._expire(now)
            effects += self.replica.keeper.shrink(beyond=kind in BETWEEN_STORES)
        elif kind in BETWEEN_STORES:
            effects += self.replica.make_room()
        if kind in ROUTINE and self._armed is not None and self._armed <= now + self._soonest_ms:
            return effects  # to find what is due first is to look at all that waits, which may be thousands
        return self._armed_with(effects, now)

    def _unread(self, event: Loaded, now: Millis) -> Effects:
        """Some values cannot be read: what is left of their keys may be less than other stores have."""
        failed = {place for place, found in event.found.items() if type(found) is not Stored}
        keys = dict.fromkeys(key_of(place) for place in event.found)
        lost = [key for key in keys if not failed.isdisjoint(self.replica.keeper.cold([key]))]
        effects = list(self.replica.handle(event, now))
        self.reconciler.taken_back()
        self.safety.forget(lost)
        self._doubt(lost, now)
        return self._armed_with(effects, now)

    def _unwritten(self, event: Unwritten, now: Millis) -> Effects:
        """A change was taken back: what other stores sent must come again."""
        effects = list(self.replica.handle(event, now))
        self.reconciler.taken_back()
        refused = [each for each in self._refused(event) if each not in effects]
        asked = event.event
        if isinstance(asked, Received) and type(asked.message) is Put:  # it may have only begun to wait
            self.pulls.forget(asked.peer, asked.message.req)
            self.absent.forget(asked.peer, asked.message.req)
        if _is_only_served(event):
            served = [(s.peer, s.message.req) for s in event.unsent if type(s.message) is PutReply]
            effects = [Send(peer, Failed(req, event.failure)) for peer, req in served]
        elif isinstance(asked, Received) and (self._is_store(asked.peer) or type(asked.message) is Ring):
            if isinstance(asked.message, Gossip):
                self.exchange.untake(asked.peer, asked.message.told.number)
            elif isinstance(asked.message, Ring):
                for store, number in self._taken_with.pop(asked.message.epoch, ()):
                    self.exchange.untake(store, number)
            self.reconciler.begin_again(now)
            for change in changes_in(event.persists):
                self.reconciler.note(change.key, now)
            self.pulls.clear()  # what waits may count on it: that is asked for again
            return self._armed_with(refused, now)
        self.exchange.hasten(now)
        return self._armed_with(effects + refused, now)

    def _refused(self, event: Unwritten) -> Effects:
        """What writers are told whose acknowledgements were kept back: a write that has waited is served
        amid another event, and nothing else says that it was refused."""
        undone = {
            (change.key, change.record.seq)
            for change in changes_in(event.persists)
            if change.before is None or change.before.seq != change.record.seq
        }
        return self.safety.refuse(undone, event.failure) if undone else []

    def _alone(self, event: Any, now: Millis) -> Effects:
        """Without a ring: the node's store is the only one, any other waits to be told."""
        if type(event) is Received:
            if type(event.message) is Ring:
                return self._armed_with(self._on_ring(event.peer, event.message, now), now)
            if self.name != NODE or type(event.message) in BETWEEN_STORES:
                return self._wait_for_ring(event)
            if self._elastic and type(event.message) in (Put, Get, Delete):
                self.usage.note(_keys(event.message), now)
                return self._armed_with(list(self.replica.handle(event, now)), now)
        if type(event) is Timer:
            self._armed = None
            return self._armed_with(self._reported(now), now)
        return list(self.replica.handle(event, now))

    # ------------------------------------------------------------ the ring

    def _on_ring(self, peer: PeerName, ring: Ring, now: Millis) -> Effects:
        if self.owners is None:
            self.replica.records.deletions.join(ring.forgotten)
            self.replica.deltas = self.deltas
            self.reconciler.index()
        elif ring.epoch <= self.owners.epoch:
            return self._report()
        before, owners = self.owners, Owners(ring)
        self.owners = owners
        self.replica.records.recounted = bool(ring.heirs)
        others = [name for name in ring.live if name != self.name]
        self.exchange.epoch, self.exchange.together = ring.epoch, ring.current.together
        self.exchange.meet(others, ring.afar)
        self.reconciler.begin(owners)
        effects = self.safety.tell_anew(ring, partial(self._is_unsure, before or owners))
        if owners.is_settled:
            effects += self.reconciler.find_strays()
            self._doubts.retain(lambda key: self._owns(key) or self.exchange.is_wanted(key))
        effects += [Send(name, ring) for name in self.replica.watches.peers if not self._is_store(name)]
        effects += self._send_away()
        effects += self._again(now)
        return effects + self._flush(now) + self.reconciler.ask(now) + self._report()

    def _is_unsure(self, before: Owners, key: str) -> bool:
        """Whether the present owners may not tell a write, taken by the ring ``before``, of a deletion."""
        owners = self._ring()
        if owners.is_settled and not self._owns(key):  # what they tell of it is not merged
            return True
        copies = max(len(before.of(key)), len(owners.of(key)))
        return copies > 2 and before.running(key) != owners.running(key)

    def _send_away(self) -> Effects:
        """Reads that wait here for keys that others keep now."""
        owners, watches = self._ring(), self.replica.watches
        gone = [key for key in watches.parked if self.name not in owners.of(key)]
        reads = [read for key in gone for read in watches.awaken(key)]
        return [Send(peer, Elsewhere(get.req, owners.ring)) for peer, get in reads]

    def _again(self, now: Millis) -> Effects:
        """What waits for other stores, or came too early, is taken anew: the ring may say otherwise now."""
        early, self._early = self._early, []
        tellers = {each.peer for each in early if type(each.message) is Gossip and self._is_store(each.peer)}
        if tellers:
            self._taken_with[self._ring().epoch] = [(name, self.exchange.taken(name) + 1) for name in tellers]
            if len(self._taken_with) > RINGS_MAX:
                del self._taken_with[min(self._taken_with)]
        effects: Effects = []
        for event in [*self.pulls.clear(), *self.absent.clear(), *early]:
            handler = self._handlers.get(type(event.message))
            if handler is None:
                effects += self._informed(self.replica.handle(event, now))
            else:
                effects += self._loads(event) or handler(event.peer, event.message, now)
                effects += self.replica.make_room()
        return effects

    # ------------------------------------------------------------ requests

    def _on_request(self, peer: PeerName, message: Request, now: Millis) -> Effects:
        owners = self._ring()
        keys = _keys(message)
        for key in keys:
            if self.name not in owners.of(key):
                return [Send(peer, Elsewhere(message.req, owners.ring))]
        if owners.has_absent and self._is_absent(Received(peer, message), keys, now):
            return []
        writes = type(message) is not Get
        lacking = self._lacking(keys, self._floor_of(message), writes)
        writes_unsettled = writes and not owners.is_settled
        if writes_unsettled:
            lacking |= dict.fromkeys(self.pulls.before(peer, keys[0]), keys)
        attempt = message.attempt if type(message) is Put and message.once else 0
        if attempt:
            lacking |= dict.fromkeys(self._holders(keys[0]), keys)
        if lacking:
            is_fenced = writes_unsettled or (type(message) is Put and message.once)
            epoch = owners.epoch if is_fenced else 0
            return self.pulls.begin(Received(peer, message), lacking, now, epoch, attempt)
        return self._serve(peer, message, now)

    def _floor_of(self, message: Request) -> Vector:
        """The changes that its keys must include before a request is served.

        Also those of stores that do not keep them: by a ring that is not known here yet, they may.
        """
        if type(message) is Put:
            return message.deps if adds_up(message.lattice) else {}
        return message.floor if type(message) is Get else {}

    def _lacking(self, keys: Iterable[str], floor: Vector, writes: bool) -> dict[PeerName, list[str]]:
        """Whom to ask about which of the keys before they may be served."""
        lacking: dict[PeerName, list[str]] = {}
        unseen = [store for store, number in floor.items() if self._is_behind(store, number)]
        handover = self.reconciler.handover
        if not unseen and not handover and not self._doubts.of:
            return {}
        for key in keys:
            stores = dict.fromkeys(unseen)
            if handover:
                stores.update(dict.fromkeys(self.reconciler.unready(key, writes)))
            if key in self._doubts.of:
                stores.update(dict.fromkeys(self._holders(key)))
            for store in stores:
                lacking.setdefault(store, []).append(key)
        return lacking

    def _is_behind(self, store: PeerName, number: int) -> bool:
        if store == self.name or self.exchange.informed(store) >= number:
            return False
        return not self._ring().is_past(store)

    def _serve(self, peer: PeerName, message: Request, now: Millis, asked: Stores = ()) -> Effects:
        """``asked``: the stores that were asked for its keys."""
        if type(message) is Put and message.once and self._is_overtaken(message):
            return [
                Send(peer, Failed(message.req, Failure(OVERTAKEN, "a later attempt of the call commits")))
            ]
        records = self.replica.records
        before = records.seq
        effects = self._informed(self.replica.handle(Received(peer, message), now))
        if isinstance(message, Get):
            self.usage.note(message.keys, now)
            return self.safety.guard(message.keys, effects)
        key = message.key
        self.usage.note([key], now)
        if records.seq != before:
            self._changed(key, now)
            if type(message) is Delete:
                self.safety.ended(key)
        else:
            self._name_version(key, effects)
            if type(message) is Put and key in records.live:
                effects = self._confirmed(peer, message, effects, asked, now)
        if records.seq != before or not self._ring().is_settled:
            self.safety.tell(key)
        return self.safety.guard([key], effects, message) + self._flush(now)

    def _confirmed(self, peer: PeerName, put: Put, effects: Effects, asked: Stores, now: Millis) -> Effects:
        """A put has changed nothing, but two other owners may have acknowledged a deletion of its key."""
        key, partners = put.key, self._partners(put.key)
        if len(partners) < 2:
            return effects
        others = [each for each in effects if not (type(each) is Send and is_merged(put, each.message))]
        if len(others) == len(effects):  # it is refused, is to be put again, or waits for its value
            return effects
        if put.made:  # all are to have it
            self.safety.tell(key)
        elif not all(store in asked for store in partners):
            return others + self.pulls.poll(Received(peer, put), key, partners, now)
        return effects

    def _name_version(self, key: str, effects: Effects) -> None:
        """A write has changed nothing: its writer's floor needs the other stores' changes that include it."""
        record = self.replica.records.find(key)
        if record is None or not record.others:
            return
        for effect in effects:
            if type(effect) is Send and type(effect.message) is PutReply:
                effect.message.version = self.replica.records.version(record)

    def _is_overtaken(self, put: Put) -> bool:
        return self.fences.holds_off(put.key, put.attempt) and self.replica.records.find(put.key) is None

    def _expire(self, now: Millis) -> Effects:
        """Delete the oldest results while there are too many, and tell the other owners."""
        ended: list[str] = []
        effects = self._informed(self.replica.expire(ended.append))
        for key in ended:
            self._changed(key, now)
            self.safety.tell(key)
        return self.safety.guard(ended, effects) + self._flush(now)

    def _on_forget(self, peer: PeerName, message: Forget, now: Millis) -> Effects:
        self.pulls.forget(peer, message.req)
        self.absent.forget(peer, message.req)
        return list(self.replica.handle(Received(peer, message), now))

    def _on_resync(self, peer: PeerName, message: Resync, now: Millis) -> Effects:
        """A client answers reads from what it holds as long as it knows of one store only."""
        return [*self.replica.handle(Received(peer, message), now), Send(peer, self._ring().ring)]

    def _on_inquire(self, peer: PeerName, message: Inquire, now: Millis) -> Effects:
        stats = StoreStats(self.name, self.key_count, self.nbytes, 0, 0.0, {}, message.req)
        stats.counts = self.counts()
        return [Send(peer, stats)]

    def _on_pulled(self, peer: PeerName, message: Pulled, now: Millis) -> Effects:
        keys = self.pulls.keys(message.req)
        if any(entry is not None and is_lost(entry.lattice) for entry in message.entries):
            return self.pulls.again(message.req, now)
        if message.heads and not self._has_all(dict(zip(keys, message.entries, strict=False)), message.heads):
            return self.pulls.again(message.req, now)
        effects = self._absorb(message.told.epoch, keys, message.entries, now, message.origins)
        self.exchange.promise(peer, message.told)
        if (asked := self.pulls.doubts(message.req)) or message.doubted:
            hear(asked, peer, zip(keys, message.entries, strict=False))
            self._doubt([key for key in message.doubted if key in keys and key not in asked], now)
        stores, event = self.pulls.stores(message.req), self.pulls.take(message.req)
        return effects if event is None else effects + self._serve_pulled(event, stores, now)

    def _serve_pulled(self, event: Received, asked: Stores, now: Millis) -> Effects:
        """All have answered that a request waited for; it waits on if a key is still in doubt."""
        message: Any = event.message
        doubted = [*self._doubts.among(_keys(message))]
        if doubted and type(message) is Get and self._doubts.is_in_vain(event.peer, message.req):
            text = f"store {self.name} loses key {doubted[0]!r} again and again: its disk cannot be read"
            return [Send(event.peer, Failed(message.req, Failure("StorageError", text)))]
        lacking: dict[PeerName, list[str]] = {}
        for key in doubted:
            for store in self._doubts.settle(key, self._holders(key)):
                lacking.setdefault(store, []).append(key)
        if lacking:
            return self.pulls.begin(event, lacking, now)
        return self._serve(event.peer, message, now, asked)

    def _has_all(self, entries: dict[str, Entry | None], heads: list[str]) -> bool:
        """Whether what was said to be here still is: a version that cannot be read falls back to another."""
        mine = self.replica.records.head
        return all(includes(mine(key), head) for key in heads if (head := entries.get(key)) is not None)

    # ------------------------------------------------------------ time

    def _on_timer(self, now: Millis) -> Effects:
        self._armed = None
        effects = self._flush(now)
        if not any(type(effect) is Load for effect in effects):
            effects += self._repeat(now)
        effects += self.pulls.overdue(now)
        effects += self.reconciler.overdue(now)
        effects += self.reconciler.sweep(now)
        effects += self.absent.overdue(now)
        return self._armed_with(effects + self._reported(now), now)

    def _reported(self, now: Millis) -> Effects:
        return list(self.usage.report(self.name, self.key_count, self.nbytes, now))

    def _armed_with(self, effects: Effects, now: Millis) -> Effects:
        """Set the timer for what is due first."""
        due = self._first_due()
        if due is None or (self._armed is not None and self._armed <= due):
            return effects
        self._armed = due
        return [*effects, SetTimer(TIMER, due)]

    def _first_due(self) -> Millis | None:
        dues = [self.exchange.due, self.reconciler.due, self.pulls.due, self.absent.due, self.usage.due]
        return min((each for each in dues if each is not None), default=None)

    def validate(self) -> None:
        """Assert what must hold between events."""
        due = self._first_due()
        assert due is None or (self._armed is not None and self._armed <= due), "the timer is late"
        assert not self.reconciler.handover or not self._ring().is_settled


def _is_only_served(event: Unwritten) -> bool:
    """Whether it is a put that had waited for a pull and was to last, and nothing that the pull has brought.

    Where values only spill to the disk, the two cannot be told apart.
    """
    if not isinstance(event.event, Received) or type(event.event.message) is not Pulled:
        return False
    puts = [change for change in changes_in(lasting(event.persists)) if change.record.lattice is not None]
    return bool(puts) and not any(persist.beyond for persist in event.persists)


def _keys(message: Any) -> list[str]:
    return list(message.keys) if isinstance(message, Get) else [message.key]
