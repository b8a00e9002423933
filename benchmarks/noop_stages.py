"""Where the time of a no-op goes that is awaited, or among the slowest of a hundred.

Law: the stages are those of a traced runtime, and **resume** has all of the caller's time that no other one
has. Few futures are kept: to keep all would make the collector run, and its pauses the slowest calls.
"""

from __future__ import annotations

import asyncio
import heapq
import statistics
from collections.abc import Callable, Iterable
from time import perf_counter
from typing import Any

from benchmarks.our_runtime import Call

COLUMNS = USUAL, AWAITED, SLOWEST = "`.get()`", "`await`", "the slowest hundredth"
BLOCK_FACTOR = 10
"""A block is as long as so many others, or its hundredth would be a call or two."""
KEPT_EVERY = 97
"""Each so many calls one is kept for the medians: a prime, so as not to be in step with anything."""


def part(column: str, stage: str) -> str:
    """What a stage is called in a sample."""
    return f"{column}: {stage}"


class Kept:
    """Of at most ``count`` calls that are made within ``seconds``: evenly spread ones, and the slowest."""

    def __init__(self, count: int, seconds: float) -> None:
        self._count, self._enough, self._made = count, perf_counter() + seconds, 0
        self._spread: list[tuple[float, int, Any]] = []
        self._slowest: list[tuple[float, int, Any]] = [(0.0, -1, None)] * (count // 100 + 1)  # a heap

    def wants_more(self) -> bool:
        """Whether another call is to be made; the first one is."""
        return not self._made or (self._made < self._count and perf_counter() < self._enough)

    def note(self, took: float, future: Any) -> None:
        """A call has taken so many seconds."""
        call = (took, self._made, future)
        heapq.heappushpop(self._slowest, call)
        if self._made % KEPT_EVERY == 0:
            self._spread.append(call)
        self._made += 1

    def medians(self, column: str) -> dict[str, float]:
        """Of each stage."""
        return _over(statistics.median, column, self._spread)

    def slowest(self) -> dict[str, float]:
        """Means: each of these calls is slow in another stage, so that medians would show none of it."""
        return _over(statistics.fmean, SLOWEST, heapq.nlargest(max(1, self._made // 100), self._slowest))


def _over(
    average: Callable[[Iterable[float]], float], column: str, calls: list[tuple[float, int, Any]]
) -> dict[str, float]:
    found = [_stages(took, future) for took, _, future in calls]
    return {part(column, stage): average(each[stage] for each in found) for stage in found[0]}


def _stages(took: float, future: Any) -> dict[str, float]:
    stages = {**future.timings["stages"], "resume": 0.0}
    return {**stages, "resume": took - sum(stages.values())}


def stages_of(call: Call, count: int, seconds: float) -> list[dict[str, float]]:
    """A block of one sample, which has all columns."""
    got = _got(call, Kept(BLOCK_FACTOR * count, BLOCK_FACTOR * seconds))
    awaited = asyncio.run(_awaited(call, BLOCK_FACTOR * count, BLOCK_FACTOR * seconds))
    return [{**got.medians(USUAL), **awaited.medians(AWAITED), **got.slowest()}]


def _got(call: Call, kept: Kept) -> Kept:
    while kept.wants_more():
        begun = perf_counter()
        (future := call()).get()
        kept.note(perf_counter() - begun, future)
    return kept


async def _awaited(call: Call, count: int, seconds: float) -> Kept:
    kept = Kept(count, seconds)
    while kept.wants_more():
        begun = perf_counter()
        await (future := call())
        kept.note(perf_counter() - begun, future)
    return kept
