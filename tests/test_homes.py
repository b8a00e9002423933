"""Clients begin with different executors: a call is not stolen from behind C code of another client's."""

import pytest

from cloudburst_runtime.messages import Hello
from tests.scheduling import World, dag, fn


@pytest.fixture
def world():
    world = World(executors_min=3, held={"x": ["e1"]})
    world.hello("e1", "e2", "e3")
    world.join("c1", "c2", "c3", "c4", "c5")
    world.register("c1", fn("a"), fn("b"))
    return world


def firsts(world, *clients, **options):
    return [world.lease(client, "a", **options).placement[0][0] for client in clients]


def test_each_client_that_calls_has_its_own_first_executor_and_keeps_it(world):
    assert firsts(world, "c2", "c4", "c5", "c1", "c4") == ["e1", "e2", "e3", "e1", "e2"]


def test_it_is_the_same_for_all_steps_and_none_is_left_out(world):
    world.define("c1", dag("p", "ab", "ab"))
    firsts(world, "c1")
    assert world.lease("c2", "p", "dag").placement == [["e2", "e3", "e1"]] * 2


def test_a_new_kernel_finds_the_executor_of_the_last_one(world):
    firsts(world, "c1", "c2")
    world.lose("c1")
    assert firsts(world, "c3", "c2") == ["e1", "e2"]


def test_who_holds_the_references_still_goes_first(world):
    assert firsts(world, "c1", "c2", refs=["x"]) == ["e1", "e1"]


def test_the_client_of_a_function_takes_no_rank(world):
    world.say("c6", Hello("c6", "client", world.core.pool.executors["e1"].pid))
    assert firsts(world, "c1", "c6", "c2") == ["e1", "e1", "e2"]


def test_what_feeds_a_batch_stays_as_it_is(world):
    world.register("c1", fn("batches", batching=True))
    world.define("c1", dag("p", ["a", "batches"], ("a", "batches")))
    assert world.lease("c1", "p", "dag").placement == world.lease("c2", "p", "dag").placement


def test_executors_that_came_under_load_are_nobodys_first(world):
    spare = world.core.pool.executors["e3"]
    spare.regular, spare.functions = False, {"a": None}
    world.core.placing.moved()
    orders = [world.lease(client, "a").placement[0] for client in ("c1", "c2", "c3")]
    assert orders == [["e1", "e2", "e3"], ["e2", "e1", "e3"], ["e1", "e2", "e3"]]


def test_a_class_is_called_where_the_first_client_has_had_it_built(world):
    world.register("c1", fn("m", kind="class"))
    world.define("c1", dag("p", "am", "am"))
    assert world.lease("c1", "m").placement == world.lease("c2", "m").placement == [["e1", "e2", "e3"]]
    assert world.lease("c2", "p", "dag").placement == [["e1", "e2", "e3"]] * 2


def test_the_executor_of_a_batching_function_is_nobodys_first():
    world = World(executors_min=2)
    world.hello("e1", "e2")
    world.join("c1", "c2")
    world.register("c1", fn("a"), fn("batches", batching=True))
    assert firsts(world, "c1", "c2") == ["e1", "e1"]
