"""A seeded runtime, and what the tests of recordings and of replays run in it."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import cloudburst_nb as cb
from cloudburst_nb import runtimes
from cloudburst_nb.records.record import Record, read


@pytest.fixture(autouse=True)
def seeded(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    cb.down()
    monkeypatch.setattr(runtimes.state, "known", {})
    with cb.up(executors=2, seed=3):
        yield
    cb.down()  # there may be another one by now


def tell(cloudburst: Any, x: int) -> tuple[int, float, bool]:
    cloudburst.put("seen", {x: 1}, lattice="map[counter]")
    cloudburst.put("last", x)
    print("told", x)
    return x + cloudburst.get("table").sum(), cloudburst.now(), cloudburst.get("nothing") is None


def draw() -> float:
    return float(np.random.default_rng().random())


class Sum:
    def __init__(self) -> None:
        self.total = 0

    def run(self, x: int) -> int:
        self.total += x
        return self.total


def increment(x: int, by: int = 1) -> int:
    return x + by


def pair(a: int, b: int) -> list[int]:
    return [a, b]


def fail(x: int) -> None:
    raise ValueError(f"no {x}")


def doubled(xs: list[int]) -> list[int]:
    return [2 * x for x in xs]


def recorded(folder: Path) -> Record:
    """A record with something of everything."""
    cb.put("table", np.arange(20_000))
    names = (tell, draw, Sum, increment, pair, fail)
    told, drawing, summing, more, paired, failing = (cb.function(each) for each in names)
    batch = cb.function(doubled, batching=True)
    diamond = cb.dag("diamond", more >> [cb.function(lambda x: x * x, name="square"), summing] >> paired)
    with cb.record(folder):
        futures = [told(x) for x in range(3)] + drawing_twice(drawing) + [diamond(x) for x in range(4)]
        futures += [summing(10), more(1, by=more(2)), more(cb.ref("last")), *batch.map(range(8))]
        cb.wait([*futures, failing(7)])
        cb.get("last")
    return read(folder)


def drawing_twice(drawing: Any) -> list[Any]:
    return [drawing(), drawing()]
