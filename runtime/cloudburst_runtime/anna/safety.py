"""What one crash could lose, and that nobody sees it before a second store has it.

Law: a change that only this store has is neither acknowledged nor shown, to readers or to caches; whatever
shows it is kept back (`withheld`), and given out once most owners have it, two at least, this store being
one while it is an owner. A key with one owner is safe once that has it.

Two would do against a crash. But a put has to hear of each deletion that was acknowledged before it, and a
deletion of each put: so their owners have to overlap (Gifford, "Weighted Voting for Replicated Data", SOSP
1979). What an atomic call publishes waits for all owners: one that lacks it might end it with a deletion that
counts as earlier. And stores that may end together (`Members.together`) are not enough among themselves,
if the key has another owner.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Iterable
from typing import Any

from cloudburst_runtime.anna.deltas import Deltas
from cloudburst_runtime.anna.exchange import Exchange
from cloudburst_runtime.anna.replica import ReplicaCore
from cloudburst_runtime.anna.stored import Cold, Stored
from cloudburst_runtime.anna.withheld import Kept, Withheld
from cloudburst_runtime.effects import Send
from cloudburst_runtime.ids import PeerName
from cloudburst_runtime.lattices.wrap import shared_bytes
from cloudburst_runtime.messages import (
    TAKEN,
    Delete,
    Elsewhere,
    Failed,
    Failure,
    GetReply,
    Put,
    PutReply,
    Ring,
    Update,
)

Effects = list[Any]


class Safety:
    """What one store keeps back.

    Parameters
    ----------
    replica, exchange, deltas
        Of the store.
    partners
        The other owners of a key.
    owns
        Whether this store is one.
    """

    def __init__(
        self,
        replica: ReplicaCore,
        exchange: Exchange,
        deltas: Deltas,
        partners: Callable[[str], tuple[PeerName, ...]],
        owns: Callable[[str], bool],
    ) -> None:
        self._replica = replica
        self._exchange = exchange
        self._deltas = deltas
        self._partners = partners
        self._owns = owns
        self._withheld = Withheld()
        self._turned_away: set[tuple[PeerName, int]] = set()
        """The deletions that are to come here again, by their senders and numbers."""

    def tell_anew(self, ring: Ring, is_unsure: Callable[[str], bool]) -> Effects:
        """Keys have other owners, who have none of what is kept back; give out what needs none any more.

        Who has written a key that ``is_unsure`` is to ask again, by this ring.
        """
        for key, seq in self._withheld.shown:
            self.tell(key, seq)
        unsure = filter(is_unsure, self._withheld.keys)
        effects = [effect for key in unsure for effect in self._turn_away(key, ring)]
        return effects + [effect for key in self._withheld.keys for effect in self.release(key)]

    def _turn_away(self, key: str, ring: Ring) -> Effects:
        """All writes that wait for the key, but puts that were deleted here since."""
        effects: Effects = []
        for kept in self._withheld.take(key):
            reply = kept.send.message
            if isinstance(reply, PutReply) and (kept.deletes or not kept.ended_by):
                effects.append(Send(kept.send.peer, Elsewhere(reply.req, ring)))
                if kept.deletes and self._owns(key):
                    self._turned_away.add((kept.send.peer, reply.req))
            else:
                self._withheld.add(kept)
        return effects

    def tell(self, key: str, first: int | None = None) -> None:
        """The other owners are to be told of the key's last change, or of all from the ``first`` on."""
        record = self._replica.records.find(key)
        if record is not None:
            partners = self._partners(key)
            part = self._deltas.nbytes(key, record.seq)
            if part is None:
                part = _travelling(record, not self._exchange.afar.keys().isdisjoint(partners))
            self._exchange.change(key, part, first or record.seq, partners, record.nbytes)

    def _is_safe(self, key: str, seq: int, for_all: bool = False) -> bool:
        """Whether most owners have the key's changes up to this one, or all of them.

        This store does not count once the key is others': after two deaths, only owners are waited for.
        """
        partners = self._partners(key)
        having = 0
        for name in partners:  # asked twice for each put: a generator would take longer than the rest
            having += self._exchange.has(name, key, seq)
        if for_all or having in (0, len(partners)):
            return having == len(partners)
        is_most = 2 * having >= len(partners) if self._owns(key) else 2 * having > len(partners)
        return is_most and not self._may_end_at_once(key, seq, partners)

    def _may_end_at_once(self, key: str, seq: int, partners: tuple[PeerName, ...]) -> bool:
        """Whether those that may end together are the only owners that have the change, though not all."""
        together = self._exchange.together
        if not together or (self._replica.name not in together and self._owns(key)):
            return False
        others = [name for name in partners if name not in together]
        return bool(others) and not any(self._exchange.has(name, key, seq) for name in others)

    def _unsafe(self, keys: Iterable[str]) -> list[tuple[str, int]]:
        """The keys whose last change only this store may have."""
        find = self._replica.records.find
        return [
            (key, record.seq)
            for key in keys
            if (record := find(key)) is not None and not self._is_safe(key, record.seq)
        ]

    def guard(self, keys: Iterable[str], effects: Effects, write: Put | Delete | None = None) -> Effects:
        """Keep back whatever shows the last change of one of the keys, until that is safe."""
        shows = self._unsafe(keys)
        if not shows:
            if type(write) is Delete and (self._turned_away or len(self._partners(write.key)) > 1):
                for effect in effects:  # it may have come before, and have missed a value then
                    if type(effect) is Send and is_merged(write, effect.message):
                        self._tell_of_deletion(write.key, Kept(effect, shows, deletes=True))
            return effects
        out: Effects = []
        for effect in effects:
            message = effect.message if type(effect) is Send else None
            if isinstance(message, GetReply) and write is not None:  # it waited for this key, and others
                self._withheld.add(Kept(effect, shows + self._unsafe(self._withheld.keys)))
            elif is_merged(write, message):
                is_published = type(write) is Put and write.made > 0
                self._withheld.add(Kept(effect, shows, type(write) is Delete, is_published))
            elif isinstance(message, (GetReply, Update)) or _is_taken(message):
                self._withheld.add(Kept(effect, shows))
            else:
                out.append(effect)
        return out

    def refuse(self, changes: Container[tuple[str, int]], failure: Failure) -> Effects:
        """Changes were taken back: nothing that waited for them is given out, and writers learn why."""
        for key in self._withheld.keys:  # a deletion among them has `ended` nothing
            generation = self._replica.records.generation(key)
            for kept in self._withheld.take(key):
                self._withheld.add(kept if kept.ended_by <= generation else kept._replace(ended_by=0))
        return [
            Send(send.peer, Failed(send.message.req, failure))
            for send in self._withheld.drop(changes)
            if isinstance(send.message, PutReply)
        ]

    def forget(self, keys: Container[str]) -> None:
        """The values of these keys are lost, perhaps untold: who waits for an answer will ask again."""
        self._withheld.drop({change for change in self._withheld.shown if change[0] in keys})

    def ended(self, key: str) -> None:
        """The key is deleted here. Writes that wait were before that, and another owner may have shown them:
        they are not to be made again."""
        generation = self._replica.records.generation(key)
        for kept in self._withheld.take(key):
            self._withheld.add(kept._replace(ended_by=generation))

    def release(self, key: str) -> Effects:
        """Give out what shows nothing any more that is not safe."""
        effects: Effects = []
        for kept in self._withheld.take(key):
            shows = [(key, seq) for key, seq in kept.shows if not self._is_safe(key, seq, kept.for_all)]
            if shows:
                self._withheld.add(kept._replace(shows=shows))
                continue
            self._tell_of_deletion(key, kept)
            effects.append(kept.send)
        return effects

    def _tell_of_deletion(self, key: str, kept: Kept) -> None:
        """If another store's has overtaken a put, that is made again. So is a deletion that has missed a
        value: where there is a third owner, that may have been acknowledged without this one."""
        reply = kept.send.message
        if isinstance(reply, PutReply):
            may_lag = len(self._partners(key)) > 1
            if kept.deletes and (asked := (kept.send.peer, reply.req)) in self._turned_away:
                self._turned_away.remove(asked)
                may_lag = True
            record = self._replica.records.find(key)
            if record is not None and record.generation > max(reply.generation, kept.ended_by):
                reply.generation = record.generation
                has_missed = kept.deletes and record.lattice is not None
                reply.outdated = has_missed and may_lag


def _travelling(record: Stored, afar: bool) -> int:
    """How many bytes a record takes in a message, which goes to other hosts as well if ``afar``."""
    if record.lattice is None or isinstance(record.lattice, Cold):
        return 0
    return record.nbytes if afar else record.nbytes - shared_bytes(record.lattice)


def is_merged(write: Put | Delete | None, reply: Any) -> bool:
    """Whether this acknowledges a write that was merged, and not one that has to be put again."""
    if write is None or not isinstance(reply, PutReply):
        return False
    return not reply.outdated if isinstance(write, Delete) else reply.generation == write.generation


def _is_taken(reply: Any) -> bool:
    """Whether this refuses a write because there is such a key, which may be of the writer's first try."""
    return isinstance(reply, Failed) and reply.failure.kind == TAKEN
