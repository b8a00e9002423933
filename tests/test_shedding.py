"""What pressure moves and how many executors it asks for: of batches, and of a great many quick calls."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudburst_runtime.config import Config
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
    WhenFree,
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


def after_runs(times_ms, left=200):
    """It has reported its queue, and since then runs have taken so long."""
    bench = behind_another([SINGLE] * (len(times_ms) + left), row_max=1)
    assert report(bench).queued == len(times_ms) + left
    for took in times_ms:
        bench.now += took
        bench.ran()
    return bench


def next_report(bench, share, **seen):
    assert Measure() in bench.take(Timer(PRESSURE_TIMER))
    return one(bench.take(Measured(share, **seen)), Load)[1]


def test_pressure_is_over_when_calls_run_quickly_though_one_has_stalled():
    assert next_report(after_runs([0.1] * 200 + [80]), share=0.3) == Load(0)


def test_calls_that_have_no_time_to_wait_are_not_even_measured():
    effects = after_runs([0.05] * 2_100).take(Timer(PRESSURE_TIMER))
    assert Measure() not in effects
    assert one(effects, Load)[1] == Load(0)


@pytest.mark.parametrize("times_ms", [[0.5] * 200, [0.0] * 99 + [50.0] + [0.0] * 99 + [50.0]])
def test_quick_calls_that_mostly_wait_are_worth_executors_by_their_number(times_ms):
    """With two executors, 20,000 sleeps of half a millisecond took six seconds."""
    load = next_report(after_runs(times_ms, left=2_000), share=0.1)
    assert (load.queued, load.computing, load.paced) == (2_000, False, 100)
    assert load.worth == 2_000 * 0.5 / Config().drain_ms


def test_that_others_are_given_many_of_them_is_no_sign_that_they_compute():
    bench = after_runs([], left=2_000)
    shed(bench, *["e2"] * MANY)
    for _ in range(200):
        bench.now += 0.5
        bench.ran()
    assert not next_report(bench, share=0.1).computing


def test_not_if_they_wait_for_calls_of_their_own():
    assert next_report(after_runs([0.5] * 200), share=0.1, calling=True) == Load(0)


@pytest.mark.parametrize("times_ms", [[20.0] * 5, [0.5] * 200 + [150.0]])
def test_no_share_is_named_on_a_few_runs_or_behind_one_that_lasts(times_ms):
    bench = after_runs(times_ms[:200])
    bench.now += sum(times_ms[200:])
    assert next_report(bench, share=0.0).paced == 0


@pytest.mark.parametrize(("queued", "paced", "given"), [(8_000, 0, 1), (8_000, 100, 100), (400, 100, 50)])
def test_a_helper_is_given_as_many_as_it_will_soon_be_done_with_and_others_are_left_some(
    queued, paced, given
):
    world = World(executors_min=2, executors_max=8)
    world.hello("e1", "e2")
    world.register("c1", fn("f"))
    assert one(world.say("e1", Load(queued, "f", ["f"], 0, paced=paced)), Shed)[1].to == ["e2"] * given


def flowing_to_e2(paced):
    world = World(executors_min=3, executors_max=8)
    world.hello("e1", "e2", "e3")
    world.register("c1", fn("f"))
    world.say("e3", Load(0, "f"))
    assert one(world.say("e1", Load(8_000, "f", ["f"], 0, paced=paced)), Shed)[1].to == ["e2"] * paced
    return world


def test_who_is_soon_free_again_has_shown_what_it_can_do_with_its_share_and_no_more():
    """After a dozen shares of forty, one helper was given thousands of calls."""
    world = flowing_to_e2(40)
    for _ in range(12):
        assert one(world.say("e2", Load(0)), Shed)[1].to == ["e2"] * 40
    world.say("e1", Load(7_000, "f", ["f"], 0))
    assert one(world.say("e2", Load(0)), Shed)[1].to == ["e2"] * 80


def test_the_next_load_begins_with_single_calls_again():
    world = flowing_to_e2(400)
    for name in ("e3", "e1", "e2"):
        world.say(name, Load(0))
    world.wait(3_600_000)
    assert one(world.say("e1", Load(20, "f", ["f"], 20, computing=True)), Shed)[1].to == ["e2", "e3"]


@pytest.mark.parametrize(("paced", "after_ms", "victims"), [(40, 0, []), (40, 100, ["e3"]), (2, 0, ["e3"])])
def test_who_has_many_calls_coming_does_not_steal(paced, after_ms, victims):
    world = flowing_to_e2(paced)
    world.wait(after_ms)
    world.say("e3", Backlog(30, ["f"], ["c1"]))
    assert receivers(world.say("e2", Free(["c1"])), Steal) == victims
    assert "e2" in receivers(world.say("e3", Backlog(15, ["f"], ["c1"])), WhenFree)


def test_a_new_one_is_given_a_single_call_to_load_their_function():
    world = World(executors_min=1, executors_max=8)
    world.hello("e1")
    world.register("c1", fn("f"))
    world.say("e1", Load(8_000, "f", ["f"], 4, paced=100))
    assert one(world.hello("e2"), Shed)[1].to == ["e2"]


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
