"""Which elements of an `imap` are sent next, and how many in one call.

Law: no clock, no call and no future is known here. Elements are numbered from 0; a *piece* is those that one
call was made for, and is known by the number of its first. What is ahead of the caller is bounded.

A bundle is meant to take a share of the time that all elements would which are yet to be drawn: so they are
few, and the last ones short (C. Polychronopoulos and D. Kuck, "Guided self-scheduling", IEEE Trans. Computers
1987). How many that are, the last ones tell. It may be far too many, for nothing is known of its own
elements; then its executor ends it early, and the *rest* is cut up anew.
"""

from __future__ import annotations

from bisect import bisect_left, insort
from heapq import heappop, heappush
from math import inf

from cloudburst_runtime.bundles import BUNDLE_BYTES, Element
from cloudburst_runtime.config import Config
from cloudburst_runtime.glossary import Glossary

LENGTH_MAX = 1_024
"""Longer bundles save nothing, and client and executor would wait for each other."""
SPAN_MS_MIN, SPAN_MS_MAX = 10.0, 100.0
"""How long one is meant to take. Among thirty executors on two cores each costs a millisecond."""
SHARES = 64
"""Within these bounds, it takes one of so many shares of what is left."""
KNOWN_MIN = 8
"""Until so many calls have ended each is made by itself: a few quick ones say little of the next."""
MEMORY = 0.5
"""So much of what earlier pieces have taught counts beside the last."""

CALLS_MIN = 64
"""So many calls may be under way, or two for each executor that there may be: those that wait bring more."""
AHEAD_PIECES_MAX = 1_024
AHEAD_BYTES_MAX = 1 << 28
"""With so many pieces held, or so many bytes of arguments and results, only the next few are sent."""


def calls_max(config: Config) -> int:
    """How many calls of one `imap` may be under way."""
    return max(CALLS_MIN, 2 * config.executors_max)


class Sizing:
    """What the pieces that have ended say of the next.

    Attributes
    ----------
    length, span_ms
        How many elements it is to have, and how long these may take.

    Examples
    --------
    >>> sizing = Sizing()
    >>> sizing.length
    1
    >>> sizing.note(100, took_ms=25.0, nbytes=500, left=1_000)
    >>> sizing.length, sizing.span_ms
    (40, 10.0)
    """

    def __init__(self) -> None:
        self.length, self.span_ms = 1, SPAN_MS_MIN
        self._known = 0
        self._count = self._took_ms = self._nbytes = 0.0

    @property
    def is_known(self) -> bool:
        """Whether enough calls have ended to tell."""
        return self._known >= KNOWN_MIN

    def note(self, count: int, took_ms: float, nbytes: int, left: int | None = None) -> None:
        """So many calls have run for so long, and given so much.

        ``left``: how many elements are yet to be drawn; if nobody knows, perhaps as many as have run.
        """
        self._known += count
        self._count = MEMORY * self._count + count
        self._took_ms = MEMORY * self._took_ms + took_ms
        self._nbytes = MEMORY * self._nbytes + nbytes
        if self.is_known:
            each_ms, each_bytes = self._took_ms / self._count, self._nbytes / self._count
            left_ms = each_ms * (self._known if left is None else left)
            self.span_ms = min(max(SPAN_MS_MIN, left_ms / SHARES), SPAN_MS_MAX)
            share = max(each_ms / self.span_ms, each_bytes / BUNDLE_BYTES, 1 / LENGTH_MAX)
            self.length = max(1, int(1 / share))


class ReadAhead:
    """The pieces between the caller and the iterables.

    Attributes
    ----------
    position
        The element whose value is next.
    drawn
        How many have been drawn.
    end
        No element from this one on is wanted: there is none, or one before it has failed.
    """

    def __init__(self, config: Config) -> None:
        self.position = self.drawn = 0
        self.end: float = inf
        self._running_max, self._near_max = calls_max(config), 2 * config.cores
        self._running = 0
        self._held: list[int] = []
        """Pieces that were sent and not taken, in order."""
        self._sizes: dict[int, int] = {}
        self._nbytes = 0
        self._rests: list[tuple[int, list[Element], Glossary]] = []
        """A heap: what was sent, and has not run."""

    def may_draw(self) -> bool:
        """Whether there is room for new elements."""
        return self._has_room(self.drawn)

    def next_rest(self, count: int) -> tuple[int, list[Element], Glossary] | None:
        """Take up to so many elements of the first rest, if there is room for them.

        They are a share of it at most: the call before them was slow, and so may all these be.
        """
        if not (self._rests and self._has_room(self._rests[0][0])):
            return None
        start, elements, glossary = heappop(self._rests)
        count = max(1, min(count, len(elements) // self._near_max))
        self.put_back(start + count, elements[count:], glossary)
        return start, elements[:count], glossary

    def _has_room(self, start: int) -> bool:
        if start >= self.end or self._running >= self._running_max:
            return False
        is_full = len(self._held) >= AHEAD_PIECES_MAX or self._nbytes >= AHEAD_BYTES_MAX
        return not is_full or bisect_left(self._held, start) < self._near_max

    def put_back(self, start: int, elements: list[Element], glossary: Glossary) -> None:
        """These are to be sent again."""
        if elements:
            heappush(self._rests, (start, elements, glossary))

    def sent(self, start: int, count: int, nbytes: int) -> None:
        """A piece is under way, with so many bytes of arguments."""
        self.drawn = max(self.drawn, start + count)
        self._running += 1
        insort(self._held, start)
        self._weigh(start, nbytes)

    def ended(self, start: int, nbytes: int) -> None:
        """It has given so many."""
        self._running -= 1
        self._weigh(start, nbytes)

    def taken(self, count: int) -> None:
        """The caller gets the values of the first piece."""
        self._nbytes -= self._sizes.pop(self._held.pop(0))
        self.position += count

    def stop_at(self, end: int) -> None:
        """Nothing from this element on is sent any more."""
        self.end = min(self.end, end)

    def _weigh(self, start: int, nbytes: int) -> None:
        self._nbytes += nbytes - self._sizes.get(start, 0)
        self._sizes[start] = nbytes
