"""Questions that no store can answer alone: which keys there are, and which versions of one.

Law: nothing is written here, and nothing that other stores answer is kept. A store that asks is told only
what is here.

The store that is asked asks the others (`pulls`), and makes one answer of theirs and its own. What a store
that is away may have alone is waited for (`absent`), and so is the heir of one that has died.

A deletion is acknowledged once most owners have it. Where another may have the key, or one that is handing
it over or has not dropped it since, all are asked a second time: which of the keys that were listed they know
to be deleted (`listings`).
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any

from msgspec.structs import replace

from cloudburst_runtime.anna.absent import Absent, reason
from cloudburst_runtime.anna.listings import deleted_keys, fates, merged_keys, merged_names, without
from cloudburst_runtime.anna.partner import Effects, Partner
from cloudburst_runtime.anna.pulls import merged_history, merged_version
from cloudburst_runtime.anna.replica import ReplicaCore
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Received, Send
from cloudburst_runtime.ids import Millis, PeerName
from cloudburst_runtime.messages import (
    Failed,
    Fates,
    FatesReply,
    GetVersion,
    History,
    HistoryReply,
    Keys,
    KeysReply,
    VersionReply,
)


class Surveyor(Partner):
    """A store that answers for all; its parameters are those of `Partner`."""

    def __init__(self, config: Config, replica: ReplicaCore, is_amid: Callable[[PeerName], bool]) -> None:
        super().__init__(config, replica, is_amid)
        self.absent = Absent(config.away_ms)
        self._history_max = config.history_max
        self._handlers |= {
            Keys: self._on_keys,
            KeysReply: self._on_keys_reply,
            Fates: self._on_fates,
            FatesReply: self._on_fates_reply,
            History: self._on_past,
            GetVersion: self._on_past,
            HistoryReply: self._on_asked,
            VersionReply: self._on_asked,
            Failed: self._on_asked,
        }

    def _is_absent(self, event: Received, keys: Iterable[str], now: Millis) -> bool:
        """Whether a request has to wait for a store that is away."""
        owners = self._ring()
        for key in keys:
            names = owners.awaited(key)
            if names:
                self.absent.wait(event, reason(key, names, owners.ring.estates), now)
                return True
        return False

    # ------------------------------------------------------------ all keys

    def _others(self) -> list[PeerName]:
        return [name for name in self._ring().ring.live if self._is_store(name)]

    def _on_keys(self, peer: PeerName, message: Keys, now: Millis) -> Effects:
        """A list of all keys: those of all stores, unless a store asks."""
        if not self._is_store(peer) and self._ring().awaits_heir():
            return self._wait_for_ring(Received(peer, message))
        others = self._others()
        event, epoch = Received(peer, message), self._ring().epoch
        if others and not self._is_store(peer):
            return self.pulls.ask_further(event, replace(message, epoch=epoch), others, now)
        effects: Effects = list(self.replica.handle(event, now))
        if self._is_store(peer):
            effects[0].message.strays = message.epoch != epoch or self.reconciler.has_strays
        return effects

    def _on_keys_reply(self, peer: PeerName, message: KeysReply, now: Millis) -> Effects:
        event, replies = self.pulls.take_reply(message)
        if event is None:
            return []
        asked: Any = event.message
        mine, *more = self.replica.handle(event, now)
        replies = [mine.message, *replies]  # type: ignore[union-attr]
        merge = merged_names if asked.bare else merged_keys
        listed = merge(asked.req, replies, asked.limit)
        has_strays = self.reconciler.has_strays or any(reply.strays for reply in replies)
        question = Fates(0, listed.keys if has_strays else self._ring().beyond_two(listed.keys))
        if question.keys:
            return [*self.pulls.ask_further(event, question, self._others(), now, (listed, question)), *more]
        return [Send(event.peer, listed), *more]

    def _on_fates(self, peer: PeerName, message: Fates, now: Millis) -> Effects:
        return [Send(peer, fates(self.replica.records, message))]

    def _on_fates_reply(self, peer: PeerName, message: FatesReply, now: Millis) -> Effects:
        event, replies = self.pulls.take_reply(message)
        if event is None:
            return []
        (listed, question), *theirs = replies
        gone = deleted_keys([fates(self.replica.records, question), *theirs])
        return [Send(event.peer, without(listed, gone) if gone else listed)]

    # ------------------------------------------------------------ the versions of one

    def _on_past(self, peer: PeerName, message: History | GetVersion, now: Millis) -> Effects:
        """Each owner may know versions that another does not know yet: what all have is shown."""
        event = Received(peer, message)
        absent = self._ring().has_absent and not self._is_store(peer)
        if absent and self._is_absent(event, [message.key], now):
            return []
        if not self._is_store(peer) and self._ring().awaits_heir(message.key):
            return self._wait_for_ring(event)
        here = isinstance(message, GetVersion) and self.replica.records.asked(message)
        others = self._holders(message.key)
        if (here and message.key not in self.replica.keeper.unreadable) or not others or self._is_store(peer):
            return list(self.replica.handle(event, now))
        return self.pulls.ask_all(event, others, now)

    def _on_asked(
        self, peer: PeerName, message: HistoryReply | VersionReply | Failed, now: Millis
    ) -> Effects:
        event, replies = self.pulls.take_reply(message)
        if event is None:
            return []
        asked: Any = event.message
        mine, *more = self.replica.handle(event, now)
        if type(mine) is not Send:  # the version has come here meanwhile, and is to be loaded
            return [mine]
        replies = [mine.message, *replies]
        if isinstance(asked, GetVersion):
            return [Send(event.peer, merged_version(asked.req, replies)), *more]
        return [Send(event.peer, merged_history(asked.req, replies, self._history_max)), *more]
