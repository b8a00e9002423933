"""Calls that are cancelled one after the other: executors are told to expect more, and begin none of them."""

import pytest

from cloudburst_runtime.client.calls import CancelAll, CancelCall
from cloudburst_runtime.client.streaks import GAP_MS, LULL_MS_MAX
from cloudburst_runtime.effects import Received
from cloudburst_runtime.executor.pace import QUICK_MS
from cloudburst_runtime.executor.tasks import Outcome, Ran
from cloudburst_runtime.messages import Args, Call, Cancel, Header
from cloudburst_runtime.values import encode
from tests import client_bench, executor_bench
from tests.executor_bench import SINGLE, executed, messages, one


def client_with(count):
    client = client_bench.Bench()
    client.place(client.submit(1))
    for number in range(2, count + 1):
        client.submit(number)
    return client


def lulls(client, numbers, gap_ms):
    told = []
    for number in numbers:
        client.now += gap_ms
        told.append(one(client.take(CancelCall(number)), Cancel)[1].lull_ms)
    return told


def test_a_lull_is_no_longer_than_the_loop_has_taken_nor_than_its_bound():
    told = lulls(client_with(600), range(1, 600), 0.125)
    assert told[:4] == [0.0, 0.125, 0.25, 0.375]
    assert max(told) == told[-1] == LULL_MS_MAX


def test_who_cancels_now_and_then_holds_nothing_up():
    assert set(lulls(client_with(50), range(1, 50), 1.5 * GAP_MS)) == {0.0}


def test_nor_does_who_goes_on_making_calls():
    client = client_with(10)
    assert lulls(client, range(1, 6), 0.125)[-1] > 0
    client.submit(11)
    assert lulls(client, [6], 0.125) == [0.0]


def test_nor_who_names_all_at_once():
    client = client_with(10)
    lulls(client, range(1, 6), 0.125)
    assert {cancel.lull_ms for _, cancel in messages(client.take(CancelAll([6, 7])), Cancel)} == {0.0}


@pytest.fixture
def bench():
    """An executor that runs the first of forty calls."""
    bench = executor_bench.Bench()
    for number in range(1, 41):
        bench.call(number)
    bench.now = 100.0
    return bench


def cancel(bench, *numbers, lull_ms=5.0):
    for number in numbers:
        bench.tell("c1", Cancel("c1", number, 0, 1, lull_ms))


def waits_until(bench):
    return bench.core.lull.take(bench.core.running[0])


def test_the_call_behind_a_cancelled_one_waits_once(bench):
    cancel(bench, 1)
    bench.ran()
    assert (waits_until(bench), waits_until(bench)) == (105.0, 0.0)


def test_if_it_is_cancelled_before_it_waits_the_next_one_does(bench):
    cancel(bench, 1)
    bench.ran()
    cancel(bench, 2, lull_ms=6.0)
    assert waits_until(bench) == 0.0
    bench.ran()
    assert waits_until(bench) == 106.0


def test_none_waits_for_cancels_further_back_or_for_a_single_one(bench):
    cancel(bench, 40, 39)
    cancel(bench, 1, lull_ms=0.0)
    bench.ran()
    assert waits_until(bench) == 0.0


def test_nor_does_a_call_that_comes_after_the_loop(bench):
    cancel(bench, *range(1, 41))
    bench.call(41)
    assert executed(bench.ran()) == [["c1.41.0.0"]]
    assert waits_until(bench) == 0.0


def test_nor_that_of_another_client(bench):
    bench.take(Received("c2", Call(Header("c2", 1, 0, SINGLE, ["e1"]), 0, Args(encode(((), {}))))))
    cancel(bench, *range(1, 41))
    assert executed(bench.ran()) == [["c2.1.0.0"]]
    assert waits_until(bench) == 0.0


def test_calls_that_were_cut_short_do_not_make_their_function_quick(bench):
    """Its next calls would run as a row, with nobody to read for them."""
    for number in range(1, 31):
        cancel(bench, number)
        assert executed(bench.ran()) == [[f"c1.{number + 1}.0.0"]]
    assert "f" not in bench.core.runner.pace.quick


def test_nor_does_a_lull_make_it_slow(bench):
    bench.core.runner.pace.quick["f"] = None
    cancel(bench, 1)
    bench.ran()
    bench.now = waits_until(bench)
    bench.core.lull.waited(bench.now)
    bench.ran()
    assert "f" in bench.core.runner.pace.quick


def test_one_that_has_run_for_long_before_it_was_cancelled_counts(bench):
    bench.core.runner.pace.quick["f"] = None
    cancel(bench, 1)
    bench.take(Ran(bench.core.running[:], [Outcome(None, None, bench.now - 2 * QUICK_MS, bench.now)]))
    assert "f" not in bench.core.runner.pace.quick
