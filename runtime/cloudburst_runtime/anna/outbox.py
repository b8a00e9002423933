"""Requests that the store has not answered yet, and the one timer by which a cache looks after them.

Law: this file does not know what the requests are for, beyond the fields below.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TypeAlias, TypeVar

from cloudburst_runtime.anna.totals import Draft
from cloudburst_runtime.effects import Record, Send, SetTimer
from cloudburst_runtime.ids import NODE, Micros, Millis, PeerName
from cloudburst_runtime.lattices import AnyLattice
from cloudburst_runtime.lattices.causal import EMPTY, Context
from cloudburst_runtime.lattices.wrap import private_bytes
from cloudburst_runtime.messages import Delete, Entry, Failure, Get, Put
from cloudburst_runtime.unanswered import Question, Unanswered, at_rest
from cloudburst_runtime.vectors import Vector

TIMER = "cache:resend"

SOON_MS = 2.0
"""About how long the node takes to learn of a death."""

UNMARKED: Micros = -1
"""In place of a generation: the key had no mark (`marks`), so it had never been deleted."""


class Answer(Record, frozen=True):
    """An operation is done: for a read an entry per key, for a write what was merged in, or a `Failure`."""

    op: int
    result: list[Entry] | Entry | Failure | None


Effect: TypeAlias = Send | SetTimer | Answer


class Terms(Record, frozen=True):
    """What a session's write comes with.

    Attributes
    ----------
    deps
        The changes that whoever reads it must find.
    generation, seen
        The writes of this key that a causal write replaces: what its session has seen in that generation.
    once, attempt
        Whether to refuse it if the key exists, or did; and which attempt of a call makes it.
    known
        The changes that the writer may have known of when it wrote.
    left
        If the write was left in vain before (`own`): the key's generation then, or `UNMARKED`.
        If its writer has abandoned it and deleted the key: just before that.
    made
        Of one that is published from a record, when that was committed; as in `Put`.
    """

    deps: Vector
    generation: Micros = 0
    seen: Context = EMPTY
    once: bool = False
    known: Vector = {}  # noqa: RUF012
    left: Micros | None = None
    attempt: int = 0
    made: Micros = 0


NO_TERMS = Terms({})


class Request(Question):
    """One request under way, to a store. ``op`` is whom to answer; None once nobody asks any more."""

    __slots__ = ("op",)
    message: Get | Put | Delete

    def __init__(self, op: int | None, message: Get | Put | Delete) -> None:
        super().__init__(NODE, message)
        self.op = op


R = TypeVar("R", bound=Request)


class Reading(Request):
    """Keys being read: ``found`` already, and the rest in ``message``.

    ``parts``, if several stores were asked, are the readings of the same operation that are under way, this
    one among them. They share the list, and what was found. ``floor``: of the whole operation.
    """

    __slots__ = ("confirmed", "epoch", "floor", "found", "keys", "lost", "parts")
    message: Get

    def __init__(
        self, op: int, message: Get, keys: list[str], found: dict[str, Entry], epoch: int, confirmed: bool
    ) -> None:
        self.peer = NODE  # all of it here, as for a `Writing`
        self.message = message
        self.interval = self.due = 0.0
        self.op = op
        self.keys = keys
        self.found = found
        self.epoch = epoch  # of the cache when the request was made, and whether it was confirmed
        self.confirmed = confirmed
        self.parts: list[Reading] = []
        self.floor: Vector = {}
        self.lost = False  # whether the answer named memory that has the value no longer


class Change(Request):
    """A write or a deletion."""

    __slots__ = ()
    message: Put | Delete


class Writing(Change):
    """A put of ``delta``; of a counter, by way of ``draft``; of a session, on its ``terms``."""

    __slots__ = ("delta", "draft", "terms")
    message: Put

    def __init__(
        self,
        op: int | None,
        message: Put,
        delta: AnyLattice,
        draft: Draft | None,
        terms: Terms,
    ) -> None:
        self.peer = NODE  # all of it here: three calls would take as long as the write does in the store
        self.message = message
        self.interval = self.due = 0.0
        self.op = op
        self.delta = delta
        self.draft = draft
        self.terms = terms

    @property
    def nbytes(self) -> int:
        """What of the value is not in shared memory."""
        return private_bytes(self.delta)


class Outbox(Unanswered[Request]):
    """The requests under way, by number.

    Examples
    --------
    >>> outbox = Outbox(resend_ms=1000.0)
    >>> outbox.ask(Request(1, Delete(req=5, key="k", stamp=7)), now=0.0)
    Send(peer='node', message=Delete(req=5, key='k', stamp=7, generation=0, deps={}, stride=1))
    >>> outbox.take_as(Reading, 5) is None, outbox.take_as(Request, 5).op
    (True, 1)
    """

    def __init__(self, resend_ms: Millis, is_amid: Callable[[PeerName], bool] = at_rest) -> None:
        super().__init__(resend_ms, is_amid)
        self._armed: Millis | None = None

    def post(self, request: Request, now: Millis, store: PeerName) -> list[Effect]:
        """Send a request to a store, and again until it is answered."""
        request.peer = store
        send = self.ask(request, now)
        if self._armed is not None and self._armed <= request.due:
            return [send]
        return [send, *self.arm(request.due)]

    def arm(self, due: Millis) -> list[Effect]:
        """Set the timer, unless it goes off early enough anyway."""
        if self._armed is not None and self._armed <= due:
            return []
        self._armed = due
        return [SetTimer(TIMER, due)]

    def hasten(self, request: Request, now: Millis) -> list[Effect]:
        """A request has come too early: send it again in a moment, and then twice as late each time."""
        if request.interval >= self._resend_ms:
            request.interval, request.due = SOON_MS, now + SOON_MS
        return self.arm(request.due)

    def wake(self, now: Millis) -> list[Effect]:
        """The timer has gone off: send again what is overdue. It is to be armed once more."""
        self._armed = None
        return [*self.overdue(now)]

    def take_as(self, kind: type[R], req: int) -> R | None:
        """Remove and return the request of that number; None if there is none, or not of that kind."""
        request = self.open.get(req)
        if not isinstance(request, kind):
            return None
        del self.open[req]
        return request
