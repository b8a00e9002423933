"""Executors that are left from other load do not all join in with what computes."""

import pytest

from cloudburst_runtime.messages import Load, Shed
from cloudburst_runtime.scheduler.spares import JOINING_MS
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
    """Who is given tasks when that is reported twice; nobody is started."""
    effects = world.say("e1", report) + world.say("e1", report)
    assert not spawned(effects)
    return {name for shed in sent(effects, Shed) for name in shed.to}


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


@pytest.mark.parametrize("places", [0, 3])
def test_no_more_join_than_there_is_memory_for(places):
    assert len(helpers(world_with(2), Load(LEFT, "fit", ["fit"], LEFT, places=places))) == places


def test_no_more_are_joining_at_a_time_for_several_functions():
    world, report = world_with(2), Load(LEFT, "fit", ["other"], LEFT, computing=True)
    first = helpers(world, Load(2, "fit", ["fit"]))
    assert (len(first), helpers(world, report)) == (2, set())
    world.wait(JOINING_MS)
    assert len(helpers(world, report) - {"e2"}) == 2
