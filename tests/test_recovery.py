"""What a client does about calls that get no answer: lost executors, probes, and further attempts."""

import pytest

from cloudburst_runtime.client.calls import (
    Answered,
    Ask,
    CancelCall,
    Dispatched,
    Resolve,
    Store,
)
from cloudburst_runtime.client.recovery import SPARED_MAX, WIDEN_TIMER
from cloudburst_runtime.effects import PeerLost, Timer, Unreached
from cloudburst_runtime.lattices import Max
from cloudburst_runtime.messages import (
    A_DAG,
    Args,
    AskCallsEnded,
    Call,
    CallsEnded,
    Cancel,
    ExecutorLost,
    Gone,
    Moved,
    Place,
    Probe,
    Result,
    Revoke,
    Revoked,
    Status,
    Step,
    Unknown,
)
from cloudburst_runtime.shared import Shared
from cloudburst_runtime.values import Value, encode
from tests.client_bench import Bench, messages, one, outcomes


@pytest.fixture
def bench():
    return Bench()


# ---------------------------------------------------------------- losses


def test_a_call_whose_executor_is_lost_runs_again_elsewhere(bench):
    bench.running(1, retries=1)
    effects = bench.tell("node", ExecutorLost("e1", "killed"))
    assert messages(effects, Cancel) == [("e1", Cancel("c1", 1, 0, 1))]
    _, call = one(bench.place(effects, ["e2"]), Call)
    assert call.header.attempt == 1
    assert outcomes(bench.result(1, "late", attempt=0)) == []
    assert outcomes(bench.result(1, "good", attempt=1)) == [(1, "good")]


def test_a_call_runs_again_whose_result_lay_in_memory_that_is_gone(bench):
    bench.running(1, retries=1)
    lost = Value(b"", [], Shared("gone/e1", 1, 1, 0, [100_000]))
    effects = bench.tell("e1", Result(1, 0, lost, []))
    assert outcomes(effects) == []
    assert one(effects, Call)[1].header.attempt == 1
    [resolve] = [e for e in bench.tell("e1", Result(1, 1, lost, [])) if isinstance(e, Resolve)]
    assert "shared memory" in resolve.result.failure.message


def test_spent_retries_end_the_call_with_the_reason(bench):
    bench.running(1, retries=0)
    [resolve] = [e for e in bench.tell("node", ExecutorLost("e1", "killed")) if isinstance(e, Resolve)]
    assert resolve.result.failure.kind == "ExecutorLost"
    assert "killed" in resolve.result.failure.message


def test_a_retired_executor_costs_no_retry(bench):
    bench.running(1, retries=0)
    effects = bench.tell("node", ExecutorLost("e1", "retired", retired=True))
    assert [type(m) for _, m in messages(effects)] == [Cancel, Place]


def test_who_asks_is_told_of_the_calls_that_have_ended_alone(bench):
    bench.running(1)
    bench.submit(2)
    bench.result(1)
    assert messages(bench.tell("e1", AskCallsEnded("e1", [1, 2]))) == [("e1", CallsEnded("c1", [1]))]


@pytest.mark.parametrize("cancelled", [False, True])
def test_the_end_of_a_race_is_told_where_it_has_been(bench, cancelled):
    args = {name: Args(encode(((1,), {}))) for name in "ab"}
    bench.running(1, "race", places=("e1", "e2", "e3"), args=args)
    bench.tell("e3", Moved(1, 0, 2, "e4", 1))
    effects = bench.take(CancelCall(1)) if cancelled else bench.result(1)
    assert sorted(peer for peer, _ in messages(effects, Cancel)) == ["e1", "e2", "e3", "e4"]


def test_a_race_that_moved_needs_the_executor_that_its_late_inputs_still_go_to(bench):
    """Whoever gives the others has the schedule of then; where it left, they are sent after it."""
    args = {name: Args(encode(((1,), {}))) for name in "ab"}
    bench.running(1, "race", places=("e1", "e2", "e3"), args=args, retries=1)
    assert bench.tell("e3", Moved(1, 0, 2, "e4", 1)) == [Dispatched(["e1", "e2", "e4"])]
    assert messages(bench.tell("node", Revoke(8, [], leaving=["e3"]))) == []
    effects = bench.tell("node", ExecutorLost("e3", "killed"))
    assert [type(message) for _, message in messages(effects)] == [Cancel, Cancel, Cancel, Cancel, Place]
    assert bench.core.calls[1].retries == 1, "what ran there was none of it, and cannot have been its fault"
    assert messages(bench.tell("node", Revoke(9, [], leaving=["e4"]))) == [("node", Revoked(9))]


def test_what_is_sent_again_has_the_inputs_of_a_race_go_where_it_began(bench):
    """Only those who have handed it on know whether an input has gone along."""
    args = {name: Args(encode(((1,), {}))) for name in "ab"}
    bench.running(1, "race", places=("e1", "e2", "e3"), args=args, retries=1)
    bench.tell("e3", Moved(1, 0, 2, "e4", 1))
    bench.tell("e4", Moved(1, 0, 2, "e5", 2))
    [(peer, call)] = messages(bench.tell("e2", Unknown(1, 0, 1)))
    assert (peer, call.header.place(2)) == ("e2", "e3")


def test_a_task_on_its_way_to_an_executor_that_had_retired_costs_no_retry(bench):
    """It left with nothing to do, so the task has not run; the word that it moved came after all else."""
    bench.running(1, retries=0)
    [timer] = bench.take(PeerLost("e2"))
    assert outcomes(bench.tell("node", ExecutorLost("e2", "retired", retired=True))) == []
    bench.tell("e1", Moved(1, 0, 0, "e2", 1))
    effects = bench.take(Timer(timer.key))
    assert outcomes(effects) == []
    assert one(effects, Call)[1].header.attempt == 1


def test_a_broken_connection_waits_for_the_schedulers_word(bench):
    bench.running(1, retries=0)
    [timer] = bench.take(PeerLost("e1"))
    assert outcomes(bench.take(Timer(timer.key))) == [(1, "ExecutorLost")]


def test_a_result_that_is_no_longer_kept_is_made_again(bench):
    bench.running(1, retries=1)
    assert one(bench.tell("e1", Gone(1, 0, 0)), Call)[1].header.attempt == 1


@pytest.mark.parametrize(("retired", "arrived"), [(True, False), (True, True), (False, False)])
def test_a_task_that_was_sent_to_an_executor_that_had_left_costs_no_retry(bench, retired, arrived):
    """Its sender obeyed an old `Shed`, and says when it is asked that nothing is known of the task."""
    bench.running(1, retries=0)
    bench.tell("node", ExecutorLost("e9", "gone", retired))
    bench.tell("e1", Moved(1, 0, 0, "e9", 1, arrived=arrived))
    effects = bench.tell("e1", Gone(1, 0, 0))
    if retired and not arrived:
        assert one(effects, Call)[1].header.attempt == 1
    else:
        assert outcomes(effects) == [(1, "ExecutorLost")]


def test_without_a_runtime_everything_fails_at_once_and_later(bench):
    bench.running(1)
    bench.submit(2, "slow")
    bench.take(Ask(Status(bench.core.next_req())))
    effects = bench.take(PeerLost("node", "killed"))
    assert outcomes(effects) == [(1, "RuntimeUnavailable"), (2, "RuntimeUnavailable")]
    assert sum(isinstance(e, Answered) for e in effects) >= 1
    assert outcomes(bench.submit(3)) == [(3, "RuntimeUnavailable")]
    [answered] = bench.take(Store(100, "read", (["k"],)))
    assert answered.answer.kind == "RuntimeUnavailable"


def test_store_operations_under_way_end_with_the_runtime(bench):
    ops = {"read": (["k"],), "write": ("k", Max(1)), "delete": ("gone",)}
    numbers = []
    for kind, arguments in ops.items():
        numbers.append(bench.core.next_req())
        bench.take(Store(numbers[-1], kind, arguments))
    effects = bench.take(PeerLost("node", "killed"))
    answered = {effect.req: effect.answer for effect in effects if type(effect) is Answered}
    assert list(answered) == numbers
    assert {answer.kind for answer in answered.values()} == {"RuntimeUnavailable"}
    assert bench.take(PeerLost("node", "killed")) == []


# ---------------------------------------------------------------- probes


def test_an_unanswered_call_is_probed_ever_less_often(bench):
    bench.running(1)
    probed = [bool(messages(bench.tick(), Probe)) for _ in range(7)]
    assert probed == [True, False, True, False, False, False, True]


def test_a_call_that_never_arrived_is_sent_again(bench):
    bench.running(1)
    bench.tick()
    peer, call = one(bench.tell("e1", Unknown(1, 0, 0)), Call)
    assert (peer, call.header.attempt) == ("e1", 0)


@pytest.mark.parametrize("news", [Moved(1, 0, 0, "e4", 1, arrived=True), ExecutorLost("e1")])
def test_a_task_that_moved_is_asked_for_by_way_of_its_sender_until_it_is_there(bench, news):
    bench.running(1)
    effects = bench.tell("e1", Moved(1, 0, 0, "e4", 1))
    assert effects == [Dispatched(["e4"])]
    assert bench.core.load == {"e1": 0, "e4": 1}
    assert bench.tell("e1", Moved(1, 0, 0, "e3", 1)) == []
    peer, probe = one(bench.tick(), Probe)
    assert (peer, probe.hops) == ("e1", 1)
    bench.tell("e4", news)
    peer, probe = one(bench.tick(2.0), Probe)
    assert (peer, probe.hops) == ("e4", 1)


def test_a_task_that_was_lost_on_its_way_is_made_again(bench):
    bench.running(1, retries=1)
    bench.tell("e1", Moved(1, 0, 0, "e4", 1))
    effects = bench.tell("e4", Unknown(1, 0, 0))
    assert one(effects, Call)[1].header.attempt == 1


def test_an_input_that_never_arrived_starts_the_call_again(bench):
    bench.running(1, "p", retries=1)
    assert one(bench.tell("e1", Unknown(1, 0, 1)), Call)[1].header.attempt == 1


# ---------------------------------------------------------------- what a lost executor had


def lose(bench, name="e1"):
    """The executor dies; the calls that it had are made again by ``e2``, and the others have failed."""
    effects = bench.tell("node", ExecutorLost(name, "killed"))
    failed = [number for number, _ in outcomes(effects)]
    if messages(effects, Place):
        bench.place(effects, ("e2",))
    return failed


def test_calls_that_a_lost_executor_had_not_begun_are_made_again_for_nothing(bench):
    bench.running(1)
    for number in range(2, 101):
        bench.submit(number)
    assert lose(bench) == []
    calls, row = bench.core.calls, bench.core.config.row_max
    assert [number for number, call in calls.items() if call.retried] == list(range(1, row + 1))
    assert lose(bench, "e2") == [1], "the others were no longer in its row"
    assert {call.retries for call in calls.values() if call.number > row} == {1}


def test_of_calls_that_take_long_a_lost_executor_had_begun_one(bench):
    bench.running(1)
    for number in range(2, 11):
        bench.submit(number)
    bench.tell("e1", Result(1, 0, encode("v"), [Step(0, "e1", 0.0, 0.0, 20.0)]))
    assert lose(bench) == []
    assert [number for number, call in bench.core.calls.items() if call.retried] == [2]


@pytest.mark.parametrize(
    ("count", "run_ms", "begun"),
    [(98, 2.0, [*range(2, 14)]), (98, 60.0, [2]), (16, 2.0, [2, 3]), (15, 2.0, [2])],
)
def test_of_very_many_it_may_have_begun_a_chunk(bench, count, run_ms, begun):
    bench.running(1)
    for number in range(2, 2 + count):
        bench.submit(number)
    bench.tell("e1", Result(1, 0, encode("v"), [Step(0, "e1", 0.0, 0.0, run_ms)]))
    lose(bench)
    assert [number for number, call in bench.core.calls.items() if call.retried] == begun


def test_calls_that_wait_outlive_any_number_of_executors(bench):
    """Of 10,000 calls every hundredth of which ended its process, 1,600 others were lost with them."""
    bench.running(1)
    count = 3 * SPARED_MAX
    for number in range(2, count + 1):
        bench.submit(number)
    assert lose(bench) == []
    failed = [lose(bench, "e2") for _ in range(SPARED_MAX + 5)]
    assert failed == [[number] for number in range(1, len(failed) + 1)]
    row = bench.core.config.row_max
    assert {call.retries for number, call in bench.core.calls.items() if number > row} == {1}


def test_of_calls_that_were_handed_over_to_a_lost_executor_the_first_had_begun(bench):
    bench.running(1)
    for number in range(2, 11):
        bench.submit(number)
    for number in (7, 5, 9):
        bench.tell("e1", Moved(number, 0, 0, "e3", 1))
    assert lose(bench, "e3") == []
    assert [number for number, call in bench.core.calls.items() if call.retried] == [7]


def test_of_dags_that_a_lost_executor_had_for_itself_the_first_had_begun(bench):
    bench.running(1, "p")
    for number in range(2, 11):
        bench.submit(number, "p")
    assert lose(bench) == []
    assert [number for number, call in bench.core.calls.items() if call.retried] == [1]
    assert lose(bench, "e2") == [1], "it ends the executors"


def test_a_call_that_is_not_to_run_twice_is_never_made_again(bench):
    bench.running(1)
    for number in range(2, 51):
        bench.submit(number, retries=0)
    assert lose(bench) == list(range(2, 51))


def test_a_call_that_waited_for_a_key_may_have_begun_at_any_time(bench):
    bench.running(1)
    for number in range(2, 51):
        bench.submit(number)
    bench.submit(60, refs=("key",))
    bench.tell("node", ExecutorLost("e1", "killed"))
    assert bench.core.calls[60].retried == 1


# ---------------------------------------------------------------- without a free descriptor


def test_a_call_whose_executor_cannot_be_connected_to_goes_to_another_for_nothing(bench):
    assert one(bench.running(1, places=("e1", "e2")), Call)[0] == "e1"
    assert one(bench.take(Unreached("e1", "why", ("node", "e2"))), Call)[0] == "e2"
    assert bench.core.calls[1].retried == 0
    assert one(bench.submit(2), Call)[0] == "e2"
    bench.take(Timer(WIDEN_TIMER))
    assert one(bench.running(3, places=("e1", "e2")), Call)[0] == "e1"


@pytest.mark.parametrize(("connected", "retries"), [(("node",), 1), (("node", "e2"), 0)])
def test_it_fails_if_there_is_no_other_or_it_must_not_be_made_again(bench, connected, retries):
    bench.running(1, places=("e1", "e2"), retries=retries)
    assert outcomes(bench.take(Unreached("e1", "why", connected))) == [(1, "RuntimeUnavailable")]


def test_it_costs_a_retry_if_a_part_of_the_call_may_have_run(bench):
    bench.running(1, "two", places=("e1", "e2"), args={})
    effects = bench.take(Unreached("e2", "why", ("node", "e1")))
    assert {peer for peer, _ in messages(effects, Call)} == {"e1"}
    assert bench.core.calls[1].retried == 1


def test_such_an_executor_is_connected_to_later_for_it_may_work_on_what_was_cancelled(bench):
    bench.running(1, "two", places=("e1", "e2"), args={})
    bench.take(CancelCall(1))
    for _ in range(2):  # for as long as it fails
        bench.take(Unreached("e2", "why", ("node", "e1")))
        assert bench.take(Timer(WIDEN_TIMER)) == [Dispatched(["e2"])]
    assert bench.take(Timer(WIDEN_TIMER)) == []


def test_calls_without_an_outcome_are_told_by_their_functions_and_dags_as_such(bench):
    assert bench.core.called() == set()
    bench.submit(1, "f")
    assert bench.core.called() == {"f"}
    bench.submit(2, "wide")
    assert bench.core.called() == {"f", A_DAG}


def test_calls_that_an_earlier_function_has_left_behind_are_not_told_as_those_of_the_next(bench):
    """Else the scheduler would see a recursion, and keep no executors for good."""
    bench.submit(1, "f")
    bench.core.calls[1].caller = "earlier"
    assert (bench.core.called("f"), bench.core.called("earlier")) == (set(), {"f"})


def test_a_dag_that_has_its_lease_is_told_by_its_functions(bench):
    """Else no executor is kept for them, and callers of a DAG take all in the end."""
    bench.running(1, "p")
    assert bench.core.called() == {"a", "b"}
