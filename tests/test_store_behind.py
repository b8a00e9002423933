"""A task that would add to what a store is behind with waits before it ends: which, and for how long."""

from __future__ import annotations

import pytest

from cloudburst_runtime.executor import endings
from cloudburst_runtime.executor.tasks import Op, Outcome
from cloudburst_runtime.lattices import LWW
from cloudburst_runtime.messages import Cancel, Failure, FunctionSpec, Pin, Session
from cloudburst_runtime.values import Value, encode
from tests.test_executor_core import BATCH, CHAIN, Bench, plan

MUCH = 2_000_000


@pytest.fixture(autouse=True)
def low_bound(monkeypatch):
    monkeypatch.setattr(endings, "STORING_BYTES_MAX", 1_000)


@pytest.fixture
def behind():
    """An executor whose store does not answer."""
    made = Bench()
    made.call(1, output_key="k")
    made.ran(bytes(2_000))
    return made


def wait_ms(bench, *sizes):
    """For what runs, if it gives values of these sizes; None: it fails."""
    outcomes = [
        Outcome(None, Failure("user", "boom"), 0.0, 0.0)
        if size is None
        else Outcome(Value(bytes(size)), None, 0.0, 0.0)
        for size in sizes
    ]
    return bench.core.endings.wait_ms(bench.core.running, outcomes)


def test_a_task_waits_by_what_it_adds(behind):
    """One store stood still, and each call with an output key took a second, whichever store it needed."""
    behind.call(2, output_key="other")
    assert [wait_ms(behind, size) for size in (None, 10, 30_000, MUCH)] == [0, 0, 30, 1_000]


def test_only_the_last_step_of_a_dag_waits(behind):
    behind.call(2, CHAIN, ["e1", "e1"], output_key="other")
    assert wait_ms(behind, MUCH) == 0
    behind.ran()
    assert wait_ms(behind, MUCH) == 1_000


def test_a_batch_waits_for_all_of_it_that_store(behind):
    behind.call(2)
    for number, key in [(3, None), (4, "a"), (5, "b"), (6, "c")]:
        behind.call(number, BATCH, output_key=key)
    behind.ran()
    behind.tell("c1", Cancel("c1", 6, 0, 1))
    assert wait_ms(behind, 1_000, 2_000, 4_000, 8_000) == 6


def test_the_result_of_an_atomic_call_counts_since_it_is_in_its_record():
    bench = Bench()
    for number in (1, 2):
        bench.call(number, session=Session("atomic"))
        bench.take(Op(bench.core.running[0], number, "write", ("k", LWW(number, "e1", encode(1)))))
        assert wait_ms(bench, MUCH) == (0 if number == 1 else 1_000)
        bench.ran(bytes(2_000))


@pytest.mark.parametrize("nodes", [["brief"], ["f", "brief"]], ids=["alone", "a step"])
def test_a_function_with_a_time_out_waits_as_others_do(behind, nodes):
    edges = [(0, 1)][: len(nodes) - 1]
    behind.tell("node", Pin([FunctionSpec("brief", 1, b"", timeout=2.0)], [plan(11, nodes, edges)]))
    behind.call(2, 11, ["e1", "e1"], output_key="other")
    if edges:
        behind.ran()
    assert wait_ms(behind, MUCH) == 1_000


def test_a_thread_that_the_function_has_left_may_put_while_the_shell_asks(behind):
    behind.call(2, session=Session("atomic"))
    writes = behind.core.running[0].session.writes

    class Overtaken:
        @property
        def value(self):
            writes["later"] = LWW(2, "e1", encode(1))
            return encode(1)

    writes["k"] = Overtaken()
    assert wait_ms(behind, MUCH) == 1_000
