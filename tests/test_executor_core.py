"""The executor core by events and effects."""

import msgspec
import pytest

from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Hand, PeerLost, Send, SetTimer, Timer
from cloudburst_runtime.executor import endings
from cloudburst_runtime.executor.runner import NESTED_MAX
from cloudburst_runtime.executor.tasks import (
    Execute,
    Gave,
    Interrupt,
    Leave,
    Measure,
    Measured,
    Nest,
    Op,
    Outcome,
    Ran,
    Reply,
    Suspend,
    TooDeep,
)
from cloudburst_runtime.lattices import LWW, Counter, Max
from cloudburst_runtime.lattices.causal import EMPTY
from cloudburst_runtime.lattices.wrap import delta, dotted
from cloudburst_runtime.levels import LEVELS
from cloudburst_runtime.messages import (
    Args,
    Call,
    Calls,
    Cancel,
    Due,
    Entry,
    Failed,
    Failure,
    Fetch,
    Fix,
    FunctionSpec,
    Get,
    GetReply,
    Gone,
    Handover,
    Header,
    Load,
    Mail,
    Pin,
    Probe,
    Put,
    PutReply,
    Ref,
    Result,
    Returns,
    Running,
    Seen,
    Session,
    Trigger,
    Unknown,
    Unpin,
    as_bits,
)
from cloudburst_runtime.messages import Forget as ForgetRead
from cloudburst_runtime.shared import Shared
from cloudburst_runtime.values import Value, decode, encode
from tests.executor_bench import (
    BATCH,
    CHAIN,
    JOIN,
    RACE,
    SHARED,
    SINGLE,
    Bench,
    executed,
    messages,
    one,
    plan,
    referring,
    shed,
)


@pytest.fixture
def bench():
    return Bench()


# ---------------------------------------------------------------- running


def test_a_call_runs_and_its_result_goes_to_the_client(bench):
    assert executed(bench.call(1)) == [["c1.1.0.0"]]
    peer, result = one(bench.ran(7), Result)
    assert (peer, result.number, decode(result.value)) == ("c1", 1, 7)
    assert [step.executor for step in result.steps] == ["e1"]


def test_one_call_runs_at_a_time_and_the_others_in_order(bench):
    bench.call(1)
    assert executed(bench.call(2)) == []
    bench.call(3)
    assert executed(bench.ran()) == [["c1.2.0.0"]]
    assert executed(bench.ran()) == [["c1.3.0.0"]]


def test_the_depth_of_inline_calls_is_limited_only_for_those_that_would_run_here(bench):
    def wait_for(number):
        effects = bench.take(Suspend([Header("c1", number, 0, SINGLE, ["e1"]).task(0)]))
        return [type(effect) for effect in effects]

    bench.call(1)
    for number in range(2, NESTED_MAX + 2):
        bench.call(number)
        assert wait_for(number) == [Nest]
    assert wait_for(999) == []
    bench.call(999)
    assert wait_for(999) == [TooDeep]
    bench.ran()
    assert wait_for(999) == [Nest]


def test_a_repeated_call_runs_once_and_has_its_outcome_sent_again(bench):
    bench.call(1)
    assert bench.call(1) == []
    result = one(bench.ran(7), Result)
    assert messages(bench.call(1)) == [result]


def test_what_refers_to_shared_memory_is_handed_over(bench):
    bench.call(1)
    outcome = Outcome(SHARED, None, 0.0, 0.0)
    [hand] = bench.take(Ran(list(bench.core.running), [outcome]))[:1]
    assert (type(hand), hand.peer, hand.message.value) == (Hand, "c1", SHARED)
    bench.call(2, CHAIN)
    [hand] = bench.take(Ran(list(bench.core.running), [outcome]))[:1]
    assert (type(hand), hand.peer, type(hand.message)) == (Hand, "e2", Trigger)


@pytest.mark.parametrize(("read", "way", "again"), [(encode(1), Send, Result), (SHARED, Hand, Gone)])
def test_much_that_a_recorded_call_has_read_is_held_only_until_its_client_has_it(bench, read, way, again):
    bench.call(1, record=True)
    bench.core.running[0].seen.append(Seen("get", ["k"], [LWW(1, "c1", read)]))
    assert type(bench.ran()[0]) is way
    assert one(bench.call(1, record=True), again)


def test_the_client_hears_of_an_input_that_lay_in_memory_that_is_gone(bench):
    head = Header("c1", 1, 0, JOIN, ["e2", "e3", "e1"])
    lost = Trigger(head, 0, 2, SHARED, {})
    assert bench.tell("e2", lost) == [Send("c1", Unknown(1, 0, 2))]
    assert bench.tell("e2", Handover(head, 2, None, [lost], {}, 1, [])) == [Send("c1", Unknown(1, 0, 2))]
    assert not bench.core.tasks


def test_what_was_next_elsewhere_does_not_wait_behind_all_that_is_here(bench):
    bench.call(1)
    bench.call(2)
    header = Header("c1", 3, 0, SINGLE, ["e2", "e3", "e1"])
    bench.tell("e2", Handover(header, 0, Args(encode(((3,), {}))), [], {}, 1, []))
    assert executed(bench.ran(7)) == [["c1.3.0.0"]]


def test_a_plain_result_is_sent_before_all_else_that_its_end_takes(bench):
    bench.call(1)
    bench.call(2)
    [task] = bench.core.running
    outcome = Outcome(encode(7), None, 0.0, 0.0)
    result = one(bench.take(Gave(task, outcome)), Result)
    assert decode(result[1].value) == 7
    assert bench.call(1) == []  # it still counts as running
    effects = bench.take(Ran([task], [outcome]))
    assert messages(effects, Result) == []
    assert executed(effects) == [["c1.2.0.0"]]
    assert messages(bench.call(1)) == [result]


def chained(bench, node, schedule=("e1", "e2"), **header):
    """One of the two steps of a chain runs here."""
    head = Header("c1", 1, 0, CHAIN, list(schedule), **header)
    if node:
        return bench.tell("e2", Trigger(head, 0, 1, encode(6), {}))
    return bench.tell("c1", Call(head, 0, Args(encode(((6,), {})))))


BEGINNINGS = {
    "a call": (lambda bench: bench.call(1), True),
    "the first step of a chain": (lambda bench: chained(bench, 0), True),
    "its last step": (lambda bench: chained(bench, 1, ("e2", "e1")), True),
    "a step whose result goes on here": (lambda bench: chained(bench, 0, ("e1", "e1")), False),
    "a step that is recorded": (lambda bench: chained(bench, 0, record=True), False),
    "a step that is watched": (lambda bench: chained(bench, 0, watched=True), False),
    "a result that is stored": (lambda bench: chained(bench, 1, ("e2", "e1"), output_key="k"), False),
    "one of two inputs": (lambda bench: bench.call(1, JOIN), False),
}


@pytest.mark.parametrize("beginning", BEGINNINGS)
@pytest.mark.parametrize("fails", [False, True])
def test_what_is_sent_at_once_is_what_would_be_sent_anyway(beginning, fails):
    begin, prompt = BEGINNINGS[beginning]
    sent = []
    for early in (False, True):
        bench = Bench()
        begin(bench)
        [task] = bench.core.running
        assert bool(task.prompt_for) is prompt
        failure = Failure("user", "no") if fails else None
        outcome = Outcome(None if fails else encode(7), failure, 0.0, 0.0)
        given = bench.take(Gave(task, outcome)) if early and prompt else []
        assert len(given) == (early and prompt and not (fails and not task.plain))
        effects = [*given, *bench.take(Ran([task], [outcome]))]
        again = begin(bench)
        sent.append((messages(effects), messages(again)))
    assert sent[0] == sent[1]


@pytest.mark.parametrize("early", [True, False])
def test_a_call_that_is_cancelled_at_its_very_end_ends_all_the_same(bench, early):
    bench.call(1)
    [task] = bench.core.running
    outcome = Outcome(encode(7), None, 0.0, 0.0)
    for cancels in (early, not early):
        if cancels:
            bench.tell("c1", Cancel("c1", 1, 0))
        else:
            assert len(messages(bench.take(Gave(task, outcome)))) == (not early)
    assert messages(bench.take(Ran([task], [outcome])), Result) == []
    assert messages(bench.call(1)) == []
    assert executed(bench.call(2)) == [["c1.2.0.0"]]


def test_what_is_not_known_is_fetched_once_and_asked_for_again():
    bench = Bench()
    effects = bench.call(1, plan=9)
    assert one(effects, Fetch) == ("node", Fetch([], [9]))
    assert messages(bench.call(2, plan=9)) == []
    assert one(bench.take(Timer("fetch")), Fetch)[1].plans == [9]
    assert executed(bench.tell("node", Pin([], [plan(9, ["f"])]))) == [["c1.1.0.0"]]


def test_a_function_in_memory_that_cannot_be_reached_is_fetched(bench):
    lost = FunctionSpec("new", 1, b"", shared=Shared("", 1, 1, 0, [1]))
    bench.tell("node", Pin([lost], [plan(9, ["new"])]))
    assert one(bench.call(1, plan=9), Fetch) == ("node", Fetch([("new", 1)]))


def test_a_call_of_what_is_no_longer_kept_fails(bench):
    bench.call(1, plan=9)
    _, result = one(bench.tell("node", Pin(missing=["#9"])), Result)
    assert result.failure.kind == "DagNotFound"


def test_a_task_that_has_outlived_its_plan_does_not_ask_for_its_function_for_ever(bench):
    bench.tell("node", Pin([], [plan(9, ["new"])]))
    bench.call(1, plan=9)
    bench.tell("node", Unpin([("new", 1)], [9]))
    _, result = one(bench.tell("node", Pin(missing=["new@1"])), Result)
    assert result.failure.kind == "FunctionNotFound"


def test_a_dropped_function_that_was_never_called_is_not_remembered(bench):
    bench.tell("node", Unpin([("f", 1)]))
    assert bench.core.dropped() == []


def test_a_dropped_function_is_needed_as_long_as_there_is_a_call_of_it(bench):
    bench.call(1)
    bench.tell("node", Unpin([("f", 1)]))
    assert bench.core.dropped() == []
    bench.ran()
    assert bench.core.dropped() == [("f", 1)]
    assert bench.core.dropped() == []


def test_a_join_waits_for_all_its_inputs_in_the_order_of_the_edges(bench):
    assert executed(bench.trigger(1, 1, 2, "right")) == []
    assert bench.trigger(1, 1, 2, "right") == []
    effects = bench.trigger(1, 0, 2, "left")
    [task] = next(e for e in effects if isinstance(e, Execute)).tasks
    assert [decode(trigger.value) for trigger in task.inputs] == ["left", "right"]


def test_a_node_with_fixed_arguments_waits_for_them_too(bench):
    bench.trigger(1, 0, 2, fixed=as_bits([2]))
    assert executed(bench.trigger(1, 1, 2, fixed=as_bits([2]))) == []
    assert executed(bench.call(1, JOIN, ["e2", "e3", "e1"], node=2, fixed=as_bits([2]))) == [["c1.1.0.2"]]


def test_the_next_node_on_this_executor_runs_without_a_message(bench):
    bench.call(1, CHAIN, ["e1", "e1"])
    effects = bench.ran()
    assert executed(effects) == [["c1.1.0.1"]]
    assert messages(effects) == []
    one(bench.ran(), Result)
    repeated = messages(bench.call(1, CHAIN, ["e1", "e1"]))
    assert messages(bench.probe(1, 0, CHAIN, ["e1", "e1"])) == repeated


def test_a_failure_ends_the_call(bench):
    bench.call(1, CHAIN)
    peer, result = one(bench.ran(failure=Failure("user", "boom")), Result)
    assert (peer, result.failure.message) == ("c1", "boom")


def test_the_session_goes_along_with_each_step(bench):
    bench.call(1, CHAIN, clock=5_000_000, floor={"node": 3})
    bench.core.cache._sources.fresh["node"].hear(9)
    _, trigger = one(bench.ran(), Trigger)
    assert (trigger.header.clock, trigger.header.floor) == (5_000_000, {"node": 9})


def test_the_output_key_is_written_before_the_result_is_sent(bench):
    bench.call(1, output_key="k")
    _, put = one(bench.ran(7), Put)
    assert (put.key, decode(put.lattice.value)) == ("k", 7)
    assert one(bench.tell("node", PutReply(put.req, 0, 1)), Result)[0] == "c1"


@pytest.mark.parametrize("session", [None, Session("atomic")], ids=["put", "published"])
@pytest.mark.parametrize("end", ["refused", "cancelled"])
def test_a_task_that_stores_waits_while_much_is_on_its_way_to_the_store(monkeypatch, session, end):
    """A burst of 1,000 calls with outputs of 1 MB reached the store as one transaction."""
    monkeypatch.setattr(endings, "STORING_BYTES_MAX", 1_000)
    bench = Bench()
    bench.call(1, output_key="k", session=session)
    assert bench.core.endings.may_end(bench.core.running[0])
    _, asked = one(bench.ran(bytes(2_000)), Put if session is None else Get)
    bench.call(2)
    assert bench.core.endings.may_end(bench.core.running[0])
    bench.ran()
    bench.call(3, output_key="k")
    assert not bench.core.endings.may_end(bench.core.running[0])
    if end == "cancelled":
        bench.tell("c1", Cancel("c1", 1, 0, 1))
    bench.tell("node", Failed(asked.req, Failure("StorageError", "no")))
    assert bench.core.endings.may_end(bench.core.running[0])


def test_an_output_that_was_left_is_not_put_and_one_that_was_left_in_vain_is_put_as_it_was(bench):
    endings, outcome = bench.core.endings, Outcome(encode(7), None, 0.0, 0.0)
    bench.call(1, output_key="k")
    [task] = bench.core.running
    assert decode(endings.output_to_leave(task, outcome, 0.0).value) == 7
    endings.output_left(task)
    assert [type(message) for _, message in messages(bench.ran(7))] == [Result]
    bench.call(2, output_key="k")
    output = endings.output_to_leave(bench.core.running[0], outcome, 0.0)
    assert one(bench.ran(7), Put)[1].lattice is output


@pytest.mark.parametrize(
    ("call", "outcome"),
    [
        ({"plan": CHAIN}, {}),
        ({"session": Session("dsc")}, {}),
        ({}, {"invalid": True}),
        ({}, {"value": None, "failure": Failure("user", "no")}),
    ],
)
def test_only_the_result_of_a_call_without_a_session_may_be_left(bench, call, outcome):
    bench.call(1, output_key="k", **call)
    ran = Outcome(**{"value": encode(7), "failure": None, "started": 0.0, "ended": 0.0, **outcome})
    assert bench.core.endings.output_to_leave(bench.core.running[0], ran, 0.0) is None


def test_waiting_requests_of_a_batching_function_run_together():
    bench = Bench(batch_max=3)
    for number in range(1, 6):
        bench.call(number, BATCH)
    assert executed(bench.ran()) == [["c1.2.0.0", "c1.3.0.0", "c1.4.0.0"]]
    effects = bench.ran()
    assert one(effects, Returns)[1].numbers == [2, 3, 4]
    assert executed(effects) == [["c1.5.0.0"]]


def test_a_batch_reads_what_each_of_its_callers_had_written():
    bench = Bench()
    for number, written in enumerate((1, 1, 5, 3), 1):
        bench.call(number, BATCH, floor={"node": written})
    _, get = one(bench.take(Op(bench.core.running[0], 1, "read", (["k"],))), Get)
    bench.tell("node", GetReply(get.req, [Entry(0, Max(1))], 4, epoch=1))
    assert bench.core.operations.held(bench.core.running[0], ["k"]) == [Max(1)]
    bench.ran()
    assert bench.core.operations.held(bench.core.running[0], ["k"]) is None


def test_a_caller_is_woken_early_only_if_no_other_task_waits(bench):
    bench.call(1)
    [task] = bench.core.running
    assert bench.core.to_wake(task) == "c1"
    bench.call(2)
    assert bench.core.to_wake(task) is None


def test_nobody_is_woken_early_for_a_result_that_is_stored_first(bench):
    bench.call(1, output_key="out")
    [task] = bench.core.running
    assert bench.core.to_wake(task) is None


# ---------------------------------------------------------------- MULTIEXEC


def test_the_first_valid_result_of_a_race_counts(bench):
    assert executed(bench.trigger(1, 0, 2, "a", RACE)) == [["c1.1.0.2"]]
    assert messages(bench.ran(invalid=True)) == []
    assert executed(bench.trigger(1, 1, 2, "b", RACE)) == [["c1.1.0.2"]]
    assert decode(one(bench.ran("good"), Result)[1].value) == "good"


def test_a_race_can_do_without_an_input_that_failed(bench):
    bench.trigger(1, 0, 2, plan=RACE, failure=Failure("user", "boom"))
    assert executed(bench.trigger(1, 1, 2, plan=RACE)) == [["c1.1.0.2"]]


def test_a_race_that_nobody_wins_fails_with_the_last_failure(bench):
    bench.trigger(1, 0, 2, plan=RACE)
    bench.ran(invalid=True)
    _, result = one(bench.trigger(1, 1, 2, plan=RACE, failure=Failure("user", "boom")), Result)
    assert result.failure.message == "boom"


def test_a_source_that_fails_leaves_the_race_to_the_other(bench):
    bench.call(1, RACE, ["e1", "e2", "e3"])
    peer, trigger = one(bench.ran(failure=Failure("user", "boom")), Trigger)
    assert (peer, trigger.value, trigger.failure.message) == ("e3", None, "boom")


# ---------------------------------------------------------------- references


def test_a_reference_is_waited_for_and_occupies_nothing(bench):
    effects = referring(bench)
    _, get = one(effects, Get)
    assert (get.keys, get.wait) == (["k"], True)
    assert executed(bench.call(2)) == [["c1.2.0.0"]]
    bench.ran()
    effects = bench.tell("node", GetReply(get.req, [Entry(0, Max(3))], 1))
    [task] = next(e for e in effects if isinstance(e, Execute)).tasks
    assert task.resolved == {0: Max(3)}


def test_calls_that_want_the_same_value_ask_for_it_once(bench):
    _, get = one(referring(bench), Get)
    assert [messages(referring(bench, number)) for number in (2, 3)] == [[], []]
    effects = bench.tell("node", GetReply(get.req, [Entry(0, Max(3))], 1, epoch=1))
    assert (executed(effects), messages(effects, Get)) == ([["c1.1.0.0"]], [])
    assert executed(bench.ran()) == [["c1.2.0.0"]]
    assert executed(bench.ran()) == [["c1.3.0.0"]]


def referring_at(bench, number, level, *keys, client="c1", **session):
    refs = [Ref(slot, key) for slot, key in enumerate(keys or ["k"])]
    header = Header(client, number, 0, SINGLE, ["e1"], session=Session(level, **session))
    return bench.tell(client, Call(header, 0, Args(encode(((None,) * len(refs), {})), refs)))


@pytest.mark.parametrize("level", LEVELS[1:])
def test_so_it_is_at_every_level(bench, level):
    _, get = one(referring_at(bench, 1, level), Get)
    assert [messages(referring_at(bench, number, level)) for number in (2, 3, 4)] == [[], [], []]
    _, get = one(bench.tell("c1", Cancel("c1", 1, 0)), Get)
    effects = bench.tell("node", GetReply(get.req, [Entry(0, Max(3))], 1, epoch=1))
    assert (executed(effects), messages(effects, Get)) == ([["c1.2.0.0"]], [])
    assert [task.resolved for task in bench.core.tasks.values()] == [{0: Max(3)}] * 3
    assert bench.core.waiting._readers == bench.core.waiting._behind == {}


def test_nobody_waits_behind_an_atomic_call_of_another_client(bench):
    """That one may go astray, and then stays until its client says so."""
    referring_at(bench, 1, "atomic")
    assert messages(referring_at(bench, 1, "atomic", client="c2"), Get)
    assert messages(referring(bench, 2), Get)


def test_nor_does_a_call_that_has_written_the_key_wait_until_others_find_it(bench):
    referring_at(bench, 1, "atomic")
    assert executed(referring_at(bench, 2, "atomic", writes={"k": LWW(1, "e2", encode(0))})) == [["c1.2.0.0"]]


@pytest.mark.parametrize(
    "session",
    [{"home": "e2"}, {"fixed": {"k": Fix({"node": 1}, "e2")}}, {"due": {"k": Due((5, "e2"), "c1.9")}}],
)
def test_nor_does_one_that_may_get_it_from_elsewhere(bench, session):
    referring_at(bench, 1, "atomic")
    assert messages(referring_at(bench, 2, "atomic", **session))


def test_a_key_that_is_known_to_be_absent_is_waited_for_at_dsrr_and_not_read_as_such(bench):
    _, get = one(bench.core.cache.read(900, ["k"], {}, 0.0), Get)
    bench.tell("node", GetReply(get.req, [None], 1, epoch=1))
    _, get = one(referring_at(bench, 1, "dsrr"), Get)
    bench.tell("node", GetReply(get.req, [Entry(0, Max(3), {"node": 2})], 2, epoch=1))
    assert bench.core.running[0].resolved == {0: Max(3)}


def test_of_calls_that_come_together_those_run_whose_references_are_held(bench):
    _, get = one(referring(bench), Get)
    bench.tell("node", GetReply(get.req, [Entry(0, Max(3))], 1, epoch=1))
    first = bench.core.running[0].header.numbered(2)
    bench.ran()
    args = [Args(encode(((None,), {})), [Ref(0, key)]) for key in ("other", "k")]
    effects = bench.tell("c1", Calls(first, [2, 3], [0, 0], args))
    assert (one(effects, Get)[1].keys, executed(effects)) == (["other"], [["c1.3.0.0"]])
    [task] = bench.core.running
    assert (task.resolved, task.hits, task.misses) == ({0: Max(3)}, 1, 0)


def test_who_waits_for_a_value_that_another_one_reads_asks_himself_if_that_one_is_cancelled(bench):
    for number in (1, 2, 3):
        referring(bench, number)
    bench.tell("c1", Cancel("c1", 2, 0))
    _, get = one(bench.tell("c1", Cancel("c1", 1, 0)), Get)
    effects = bench.tell("node", GetReply(get.req, [Entry(0, Max(3))], 1))
    assert executed(effects) == [["c1.3.0.0"]]


def test_a_cancel_holds_up_no_call_that_refers_to_a_held_causal_value_and_a_missing_key(bench):
    causal = dotted(delta("v", "causal", "c2", 7), "c2", 1, EMPTY)
    _, get = one(bench.core.cache.read(900, ["causal", "later"], {}, 0.0), Get)
    bench.tell("node", GetReply(get.req, [Entry(0, causal), None], 1, epoch=1))
    args = Args(encode(((None, None), {})), [Ref(0, "causal"), Ref(1, "later")])
    for number in (1, 2):
        bench.call(number, args=args)
    _, get = one(bench.tell("c1", Cancel("c1", 1, 0)), Get)
    assert executed(bench.tell("node", GetReply(get.req, [Entry(0, Max(3))], 1, epoch=1))) == [["c1.2.0.0"]]


def test_a_call_whose_reference_is_a_causal_value_that_is_held_has_seen_it(bench):
    causal = dotted(delta("v", "causal", "c2", 7), "c2", 1, EMPTY)
    _, get = one(referring(bench), Get)
    bench.tell("node", GetReply(get.req, [Entry(0, causal, {"node": 1})], 1, epoch=1))
    [asked] = bench.core.running
    bench.ran()
    assert executed(referring(bench, 2)) == [["c1.2.0.0"]]
    [task] = bench.core.running
    assert task.session is not None
    assert (task.session, task.met) == (asked.session, {"k": {"node": 1}})


def test_a_cancelled_call_does_not_go_on_reading(bench):
    _, get = one(referring(bench), Get)
    assert messages(bench.tell("c1", Cancel("c1", 1, 0))) == [("node", ForgetRead(get.req))]
    assert bench.core.tasks == {}
    assert bench.core.cache.outstanding == 0


def test_a_join_that_waits_tells_the_caller_what_has_run_for_it(bench):
    [timer] = [e for e in bench.trigger(1, 0, 2) if isinstance(e, SetTimer) and e.key == "joins"]
    assert [e for e in bench.trigger(2, 0, 2) if isinstance(e, SetTimer)] == []
    bench.trigger(2, 1, 2)
    bench.now = timer.due
    peer, told = one(bench.take(Timer("joins")), Running)
    assert (peer, told.number, told.node, told.waits) == ("c1", 1, 2, True)
    assert bench.take(Timer("joins")) == []


def test_it_is_asked_whether_a_task_that_waits_long_is_still_wanted(bench):
    timers = [e for e in referring(bench) if isinstance(e, SetTimer) and e.key == "wanted"]
    assert len(timers) == 1
    assert [(type(m), m.waits) for _, m in messages(bench.take(Timer("wanted")))] == [(Running, True)]
    bench.tell("c1", Cancel("c1", 1, 0))
    assert bench.take(Timer("wanted")) == []


def test_a_task_does_not_wait_for_ever_for_a_client_that_died_before_it_came(bench):
    for client in ("c1", "c2"):  # there is no connection with the second, whose end would tell
        bench.tell("e2", Trigger(Header(client, 1, 0, JOIN, ["e2", "e3", "e1"]), 0, 2, encode("v"), {}))
    for _ in range(Config().unanswered_max):
        assert len(bench.core.tasks) == 2
        bench.take(Timer("wanted"))
    assert [task.client for task in bench.core.tasks] == ["c1"]


# ---------------------------------------------------------------- cancelling and losses


def test_a_cancelled_call_that_waits_does_not_run(bench):
    bench.call(1)
    bench.call(2)
    bench.tell("c1", Cancel("c1", 2, 0))
    assert executed(bench.ran()) == []


def test_a_cancelled_call_that_runs_is_interrupted_and_gives_nothing(bench):
    bench.call(1)
    [interrupt] = bench.tell("c1", Cancel("c1", 1, 0))
    assert isinstance(interrupt, Interrupt)
    assert messages(bench.ran(failure=Failure("CallCancelled", ""))) == []


def test_a_second_cancel_does_not_cut_its_cleaning_up_short(bench):
    """A client sends one when the news that the call runs has crossed the first."""
    bench.call(1)
    bench.tell("c1", Cancel("c1", 1, 0))
    assert bench.tell("c1", Cancel("c1", 1, 0)) == []
    assert messages(bench.ran(failure=Failure("CallCancelled", ""))) == []
    assert bench.core.tasks == {}


def test_a_call_that_comes_after_its_cancellation_does_not_run(bench):
    bench.tell("c1", Cancel("c1", 1, 0))
    assert bench.call(1) == []


def test_a_client_that_is_gone_wants_nothing_any_more(bench):
    bench.trigger(1, 0, 2)
    bench.take(PeerLost("c1"))
    assert bench.core.tasks == {}
    assert bench.trigger(1, 1, 2) == []
    assert bench.core.tasks == {}


def test_the_queue_is_right_after_a_client_is_lost_that_had_most_of_it(bench):
    for number in range(40):
        for client, shift in (("c1", 0), ("c2", 0), ("c2", 100)):
            head = Header(client, shift + number, 0, SINGLE, ["e1"])
            bench.tell(client, Call(head, 0, Args(encode(((), {})))))
    bench.take(PeerLost("c2"))
    assert [task.id.client for task in bench.core.runner.queue] == ["c1"] * 39
    assert len(bench.core.runner.queue) == 39


def test_without_the_node_there_is_nothing_to_do(bench):
    assert bench.take(PeerLost("node")) == [Leave()]


# ---------------------------------------------------------------- probes


def test_a_probe_of_what_never_came_and_of_what_lives(bench):
    assert messages(bench.probe(1)) == [("c1", Unknown(1, 0, 0))]
    bench.call(1)
    assert bench.probe(1) == []


def test_a_probe_finds_out_that_a_trigger_came_and_the_call_did_not(bench):
    bench.trigger(1, 0, 2, fixed=as_bits([2]))
    head = Header("c1", 1, 0, JOIN, ["e2", "e3", "e1"], as_bits([2]))
    assert messages(bench.tell("c1", Probe(head, 2))) == [("c1", Unknown(1, 0, 2))]


def test_a_probe_of_what_ended_has_the_outcome_sent_again(bench):
    bench.call(1, CHAIN)
    peer, trigger = one(bench.ran(), Trigger)
    assert messages(bench.probe(1, 0, CHAIN)) == [(peer, msgspec.structs.replace(trigger, asked=2))]


def test_a_large_outcome_is_not_kept():
    bench = Bench(output_kept_bytes_max=100)
    bench.call(1)
    bench.ran("x" * 200)
    assert messages(bench.probe(1)) == [("c1", Gone(1, 0, 0))]


@pytest.mark.parametrize("header", [{}, {"record": True}], ids=["plain", "recorded"])
@pytest.mark.parametrize("count", [1, 3])
@pytest.mark.parametrize(
    "much",
    [
        {"stdout": "x" * 200},
        {"stderr": "x" * 200},
        {"figures": [b"x" * 200]},
        {"value": None, "failure": Failure("user", "x" * 200)},
        {"value": None, "failure": Failure("user", "", "", encode("x" * 200))},
    ],
)
def test_nor_is_one_that_has_printed_or_raised_much(much, count, header):
    """Each of hundreds of errors held the document that could not be parsed."""
    bench = Bench(output_kept_bytes_max=100)
    head = Header("c1", 1, 0, SINGLE, ["e1"], **header)
    bench.tell("c1", Calls(head, [*range(1, count + 1)], [0] * count, [Args(encode(((), {})))] * count))
    outcome = msgspec.structs.replace(Outcome(encode(1), None, 0.0, 0.0), **much)
    while running := list(bench.core.running):
        bench.take(Ran(running, [outcome] * len(running)))
    assert messages(bench.probe(count)) == [("c1", Gone(count, 0, 0))]


def test_whether_a_large_outcome_has_arrived_those_are_asked_that_it_fed():
    bench = Bench(output_kept_bytes_max=100)
    bench.call(1, CHAIN)
    bench.ran("x" * 200)
    [(peer, probe)] = messages(bench.probe(1, 0, CHAIN))
    assert (peer, probe.node, probe.source, probe.asked) == ("e2", 1, 0, 2)


def test_a_task_that_lacks_an_input_of_which_nothing_is_kept_says_so(bench):
    bench.trigger(1, 0, 2)
    head = Header("c1", 1, 0, JOIN, ["e2", "e3", "e1"])
    assert messages(bench.tell("e2", Probe(head, 2, 0, 2, source=0))) == []
    assert messages(bench.tell("e3", Probe(head, 2, 0, 2, source=1))) == [("c1", Gone(1, 0, 1))]


def test_a_task_whose_outcome_was_dropped_is_not_run_again():
    bench = Bench(outputs_kept_max=2)
    bench.call(1, CHAIN)
    for number in range(2, 7):
        bench.ran()
        bench.call(number)
    bench.ran()
    [(peer, probe)] = messages(bench.probe(1, 0, CHAIN))
    assert (peer, probe.node) == ("e2", 1)
    assert messages(bench.probe(2)) == [("c1", Gone(2, 0, 0))]
    assert messages(bench.probe(99)) == [("c1", Unknown(99, 0, 0))]


def test_a_repeated_trigger_of_a_task_whose_outcome_was_dropped_is_not_run_again():
    bench = Bench(outputs_kept_max=2)
    for number in range(1, 7):
        bench.call(number)
        bench.ran()
    head = Header("c1", 1, 0, CHAIN, ["e2", "e1"])
    assert messages(bench.tell("e2", Trigger(head, 0, 1, encode(1), {}, asked=1))) == [("c1", Gone(1, 0, 1))]
    assert executed(bench.tell("e2", Trigger(head, 0, 1, encode(1), {}))) == [["c1.1.0.1"]]


# ---------------------------------------------------------------- what user code asks for


def test_operations_on_the_store_are_answered_when_it_has_done_them(bench):
    bench.call(1)
    [task] = bench.core.running
    _, put = one(bench.take(Op(task, 5, "write", ("k", Max(1)))), Put)
    assert bench.tell("node", PutReply(put.req, 0, 1)) == [Reply(5, None)]
    _, get = one(bench.take(Op(task, 6, "read", (["k"],))), Get)
    effects = bench.tell("node", GetReply(get.req, [Entry(0, Max(1))], 1))
    assert Reply(6, [Max(1)]) in effects


@pytest.mark.parametrize("lattice", [Max(1), Counter({"e1": (1, 0)})])
@pytest.mark.parametrize(("waits", "sync"), [((), True), ((True,), True), ((False,), False)])
def test_a_put_waits_for_the_disk_as_user_code_says(bench, lattice, waits, sync):
    bench.call(1)
    [task] = bench.core.running
    _, put = one(bench.take(Op(task, 5, "write", ("k", lattice, *waits))), Put)
    assert put.sync is sync


def test_mail_goes_to_the_task_that_runs_and_is_dropped_otherwise(bench):
    bench.call(1)
    [task] = bench.core.running
    address = bench.core.mail_id(task)
    bench.tell("e2", Mail(address, "e2/x", encode("hello")))
    bench.tell("e2", Mail("e1/other", "e2/x", encode("no")))
    assert [(sender, decode(body)) for sender, body in task.take_mail()] == [("e2/x", "hello")]
    effects = bench.take(Op(task, 7, "send", ("e2/y", encode("back"))))
    peer, mail = one(effects, Mail)
    assert (peer, mail.to, mail.sender) == ("e2", "e2/y", address)
    assert effects[-1] == Reply(7, None)


def test_who_takes_mail_goes_on_from_what_its_sender_had_seen_and_passes_that_on(bench):
    bench.call(1)
    [task] = bench.core.running
    bench.tell("e2", Mail(bench.core.mail_id(task), "e2/x", encode("see"), floor={"s2": 7}))
    assert task.floor == {}
    task.take_mail()
    assert task.floor == {"s2": 7}
    _, mail = one(bench.take(Op(task, 7, "send", ("e3/y", encode("too")))), Mail)
    assert mail.floor["s2"] == 7


def test_mail_tells_of_what_its_sender_has_only_read(bench):
    bench.call(1)
    [task] = bench.core.running
    bench.core.cache.observe("k", Entry(0, None, {"s2": 7}))
    _, mail = one(bench.take(Op(task, 7, "send", ("e3/y", encode("see")))), Mail)
    assert (task.floor, mail.floor["s2"]) == ({}, 7)


def test_an_unknown_event_and_operation_are_refused(bench):
    bench.call(1)
    with pytest.raises(TypeError, match="no event"):
        bench.take("what")
    with pytest.raises(TypeError, match="no operation 'fly'"):
        bench.take(Op(bench.core.running[0], 1, "fly", ()))


def test_a_value_that_is_kept_is_the_one_that_was_sent(bench):
    bench.call(1)
    sent = one(bench.ran([1, 2]), Result)[1].value
    assert isinstance(sent, Value)
    assert one(bench.probe(1), Result)[1].value is sent


def test_an_executor_in_a_long_call_says_so_also_when_it_gave_its_queue_away(bench):
    """Else it counts as free, and what it gave away goes round among executors that all are blocked."""
    bench.call(1)
    bench.call(2)
    bench.now = 100.0
    assert [type(effect) for effect in bench.take(Timer("pressure"))] == [SetTimer, Measure]
    _, load = one(bench.take(Measured(0.0)), Load)
    assert (load.queued, load.worth, load.computing) == (1, 1, False)
    shed(bench, "e2")
    bench.now = 200.0
    assert bench.take(Timer("pressure")) == [Measure()]
    peer, occupied = one(bench.take(Measured(0.0)), Load)
    assert (peer, occupied.queued, occupied.running) == ("node", 0, load.running)
    assert occupied.running
    assert one(bench.ran(), Load)[1] == Load(0)
