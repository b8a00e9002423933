"""Requests that wait for what other stores have, and what those were asked.

Law: each other store is asked until it answers; a request that waits is given out once, when all have
answered, or when the ring has changed and it must be looked at anew.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, TypeVar

import msgspec

from cloudburst_runtime.anna.doubts import Answers
from cloudburst_runtime.effects import Received, Send
from cloudburst_runtime.ids import Millis, PeerName
from cloudburst_runtime.messages import Entry, Failed, HistoryReply, Pull, VersionReply
from cloudburst_runtime.unanswered import Question, Unanswered, at_rest


class _Waiting:
    """A request that waits for so many answers of those that were ``asked``, each under a number;
    ``replies``: those that are made one."""

    __slots__ = ("asked", "event", "left", "replies")

    def __init__(self, event: Received, left: int, replies: list[Any]) -> None:
        self.event = event
        self.left = left
        self.asked: dict[PeerName, int] = {}
        self.replies = replies


class _Asked(Question):
    """One store was asked something; ``doubts``: of its keys, as they were then."""

    __slots__ = ("doubts", "waiting")

    def __init__(self, store: PeerName, message: Any, waiting: _Waiting, doubts: dict[str, Answers]) -> None:
        super().__init__(store, message)
        self.doubts = doubts
        self.waiting = waiting


class Pulls:
    """What one store has asked others.

    Parameters
    ----------
    resend_ms, is_amid
        As `Unanswered` wants them.
    head
        What is here of a key, without its value. Mostly that is all there is, and nothing need be sent.
    doubts
        Which of some keys are in doubt.

    Examples
    --------
    >>> from cloudburst_runtime.messages import Get
    >>> pulls = Pulls(resend_ms=1000.0, head=lambda key: None)
    >>> get = Received("e1", Get(5, ["k"]))
    >>> [pull] = pulls.begin(get, {"s2": ["k"]}, now=0.0)
    >>> pulls.keys(pull.message.req), pulls.due
    (['k'], 1000.0)
    >>> pulls.take(pull.message.req) is get, pulls.due
    (True, None)
    """

    def __init__(
        self,
        resend_ms: Millis,
        head: Callable[[str], Entry | None],
        is_amid: Callable[[PeerName], bool] = at_rest,
        doubts: Callable[[list[str]], dict[str, Answers]] = lambda keys: {},
    ) -> None:
        self._doubts = doubts
        self._head = head
        self._req = 0
        self._asked: Unanswered[_Asked] = Unanswered(resend_ms, is_amid)
        self._waiting: dict[tuple[PeerName, int], _Waiting] = {}
        self._writing: dict[tuple[PeerName, str], _Waiting] = {}
        """By writer and key, the latest write that waits for stores to have a ring."""

    # ------------------------------------------------------------ asking

    def begin(
        self,
        event: Received,
        lacking: dict[PeerName, list[str]],
        now: Millis,
        epoch: int = 0,
        attempt: int = 0,
    ) -> list[Send]:
        """Let a request wait until these stores have said what they have under these keys, as of `Pull`."""
        asks = {}
        for store, keys in lacking.items():
            has = {key: entry for key in keys if (entry := self._head(key)) is not None}
            asks[store] = Pull(0, keys, epoch=epoch, attempt=attempt, has=has)
        sends = self._begin(event, asks, now)
        if sends and epoch:
            write: Any = event.message
            self._writing[event.peer, write.key] = self._waiting[event.peer, write.req]
        return sends

    def before(self, peer: PeerName, key: str) -> list[PeerName]:
        """Who was asked for a write that still waits: a later one that asks them too does not pass it."""
        waiting = self._writing.get((peer, key))
        return [] if waiting is None else [*waiting.asked]

    def poll(self, event: Received, key: str, stores: tuple[PeerName, ...], now: Millis) -> list[Send]:
        """The same for one key, until so many have answered that they are a majority with this store."""
        sends = self.begin(event, {store: [key] for store in stores}, now)
        if sends:
            self._waiting[event.peer, event.message.req].left = (len(stores) + 1) // 2  # type: ignore[union-attr]
        return sends

    def ask_all(self, event: Received, stores: list[PeerName], now: Millis) -> list[Send]:
        """Ask these stores what a client has asked, which waits for all their answers."""
        return self.ask_further(event, event.message, stores, now)

    def ask_further(
        self, event: Received, question: Any, stores: list[PeerName], now: Millis, *found: Any
    ) -> list[Send]:
        """Ask them something for a request; what was ``found`` so far comes before their answers."""
        return self._begin(event, {store: msgspec.structs.replace(question) for store in stores}, now, *found)

    def _begin(self, event: Received, asks: dict[PeerName, Any], now: Millis, *found: Any) -> list[Send]:
        name = (event.peer, event.message.req)  # type: ignore[union-attr]
        if name in self._waiting:
            return []
        waiting = self._waiting[name] = _Waiting(event, len(asks), [*found])
        sends: list[Send] = []
        for store, message in asks.items():
            self._req += 1
            message.req = waiting.asked[store] = self._req
            doubts = self._doubts(message.keys) if type(message) is Pull else {}
            sends.append(self._asked.ask(_Asked(store, message, waiting, doubts), now))
        return sends

    def again(self, req: int, now: Millis) -> list[Send]:
        """Ask again, for the values themselves: their memory was lost on the way, or ours are gone."""
        asked = self._asked.open.get(req)
        if asked is None or not isinstance(asked.message, Pull):
            return []
        asked.message.plain, asked.message.has = True, {}
        return [self._asked.ask_again(asked, now)]

    def overdue(self, now: Millis) -> list[Send]:
        """What to ask again."""
        return self._asked.overdue(now)

    @property
    def due(self) -> Millis | None:
        """When to look for what is overdue."""
        return self._asked.due

    # ------------------------------------------------------------ answers

    def keys(self, req: int) -> list[str]:
        """What was asked for; nothing if the answer is not waited for."""
        asked = self._asked.open.get(req)
        return asked.message.keys if asked is not None and isinstance(asked.message, Pull) else []

    def stores(self, req: int) -> tuple[PeerName, ...]:
        """All that were asked for the same request."""
        asked = self._asked.open.get(req)
        return () if asked is None else (*asked.waiting.asked,)

    def doubts(self, req: int) -> dict[str, Answers]:
        """Which of them were in doubt then."""
        asked = self._asked.open.get(req)
        return {} if asked is None else asked.doubts

    def take(self, req: int) -> Received | None:
        """A store has answered; return the request that waits no more."""
        asked = self._asked.take(req)
        if asked is None:
            return None
        asked.waiting.left -= 1
        return None if asked.waiting.left else self._end(asked.waiting)

    def take_reply(self, reply: Any) -> tuple[Received | None, list[Any]]:
        """A store has answered; return the request that waits no more, with all answers."""
        asked = self._asked.open.get(reply.req)
        if asked is None:
            return None, []
        asked.waiting.replies.append(reply)
        return self.take(reply.req), asked.waiting.replies

    def _end(self, waiting: _Waiting) -> Received:
        """Nothing is asked for it any more: of a poll, or what is forgotten, some have not answered."""
        for req in waiting.asked.values():
            self._asked.take(req)
        event = waiting.event
        if self._writing.get(written := (event.peer, getattr(event.message, "key", ""))) is waiting:
            del self._writing[written]
        del self._waiting[event.peer, event.message.req]  # type: ignore[union-attr]
        return event

    # ------------------------------------------------------------ giving up

    def forget(self, peer: PeerName, req: int) -> None:
        """Nobody waits for the answer to this request any more."""
        if (waiting := self._waiting.get((peer, req))) is not None:
            self._end(waiting)

    def lose(self, peer: PeerName) -> None:
        """A peer is gone: its requests wait for nothing."""
        for name, req in list(self._waiting):
            if name == peer:
                self.forget(name, req)

    def clear(self) -> list[Received]:
        """Give out all that waits."""
        events = [waiting.event for waiting in self._waiting.values()]
        self._asked.open.clear()
        self._waiting.clear()
        self._writing.clear()
        return events


def merged_history(req: int, replies: list[HistoryReply], versions_max: int) -> HistoryReply:
    """The versions of a key that several stores have, the latest first.

    Examples
    --------
    >>> from cloudburst_runtime.messages import Version
    >>> one, two, three = (Version(stamp, stamp, "c1", "lww", 3, {"s2": stamp}) for stamp in (1, 2, 3))
    >>> replies = [HistoryReply(1, [three, one]), HistoryReply(2, [three, two])]
    >>> both = merged_history(7, replies, versions_max=2)
    >>> [version.number for version in both.versions]
    [3, 2]
    """
    newest = _newest(replies)
    found = {(each.number, each.writer): each for reply in newest for each in reply.versions}
    versions = [found[name] for name in sorted(found, reverse=True)]
    return HistoryReply(req, versions[:versions_max], newest[0].generation)


def merged_version(req: int, replies: list[VersionReply | Failed]) -> VersionReply | Failed:
    """The version that one of several stores has; else why it cannot be had, if one says so."""
    failed = [reply for reply in replies if isinstance(reply, Failed)]
    found = _newest([reply for reply in replies if isinstance(reply, VersionReply)])
    had = [reply for reply in found if reply.entry is not None]
    answers: list[VersionReply | Failed] = [*had, *failed, *found]
    answers[0].req = req
    return answers[0]


Said = TypeVar("Said", HistoryReply, VersionReply)


def _newest(replies: list[Said]) -> list[Said]:
    """What those say who know of the key's last deletion."""
    generation = max((reply.generation for reply in replies), default=0)
    return [reply for reply in replies if reply.generation == generation]
