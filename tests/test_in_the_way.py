"""A function that waits for long, as a server does, brings no executor for each call that computes."""

from __future__ import annotations

import math

import pytest

from cloudburst_runtime.effects import Timer
from cloudburst_runtime.executor.load import HELD_UP_TIMER, MANY
from cloudburst_runtime.executor.tasks import Measured
from cloudburst_runtime.messages import A_DAG, Doing, Load, Shed, Unread
from cloudburst_runtime.scheduler.awaited import COMPUTED_MS
from cloudburst_runtime.scheduler.pool import OVERDUE_MS
from cloudburst_runtime.scheduler.shedding import HALF_MAX
from tests.executor_bench import BATCH, Bench, one
from tests.scheduling import World, dag, fn, sent, spawned

COMPUTES = Load(20, "work", ["work"], 20, computing=True)
BEHIND = Load(20, "serve", ["work"], 20)


def world_with(first: Load, maximum: int = 32) -> World:
    """Two cores, and two executors in long calls, of which ``e2`` has reported this."""
    world = World(executors_min=2, executors_max=maximum, cores=2)
    world.hello("e1", "e2")
    world.register("c1", fn("serve"), fn("work"), fn("other"))
    world.say("e1", Load(0, "serve"))
    world.say("e2", first)
    return world


def test_one_takes_the_core_that_it_leaves_and_no_more_come() -> None:
    world = world_with(COMPUTES)
    assert spawned(world.say("e1", BEHIND)) == ["e3"]
    effects = world.hello("e3")
    for _ in range(30):
        world.wait(100)
        effects += world.say("e2", COMPUTES) + world.say("e3", Load(0, "work")) + world.say("e1", BEHIND)
    assert spawned(effects) == []


@pytest.mark.parametrize(
    "report", [Load(20, "serve", ["other", "work"], 20), Load(20, "serve", ["other"], 20, along=["work"])]
)
def test_so_it_is_if_only_some_of_their_functions_were_seen(report: Load) -> None:
    assert spawned(world_with(COMPUTES).say("e1", report)) == ["e3"]


@pytest.mark.parametrize(("called", "count"), [("other", 1), ("work", 3), (A_DAG, 20)])
def test_behind_a_caller_only_if_it_does_not_wait_for_them(called: str, count: int) -> None:
    report = Load(20, "serve", ["work"], 20, calling=True, called=[called])
    assert len(spawned(world_with(COMPUTES).say("e1", report))) == count


def test_nor_do_those_take_a_core_that_wait_without_a_queue() -> None:
    world = World(executors_min=4, executors_max=32, cores=2)
    world.hello("e1", "e2", "e3", "e4")
    world.register("c1", fn("serve"), fn("work"), fn("other"))
    for name, function in (("e1", "serve"), ("e3", "serve"), ("e4", "other")):
        world.say(name, Load(0, function))
    world.say("e2", COMPUTES)
    assert spawned(world.say("e1", BEHIND)) == ["e5"]


def test_not_beyond_the_maximum() -> None:
    assert spawned(world_with(COMPUTES, maximum=2).say("e1", BEHIND)) == []


@pytest.mark.parametrize(
    "report",
    [
        Load(20, "serve", ["other"], 20),
        Load(20, "work", ["work"], 20),
        Load(20, "work", ["work", "other"], 20),
    ],
)
def test_calls_that_may_wait_too_get_one_each(report: Load) -> None:
    assert len(spawned(world_with(COMPUTES).say("e1", report))) == 20


def test_so_they_do_once_one_of_them_was_seen_to_wait() -> None:
    world = world_with(COMPUTES)
    world.hello(*spawned(world.say("e1", BEHIND)))
    assert len(spawned(world.say("e3", Load(1, "work", ["work"], 1)))) >= 19


def test_and_if_it_is_long_ago_that_one_has_computed() -> None:
    world = world_with(Load(0, computed="work"))
    world.say("e2", Load(0, "other"))
    world.wait(COMPUTED_MS)
    assert len(spawned(world.say("e1", BEHIND))) == 20


@pytest.mark.parametrize(
    ("calling", "called", "first"),
    [(False, (), 1), (True, (), 10), (True, ("f",), 10), (True, (A_DAG,), 10), (True, ("serve",), 1)],
)
def test_its_first_report_leaves_others_time_to_tell_whether_they_compute(
    calling: bool, called: tuple[str, ...], first: int
) -> None:
    bench = Bench()
    bench.call(1, BATCH)
    bench.now += 1_000
    for number in range(2, 13):
        bench.call(number)
    bench.take(Timer(HELD_UP_TIMER))
    bench.tell("node", Shed(["e2"]))
    assert one(bench.take(Measured(0.0, calling=calling, called=called)), Load)[1].worth == first
    bench.tell("node", Shed(["e2"]))
    assert one(bench.take(Measured(0.0, calling=calling, called=called)), Load)[1].worth == 9


def first_share(report: Load, said: Load | None = None) -> int:
    """How many a helper gets of what waits behind ``e1``, when it is new or has ``said`` that."""
    world = world_with(Load(0, "work"))
    world.say("e1", Load(1, "serve", ["other"], 1))
    effects = world.say("e1", report) + world.hello("e3")
    if said is not None:
        world.wait(100)
        effects = world.say("e1", report) + world.say("e3", said)
    [shed] = [each.message for each in effects if isinstance(getattr(each, "message", None), Shed)]
    return shed.to.count("e3")


@pytest.mark.parametrize(("count", "share"), [(1, 1), (3, 1), (20, 10), (1_000, HALF_MAX)])
def test_behind_one_that_computes_a_helper_gets_a_queue_to_be_measured_by(count: int, share: int) -> None:
    report = Load(count, "work", ["other"], count, computing=True)
    assert first_share(report) == first_share(report, Load(0)) == share < MANY


@pytest.mark.parametrize(
    ("report", "said"),
    [
        (Load(20, "work", ["other", "work"], 20, computing=True), None),
        (Load(20, "work", ["other"], 20, computing=True), Load(0, computed="other")),
        (Load(20, "work", ["other"], 20, computing=True, load_ms=500), None),
        (Load(20, "serve", ["other"], 20), None),
    ],
    ids=["some of them compute", "it has computed one", "they are slow to load", "each gets an executor"],
)
def test_else_it_gets_one(report: Load, said: Load | None) -> None:
    assert first_share(report, said) == 1


def test_one_more_that_computes_among_them_says_nothing_of_the_others() -> None:
    assert first_share(Load(21, "work", ["work", "other"], 21, computing=True, counts=[1, 20])) == 10


def test_nor_does_one_other_among_thousands_that_compute() -> None:
    assert first_share(Load(3_000, "work", ["work", "other"], 3_000, computing=True, counts=[999, 1])) == 1


@pytest.mark.parametrize(
    ("slept", "ago_ms", "waiting", "share"),
    [("other", 0, "other", 10), ("work", 0, "work", 10), ("other", 0, "work", 1), ("work", 100, "work", 1)],
)
def test_who_has_just_slept_in_one_of_them_gets_half(
    slept: str, ago_ms: int, waiting: str, share: int
) -> None:
    """Behind a training, 200 downloads of 0.1 s went to the other executor one by one, for 17 s."""
    world = World(executors_min=2, executors_max=2, cores=2)
    world.hello("e1", "e2")
    world.register("c1", fn("work"), fn("other"))
    world.say("e2", Doing(slept))  # that this is over, it says last
    world.say("e2", Load(0, slept=slept))
    world.wait(ago_ms)
    effects = world.say("e1", Load(20, "work", [waiting], 20, computing=True))
    assert sent(effects, Shed) == [Shed(["e2"] * share)]


@pytest.mark.parametrize(("most", "started", "sheds"), [(3, ["e3"], []), (2, [], [Shed(["e2"])])])
def test_a_task_goes_behind_another_long_call_only_if_no_executor_comes(most, started, sheds):
    world = World(executors_min=2, executors_max=most)
    world.hello("e1", "e2")
    world.register("c1", fn("f"))
    world.say("e2", Doing("f"))
    effects = world.say("e1", Load(1, "f", ["f"], 1))
    assert (spawned(effects), sent(effects, Shed)) == (started, sheds)


@pytest.mark.parametrize(("most", "started"), [(3, ["e3"]), (2, [])])
@pytest.mark.parametrize("doing", ["", "f"])
def test_none_goes_to_one_whose_heartbeat_is_overdue(most: int, started: list[str], doing: str) -> None:
    world = World(executors_min=2, executors_max=most)
    world.hello("e1", "e2")
    world.register("c1", fn("f"))
    world.say("e2", Doing(doing))
    world.core.pool.beat_due = {"e2": -math.inf}.get
    effects = world.say("e1", Load(1, "f", ["f"], 1))
    assert (spawned(effects), sent(effects, Shed)) == (started, [])


@pytest.mark.parametrize(("late_ms", "sheds"), [(OVERDUE_MS, [Shed(["e2"])]), (OVERDUE_MS + 1, [])])
def test_it_may_be_a_little_late(late_ms: float, sheds: list[Shed]) -> None:
    world = World(executors_min=2, executors_max=2)
    world.hello("e1", "e2")
    world.register("c1", fn("f"))
    world.core.pool.beat_due = {"e2": world.now - late_ms}.get
    assert sent(world.say("e1", Load(1, "f", ["f"], 1)), Shed) == sheds


@pytest.mark.parametrize(("silent", "places"), [([], ["e2"]), (["e2"], ["e1"]), (["e1", "e2"], ["e2"])])
def test_nor_is_that_the_only_place_for_steps(silent: list[str], places: list[str]) -> None:
    """It cannot report, so it seemed better than one that had: 36 of 100 calls stayed there halfway."""
    world = World(executors_min=2, executors_max=2)
    world.hello("e1", "e2")
    world.register("c1", fn("f"), fn("g"))
    world.define("c1", dag("d", "fg", "fg"))
    world.core.pool.beat_due = dict.fromkeys(silent, -math.inf).get
    world.say("e1", Load(0, "f"))
    assert world.lease("c1", "d", "dag").placement == [places, places]
    assert world.lease("c1", "f").placement == [["e2"]]


def test_callers_take_no_core_from_their_calls_that_wait_behind_long_ones() -> None:
    """Five callers waited for the end of two trainings: with seven executors no other was started."""
    world = world_with(Load(0, "work"))
    callers = spawned(world.say("e1", Load(5, "serve", ["serve"], 5)))
    world.hello(*callers)
    for name in callers:
        world.say(name, Load(0, "serve", calling=True))
    report, started = Load(30, "work", ["serve", "other"], 30, computing=True, counts=[5, 25]), []
    for _ in range(15):
        world.wait(100)
        started += spawned(world.say("e1", report))
    assert (len(callers), len(started)) == (5, 1)


def test_what_a_silent_one_was_doing_before_does_not_run_there() -> None:
    """It had said so of a download, and C code kept it from saying that a training came next."""
    world = world_with(Load(0, "work"))
    world.say("e1", Doing("other"))
    world.wait(1_000)
    assert spawned(world.say("c1", Unread("e1", Load(9, "work", ["other"], 9, computing=True)))) == ["e3"]
