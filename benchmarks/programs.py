"""Whole programs: what their calls compute, and what is the same in them whoever runs them.

Law: knows no system; every worker can import it. Lengths and data are drawn from fixed seeds, so that all
contenders, and all runs, have the same work.
"""

from __future__ import annotations

import functools
import itertools
import random
import time
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import FIRST_COMPLETED, wait
from typing import Any

import numpy

from benchmarks import work
from benchmarks.measure import Probe, timed

Map = Callable[..., Iterable[Any]]
"""As the built-in ``map``."""
Summary = tuple[int, float, float, float]
LENGTH_MAX_SECONDS = 0.03
BEGUN_SECONDS = 0.05

# ---------------------------------------------------------------- a shuffle: random numbers are sorted


def split(seed: int, size: int, width: int) -> list[Any]:
    """A map task: so many bytes of numbers between 0 and 1, in a part for each of so many equal ranges."""
    numbers = numpy.random.default_rng(seed).random(size // 8)
    numbers.sort()
    return numpy.split(numbers, numpy.searchsorted(numbers, numpy.arange(1, width) / width))


def merge(*parts: Any) -> Summary:
    """A reduce task: sorts the parts of one range; how many numbers, the first, the middle and the last."""
    numbers = numpy.concatenate(parts)
    numbers.sort()
    return len(numbers), float(numbers[0]), float(numbers[len(numbers) // 2]), float(numbers[-1])


def merge_at(index: int, *outputs: list[Any]) -> Summary:
    """The same, given all that each map task has made."""
    return merge(*[output[index] for output in outputs])


def shuffle_by(mapped: Map, width: int, size: int) -> list[Summary]:
    """The whole shuffle, where all parts pass through the caller.

    Examples
    --------
    >>> sum(count for count, *_ in shuffle_by(map, 3, 800))
    300
    """
    outputs = list(mapped(split, range(width), [size] * width, [width] * width))
    return list(mapped(merge, *outputs))


@functools.cache
def shuffled(width: int, size: int) -> list[Summary]:
    """What a contender's ``shuffle`` gives."""
    return shuffle_by(map, width, size)


def shuffling_by(mapped: Map, width: int, size: int) -> Probe:
    """`shuffle_by`, timed and checked."""
    return timed(lambda: shuffle_by(mapped, width, size), expect=shuffled(width, size))


# ---------------------------------------------------------------- calls of uneven lengths


def lengths(count: int) -> tuple[float, ...]:
    """The seconds of so many calls, by Pareto's law: 1 ms at least, half of them under 2, a few of 30."""
    draw = random.Random(3)
    return tuple(round(min(LENGTH_MAX_SECONDS, draw.paretovariate(1.1) / 1e3), 5) for _ in range(count))


def least_of_two(seconds: Sequence[float]) -> float:
    """No two workers have these calls done sooner.

    Examples
    --------
    >>> least_of_two([1.0, 1.0, 2.0, 2.0]), least_of_two([1.0, 5.0])
    (3.0, 5.0)
    """
    return max(sum(seconds) / 2, *seconds)


def refilling(
    submit: Callable[[float], object], take: Callable[[], float], in_flight: int, seconds: Sequence[float]
) -> Probe:
    """So many calls are in flight, and for each that ends the next one is made.

    Parameters
    ----------
    submit, take
        Makes a call of `work.compute`; waits for whichever ends first, and gives its result.
    """

    def once() -> list[float]:
        left, results = iter(seconds), []
        for each in itertools.islice(left, in_flight):
            submit(each)
        for _ in seconds:
            results.append(take())
            for each in itertools.islice(left, 1):
                submit(each)
        return sorted(results)

    return timed(once, expect=sorted(seconds))


def refilling_futures(
    call: Callable[[float], Any], in_flight: int, seconds: Sequence[float], wait: Callable[..., Any] = wait
) -> Probe:
    """`refilling` by futures, and a ``wait``, like those of ``concurrent.futures``."""
    flying: list[Any] = []

    def take() -> float:
        future = next(iter(wait(flying, return_when=FIRST_COMPLETED)[0]))
        flying.remove(future)
        return float(future.result())

    return refilling(lambda each: flying.append(call(each)), take, in_flight, seconds)


# ---------------------------------------------------------------- a short call behind many


def passing(
    begin: Callable[[], list[Any]], finish: Callable[[list[Any]], object], short: Callable[[], object]
) -> Probe:
    """A sample is one ``short`` call, which gives 1, a moment after its client has begun many others."""

    def block(_count: int, _seconds: float) -> list[float]:
        futures = begin()
        time.sleep(BEGUN_SECONDS)
        samples = timed(short, expect=1)(1, 0.0)
        finish(futures)
        return samples

    return block


# ---------------------------------------------------------------- downloads, and a library for what they give

WAITING_MAX = 32
"""So many workers may wait side by side: as many as this project starts at most, by default."""


def download(wait_seconds: float, seconds: float) -> float:
    """Waits; what it gives takes so many seconds to `plot`."""
    time.sleep(wait_seconds)
    return seconds


def fetch(seconds: float) -> float:
    """Sleeps, or returns at once as for what is in a cache."""
    if seconds:
        time.sleep(seconds)
    return seconds


def waits_of(count: int, every: int, seconds: float) -> list[float]:
    """So many arguments of `fetch`, of which one in ``every`` is not 0, wherever it falls."""
    slow = set(random.Random(0).sample(range(count), count // every))
    return [seconds * (index in slow) for index in range(count)]


def plot(seconds: float) -> float:
    """Computes, after an import that takes each process some tenths of a second."""
    import matplotlib.figure  # noqa: F401

    return work.compute(seconds)
