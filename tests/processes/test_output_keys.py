"""Bursts of calls with output keys."""

import numpy as np
import pytest

import cloudburst_nb as cb

LIMIT = 60.0
COUNT = 400


@pytest.mark.parametrize("level", ["lww", "dsc"])
@pytest.mark.parametrize("kind", ["function", "dag"])
def test_who_has_a_result_of_a_burst_finds_it_under_its_key(client, kind, level):
    """New keys are left for the store; those that were read since are put."""
    first, second = (cb.function(lambda x: x, name=f"outputs{n}") for n in range(2))
    name = cb.dag("outputs", first >> second).name if kind == "dag" else first.name
    keys = [f"outputs/{kind}/{level}/{n}" for n in range(COUNT)]
    with cb.session(level):
        for turn in range(3):
            futures = [client.call(name, [[turn, key]], kind=kind, output_key=key) for key in keys]
            for key, future in zip(keys, futures, strict=True):
                assert future.get(LIMIT) == cb.get(key) == [turn, key]


def test_an_array_that_a_function_keeps_is_stored_as_it_was_returned(client):
    @cb.function
    class Filler:
        def __init__(self):
            self.array = np.zeros(10_000)

        def run(self, number):
            self.array[:] = number
            return self.array

    keys = [f"outputs/array/{n}" for n in range(COUNT)]
    futures = [client.call(Filler.name, [number], output_key=key) for number, key in enumerate(keys)]
    assert [array[-1] for array in cb.gather(futures, timeout=LIMIT)] == list(range(COUNT))
    assert [cb.get(key)[-1] for key in keys] == list(range(COUNT))
