"""A DAG whose steps reach the client in legs tells all that a short one does."""

from __future__ import annotations

import itertools
import time
from collections.abc import Iterator

import pytest

import cloudburst_nb as cb
from tests.processes.watching import PATIENCE, eventually, runtime

LENGTH = 200
NAMES = [f"link{index}" for index in range(LENGTH)]


def link(count):
    print(count)
    return 1 // (count != -1) + count


@pytest.fixture(scope="module")
def chain() -> Iterator[cb.Dag]:
    with runtime(executors_min=2, executors_max=2, policy="round-robin"):
        for name in NAMES:
            cb.function(link, name=name)
        yield cb.dag("long", functions=NAMES, edges=list(itertools.pairwise(NAMES)))


def test_all_that_was_printed_comes_in_order(chain):
    calls = [chain(0) for _ in range(20)]
    for call in calls:
        assert call.get(timeout=PATIENCE) == LENGTH
        assert call.stdout.split() == [str(count) for count in range(LENGTH)]


def test_after_a_failure_those_before_it_are_done(chain):
    call = chain(-150)
    with pytest.raises(ZeroDivisionError):
        call.get(timeout=PATIENCE)
    assert list(call.node_states.values()) == ["done"] * 149 + ["failed"] + ["cancelled"] * 50


def test_so_they_are_while_one_runs(chain):
    @cb.function
    def last(cloudburst, count):
        while not cloudburst.get("go on"):
            time.sleep(0.01)
        return count

    names = [*NAMES, "last"]
    cb.put("go on", False)
    call = cb.dag("longer", functions=names, edges=list(itertools.pairwise(names)))(0)
    eventually(lambda: list(call.node_states.values()) == ["done"] * LENGTH + ["running"])
    cb.put("go on", True)
    assert call.get(timeout=PATIENCE) == LENGTH
