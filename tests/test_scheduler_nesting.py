"""How deep calls nest below a function, and which executors are kept from it."""

from __future__ import annotations

from collections import Counter

import pytest

from cloudburst_runtime.client.awaiting import Awaiting
from cloudburst_runtime.client.calls import OwnedCall
from cloudburst_runtime.messages import Awaits, Load
from cloudburst_runtime.scheduler.nesting import COUNTS_MS, PAIRS_MAX, Nesting
from tests.scheduling import World, fn, spawned


@pytest.mark.parametrize(
    ("pairs", "heights"),
    [
        ("ab bc cd ad", {"a": 3, "b": 2, "c": 1}),
        ("aa ab bc", {"b": 1}),
        ("ab bc cb", {"a": 1}),
    ],
    ids=["the longest way", "below a recursion", "above one"],
)
def test_heights(pairs: str, heights: dict[str, int]) -> None:
    assert of(pairs).heights() == heights


def of(pairs: str) -> Nesting:
    nesting = Nesting()
    for caller, called in pairs.split():
        nesting.note(caller, [called])
    return nesting


def test_levels_that_are_not_in_use_keep_no_executors_until_they_are_again() -> None:
    """Else callers that wait for each other would lack these for ever."""
    nesting = of("ab bc cd")
    heights = []
    for turn in range(1, 7):
        nesting.age(turn * COUNTS_MS)
        nesting.note("a", ["d"])
        heights.append(nesting.heights()["a"])
    assert heights == [3, 3, 3, 3, 1, 1], "time alone ends nothing"
    nesting.note("a", ["b"])
    assert nesting.heights() == {"a": 3, "b": 2, "c": 1}


def test_calls_that_their_function_did_not_wait_for_make_no_level() -> None:
    awaiting = Awaiting()
    awaiting.made("leaf", [OwnedCall(1, "function", "log", {})])
    awaiting.made("worker", [OwnedCall(2, "function", "leaf", {})])
    assert [send.message for send in awaiting.waits("worker", 0.0)] == [Awaits("worker", "function", "leaf")]


def test_to_wait_for_what_there_is_not_tells_nothing(world: World) -> None:
    assert world.say("c1", Awaits("a", "dag", "typo")) == []
    assert world.core.pool.nesting.callers == {"b"}


def test_not_all_is_remembered() -> None:
    nesting = Nesting()
    for number in range(2 * PAIRS_MAX):
        nesting.note("a", [str(number)])
    assert len(nesting.called) <= PAIRS_MAX


def grown(world: World, waiting: str) -> Counter[str]:
    """Calls of these wait behind ``a``: how many executors have been brought which functions then."""
    load = Load(99, "a", [*waiting], 99, calling=True, called=[*waiting[1:]])
    world.wait(300)
    effects = world.say("e1", load) + world.say("e1", load)
    while coming := spawned(effects):
        effects = world.hello(*coming)
    return Counter("".join(sorted(e.functions)) for e in world.core.pool.ready() if not e.regular)


@pytest.fixture
def world() -> World:
    world = World(executors_min=2, executors_max=16, cores=2)
    world.hello("e1", "e2")
    world.register("c1", *map(fn, "abc"))
    world.say("c1", Awaits("b", "function", "c"))
    return world


def test_some_are_kept_for_each_height(world: World) -> None:
    assert grown(world, "abc") == {"abc": 10, "bc": 2, "c": 2}


def test_a_height_that_is_learnt_late_gets_one_of_those_that_were_kept(world: World) -> None:
    assert grown(world, "ac") == {"ac": 12, "c": 2}
    assert grown(world, "ab") == {"abc": 12, "bc": 1, "c": 1}
