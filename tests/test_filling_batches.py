"""A batching function that shares its executor with the steps before it."""

from itertools import pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudburst_runtime.executor.tasks import Task
from cloudburst_runtime.messages import (
    Args,
    Call,
    Cancel,
    DagNode,
    FunctionSpec,
    Header,
    Pin,
    Plan,
    Session,
)
from cloudburst_runtime.values import encode
from tests.executor_bench import Bench

SERVED = 9


def called(count, names=("f", "batch"), batching=("batch",), **header):
    """An executor with so many calls of a chain, all of whose steps are its own."""
    bench, nodes = Bench(batch_max=5), [DagNode(name, batching=name in batching) for name in names]
    bench.tell("node", Pin([], [Plan(SERVED, "p", nodes, [1] * len(nodes), [*pairwise(range(len(nodes)))])]))
    for number in range(1, count + 1):
        bench.call(number, SERVED, ["e1"] * len(nodes), **header)
    return bench


def sizes(bench, **took_ms):
    """By function, how many requests each run had, until nothing is left."""
    found = {}
    while running := bench.core.running:
        name = running[0].function.name
        found.setdefault(name, []).append(len(running))
        bench.now += took_ms.get(name, 0.01)
        bench.ran()
    return found


@pytest.mark.parametrize("names", [("f", "batch"), ("f", "g", "batch"), ("f", "batch", "g")])
def test_the_steps_before_it_fill_its_batches_and_the_last_one_waits_for_nothing(names):
    assert sizes(called(13, names), batch=10)["batch"] == [5, 5, 3]


def test_a_second_one_does_not_break_up_the_batches_of_the_first():
    found = sizes(called(13, ("f", "g", "h", "batch"), ("g", "batch")), g=10, batch=10)
    assert found["g"] == found["batch"] == [5, 5, 3]


@pytest.mark.parametrize(("before_ms", "expected"), [(5, [1, 5, 1]), (15, [1, 3, 3]), (50, [1] * 7)])
def test_a_request_waits_for_no_longer_than_a_few_batches_take(before_ms, expected):
    assert sizes(called(7), f=before_ms, batch=10)["batch"] == expected


@pytest.mark.parametrize("header", [{"urgent": True}, {"session": Session("dsc", "")}])
def test_what_is_urgent_or_never_batched_goes_on_at_once(header):
    bench = called(3, **header)
    bench.ran()
    assert bench.core.running[0].batching


def test_it_does_not_wait_for_steps_that_feed_another_executor():
    bench = called(1)
    for number in (2, 3):
        bench.call(number, SERVED, ["e1", "e2"])
    bench.ran()
    assert bench.core.running[0].batching


def test_a_request_that_has_let_others_go_first_can_be_cancelled():
    bench = called(4)
    bench.ran()
    bench.tell("c1", Cancel("c1", 1, 0, 2))
    assert sizes(bench)["batch"] == [3]


def test_a_batch_that_stays_small_does_not_look_through_all_calls_that_wait(monkeypatch):
    bench, looked = called(500), []
    monkeypatch.setattr(Task, "batches_with", lambda *both: bool(looked.append(both)))
    bench.now += 50
    bench.ran()
    assert bench.core.running[0].batching
    assert len(looked) < 100


@pytest.mark.parametrize(("took_ms", "expected"), [(None, 4), (5.0, 4), (0.01, 2)])
def test_a_request_looks_for_others_the_longer_the_longer_a_batch_takes(took_ms, expected):
    bench = called(0, ("batch",))
    if took_ms is not None:
        bench.call(1, SERVED, ["e1"])
        bench.now += took_ms
        bench.ran()
    for number in range(2, 5_000):
        bench.call(number, *((SERVED, ["e1"]) if number % 1_500 == 3 else ()))
    bench.ran()
    assert bench.core.running[0].batching
    assert len(bench.core.running) == expected


def test_a_long_dag_whose_header_names_each_executor_once():
    bench = called(0, ["f"] * 8 + ["batch"])
    for number in range(1, 11):
        header = Header("c1", number, 0, SERVED, ["e1"] * 9).brief()
        assert header.schedule == ["e1"]
        bench.tell("c1", Call(header, 0, Args(encode(((), {})))))
    assert sizes(bench, batch=10)["batch"] == [5, 5]


@pytest.mark.parametrize(("use", "expected"), [("nothing", [3]), ("store", [1] * 3), ("all", [1] * 3)])
def test_no_step_goes_first_that_may_wait_for_what_comes_of_the_request(use, expected):
    bench = called(0, ("asks", "batch"))
    bench.tell("node", Pin([FunctionSpec("asks", 1, b"", library=True, library_use=use)], []))
    for number in (1, 2, 3):
        bench.call(number, SERVED, ["e1", "e1"])
    assert sizes(bench)["batch"] == expected


def test_nor_one_that_has_used_a_client_nor_a_single_one():
    bench = called(3)
    bench.core.runner.chunks.note_client(bench.core.running[0])
    assert sizes(bench)["batch"] == [1] * 3
    assert sizes(called(2))["batch"] == [1] * 2


@given(st.data(), st.lists(st.sampled_from(["f", "g", "batch"]), min_size=1, max_size=9), st.integers(1, 12))
def test_each_step_of_each_call_runs_once_whatever_the_shape(data, later, count):
    bench, names = Bench(batch_max=5), ["f", *later]
    edges = {(data.draw(st.integers(0, node - 1)), node) for node in range(1, len(names))}
    edges |= {(node, data.draw(st.integers(node + 1, len(later)))) for node in range(len(later))}
    nodes = [DagNode(name, batching=name == "batch") for name in names]
    bench.tell("node", Pin([], [Plan(SERVED, "p", nodes, [1] * len(nodes), sorted(edges))]))
    for number in range(count):
        header = Header("c1", number, 0, SERVED, ["e1"] * len(nodes)).brief()
        bench.tell("c1", Call(header, 0, Args(encode(((), {})))))
    assert sum(map(sum, sizes(bench, g=3, batch=10).values())) == count * len(nodes)
    assert not bench.core.tasks
