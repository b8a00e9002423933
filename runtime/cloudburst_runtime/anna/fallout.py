"""What else has not happened when a change cannot be written: the later events of its batch have seen it.

Law: pure; knows places and kinds of messages, and no value. What changed the same key afterwards is taken
back as well, and nothing is sent that may show the change. Each such message is a question or an answer
that is repeated until it gets through, or an update of which its cache will find the gap; and most
requests do not wait for that, but are taken again at once.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from msgspec.structs import replace

from cloudburst_runtime.anna.durable import change_of, is_version, key_of
from cloudburst_runtime.anna.stored import Change
from cloudburst_runtime.effects import Persist, Received, Send
from cloudburst_runtime.ids import PeerName
from cloudburst_runtime.messages import (
    Compare,
    Compared,
    Delete,
    Failure,
    Fates,
    FatesReply,
    Get,
    GetReply,
    GetVersion,
    Gossip,
    Heard,
    History,
    HistoryReply,
    Keys,
    KeysReply,
    Pull,
    Pulled,
    Put,
    PutReply,
    Settled,
    Update,
    VersionReply,
    Want,
    Wanted,
)

REPEATABLE = (Delete, Get, Keys, History, GetVersion, Gossip, Pull, Fates, Compare, Want)
"""Messages that a store may take once more, to answer them as it would have. A put is refused with what it
came upon; a deletion is not, for that is how room is made."""

_TO_STORES = (Gossip, Heard, Pulled, FatesReply, Compared, Wanted, Settled)
_TELLING = (GetReply, KeysReply, HistoryReply, VersionReply, *_TO_STORES)
"""Messages that may say something of any key."""


class Fallout:
    """The changes of one batch that are to be taken back, as far as its events have been gone through.

    Examples
    --------
    >>> from cloudburst_runtime.anna.replica import ReplicaCore
    >>> from cloudburst_runtime.config import Config
    >>> from cloudburst_runtime.lattices import Max
    >>> replica, fallout = ReplicaCore(Config(state_dir="somewhere")), Fallout()
    >>> [persist, acknowledgement] = replica.handle(Received("c1", Put(1, "k", Max(1))), 0.0)
    >>> fallout.lose([persist], Failure("StorageFull", "no room"))
    >>> fallout.under(Received("c1", Put(2, "k", Max(2))), []).kind
    'StorageFull'
    >>> fallout.sift(Received("c1", Keys(3)), [Send("c1", KeysReply(3, ["k"], [], [], [], [], []))])
    []
    """

    def __init__(self) -> None:
        self._lost: dict[str, Failure] = {}
        self._first: int | None = None
        self._has_failed = False

    def lose(self, persists: Iterable[Persist], failure: Failure) -> None:
        """These were not written; those count that were to make a change last."""
        self._has_failed = True
        for persist in lasting(persists):
            self._lost.setdefault(key_of(persist.place), failure)
            number = change_of(persist.place)
            self._first = number if self._first is None else min(self._first, number)

    def under(self, event: Any, persists: Iterable[Persist]) -> Failure | None:
        """Why something is lost on which an event rests that persists these; None if nothing is."""
        keys = [key_of(each.place) for each in persists if is_version(each.place)]
        if type(event) is Received and isinstance(event.message, Put | Delete):
            keys.append(event.message.key)
        elif type(event) is Received and type(event.message) is Get:  # its answer may have been kept back
            keys += event.message.keys
        return next((self._lost[key] for key in keys if key in self._lost), None)

    def sift(self, event: Any, effects: list[Any]) -> list[Any]:
        """What may be done of the effects of an event that rests on nothing lost."""
        if self._first is None:  # no key has lost anything, but gossip may count as not taken
            return [each for each in effects if not (self._has_failed and _is_heard(each))]
        kept = [each for each in effects if type(each) is not Send or not self._shows(event, each)]
        return [_modest(each) for each in kept]

    def _shows(self, event: Any, send: Send) -> bool:
        message = send.message
        assert self._first is not None
        if type(message) is Update:
            return message.key in self._lost and message.seq >= self._first
        if type(message) is PutReply:  # one that was kept back does not say for which key
            return message.seq >= self._first and request_of(send) != request_of(event)
        return type(message) in _TELLING


def lasting(persists: Iterable[Persist]) -> list[Persist]:
    """Those that make a change last, and do not only let a value leave memory."""
    versions = (each for each in persists if is_version(each.place))
    return [each for each in versions if each.undo and type(each.undo[-1]) is Change]


def request_of(what: Any) -> tuple[PeerName, int] | None:
    """Whose request, and which, an event brings or an effect answers; None if it is of no request."""
    if type(what) not in (Received, Send) or not hasattr(what.message, "req"):
        return None
    return what.peer, what.message.req


def _is_heard(effect: Any) -> bool:
    return type(effect) is Send and type(effect.message) is Heard


def _modest(effect: Any) -> Any:
    """The same, without saying what is here of other stores' changes: some of them may be taken back."""
    if type(effect) is Send and type(effect.message) is Update:
        return Send(effect.peer, replace(effect.message, known={}))
    return effect
