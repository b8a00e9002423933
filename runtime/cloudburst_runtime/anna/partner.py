"""One store to the others: what it tells them, and what it takes from them.

Law: nobody but stores is served here. What they say may come in any order, and again; what is merged is shown
to nobody before it is safe (`safety`).

Changes are told as they are made (`exchange`). A store that asks is told what is under a key, or what it
lacks in a part that is compared (`reconcile`). Whatever comes before the ring waits for it.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from itertools import repeat
from typing import Any

from cloudburst_runtime.anna.deltas import Deltas
from cloudburst_runtime.anna.doubts import Doubts
from cloudburst_runtime.anna.exchange import Exchange
from cloudburst_runtime.anna.fences import Fences
from cloudburst_runtime.anna.owners import Owners
from cloudburst_runtime.anna.past import Origin
from cloudburst_runtime.anna.pulls import Pulls
from cloudburst_runtime.anna.reconcile import Reconciler
from cloudburst_runtime.anna.replica import ReplicaCore
from cloudburst_runtime.anna.safety import Safety
from cloudburst_runtime.anna.shelf import includes
from cloudburst_runtime.anna.stored import Cold, Stored
from cloudburst_runtime.anna.usage import Usage
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Load, Received, Send, Timer
from cloudburst_runtime.ids import NODE, Millis, PeerName
from cloudburst_runtime.lattices.wrap import adds_up, is_lost
from cloudburst_runtime.messages import (
    Compare,
    Compared,
    Earlier,
    Entry,
    Fates,
    FatesReply,
    GetReply,
    Gossip,
    Heard,
    Pull,
    Pulled,
    Settled,
    Update,
    Want,
    Wanted,
)
from cloudburst_runtime.unanswered import at_rest
from cloudburst_runtime.vectors import NOTHING, Vector

TIMER = "store"

Effects = list[Any]

NO_ORIGINS: Mapping[str, Origin] = {}
NO_VECTORS: Mapping[str, Vector] = {}

EARLY_MAX = 100_000
"""Messages that may wait until the ring is known."""

BETWEEN_STORES = (Gossip, Heard, Pull, Pulled, Fates, FatesReply, Compare, Compared, Want, Wanted)


class Partner:
    """A store as the others know it.

    Parameters
    ----------
    config
        For ``resend_ms``, ``anti_entropy_ms`` and ``stats_ms``.
    replica
        What it keeps.
    is_amid
        Whether something is just under way to or from a peer.
    """

    def __init__(
        self, config: Config, replica: ReplicaCore, is_amid: Callable[[PeerName], bool] = at_rest
    ) -> None:
        self.replica = replica
        self.name = replica.name
        self.owners: Owners | None = None
        self.deltas = Deltas(replica.records)
        self._doubts = Doubts(replica.records)
        self.exchange = Exchange(
            config.resend_ms, self._entry, lambda: replica.records.seq, self.deltas, self._doubts, is_amid
        )
        self.reconciler = Reconciler(config, replica, self.exchange, self._absorb, is_amid)
        self.pulls = Pulls(config.resend_ms, replica.records.head, is_amid, self._doubts.among)
        self.fences = Fences()
        self.usage = Usage(config.stats_ms)
        self.safety = Safety(replica, self.exchange, self.deltas, self._partners, self._owns)
        self._early: list[Received] = []
        self._handlers: dict[type, Callable[[PeerName, Any, Millis], Effects]] = {
            Gossip: self._on_gossip,
            Heard: self._on_heard,
            Pull: self._on_pull,
            Compare: self._on_question,
            Want: self._on_question,
            Compared: self._on_answer,
            Wanted: self._on_answer,
        }

    # ------------------------------------------------------------ the ring

    def _ring(self) -> Owners:
        assert self.owners is not None
        return self.owners

    def _is_store(self, name: PeerName) -> bool:
        return self.exchange.knows(name)

    def _partners(self, key: str) -> tuple[PeerName, ...]:
        """The other owners of a key."""
        return self.exchange.among(self._ring().of(key))

    def _owns(self, key: str) -> bool:
        return self.name in self._ring().of(key)

    def _holders(self, key: str) -> list[PeerName]:
        """The other stores that may have something of a key: its former owners, too."""
        return [name for name in self._ring().holders(key) if self._is_store(name)]

    def _wait_for_ring(self, event: Received) -> Effects:
        if len(self._early) < EARLY_MAX:
            self._early.append(event)
        return []

    def _report(self) -> Effects:
        """Tell the node that nothing is left to compare."""
        return [] if self.reconciler.handover else [Send(NODE, Settled(self._ring().epoch))]

    # ------------------------------------------------------------ what is merged, and told

    def _absorb(
        self,
        epoch: int,
        keys: Iterable[str],
        entries: Iterable[Entry | None],
        now: Millis,
        origins: Mapping[str, Origin] = NO_ORIGINS,
        full: Mapping[str, Vector] = NO_VECTORS,
    ) -> Effects:
        """Merge what a store whose ring is of this epoch says, unless it comes too late to be ours."""
        owners, records = self._ring(), self.replica.records
        late = owners.is_settled and epoch <= owners.epoch
        effects: Effects = []
        for key, entry in zip(keys, entries, strict=False):
            if entry is None or is_lost(entry.lattice) or (late and self.name not in owners.of(key)):
                continue
            before = records.seq
            if told := self.replica.absorb(key, entry, origins.get(key), full.get(key)):
                effects += self.safety.guard([key], self._informed(told))
            if records.seq != before:
                self._changed(key, now)
        return effects

    def _changed(self, key: str, now: Millis) -> None:
        self.usage.touch(now)
        self.reconciler.note(key, now)

    def _doubt(self, keys: Iterable[str], now: Millis) -> None:
        """Other stores may have more of these keys, and will not tell: they are pulled, and compared."""
        for key in keys:
            self._doubts.lose(key)
            self.reconciler.note(key, now)

    def _informed(self, effects: Iterable[Any]) -> Effects:
        """Say with each answer and update what is included of the other stores' changes."""
        out = list(effects)
        for effect in out:
            if type(effect) is Send and isinstance(effect.message, (GetReply, Update)):
                effect.message.known = {} if self.reconciler.handover else self.exchange.known()
        return out

    def _entry(self, key: str, as_plain: bool) -> Entry | None:
        record = self.replica.records.find(key)
        if record is None:
            return None
        if isinstance(record.lattice, Cold):  # it cannot be read: what was deleted before it stays so
            assert not self.replica.keeper.cold([key]), "a value is left out that was not loaded"
            return self.replica.records.head(key)
        return self.replica.records.entry(record, as_plain)

    def _flush(self, now: Millis) -> Effects:
        """Tell the other stores what may be told now."""
        if self.replica.records.cold:
            places = self.replica.keeper.cold(self.exchange.next_keys())
            if places:
                return [Load(places, Timer(TIMER))]
        return list(self.exchange.flush(now))

    def _repeat(self, now: Millis) -> Effects:
        """Tell them again what they have not acknowledged in time."""
        places = self.replica.keeper.cold(self.exchange.overdue_keys(now))
        return [Load(places, Timer(TIMER))] if places else list(self.exchange.overdue(now))

    # ------------------------------------------------------------ gossip

    def _on_gossip(self, peer: PeerName, message: Gossip, now: Millis) -> Effects:
        if not self._is_store(peer):
            return self._wait_for_ring(Received(peer, message)) if not self._ring().is_past(peer) else []
        if message.told.epoch > self._ring().epoch:  # by a ring in between it might be dropped again
            return self._wait_for_ring(Received(peer, message))
        effects: Effects = []
        heard = Heard(0, self.exchange.told(peer))
        if self.exchange.takes(peer, message):
            if not all(map(self._is_whole, repeat(peer), repeat(message), message.keys, message.entries)):
                heard.plain = True
            elif any(map(self._is_early, repeat(peer), repeat(message), message.keys, message.entries)):
                heard.early = self.exchange.puts_off(peer)
                heard.plain = not heard.early
            else:
                keys, entries = message.keys, message.entries
                epoch, origins = message.told.epoch, message.origins
                effects += self._absorb(epoch, keys, entries, now, origins, message.full)
                # What brings nothing new is acknowledged too: so it waits for whatever has brought that.
                effects += [each for key in keys for each in self.replica.keeper.secured(key, beyond=True)]
                self.exchange.take(peer, message)
                if message.doubted:
                    self._doubt(filter(self._owns, message.doubted), now)
        for key, entry in zip(message.keys, message.entries, strict=True):
            mine = self.replica.records.find(key)
            is_ended = mine is not None and mine.generation > entry.generation
            if is_ended and (newer := self._entry(key, True)) is not None:
                heard.keys.append(key)
                heard.entries.append(newer)
        if heard.keys:
            heard.origins = self.deltas.origins(dict(zip(heard.keys, heard.entries, strict=True)))
        heard.number = self.exchange.taken(peer)
        return [*effects, Send(peer, heard)]

    def _is_whole(self, peer: PeerName, message: Gossip, key: str, entry: Entry) -> bool:
        """Whether a gossiped entry is there, and so is what it goes on from."""
        base = message.bases.get(key)
        return not is_lost(entry.lattice) and (base is None or self.deltas.builds_on(key, entry, base, peer))

    def _is_early(self, peer: PeerName, message: Gossip, key: str, part: Entry) -> bool:
        """Whether an addition has overtaken one to the same key that it depends on, from a third store.

        The causal delta-merging condition (Almeida, Shoker, Baquero: "Delta State Replicated Data Types",
        JPDC 2018), but only for what the writer has seen: else most parts would fail it.
        """
        if not part.deps or key not in message.bases or not adds_up(part.lattice):
            return False
        mine, theirs = self.replica.records.head(key), message.full[key]
        has = NOTHING if mine is None else mine.version
        return any(
            min(number, theirs.get(store, 0)) > max(has.get(store, 0), self.exchange.informed(store))
            for store, number in part.deps.items()
            if store not in (peer, self.name)
        )

    def _on_heard(self, peer: PeerName, message: Heard, now: Millis) -> Effects:
        effects: Effects = []
        if message.keys:
            effects += self._absorb(message.told.epoch, message.keys, message.entries, now, message.origins)
        had, again = self.exchange.acknowledge(peer, message, now)
        for key in had:
            effects += self.safety.release(key)
        effects += self.reconciler.drop_strays()
        return [*effects, *again, *self._flush(now)]

    # ------------------------------------------------------------ questions and answers

    def _on_pull(self, peer: PeerName, message: Pull, now: Millis) -> Effects:
        if not self._is_store(peer):
            return self._wait_for_ring(Received(peer, message)) if not self._ring().is_past(peer) else []
        if message.epoch > self._ring().epoch:
            return self._wait_for_ring(Received(peer, message))
        if message.attempt:
            self.fences.set(message.keys[0], message.attempt)
        as_plain = message.plain or peer in self.exchange.afar
        heads = self._heads(peer, message.has)
        entries = [heads.get(key) or self._entry(key, as_plain) for key in message.keys]
        found = {key: each for key, each in zip(message.keys, entries, strict=True) if each is not None}
        told, origins = self.exchange.told(peer), self.deltas.origins(found)
        doubted = [*self._doubts.among(message.keys)]
        return [Send(peer, Pulled(message.req, entries, told, origins, list(heads), doubted))]

    def _heads(self, peer: PeerName, theirs: Mapping[str, Entry]) -> dict[str, Entry]:
        """Our entries without their values, of those keys of which another store has no less, or will have
        when the parts that were sent to it are there. If it has less then, it asks again."""
        heads = {key: head for key in theirs if (head := self.replica.records.head(key)) is not None}
        return {
            key: head
            for key, head in heads.items()
            if includes(theirs[key], head) or self.exchange.has_sent_parts(peer, key)
        }

    def _on_question(self, peer: PeerName, message: Compare | Want, now: Millis) -> Effects:
        if message.epoch > self._ring().epoch:
            return self._wait_for_ring(Received(peer, message))
        if isinstance(message, Compare):
            return [self.reconciler.compare(peer, message)]
        lacking = self.reconciler.lacking(message)
        as_plain = message.plain or peer in self.exchange.afar
        found = {key: entry for key in lacking.keys if (entry := self._entry(key, as_plain)) is not None}
        answer = Wanted(message.epoch, message.part, list(found), list(found.values()), lacking.more)
        answer.origins = self.deltas.origins(found)
        answer.earlier = {key: self._earlier(each, as_plain) for key, each in lacking.earlier.items()}
        return [Send(peer, answer)]

    def _earlier(self, versions: list[Stored], as_plain: bool) -> list[Earlier]:
        """Versions of a key as they are sent: those that can be read."""
        told = self.replica.records.told
        return [told(each, as_plain) for each in versions if not isinstance(each.lattice, Cold | None)]

    def _on_answer(self, peer: PeerName, message: Compared | Wanted, now: Millis) -> Effects:
        was_handover = self.reconciler.handover
        if isinstance(message, Compared):
            effects = self.reconciler.compared(peer, message, now)
        else:
            effects = self.reconciler.wanted(peer, message, now)
        return effects + self._report() if was_handover else effects

    # ------------------------------------------------------------ what must be in memory for all that

    def _loads(self, event: Received) -> Effects:
        """What must be in memory before other stores' messages are taken."""
        if not self.replica.records.cold:
            return []
        message: Any = event.message
        keys: list[str] = []
        if isinstance(message, (Gossip, Heard, Wanted)):  # a small message may end many large values
            told = zip(message.keys, message.entries, strict=True)
            keys = [key for key, entry in told if not self.replica.records.is_replaced(key, entry)]
        elif isinstance(message, Pull):
            keys = message.keys
        elif isinstance(message, Pulled):
            keys = self.pulls.keys(message.req)
        elif isinstance(message, Want):
            return self._loads_of_past(event)
        if isinstance(message, Heard) and (message.plain or message.early):  # what is under way goes again
            keys = [*keys, *self.exchange.sent_keys(event.peer)]
        places = self.replica.keeper.cold(keys)
        return [Load(places, event)] if places else []

    def _loads_of_past(self, event: Received) -> Effects:
        """What must be in memory before another store is sent what it lacks, earlier versions too."""
        keeper, found = self.replica.keeper, self.reconciler.lacking(event.message)  # type: ignore[arg-type]
        places = keeper.cold(found.keys)
        for key, versions in found.earlier.items():
            places += keeper.cold_versions(key, versions)
        return [Load(places, event)] if places else []
