"""What a cache holds: entries that only move forward, within a bound.

Law: this file merges, measures, and knows what is not worth its room; whether an entry is fresh enough to be
held is decided by the cache.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable
from itertools import islice
from typing import Any

from cloudburst_runtime.ids import Micros
from cloudburst_runtime.lattices import AnyLattice, lub
from cloudburst_runtime.lattices.compound import ITEM_BYTES, count_items
from cloudburst_runtime.lattices.reread import WHOLE_BYTES_MAX
from cloudburst_runtime.lattices.wrap import lighten, private_bytes, shared_bytes
from cloudburst_runtime.messages import Entry
from cloudburst_runtime.vectors import NOTHING, covers, joined

ENTRY_OVERHEAD_BYTES = 640
"""What an entry costs besides its key and payload: the objects that it is made of, and its places here."""

ABSENT_MAX = 16_384
"""Keys that are held as not being there. Where keys come and go, these would fill all the room, and the store
would watch a million of them for each cache."""

ABSENT_TOGETHER = 64
"""So many of those go at once: the store is told of them in one message."""

ABSENT_GROWN_MAX = 16 * ABSENT_MAX
"""Up to so many are held where those that went are read again, as in a large table with few entries."""

UNREAD_MAX = 32
UNREAD_BYTES = 1024
"""A key that has changed so often without being read, and once more for each so many bytes that would have to
be fetched again, is not worth holding: its writer waits for the store only because it is held."""

EXECUTOR_WEIGHT, LIMITED_WEIGHT = 1 / 4, 1 / 2
"""For an executor, and one with a ``memory_limit``: who goes round more sets than fit finds none of them, and
to fetch one takes fifteen times as long as to read it."""

GENERATIONS_MAX = 4096
"""Keys, deleted at some time, whose generation is kept while they are not held: saves a round trip."""


class Shelf:
    """Entries by key, the least recently used first.

    A set or map also counts for its objects and its decoded copy (`reread`), but not so that it has no room.

    Parameters
    ----------
    bytes_max
        How much it may hold after `evict`.
    shared_bytes_max
        And how much in shared memory, where what came first goes first; None: any amount.
    weight
        What each byte of those objects and that copy counts.

    Examples
    --------
    >>> from cloudburst_runtime.lattices import Max
    >>> shelf = Shelf(bytes_max=1000)
    >>> shelf.put("k", Entry(0, Max(1)))
    >>> shelf.absorb("k", Entry(0, Max(3))).lattice, shelf.evict()
    (Max(value=3), [])
    """

    def __init__(self, bytes_max: int, shared_bytes_max: int | None = None, weight: float = 1.0) -> None:
        self._weight = weight
        self.entries: OrderedDict[str, Entry] = OrderedDict()
        self.unread: dict[str, int] = {}
        """How often keys have changed since they were read; who reads one takes it out, from any thread."""
        self.nbytes = 0
        self._bytes_max = bytes_max
        self._sizes: dict[str, int] = {}
        self._absent: OrderedDict[str, None] = OrderedDict()  # the one that has been so for longest first
        self._absent_max = ABSENT_MAX
        self._went: OrderedDict[str, None] = OrderedDict()  # one for each lot of absences that has gone
        self._generations: OrderedDict[str, Micros] = OrderedDict()
        self._shared_max = shared_bytes_max
        self._shared: OrderedDict[str, int] = OrderedDict()  # bytes by key, if there is such a bound
        self._shared_bytes = 0
        self._derived: dict[str, tuple[AnyLattice, Any]] = {}

    def put(self, key: str, entry: Entry) -> None:
        """Hold this entry from now on."""
        size = _fetched_bytes(key, entry)
        if items := count_items(entry.lattice):
            objects = int(self._weight * (ITEM_BYTES * items + (size if size <= WHOLE_BYTES_MAX else 0)))
            size = max(size, min(size + objects, self._bytes_max * 3 // 4))
        self.nbytes += size - self._sizes.get(key, 0)
        self._sizes[key] = size
        if self._shared_max is not None:
            self._shared_bytes -= self._shared.pop(key, 0)
            if entry.lattice is not None and (shared := shared_bytes(entry.lattice)):
                self._shared[key] = shared
                self._shared_bytes += shared
        if entry.lattice is None:
            self._absent[key] = None
            if key in self._went:  # room for its lot, and to spare
                del self._went[key]
                self._absent_max = min(self._absent_max + 2 * ABSENT_TOGETHER, ABSENT_GROWN_MAX)
        elif key in self._absent:
            del self._absent[key]
        lighten(entry.lattice)
        entry.deps = entry.deps or NOTHING  # each comes out of a message with its own
        self.entries[key] = entry
        if self._derived:
            self._derived.pop(key, None)

    def derived(self, key: str, lattice: AnyLattice, derive: Callable[[AnyLattice], Any]) -> Any:
        """What ``derive`` makes of what was read of a key; it is kept until the key changes or is dropped.

        Another thread may change the shelf meanwhile. Its size is not known, and not counted.
        """
        kept = self._derived.get(key)
        if kept is None or kept[0] is not lattice:
            kept = self._derived[key] = (lattice, derive(lattice))
            held = self.entries.get(key)
            if held is None or held.lattice is None:
                self._derived.pop(key, None)
        return kept[1]

    def absorb(self, key: str, entry: Entry) -> Entry:
        """Merge into what is held, if the key is; return the newest that is known."""
        mine = self.entries.get(key)
        if mine is None:
            return entry
        merged = later(mine, entry)
        if merged is not mine:
            self.put(key, merged)
        return merged

    def changed(self, key: str) -> bool:
        """A store tells of a change to a key that is held; whether to go on holding it."""
        count = self.unread[key] = self.unread.get(key, 0) + 1
        if count < UNREAD_MAX:  # mostly; the size takes longer to find
            return True
        return count < UNREAD_MAX + _fetched_bytes(key, self.entries[key]) // UNREAD_BYTES

    def drop(self, key: str) -> None:
        """Hold this entry no longer."""
        del self.entries[key]
        self.unread.pop(key, None)
        self._absent.pop(key, None)
        self._derived.pop(key, None)
        self._shared_bytes -= self._shared.pop(key, 0)
        self.nbytes -= self._sizes.pop(key)

    def evict(self) -> list[str]:
        """Drop the oldest absences if there are too many, and the least recently used entries until the rest
        fits; return their keys."""
        gone: list[str] = []
        if len(self._absent) > self._absent_max:
            gone += islice(self._absent, len(self._absent) - self._absent_max + ABSENT_TOGETHER)
            for key in gone:
                self.drop(key)
            self._went.update(dict.fromkeys(gone[:-1:ABSENT_TOGETHER]))
            while len(self._went) > ABSENT_GROWN_MAX // ABSENT_TOGETHER:
                self._went.popitem(last=False)
        while self.nbytes > self._bytes_max or self._shared_bytes > (self._shared_max or 0):
            gone.append(next(iter(self.entries if self.nbytes > self._bytes_max else self._shared)))
            self.drop(gone[-1])
        return gone

    def clear(self) -> None:
        """Drop everything but the generations."""
        self.entries.clear()
        self.unread.clear()
        self._absent.clear()
        self._derived.clear()
        self._sizes.clear()
        self._shared.clear()
        self.nbytes = self._shared_bytes = 0

    def generation(self, key: str) -> Micros:
        """The latest generation of the key that was heard of."""
        held = self.entries.get(key)
        return max(0 if held is None else held.generation, self._generations.get(key, 0))

    def note_generation(self, key: str, generation: Micros) -> None:
        """Remember a generation for a while, whether the key is held or not."""
        if generation > self._generations.get(key, 0):
            self._generations.pop(key, None)
            self._generations[key] = generation
            if len(self._generations) > GENERATIONS_MAX:
                self._generations.popitem(last=False)


def _fetched_bytes(key: str, entry: Entry) -> int:
    return ENTRY_OVERHEAD_BYTES + len(key) + (0 if entry.lattice is None else private_bytes(entry.lattice))


def includes(mine: Entry | None, theirs: Entry) -> bool:
    """Whether one entry of a key has all that another has, by their versions: the values need not be there.

    Examples
    --------
    >>> more, less = Entry(0, None, {"s2": 5, "s3": 1}), Entry(0, None, {"s2": 4})
    >>> includes(more, less), includes(less, more)
    (True, False)
    """
    return mine is not None and mine.generation >= theirs.generation and covers(mine.version, theirs.version)


def later(mine: Entry, theirs: Entry) -> Entry:
    """What includes both entries of a key; ``mine`` itself if it does."""
    version, deps = joined(mine.version, theirs.version), joined(mine.deps, theirs.deps)
    later = theirs if theirs.generation > mine.generation else mine
    if theirs.generation == mine.generation:
        later = _merged(mine, theirs)
    if version is later.version and deps is later.deps:
        return later
    return Entry(later.generation, later.lattice, version, deps)


def _merged(mine: Entry, theirs: Entry) -> Entry:
    if mine.lattice is None or theirs.lattice is None:
        return mine if theirs.lattice is None else theirs
    merged = lub(mine.lattice, theirs.lattice)
    if merged is mine.lattice:
        return mine
    return Entry(mine.generation, merged, theirs.version, theirs.deps)
