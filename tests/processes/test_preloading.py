"""Executors are forked from a process that has imported libraries for them."""

import os

import numpy as np
import pytest

import cloudburst_nb as cb

pytestmark = pytest.mark.processes


def test_they_draw_different_random_numbers(alone):
    cb.up(executors=(1, 1), preload=["numpy.random"])
    draw = cb.function(lambda: (os.getpid(), np.random.rand()), name="draw")
    first, number = draw().get(60)
    os.kill(first, 9)
    second, other = draw().get(60)
    assert first != second
    assert number != other
