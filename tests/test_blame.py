"""A lost executor costs a retry to what it was running, and to nothing that waited there."""

import os
import signal
import subprocess
import time

import pytest

import cloudburst_nb as cb
from cloudburst_runtime.client.recovery import CLEAN_SPARED_MAX, SPARED_MAX, may_have_begun
from cloudburst_runtime.ids import NODE, TaskId
from cloudburst_runtime.launch.zygote import Supervisor
from cloudburst_runtime.messages import ExecutorLost, Kill
from cloudburst_runtime.shell.slate import Slate
from tests.client_bench import Bench


def three_in_no_order(**options):
    """Calls at e1, of which the client cannot tell which begins first."""
    bench = Bench()
    bench.running(1, level="atomic", **options)
    for number in (2, 3):
        bench.submit(number, level="atomic", **options)
    return bench


def charged(bench, *running, known=True):
    bench.tell(NODE, ExecutorLost("e1", "killed", running=running if known else None))
    return [call.number for call in bench.core.calls.values() if call.retried]


@pytest.mark.parametrize(
    ("running", "expected"),
    [
        ([("c1", 2)], [2]),
        ([("c1", 1), ("c2", 2), ("c1", 3)], [1, 3]),
        ([("c2", 2)], []),
        ([("c1", 99)], []),
        ([], []),
    ],
    ids=["one", "a batch", "another client's", "one that was cancelled", "none"],
)
def test_who_loses_a_retry(running, expected):
    bench = three_in_no_order()
    assert charged(bench, *(TaskId(*call, 0, 0) for call in running)) == expected
    assert [call.attempt for call in bench.core.calls.values()] == [1, 1, 1]


def test_all_that_may_have_begun_lose_a_retry_if_it_is_not_known_what_ran():
    assert charged(three_in_no_order(), known=False) == [1, 2, 3]


def test_a_call_does_not_fail_of_an_executor_that_dies_between_two_tasks():
    bench = Bench()
    bench.running(1)
    call = bench.core.calls[1]
    call.retries, call.retried = 0, 1
    charged(bench)
    assert bench.core.calls == {1: call}
    assert (call.attempt, call.retried) == (1, 1)


def test_a_call_is_not_spared_for_long_whose_executors_die_before_it_begins():
    bench = three_in_no_order()
    bench.core.calls[1].spared = CLEAN_SPARED_MAX
    assert charged(bench) == [1]


@pytest.mark.parametrize(("client", "expected"), [("c1", [2]), ("c2", [1])])
def test_a_call_is_spared_without_end_only_while_another_is_seen_to_pay(client, expected):
    bench = three_in_no_order()
    bench.core.calls[1].spared = SPARED_MAX
    assert charged(bench, TaskId(client, 2, 0, 0)) == expected


def test_a_call_without_retries_is_never_made_again():
    bench = three_in_no_order(retries=0)
    charged(bench, TaskId("c1", 2, 0, 0))
    assert not bench.core.calls


@pytest.mark.processes
@pytest.mark.parametrize(("client", "status"), [("gone", -signal.SIGKILL), ("c1", 0)])
def test_an_executor_is_ended_for_a_call_only_if_it_is_still_at_that(client, status):
    supervisor, slate = Supervisor.__new__(Supervisor), Slate()
    slate.write([TaskId(client, 1, 0, 0)])
    slate.mark()
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as process:
        supervisor.pids, supervisor.slates, supervisor.reasons = {"e1": process.pid}, {"e1": slate}, {}
        supervisor._end_amid(Kill("e1", "for nobody", (TaskId("gone", 1, 0, 0),)))
    assert process.returncode == status


@pytest.mark.parametrize("kind", ["reference", "level", "branches"])
def test_calls_that_kill_take_no_others_with_them(kind):
    fatal = (3, 4, 11, 20)
    with cb.up(executors=(4, 4), policy="round-robin"):

        @cb.function
        def work(i):
            time.sleep(0.003)
            return os._exit(1) if i in fatal else i

        numbers = range(40)
        if kind == "reference":
            for i in numbers:
                cb.put(f"k{i}", i)
            futures = [work(cb.ref(f"k{i}")) for i in numbers]
        elif kind == "branches":
            first, beside, last = (cb.function(lambda *given: given[0], name=name) for name in "abc")
            dag = cb.dag("diamond", first >> [work, beside] >> last)
            futures = [dag(i) for i in numbers]
        else:
            with cb.session("dsc"):
                futures = [work(i) for i in numbers]
        for i, future in enumerate(futures):
            if i in fatal:
                with pytest.raises(cb.errors.ExecutorLost):
                    future.get(timeout=60)
            else:
                assert future.get(timeout=60) == i


@pytest.mark.parametrize("level", ["dsrr", "dsc"])
def test_below_atomic_the_order_of_a_sessions_calls_says_which_may_have_begun(level):
    bench = Bench()
    bench.running(1, level=level)
    for number in (2, 3):
        bench.submit(number, level=level)
    assert list(may_have_begun(list(bench.core.calls.values()), 1)) == [1]
