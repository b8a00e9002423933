"""What may take long to load is not brought to all the executors that downloads have brought."""

import pytest

from cloudburst_runtime.messages import Cleared, Doing, Load, Shed, Unread
from cloudburst_runtime.scheduler.rations import PATIENCE_MS
from tests.scheduling import World, fn, sent, spawned

FURTHER = 12
NEEDS = {"fit": ["sklearn"]}


def amid_downloads(cores=2, **said):
    """The further executors have just ended one each."""
    world = World(executors_min=2, executors_max=32, cores=cores)
    world.hello("e1", "e2")
    world.register("c1", fn("fetch"), fn("fit"))
    world.say("e2", Load(0, "fetch"))
    further = spawned(world.say("e1", Load(FURTHER, "fetch", ["fetch"], FURTHER, **said)))
    world.hello(*further)
    world.wait(200)
    for name in further:
        world.say(name, Load(0))
    return world


def mixed(**said):
    """Of so many fits that samples do not use them up."""
    return Load(1_000, "fetch", ["fetch", "fit"], 1_000, counts=[100, 900], needs=NEEDS, **said)


def holders(effects):
    return {name for shed in sent(effects, Shed) if "fit" in shed.granted for name in shed.to}


@pytest.mark.parametrize("cores", [2, 5])
def test_as_many_as_there_are_cores_get_it_and_the_others_go_on_with_downloads(cores):
    world = amid_downloads(cores)
    effects = world.say("e1", mixed())
    assert len(holders(effects)) == cores
    assert len({name for shed in sent(effects, Shed) for name in shed.to}) == FURTHER
    assert set(world.lease("c1", "fit").placement[0]) == holders(effects)


def test_a_regular_one_counts_while_it_runs_the_function():
    world = amid_downloads()
    world.say("e2", Load(0, "fit"))
    assert len(holders(world.say("e1", mixed()))) == 1


def test_holders_get_one_call_and_then_a_queue_by_which_they_measure_it():
    world = amid_downloads()
    [first] = sent(world.say("e1", Load(8, "fetch", ["fit"], 8, needs=NEEDS)), Shed)
    assert len(first.to) == len(set(first.to)) == 2
    [second] = sent(world.say(first.to[0], Load(0)), Shed)
    assert second.to == first.to[:1] * 4


def test_nobody_is_started_for_what_has_holders_enough():
    world, report = amid_downloads(), Load(500, "fetch", ["fit"], 500, needs=NEEDS)
    assert not spawned(world.say("e1", report) + world.say("e1", report))


@pytest.mark.parametrize("said", [{"cleared": ["fit"]}, {"asking": True}, {"called": ["fit"]}], ids=str)
def test_all_get_what_sleeps_or_may_be_waited_for(said):
    assert len(holders(amid_downloads().say("e1", mixed(**said)))) == FURTHER


def test_that_others_sleep_says_nothing_of_it():
    assert len(holders(amid_downloads().say("e1", mixed(cleared=["fetch"])))) == 2


@pytest.mark.parametrize(("library", "count"), [("sklearn", FURTHER), ("requests", 2)])
def test_all_get_it_that_have_its_libraries(library, count):
    world = amid_downloads(needs={"fetch": [library]}, cleared=["fetch"])
    assert len(holders(world.say("e1", mixed()))) == count


@pytest.mark.parametrize(("doing", "count"), [("fit", 0), ("fetch", 2)])
def test_holders_that_are_held_by_something_else_are_replaced(doing, count):
    world = amid_downloads()
    first = holders(world.say("e1", mixed()))
    for name in first:
        world.say(name, Doing(doing))
        world.say(name, Load(0, doing))
    world.wait(PATIENCE_MS - 300)
    assert not holders(world.say("e1", mixed()))
    world.wait(300)
    assert len(holders(world.say("e1", mixed())) - first) == count


def test_a_client_that_speaks_for_a_silent_executor_brings_it_to_no_more():
    world = amid_downloads()
    first = holders(world.say("e1", mixed()))
    world.wait(300)
    world.say("c1", Unread("e1", Load(900, "fetch", ["fetch", "fit"], 900)))
    assert set(world.lease("c1", "fit").placement[0]) == first


def test_one_download_among_the_fits_is_given_away_once():
    world = amid_downloads()
    effects = world.say("e1", Load(901, "fetch", ["fetch", "fit"], 901, counts=[1, 900], needs=NEEDS))
    assert [len(shed.to) for shed in sent(effects, Shed) if not shed.granted] == [1]


def test_a_holder_without_a_queue_clears_it_for_all():
    world = amid_downloads()
    first = holders(world.say("e1", Load(500, "fetch", ["fit"], 500, needs=NEEDS)))
    assert len(first | holders(world.say(min(first), Cleared(["fit"])))) == FURTHER


def test_functions_with_needs_of_their_own_get_holders_of_their_own():
    world, names = amid_downloads(), [*"abcdef"]
    world.register("c1", *map(fn, names))
    report = Load(6, "fetch", names, 6, counts=[1] * 6, needs={name: [f"{name}()"] for name in names})
    sheds = sent(world.say("e1", report), Shed)
    assert [(shed.granted, len(shed.to)) for shed in sheds] == [([name], 1) for name in names]


def test_no_call_is_put_behind_a_long_one_of_its_like():
    world = amid_downloads()
    for name in holders(world.say("e1", mixed())):
        world.say(name, Doing("fit"))
    world.wait(300)
    assert not holders(world.say("e1", mixed()))
