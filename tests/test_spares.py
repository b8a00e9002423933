"""Executors that are left from other load join in no faster than new ones would be started."""

import pytest

from cloudburst_runtime.messages import Load, Shed
from tests.scheduling import World, fn, sent, spawned

LEFT = 12


def world_with(cores):
    """Two regular executors, and those that are idle after downloads."""
    world = World(executors_min=2, executors_max=32, cores=cores)
    world.hello("e1", "e2")
    world.register("c1", fn("fetch"), fn("fit"), fn("other"))
    world.say("e2", Load(0, "fetch"))
    further = spawned(world.say("e1", Load(LEFT, "fetch", ["fetch"], LEFT)))
    world.hello(*further)
    for name in ("e1", "e2", *further):
        world.say(name, Load(0))
    world.wait(5_000)
    world.say("e2", Load(0, "fit"))
    return world


def helpers(world, report):
    """Who is given tasks, or started for them, when that is reported twice."""
    effects = world.say("e1", report) + world.say("e1", report)
    return {name for shed in sent(effects, Shed) for name in shed.to} | set(spawned(effects))


@pytest.mark.parametrize(("cores", "count"), [(2, 0), (5, 3)])
def test_what_computes_gets_as_many_as_there_are_cores(cores, count):
    assert len(helpers(world_with(cores), Load(LEFT, "fit", ["fit"], LEFT, computing=True))) == count


def test_one_in_a_long_call_of_another_function_does_not_count():
    world = world_with(2)
    world.say("e2", Load(0, "other"))
    assert len(helpers(world, Load(LEFT, "fit", ["fit"], LEFT, computing=True))) == 1


@pytest.mark.parametrize(
    "report", [Load(LEFT, "fit", ["other"], LEFT, computing=True), Load(LEFT, "fit", ["fit"])]
)
def test_what_was_not_measured_gets_a_few_to_find_out(report):
    assert len(helpers(world_with(2), report)) == 2


@pytest.mark.parametrize(
    "report",
    [
        Load(LEFT, "fit", ["fit"], LEFT),
        Load(LEFT, "fit", ["fit"], LEFT, computing=True, asking=True),
        Load(LEFT, "fetch", ["fetch"]),
    ],
    ids=["sleeps", "waits for its like", "is there already"],
)
def test_all_are_given_a_function_that(report):
    assert len({name for shed in sent(world_with(2).say("e1", report), Shed) for name in shed.to}) == LEFT


def test_what_sleeps_but_takes_long_to_load_gets_a_few_at_a_time():
    world, report = world_with(2), Load(LEFT, "fit", ["fit"], LEFT, load_ms=1_000.0)
    first = helpers(world, report)
    world.wait(1_000)
    assert (len(first), len(helpers(world, report) - first - {"e2"})) == (2, 2)
