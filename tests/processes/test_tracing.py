"""Traced runtimes: where the time of a call went, and that others take no stamps at all."""

from __future__ import annotations

import sys
from collections.abc import Callable
from functools import partial

import pytest

import cloudburst_nb as cb
from cloudburst_nb import starting
from cloudburst_nb.client import Client
from cloudburst_nb.future import CloudburstFuture
from cloudburst_runtime.config import Config
from cloudburst_runtime.messages import Arrival, Intake, Step
from cloudburst_runtime.shell.tracing import DAG_STAGES, STAGES, stages
from tests.processes.test_short_dags import as_one_task
from tests.processes.watching import PATIENCE, eventually, forget_all


@pytest.fixture(scope="module")
def traced(home: str):
    forget_all()
    with cb.up(executors=(2, 2), trace=True, listen="tcp://127.0.0.1:0") as made:
        yield made


def waited_for(call: Callable[[], CloudburstFuture]) -> CloudburstFuture:
    """Such a call whose end was waited for: on a busy machine some are over before anybody waits."""
    while True:
        future = call()
        future.exception(PATIENCE)
        if "resume" in future.timings["stages"]:
            return future


def test_the_stages_of_a_call_are_all_of_it_and_in_their_order(traced: Client) -> None:
    same = traced.function(lambda x: x, name="same")
    for value in range(20):
        future = waited_for(lambda value=value: same(value))
        assert future.get() == value
        timings = future.timings
        took = timings["stages"]
        assert list(took) == list(STAGES)
        assert min(took[name] for name in STAGES if name not in ("request", "reply")) > 0.0
        inside = sum(took.values()) - took["encode"] - took["resume"]
        assert inside <= timings["total"] <= sum(took.values())
        assert took["run"] <= timings["run"] + 1e-9
    assert list(cb.summary([future]).stages) == list(STAGES)


def test_calls_that_were_not_waited_for_one_by_one_have_what_happened_until_they_were_done(
    traced: Client,
) -> None:
    same = traced.function(lambda x: x, name="same")
    futures = same.map(range(100))
    assert cb.gather(futures, timeout=PATIENCE) == list(range(100))
    for future in futures:
        assert list(future.timings["stages"])[:13] == list(STAGES)[:13]


def test_calls_that_failed_have_their_stages(traced: Client) -> None:
    bad = traced.function(lambda x: 1 / x, name="bad")
    same = traced.function(lambda x: x, name="same")
    pair = traced.dag("pair", same >> bad)
    future = waited_for(lambda: pair(0))
    assert isinstance(future.exception(PATIENCE), ZeroDivisionError)
    assert list(future.timings["stages"]) == list(DAG_STAGES)
    future = waited_for(lambda: bad(0))
    assert isinstance(future.exception(PATIENCE), ZeroDivisionError)
    assert list(future.timings["stages"]) == list(STAGES)


def test_a_client_on_another_host_has_no_stages(traced: Client) -> None:
    with cb.connect(traced.addresses[1], key_file=traced.key_file) as far:
        future = far.call("same", (3,))
        assert future.get(PATIENCE) == 3
        assert "stages" not in future.timings


def test_a_runtime_that_is_not_traced_has_nothing_in_front_of_its_cores(alone: None) -> None:
    with cb.up(executors=(1, 1)) as client:
        shell = client._shell
        assert shell.trace is None
        assert shell.loop.core is shell.core
        assert "wait" not in vars(shell.hub)
        future = cb.function(in_front, name="in_front")()
        assert future.get(PATIENCE) == ["ExecutorCore"]
        assert "stages" not in future.timings
    with cb.up(executors=(1, 1), trace=True):
        assert cb.function(in_front, name="in_front")().get(PATIENCE) == ["ExecutorTrace", "wait"]


@pytest.mark.parametrize(("policy", "link"), [("locality", "between"), ("round-robin", "hop")])
def test_the_stages_of_a_chain_are_all_of_it_however_it_is_run(alone: None, policy: str, link: str) -> None:
    with cb.up(executors=(2, 2), trace=True, policy=policy):
        first, second, third = (cb.function(lambda x: x + 1, name=name) for name in "abc")
        chain = cb.dag("chain", first >> second >> third)

        def is_linked() -> bool:
            timings = waited_for(lambda: chain(0)).timings
            took = timings["stages"]
            assert list(took) == list(DAG_STAGES)
            assert (
                sum(took.values()) - took["encode"] - took["resume"] <= timings["total"] <= sum(took.values())
            )
            assert took["run"] == pytest.approx(timings["run"])
            return all(took[name] > 0 for name in (link, "receive", "turn", "prepare", "pack", "end"))

        eventually(is_linked)


def test_a_whole_dag_may_run_nothing_for_want_of_a_key(alone: None, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(starting, "Config", partial(Config, fuse_ms=100.0))
    with cb.up(executors=(1, 1), trace=True) as client:
        left, right, join = (cb.function(lambda *given: sum(given), name=name) for name in "abc")
        dag = cb.dag("join", [left, right] >> join)
        cb.put("there", 1)
        as_one_task(lambda: dag(a=[cb.ref("there")], b=[cb.ref("there")]))
        future = dag(a=[cb.ref("later")], b=[cb.ref("later")], retries=0)
        eventually(lambda: future.done() or client._shell.core.calls[future._number].attempt > 0)
        cb.put("later", 2)
        assert future.get(PATIENCE) == 4
        assert future.timings["stages"]["run"] == pytest.approx(future.timings["run"])


def test_of_branches_that_ran_side_by_side_the_one_counts_that_was_waited_for() -> None:
    quick = Step(0, "e1", 0.0, 8.0, 9.0, stamps=[4.0, 5.0, 6.0, 7.0, 10.0])
    slow = Step(1, "e2", 0.0, 8.0, 108.0, stamps=[4.0, 5.0, 6.0, 7.0, 109.0])
    both = Intake(0.0, [Arrival(1, 5, 130.0), Arrival(0, 5, 10.0)])
    join = Step(2, "e1", 0.0, 133.0, 135.0, intake=both, stamps=[129.0, 130.0, 131.0, 132.0, 136.0, 137.0])
    took = stages([1.0, 2.0, 3.0, 138.0, 139.0, 140.0, 141.0], [slow, quick, join])
    assert (took["run"], took["hop"], sum(took.values())) == pytest.approx((0.102, 0.020, 0.140))


def in_front() -> list[str]:
    """What the loop of the executor that this runs in calls in place of its core, and of its hub's `wait`."""
    frame = sys._getframe()
    while "loop" not in frame.f_locals:
        assert frame.f_back is not None
        frame = frame.f_back
    loop = frame.f_locals["loop"]
    return [type(loop.core).__name__, *vars(loop.hub).keys() & {"wait"}]
