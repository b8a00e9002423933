"""The client core by events and effects."""

import pytest

from cloudburst_runtime.client import starts
from cloudburst_runtime.client.calls import (
    Answered,
    Ask,
    CancelCall,
    Dispatched,
    Forget,
    Observed,
    OwnedCall,
    Resolve,
    Store,
    Submit,
    SubmitAll,
)
from cloudburst_runtime.client.dispatch import BEHIND_MAX, BRIEF_MIN, LATE_MS
from cloudburst_runtime.client.leases import ALIKE_MAX, ASKING_MAX, REFERRING_MAX
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import PeerLost, Timer
from cloudburst_runtime.lattices import Max
from cloudburst_runtime.messages import (
    Args,
    Astray,
    Call,
    Cancel,
    DagNode,
    DagSpec,
    DefineDag,
    DeleteDag,
    Done,
    Due,
    Entry,
    ExecutorLost,
    Failed,
    Failure,
    FunctionSpec,
    Get,
    GetReply,
    Inline,
    Intake,
    Keys,
    Lease,
    Moved,
    Place,
    Placed,
    Plan,
    Put,
    PutReply,
    Ref,
    Register,
    Result,
    Revoke,
    Revoked,
    Running,
    Step,
    as_bits,
)
from cloudburst_runtime.values import Value, decode, encode
from tests.client_bench import PLANS, Bench, busy, messages, one, outcomes, plain_calls


@pytest.fixture
def bench():
    return Bench()


# ---------------------------------------------------------------- leases


def test_a_call_goes_where_its_references_are_cached_unless_it_would_wait_there(bench):
    bench.running(1, places=("e1", "e2"))
    bench.result(1)
    asked = bench.submit(2, refs=("data",))
    assert one(asked, Place)[1].refs == ["data"]
    assert one(bench.place(asked, ("e2", "e1")), Call)[0] == "e2"
    assert one(bench.submit(3, refs=("data",)), Call)[0] == "e1"


def test_of_many_calls_with_other_references_each_few_ask_the_scheduler(bench):
    asked = [bench.submit(number, refs=(f"key{number}",)) for number in range(1, 1001)]
    asked = [effects for effects in asked if messages(effects, Place)]
    assert len(asked) == ASKING_MAX + 1
    for effects in asked:
        bench.place(effects)
    assert all(call.header is not None for call in bench.core.calls.values())
    assert messages(bench.submit(1001, refs=("another",)), Place) == []


def asks(bench, number, places, took_ms=0.1):
    """Whether a call with a reference of its own, made by itself, asks the scheduler."""
    effects = bench.submit(number, refs=(f"key{number}",))
    asked = bool(messages(effects, Place))
    assert messages(bench.place(effects, places) if asked else effects, Call)
    bench.tell("e1", Result(number, 0, encode("v"), [Step(0, "e1", 5.0, 5.0 + took_ms, 5.0 + took_ms)]))
    return asked


def test_few_calls_ask_while_the_answers_change_nothing_and_all_once_one_does(bench):
    asked = [number for number in range(1, 6 * ALIKE_MAX) if asks(bench, number, ("e1", "e2"))]
    assert asked == [*range(1, ALIKE_MAX), *range(ALIKE_MAX, 6 * ALIKE_MAX, ALIKE_MAX)]
    assert all(asks(bench, number, ("e2", "e1")) for number in range(6 * ALIKE_MAX, 12 * ALIKE_MAX))


def test_after_a_call_that_did_not_ask_and_was_slow_the_next_ones_ask(bench):
    for number in range(1, ALIKE_MAX + 1):
        assert asks(bench, number, ("e1", "e2"))
    assert not asks(bench, 100, ("e2", "e1"), took_ms=4.0)
    assert all(asks(bench, number, ("e2", "e1")) for number in range(101, 120))


def test_so_they_do_if_it_was_the_last_of_those_that_did_not_ask(bench):
    for number in range(1, 2 * ALIKE_MAX - 1):
        asks(bench, number, ("e1", "e2"))
    assert not asks(bench, 100, ("e1", "e2"), took_ms=4.0)
    assert all(asks(bench, number, ("e1", "e2")) for number in range(101, 101 + ALIKE_MAX))


def test_so_few_ask_also_among_calls_of_other_functions(bench):
    asked = [asks(bench, 100 * number, ("e1", "e2")) for number in range(1, 6 * ALIKE_MAX)]
    assert sum(asked) < 2 * ALIKE_MAX


def test_no_call_asks_whose_keys_are_known_to_be_in_no_cache_once_its_function_has_a_lease(bench):
    bench.core.leases.are_unwatched = {"key1", "key2", "key4"}.issuperset
    asked = [number for number in range(1, 6) if asks(bench, number, ("e2", "e1"), took_ms=4.0)]
    assert asked == [1, 3, 5]


def test_calls_that_are_given_up_do_not_wait_for_a_lease(bench):
    for number in range(1, 101):
        bench.submit(number, refs=(f"key{number}",))
    for number in range(1, 101):
        bench.take(CancelCall(number))
    assert {len(waiting) for waiting in bench.core.leases.placing.values()} == {1}


def test_where_references_are_is_asked_however_much_other_executors_have_to_do(bench):
    bench.running(1, "slow", places=("e9",))
    for number in range(2, 100):
        bench.submit(number, "slow")
    bench.running(100, places=("e1", "e2"))
    assert one(bench.submit(101, refs=("data",)), Place)[1].refs == ["data"]


def test_a_call_that_has_waited_for_another_goes_where_its_own_references_are(bench):
    bench.running(1, "slow", places=("e9",))
    given = Args(encode(((None, None), {})), [], [])
    bench.running(2, places=("e2", "e1"), args={None: given}, refs=("a",), depends={1: [(given, 1)]})
    bench.running(3, places=("e1", "e2"), refs=("b",))
    bench.result(3)
    assert one(bench.result(1), Call)[0] == "e2"


def test_only_so_many_leases_for_references_are_kept(bench):
    for number in range(1, 2 * REFERRING_MAX):
        places = ("e1", "e2")[: 1 + number % 2]  # answers that differ, so that each call asks
        bench.running(number, places=places, refs=(f"key{number}",))
        assert outcomes(bench.result(number, 7)) == [(number, 7)]
    assert len(bench.core.leases.held) == REFERRING_MAX + 2  # one on the function, one on its plan
    assert messages(bench.submit(number + 1, refs=(f"key{number}",)), Place) == []
    bench.result(number + 1)
    assert one(bench.submit(number + 2, refs=("key1",)), Place)


def test_the_scheduler_is_asked_once_and_calls_go_straight_to_executors(bench):
    asked = bench.submit(1)
    assert messages(bench.submit(2), Place) == []
    calls = messages(bench.place(asked), Call)
    assert [(peer, call.header.number) for peer, call in calls] == [("e1", 1), ("e1", 2)]
    assert [type(m) for _, m in messages(bench.submit(3))] == [Call]
    assert outcomes(bench.result(1, 7)) == [(1, 7)]


def run_one_after_the_other(bench, *took_ms):
    """Calls of a function, of which each runs for so long."""
    for number, took in enumerate(took_ms, 1):
        bench.submit(number, plain=True) if number > 1 else bench.running(1, places=("e1", "e2"))
        bench.tell("e1", Result(number, 0, encode("v"), [Step(0, "e1", 0.0, 1.0, 1.0 + took)]))


def test_brief_calls_go_to_one_executor_until_there_are_many(bench):
    """To wake another one up takes longer."""
    run_one_after_the_other(bench, *[0.001] * BRIEF_MIN)
    for number in range(100, 100 + BEHIND_MAX):
        bench.submit(number, plain=True)
    assert busy(bench) == {"e1": BEHIND_MAX}
    bench.submit(200, plain=True)
    assert busy(bench) == {"e1": BEHIND_MAX, "e2": 1}


def test_brief_calls_do_not_go_behind_one_that_may_be_slow(bench):
    run_one_after_the_other(bench, *[0.001] * BRIEF_MIN)
    bench.submit(50, output_key="k")
    for call in plain_calls(100, 101, 102):
        bench.take(Submit(call))
    bench.take(SubmitAll(plain_calls(103, 104)))
    assert busy(bench) == {"e1": 1, "e2": 5}
    bench.tell("e1", Result(50, 0, encode("v"), [Step(0, "e1", 0.0, 1.0, 1.001)]))
    bench.take(SubmitAll(plain_calls(105, 106)))
    assert busy(bench) == {"e1": 2, "e2": 5}


@pytest.mark.parametrize("took_ms", [0.001, 0.1])
def test_short_calls_avoid_an_executor_that_is_late_with_one_until_it_answers(bench, took_ms):
    """With other arguments the same function may take long."""
    run_one_after_the_other(bench, *[took_ms] * BRIEF_MIN)
    bench.submit(50, plain=True)
    bench.now += LATE_MS
    for call in plain_calls(100, 101, 102):
        bench.take(Submit(call))
    bench.take(SubmitAll(plain_calls(103, 104)))
    assert busy(bench) == {"e1": 1, "e2": 5}
    bench.tell("e1", Result(50, 0, encode("v"), [Step(0, "e1", 0.0, 1.0, 1.0 + took_ms)]))
    bench.take(SubmitAll(plain_calls(105, 106)))
    assert busy(bench) == {"e1": 2, "e2": 5}


def test_it_is_late_still_when_it_has_handed_another_one_over(bench):
    run_one_after_the_other(bench, *[0.001] * BRIEF_MIN)
    bench.submit(50, plain=True), bench.submit(51, plain=True)
    bench.now += LATE_MS
    bench.tell("e1", Moved(51, 0, 0, "e2", 1))
    bench.submit(52, plain=True)
    assert busy(bench) == {"e1": 1, "e2": 2}


def test_slow_calls_are_spread_whoever_is_late(bench):
    run_one_after_the_other(bench, 5.0, 5.0)
    bench.submit(50, plain=True)
    bench.now += LATE_MS
    bench.take(SubmitAll(plain_calls(100, 101, 102)))
    assert busy(bench) == {"e1": 2, "e2": 2}


def test_nor_behind_one_that_was_handed_over(bench):
    run_one_after_the_other(bench, *[0.001] * BRIEF_MIN)
    bench.submit(50, output_key="k"), bench.submit(51, output_key="k")
    bench.tell("e1", Result(50, 0, encode("v"), [Step(0, "e1", 0.0, 1.0, 1.001)]))
    bench.tell("e2", Moved(51, 0, 0, "e1", 1))
    bench.take(SubmitAll(plain_calls(100, 101)))
    assert busy(bench) == {"e1": 1, "e2": 2}


def test_so_do_those_that_are_made_together_if_they_are_few(bench):
    run_one_after_the_other(bench, *[0.001] * BRIEF_MIN)
    bench.take(SubmitAll(plain_calls(*range(30, 34))))
    assert busy(bench) == {"e1": 4}
    bench.take(SubmitAll(plain_calls(*range(40, 80))))
    assert busy(bench) == {"e1": 22, "e2": 22}


@pytest.mark.parametrize("took_ms", [[0.001] * (BRIEF_MIN - 1), [*[0.001] * 2 * BRIEF_MIN, 5.0]])
def test_others_are_spread(bench, took_ms):
    run_one_after_the_other(bench, *took_ms)
    for call in plain_calls(100, 101):
        bench.take(Submit(call))
    assert busy(bench) == {"e1": 1, "e2": 1}


def load_slowly(bench):
    """A call of a function that takes 100 times as long to load as to run; e1 has it from then on."""
    bench.running(1, places=("e1", "e2"))
    loaded = Step(0, "e1", 0.0, 5000.0, 5050.0, intake=Intake(load_ms=5000.0))
    bench.tell("e1", Result(1, 0, encode("v"), [loaded]))


def test_calls_go_to_who_has_loaded_the_function_as_long_as_that_is_sooner(bench):
    load_slowly(bench)
    bench.take(SubmitAll(plain_calls(*range(100, 150))))
    assert busy(bench) == {"e1": 50}
    bench.take(SubmitAll(plain_calls(*range(200, 350))))
    assert busy(bench) == {"e1": 150, "e2": 50}


def test_however_many_have_waited_none_has_another_executor_load_it(bench):
    load_slowly(bench)
    for first in (100, 200, 300, 400):
        bench.take(SubmitAll(plain_calls(*range(first, first + 50))))
        assert busy(bench) == {"e1": 50}
        for number in range(first, first + 50):
            bench.result(number)


def test_who_has_it_is_known_with_the_next_lease_too(bench):
    load_slowly(bench)
    bench.tell("node", Revoke(1, [1], 1))
    bench.place(bench.submit(2, plain=True), ("e2", "e1"))
    assert busy(bench) == {"e1": 1}


def test_a_call_goes_to_the_executor_with_the_least_to_do(bench):
    assert one(bench.running(1, places=("e1", "e2")), Call)[0] == "e1"
    assert one(bench.submit(2), Call)[0] == "e2"
    bench.result(1)
    assert one(bench.submit(3), Call)[0] == "e1"


def test_a_placement_that_is_refused_fails_all_that_wait_for_it(bench):
    _, place = one(bench.submit(1), Place)
    bench.submit(2)
    failed = Failed(place.req, Failure("FunctionNotFound", "no f"))
    assert outcomes(bench.tell("node", failed)) == [(1, "FunctionNotFound"), (2, "FunctionNotFound")]


@pytest.mark.parametrize(
    ("target", "change"),
    [
        ("f", Register(101, FunctionSpec("f", 0, b""))),
        ("p", Register(101, FunctionSpec("a", 0, b""))),
        ("p", DefineDag(101, DagSpec("p", []))),
        ("p", DeleteDag(101, "p")),
    ],
)
def test_what_a_call_is_of_changes_only_once_the_call_has_its_lease(bench, target, change):
    """While executors start, that takes a while: it would run what was defined after it was made."""
    asked = bench.submit(1, target)
    assert messages(bench.take(Ask(change))) == []
    assert [type(message) for _, message in messages(bench.place(asked))] == [Call, type(change)]
    assert messages(bench.take(Ask(change))) == [("node", change)], "nothing waits any more"


def test_another_function_is_registered_though_a_call_waits(bench):
    bench.submit(1)
    assert messages(bench.take(Ask(Register(101, FunctionSpec("g", 0, b"")))))


def test_a_change_that_waits_goes_on_when_the_call_is_refused_and_ends_with_the_runtime(bench):
    _, place = one(bench.submit(1), Place)
    change, forgotten = (Register(req, FunctionSpec("f", 0, b"")) for req in (101, 102))
    bench.take(Ask(change))
    bench.take(Ask(forgotten))
    bench.take(Forget(102))
    effects = bench.tell("node", Failed(place.req, Failure("FunctionNotFound", "no f")))
    assert messages(effects) == [("node", change)]
    bench.submit(2)
    bench.take(Ask(forgotten))
    answers = {e.req: e.answer.kind for e in bench.take(PeerLost("node")) if isinstance(e, Answered)}
    assert answers[102] == "RuntimeUnavailable"


def test_a_revoked_lease_is_acknowledged_and_not_used_any_more(bench):
    bench.running(1)
    assert messages(bench.tell("node", Revoke(8, [1], through=1))) == [("node", Revoked(8))]
    assert [type(m) for _, m in messages(bench.submit(2))] == [Place]


def test_a_lease_that_arrives_after_its_revocation_is_void(bench):
    asked = bench.submit(1)
    bench.tell("node", Revoke(8, [1], through=4))
    effects = bench.place(asked, serial=4)
    assert [type(m) for _, m in messages(effects)] == [Place]
    assert len(messages(bench.place(effects, serial=5), Call)) == 1


def test_an_executor_may_leave_once_no_call_needs_it(bench):
    bench.running(1)
    assert messages(bench.tell("node", Revoke(8, [], leaving=["e1"]))) == []
    assert messages(bench.result(1)) == [("node", Revoked(8))]
    assert messages(bench.tell("node", Revoke(9, [], leaving=["e1"]))) == [("node", Revoked(9))]


@pytest.mark.parametrize("order", [list, reversed])
@pytest.mark.parametrize("is_cancelled", [True, False])
def test_while_executors_leave_each_call_is_looked_at_a_few_times(bench, monkeypatch, order, is_cancelled):
    numbers, looks, needs = range(1, 201), [], OwnedCall.needs
    bench.running(1)
    for number in numbers[1:]:
        bench.submit(number)
    monkeypatch.setattr(OwnedCall, "needs", lambda call, name: looks.append(name) or needs(call, name))
    bench.tell("node", Revoke(8, [], leaving=["e2", "e1"]))
    ends = [bench.take(CancelCall(n)) if is_cancelled else bench.result(n) for n in order(numbers)]
    assert [len(messages(effects, Revoked)) for effects in ends] == [0] * (len(numbers) - 1) + [1]
    assert len(looks) <= 6 * len(numbers)


def test_an_executor_that_leaves_waits_for_a_call_that_has_come_since_and_none_that_has_gone(bench):
    bench.running(1)
    bench.submit(2)
    bench.running(3, "slow", places=("e2",))
    bench.tell("node", Revoke(8, [], leaving=["e1"]))
    bench.tell("e1", Moved(2, 0, 0, "e2", 1))
    bench.tell("e2", Moved(3, 0, 0, "e1", 1))
    assert messages(bench.result(1), Revoked) == []
    assert messages(bench.result(3), Revoked) == [("node", Revoked(8))]


# ---------------------------------------------------------------- arguments


@pytest.mark.parametrize(
    "later",
    [
        Args(encode((("x" * Config().riding_bytes_max,), {}))),
        Args(Value(b"", [memoryview(b"array")])),
        Args(encode(((None,), {})), [], [Inline(0, encode("of a future"))]),
        Args(encode(((None,) * 9, {})), [Ref(slot, "k" * 250) for slot in range(9)]),
    ],
    ids=["long", "with a buffer", "with a result", "with many references"],
)
def test_each_source_and_each_node_with_large_fixed_arguments_gets_a_call(bench, later):
    effects = bench.running(1, "two", args={"a": Args(encode(((1,), {}))), "c": later})
    assert [call.node for _, call in messages(effects, Call)] == [0, 1, 2]
    header = messages(effects, Call)[0][1].header
    assert (header.fixed, header.riding) == (as_bits([2]), None)
    assert any(isinstance(e, Dispatched) for e in effects)


def test_small_fixed_arguments_of_later_nodes_ride_in_the_header(bench):
    given = {"a": Args(encode(((1,), {}))), "c": Args(encode(((None, 3), {})), [Ref(0, "k")])}
    calls = [call for _, call in messages(bench.running(1, "two", args=given), Call)]
    assert [call.node for call in calls] == [0, 1]
    assert [(call.header.fixed, call.header.riding) for call in calls] == [(b"", {2: given["c"]})] * 2


def test_arguments_that_are_too_many_to_ride_are_sent_to_their_nodes(bench, monkeypatch):
    monkeypatch.setattr(starts, "RIDING_MAX", 1)
    given = {name: Args(encode(((None,), {})), [Ref(0, "k")]) for name in "bc"}
    assert [call.node for _, call in messages(bench.running(1, "wide", args=given), Call)] == [0, 1, 2]


def test_arguments_that_fit_no_node_fail_the_call(bench):
    given = {"z": Args(encode(((), {})))}
    assert outcomes(bench.running(1, "two", args=given)) == [(1, "InvalidDag")]
    assert outcomes(bench.submit(2, "two")) == [(2, "InvalidDag")]


def test_a_call_waits_for_the_results_among_its_arguments(bench):
    bench.running(1)
    args = Args(encode(((None,), {})))
    assert bench.submit(2, args={None: args}, depends={1: [(args, 0)]}) == []
    _, call = one(bench.result(1, 7), Call)
    assert [(inline.slot, decode(inline.value)) for inline in call.args.inline] == [(0, 7)]


@pytest.mark.parametrize("is_placed", [True, False])
def test_a_call_that_waits_for_another_runs_what_was_there_when_it_was_made(bench, monkeypatch, is_placed):
    bench.running(1, "slow")
    args = Args(encode(((None,), {})))
    if is_placed:
        bench.running(2)
    asked = bench.submit(3, args={None: args}, depends={1: [(args, 0)]})
    if not is_placed:
        assert messages(bench.place(asked)) == []
    bench.tell("node", Revoke(8, [1], through=9))
    monkeypatch.setitem(PLANS, "f", Plan(7, "f", [DagNode("f")], [2], []))
    _, later = one(bench.place(bench.submit(4), ("e2",), serial=20), Call)
    peer, call = one(bench.place(bench.result(1, 7), ("e3",), serial=21), Call)
    assert (later.header.plan, call.header.plan, peer) == (7, 1, "e3")


def test_a_call_that_waits_for_its_lease_and_for_another_is_sent_once_it_has_both(bench):
    bench.running(1)
    args = Args(encode(((None,), {})))
    asked = bench.submit(2, "slow", args={None: args}, depends={1: [(args, 0)]})
    assert messages(bench.result(1, 7), Call) == []
    assert one(bench.place(asked), Call)[1].header.number == 2


def test_a_call_that_is_made_again_runs_what_it_ran(bench, monkeypatch):
    bench.running(1, retries=1)
    bench.tell("node", Revoke(8, [1], through=9))
    monkeypatch.setitem(PLANS, "f", Plan(7, "f", [DagNode("f")], [2], []))
    asked = bench.tell("node", ExecutorLost("e1", "killed"))
    _, call = one(bench.place(asked, ("e2",), serial=20), Call)
    assert (call.header.attempt, call.header.plan) == (1, 1)


@pytest.mark.parametrize("how", ["cancelled", "late", "failed"])
def test_a_call_that_has_ended_is_not_kept_for_one_that_it_waited_for(bench, how):
    bench.running(1)
    bench.submit(2)
    args = Args(encode(((None, None), {})))
    bench.submit(3, args={None: args}, depends={1: [(args, 0)], 2: [(args, 1)]}, timeout=1.0)
    if how == "cancelled":
        ended = bench.take(CancelCall(3))
    elif how == "late":
        ended = bench.core.handle(Timer("deadline"), 10**6)
    else:
        ended = bench.result(2, failure=Failure("user", "boom"))
    assert 3 in dict(outcomes(ended))
    assert not bench.core.blocked


def test_a_failure_among_the_arguments_is_the_calls_own(bench):
    bench.running(1)
    args = Args(encode(((None,), {})))
    bench.submit(2, args={None: args}, depends={1: [(args, 0)]})
    failed = bench.result(1, failure=Failure("user", "boom"))
    assert outcomes(failed) == [(1, "user"), (2, "user")]


def test_a_failure_goes_through_any_number_of_calls(bench):
    bench.running(1)
    for number in range(2, 2001):
        args = Args(encode(((None,), {})))
        bench.submit(number, args={None: args}, depends={number - 1: [(args, 0)]})
    failed = bench.result(1, failure=Failure("user", "boom"))
    assert outcomes(failed) == [(number, "user") for number in range(1, 2001)]


def test_a_result_that_came_while_the_call_was_made_is_its_argument_all_the_same(bench):
    bench.running(1)
    bench.submit(2)
    early = bench.result(1, 7)[0].result
    args = Args(encode(((None, None), {})))
    depends = {1: [(args, 0)], 2: [(args, 1)]}
    assert bench.submit(3, args={None: args}, depends=depends, arrived=[[early], []]) == []
    _, call = one(bench.result(2, 8), Call)
    assert [(inline.slot, decode(inline.value)) for inline in call.args.inline] == [(0, 7), (1, 8)]


def test_a_failure_that_came_while_the_call_was_made_is_the_calls_own(bench):
    bench.running(1)
    early = bench.result(1, failure=Failure("user", "boom"))[0].result
    args = Args(encode(((None,), {})))
    failed = bench.submit(2, args={None: args}, depends={1: [(args, 0)]}, arrived=[[early]])
    assert outcomes(failed) == [(2, "user")]


@pytest.mark.parametrize(
    ("target", "places", "home"),
    [
        ("wide", ["e1", "e2", "e3", "e3", "e1"], "e3"),
        ("wide", ["e1", "e2", "e3", "e4", "e1"], "e2"),
        ("p", ["e2", "e1"], ""),
    ],
)
def test_parallel_steps_agree_where_most_of_them_run(bench, target, places, home):
    _, place = one(bench.submit(1, target, level="dsrr"), Place)
    lease = Lease(PLANS[target], [[name] for name in places], "locality", 1)
    _, call = one(bench.tell("node", Placed(place.req, lease)), Call)
    assert call.header.session.home == home


@pytest.mark.parametrize(
    ("level", "places", "beside"),
    [
        ("dsrr", ["e1", "e2", "e3", "e3", "e1"], ["e3", "e2"]),
        ("dsrr", ["e1", "e3", "e3", "e3", "e1"], []),
        ("atomic", ["e1", "e2", "e3", "e3", "e1"], []),
    ],
)
def test_parallel_steps_on_several_executors_are_told_what_the_client_knows(bench, level, places, beside):
    bench.running(1)
    bench.result(1, floor={"node": 12})
    _, place = one(bench.submit(2, "wide", level=level), Place)
    lease = Lease(PLANS["wide"], [[name] for name in places], "locality", 2)
    _, call = one(bench.tell("node", Placed(place.req, lease)), Call)
    session = call.header.session
    assert (session.beside, session.start) == (beside, {"node": 12} if beside else {})


@pytest.mark.parametrize(("lost", "kind"), [(True, "ExecutorLost"), (False, "ConsistencyError")])
def test_a_call_that_is_astray_and_may_not_run_again_says_what_it_lacked(bench, lost, kind):
    bench.running(1, "p", places=("e1", "e2"), level="dsrr", retries=0)
    assert outcomes(bench.tell("e2", Astray(1, 0, "e2", "gone", lost=lost))) == [(1, kind)]


# ---------------------------------------------------------------- the session


def test_results_carry_the_session_on(bench):
    bench.running(1)
    bench.result(1, clock=9_000_000, floor={"node": 12})
    _, call = one(bench.submit(2), Call)
    assert (call.header.clock, call.header.floor) == (9_000_000, {"node": 12})


def test_what_the_store_answers_is_part_of_the_session(bench):
    _, put = one(bench.take(Store(100, "write", ("k", Max(1)))), Put)
    assert bench.tell("node", PutReply(put.req, 0, 5)) == [Answered(100, None)]
    _, get = one(bench.take(Store(101, "read", (["k"],))), Get)
    assert bench.tell("node", GetReply(get.req, [Entry(0, Max(1))], 6)) == [Answered(101, [Max(1)])]
    assert one(bench.running(1), Call)[1].header.floor == {"node": 6}


def test_an_attempt_after_one_that_went_astray_knows_what_that_had_lacked(bench):
    """It knew nothing, and came upon the same, as often as there could be attempts."""
    bench.running(1, level="atomic")
    first, second = Due((7, "e1"), "c9.1"), Due((9, "e1"), "c9.2")
    _, call = one(bench.tell("e1", Astray(1, 0, "e1", "why", True, due={"x": first})), Call)
    assert call.header.session.due == {"x": first}
    later = Astray(1, 1, "e1", "why", True, due={"x": second, "y": first})
    _, call = one(bench.tell("e1", later), Call)
    assert call.header.session.due == {"x": second, "y": first}
    assert one(bench.submit(2, level="atomic"), Call)[1].header.session.due == {}


# ---------------------------------------------------------------- cancelling and time


def test_a_cancelled_call_ends_and_its_executors_are_told(bench):
    bench.running(1, "p")
    effects = bench.take(CancelCall(1))
    assert outcomes(effects) == [(1, "CallCancelled")]
    assert messages(effects) == [("e1", Cancel("c1", 1, 0, 2))]
    assert outcomes(bench.result(1)) == []
    assert bench.take(CancelCall(1)) == []


def test_a_call_cancelled_before_it_was_placed_is_not_sent(bench):
    asked = bench.submit(1)
    assert outcomes(bench.take(CancelCall(1))) == [(1, "CallCancelled")]
    assert messages(bench.place(asked)) == []


@pytest.mark.parametrize("news", [Running(1, 0, 0, "e1"), Moved(1, 0, 0, "e1")])
def test_who_works_on_an_unwanted_call_is_told_again(bench, news):
    assert messages(bench.tell("e4", news)) == [("e1", Cancel("c1", 1, 0))]


def test_news_of_a_call_are_passed_on(bench):
    bench.running(1)
    assert bench.tell("e1", Running(1, 0, 0, "e1", waits=True)) == [], "it is wanted, but does not run"
    join = Running(1, 0, 0, "e1", waits=True, done=[1])
    assert bench.tell("e1", join) == [Observed(1, join)]
    news = Running(1, 0, 0, "e1", 0.5, "half")
    assert bench.tell("e1", news) == [Observed(1, news)]


def test_a_call_that_takes_too_long_ends(bench):
    bench.running(1, timeout=0.5)
    bench.now = 499.0
    assert outcomes(bench.take(Timer("deadline"))) == []
    bench.now = 500.0
    effects = bench.take(Timer("deadline"))
    assert outcomes(effects) == [(1, "CallTimeout")]
    assert "0.5 s" in next(e for e in effects if isinstance(e, Resolve)).result.failure.message


def test_a_calls_timeout_counts_from_the_submission(bench):
    asked = bench.submit(1, "slow", timeout=2.0)
    bench.now = 1500.0
    bench.place(asked)
    bench.now = 2000.0
    assert outcomes(bench.take(Timer("deadline"))) == [(1, "CallTimeout")]


def test_a_call_that_only_waited_until_its_timeout_says_what_that_includes(bench):
    """Whoever makes 20,000 calls at once may have meant the time that each of them runs."""
    bench.running(1, "slow")
    bench.submit(2, "slow", timeout=2.0)
    bench.now = 2000.0
    late = {e.number: e.result.failure for e in bench.take(Timer("deadline")) if isinstance(e, Resolve)}
    assert "includes what the call waited behind others" in late[2].message


# ---------------------------------------------------------------- requests


def test_a_request_is_repeated_until_it_is_answered(bench):
    req = bench.core.next_req()
    bench.take(Ask(Keys(req)))
    assert [bool(messages(bench.tick(), Keys)) for _ in range(3)] == [True, False, True]
    assert bench.tell("node", Done(req)) == [Answered(req, Done(req))]
    assert bench.tell("node", Done(req)) == []
    assert bench.tick() == []


def test_a_refused_request_is_answered_with_the_failure(bench):
    req = bench.core.next_req()
    bench.take(Ask(Keys(req)))
    failure = Failure("InvalidName", "no")
    assert bench.tell("node", Failed(req, failure)) == [Answered(req, failure)]


def test_a_request_that_nobody_waits_for_is_not_repeated(bench):
    req = bench.core.next_req()
    bench.take(Ask(Keys(req)))
    bench.take(Forget(req))
    assert bench.tick() == []


def test_an_unknown_event_is_refused(bench):
    with pytest.raises(TypeError, match="no event"):
        bench.take("what")
