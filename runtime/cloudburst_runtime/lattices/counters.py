"""Counters and the vector clock: numbers per writer that only grow, so that merging is their maximum.

A writer puts its own totals, so that a put that arrives twice counts once. After Shapiro et al., "A
comprehensive study of Convergent and Commutative Replicated Data Types" (INRIA RR-7506, 2011), section
3.1, and, for the clock, Mattern, "Virtual Time and Global States of Distributed Systems" (1989).
"""

from __future__ import annotations

from collections.abc import Collection
from operator import itemgetter
from typing import ClassVar

from cloudburst_runtime.ids import PeerName

from .base import Lattice
from .basic import Number

_UP, _DOWN = itemgetter(0), itemgetter(1)


class Grow(Lattice, tag="grow", frozen=True, array_like=True, gc=False):
    """A counter that only goes up: per writer what it has added."""

    name: ClassVar[str] = "grow"

    totals: dict[PeerName, Number] = {}  # noqa: RUF012

    def merge(self, other: Grow) -> Grow:
        merged = dict(self.totals)
        for writer, total in other.totals.items():
            merged[writer] = _larger(merged.get(writer, 0), total)
        return Grow(merged)

    def plus(self, other: Grow) -> Grow:
        """The sum of two counters, where merging is for two states of one."""
        writers = {**self.totals, **other.totals}
        return Grow({writer: self.totals.get(writer, 0) + other.totals.get(writer, 0) for writer in writers})

    def __le__(self, other: Grow) -> bool:
        return all(
            writer in other.totals and not _exceeds(total, other.totals[writer])
            for writer, total in self.totals.items()
        )

    def reveal(self) -> Number:
        if type(whole := sum(self.totals.values())) is int:
            return whole
        return sum(self.totals[writer] for writer in sorted(self.totals))  # all replicas round alike

    @property
    def nbytes(self) -> int:
        return sum(len(writer) + 8 for writer in self.totals)


class Counter(Lattice, tag="counter", frozen=True, array_like=True, gc=False):
    """An up-down counter: per writer what it added and what it took away, each only growing."""

    name: ClassVar[str] = "counter"

    totals: dict[PeerName, tuple[Number, Number]] = {}  # noqa: RUF012

    def merge(self, other: Counter) -> Counter:
        merged = dict(self.totals)
        for writer, (up, down) in other.totals.items():
            mine = merged.get(writer, (0, 0))
            merged[writer] = (_larger(mine[0], up), _larger(mine[1], down))
        return Counter(merged)

    def plus(self, other: Counter) -> Counter:
        """The sum of two counters, where merging is for two states of one."""
        totals = dict(self.totals)
        for writer, (up, down) in other.totals.items():
            mine = totals.get(writer, (0, 0))
            totals[writer] = (mine[0] + up, mine[1] + down)
        return Counter(totals)

    def __le__(self, other: Counter) -> bool:
        for writer, (up, down) in self.totals.items():
            theirs = other.totals.get(writer)
            if theirs is None or _exceeds(up, theirs[0]) or _exceeds(down, theirs[1]):
                return False
        return True

    def reveal(self) -> Number:
        if len(self.totals) == 1:  # as most of those in a large map
            [(up, down)] = self.totals.values()
            return up - down
        if type(whole := _balance(self.totals.values())) is int:
            return whole
        return _balance([self.totals[writer] for writer in sorted(self.totals)])  # all replicas round alike

    @property
    def nbytes(self) -> int:
        return sum(map(len, self.totals)) + 16 * len(self.totals)


class VectorClock(Lattice, tag="clock", frozen=True, array_like=True):
    """How far each of several processes has come: the largest count known of each."""

    name: ClassVar[str] = "clock"

    counts: dict[str, int] = {}  # noqa: RUF012

    def merge(self, other: VectorClock) -> VectorClock:
        merged = dict(self.counts)
        for process, count in other.counts.items():
            merged[process] = max(count, merged.get(process, count))
        return VectorClock(merged)

    def __le__(self, other: VectorClock) -> bool:
        return all(
            process in other.counts and count <= other.counts[process]
            for process, count in self.counts.items()
        )

    def reveal(self) -> dict[str, int]:
        return dict(sorted(self.counts.items()))

    @property
    def nbytes(self) -> int:
        return sum(map(len, self.counts)) + 8 * len(self.counts)


def _balance(totals: Collection[tuple[Number, Number]]) -> Number:
    return sum(map(_UP, totals)) - sum(map(_DOWN, totals))


def _exceeds(mine: Number, theirs: Number) -> bool:
    """Whether ``mine`` is the larger; of 1 and 1.0, which are equal and must merge to one, the float is."""
    return mine > theirs or (mine == theirs and isinstance(mine, float) and not isinstance(theirs, float))


def _larger(mine: Number, theirs: Number) -> Number:
    """As by `_exceeds`, without a call: a map has thousands."""
    return theirs if theirs > mine or (theirs == mine and isinstance(theirs, float)) else mine
