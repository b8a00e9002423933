"""Calls that functions wait for get no executor each, if they compute."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import pytest

from cloudburst_runtime.messages import A_DAG, Load
from cloudburst_runtime.scheduler.awaited import COMPUTED_MS, PASSED_OVER_MS, STILL_MS
from tests.scheduling import World, fn, spawned

WORKERS = ["e3", "e4", "e5", "e6"]
COMPUTES = Load(1, "leaf", ["leaf"], 1, computing=True)


def leaves(count: int, called: str = "leaf") -> Load:
    """So many calls wait behind a function that waits for calls."""
    return Load(count, "root", ["leaf"], count, calling=True, called=[called])


@pytest.fixture
def world() -> Iterator[World]:
    """Two cores, and six executors in long calls: two of ``root``, four of ``leaf``."""
    world = World(executors_min=6, executors_max=32, cores=2)
    world.hello("e1", "e2", *WORKERS)
    world.register("c1", fn("root"), fn("leaf"), fn("other"))
    for name in world.core.pool.executors:
        world.say(name, Load(0, "leaf" if name in WORKERS else "root"))
    yield world
    world.core.validate()


def started(world: World, effects: list[Any]) -> int:
    """How many executors come of these effects, if each gets ready and says nothing more."""
    coming = spawned(effects)
    return len(coming) + started(world, world.hello(*coming)) if coming else 0


def have_computed(world: World, names: list[str], function: str = "leaf") -> None:
    """These have ended a call that computed, and are at the next."""
    for name in names:
        world.say(name, Load(0, computed=function))
        world.say(name, Load(0, "leaf"))


def reports(world: World, **loads: Load) -> list[Any]:
    """A moment later the workers still compute, and these say so."""
    world.wait(100)
    loads = {**dict.fromkeys(WORKERS, COMPUTES), **loads}
    return [effect for name, load in loads.items() for effect in world.say(name, load)]


def test_while_nothing_is_known_of_them_each_gets_one_a_few_at_a_time(world: World) -> None:
    effects = world.say("e1", leaves(20))
    assert len(spawned(effects)) == 4
    assert spawned(world.say("e1", leaves(20))) == []
    assert started(world, effects) == 20


def test_no_more_are_started_than_there_may_be(world: World) -> None:
    effects = world.say("e1", leaves(20)) + world.say("e2", Load(99, "other", ["other"], 99))
    assert started(world, effects) == 32 - 6


def test_the_others_are_not_started_once_such_calls_keep_the_cores_busy(world: World) -> None:
    effects = world.say("e1", leaves(20))
    for name in WORKERS:
        effects += world.say(name, Load(0, computed="leaf"))
    assert started(world, effects) == 4


def test_nor_when_nothing_waits_any_more(world: World) -> None:
    effects = world.say("e1", leaves(20)) + world.say("e1", Load(0))
    assert started(world, effects) == 4


@pytest.mark.parametrize(("workers", "count"), [(4, 0), (3, 1), (1, 3), (0, 20)])
def test_two_that_compute_are_enough_for_a_core(world: World, workers: int, count: int) -> None:
    have_computed(world, WORKERS[:workers])
    assert started(world, world.say("e1", leaves(20))) == count


@pytest.mark.parametrize(("function", "ago_ms"), [("other", 0.0), ("leaf", COMPUTED_MS)])
def test_other_functions_or_long_ago_do_not_count(world: World, function: str, ago_ms: float) -> None:
    have_computed(world, WORKERS, function)
    world.wait(ago_ms)
    assert started(world, world.say("e1", leaves(20))) == 20


@pytest.mark.parametrize(
    "load",
    [
        Load(0),
        Load(1, "leaf", ["other"], 1),
        Load(1, "leaf", ["other"], 1, computing=True, asking=True),
        Load(1, "leaf", ["other"], 1, computing=True, calling=True),
    ],
    ids=["has slept", "sleeps", "asks", "calls"],
)
def test_nor_does_an_executor_that_was_seen_to_wait_since(world: World, load: Load) -> None:
    have_computed(world, ["e3"])
    effects = world.say("e3", load) + world.say("e3", Load(0, "leaf"))
    assert started(world, effects + world.say("e1", leaves(20))) == 20


@pytest.mark.parametrize(
    ("load", "count"),
    [
        (Load(20, "root", ["root", "leaf"], 20, calling=True, called=["leaf"], counts=[7, 13]), 7),
        (leaves(20, A_DAG), 20),
        (Load(20, "leaf", ["leaf"], 20), 20),
    ],
    ids=["not awaited", "by a DAG", "behind one that sleeps"],
)
def test_other_calls_get_theirs_at_once(world: World, load: Load, count: int) -> None:
    have_computed(world, WORKERS)
    assert len(spawned(world.say("e1", load))) == count


def test_a_caller_between_two_calls_is_still_one(world: World) -> None:
    have_computed(world, WORKERS)
    assert spawned(world.say("e1", leaves(9)) + world.say("e2", Load(9, "root", ["leaf"], 9))) == []


def test_queues_that_stand_still_get_all_that_they_are_worth(world: World) -> None:
    for _ in range(int(STILL_MS / 100)):
        assert spawned(reports(world, e1=leaves(20))) == []
    assert started(world, reports(world, e1=leaves(20))) == 20


def test_so_does_one_that_is_passed_over_for_long_while_others_move(world: World) -> None:
    for done in range(int(PASSED_OVER_MS / 100)):
        assert spawned(reports(world, e1=leaves(5), e2=leaves(999 - done))) == []
    assert started(world, reports(world, e1=leaves(5), e2=leaves(500))) == 5


def behind_leaves(world: World, *functions: str) -> list[Any]:
    """``root`` was once seen to wait for ``other``; later these wait at a worker that goes on computing."""
    world.say("e1", Load(1, "root", ["other"], calling=True, called=["other"]))
    world.say("e1", Load(0, "root"))
    world.wait(1_000)
    count = len(functions)
    return world.say("e3", Load(count, "leaf", [*functions], count, computing=True, served=[*functions]))


def test_what_callers_wait_for_gets_one_however_many_others_compute(world: World) -> None:
    assert spawned(behind_leaves(world, "other")) == ["e7"]


def test_and_no_more_once_it_runs_there(world: World) -> None:
    world.hello(*spawned(behind_leaves(world, "other")))
    world.say("e7", Load(0, "other"))
    assert spawned(behind_leaves(world, "other")) == []


def test_none_that_calls_which_compute_would_take(world: World) -> None:
    assert spawned(behind_leaves(world, "other", "leaf")) == []


def test_nor_one_for_what_nobody_waits_for(world: World) -> None:
    world.register("c1", fn("unawaited"))
    assert spawned(behind_leaves(world, "unawaited")) == []
