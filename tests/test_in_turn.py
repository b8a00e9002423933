"""At the levels with dependencies, keys that are read at once show what one after the other could."""

from __future__ import annotations

import traceback

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudburst_runtime.anna.in_turn import InTurn
from cloudburst_runtime.client.calls import Answered, Store
from cloudburst_runtime.client.requests import Requests
from cloudburst_runtime.client.session import ClientSession
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Received
from cloudburst_runtime.ids import HybridClock
from cloudburst_runtime.lattices import Max
from cloudburst_runtime.lattices.wrap import reveal
from cloudburst_runtime.messages import Entry, Get, GetReply, Members, Ring
from tests.executor_bench import messages
from tests.levels_world import Cluster, with_an_update_on_its_way


@given(st.integers(1, 60), st.randoms(use_true_random=False), st.floats(0, 1))
def test_each_entry_includes_those_before_it_and_no_key_is_asked_for_often(count, random, changing):
    """Before each key is looked up, the store may change it."""
    keys, versions, asked, seq = [*map(str, range(count))], {}, 0, 0
    read, floors = InTurn(keys, {}), {}
    while read.wanted:
        asked += len(read.wanted)
        for key in read.wanted:
            if random.random() < changing:
                versions[key] = seq = seq + 1
            floors[key] = read.floor.get("node", 0)
        read.take([Entry(0, Max(int(key)), {"node": versions.get(key, 0)}) for key in read.wanted])
    assert [entry.lattice.value for entry in read.entries()] == list(range(count))
    for at, key in enumerate(keys):
        assert all(entry.version["node"] <= floors[key] for entry in read.entries()[:at])
    assert asked <= 4 * count


def test_a_key_that_is_named_twice_has_one_value():
    read, first = InTurn(["x", "y", "x"], {}), Entry(0, Max(1), {"node": 1})
    read.take([first, Entry(0, Max(2), {"s2": 1})])
    assert read.wanted == ["y"]
    read.take([second := Entry(0, Max(3), {"s2": 2})])
    assert (read.wanted, read.entries()) == ([], [first, second, first])


@pytest.mark.parametrize(("level", "seen"), [("sk", "x1"), ("mk", "x2"), ("dsc", "x2")])
def test_a_function_finds_what_the_keys_before_depend_on(level, seen):
    cluster = with_an_update_on_its_way(level)
    assert [*map(reveal, cluster.replies[cluster.ask("e1", "read", ["y", "x"])])] == ["y2", seen]


def test_a_reference_whose_key_is_gone_by_a_later_round_is_waited_for():
    cluster, answers = Cluster(), []
    cluster.outside("y", "y1", 1)
    cluster.start("dsc")
    assert [cluster.get("e1", key) for key in "yx"] == ["y1", None]
    read, operations = InTurn(["y", "x"], {}), cluster.executors["e1"].operations
    read.wanted = ["y"]  # as in a round that has got narrow
    task = cluster.running("e1")
    cluster.perform(
        "e1", operations._read_in_turn(task, read, True, lambda *got: answers.append(got) or [], 0)
    )
    cluster.settle()
    assert not answers
    cluster.outside("x", "x2", 2)
    assert [reveal(entry.lattice) for entry in answers[0][0]] == ["y1", "x2"]


def test_rounds_that_the_cache_answers_are_no_recursion(monkeypatch):
    """There are hundreds if thousands of keys have changed in their order."""
    cluster, keys, depths = Cluster(), [f"k{number}" for number in range(100)], []
    for stamp, key in enumerate(keys, 1):
        cluster.outside(key, 0, stamp)
    cluster.start("dsc")
    cluster.ask("e1", "read", keys)

    def take_one(read, entries):
        depths.append(len(traceback.extract_stack()))
        read.found[read.wanted[0]] = entries[0]
        read.wanted = keys[len(read.found) :]

    monkeypatch.setattr(InTurn, "take", take_one)
    assert len(cluster.replies[cluster.ask("e1", "read", keys)]) == len(depths) == len(keys)
    assert len(set(depths)) == 1


def read_by_the_notebook(level, stores, keys, value_of, floor):
    """``value_of(key, times)``: what a store says when it is asked for the key for so many times."""
    client, asked = Requests(Config(), "c1", HybridClock(0)), []
    if stores > 1:
        client.handle(Received("node", Ring(1, Members(["node", "s2"]), 2, live=["node", "s2"])), 0)
    effects = client.on_store(Store(client.next_req(), "read", (keys,), ClientSession(level)), floor, 0)
    while gets := messages(effects, Get):
        asked += [key for _, get in gets for key in get.keys]
        for store, get in gets:
            entries = [Entry(0, Max(value_of(key, asked.count(key))), {store: 3}) for key in get.keys]
            effects = client.handle(Received(store, GetReply(get.req, entries, 3)), 0)
    [answer] = [effect for effect in effects if isinstance(effect, Answered)]
    return answer.answer


@pytest.mark.parametrize(("level", "stores", "rounds"), [("sk", 2, 1), ("dsc", 1, 1), ("dsc", 2, 2)])
def test_a_session_of_the_notebook_asks_again_unless_one_store_has_answered(level, stores, rounds):
    answer = read_by_the_notebook(level, stores, ["y", "x"], lambda key, times: times, {})
    assert answer == [Max(1), Max(rounds)]


@pytest.mark.parametrize("stores", [1, 2])
def test_there_a_key_that_is_named_twice_gives_no_other_its_value(stores):
    floor = dict.fromkeys(["node", "s2"][:stores], 3)
    answer = read_by_the_notebook("dsc", stores, ["1", "1", "2"], lambda key, times: int(key), floor)
    assert answer == [Max(1), Max(1), Max(2)]
