"""Curves whose points are measured in turn: which cases those are, their order, and how they compare.

Law: lists in, lists out; nothing is measured here.

A host may be half as fast for a minute, so points that are measured one after the other tell of that as much
as of growth; and a limit to divide by has as much noise again. So in each *turn* every point takes a block,
and two points are compared turn by turn. Turns go up and down the curve: neighbours stay neighbours in time,
and none is always the earlier one.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any, TypeVar

from benchmarks.case import Case
from benchmarks.measure import ratio

T = TypeVar("T")
Blocks = list[list[float]]


def together(cases: Iterable[Case]) -> list[list[Case]]:
    """What is measured at a time: the points of a curve that has turns, or any other case by itself."""
    found: list[list[Case]] = []
    for case in cases:
        if found and case.turns and found[-1][-1].series == case.series:
            found[-1].append(case)
        else:
            found.append([case])
    return found


def visits(points: Sequence[T], turns: int, round_number: int) -> list[T]:
    """Who takes a block after whom, in a round of so many turns.

    Examples
    --------
    >>> "".join(visits("abc", 3, 0)), "".join(visits("abc", 3, 1))
    ('abccbaabc', 'cbaabccba')
    """
    numbers = range(turns * round_number, turns * (round_number + 1))
    return [point for number in numbers for point in points[:: -1 if number % 2 else 1]]


def by_round(blocks: Blocks, turns: int) -> Blocks:
    """The samples of each round, from those of each turn.

    Examples
    --------
    >>> by_round([[1.0], [2.0, 3.0], [4.0]], 2)
    [[1.0, 2.0, 3.0], [4.0]]
    """
    rounds = (blocks[start : start + turns] for start in range(0, len(blocks), turns))
    return [[sample for block in each for sample in block] for each in rounds]


def compared(blocks: Blocks, earlier: list[Blocks]) -> dict[str, Any]:
    """A point's ratios to the first one and to the one before it, as plain data; the first is its own."""
    others = earlier or [blocks]
    found = {"to_first": ratio(blocks, others[0]), "to_previous": ratio(blocks, others[-1])}
    return {name: each._asdict() if each else None for name, each in found.items()}
