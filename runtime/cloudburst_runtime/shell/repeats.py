"""Values that many calls get: each lies in shared memory once, however many of these calls wait.

Law: what is found has the very same bytes, for its owner may have changed an array between two calls; and
nothing is held by being known here.
"""

from __future__ import annotations

import weakref
from collections import OrderedDict

from cloudburst_runtime.shared import Shared

KNOWN_MAX = 1_024
"""So many values are remembered: a call may get hundreds of parts, and the next one the same."""

SAMPLES = 32
"""So many bytes of each buffer tell most values apart."""

COMPARED_BYTES = 1 << 16
"""Compared at a stretch: for so little the C library asks the system for no memory."""

APART_BYTES_MIN = 1 << 19
"""A buffer of this size is worth a segment of its own, which takes as long as to copy it."""
PARTS_MAX = 16
"""Arguments that would take more segments lie in one: an arena has only so many."""


def runs_of(buffers: list[memoryview]) -> list[list[memoryview]]:
    """Each large buffer by itself, and those between them together.

    Examples
    --------
    >>> small, large = memoryview(b"a"), memoryview(bytes(APART_BYTES_MIN))
    >>> [len(run) for run in runs_of([small, large, large, small, small])]
    [1, 1, 1, 2]
    """
    runs: list[list[memoryview]] = []
    for buffer in buffers:
        if runs and max(len(runs[-1][-1]), len(buffer)) < APART_BYTES_MIN:
            runs[-1].append(buffer)
        else:
            runs.append([buffer])
    return runs


class Seen:
    """What is known of values that look alike.

    Attributes
    ----------
    times
        How many were not found since one was written.
    """

    __slots__ = ("_written", "times")

    def __init__(self) -> None:
        self.times = 0
        self._written: weakref.ref[Shared] | None = None

    def find(self, buffers: list[memoryview]) -> Shared | None:
        """Where these buffers lie, if they were written last, and somebody still holds them."""
        shared = None if self._written is None else self._written()
        if (
            shared is not None
            and shared.lengths == list(map(len, buffers))
            and all(map(_are_equal, buffers, shared.views()))
        ):
            return shared
        self.times += 1
        return None

    def written(self, shared: Shared) -> None:
        """One of them lies there now."""
        self.times, self._written = 0, weakref.ref(shared)


class Repeats:
    """The values that calls got or gave lately; it is not thread-safe.

    Examples
    --------
    >>> repeats = Repeats()
    >>> first, other, again = (repeats.like([memoryview(data)]) for data in (b"ab", b"ac", b"ab"))
    >>> first is other, first is again
    (False, True)
    """

    def __init__(self) -> None:
        self._known: OrderedDict[int, Seen] = OrderedDict()

    def like(self, buffers: list[memoryview]) -> Seen:
        """Those that look as these buffers do."""
        # an odd stride meets each byte of a number in turn
        look = hash(tuple([(len(each), bytes(each[:: len(each) // SAMPLES | 1])) for each in buffers]))
        seen = self._known[look] = self._known.pop(look, Seen())
        if len(self._known) > KNOWN_MAX:
            self._known.popitem(last=False)
        return seen


def _are_equal(one: memoryview, other: memoryview) -> bool:
    """Whether two buffers of one length have the same bytes. (Memoryviews compare these one by one.)"""
    return all(
        bytes(one[at : at + COMPARED_BYTES]).startswith(other[at : at + COMPARED_BYTES])
        for at in range(0, one.nbytes, COMPARED_BYTES)
    )
