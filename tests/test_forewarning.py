"""Which executor is woken while the arguments of a call are still being encoded."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from cloudburst_runtime.client.dispatch import expected_ms
from cloudburst_runtime.messages import Call, Intake, Lease, Place, Placed, Result, Step
from cloudburst_runtime.values import encode
from tests.client_bench import PLANS, Bench, one


def with_lease(target: str, policy: str = "locality") -> Bench:
    """A client that has made one call."""
    bench, plan = Bench(), PLANS[target]
    _, place = one(bench.submit(1, target), Place)
    bench.tell("node", Placed(place.req, Lease(plan, [["e2", "e1", "e3"]] * len(plan.nodes), policy, 1)))
    bench.result(1)
    return bench


@pytest.mark.parametrize("policy", ["locality", "round-robin"])
@pytest.mark.parametrize(("kind", "target"), [("function", "f"), ("dag", "p"), ("dag", "wide")])
def test_a_call_begins_where_that_was_foreseen(kind: str, target: str, policy: str) -> None:
    bench = with_lease(target, policy)
    for number in range(2, 10):
        foreseen = bench.core.to_wake(kind, target)
        assert one(bench.submit(number, target, plain=True), Call)[0] == foreseen
        bench.result(number)


@pytest.mark.parametrize(("runs_ms", "brief"), [([0.001, 0.01], True), ([0.1, 0.01], False), ([], False)])
def test_a_call_was_brief_if_each_function_was_however_far_they_lay_apart(
    runs_ms: list[float], brief: bool
) -> None:
    bench = with_lease("p")
    bench.submit(2, "p")
    steps = [Step(node, "e1", node, node, node + run_ms) for node, run_ms in enumerate(runs_ms)]
    bench.tell("e1", Result(2, 0, encode(1), steps))
    assert bench.core.was_brief("dag", "p") == brief
    bench.running(3, "f")
    bench.tell("e1", Result(3, 0, encode(1), [Step(0, "e1", 0.0, 0.0, 5.0 * brief)]))
    assert bench.core.was_brief("dag", "p") == brief, "what others take says nothing of it"


@pytest.mark.parametrize(("target", "expected"), [("p", 3.0), ("f", 0.0)])
def test_a_dag_is_expected_to_take_as_long_as_the_last_time(target: str, expected: float) -> None:
    bench = with_lease(target)
    bench.submit(2, target)
    bench.tell("e1", Result(2, 0, encode(1), [Step(0, "e1", 0.0, 1.0, 2.0), Step(1, "e2", 3.0, 3.0, 4.0)]))
    bench.submit(3, target)
    assert expected_ms(bench.core.calls[3]) == expected


def test_a_dag_that_is_one_task_begins_where_all_its_functions_may_run() -> None:
    bench, plan = Bench(), replace(PLANS["p"], fusible=True)
    _, place = one(bench.submit(1, "p"), Place)
    bench.tell("node", Placed(place.req, Lease(plan, [["e1", "e2"], ["e2"]], "locality", 1)))
    begun = []
    for number in range(1, 6):
        bench.tell("e1", Result(number, 0, encode(1), [Step(node, "e1", 0.0, 0.0, 0.0) for node in (0, 1)]))
        begun.append(bench.core.to_wake("dag", "p"))
        assert one(bench.submit(number + 1, "p"), Call)[0] == begun[-1]
    assert (begun[0], begun[-1]) == ("e1", "e2")


def test_nobody_is_woken_for_a_call_without_a_lease() -> None:
    assert with_lease("f").core.to_wake("function", "slow") is None


def test_nobody_is_woken_while_other_calls_are_under_way() -> None:
    bench = with_lease("f")
    bench.submit(2)
    assert bench.core.to_wake("function", "f") is None


def test_nobody_is_woken_where_chance_decides() -> None:
    assert with_lease("f", "random").core.to_wake("function", "f") is None


@pytest.mark.parametrize(("kind", "target"), [("function", "f"), ("dag", "p")])
def test_who_has_loaded_a_slow_function_is_woken_for_it(kind: str, target: str) -> None:
    bench = with_lease(target)
    bench.submit(2, target)
    step = Step(0, "e1", 0.0, 5000.0, 5000.1, intake=Intake(load_ms=5000.0))
    bench.tell("e1", Result(2, 0, encode(1), [step]))
    assert bench.core.to_wake(kind, target) == one(bench.submit(3, target, plain=True), Call)[0] == "e1"
