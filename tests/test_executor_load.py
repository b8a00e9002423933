"""What an executor tells the node of its load, by events and effects."""

import pytest

from cloudburst_runtime.effects import Send, SetTimer, Timer
from cloudburst_runtime.executor.load import AHEAD_MAX
from cloudburst_runtime.executor.tasks import (
    BeginMeasure,
    Leave,
    Measure,
    Measured,
    Outcome,
    Ran,
    StillRunning,
)
from cloudburst_runtime.messages import (
    DagNode,
    Doing,
    FunctionSpec,
    Handover,
    Idle,
    Load,
    Pin,
    Plan,
    Retire,
    Shed,
)
from cloudburst_runtime.values import encode
from tests.executor_bench import (
    BATCH,
    CHAIN,
    JOIN,
    SINGLE,
    Bench,
    messages,
    one,
    referring,
)
from tests.test_many_waiting import costs_the_same


@pytest.fixture
def bench():
    return Bench()


# ---------------------------------------------------------------- what waits, and behind what


def test_what_a_function_waits_for_is_told_and_handed_over_from_behind_ever_so_many_that_are_to_stay(bench):
    bench.core.validate = lambda: None  # it would go through all tasks for each
    for number in range(1, AHEAD_MAX + 10):
        bench.call(number)
    bench.call(9_999, plan=JOIN, schedule=("e2", "e1", "e3"), node=1)
    load = one(bench.take(Measured(0.0, calling=True, called=("g",))), Load)[1]
    assert (load.functions, load.called) == (["f", "g"], ["g"])
    assert load.counts == [AHEAD_MAX + 8, 1]
    load = one(bench.take(Measured(0.0, calling=True, called=("f",))), Load)[1]
    assert load.functions == ["f"]  # that is among the next: it need not go through all
    handed = messages(bench.tell("node", Shed(["e4", "e5"], but=["f"])), Handover)
    assert [message.header.number for _, message in handed] == [9_999]


@pytest.mark.parametrize(("batch_ms", "is_worth_help"), [(0.5, False), (5.0, True)])
def test_a_batch_is_quick_or_slow_as_a_whole(bench, batch_ms, is_worth_help):
    bench.core.validate = lambda: None
    for number in range(1, 5_000):
        bench.call(number, BATCH)
    while bench.now < 100:
        batch, bench.now = bench.core.running, bench.now + batch_ms
        bench.take(Ran(batch, [Outcome(encode(1), None, bench.now - batch_ms, bench.now)] * len(batch)))
    assert (Measure() in bench.take(Timer("pressure"))) == is_worth_help


def test_a_function_is_served_until_it_has_waited_for_long_and_has_not_run_lately(bench):
    def served_after(ms):
        bench.now += ms
        return one(bench.take(Measured(1.0)), Load)[1].served

    def call_g(number):
        bench.call(number, plan=JOIN, schedule=("e2", "e1", "e3"), node=1)

    bench.call(1)
    call_g(2)
    bench.call(3)
    call_g(4)
    assert served_after(50) == ["g", "f"]
    assert served_after(50) == []
    bench.ran()
    bench.ran()
    assert served_after(500) == ["g"]
    assert served_after(500) == [], "it is behind a long run now"


def test_a_function_that_long_asks_for_something_may_do_nothing_else(bench):
    def asking(**seen):
        return one(bench.take(Measured(1.0, **seen)), Load)[1].asking

    bench.call(1)
    bench.call(2)
    bench.call(3)
    assert not asking(looking=True)
    bench.now += 1_000
    assert asking(looking=True)
    assert asking(calling=True)
    assert not asking()
    assert not asking(looking=True)
    bench.now += 1_000
    bench.ran()
    assert not asking(looking=True), "it may have read what it needs, and compute with that"


@pytest.mark.parametrize(
    ("polls", "keys", "computes"), [(500.0, 3, False), (1.0, 3, True), (500.0, 1_000, True)]
)
def test_one_that_long_does_nothing_but_ask_for_a_few_keys_is_blocked(bench, polls, keys, computes):
    def computing():
        return one(bench.take(Measured(1.0, looking=True, polls=polls)), Load)[1].computing

    for number in (1, 2, 3):
        bench.call(number)
    bench.core.running[0].met = {f"k{key}": {} for key in range(keys)}
    assert computing()
    bench.now += 1_000
    assert computing() == computes
    bench.ran()
    assert computing(), "of the next call that is not known yet"


@pytest.mark.parametrize(("keys", "computes"), [(3, False), (1_000, True)])
def test_so_it_is_with_the_keys_that_it_reads_by_a_client(bench, keys, computes):
    bench.call(1)
    bench.call(2)
    measured = Measured(1.0, looking=True, polls=500.0, keys=keys)
    bench.take(measured)
    bench.now += 1_000
    assert one(bench.take(measured), Load)[1].computing == computes


@pytest.mark.parametrize(("places", "computes"), [(128, False), (127, True), (0, True)])
def test_one_that_takes_much_memory_gets_no_such_benefit_of_the_doubt(places, computes):
    bench = Bench(executors_max=32)
    bench.call(1)
    bench.call(2)
    measured = Measured(1.0, looking=True, polls=500.0, places=places)
    bench.take(measured)
    bench.now += 1_000
    load = one(bench.take(measured), Load)[1]
    assert (load.computing, load.asking, load.places) == (computes, True, None)


@pytest.mark.parametrize(
    ("seen", "computing"),
    [({}, False), ({"loading": True}, True), ({"loading": True, "calling": True}, False)],
)
def test_who_loads_a_model_is_not_blocked(bench, seen, computing):
    """Else executors come up to the maximum, and each loads it once more; but it may wait for other calls."""
    bench.call(1)
    bench.call(2)
    bench.now = 100.0
    bench.take(Timer("pressure"))
    assert one(bench.take(Measured(0.0, **seen)), Load)[1].computing is computing


def test_what_takes_long_to_load_waits_where_it_is_done_sooner(bench):
    bench.call(1)
    bench.call(2)
    bench.now = 1_050.0
    outcome = Outcome(encode("v"), None, 1_000.0, 1_050.0, load_ms=1_000.0)
    bench.take(Ran(list(bench.core.running), [outcome]))
    bench.call(3)
    bench.now = 1_200.0
    bench.take(Timer("pressure"))
    assert messages(bench.take(Measured(1.0)), Load) == []
    assert messages(bench.take(Measured(1.0, calling=True)), Load), "it may wait for what waits here"
    bench.now = 2_100.0
    assert messages(bench.take(Measured(1.0)), Load), "another one would have loaded it by now"


def behind_a_model(bench, first_ms, waiting=(CHAIN,), model_ms=50.0):
    """Calls wait while ``g`` runs, which was slow to load and is fed by ``f``."""

    def end(run_ms, load_ms=0.0):
        bench.now += load_ms + run_ms
        outcome = Outcome(encode("v"), None, bench.now - run_ms, bench.now, load_ms=load_ms)
        bench.take(Ran(list(bench.core.running), [outcome]))

    bench.call(1, CHAIN, ("e1", "e1"))
    end(first_ms)
    end(model_ms, load_ms=1_000.0)
    bench.call(2, CHAIN, ("e1", "e1"))
    end(first_ms)
    for number, each in enumerate(waiting, 3):
        bench.call(number, each, ("e1", "e1"))
    bench.now += 150.0
    bench.take(Timer("pressure"))


@pytest.mark.parametrize(("first_ms", "model_ms"), [(0.01, 50.0), (40.0, 50.0), (0.5, 0.1)])
def test_so_do_the_lesser_steps_of_its_dag(bench, first_ms, model_ms):
    behind_a_model(bench, first_ms, model_ms=model_ms)
    assert messages(bench.take(Measured(1.0)), Load) == []
    bench.now += 1_000.0
    assert one(bench.take(Measured(1.0)), Load)[1].load_ms == 1_000.0


@pytest.mark.parametrize(("first_ms", "waiting"), [(60.0, [CHAIN]), (0.01, [CHAIN, SINGLE])])
def test_but_not_a_step_that_runs_longer_nor_another_call(bench, first_ms, waiting):
    behind_a_model(bench, first_ms, waiting)
    assert one(bench.take(Measured(1.0)), Load)[1].load_ms == 0.0


def test_the_node_is_told_what_another_executor_would_take(bench):
    """Of time, and of memory, if all that waits is like what runs and waits for no other function."""
    bench.call(1)
    bench.call(2)
    bench.call(3)
    bench.take(Ran(list(bench.core.running), [Outcome(encode("v"), None, 0.0, 0.0, load_ms=1_000.0)]))
    bench.now = 3_000.0
    bench.take(Timer("pressure"))
    load = one(bench.take(Measured(0.0, places=3)), Load)[1]
    assert (load.load_ms, load.places) == (1_000.0, 3)
    assert one(bench.take(Measured(0.0, calling=True, places=3)), Load)[1].places is None


def test_so_it_is_while_that_runs_for_long_and_nothing_waits_any_more(bench):
    bench.call(1)
    bench.call(2)
    bench.now = 3_000.0
    bench.take(Timer("pressure"))
    bench.take(Measured(0.0, load_ms=1_000.0))
    bench.tell("node", Shed(["e2"], granted=["f"]))
    load = one(bench.take(Measured(0.0)), Load)[1]
    assert (load.queued, load.running, load.load_ms) == (0, "f", 1_000.0)


def test_that_it_took_long_to_load_is_known_before_the_first_run_has_ended(bench):
    """It may wait for minutes, and until then other executors would come up to the maximum."""
    bench.call(1)
    bench.call(2)
    bench.now = 3_000.0
    bench.take(Timer("pressure"))
    assert one(bench.take(Measured(0.0, load_ms=1_000.0)), Load)[1].load_ms == 1_000.0


def test_its_next_version_may_not_take_long_to_load(bench):
    bench.call(1)
    bench.take(Ran(list(bench.core.running), [Outcome(encode("v"), None, 0.0, 0.0, load_ms=1_000.0)]))
    bench.tell("node", Pin([FunctionSpec("f", 2, b"")], [Plan(9, "f", [DagNode("f")], [2], [])]))
    bench.call(2, plan=9)
    bench.call(3, plan=9)
    bench.now = 200.0
    bench.take(Timer("pressure"))
    assert messages(bench.take(Measured(1.0)), Load)


def test_what_an_executor_uses_is_measured_from_when_tasks_wait(bench):
    """Else one that was at rest before counts as blocked, and calls that compute bring many more."""
    bench.call(1)
    timers = {effect.key: effect.due for effect in bench.call(2) if isinstance(effect, SetTimer)}
    assert bench.now < timers["measure"] < timers["pressure"]
    bench.now = 5_000.0  # user code has held it up
    begin, again = bench.take(Timer("measure"))
    assert isinstance(begin, BeginMeasure)
    assert again == SetTimer("pressure", 5_050.0)


def test_a_measurement_that_took_long_is_not_followed_by_one_of_a_moment(bench):
    """Within some milliseconds one that computes may have had no processor, and would count as blocked."""
    bench.call(1)
    bench.call(2)
    bench.now = 100.0
    assert SetTimer("pressure", 200.0) in bench.take(Timer("pressure"))
    bench.now = 195.0
    assert SetTimer("pressure", 295.0) in bench.take(Measured(1.0))


def test_the_node_is_told_once_of_a_long_call_and_once_of_its_end(bench):
    bench.call(1)
    told = one(bench.take(StillRunning("a", "")), Doing)
    assert told == ("node", Doing(bench.core.running[0].function.name))
    assert not [e for e in bench.take(StillRunning("ab", "")) if isinstance(e.message, Doing)]
    assert one(bench.ran(), Doing)[1] == Doing("")
    bench.call(2)
    assert not [e for e in bench.ran() if isinstance(getattr(e, "message", None), Doing)]


# ---------------------------------------------------------------- coming to rest


def test_idleness_is_reported_again_after_twice_as_long():
    bench = Bench(executor_idle_ms=100.0)
    bench.now = 100.0
    assert bench.take(Timer("idle")) == [Send("node", Idle()), SetTimer("idle", 200.0)]
    bench.now = 200.0
    assert bench.take(Timer("idle")) == [Send("node", Idle()), SetTimer("idle", 400.0)]
    bench.call(1)
    assert SetTimer("idle", 300.0) in bench.ran()


def test_an_executor_is_not_idle_while_a_peer_has_yet_to_take_its_messages():
    bench = Bench(executor_idle_ms=100.0)
    bench.core.load.has_unsent = lambda: bench.now < 150.0
    bench.now = 100.0
    assert bench.take(Timer("idle")) == [SetTimer("idle", 200.0)]
    bench.now = 200.0
    assert Send("node", Idle()) in bench.take(Timer("idle"))


def test_an_executor_with_a_waiting_task_is_not_idle_and_looks_again():
    bench = Bench(executor_idle_ms=100.0)
    referring(bench)
    bench.now = 100.0
    assert bench.take(Timer("idle")) == [SetTimer("idle", 200.0)]


def test_a_retired_executor_leaves_when_it_has_nothing_left_to_do(bench):
    bench.call(1)
    assert bench.tell("node", Retire()) == []
    assert bench.ran()[-1] == Leave()
    assert Bench().tell("node", Retire()) == [Leave()]


def test_a_report_takes_no_more_bytecodes_for_a_long_queue_of_one_function_than_for_a_short_one():
    def report(count):
        bench = Bench()
        bench.core.validate = lambda: None
        for number in range(1, count):
            bench.call(number)
        bench.now += 200
        bench.take(Ran(bench.core.running, [Outcome(encode(1), None, 0.0, bench.now)]))
        return lambda: one(bench.take(Measured(1.0)), Load)

    assert costs_the_same(report)


def test_whether_a_helper_can_be_reached_is_asked_once_for_all_its_tasks(bench):
    asked = []
    bench.core.handing._can_reach = lambda peer: asked.append(peer) or True
    for number in range(1, 20):
        bench.call(number)
    assert messages(bench.tell("node", Shed(["e2", "e3"] * 4)), Handover)
    assert sorted(asked) == ["e2", "e3"]
