"""Many calls of one DAG: few are under way unless what its steps hand on is small, and none is forgotten."""

import itertools

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudburst_runtime.client import windows
from cloudburst_runtime.client.calls import CancelCall
from cloudburst_runtime.client.inlining import LASTS_MS
from cloudburst_runtime.client.session import ClientSession
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import PeerLost, SetTimer, Timer
from cloudburst_runtime.ids import TaskId
from cloudburst_runtime.messages import (
    Arrival,
    Call,
    ExecutorLost,
    Failure,
    Intake,
    Place,
    Result,
    Revoke,
    Step,
)
from cloudburst_runtime.values import encode
from tests.client_bench import PLANS, Bench, messages, outcomes
from tests.test_pasts import replaced
from tests.test_sessions import causal

WIDTH = 2 * Config().executors_max
BYTES_MAX = Config().window_bytes_max


def begun(effects):
    return [call.header.number for _, call in messages(effects, Call)]


def end(bench, number, nbytes=BYTES_MAX, attempt=0, failure=None):
    """A call ends whose second step has got so many bytes."""
    steps = [Step(1, "e1", 0.0, 0.0, 5.0, intake=Intake(arrivals=[Arrival(0, nbytes, 0.0)]))]
    return bench.tell("e1", Result(number, attempt, None if failure else encode(0), steps, failure))


def crowded(count=10 * WIDTH, target="p"):
    """A client with so many calls, and those of them that have begun."""
    bench = Bench()
    effects = bench.running(1, target)
    for number in range(2, count + 1):
        effects += bench.submit(number, target)
    return bench, begun(effects)


def test_two_for_each_executor_begin_and_then_one_for_each_that_ends():
    bench, first = crowded()
    assert first == list(range(1, WIDTH + 1))
    assert [begun(end(bench, number)) for number in (5, 1)] == [[WIDTH + 1], [WIDTH + 2]]


def test_calls_of_a_function_are_not_held_back():
    bench, first = crowded(target="f")
    assert len(first) + bench.core.dispatcher.waiting.count == 10 * WIDTH


def test_where_little_is_handed_on_twice_as_many_are_under_way_with_each_result():
    bench, _ = crowded()
    assert [len(begun(end(bench, number, 8))) for number in (1, 2)] == [WIDTH + 1, 2 * WIDTH + 1]


def test_no_more_than_there_is_room_for_and_fewer_as_soon_as_it_is_much():
    bench, _ = crowded()
    assert [len(begun(end(bench, number, BYTES_MAX // (WIDTH + 5)))) for number in (1, 2)] == [6, 1]
    assert [len(begun(end(bench, number))) for number in range(3, 10)] == [0] * 5 + [1, 1]


def test_a_failure_says_nothing_of_sizes():
    bench, _ = crowded()
    assert begun(end(bench, 1, 0, failure=Failure("user", "no"))) == [WIDTH + 1]


def test_a_call_does_not_wait_behind_those_that_wait_for_other_keys():
    bench = Bench()
    bench.running(1, "p")
    for number in range(2, 2 * WIDTH):
        bench.submit(number, "p", refs=("never",))
    assert begun(bench.submit(999, "p", refs=("there",))) == [999]


@pytest.mark.parametrize(
    ("refs", "has_succeeded", "first_at"), [(("k",), False, 1), (("k",), True, 10), ((), False, None)]
)
def test_calls_that_may_wait_for_a_key_hold_the_others_back_only_for_a_while(refs, has_succeeded, first_at):
    """It may be put when the first steps of all of them have run."""
    bench = Bench()
    bench.running(1, "p", refs=refs)
    for number in range(2, 3 * WIDTH):
        bench.submit(number, "p", refs=refs)
    if has_succeeded:
        end(bench, 1)
    counts = [len(begun(bench.tick())) for _ in range(12)]
    assert next((tick for tick, count in enumerate(counts, 1) if count), None) == first_at
    assert all(call.header is not None for call in bench.core.calls.values()) == bool(refs)


def test_a_success_shows_that_the_keys_are_there_also_while_nobody_waits():
    bench = Bench()
    bench.running(1, "p", refs=("k",))
    bench.submit(2, "p", refs=("k",))
    end(bench, 1)
    for number in range(3, 3 * WIDTH):
        bench.submit(number, "p", refs=("k",))
    assert [bool(begun(bench.tick())) for _ in range(10)] == [False] * 9 + [True]


def test_calls_of_a_session_wait_too_and_leave_with_what_that_had_seen_when_they_were_made():
    bench, _ = crowded(WIDTH)
    session = ClientSession("dsc")
    session.wrote("k", causal({"c1": 1}), {})
    assert begun(bench.submit(999, "p", level="dsc", session=session)) == []
    session.wrote("k", causal({"c1": 2}), {})
    assert replaced(end(bench, 1)) == {"c1": 1}


def test_those_that_are_given_up_together_do_not_begin_meanwhile():
    bench, _ = crowded(WIDTH + 3)
    effects = [effect for number in range(1, WIDTH + 3) for effect in bench.take(CancelCall(number))]
    assert begun(effects) == []
    assert SetTimer(windows.TIMER, bench.now) in effects
    assert begun(bench.take(Timer(windows.TIMER))) == [WIDTH + 3]


def test_one_that_waits_has_its_time_out():
    bench, _ = crowded(WIDTH)
    assert begun(bench.submit(999, "p", timeout=1.0)) == []
    bench.now += 1_000.0
    assert outcomes(bench.take(Timer("deadline"))) == [(999, "CallTimeout")]
    assert begun(end(bench, 1)) == []


def test_one_that_waits_runs_what_was_there_when_it_was_made():
    bench, _ = crowded(WIDTH + 1)
    bench.tell("node", Revoke(8, [PLANS["p"].number], through=9))
    effects = end(bench, 1)
    [(_, place)] = messages(effects, Place)
    assert (place.kind, place.target) == ("plan", str(PLANS["p"].number))
    assert begun(bench.place(effects, serial=20)) == [WIDTH + 1]


@pytest.mark.parametrize("lost", [PeerLost("node"), None])
def test_nothing_is_left_when_all_have_ended(lost):
    bench, first = crowded(WIDTH + 3)
    for number in first:  # it grows meanwhile
        first += begun(bench.take(lost) if lost else end(bench, number))
    assert begun(bench.take(Timer(windows.TIMER))) == []
    assert (bench.core.calls, bench.core.windows.open) == ({}, {})


@given(
    st.lists(st.tuples(st.sampled_from(["end", "small", "cancel", "lose"]), st.integers(0, 200)), max_size=12)
)
def test_whatever_happens_each_call_ends_once(happenings):
    bench, _ = crowded(WIDTH + 8)
    calls, ended = bench.core.calls, []

    def go_on(effects):
        ended.extend(number for number, _ in outcomes(effects))
        if messages(effects, Place):
            go_on(bench.place(effects, serial=bench.serial + 1))
        if SetTimer(windows.TIMER, bench.now) in effects:
            go_on(bench.take(Timer(windows.TIMER)))

    def finish(place, nbytes=BYTES_MAX):
        under_way = [call for call in calls.values() if call.header is not None]
        call = under_way[place % len(under_way)]
        go_on(end(bench, call.number, nbytes, call.attempt))

    for what, place in happenings:
        if what == "cancel":
            go_on(bench.take(CancelCall(place)))
        elif what == "lose":
            go_on(bench.tell("node", ExecutorLost("e1", "it has left", retired=True)))
        else:
            finish(place, 8 if what == "small" else BYTES_MAX)
    while calls:
        finish(0)
    assert sorted(ended) == list(range(1, WIDTH + 9))
    assert not bench.core.windows.open


# ---------------------------------------------------------------- executors that are lost again and again


def crash(bench, executor, heir):
    """An executor dies of another client's call; what is sent to the next one."""
    effects = bench.tell("node", ExecutorLost(executor, "it crashed", running=(TaskId("c2", 1, 0, 0),)))
    return [call.header for _, call in messages(bench.place(effects, places=(heir,)), Call)]


def lost_twice(count=20 * WIDTH, **options):
    """Calls of a function, and the headers of those that are under way after the second loss."""
    bench = Bench(row_max=1)
    bench.running(1, retries=1, **options)
    for number in range(2, count + 1):
        bench.submit(number, retries=1, **options)
    assert len(crash(bench, "e1", "e2")) == count
    return bench, crash(bench, "e2", "e3")


def finished(bench, header):
    """A call ends; the headers of those that begin then."""
    return [call.header for _, call in messages(end(bench, header.number, 8, header.attempt), Call)]


def test_calls_that_have_waited_at_two_lost_executors_wait_here_and_keep_their_order():
    bench, sent = lost_twice()
    assert len(sent) <= WIDTH + 1
    for header in sent:  # it grows meanwhile
        sent += finished(bench, header)
    assert [header.number for header in sent] == list(range(1, 20 * WIDTH + 1))
    assert not bench.core.calls
    assert not bench.core.windows.open


def test_however_many_executors_are_lost_each_call_is_sent_a_few_times():
    bench, under_way = lost_twice(count := 100 * WIDTH)
    sends, names = 0, (f"e{number}" for number in itertools.count(3))
    executor = next(names)
    for ended in range(1, count + 1):
        under_way += finished(bench, under_way.pop(0))
        if ended % WIDTH == 0 and under_way:
            under_way = crash(bench, executor, executor := next(names))
            sends += len(under_way)
    assert not bench.core.calls
    assert sends < 3 * count


def test_those_that_wait_here_can_be_cancelled_and_begin_if_nothing_ends():
    """The first ones may wait for what a later one puts."""
    bench, sent = lost_twice(3 * WIDTH)
    assert outcomes(bench.take(CancelCall(3 * WIDTH))) == [(3 * WIDTH, "CallCancelled")]
    later = [number for _ in range(3) for number in begun(bench.tick(10))]
    assert [header.number for header in sent] + later == list(range(1, 3 * WIDTH))


def test_so_do_calls_that_each_refer_to_another_key():
    bench = Bench(row_max=1)
    bench.running(1, retries=1)
    for number in range(2, 3 * WIDTH + 1):
        bench.submit(number, retries=1)
    crash(bench, "e1", "e2")
    for number, call in bench.core.calls.items():
        call.refs = (f"k{number}",)
    running = (TaskId("c1", 1, 1, 0),)
    effects = bench.tell("node", ExecutorLost("e2", "it crashed", running=running))
    assert len(begun(bench.place(effects, places=("e3",)))) == 1 + WIDTH


def test_urgent_ones_do_not_wait_here():
    assert len(lost_twice(2 * WIDTH, urgent=True)[1]) == 2 * WIDTH


def test_a_function_on_top_of_another_may_run_its_calls_no_longer_than_any() -> None:
    """Its window is seen to otherwise: of a race it might run a call that ends only once the winner has."""
    permit = Bench().core.permit
    permit.note_inlined(0.0)
    permit.suspend()
    assert (permit.holds(LASTS_MS / 2), permit.holds(LASTS_MS)) == (True, False)
