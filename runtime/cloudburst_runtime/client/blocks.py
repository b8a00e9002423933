"""What a block of an atomic session has read, and so what it may read next.

Law: decides, and asks nobody (`admission` does). A block lasts from where its session is entered until it is
left. What it reads is never a part of a transaction, that is of what one call has published:

- a key is read again as it was read first, until the block itself writes it, or a call that it has made;
- what was published together with something that the block has read is *due* from then on, or what is later;
- what was published together with a key that the block had read before that is *torn*, and not read at all.

Its own calls are no strangers: what they have published is due, and never torn. What a call has read is due
as well, at once if it goes with all that the block has read, else in the next block. For what is due outlives
the block: no block reads backwards.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from itertools import islice

from cloudburst_runtime.anna.transactions import dues, order_of, owe, published
from cloudburst_runtime.ids import Millis
from cloudburst_runtime.lattices import LWW
from cloudburst_runtime.lattices.causal import Order
from cloudburst_runtime.messages import Due, Entry

DUE_MAX = 1024
"""Keys of which a session remembers what they were due in the blocks before: the latest. And, until its
calls have ended, all that may not be in the store yet."""

DOUBTED_MAX = 256
"""Keys that are looked up at once."""

PLAIN = ""
"""Stands in a `Due` for the transaction of what none has written."""


class Block:
    """The block that a session is in, or was in last.

    Attributes
    ----------
    due
        What keys are to be read at least at.
    kept
        What was read, or written last.
    answered_at
        When the store last answered a lookup.

    Examples
    --------
    >>> from cloudburst_runtime.lattices import Atomic
    >>> from cloudburst_runtime.values import Value
    >>> block = Block()
    >>> part = Atomic(7, "e1", Value(b"new"), "c1.1", ("x", "y"))
    >>> block.torn("x", Entry(0, part))
    >>> _ = block.take("y", Entry(0, None))
    >>> block.torn("x", Entry(0, part))
    'y'
    """

    def __init__(self) -> None:
        self.due: dict[str, Due] = {}
        self.kept: dict[str, Entry] = {}
        self.answered_at: Millis = 0.0
        self._first: dict[str, Order] = {}
        self._own: dict[str, None] = {}
        self._after: dict[str, Due] = {}
        self._unsure: dict[str, None] = {}
        """The keys that may not be in the store yet as they are due."""
        self._lacked: set[str] = set()
        """Those of them that were looked up in vain."""
        self._doubts = False
        self._whole: dict[Order, None] = {}
        """Transactions of which all is due, and nothing was read as it was before."""

    def begin(self, has_calls: Callable[[], bool] = lambda: False) -> None:
        """The session is entered: what was read before is not repeated."""
        for key, due in self._after.items():
            self._owe(key, due)
        old = list(self.due)[:-DUE_MAX]
        if any(key in self._unsure for key in old) and has_calls():  # each attempt is told of these
            old = [key for key in old if key not in self._unsure]
        for key in old:
            self.excuse(key)
        self.kept, self._first, self._own, self._after, self._whole = {}, {}, {}, {}, {}

    # ------------------------------------------------------------ what may be read

    def late(self, key: str, entry: Entry) -> Due | None:
        """What the key is due, if the entry is older than that."""
        wanted = self.due.get(key)
        if wanted is None or key in self.kept:
            return None
        return wanted if wanted.order > order_of(entry) else None

    def torn(self, key: str, entry: Entry) -> str | None:
        """A key that the entry's transaction has written too, and that was read as it was before."""
        part = published(entry)
        if part is None or part.transaction in self._own or part.when in self._whole or key in self.kept:
            return None
        names, order = part.names, part.when
        if len(names) < 2:
            return None
        return next((name for name in names if self._first.get(name, order) < order), None)

    def take(self, key: str, entry: Entry) -> Entry:
        """The block reads a key, and this goes with what it has read; returns what it is to see."""
        if key in self.kept:
            return self.kept[key]
        if self.late(key, entry) is not None:  # a write of its own, which took long to be acknowledged
            self._whole = {}
        self.kept[key] = entry
        self._first.setdefault(key, order_of(entry))
        part = published(entry)
        if part is None or not part.keys:
            self._owe(key, Due(order_of(entry), PLAIN), is_stored=True)
        elif part.when not in self._whole:
            for name, due in dues(entry).items():
                self._owe(name, due)
            self._whole[part.when] = None
        return entry

    def excuse(self, key: str) -> None:
        """What the key is due cannot be had any more."""
        self.due.pop(key, None)
        self._unsure.pop(key, None)
        self._lacked.discard(key)
        self._whole = {}

    # ------------------------------------------------------------ what the block does

    def wrote(self, key: str, entry: Entry | None) -> None:
        """A write of the block (as an entry), or a deletion, was acknowledged: that is what it reads now."""
        self.kept.pop(key, None)
        if entry is not None and isinstance(entry.lattice, LWW):
            self.take(key, entry)

    def came_back(self, transaction: str, told: Mapping[str, Due], succeeded: bool) -> None:
        """A call has ended whose reads and writes make this due; its writes bear its name.

        If it has ``succeeded``, the store has them all.
        """
        later = any(self._first.get(key, due.order) < due.order for key, due in told.items())
        for key, due in told.items():
            if due.transaction == transaction:
                self._own[transaction] = None
                self.kept.pop(key, None)
                self._owe(key, due, is_stored=succeeded)
            elif later:
                owe(self._after, key, due)
            else:
                self._owe(key, due)

    def unsure(self) -> Iterator[tuple[str, Due]]:
        """What is due, and may not be in the store yet. The rest any call of this client finds, for it reads
        no less than the client has seen (its *floor*); so it need not be told of all that a block wrote."""
        return ((key, self.due[key]) for key in self._unsure)

    @property
    def unasked_count(self) -> int:
        """How many keys are `unsure` that have not been looked up."""
        return len(self._unsure) - len(self._lacked)

    def doubt(self, unsure_max: int) -> list[str]:
        """If more than so many are `unsure`, keys to look up in the store; none until these are `settled`."""
        if self._doubts or len(self._unsure) <= unsure_max:
            return []
        self._doubts = True
        return list(islice(self._unsure, DOUBTED_MAX))

    def settled(self, found: Iterable[tuple[str, Entry]], now: Millis) -> None:
        """The store has this of the keys that were doubted, and the client's floor has it now."""
        self._doubts = False
        self.answered_at = now
        for key, entry in found:
            if key in self._unsure:
                del self._unsure[key]
                if order_of(entry) < self.due[key].order:
                    self._unsure[key] = None  # the others have their turn first
                    self._lacked.add(key)
                else:
                    self._lacked.discard(key)

    def unsettled(self) -> None:
        """The store cannot say what it has of the keys that were doubted."""
        self._doubts = False
        self.give_up()

    def give_up(self) -> None:
        """All that is unsure now counts as looked up in vain: no call is to wait for it."""
        self._lacked = set(self._unsure)

    def _owe(self, key: str, due: Due, is_stored: bool = False) -> None:
        if not owe(self.due, key, due):
            return
        self._lacked.discard(key)
        if is_stored:
            self._unsure.pop(key, None)
        else:
            self._unsure[key] = None


def onward(blocks: Iterable[Block]) -> dict[str, Due]:
    """What a call that is made in all these blocks is told to be due."""
    dues: dict[str, Due] = {}
    for block in blocks:
        for key, due in block.unsure():
            owe(dues, key, due)
    return dues
