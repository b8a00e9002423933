"""A seeded runtime: the same numbers with one executor and with many, whatever ran before."""

from __future__ import annotations

import itertools
import random
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import cloudburst_nb as cb
from cloudburst_runtime.executor import seeding
from tests.packing import cell

pytestmark = pytest.mark.processes


def draws() -> tuple[float, float, float]:
    return random.random(), float(np.random.normal()), float(np.random.default_rng().random())


class Sampler:
    def __init__(self) -> None:
        self.offset = random.random()

    def run(self, x: int) -> tuple[int, float, float]:
        return x, self.offset, random.random()


def letters(x: Any) -> list[str]:
    return list({"alpha", "beta", "gamma", "delta", "epsilon"})


def outcomes(executors: int, seed: int | None) -> list[Any]:
    with cb.up(executors=executors, seed=seed):
        sample, drawing = cb.function(Sampler), cb.function(draws)
        chained = cb.dag(
            "chained", cb.function(letters, name="letters") >> cb.function(tupled, name="tupled")
        )
        futures = [drawing() for _ in range(20)] + [sample(x) for x in range(20)] + [chained(1)]
        return cb.gather(futures)


def tupled(words: list[str]) -> tuple[str, ...]:
    return (*words, str(random.random()))


@pytest.fixture(autouse=True)
def nothing_up():
    cb.down()
    yield
    cb.down()


def test_a_seeded_run_is_the_same_with_one_executor_and_with_eight() -> None:
    one = outcomes(1, seed=11)
    assert one == outcomes(8, seed=11)
    assert len(set(one[:20])) == 20
    assert one[:20] != outcomes(2, seed=12)[:20]


def test_without_a_seed_numbers_differ() -> None:
    assert outcomes(2, None)[:20] != outcomes(2, None)[:20]


@pytest.mark.parametrize("seed", ["1", 1.5, True])
def test_a_seed_is_a_whole_number(seed: object) -> None:
    with pytest.raises(TypeError, match="seed is a whole number"):
        cb.up(seed=seed)  # type: ignore[arg-type]


@pytest.mark.parametrize("seed", [None, 5])
def test_what_is_imported_from_a_module_of_random_numbers_draws_those_of_the_executor(
    seed: int | None,
) -> None:
    notebook = cell("""
        from random import random, randint
        from numpy.random import default_rng, rand
        from scipy.stats import norm

        def draws(given):
            named = random(), randint(0, 2**60), rand(), default_rng().random(), norm.rvs()
            return *named, *(draw() for draw in given)
        """)

    def drawn(executors: int) -> list[Any]:
        with cb.up(executors=(executors, executors), seed=seed):
            given = [random.random, np.random.normal, notebook["norm"](0, 1).rvs]
            return cb.gather(cb.function(notebook["draws"]).map([given] * 6))

    one, two = drawn(1), drawn(2)
    assert {len(set(column)) for column in zip(*two, strict=True)} == {6}
    assert one == two if seed else set(itertools.chain(*one)).isdisjoint(itertools.chain(*two))


def test_so_does_the_default_rng_that_a_seeded_notebook_has_imported() -> None:
    with seeding.kept():
        seeding.Seeds(1).for_notebook()
        notebook = cell("from numpy.random import default_rng")
        with cb.up(executors=1, seed=1):
            draw = cb.function(lambda make: make().random(), name="draw")
            assert len({draw(notebook["default_rng"]).get() for _ in range(3)}) == 3


def nested_draws(executors: int) -> list[float]:
    def draw(*before: float) -> float:
        return random.random() + sum(before)

    def outer(depth: int) -> list[float]:
        one = cb.get_function("draw")
        futures = [one(), one(one()), one(urgent=True), *one.map([0] * 9)]
        futures += [cb.get_dag("twice")(draw=[0]) for _ in range(9)]
        deeper = cb.get_function("outer")(depth - 1).get() if depth else []
        return [*cb.gather(futures), *deeper, one().get(), random.random()]

    with cb.up(executors=(executors, executors), seed=1):
        first = cb.function(draw)
        cb.dag("twice", first >> first.copy("again"))
        return [*itertools.chain(*cb.gather(cb.function(outer).map([1] * 4), timeout=60))]


def test_calls_that_functions_make_draw_other_numbers_each_and_the_same_in_each_run() -> None:
    """Each executor's client counts from 1: of eight executors, all first nested calls drew the same."""
    alone = nested_draws(1)
    assert len(set(alone)) == len(alone)
    assert nested_draws(2) == nested_draws(10) == alone


def test_a_nested_call_is_replayed_with_its_numbers(tmp_path: Path) -> None:
    def outer() -> tuple[float, float]:
        with cb.record(tmp_path / "r"):
            (future := cb.get_function("draw")()).get()
        return future.get(), cb.replay(future)

    with cb.up(executors=2, seed=1):
        cb.function(lambda: random.random(), name="draw")
        drawn, again = cb.function(outer)().get(60)
    assert drawn == again
