"""Functions with a time limit: each has its own, which counts while it runs."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from cloudburst_runtime.client.fusing import in_one
from cloudburst_runtime.effects import SetTimer, Timer
from cloudburst_runtime.executor import limits
from cloudburst_runtime.executor.functions import has_one_chance
from cloudburst_runtime.executor.fusion import Walk
from cloudburst_runtime.executor.tasks import Execute, Gave, Interrupt, Outcome, Ran
from cloudburst_runtime.ids import TaskId
from cloudburst_runtime.messages import (
    Call,
    Cancel,
    Failure,
    FunctionSpec,
    Handover,
    Header,
    Lease,
    Overdue,
    Pin,
    Place,
    Placed,
    Result,
    Shed,
    Trigger,
)
from cloudburst_runtime.sim import workload
from cloudburst_runtime.sim.run import run
from cloudburst_runtime.values import decode, encode
from tests import client_bench as clients
from tests.executor_bench import Bench, executed, messages, one, plan

FUNCTIONS = [FunctionSpec("brief", 1, b"", timeout=2.0), FunctionSpec("briefer", 1, b"", timeout=0.5)]
ALONE, FIRST, RACE, BATCH = 11, 12, 13, 14
PLANS = [
    plan(ALONE, ["brief"]),
    plan(FIRST, ["brief", "g"], [(0, 1)]),
    plan(RACE, ["f", "g", "brief"], [(0, 2), (1, 2)], multi=["brief"]),
    plan(BATCH, ["brief", "g"], [(0, 1)], batching=True),
]


class Running(Bench):
    """User code begins as soon as it is to, and ends just before the core hears of that."""

    def take(self, event):
        if isinstance(event, Gave | Ran) and self.core.limits.timed:
            self.core.limits.end(self.core.running[0], self.now)
        effects = super().take(event)
        for tasks in [each.tasks for each in effects if isinstance(each, Execute)]:
            if (seconds := tasks[0].function.timeout) and self.core.limits.begin(tasks, seconds, self.now):
                effects += super().take(Timer(limits.TIMER))
        return effects


@pytest.fixture
def bench():
    made = Running()
    made.tell("node", Pin(FUNCTIONS, PLANS))
    return made


def due(effects):
    return [e.due for e in effects if isinstance(e, SetTimer) and e.key == limits.TIMER]


def look(bench, at):
    """The timer goes off."""
    bench.now = at
    return bench.take(Timer(limits.TIMER))


def interrupted(effects):
    return [str(e.task.id) for e in effects if isinstance(e, Interrupt)]


def test_a_step_that_takes_too_long_ends_its_call_and_is_interrupted(bench):
    assert due(bench.call(1, FIRST)) == [2000.0]
    assert not messages(look(bench, 1999.0))
    effects = look(bench, 2000.0)
    peer, result = one(effects, Result)
    assert (peer, result.failure.kind) == ("c1", "CallTimeout")
    assert result.failure.message == "'brief', a step of 'p', took longer than its timeout of 2 s"
    assert [(step.node, step.started, step.ended) for step in result.steps] == [(0, 0.0, 2000.0)]
    assert interrupted(effects) == ["c1.1.0.0"]
    assert not messages(bench.ran()), "what it gives now comes too late"
    assert executed(bench.call(2)) == [["c1.2.0.0"]]


def test_a_step_that_has_given_its_result_is_not_late(bench):
    """The time is over just before the core hears that all is."""
    bench.call(1, FIRST, ["e1", "e2"])
    [task] = bench.core.running
    outcome = Outcome(encode(1), None, 0.0, 1999.0)
    assert one(bench.take(Gave(task, outcome)), Trigger)[0] == "e2"
    assert not messages(look(bench, 2000.0))
    assert not messages(bench.take(Ran([task], [outcome])))
    assert not bench.core.tasks


def test_a_step_that_waits_for_the_store_after_it_has_run_is_not_late_but_the_next_may_be(bench):
    for number in (1, 2):
        bench.call(number, FIRST)
    assert bench.core.limits.end(bench.core.running[0], 1999.0) is None
    assert look(bench, 2000.0) == []
    assert one(bench.ran(), Trigger)[1].failure is None
    assert interrupted(look(bench, 4000.0)) == ["c1.2.0.0"]


def test_what_ends_late_has_failed_though_no_timer_went_off(bench):
    bench.call(1, ALONE)
    failure = bench.core.limits.end(bench.core.running[0], 2000.0)
    assert failure == Failure("CallTimeout", "the call of 'brief' took longer than its timeout of 2 s")


@pytest.mark.parametrize("called", [ALONE, FIRST])
def test_its_time_begins_when_it_runs_and_not_when_it_waits(bench, called):
    bench.call(1)
    bench.call(2, called)
    bench.now = 1500.0
    assert executed(bench.ran()) == [["c1.2.0.0"]]
    assert due(look(bench, 2000.0)) == [3500.0]
    assert one(look(bench, 3500.0), Result)[1].number == 2


def test_the_shortest_limit_is_looked_at_first(bench):
    bench.tell("node", Pin([], [plan(20, ["briefer", "g"], [(0, 1)])]))
    assert due(bench.call(1, FIRST)) == [2000.0]
    bench.ran()
    assert due(bench.call(2, 20)) == [500.0]
    bench.ran()
    assert due(bench.call(3, FIRST)) == []


def test_functions_without_a_limit_set_no_timer(bench):
    assert due(bench.call(1)) == []
    bench.ran()
    assert due(bench.call(2, 2)) == []


def test_nothing_is_looked_at_once_all_have_ended(bench):
    bench.call(1, FIRST)
    bench.ran()
    assert look(bench, 2000.0) == []
    assert due(bench.call(2, FIRST)) == [4000.0]


def test_a_race_goes_on_with_the_next_input(bench):
    bench.trigger(1, 0, 2, "a", RACE)
    bench.trigger(1, 1, 2, "b", RACE)
    effects = look(bench, 2000.0)
    assert interrupted(effects) == ["c1.1.0.2"]
    assert not messages(effects)
    bench.now = 2001.0
    effects = bench.ran(failure=Failure("CallCancelled", "was interrupted"))
    [run] = [effect for effect in effects if isinstance(effect, Execute)]
    assert decode(run.tasks[0].inputs[0].value) == "b"
    assert decode(one(bench.ran("fine"), Result)[1].value) == "fine"


def test_a_race_without_another_input_fails_in_time(bench):
    bench.trigger(1, 0, 2, "a", RACE)
    bench.trigger(1, 1, 2, plan=RACE, failure=Failure("user", "boom"))
    assert one(look(bench, 2000.0), Result)[1].failure.kind == "CallTimeout"


def test_what_follows_a_late_step_may_do_without_it(bench):
    bench.tell("node", Pin([], [plan(21, ["brief", "f", "h"], [(0, 2), (1, 2)], multi=["h"])]))
    bench.call(1, 21, ["e1", "e2", "e3"])
    peer, trigger = one(look(bench, 2000.0), Trigger)
    assert (peer, trigger.failure.kind) == ("e3", "CallTimeout")


def test_of_a_batch_all_are_late(bench):
    bench.call(1)
    for number in (2, 3):
        bench.call(number, BATCH)
    bench.ran()
    effects = look(bench, 2000.0)
    assert [result.number for _, result in messages(effects, Result)] == [2, 3]
    assert interrupted(effects) == ["c1.2.0.0", "c1.3.0.0"]
    late = list(bench.core.running)
    assert all(task.cancelled for task in late), "only then user code is interrupted"
    bench.take(Ran(late, [Outcome(encode(1), None, 0.0, 0.0)] * 2))
    assert not bench.core.tasks


def test_what_a_late_step_was_told_is_recorded(bench):
    for number in (1, 2, 3):
        bench.call(number, BATCH, record=True)
    bench.ran()
    results = [result for _, result in messages(look(bench, 2000.0), Result)]
    told = [result.steps[0].witness for result in results]
    assert [(each.place, each.size, each.failure.kind) for each in told] == [
        (0, 2, "CallTimeout"),
        (1, 2, "CallTimeout"),
    ]


def test_a_step_that_was_handed_over_is_looked_after_there(bench):
    bench.call(1)
    bench.call(2, FIRST)
    _, moved = one(bench.tell("node", Shed(["e2"])), Handover)
    assert look(bench, 2000.0) == []
    there = Running()
    there.tell("node", Pin(FUNCTIONS, PLANS))
    there.now = 100.0
    assert due(there.tell("e1", moved)) == [2100.0]


# ---------------------------------------------------------------- a DAG that is one task

MIDDLE = 15


def amid_a_whole():
    """Of ``f >> brief >> g``, the first has run and printed, and the second begins at 10 ms."""
    bench = Bench()
    bench.tell("node", Pin(FUNCTIONS, [plan(MIDDLE, ["f", "brief", "g"], [(0, 1), (1, 2)])]))
    bench.tell("c1", Call(Header("c1", 1, 0, -MIDDLE, ["e1"]), 0, in_one({})))
    walk = Walk(bench.core.running[0], lambda task, keys: None)
    turns = iter(walk)
    next(turns)
    walk.take(Outcome(encode(1), None, 0.0, 0.1, "first"))
    next(turns)
    bench.core.limits.begin(bench.core.running, 2.0, 10.0, walk)
    return bench, walk, turns


@pytest.mark.parametrize("has_gone_on", [False, True])
def test_a_late_function_of_a_whole_dag_fails_as_its_step_would(has_gone_on):
    bench, walk, turns = amid_a_whole()
    assert messages(look(bench, 2_009.0)) == []
    if has_gone_on:  # its own thread may, while the timer's is at work
        walk.take(Outcome(encode(2), None, 10.0, 11.0))
        next(turns)
    effects = look(bench, 2_010.0)
    _, result = one(effects, Result)
    assert result.failure.message == "'brief', a step of 'p', took longer than its timeout of 2 s"
    assert [(step.node, step.ended, step.stdout) for step in result.steps] == [
        (0, 0.1, "first"),
        (1, 2_010.0, ""),
    ]
    assert interrupted(effects) == [str(walk.whole.id)]
    walk.take(Outcome(None, bench.core.limits.end(walk.whole, 2_011.0), 10.0, 2_011.0))
    assert messages(bench.take(Ran([walk.whole], [walk.outcome()])), Result) == []
    assert bench.core.tasks == {}


def test_the_supervisor_names_that_function_and_so_does_the_client():
    bench, _, _ = amid_a_whole()
    word = bench.core.limits.timed[0].overdue()
    assert word == Overdue([TaskId("c1", 1, 0, 1)], 2.0)
    client = clients.Bench(fuse_after=0)
    place = one(client.submit(1, "p"), Place)[1]
    lease = Lease(replace(clients.PLANS["p"], fusible=True), [["e1"], ["e1"]], "locality", 1)
    assert one(client.tell("node", Placed(place.req, lease)), Call)[1].header.plan < 0
    failure = client.tell("node", word)[-1].result.failure
    assert failure.message == "'b', a step of 'p', took longer than its timeout of 2 s"


def test_such_a_dag_is_guarded_in_rows_as_that_function_is():
    assert has_one_chance(amid_a_whole()[1].whole)


# ---------------------------------------------------------------- the supervisor's word


def test_an_overdue_step_ends_its_call():
    client = clients.Bench()
    client.running(1, "p")
    others = [TaskId("c2", 1, 0, 1), TaskId("c1", 2, 0, 1), TaskId("c1", 1, 1, 1)]
    assert client.tell("node", Overdue(others, 2.0)) == []
    effects = client.tell("node", Overdue([*others, TaskId("c1", 1, 0, 1)], 2.0))
    assert effects[-1].result.failure.message == "'b', a step of 'p', took longer than its timeout of 2 s"
    assert messages(effects, Cancel)


@pytest.mark.parametrize(
    ("names", "is_told"), [("brief f g h", False), ("f g brief h", False), ("f g h brief", True)]
)
def test_it_is_not_said_of_what_a_race_may_do_without(bench, names, is_told):
    names = names.split()
    bench.tell("node", Pin([], [plan(22, names, [(0, 2), (1, 2), (2, 3)], multi=[names[2]])]))
    bench.call(1, 22, ["e1"] * 4)
    while not bench.core.limits.timed:
        bench.ran()
    assert bool(bench.core.limits.timed[0].overdue().tasks) == is_told


# ---------------------------------------------------------------- under faults

LIMITS = {"slow": 0.255, "join": 0.0003, "pick": 0.0002}
"""In seconds: in the simulator, each of these functions is sometimes late."""


def _is_explained(violation):
    """A call may end because a step was late; a race that is late with its good input, because of the bad.

    And an input that a race was done with is taken again if the race was handed over and that was lost.
    """
    ended = violation.startswith("ends: ") and ("'CallTimeout'" in violation or " call upset " in violation)
    return ended or violation.startswith("once: ")


def test_under_faults_a_late_step_costs_its_call_and_nothing_else(monkeypatch):
    made = workload.FunctionSpec
    monkeypatch.setattr(
        workload,
        "FunctionSpec",
        lambda name, *rest, **more: made(name, *rest, **more | {"timeout": LIMITS.get(name)}),
    )
    late = 0
    for seed in range(16):
        report = run(seed)
        late += sum(", a step of " in str(event.value) for event in report.world.history.events)
        assert [each for each in report.violations if not _is_explained(each)] == []
    assert late > 20
