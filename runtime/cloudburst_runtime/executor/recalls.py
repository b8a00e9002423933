"""What an executor asks of those who keep what its tasks read, and of clients when that is in vain.

Law: a holder is asked again, ever less often, until it has answered, nobody waits for it, or the reading has
gone *astray*: then its attempt cannot be what its level promises, is read for no more, and its client is
asked for another attempt, until this one is over.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

import msgspec

from cloudburst_runtime.effects import Send, SetTimer
from cloudburst_runtime.executor.kept import place
from cloudburst_runtime.executor.tasks import Attempt, Task
from cloudburst_runtime.ids import Millis, PeerName
from cloudburst_runtime.messages import Astray, Due, Entry, Recall, Session
from cloudburst_runtime.unanswered import BACKOFF_MAX, Question, Unanswered

Effects = list[Any]

NOTHING_DUE: Mapping[str, Due] = {}

TIMER = "recall"


class Reading(msgspec.Struct):
    """A read of several keys by a task: what has been found so far."""

    op: int
    task: Task
    keys: list[str]
    distinct: int
    """How many different keys these are."""
    wait: bool
    found: dict[str, Entry] = {}
    parts: list[int] = []
    """Operations of the cache that it waits for."""
    recalls: list[int] = []
    """The numbers of what holders were asked for it."""
    astray: bool = False
    """Whether it is never answered, because its attempt is to be given up."""

    @property
    def attempt(self) -> Attempt:
        """Whose reading it is."""
        return self.task.id[:3]

    @property
    def session(self) -> Session:
        """What its call knows of the store."""
        assert self.task.session is not None, self.task
        return self.task.session


class Asked(Question):
    """An entry that a holder was asked for, and the one ``at_hand``, which it may turn out to be."""

    __slots__ = ("at_hand", "reading")
    message: Recall

    def __init__(self, holder: PeerName, recall: Recall, reading: Reading, at_hand: Entry | None) -> None:
        super().__init__(holder, recall)
        self.reading = reading
        self.at_hand = at_hand


class Recalls:
    """What one executor has asked for, and has not been given.

    Parameters
    ----------
    name
        The executor's name.
    resend_ms
        The first interval after which an unanswered recall is sent again.
    next_req
        The source of request numbers.
    cached
        What the executor's cache has of a key, however old.
    """

    def __init__(
        self,
        name: PeerName,
        resend_ms: Millis,
        next_req: Callable[[], int],
        cached: Callable[[str], Entry | None],
    ) -> None:
        self._name = name
        self._resend_ms = resend_ms
        self._next_req = next_req
        self._cached = cached
        self._asked: Unanswered[Asked] = Unanswered(resend_ms)
        self._astray: dict[Attempt, Astray] = {}
        self._armed = False

    @property
    def pending(self) -> int:
        """Recalls that were not answered."""
        return len(self._asked.open)

    @property
    def astray(self) -> list[Attempt]:
        """Those whose clients are asked for other ones."""
        return list(self._astray)

    # ------------------------------------------------------------ holders

    def ask(
        self, reading: Reading, key: str, holder: PeerName, now: Millis, beside: list[PeerName] | None = None
    ) -> Effects:
        """Ask a holder for what the reading's call reads of a key. With ``beside``, the executors that may
        have read it by themselves, the holder is to fix that if need be."""
        session, attempt, fix = reading.session, reading.attempt, beside is not None
        floor, wait = reading.task.floor, fix and reading.wait
        wrote = dict(place(key, session)[1])
        recall = Recall(self._next_req(), self._name, *attempt, key, wrote, fix, floor, wait)
        reading.recalls.append(recall.req)
        recall.session = _due(session, key) if fix else None
        if beside is not None:
            recall.start, recall.beside = session.start, beside
        at_hand = self._cached(key)
        if at_hand is not None and at_hand.lattice is not None:
            recall.has = at_hand.version
        asked = Asked(holder, recall, reading, at_hand)
        return [self._asked.ask(asked, now), *self._arm(now + self._resend_ms)]

    def take(self, req: int) -> Asked | None:
        """What was asked for with this number, if it has not been answered: now it is."""
        return self._asked.take(req)

    def ask_plain(self, asked: Asked, now: Millis) -> Effects:
        """What has come lies where it cannot be read any more: ask once more, for the values themselves."""
        asked.message = msgspec.structs.replace(asked.message, plain=True)
        return [self._asked.ask_again(asked, now), *self._arm(asked.due)]

    def forget(self, reading: Reading) -> None:
        """Nobody waits any more for this reading."""
        while reading.recalls:
            self._asked.take(reading.recalls.pop())

    def at(self, holder: PeerName) -> list[tuple[Reading, str]]:
        """The readings that wait for this holder, each with the key that it was asked for last."""
        asked = self._asked.sent_to(holder)
        last = {each.reading.op: (each.reading, each.message.key) for each in asked}
        return list(last.values())

    # ------------------------------------------------------------ clients

    def go_astray(
        self,
        reading: Reading,
        why: str,
        now: Millis,
        due: Mapping[str, Due] = NOTHING_DUE,
        lost: bool = False,
    ) -> Effects:
        """Ask the client of this reading's attempt for another one, until it is over."""
        reading.astray = True
        self.forget(reading)
        _, number, attempt = reading.attempt
        free = reading.session.level == "atomic"
        self._astray[reading.attempt] = Astray(number, attempt, self._name, why, free, lost, dict(due))
        return [*self._say_astray(), *self._arm(now + self._resend_ms)]

    def release(self, attempt: Attempt) -> None:
        """This attempt is over: its client need not be asked."""
        self._astray.pop(attempt, None)

    def _say_astray(self) -> Effects:
        return [Send(client, message) for (client, _, _), message in self._astray.items()]

    # ------------------------------------------------------------ again

    def on_timer(self, now: Millis) -> Effects:
        """Send again what was not answered."""
        self._armed = False
        effects = [*self._asked.overdue(now), *self._say_astray()]
        dues = [] if self._asked.due is None else [self._asked.due]
        dues += [now + BACKOFF_MAX * self._resend_ms] if self._astray else []
        return [*effects, *(self._arm(min(dues)) if dues else [])]

    def _arm(self, due: Millis) -> Effects:
        if self._armed:
            return []
        self._armed = True
        return [SetTimer(TIMER, due)]


def _due(session: Session, key: str) -> Session | None:
    """At ``atomic``, what this key is due. Whether the answer goes with all that was read, the asker sees."""
    if session.level != "atomic":
        return None
    due = session.due.get(key)
    return Session("atomic", due={} if due is None else {key: due})
