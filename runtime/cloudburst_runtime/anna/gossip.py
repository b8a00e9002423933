"""What one store has told another, and up to where: the two ends of a stream of changed keys.

Law: numbers, keys and sizes only; what an entry holds is read when a batch is sent, by whoever sends it.

A store numbers the batches that it sends to another, and sends each until it is acknowledged. The other
takes them in order and no other way: so once it has taken batch ``n``, marked with the sender's change
number ``seq``, it is *informed* of all that the sender changed up to there in the keys that both own. A key
that changes again before its batch has left is in it once, and while `WINDOW` batches are under way, changes
gather: under load, batches grow by themselves. When nothing changes, nothing is sent and nothing is due.

However far the other store is behind, what waits for it is names: only the values of batches that are sent
have to be in memory, here and there.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator
from itertools import islice
from typing import NamedTuple

from cloudburst_runtime.ids import Millis
from cloudburst_runtime.unanswered import BACKOFF_MAX

PUT_OFF_MAX = 3
"""So often a batch that has overtaken its cause is sent again as it is. Then its values are sent whole: the
cause may be with a store that is dead, or in a batch that waits for this one."""
WINDOW = 4
"""Batches under way to one store."""

WINDOW_BYTES_MAX = 32 << 20
"""No further one follows those whose values have so many bytes together."""

BATCH_KEYS_MAX = 512
BATCH_BYTES_MAX = 1_048_576
"""A batch has no more keys, nor more bytes once it has one key."""

VALUES_BYTES_MAX = 4 << 20
"""Nor have its values more, however little of them travels. Both stores need the whole of a value in memory
for a part of it; and one that lies in shared memory may be on disk by its turn, and travels after all."""


class Batch(NamedTuple):
    """Keys whose entries are sent together, with the first change of each that was not sent before.

    The sender's changes up to ``seq`` are in batches so far. Their values have ``nbytes``, of which about
    ``sent`` travel.
    """

    number: int
    keys: dict[str, int]
    seq: int
    nbytes: int
    sent: int


class _Waiting(NamedTuple):
    nbytes: int
    first: int
    whole: int


class Outgoing:
    """The sender's end of a stream.

    Parameters
    ----------
    resend_ms
        The first interval after which an unacknowledged batch is sent again.

    Examples
    --------
    >>> out = Outgoing(resend_ms=1000.0)
    >>> out.change("k", nbytes=10, seq=7)
    >>> out.next_batch(seq=7, now=0.0)
    Batch(number=1, keys={'k': 7}, seq=7, nbytes=10, sent=10)
    >>> out.since("k"), len(out.overdue(now=1000.0))
    (7, 1)
    >>> out.acknowledge(1, now=1000.0)
    ['k']
    >>> out.since("k"), out.due, out.mark(seq=9)
    (None, None, (1, 9))
    """

    def __init__(self, resend_ms: Millis) -> None:
        self.due: Millis | None = None
        """When batches are to be sent again; None: none is under way."""
        self.has_gap = False
        """Whether some of them were never sent."""
        self._resend_ms = resend_ms
        self._interval = resend_ms
        self._waiting: dict[str, _Waiting] = {}
        self._first = 0  # no change that waits is older
        self._under_way: deque[Batch] = deque()
        self._under_way_bytes = 0
        self._number = 0

    def change(self, key: str, nbytes: int, seq: int, whole: int = 0) -> None:
        """The key's entry is another since the change ``seq``; so many bytes travel, of a ``whole`` value."""
        self._first = min(self._first, seq) if self._waiting else seq
        before = self._waiting.get(key)
        first = seq if before is None else min(seq, before.first)
        self._waiting[key] = _Waiting(nbytes, first, max(nbytes, whole))

    def sent_keys(self) -> list[str]:
        """The keys that are under way."""
        return [key for batch in self._under_way for key in batch.keys]

    def next_keys(self) -> list[str]:
        """The keys of the batches that `next_batch` would give now."""
        found: list[str] = []
        room = WINDOW_BYTES_MAX - self._under_way_bytes
        for keys, nbytes in islice(self._lots(), WINDOW - len(self._under_way)):
            if room <= 0:
                break
            found += keys
            room -= nbytes
        return found

    def _lots(self) -> Iterator[tuple[dict[str, int], int]]:
        """What waits, cut into the keys of batches and the bytes of their values."""
        keys: dict[str, int] = {}
        sent = values = 0
        for key, (nbytes, first, whole) in self._waiting.items():
            fits = sent + nbytes <= BATCH_BYTES_MAX and values + whole <= VALUES_BYTES_MAX
            if keys and (not fits or len(keys) >= BATCH_KEYS_MAX):
                yield keys, values
                keys, sent, values = {}, 0, 0
            keys[key] = first
            sent, values = sent + nbytes, values + whole
        if keys:
            yield keys, values

    def next_batch(self, seq: int, now: Millis) -> Batch | None:
        """The next batch, if there is one to send and the window lets it; ``seq`` is the latest change."""
        if not self._waiting or len(self._under_way) >= WINDOW or self._under_way_bytes >= WINDOW_BYTES_MAX:
            return None
        keys, nbytes = next(self._lots())
        sent = 0
        for key in keys:
            sent += self._waiting.pop(key).nbytes
        self._number += 1
        batch = Batch(self._number, keys, self._marked(seq), nbytes, sent)
        self._under_way.append(batch)
        self._under_way_bytes += nbytes
        if self.due is None:
            self._interval = self._resend_ms
            self.due = now + self._interval
        return batch

    def _marked(self, seq: int) -> int:
        return self._first - 1 if self._waiting else seq

    def acknowledge(self, number: int, now: Millis) -> list[str]:
        """The other store has taken all batches up to this one; return the keys in them."""
        had: list[str] = []
        while self._under_way and self._under_way[0].number <= number:
            batch = self._under_way.popleft()
            had += batch.keys
            self._under_way_bytes -= batch.nbytes
            if not (self.has_gap and self._under_way):
                self.has_gap, self._interval = False, self._resend_ms
                self.due = now + self._interval if self._under_way else None
        return had

    def is_overdue(self, now: Millis) -> bool:
        """Whether what is under way is to be sent again."""
        return self.due is not None and self.due <= now

    def overdue(self, now: Millis) -> list[Batch]:
        """What to send again."""
        return self.again(now) if self.is_overdue(now) else []

    def again(self, now: Millis) -> list[Batch]:
        """Send all that is under way again, now."""
        self.has_gap = False
        self._interval = min(2 * self._interval, BACKOFF_MAX * self._resend_ms)
        self.due = now + self._interval if self._under_way else None
        return list(self._under_way)

    def if_light(self) -> list[Batch] | None:
        """All that is under way, if that is so little that it may be sent several times on trial."""
        sent = sum(batch.sent for batch in self._under_way)
        return list(self._under_way) if sent <= BATCH_BYTES_MAX else None

    def hasten(self, now: Millis) -> None:
        """What is under way is overdue, and the other store is not to blame: `again` will not wait longer."""
        if self._under_way:
            self.has_gap, self.due, self._interval = True, now, self._resend_ms / 2

    def since(self, key: str) -> int | None:
        """The first change of the key that the other store may not have; None: it has them all."""
        for batch in self._under_way:
            first = batch.keys.get(key)
            if first is not None:
                return first
        waiting = self._waiting.get(key)
        return None if waiting is None else waiting.first

    def holds_back(self, key: str) -> bool:
        """Whether a change of the key has not been sent yet."""
        return key in self._waiting

    def mark(self, seq: int) -> tuple[int, int]:
        """The last batch, and the change up to which all is in batches up to it; ``seq`` is the latest."""
        return self._number, self._marked(seq)


class Incoming:
    """The receiver's end of a stream.

    Attributes
    ----------
    taken
        The last batch that was taken.
    informed
        The sender's change up to which it has told us everything.

    Examples
    --------
    >>> incoming = Incoming()
    >>> incoming.takes(2), incoming.takes(1)
    (False, True)
    >>> incoming.take(1, seq=7)
    >>> incoming.promise(number=2, seq=12)
    >>> incoming.promise(number=1, seq=9)
    >>> incoming.informed
    9
    """

    __slots__ = ("_early", "informed", "taken")

    def __init__(self) -> None:
        self.taken = 0
        self.informed = 0
        self._early = (0, 0)  # after which batch the next one has come early, and how often

    def puts_off(self) -> bool:
        """The next batch has overtaken a cause; whether that may still be expected to come in time."""
        after, times = self._early
        self._early = (self.taken, times + 1 if after == self.taken else 1)
        return self._early[1] <= PUT_OFF_MAX

    def takes(self, number: int) -> bool:
        """Whether this batch is the next one."""
        return number == self.taken + 1

    def take(self, number: int, seq: int) -> None:
        """The batch's entries were merged."""
        self.taken = number
        self.promise(number, seq)

    def promise(self, number: int, seq: int) -> None:
        """The sender said that its changes up to ``seq`` are in batches up to ``number``."""
        if number <= self.taken:
            self.informed = max(self.informed, seq)
