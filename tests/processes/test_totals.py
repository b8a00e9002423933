"""Running totals of futures with large inputs."""

import time
from functools import reduce

import numpy as np
import pytest

import cloudburst_nb as cb

pytestmark = pytest.mark.processes

COUNT, LENGTH = 100, 1 << 20


@pytest.fixture
def append(alone):
    """Notes the first element of each input, more slowly than these are made."""
    cb.up(executors=(1, 1))
    return cb.function(lambda seen, array: time.sleep(0.005) or [*seen, array[0]], name="append")


def test_inputs_without_retries_are_each_made_once(append, tmp_path):
    @cb.function(retries=0)
    def make(index):
        (tmp_path / str(index)).mkdir()
        return np.full(LENGTH, index)

    inputs = make.map(range(COUNT))
    start = cb.function(lambda: (), name="start")()  # it waits behind them
    assert reduce(append, inputs, start).get(120) == [*range(COUNT)]


def test_a_later_call_of_an_instance_passes_none_of_those_that_feed_a_total(append):
    @cb.function
    class Reader:
        at = -1

        def run(self):
            self.at += 1
            return np.full(LENGTH, self.at)

    inputs = [Reader() for _ in range(COUNT)]
    total = reduce(append, inputs, cb.function(lambda: (), name="start")())
    assert Reader().get(120)[0] == COUNT
    assert total.get(120) == [*range(COUNT)]
