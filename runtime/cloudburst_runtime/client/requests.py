"""What a client has asked the node and the store, and has no answer to yet.

Law: each request is sent until it is answered or nobody waits for it any more (`unanswered`); each answer
goes out as one `Answered`.
"""

from __future__ import annotations

from collections.abc import Callable
from itertools import count
from typing import Any

from cloudburst_runtime.anna.cache import CacheCore
from cloudburst_runtime.anna.in_turn import InTurn
from cloudburst_runtime.anna.meetings import Sights
from cloudburst_runtime.anna.outbox import Answer
from cloudburst_runtime.client.admission import Admission, Reading
from cloudburst_runtime.client.blocks import Block
from cloudburst_runtime.client.calls import Answered, Store
from cloudburst_runtime.client.session import ClientSession
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import PeerLost, Received, Record, Send, Timer, Unreached
from cloudburst_runtime.ids import NODE, HybridClock, Millis, PeerName
from cloudburst_runtime.lattices import AnyLattice
from cloudburst_runtime.levels import DEPENDENT
from cloudburst_runtime.messages import Entry, Failed, Failure, GetVersion, History
from cloudburst_runtime.unanswered import Question, Unanswered, at_rest
from cloudburst_runtime.vectors import Vector, joined

Effects = list[Any]


class _Asked(Record, frozen=True):
    """A store operation under way: whose session it is of, and what was asked."""

    session: ClientSession
    keys: list[str]
    kind: str
    in_turn: InTurn | None = None


class Requests:
    """The requests of one client.

    Parameters
    ----------
    config, name, clock, is_amid
        As of the client's core; the store's end is made with them.

    Examples
    --------
    >>> from cloudburst_runtime.messages import Keys
    >>> requests = Requests(Config(resend_ms=1000.0), "c1", HybridClock(0))
    >>> requests.ask(Keys(requests.next_req()), now=0.0).peer
    'node'
    >>> requests.overdue(now=999.0), len(requests.overdue(now=1000.0))
    ([], 1)
    """

    def __init__(
        self,
        config: Config,
        name: PeerName,
        clock: HybridClock,
        is_amid: Callable[[PeerName], bool] = at_rest,
    ) -> None:
        self.next_req = count(1).__next__
        """A fresh number for a request or a store operation; from any thread."""
        self._own = ClientSession()
        self.sights = Sights()
        self._asked: dict[int, _Asked] = {}
        self._written: dict[int, Callable[[Failure | None, Millis], Effects]] = {}
        self._unsure_max = config.unsure_max
        self._doubted: dict[int, tuple[Block, list[str]]] = {}
        self.unanswered: Unanswered[Question] = Unanswered(config.resend_ms, is_amid)
        self.store = CacheCore(config, name, clock, False, self.next_req, is_amid)
        self._admission = Admission(self.store, self.next_req, self.ask, self._shown)

    # ------------------------------------------------------------ the node

    def ask(self, message: Any, now: Millis) -> Send:
        """Send a request, and keep it until it is answered."""
        return self.unanswered.ask(Question(self._peer_of(message), message), now)

    def _peer_of(self, message: Any) -> PeerName:
        """Whom to ask: a store about a key of its own, the node about all else."""
        return self.store.store_of(message.key) if isinstance(message, History | GetVersion) else NODE

    def take(self, req: int) -> bool:
        """This request is answered; False if it was not waited for."""
        return self.unanswered.take(req) is not None

    def overdue(self, now: Millis) -> Effects:
        """What to send again."""
        again = self.unanswered.overdue(now)
        return [Send(self._peer_of(send.message), send.message) for send in again]  # keys may have moved

    def answer_all(self, failure: Failure, now: Millis) -> Effects:
        """The node is gone, and the store with it."""
        asked = list(self.unanswered.open)
        self.unanswered.open.clear()
        answers = [effect for req in asked for effect in self._told(req, failure, now)]
        return answers + self._answered(self.store.fail(failure), now)

    # ------------------------------------------------------------ the store

    def on_store(self, event: Store, floor: Vector, now: Millis) -> Effects:
        """Begin a store operation; a read includes all changes up to ``floor``."""
        op, kind, given = event.op, event.kind, event.arguments
        session = event.session
        if session is None:
            session = self._own
        else:
            floor = joined(floor, session.floor)
        if kind == "read":
            keys = given[0]
            in_turn = InTurn(keys, floor) if session.level in DEPENDENT and len(keys) > 1 else None
            self._asked[op] = _Asked(session, keys, kind, in_turn)
            return self._answered(self.store.read(op, in_turn.wanted if in_turn else keys, floor, now), now)
        key = given[0]
        self._asked[op] = _Asked(session, [key], kind)
        lattice = given[1] if kind == "write" else None
        terms = session.terms(key, floor, self.sights.of(key), lattice)
        if lattice is not None:
            sync = given[2] if len(given) > 2 else None
            return self._answered(self.store.write(op, key, lattice, now, sync, terms), now)
        return self._answered(self.store.delete(op, key, now, terms), now)

    def write(
        self, key: str, lattice: AnyLattice, written: Callable[[Failure | None, Millis], Effects], now: Millis
    ) -> Effects:
        """Begin a write of the core's own; ``written`` is told why it has failed, or None."""
        op = self.next_req()
        self._written[op] = written
        return self._answered(self.store.write(op, key, lattice, now), now)

    def settle(self, session: ClientSession, floor: Vector, now: Millis, spared: int = 0) -> Effects:
        """Look up what the blocks of a session are unsure of, if that is much: each call is told of it all.

        Not from another host: the values would have to travel. ``spared``: so many keys are not much.
        """
        effects: Effects = []
        for block in () if self.store.plain else session.all_blocks():
            if keys := block.doubt(max(spared, self._unsure_max)):
                op = self.next_req()
                self._doubted[op] = block, keys
                effects += self.store.read(op, keys, floor, now)
        return self._answered(effects, now)

    def held(self, keys: list[str], floor: Vector) -> list[AnyLattice | None] | None:
        """What is read of keys without a session, if the store keeps this client informed of them; else None.

        That is what the store has, but for news on its way here: the caller is to see that there is none.
        """
        interest = self.store.interest
        if interest is None or not self.store.has_one_store:
            return None
        found: list[AnyLattice | None] = []
        for key in keys:
            entry = self.store.peek(key, floor)
            if entry is None:
                return None
            interest.used(key)
            self.sights.note(key, entry.version)
            found.append(self._own.read(key, entry).lattice)
        return found

    def forget(self, req: int, now: Millis) -> Effects:
        """Nobody waits for the answer of this request or operation any more."""
        self._asked.pop(req, None)
        effects: Effects = []
        for each in (req, *self._admission.forget(req)):
            self.take(each)
            effects += self.store.cancel(each)
        return self._answered(effects, now)

    def handle(self, event: Received | Timer | PeerLost, now: Millis) -> Effects:
        """Take an answer, the loss of a store, or whatever else may be for the store."""
        if type(event) is Received:
            message: Any = event.message
            req = getattr(message, "req", None)
            if req in self.unanswered.open and self.take(req):
                return self._told(req, message.failure if type(message) is Failed else message, now)
        effects = self._answered(self.store.handle(event, now), now)
        if type(event) is PeerLost:  # by now the keys have other stores
            effects += [self.ask(each.message, now) for each in self.unanswered.sent_to(event.peer)]
        return effects

    def on_unreached(self, event: Unreached, now: Millis) -> Effects:
        """What waits for this store fails. It is not lost, which would be for good."""
        store = event.peer
        questions = [
            req for req, each in self.unanswered.open.items() if self._peer_of(each.message) == store
        ]
        failure = Failure("RuntimeUnavailable", f"no connection to store {store} can be made: {event.reason}")
        effects = self._answered(list(self.store.refuse(store, failure, now)), now)
        for req in questions:
            effects += [*self._told(req, failure, now), *self.forget(req, now)]
        return effects

    def _told(self, req: int, answer: Any, now: Millis) -> Effects:
        """An answer is for who has asked, or for a read of a block that goes on from there."""
        follows = self._admission.told(req, answer, now)
        return [Answered(req, answer)] if follows is None else self._answered(follows, now)

    def _answered(self, effects: Effects, now: Millis) -> Effects:
        answered: Effects = []
        for effect in effects:
            if type(effect) is Answer:
                answered += self._answer(effect, now)
            else:
                answered.append(effect)
        return answered

    def _answer(self, answer: Answer, now: Millis) -> Effects:
        """What the store says becomes what the session sees."""
        op, result = answer.op, answer.result
        asked = self._asked.pop(op, None)
        if asked is None and op in self._doubted:
            block, keys = self._doubted.pop(op)
            if isinstance(result, list):
                block.settled(zip(keys, result, strict=True), now)
            else:
                block.unsettled()
            return []
        if asked is None and op in self._written:
            return self._written.pop(op)(result if type(result) is Failure else None, now)
        if asked is None or type(result) is Failure:
            return self._told(op, result, now)
        session, keys = asked.session, asked.keys
        if asked.kind != "read":
            assert result is None or type(result) is Entry, answer
            floor = self.store.floor
            self.sights.note(keys[0], floor)
            session.wrote(keys[0], result, floor)
            return [Answered(op, None)]
        assert isinstance(result, list), answer
        if (in_turn := asked.in_turn) is not None:
            in_turn.take(result, of_one_moment=self.store.has_one_store)
            if in_turn.wanted:
                self._asked[op] = asked
                return self._answered(self.store.read(op, in_turn.wanted, in_turn.floor, now), now)
            result = in_turn.entries()
        if session.blocks:
            reading = Reading(op, session, keys, result)
            return self._answered(self._admission.admit(reading, now), now)
        found = []
        for key, entry in zip(keys, result, strict=True):
            self.sights.note(key, entry.version)
            found.append(session.read(key, entry).lattice)
        return [Answered(op, found)]

    def _shown(self, op: int, keys: list[str], entries: list[Entry]) -> Answered:
        """What a block reads may be older than what the store has, or be its own write."""
        for key, entry in zip(keys, entries, strict=True):
            if entry.version:
                self.sights.note(key, entry.version)
        return Answered(op, [entry.lattice for entry in entries])
