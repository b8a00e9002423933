"""Short calls keep to as many executors as there are cores."""

import pytest

from cloudburst_runtime.client.calls import SubmitAll
from cloudburst_runtime.client.dispatch import SHORT_MIN, STUCK_MS
from cloudburst_runtime.messages import Result, Step
from cloudburst_runtime.values import encode
from tests.client_bench import Bench, busy, plain_calls

PLACES = ("e1", "e2", "e3", "e4", "e5")
SHORT = [0.1] * SHORT_MIN


def after(took_ms):
    """A client on two cores whose calls of ``f`` have taken so long."""
    bench = Bench()
    for number, took in enumerate(took_ms, 1000):
        bench.submit(number) if bench.serial else bench.running(number, places=PLACES)
        step = Step(node=0, executor="e1", ready=0.0, started=0.0, ended=took)
        bench.tell("e1", Result(number, 0, encode(1), [step]))
    return bench


@pytest.fixture(params=["map", "loop", "options"])
def dealt(request):
    """Makes forty calls in one of three ways, and tells who has how many then."""

    def deal(bench):
        if request.param == "map":
            bench.take(SubmitAll(plain_calls(*range(1, 41))))
        else:
            for number in range(1, 41):
                bench.submit(number, plain=request.param == "loop")
        return busy(bench)

    return deal


def test_short_calls_go_to_one_executor_for_each_core(dealt):
    assert dealt(after(SHORT)) == {"e1": 20, "e2": 20}


@pytest.mark.parametrize("took_ms", [SHORT[1:], [*SHORT, 5.0]])
def test_others_go_to_all(dealt, took_ms):
    assert dealt(after(took_ms)) == dict.fromkeys(PLACES, 8)


def test_who_has_a_long_call_is_left_out(dealt):
    bench = after(SHORT)
    bench.running(100, "slow", PLACES)
    assert dealt(bench) == {"e1": 1, "e2": 20, "e3": 20}


def test_who_is_stuck_in_one_that_should_have_been_short_is_left_out(dealt):
    bench = after(SHORT)
    bench.submit(100)
    bench.now += STUCK_MS + 1
    assert dealt(bench) == {"e1": 1, "e2": 20, "e3": 20}


def test_where_all_have_long_calls_all_get_some(dealt):
    bench = after(SHORT)
    bench.running(100, "slow", PLACES)
    for number in range(101, 105):
        bench.submit(number, "slow")
    assert dealt(bench) == dict.fromkeys(PLACES, 9)


@pytest.mark.parametrize(("since", "executors"), [(0, 5), (100, 5), (300, 2)])
def test_a_slow_call_after_many_brief_ones_is_noticed_and_long_remembered(dealt, since, executors):
    assert len(dealt(after([0.001] * 50 + [5.0] + [0.001] * since))) == executors
