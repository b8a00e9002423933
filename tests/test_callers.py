"""Where the calls of a function go while other executors run functions that make calls, too."""

import pytest

from cloudburst_runtime.client.callers import FEW, LONG_MS
from cloudburst_runtime.client.calls import Submit, SubmitAll
from cloudburst_runtime.client.dispatch import BRIEF_MIN
from cloudburst_runtime.messages import Call, Intake, Result, Step
from cloudburst_runtime.shell.board import PLACES, Board
from cloudburst_runtime.values import encode
from tests.client_bench import Bench, busy, one, plain_calls

ALL = ("e1", "e2", "e3", "e4")
BRIEF_MS, SHORT_MS, SLOW_MS = 0.001, 0.1, 5.0


def nested(calling, took_ms=SLOW_MS, load_ms=0.0):
    """A function's client, of a runtime with two cores, whose calls have taken so long."""
    bench = Bench()
    for number in range(1, BRIEF_MIN + 1):
        bench.submit(number, plain=True) if number > 1 else bench.running(1, places=ALL)
        step = Step(0, "e1", 0.0, 1.0, 1.0 + took_ms, intake=Intake(load_ms=load_ms) if number == 1 else None)
        bench.tell("e1", Result(number, 0, encode("v"), [step]))
    bench.core.dispatcher.mind_callers(calling.__contains__)
    return bench


def dealt(bench, count, together=True):
    calls = plain_calls(*range(100, 100 + count))
    for event in [SubmitAll(calls)] if together else map(Submit, calls):
        bench.take(event)
    return busy(bench)


@pytest.mark.parametrize("together", [False, True])
@pytest.mark.parametrize(("took_ms", "shares"), [(SLOW_MS, {"e2": 3, "e4": 3}), (BRIEF_MS, {"e2": 6})])
def test_calls_pass_over_the_executors_that_make_calls(together, took_ms, shares):
    assert dealt(nested({"e1", "e3"}, took_ms), 6, together) == shares


def test_the_one_is_woken_that_gets_the_call_and_a_caller_only_once_it_has_ended():
    calling = {"e1", "e2"}
    bench = nested(calling)
    assert bench.core.to_wake("function", "f") == one(bench.submit(100, plain=True), Call)[0] == "e3"
    calling.remove("e1")
    assert one(bench.submit(101, plain=True), Call)[0] == "e1"


@pytest.mark.parametrize(("took_ms", "shares"), [(SLOW_MS, dict.fromkeys(ALL, 1)), (SHORT_MS, {"e4": 4})])
def test_only_short_calls_do_if_that_leaves_a_core_without_work(took_ms, shares):
    """What waits behind callers brings more executors."""
    assert dealt(nested({"e1", "e2", "e3"}, took_ms), 4) == shares


@pytest.mark.parametrize("together", [False, True])
@pytest.mark.parametrize(("count", "passed_over"), [(2 * FEW, True), (2 * FEW + 1, False)])
def test_only_a_few_do(together, count, passed_over):
    assert ("e1" not in dealt(nested({"e1", "e2"}), count, together)) == passed_over


@pytest.mark.parametrize("took_ms", [SHORT_MS, SLOW_MS])
def test_where_all_make_calls_none_is_passed_over(took_ms):
    assert dealt(nested(set(ALL), took_ms), 4) == dict.fromkeys(ALL, 1)


def test_long_calls_pass_over_nobody():
    assert dealt(nested({"e1", "e2"}, 2 * LONG_MS), 4) == dict.fromkeys(ALL, 1)


def test_nor_do_the_first_ones_on_a_lease():
    bench = Bench()
    bench.core.dispatcher.mind_callers({"e1"}.__contains__)
    assert one(bench.running(1, places=ALL, plain=True), Call)[0] == "e1"


def test_a_silent_executor_is_not_among_the_others():
    bench = nested({"e1", "e2"})
    silence = bench.core.dispatcher.silence
    silence._has_read, bench.core.load["e3"] = lambda peer: peer != "e3", 0
    silence.doubt(["e3"], 0.0)
    assert dealt(bench, 3).items() >= {"e1": 1, "e2": 1, "e4": 1}.items()


def test_what_takes_long_to_load_is_called_where_it_is_loaded():
    assert dealt(nested({"e1"}, load_ms=3000.0), 2) == {"e1": 2}


def test_who_shares_a_place_on_the_board_is_not_taken_for_the_other_nor_wipes_it():
    board, names = Board(), [f"e{number}" for number in range(PLACES + 1)]
    for name in names:
        board.write(name)
    lost = next(name for name in names if not board.names(name))
    named = list(filter(board.names, names))
    board.own = lost
    board.wipe()
    assert list(filter(board.names, names)) == named
