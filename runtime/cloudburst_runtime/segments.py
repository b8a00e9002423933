"""Which segment of an arena a value is written to: size classes, recycling, room.

Law: this file decides and touches no memory; what it needs to know or to have done it asks an `Owner`.

An arena is a file in shared memory, written by one process and cut into segments, each of a size that is a
power of two. A segment that was given out is never announced to be free: it is *recycled*, which succeeds
only if nobody holds it any more. Most values are either replaced soon or kept for long, so segments are
*young* until they were tried in vain, and *old* from then on; the young are tried first, so that values
which stay do not stand before those which come and go. Old ones are tried in turn, a few for each segment
that was taken since, and all that are free are young again: so garbage is bounded by what is held, in
whatever order that comes and goes. When the arena is full, what is free but of another size is discarded, so
that its memory can be had for what is wanted now.

A segment begins at a multiple of its size, up to that of a huge page: in one, arrays are read and written a
quarter faster. What lies between two segments takes no memory.

The system goes through all locks on a file whenever one is taken or given up. So an arena with many segments
goes on in further files: among 12,000 in one, a put took seven times as long.
"""

from __future__ import annotations

from collections import Counter, deque
from typing import Protocol

SHARED_BYTES_MIN = 65_536
"""A value whose buffers are smaller than this together travels in the message: that is as fast."""

SEGMENTS_MAX = 16_383
RESERVED, FEW = 2_048, 512
"""So many are for sizes that have few: a segment keeps its size, and a flood of one would take all."""
FILE_SEGMENTS_MAX = 1_024
"""Fewer would be quicker to lock; but each file takes two descriptors of whoever reads in it."""
LOOKS_MAX = 4
"""Young segments that are tried before an old or a new one is taken."""

OLD_LOOKS = 8
"""Old segments that are tried, when no young one is free, for each segment taken since that was so last."""

SEARCH_MAX = 256
"""The most that are tried at a time; also before a full arena is given up."""

PAGE_BYTES = 4096
HUGE_BYTES = 1 << 21
"""A huge page; where the system's are larger, there are none in an arena."""


class Segment:
    """A part of an arena.

    Attributes
    ----------
    number
        From 1.
    file, line
        In which of the arena's files it is, from 0; its lock and its line of the table there, from 1.
    offset, size
        Where it is in that file.
    generation
        How often it was given out.
    resident
        How many bytes of it, from its beginning, have memory behind them.
    """

    __slots__ = ("file", "generation", "line", "number", "offset", "resident", "size")

    def __init__(self, number: int, offset: int, size: int) -> None:
        self.number = number
        self.file, before = divmod(number - 1, FILE_SEGMENTS_MAX)
        self.line = before + 1
        self.offset = offset
        self.size = size
        self.generation = 0
        self.resident = 0


class Owner(Protocol):
    """What recycles, discards and measures: the process that writes the arena."""

    def recycle(self, segment: Segment) -> bool:
        """If nobody holds the segment: begin a new generation, lock it for us alone, and say True."""
        ...

    def unlock(self, segment: Segment) -> None:
        """Let others hold it again."""
        ...

    def discard(self, segment: Segment) -> None:
        """Give the memory of a segment that is locked for us back to the system."""
        ...

    def room(self, nbytes: int) -> bool:
        """Whether the arenas of this runtime may grow by so many bytes."""
        ...


def size_class(nbytes: int) -> int:
    """The size of the segments that a value of ``nbytes`` is put into.

    Examples
    --------
    >>> size_class(1), size_class(65_536), size_class(65_537)
    (65536, 65536, 131072)
    """
    return max(SHARED_BYTES_MIN, 1 << (nbytes - 1).bit_length())


class Pool:
    """The segments of one arena.

    Parameters
    ----------
    owner
        Does what is decided here.
    start
        Where in a file the first segment begins.
    """

    def __init__(self, owner: Owner, start: int) -> None:
        self.end = start
        """Where in its file the last segment ends."""
        self._start = start
        self.count = 0
        self._counts: Counter[int] = Counter()  # by size
        self._owner = owner
        self._young: dict[int, deque[Segment]] = {}
        self._old: dict[int, deque[Segment]] = {}
        self._looks: dict[int, int] = {}  # how many old ones may be tried
        self._hollow: dict[int, list[Segment]] = {}  # without memory: no better than new ones

    def take(self, nbytes: int) -> Segment | None:
        """A segment for a value of that size, locked for us; None if there is no room."""
        size = size_class(nbytes)
        segment = self._recycled(size)
        if segment is None and self._is_used_up(size) and not self._hollow.get(size):
            return None
        more = -(-nbytes // PAGE_BYTES) * PAGE_BYTES - (0 if segment is None else segment.resident)
        if more > 0 and not self._owner.room(more) and not self._make_room(more):
            if segment is not None:
                self.give_back(segment)
            return None
        return segment or self._refilled(size) or self._new(size)

    def give_out(self, segment: Segment) -> None:
        """The segment is written: unlocked from now on, and whoever is told of it may hold it."""
        self._owner.unlock(segment)
        self._young[segment.size].append(segment)

    def give_back(self, segment: Segment) -> None:
        """The segment was not used: if there is memory behind it, it is the next to be taken."""
        self._owner.unlock(segment)
        if segment.resident:
            self._young[segment.size].appendleft(segment)
        else:
            self._hollow.setdefault(segment.size, []).append(segment)

    def _recycled(self, size: int) -> Segment | None:
        young = self._young.setdefault(size, deque())
        old = self._old.setdefault(size, deque())
        self._looks[size] = min(self._looks.get(size, 0) + OLD_LOOKS, len(old) + OLD_LOOKS)
        held: list[Segment] = []
        while young and len(held) < LOOKS_MAX:
            segment = young.popleft()
            if self._owner.recycle(segment):
                old += held
                return segment
            held.append(segment)
        found = self._search(size, old)
        # If the few young are held while an old one is free, they are only on their way, and come free next.
        (young if found is not None and len(held) < LOOKS_MAX else old).extend(held)
        return found

    def _search(self, size: int, old: deque[Segment]) -> Segment | None:
        """Try old segments: the first that is free is taken, the others are young again."""
        looks = min(self._looks[size], SEARCH_MAX, len(old))
        self._looks[size] -= looks
        found = None
        for _ in range(looks):
            segment = old.popleft()
            if not self._owner.recycle(segment):
                old.append(segment)
            elif found is None:
                found = segment
            else:
                self.give_back(segment)
        return found

    def _refilled(self, size: int) -> Segment | None:
        hollow = self._hollow.get(size)
        if not hollow or not self._owner.recycle(hollow[-1]):
            return None
        return hollow.pop()

    def _is_used_up(self, size: int) -> bool:
        """Whether there are to be no more segments of this size."""
        return self.count >= SEGMENTS_MAX - (RESERVED if self._counts[size] >= FEW else 0)

    def _new(self, size: int) -> Segment | None:
        if self._is_used_up(size):
            return None
        step = min(size, HUGE_BYTES)
        after = self.end if self.count % FILE_SEGMENTS_MAX else self._start
        segment = Segment(self.count + 1, -(-after // step) * step, size)
        if not self._owner.recycle(segment):
            return None
        self.count += 1
        self._counts[size] += 1
        self.end = segment.offset + size
        return segment

    def _make_room(self, nbytes: int) -> bool:
        """Discard what is free, of any size, until there is room; False if that is not enough."""
        looks = SEARCH_MAX
        for idle in [*self._young.values(), *self._old.values()]:
            for _ in range(min(looks, len(idle))):
                looks -= 1
                segment = idle.popleft()
                if not self._owner.recycle(segment):
                    idle.append(segment)
                    continue
                self._owner.discard(segment)
                self.give_back(segment)
                if self._owner.room(nbytes):
                    return True
        return False
