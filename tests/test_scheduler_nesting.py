"""How deep calls nest below a function, and which executors are kept from it."""

from __future__ import annotations

from collections import Counter

import pytest

from cloudburst_runtime.messages import Load, Place
from cloudburst_runtime.scheduler.nesting import PAIRS_MAX, Nesting
from tests.scheduling import World, fn, spawned


@pytest.mark.parametrize(
    ("pairs", "heights"),
    [
        ("ab bc cd ad", {"a": 3, "b": 2, "c": 1}),
        ("ab xa yb", {"a": 1, "x": 2}),
        ("aa ab bc", {"b": 1}),
        ("ab bc cb", {"a": 1}),
        ("ab ba", {"a": 1}),
    ],
    ids=[
        "the longest way",
        "above it, not beside it",
        "below a recursion",
        "above one",
        "one that may not wait",
    ],
)
def test_heights_if_the_first_is_seen_to_wait(pairs: str, heights: dict[str, int]) -> None:
    nesting = Nesting()
    for index, (caller, called) in enumerate(pairs.split()):
        nesting.note(caller, [called], waits=index == 0)
    assert nesting.heights == heights


def test_not_all_is_remembered() -> None:
    nesting = Nesting()
    for number in range(2 * PAIRS_MAX):
        nesting.note("a", [str(number)], waits=True)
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
    world.say("c1", Place(99, "c", caller="b"))
    return world


def test_some_are_kept_for_each_height(world: World) -> None:
    assert grown(world, "abc") == {"abc": 10, "bc": 2, "c": 2}


def test_a_height_that_is_learnt_late_gets_one_of_those_that_were_kept(world: World) -> None:
    assert grown(world, "ac") == {"ac": 12, "c": 2}
    assert grown(world, "ab") == {"abc": 12, "bc": 1, "c": 1}
