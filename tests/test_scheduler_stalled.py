"""When every executor runs a caller, more come for what these wait for, and not for further callers."""

from __future__ import annotations

import pytest

from cloudburst_runtime.messages import Load, Shed
from tests.scheduling import World, fn, sent, spawned

STALLED = Load(21, "outer", ["outer", "inner"], 21, calling=True, called=["inner"], counts=[20, 1])
WAITS = Load(20, "outer", ["outer"], 20, calling=True, called=["inner"])


def of_callers(cores: int = 2, maximum: int = 32) -> World:
    world = World(executors_min=2, executors_max=maximum, cores=cores)
    world.hello("e1", "e2")
    world.register("c1", fn("outer"), fn("inner"))
    world.core.pool.is_calling = {"e1", "e2"}.__contains__
    return world


def helped(cores: int = 2) -> World:
    world = of_callers(cores)
    coming = spawned(world.say("e1", STALLED) + world.say("e2", STALLED))
    assert coming == ["e3", "e4"]
    assert sent(world.hello(*coming), Shed) == [Shed([name], ["outer"]) for name in coming]
    for name in coming:
        assert not spawned(world.say(name, Load(0)))
    world.wait(300)
    return world


def test_callers_that_still_take_long_get_theirs_but_not_those_that_were_kept() -> None:
    world = helped()
    world.say("e2", Load(0, "outer"))
    world.wait(300)
    effects = world.say("e1", WAITS)
    assert (sent(effects, Shed), len(spawned(effects))) == ([], 20)


def test_callers_that_compute_get_all_cores_besides() -> None:
    world = helped(cores=8)
    world.say("e2", Load(0, "outer"))
    assert len(spawned(world.say("e1", Load(20, "outer", ["outer"], 20, computing=True)))) == 6


def test_one_comes_though_no_awaited_call_is_seen_and_then_all_do() -> None:
    """It may run on the other executor, have made calls itself, and wait for those that have not begun."""
    world = of_callers()
    assert spawned(world.say("e1", WAITS) + world.say("e1", WAITS)) == ["e3"]
    assert not spawned(world.hello("e3"))
    assert len(spawned(world.say("e1", WAITS))) == 20


@pytest.mark.parametrize(("maximum", "given"), [(3, []), (2, [Shed(["e2"], [])])])
def test_a_caller_is_given_nothing_while_another_executor_may_be_started(maximum: int, given: list) -> None:
    assert sent(of_callers(maximum=maximum).say("e1", STALLED), Shed) == given


def test_a_short_queue_has_its_turn_though_a_longer_one_never_ends() -> None:
    """Those that ask again and again may be waiting for the caller whose call lies there."""
    world = World(executors_min=3, executors_max=3)
    world.hello("e1", "e2", "e3")
    givers = []
    for _ in range(25):
        world.say("e3", Load(0, "inner"))
        for name, count in (("e1", 9), ("e2", 1)):
            world.say(name, Load(count, "outer", ["inner"], count, calling=True, called=["inner"]))
        effects = world.say("e3", Load(0))
        givers += [each.peer for each in effects if sent([each], Shed)]
        world.wait(100)
    assert (givers.count("e1"), givers.count("e2")) == (23, 2)
