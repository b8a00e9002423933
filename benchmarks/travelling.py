"""Code that has to reach the workers: in arguments, and as new functions.

Law: knows no system. It lies in the working directory, as a notebook's own modules do: this project sends
such code, so that an edit counts, and the peers' workers import it once.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable, Sequence
from typing import Any

import numpy

from benchmarks import work
from benchmarks.measure import Probe, timed

Mapper = Callable[[Sequence[Any]], list[Any]]
"""Makes a call for each item, and waits for all."""
Define = Callable[[Callable[[Any], Any]], Mapper]
"""Makes a function known to a system."""

VOCABULARY = {f"word {number}": number for number in range(20_000)}


class Trial:
    """Its method uses another module."""

    def __init__(self, number: int) -> None:
        self.number = number

    def __call__(self) -> int:
        return work.first(self.number)


class Word:
    """Its method reads a large table."""

    def __init__(self, number: int) -> None:
        self.text = f"word {number}"

    def __call__(self) -> int:
        return VOCABULARY[self.text]


def _closure(number: int) -> Callable[[], int]:
    return lambda: work.first(number)


ARGUMENTS: dict[str, Callable[[int], Callable[[], int]]] = {
    "objects that use a module": Trial,
    "lambdas that use a module": _closure,
    f"objects that read a module's dict of {len(VOCABULARY):,}": Word,
}


def in_arguments(define: Define, kind: str, count: int) -> Probe:
    """So many `ARGUMENTS` of a kind are called by workers; the time for one."""
    mapped, items = define(lambda item: item()), list(map(ARGUMENTS[kind], range(count)))
    return timed(lambda: mapped(items), expect=list(range(count)), each=count)


def new_functions(define: Define, size: int, count: int) -> Probe:
    """Each time another function, which holds so many bytes and uses a module, is called so many times."""
    weights, versions = numpy.ones(size // 8), itertools.count()

    def once() -> list[float]:
        weights[0] = version = next(versions)
        results = define(lambda number: work.add(number, weights[0]))(range(count))
        return [result - version for result in results]

    once()  # so the check would find an older version
    return timed(once, expect=list(range(count)))
