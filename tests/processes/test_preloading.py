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


def test_a_library_that_is_not_preloaded_is_loaded_by_the_function_that_imports_it(alone, tmp_path):
    computing = "import time\nend = time.process_time() + 0.01\nwhile time.process_time() < end: pass"
    for number in range(130):
        (tmp_path / f"part{number}.py").write_text(computing)

    def imports():
        sys.path.append(str(tmp_path))
        for number in range(130):
            __import__(f"part{number}")

    cb.up(executors=(1, 1))
    cb.gather(futures := [function() for function in [cb.function(imports)] * 2], timeout=60)
    assert ["load" in future.timings for future in futures] == [True, False]
