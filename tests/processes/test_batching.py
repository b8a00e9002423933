"""Functions that are called with batches."""

from __future__ import annotations

import time
from collections import UserDict
from types import MappingProxyType

import numpy as np
import pytest

import cloudburst_nb as cb
from tests.processes.watching import eventually

pytestmark = pytest.mark.usefixtures("client")

LIMIT = 20.0


def test_waiting_requests_become_one_call_of_at_most_twenty():
    @cb.function(batching=True)
    def sized(xs, ys):
        time.sleep(0.02)
        return [(x, y, len(xs)) for x, y in zip(xs, ys, strict=True)]

    results = cb.gather(sized.map(range(100), range(100, 200)), timeout=LIMIT)
    assert [(x, y) for x, y, _ in results] == [(n, n + 100) for n in range(100)]
    sizes = [size for _, _, size in results]
    assert max(sizes) <= 20
    assert max(sizes) > 1
    assert sized(1, 2).get(LIMIT) == (1, 2, 1)


def test_a_map_over_large_arrays_begins_before_all_of_them_are_encoded():
    @cb.function
    def note(cloudburst, array):
        cloudburst.put("calls/large", 1, lattice="counter")
        return array.nbytes

    def arrays():
        for number in range(3):
            yield np.full(100_000, number)
            eventually(lambda: cb.get("calls/large", 0) > number, LIMIT)  # noqa: B023

    assert cb.gather(note.map(arrays()), timeout=LIMIT) == [800_000] * 3


def test_a_batching_function_takes_single_requests_in_place_and_locally_too():
    @cb.function(batching=True)
    def add(cloudburst, xs, ys):
        assert cloudburst.get("calls/nothing") is None
        return [x + y for x, y in zip(xs, ys, strict=True)]

    @cb.function(batching=True)
    class Scale:
        def __init__(self, factor=10):
            self.factor = factor

        def run(self, xs):
            return [self.factor * x for x in xs]

    @cb.function
    def both(cloudburst, x):
        return add(cloudburst, x, ys=1), Scale(x)

    assert both(2).get(LIMIT) == both.local(2) == (3, 20)
    assert (add.local(2, ys=1), Scale.local(2)) == (3, 20)


def test_a_batch_that_returns_the_wrong_number_of_results_is_told_so():
    @cb.function(batching=True)
    def short(xs):
        return xs[1:]

    with pytest.raises(ValueError, match="one result per request"):
        short(1).get(LIMIT)


def test_invalid_results_of_a_batch_are_dropped():
    cb.function(lambda x: x, name="offer")
    cb.function(lambda offers: offers, name="choose", batching=True)
    race = cb.dag("choice", functions=["offer", ("choose", [None])], edges=[("offer", "choose")])
    dropped, taken = race(None), race(7)
    assert taken.get(LIMIT) == 7
    assert "invalid result" in str(dropped.exception(LIMIT))


@pytest.mark.parametrize("made", [UserDict, MappingProxyType, lambda by_id: set(by_id), lambda _: "x"])
def test_results_without_positions_are_refused(made):
    keyed = cb.function(lambda ids: made(dict.fromkeys(ids)), name="keyed", batching=True)
    for call in (lambda: keyed(5).get(LIMIT), lambda: keyed.local(5)):
        with pytest.raises(ValueError, match="one result per request"):
            call()
