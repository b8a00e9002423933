"""What travels together: calls of one client, results, inputs of one task. By events, effects and laws."""

from itertools import pairwise

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from cloudburst_runtime.client.calls import (
    CancelCall,
    SendNow,
    Submit,
    SubmitAll,
)
from cloudburst_runtime.client.dispatch import REMINDER_MS
from cloudburst_runtime.client.gathering import TOGETHER_BYTES_MAX
from cloudburst_runtime.effects import PeerLost, Received, Send, SetTimer, Timer
from cloudburst_runtime.executor.departures import OUTCOME_BYTES_MAX
from cloudburst_runtime.executor.rows import Row
from cloudburst_runtime.executor.runner import REMINDER_MS as ROW_MS
from cloudburst_runtime.executor.runner import TIMER
from cloudburst_runtime.executor.tasks import Execute, Interrupt, Ran, TakeBack
from cloudburst_runtime.messages import (
    Args,
    Call,
    Calls,
    Cancel,
    ExecutorLost,
    Failure,
    Header,
    Lease,
    Placed,
    Probe,
    Result,
    Shed,
    Trigger,
    Triggers,
)
from cloudburst_runtime.trails import steps_of
from cloudburst_runtime.values import decode, encode
from cloudburst_runtime.wire import pack, unpack
from tests.together_bench import (
    JOIN,
    PLANS,
    RACE,
    Client,
    Executor,
    F,
    G,
    numbers,
    own,
    resolved,
    sent,
    shapes,
)


@pytest.fixture
def client():
    return Client()


@pytest.fixture
def executor():
    return Executor().settled()


# ---------------------------------------------------------------- a client's calls at once


def test_calls_that_are_submitted_at_once_go_to_each_executor_in_one_message():
    client = Client(places=("e1", "e2"))
    effects = client.take(SubmitAll([own(number) for number in range(1, 6)]))
    assert shapes(effects) == [("e1", "Calls", [1, 3, 5]), ("e2", "Calls", [2, 4])]
    (_, calls), _ = sent(effects)
    assert [decode(args.value) for args in calls.args] == [((1,), {}), ((3,), {}), ((5,), {})]


def test_a_message_has_a_size_and_large_arguments_go_alone(client):
    large = b"x" * (TOGETHER_BYTES_MAX // 3)
    effects = client.take(SubmitAll([own(1), own(2, b"y" * 100_000), *(own(n, large) for n in range(3, 8))]))
    assert shapes(effects) == [
        ("e1", "Call", [1]),
        ("e1", "Call", [2]),
        ("e1", "Calls", [3, 4]),
        ("e1", "Calls", [5, 6]),
        ("e1", "Call", [7]),
    ]


def test_without_a_lease_they_wait_for_one(client):
    client.core.leases.held.clear()
    effects = client.take(SubmitAll([own(1), own(2)]))
    assert [type(message).__name__ for _, message in sent(effects)] == ["Place"]


def test_of_a_lost_executor_each_unfinished_call_is_made_again_elsewhere():
    client = Client(places=("e1", "e2"))
    client.take(SubmitAll([own(number) for number in range(1, 7)]))
    client.result(1)
    client.core.leases.accept(("function", "f", None, ()), Lease(PLANS[F], [["e2"]], "locality", 2))
    again = client.take(Received("node", ExecutorLost("e1", "it crashed")))
    assert [(peer, m.header.number, m.header.attempt) for peer, m in sent(again, Call)] == [
        ("e2", 3, 1),
        ("e2", 5, 1),
    ]


def test_those_that_have_waited_for_a_lease_leave_together():
    client = Client()
    client.core.leases.held.clear()
    [(_, place)] = sent(client.submit(*range(1, 21)))
    lease = Lease(PLANS[F], [["e1"]], "locality", 5)
    effects = client.take(Received("node", Placed(place.req, lease))) + client.take(SendNow())
    assert [len(numbers(m)) if isinstance(m, Calls) else 1 for _, m in sent(effects)] == [1] * 8 + [12]


def test_a_lost_message_is_made_good_call_by_call(client):
    client.take(SubmitAll([own(1), own(2)]))
    client.now += 5_000.0
    probes = sent(client.take(Timer("tick")), Probe)
    assert [probe.header.number for _, probe in probes] == [1, 2]


# ---------------------------------------------------------------- a client's calls one after the other


def test_the_first_calls_leave_at_once_and_those_behind_them_together(client):
    assert len(sent(client.submit(*range(1, 9)), Call)) == 8
    effects = client.submit(9, 10, 11)
    assert sent(effects) == []
    assert [e for e in effects if isinstance(e, SetTimer)] == [SetTimer("together", client.now + REMINDER_MS)]
    assert shapes(client.take(SendNow())) == [("e1", "Calls", [9, 10, 11])]
    assert client.take(SendNow()) == []


def test_they_leave_by_themselves_when_they_are_many_or_time_has_passed(client):
    client.submit(*range(1, 9))
    client.submit(9, 10)
    assert shapes(client.take(Timer("together"))) == [("e1", "Calls", [9, 10])]
    client.submit(11)
    client.now += client.core.config.together_ms
    assert shapes(client.submit(12)) == [("e1", "Calls", [11, 12])]
    assert shapes(client.submit(*range(13, 13 + 32))) == [("e1", "Calls", list(range(13, 13 + 32)))]


def test_what_has_options_leaves_at_once_and_after_what_waits(client):
    client.submit(*range(1, 10))
    call = own(10)
    call.watched, call.plain = True, False
    assert shapes(client.take(Submit(call))) == [("e1", "Call", [9]), ("e1", "Call", [10])]


def test_only_calls_with_one_session_and_one_plan_share_a_header(client):
    client.submit(*range(1, 10))
    client.result(1, floor={"node": 5})
    client.submit(10, 11)
    client.submit(12, target="g")
    effects = client.take(SendNow())
    assert shapes(effects) == [("e1", "Call", [9]), ("e1", "Calls", [10, 11]), ("e1", "Call", [12])]
    assert [message.header.floor for _, message in sent(effects)] == [{}, {"node": 5}, {"node": 5}]


def test_a_call_that_is_cancelled_while_it_waits_is_not_run(client):
    client.submit(*range(1, 11))
    effects = client.take(CancelCall(9)) + client.take(SendNow())
    executor = Executor()
    for _, message in sent(effects):
        executor.tell(message)
    assert [task.id.number for task in executor.core.tasks.values()] == [10]


# ---------------------------------------------------------------- an executor's rows


def test_calls_run_in_rows_once_several_short_runs_make_it_likely_that_the_next_are_short():
    executor = Executor()
    executor.calls(*range(1, 12))
    at_once = [shapes(executor.ran()) for _ in range(8)]
    assert at_once == [[("c1", "Result", [number])] for number in range(1, 9)]
    assert executor.row() == [9, 10, 11]
    assert shapes(executor.ran()) == [("c1", "Returns", [9, 10, 11])]


@pytest.mark.parametrize(("count", "length"), [(3, 1), (4, 4)])
def test_a_few_calls_are_no_row(count, length):
    assert len(Executor(row_queued_min=4).settled(count).row()) == length


def test_a_row_is_as_long_as_its_results_may_wait():
    executor = Executor()
    executor.calls(*range(1, 60))
    for _ in range(8):
        executor.ran(0.05)
    assert len(executor.row()) == 20  # of the 1 ms that they may wait
    executor = Executor(row_max=4).settled()
    assert len(executor.row()) == 4
    assert len(Executor(row_max=1).settled().row()) == 1


def test_only_calls_without_more_ado_that_are_known_to_be_short_make_a_row():
    executor = Executor()
    executor.calls(*range(1, 12))
    executor.calls(12, plan=G)
    executor.tell(Call(Header("c1", 13, 0, F, ["e1"], watched=True), 0, Args(encode(((13,), {})))))
    executor.calls(14)
    for _ in range(8):
        executor.ran()
    rows = []
    while executor.core.running:
        rows.append(executor.row())
        executor.ran()
    assert rows == [[9, 10, 11], [12], [13], [14]]


def test_after_a_long_run_calls_run_one_by_one_again(executor):
    executor.ran(500.0)
    assert len(executor.row()) == 1


def test_a_row_that_takes_long_ends_with_the_call_that_runs():
    executor = Executor().settled(20)
    row = Row(executor.core.running)
    running = iter(row)
    for _ in range(2):
        row.done((next(running), executor.outcome()))
    slow = next(running)
    again = SetTimer(TIMER, executor.now + ROW_MS)
    assert executor.take(Timer(TIMER)) == [again, TakeBack()]
    executor.now += 2.0
    effects = executor.take(row.take_back())
    assert shapes(effects) == [("c1", "Returns", [9, 10])]
    assert (executor.row(), executor.queue()[:2]) == ([11], [12, 13])
    assert executor.take(Timer(TIMER)) == []
    assert next(running, None) is None
    row.done((slow, executor.outcome()))
    assert shapes(executor.take(row.ran())) == [("c1", "Result", [11])]
    assert row.ran() is None
    assert executor.row() == [12]


def test_a_row_that_is_taken_back_before_it_began_begins_anew(executor):
    row = executor.row()
    effects = executor.take(Row(executor.core.running).take_back())
    assert [type(effect) for effect in effects][-1] is Execute
    assert executor.row() == row


def test_a_row_is_as_long_as_the_last_calls_were_short():
    executor = Executor(chunk_ms=0.0)
    executor.calls(*range(1, 2_000))
    for _ in range(20):
        executor.ran(0.001)
    assert len(executor.row()) == executor.core.config.row_max
    for _ in range(30):
        executor.ran(0.06)
    assert len(executor.row()) == 16


def test_a_row_that_ends_while_it_is_taken_back_is_reported_once(executor):
    row = Row(executor.core.running)
    for task in row:
        row.done((task, executor.outcome()))
    effects = executor.take(row.take_back())
    assert [type(effect) for effect in effects] == [Send, SetTimer, Execute]
    assert row.ran() is None


def test_a_large_result_goes_by_itself_and_in_its_place():
    executor = Executor().settled(3)
    large = executor.outcome(encode(b"x" * (OUTCOME_BYTES_MAX + 1)))
    outcomes = [executor.outcome(), large, executor.outcome()]
    effects = executor.take(Ran(list(executor.core.running), outcomes))
    assert shapes(effects) == [("c1", "Results", [9]), ("c1", "Result", [10]), ("c1", "Results", [11])]


def test_a_failure_keeps_its_place_among_the_results():
    executor = Executor().settled(3)
    outcomes = [executor.outcome(), executor.outcome(failure=Failure("user", "no")), executor.outcome()]
    [(_, results)] = sent(executor.take(Ran(list(executor.core.running), outcomes)))
    failed = [(result.number, result.failure is not None) for result in results.results]
    assert failed == [(9, False), (10, True), (11, False)]


def test_one_of_a_row_that_is_cancelled_has_no_result_and_the_others_have():
    executor = Executor(row_max=4).settled()
    assert executor.tell(Cancel("c1", 20, 0)) == []
    [interrupt] = executor.tell(Cancel("c1", 10, 0))
    assert isinstance(interrupt, Interrupt)
    assert shapes(executor.ran()) == [("c1", "Results", [9, 11, 12])]
    assert executor.row() == [13, 14, 15, 16]
    [interrupt] = executor.tell(Cancel("c1", 15, 0))
    row = Row(executor.core.running)
    next(iter(row))
    executor.take(row.take_back())
    assert executor.row() == [13]
    assert executor.queue()[:3] == [14, 16, 17]


def test_a_repetition_runs_nothing_twice_and_a_probe_is_answered():
    executor = Executor(row_max=4).settled()
    assert executor.calls(9, 10, 11) == []
    assert executor.tell(Probe(Header("c1", 9, 0, F, ["e1"]), 0)) == []
    executor.ran()
    assert shapes(executor.tell(Probe(Header("c1", 9, 0, F, ["e1"]), 0))) == [("c1", "Result", [9])]
    assert [task.id.number for task in executor.core.tasks.values()] == list(range(13, 109))


def test_of_several_clients_each_gets_its_own_and_one_that_is_gone_none():
    executor = Executor(together_after=0)
    executor.calls(1, 2)
    executor.calls(1, 2, client="c2")
    executor.calls(1, 2, client="c3")
    executor.ran()
    assert len(executor.row()) == 5
    executor.take(PeerLost("c2"))
    assert shapes(executor.ran()) == [("c1", "Results", [2]), ("c3", "Results", [1, 2])]


def test_tasks_behind_can_still_be_given_away():
    executor = Executor(row_max=4).settled()
    effects = executor.tell(Shed(["e2", "e2"]), "node")
    assert [m.header.number for _, m in sent(effects) if type(m).__name__ == "Handover"] == [13, 14]


# ---------------------------------------------------------------- inputs of one task


def test_inputs_of_one_task_go_in_one_message_with_the_last_of_them():
    executor = Executor()
    executor.join()
    assert [shapes_of_triggers(executor.ran(value=v)) for v in "xyz"] == [[], [], [("e2", [0, 1, 2])]]


def shapes_of_triggers(effects):
    found = []
    for peer, message in sent(effects):
        if isinstance(message, Triggers):
            found.append((peer, [each.source for each in message.inputs]))
        elif isinstance(message, Trigger):
            found.append((peer, [message.source]))
    return found


def test_the_executor_of_the_task_takes_them_as_if_each_had_come_alone():
    executor, sink = Executor(), Executor("e2")
    executor.join()
    for value in "xyz":
        effects = executor.ran(value=value)
    for _, message in sent(effects):
        effects = sink.tell(unpack(pack(message)), "e1")
    [task] = sink.core.running
    assert [decode(trigger.value) for trigger in task.inputs] == ["x", "y", "z"]
    assert [step.node for step in steps_of(task.inputs[1].trail)] == [1]


@pytest.mark.parametrize("large", [True, False])
def test_an_input_that_can_be_used_or_is_large_goes_at_once(large):
    executor = Executor()
    executor.join(JOIN if large else RACE)
    value = encode(b"x" * (OUTCOME_BYTES_MAX + 1)) if large else "v"
    assert shapes_of_triggers(executor.ran(value=value)) == [("e2", [0])]


def test_inputs_leave_when_the_one_that_they_wait_for_is_cancelled_or_fails_or_another_call_is_next():
    executor = Executor()
    executor.join()
    executor.ran()
    executor.tell(Cancel("c1", 1, 0))
    assert shapes_of_triggers(executor.ran(failure=Failure("CallCancelled", ""))) == [("e2", [0])]
    executor = Executor()
    executor.join()
    executor.ran()
    failed = executor.ran(failure=Failure("user", "no"))
    assert [type(message) for _, message in sent(failed)] == [Trigger, Result]
    executor = Executor()
    executor.join(nodes=(0,))
    executor.calls(7)
    assert shapes_of_triggers(executor.ran()) == [("e2", [0])]


# ---------------------------------------------------------------- laws


class World:
    """A client and two executors, whose messages arrive in order and cross the codec."""

    def __init__(self, **config):
        self.client = Client(("e1", "e2"), **config)
        self.executors = {name: Executor(name, **config) for name in ("e1", "e2")}
        self.on_the_way = []
        self.outcomes = {}
        self.runs = []

    def client_does(self, event):
        for effect in self.client.take(event):
            if isinstance(effect, Send):
                self.on_the_way.append(("c1", effect.peer, pack(effect.message)))
            for result in resolved([effect]):
                assert result.number not in self.outcomes
                self.outcomes[result.number] = result.failure.kind if result.failure else decode(result.value)

    def executor_does(self, name, effects):
        for effect in effects:
            if isinstance(effect, Send) and effect.peer != "node":
                self.on_the_way.append((name, effect.peer, pack(effect.message)))

    def deliver(self):
        source, target, data = self.on_the_way.pop(0)
        if target == "c1":
            self.client_does(Received(source, unpack(data)))
        else:
            self.executor_does(target, self.executors[target].tell(unpack(data), source))

    def run(self, name, run_ms, slow=None):
        """Run what is to run; of a row only so many, and one more, if it is ``slow``."""
        executor = self.executors[name]
        row = Row(executor.core.running)
        for place, task in enumerate(row):
            if place == slow:
                self.executor_does(name, executor.take(row.take_back()))
            self.runs.append(task.id)
            (argument,), _ = decode(task.args.value)
            failure = Failure("user", "odd") if isinstance(argument, int) and argument % 5 == 4 else None
            row.done((task, executor.outcome([task.id.number, argument], failure, run_ms)))
        ran = row.ran()
        if ran is not None:
            self.executor_does(name, executor.take(ran))

    def finish(self):
        self.client_does(SendNow())
        while self.on_the_way or any(each.core.running for each in self.executors.values()):
            if self.on_the_way:
                self.deliver()
            for name in self.executors:
                self.run(name, 0.01)


arguments = st.one_of(st.integers(0, 30), st.binary(max_size=50), st.just(b"x" * 5_000))
steps = st.lists(
    st.one_of(
        st.tuples(st.just("one"), arguments),
        st.tuples(st.just("all"), st.lists(arguments, min_size=1, max_size=12)),
        st.tuples(st.sampled_from(["deliver", "now"]), st.none()),
        st.tuples(st.just("run"), st.tuples(st.sampled_from([0.01, 0.2]), st.integers(0, 5))),
        st.tuples(st.just("cancel"), st.integers(1, 30)),
    ),
    max_size=40,
)


@settings(max_examples=60)
@given(steps, st.sampled_from([0, 1, 3]), st.sampled_from([0.0, 0.3, 50.0]))
def test_whatever_travels_together_each_call_runs_once_and_has_the_outcome_that_it_would_have_alone(
    steps, after, span
):
    world = World(together_after=after, together_ms=span, row_ms=span, short_run_ms=0.1)
    asked, cancelled = {}, set()
    for kind, what in steps:
        if kind in ("one", "all"):
            rows = [what] if kind == "one" else what
            calls = [own(len(asked) + 1 + place, argument) for place, argument in enumerate(rows)]
            asked.update(zip((call.number for call in calls), rows, strict=True))
            world.client_does(Submit(calls[0]) if kind == "one" else SubmitAll(calls))
        elif kind == "deliver" and world.on_the_way:
            world.deliver()
        elif kind == "run":
            for name in world.executors:
                world.run(name, *what)
        elif kind == "now":
            world.client_does(SendNow())
        elif kind == "cancel" and what in asked and what not in world.outcomes:
            cancelled.add(what)
            world.client_does(CancelCall(what))
    world.finish()
    assert len(set(world.runs)) == len(world.runs)
    assert set(world.outcomes) == set(asked)
    for number, argument in asked.items():
        fails = isinstance(argument, int) and argument % 5 == 4
        alone = "user" if fails else [number, argument]
        assert world.outcomes[number] == ("CallCancelled" if number in cancelled else alone)


def test_the_call_of_another_client_does_not_wait_for_all_that_came_before(executor):
    executor.calls(5000, plan=G, client="c2")
    executor.ran()
    assert executor.row() == [5000]


def test_short_calls_have_as_much_time_as_the_long_call_of_another_client_before_them():
    executor, numbers = Executor(), iter(range(5000, 6000))
    executor.calls(next(numbers), plan=G, client="c2")
    executor.calls(*range(1, 101))
    for _ in range(3):  # one at a time, as by the worker of a web server
        executor.ran(50.0)
        executor.calls(next(numbers), plan=G, client="c2")
        began = executor.now
        while executor.row()[0] < 5000:
            executor.ran(2.0)
        assert 45 <= executor.now - began <= 50


def test_clients_whose_calls_take_about_as_long_run_one_each():
    executor, clients = Executor(), []
    executor.calls(*range(1, 9))
    executor.calls(*range(1, 9), plan=G, client="c2")
    executor.ran(10.0)
    for run_ms in [9.0, 11.0] * 4:
        clients.append(executor.core.running[0].id.client)
        executor.ran(run_ms)
    assert all(one != other for one, other in pairwise(clients[1:]))
