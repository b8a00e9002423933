"""Gossip with the other stores: a stream of changed entries to each, and one from each.

Law: what is in the entries is read when they are sent; which store keeps which key is said by whoever
reports a change. The numbers are `gossip`'s.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable

from cloudburst_runtime.anna.deltas import Deltas
from cloudburst_runtime.anna.doubts import Doubts
from cloudburst_runtime.anna.gossip import Batch, Incoming, Outgoing
from cloudburst_runtime.effects import Send
from cloudburst_runtime.ids import Millis, PeerName
from cloudburst_runtime.messages import Entry, Gossip, Heard, Told
from cloudburst_runtime.unanswered import at_rest


class Exchange:
    """The streams of one store.

    Parameters
    ----------
    resend_ms
        When gossip that was not acknowledged is sent again.
    entry
        What the store has under a key; with True, its values plain.
    seq
        How many changes the store has made.
    deltas
        What these have brought.
    doubts
        The keys of which the store may have less than it had.
    is_amid
        As `Unanswered` wants it, and for the same reason.
    """

    def __init__(
        self,
        resend_ms: Millis,
        entry: Callable[[str, bool], Entry | None],
        seq: Callable[[], int],
        deltas: Deltas,
        doubts: Doubts,
        is_amid: Callable[[PeerName], bool] = at_rest,
    ) -> None:
        self.epoch = 0
        """Of the ring by which changes are told."""
        self.afar: dict[PeerName, None] = {}
        """The stores on other hosts."""
        self.together: list[PeerName] = []
        """As of the ring's present `Members`."""
        self._resend_ms = resend_ms
        self._entry = entry
        self._seq = seq
        self._deltas = deltas
        self._doubts = doubts
        self._is_amid = is_amid
        self._out: dict[PeerName, Outgoing] = {}
        self._into: dict[PeerName, Incoming] = {}
        self._among: dict[tuple[PeerName, ...], tuple[PeerName, ...]] = {}  # a put asks three times

    # ------------------------------------------------------------ the stores

    def meet(self, stores: Iterable[PeerName], afar: Iterable[PeerName] = ()) -> None:
        """These other stores run; whatever was to be told to others is dropped.

        To those that are ``afar``, shared memory means nothing.
        """
        known = dict.fromkeys(stores)
        self.afar = dict.fromkeys(afar)
        self._deltas.clear()
        self._among.clear()
        self._out = {name: self._out.get(name) or Outgoing(self._resend_ms) for name in known}
        self._into = {name: self._into.get(name) or Incoming() for name in known}

    def knows(self, store: PeerName) -> bool:
        """Whether this is a store that runs."""
        return store in self._out

    def among(self, stores: tuple[PeerName, ...]) -> tuple[PeerName, ...]:
        """Those of some stores that it `knows`."""
        if stores not in self._among:
            self._among[stores] = tuple(filter(self.knows, stores))
        return self._among[stores]

    def informed(self, store: PeerName) -> int:
        """Up to which of its changes a store has told us everything."""
        incoming = self._into.get(store)
        return 0 if incoming is None else incoming.informed

    def known(self) -> dict[PeerName, int]:
        """`informed`, for all of them."""
        return {store: incoming.informed for store, incoming in self._into.items() if incoming.informed}

    # ------------------------------------------------------------ telling

    def change(self, key: str, nbytes: int, seq: int, to: Iterable[PeerName], whole: int = 0) -> None:
        """The change ``seq`` was of this key, and these stores keep it, too; sizes as of `Outgoing`."""
        for store in to:
            self._out[store].change(key, nbytes, seq, whole)

    def has(self, store: PeerName, key: str, seq: int) -> bool:
        """Whether a store has the key with all changes up to ``seq``, as far as it was to be told of them."""
        since = self._out[store].since(key)
        return since is None or since > seq

    def has_sent_parts(self, store: PeerName, key: str) -> bool:
        """Whether a store was sent all changes of a key, some as parts that it has not acknowledged yet."""
        out = self._out[store]
        first = out.since(key)
        return first is not None and not out.holds_back(key) and self._deltas.nbytes(key, first) is not None

    def is_wanted(self, key: str) -> bool:
        """Whether some store has yet to be told of the key."""
        return any(out.since(key) is not None for out in self._out.values())

    def next_keys(self) -> list[str]:
        """The keys whose entries `flush` would read now."""
        return [key for out in self._out.values() for key in out.next_keys()]

    def overdue_keys(self, now: Millis) -> list[str]:
        """Those that `overdue` may read."""
        return [key for out in self._out.values() if out.is_overdue(now) for key in out.sent_keys()]

    def sent_keys(self, store: PeerName) -> list[str]:
        """Those that `acknowledge` may read, if this store wants them once more."""
        return self._out[store].sent_keys() if store in self._out else []

    def flush(self, now: Millis) -> list[Send]:
        """Tell what may be told now."""
        seq = self._seq()
        sends: list[Send] = []
        for store, out in self._out.items():
            while (batch := out.next_batch(seq, now)) is not None:
                sends.append(self._send(store, batch, False))
        return sends

    def overdue(self, now: Millis) -> list[Send]:
        """Tell again what was not acknowledged."""
        sends: list[Send] = []
        for store, out in self._out.items():
            has_gap = out.has_gap
            if (batches := out.overdue(now)) and (has_gap or not self._is_amid(store)):
                sends += [self._send(store, batch, False) for batch in batches]
        return sends

    def hasten(self, now: Millis) -> None:
        """Some of what is under way was not sent after all: it is overdue, and would hold up what follows."""
        for out in self._out.values():
            out.hasten(now)

    @property
    def due(self) -> Millis | None:
        """When to look for what is overdue."""
        return min((out.due for out in self._out.values() if out.due is not None), default=None)

    def _send(self, store: PeerName, batch: Batch, plain: bool) -> Send:
        """A batch: of each key what the other store may lack, or all if that is ``plain`` or as good."""
        as_plain = plain or store in self.afar
        had: dict[str, Entry] = {}
        bases: dict[str, int] = {}
        for key, first in batch.keys.items():
            news = None if plain else self._deltas.since(key, first)
            if news is not None:
                bases[key], had[key] = news
            elif (entry := self._entry(key, as_plain)) is not None:
                had[key] = entry
        told, full = Told(self.epoch, batch.number, batch.seq), {key: self._deltas.full(key) for key in bases}
        origins, doubted = self._deltas.origins(had), [*self._doubts.among(had)]
        return Send(store, Gossip(told, list(had), list(had.values()), bases, origins, full, doubted))

    def told(self, store: PeerName) -> Told:
        """How far this store has been told."""
        return Told(self.epoch, *self._out[store].mark(self._seq()))

    def acknowledge(self, store: PeerName, heard: Heard, now: Millis) -> tuple[list[str], list[Send]]:
        """A store has heard: the keys that it now has, and what to send it once more."""
        out = self._out.get(store)
        if out is None:
            return [], []
        had = out.acknowledge(heard.number, now)
        for key in had:
            if not self.is_wanted(key):
                self._deltas.drop(key)
        self.promise(store, heard.told)
        if heard.early and (light := out.if_light()) is not None:
            return had, [self._send(store, batch, False) for batch in light]
        again = out.again(now) if heard.plain or heard.early else []
        return had, [self._send(store, batch, True) for batch in again]

    # ------------------------------------------------------------ hearing

    def takes(self, store: PeerName, gossip: Gossip) -> bool:
        """Whether this is the next message of a store's stream."""
        incoming = self._into.get(store)
        return incoming is not None and incoming.takes(gossip.told.number)

    def puts_off(self, store: PeerName) -> bool:
        """That message has come early; whether to ask for it again as it is, and not yet for whole values."""
        return self._into[store].puts_off()

    def take(self, store: PeerName, gossip: Gossip) -> None:
        """The message was merged."""
        self._into[store].taken = gossip.told.number
        self.promise(store, gossip.told)

    def untake(self, store: PeerName, number: int) -> None:
        """What that message brought was taken back: nothing is sure but that it will be sent again."""
        incoming = self._into.get(store)
        if incoming is not None:
            incoming.taken = min(incoming.taken, number - 1)
            incoming.informed = 0

    def taken(self, store: PeerName) -> int:
        """How many messages of a store's stream were merged."""
        return self._into[store].taken

    def promise(self, store: PeerName, told: Told) -> None:
        """A store says how far it has told us; by a ring that we do not know yet, that says nothing."""
        incoming = self._into.get(store)
        if incoming is not None and told.epoch <= self.epoch:
            incoming.promise(told.number, told.seq)
