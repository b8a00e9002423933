"""Executors are forked from a process that has imported libraries for them."""

import os
import sys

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


WARM = """
import numpy
from sklearn.cluster import KMeans

def clusters():
    return len(KMeans(3, random_state=0).fit(numpy.arange(4_000.0).reshape(-1, 2)).cluster_centers_)

clusters()
"""


def test_they_can_use_openmp_though_a_preloaded_module_has(alone, tmp_path, monkeypatch):
    (tmp_path / "warm.py").write_text(WARM)
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setenv("PYTHONPATH", str(tmp_path), prepend=os.pathsep)
    cb.up(executors=(1, 1), preload=["warm"], threads=2)
    assert cb.function(lambda: sys.modules["warm"].clusters(), name="clusters")().get(60) == 3
