"""Keys that the store entrusts to their writers, who need not wait for it then.

Law: this is the store's side: names and numbers. What a writer makes of it is in `own`.

A process that has written a key twice in a row, and that nobody else is kept informed of, is *entrusted*
with the key. From then on it *leaves* its writes where the store finds them before it takes anything else
(`shell.buffer`), and goes on at once. Nothing can be amiss with such a write, as the key exists and is of
that type; and whoever asks the store finds it.

Before another process may write the key, delete it, or be kept informed of it, the store *withdraws* it:
it says so where the writer looks after each write (`withdrawals`), and takes what was left until then. Either
the store finds a write, or its writer sees that it is to be put once more, in the ordinary way. It counts
once, as all puts do, also if the key is deleted in between: then it came before that. His other keys stay.

Additions commute. So a counter, a set, a maximum or the like, or a map of one of these or of plain values,
may be entrusted *jointly* to all who add to it, as long as nobody at all is kept informed of it. None of them
knows its value then. Before any other put, a deletion, or a read that is to be held or is of several keys,
the store withdraws from each (G. Zhang, W. Horn, D. Sanchez, "Exploiting commutativity to reduce the cost of
updates to shared data in cache-coherent systems", MICRO 2015).

Who has put a key that there was not yet may also leave plain values under keys that are nothing else than
places for them (`marks`): to begin a key takes no longer than to go on with one. So may who has put a plain
value under such a key, which stays what it is: a mark is for good, and would slow all later writers down.

A key of one writer is in the exclusive state of processors' caches (M. S. Papamarcos, J. H. Patel, "A
low-overhead coherence solution for multiprocessors with private cache memories", ISCA 1984). But what was
written survives its writer: it lies in memory that the store shares.
"""

from __future__ import annotations

from typing import Any

import msgspec

from cloudburst_runtime.anna.marks import Marks
from cloudburst_runtime.anna.own import KEYS_MAX, Addition, addition_of, may_begin
from cloudburst_runtime.anna.results import RESULTS_PREFIX
from cloudburst_runtime.effects import Received
from cloudburst_runtime.ids import Micros, PeerName
from cloudburst_runtime.lattices import LWW, AnyLattice, Counter, Grow
from cloudburst_runtime.messages import Delete, Get, Put

REPLACING = frozenset((LWW, Counter, Grow))
"""Types of which a write replaces its writer's earlier ones."""


def lasting(puts: list[Put], versions_max: int) -> list[Put]:
    """Of writes that one process has left, in order, those of which anybody will see anything.

    A write of a plain value or a count replaces the one before, and of earlier versions few are kept. To add
    nothing to a count makes none.

    Examples
    --------
    >>> puts = [Put(req, "k", Counter({"e1": (req, 0)})) for req in range(1, 9)]
    >>> [put.req for put in lasting(puts, versions_max=2)]
    [7, 8]
    """
    if len(puts) <= versions_max:
        return puts
    lasting: list[Put] = []
    behind: dict[str, tuple[int, AnyLattice | None]] = {}
    for put in reversed(puts):
        later, after = behind.get(put.key, (0, None))
        if later < versions_max or type(put.lattice) not in REPLACING:
            lasting.append(put)
            behind[put.key] = (later + (put.lattice != after), put.lattice)
    lasting.reverse()
    return lasting


def in_order(left: list[Received]) -> list[Received]:
    """What several processes have left, as it was written: each value is a version after the one before.

    Examples
    --------
    >>> left = [Received("e1", Put(7, "k", None, stamp=30)), Received("e2", Put(4, "k", None, stamp=20))]
    >>> [event.peer for event in in_order(left)]
    ['e2', 'e1']
    """
    return sorted(left, key=_written_at)


def _written_at(left: Received) -> Micros:
    assert type(left.message) is Put
    return left.message.stamp


class _Joint(msgspec.Struct, frozen=True):
    """A key that is entrusted jointly: what may be added to it, in which generation, and by whom."""

    addition: Addition
    generation: Micros
    writers: dict[PeerName, None]

    def takes(self, put: Put) -> bool:
        """Whether a put is such an addition; one of an earlier generation will be made again."""
        return put.generation <= self.generation and addition_of(put.lattice) == self.addition


class Entrusted:
    """What one store has entrusted to whom.

    Parameters
    ----------
    marks
        Of the store's keys; None: whoever begins a key waits for the store.

    Attributes
    ----------
    writers
        By writer, its keys.

    Examples
    --------
    >>> entrusted = Entrusted()
    >>> entrusted.entrust("k", "e1")
    1
    >>> entrusted.disturbed("c1", Get(1, ["k"])), entrusted.disturbed("e2", Get(1, ["k"], watch=True))
    ({}, {'e1': ['k']})
    >>> entrusted.withdraw("e1", ["k"])
    >>> entrusted.entrust("k", "e1")
    2
    """

    def __init__(self, marks: Marks | None = None) -> None:
        self._marks = marks
        self.writers: dict[PeerName, dict[str, None]] = {}
        self._of: dict[str, PeerName] = {}
        self._joint: dict[str, _Joint] = {}
        self._withdrawn: dict[PeerName, int] = {}
        self._ended: dict[PeerName, int] = {}  # which of the withdrawals was the last of everything

    def entrust(self, key: str, writer: PeerName) -> int:
        """Entrust a key to whom it is to be told, as `PutReply.entrusted`; 0: results come and go."""
        if key.startswith(RESULTS_PREFIX):
            return 0
        self.writers.setdefault(writer, {})[key] = None
        self._of[key] = writer
        return 1 + self._withdrawn.get(writer, 0)

    def entrust_jointly(self, put: Put, addition: Addition, writer: PeerName) -> int:
        """The same of a key that nobody has to himself, and to which such an addition was just made."""
        if put.key.startswith(RESULTS_PREFIX):
            return 0
        self.writers.setdefault(writer, {})[put.key] = None
        self._joint.setdefault(put.key, _Joint(addition, put.generation, {})).writers[writer] = None
        return 1 + self._withdrawn.get(writer, 0)

    def is_joint(self, key: str) -> bool:
        """Whether a key is entrusted jointly."""
        return key in self._joint

    def is_sole(self, key: str) -> bool:
        """Whether a writer has a key to himself."""
        return key in self._of

    def welcome(self, writer: PeerName) -> int:
        """Let a writer leave plain values under keys without a mark; what he is told, as
        `PutReply.begins`."""
        if self._marks is None:
            return 0
        self.writers.setdefault(writer, {})
        return 1 + self._withdrawn.get(writer, 0)

    def is_like_left(self, put: Put) -> bool:
        """Whether a put, of a key that there is, might as well have been left: it need not make a mark."""
        if self._marks is None or put.left or put.once or not may_begin(put.key, put.lattice):
            return False
        return not self._marks.bears(put.key)

    def noted(self, message: Any) -> bool:
        """Mark the keys that a request makes more than places for plain values; whether somebody may just
        have left something there."""
        return self._marks is not None and self._marks.note(message) and bool(self.writers)

    def is_full(self, writer: PeerName) -> bool:
        """Whether to withdraw before more is entrusted: some keys may be gone long since."""
        return len(self.writers.get(writer, ())) >= KEYS_MAX

    def disturbed(self, peer: PeerName, message: Any) -> dict[PeerName, list[str]]:
        """From whom to withdraw which keys before a request of ``peer`` is taken.

        Of several keys that are read together, one may have been written because of another.
        """
        kind = type(message)
        if kind is Get:
            keys = message.keys if message.watch or len(message.keys) > 1 else ()
        elif kind is Put or kind is Delete:
            keys = (message.key,)
        else:
            return {}
        disturbed: dict[PeerName, list[str]] = {}
        for key in keys:
            if self._of.get(key, peer) != peer:
                disturbed.setdefault(self._of[key], []).append(key)
            elif (joint := self._joint.get(key)) is not None and not (kind is Put and joint.takes(message)):
                for writer in joint.writers:
                    disturbed.setdefault(writer, []).append(key)
        return disturbed

    def withdraw(self, writer: PeerName, keys: list[str] | None) -> list[str] | None:
        """Take these of his keys from a writer, or with None everything; returns which to tell him of.

        With the last key goes everything, so that the store need not look what he has left.
        """
        his = self.writers.get(writer, {})
        for key in list(his) if keys is None else keys:
            his.pop(key, None)
            self._of.pop(key, None)
            if (joint := self._joint.get(key)) is not None:
                joint.writers.pop(writer, None)
                if not joint.writers:
                    del self._joint[key]
        self._withdrawn[writer] = self._withdrawn.get(writer, 0) + 1
        if his:
            return keys
        self.writers.pop(writer, None)
        self._ended[writer] = self._withdrawn[writer]
        return None

    def is_late(self, writer: PeerName, withdrawn: int) -> bool:
        """Whether something was left in vain, by one who knew of so many withdrawals.

        The store finds it once he may leave writes again, and he has put it since, in the ordinary way.
        """
        return writer in self.writers and withdrawn < self._ended.get(writer, 0)

    def lose(self, writer: PeerName) -> None:
        """The writer is gone."""
        self.withdraw(writer, None)
        del self._withdrawn[writer], self._ended[writer]
