"""What pressure moves and how many executors it asks for: of batches, and of a great many quick calls."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudburst_runtime.effects import Hand, SetTimer, Timer
from cloudburst_runtime.executor.load import MANY, PRESSURE_TIMER
from cloudburst_runtime.executor.outgoing import sending
from cloudburst_runtime.executor.tasks import Measure, Measured
from cloudburst_runtime.messages import (
    Backlog,
    Free,
    Handover,
    Handovers,
    Header,
    Load,
    Moved,
    Shed,
    Steal,
    Trigger,
)
from tests.executor_bench import BATCH, JOIN, SHARED, SINGLE, Bench, executed, messages, one, shed
from tests.scheduling import World, fn, receivers


def behind_another(plans, **config):
    """Calls of these plans wait behind a long one of another function."""
    bench = Bench(**{"executors_min": 1, "executors_max": 1, **config})
    bench.call(0, JOIN, node=1)
    for number, plan in enumerate(plans, 1):
        bench.call(number, plan)
    return bench


def report(bench):
    bench.now += 100
    bench.take(Timer(PRESSURE_TIMER))
    return one(bench.take(Measured(0.0)), Load)[1]


@pytest.mark.parametrize(("share", "waits"), [(0.0, True), (1.0, False)])
def test_who_has_given_all_away_says_whether_its_function_waits_for_calls(share, waits):
    bench = behind_another([SINGLE])
    running = report(bench).running
    shed(bench, "e2")
    bench.now += 100
    assert bench.take(Timer(PRESSURE_TIMER)) == [Measure()]
    assert one(bench.take(Measured(share, calling=True)), Load)[1] == Load(0, running, calling=waits)


def test_a_batch_goes_as_one_and_runs_as_one():
    _, batch = one(shed(behind_another([BATCH] * 5, batch_max=3), "e2"), Handovers)
    helper = Bench()
    assert executed(helper.tell("e2", batch)) == [["c1.1.0.0", "c1.2.0.0", "c1.3.0.0"]]
    helper.ran()
    assert executed(helper.tell("e2", batch)) == []


def test_the_shared_memory_of_a_batch_is_held_on_its_way():
    header = Header("c1", 1, 0, BATCH, ["e1"])
    tasks = [Handover(header, 1, None, [Trigger(header, 0, 1, value, {})], {}) for value in (None, SHARED)]
    assert type(sending("e2", Handovers(tasks))) is Hand


@given(st.lists(st.sampled_from([SINGLE, BATCH]), max_size=20), st.integers(1, 8))
def test_the_runs_that_go_are_those_that_would_have_been_next(plans, places):
    stays = behind_another(plans, batch_max=3)
    expected = []
    while len(expected) < places and (run := executed(stays.ran())):
        expected += run
        stays.now += 10
    names = [f"e{2 + place}" for place in range(places)]
    gone = {}
    for _, moved in messages(shed(behind_another(plans, batch_max=3), *names), Moved):
        gone.setdefault(moved.executor, []).append(f"c1.{moved.number}.0.0")
    assert list(gone.values()) == expected


def test_few_requests_are_spread_for_each_may_take_long():
    bench = behind_another([BATCH] * 16, executors_max=8)
    assert report(bench).worth == 8
    assert [len(batch.tasks) for _, batch in messages(shed(bench, "e2", "e3"), Handovers)] == [2, 2]


def test_a_batch_is_worth_one_executor():
    assert report(behind_another([BATCH] * 7 + [SINGLE], batch_max=3)).worth == 4
    assert report(behind_another([BATCH] * 1_200)).worth == 60


def test_no_executor_is_started_for_batches_that_others_have_been_given():
    world = World(executors_min=3, executors_max=8)
    world.hello("e1", "e2", "e3")
    assert one(world.say("e1", Load(40, "f", ["f"], 2, runs=2)), Shed)[1].to == ["e2", "e3"]
    assert not messages(world.say("e2", Load(0)), Shed)
    assert world.core.pool.starting() == 0


def test_for_many_calls_of_which_nothing_is_known_executors_come_a_few_at_a_time():
    bench = behind_another([SINGLE] * 3 * MANY)
    assert [report(bench).worth for _ in range(4)] == [1, 2, 4, 8]


def test_calls_that_others_run_by_the_dozen_need_processors():
    bench = behind_another([SINGLE] * 4 * MANY)
    shed(bench, *["e2", "e3"] * (MANY // 2))
    assert not report(bench).computing
    shed(bench, *["e2"] * MANY)
    assert report(bench).computing
    bench.now += 1_000
    assert not report(bench).computing


def test_pressure_is_over_when_calls_run_quickly_though_one_has_stalled():
    bench = behind_another([SINGLE] * 400, row_max=1)
    assert report(bench).queued == 400
    for took in [0.1] * 200 + [80]:
        bench.now += took
        bench.ran()
    effects = bench.take(Timer(PRESSURE_TIMER))
    assert Measure() not in effects
    assert one(effects, Load)[1] == Load(0)


def test_a_new_executor_helps_the_one_that_it_was_started_for():
    world = World(executors_min=2, executors_max=8, cores=2)
    world.hello("e1", "e2")
    world.register("c1", fn("f"))
    world.say("e2", Load(900, "f", ["f"], 900, computing=True))
    world.say("e1", Load(1, "g", ["f"], 1))
    assert receivers(world.hello("e3"), Shed) == ["e1"]


def test_the_executor_of_a_batching_function_does_not_steal():
    """Functions that wait for it would soon have all executors."""
    world = World(executors_min=3)
    world.hello("e1", "e2", "e3")
    world.register("c1", fn("f"), fn("predict", batching=True))
    world.say("e1", Backlog(1, ["f"], ["c1"]))
    assert receivers(world.say("e3", Free(["c1"])), Steal) == []


# ---------------------------------------------------------------- a queue that lasts


def next_look(effects):
    return [each.due for each in effects if isinstance(each, SetTimer) and each.key == PRESSURE_TIMER][-1]


def periods(bench, until, share=0.0):
    """How long it waits after each report, if it is looked at whenever it wants."""
    waited = []
    while bench.now < until:
        bench.take(Timer(PRESSURE_TIMER))
        effects = bench.take(Measured(share))
        assert messages(effects, Load)
        waited.append(round(next_look(effects) - bench.now))
        bench.now = next_look(effects)
    return waited


def lasting():
    bench = behind_another([SINGLE] * 40)
    bench.now = 100.0
    return bench, periods(bench, 60_000)


def test_reports_that_nothing_comes_of_get_seldom_but_never_so_that_the_node_forgets_them():
    bench, waited = lasting()
    assert waited[:5] == [100] * 5
    assert waited == sorted(waited)
    assert waited[-1] == 1_000 < bench.core.config.avoid_busy_ms


def test_they_are_frequent_for_as_long_as_it_computes_and_when_that_ends():
    bench, _ = lasting()
    assert periods(bench, bench.now + 3_000, share=1.0) == [100] * 30
    assert periods(bench, bench.now + 300) == [100] * 3


@pytest.mark.parametrize(
    "change", [lambda bench: bench.call(99), lambda bench: bench.tell("node", Shed(["e2"]))]
)
def test_the_next_one_is_soon_when_tasks_have_come_or_gone(change):
    bench, _ = lasting()
    assert next_look(change(bench)) == bench.now + 100
    bench.now += 100
    assert periods(bench, bench.now + 300) == [100] * 3
