"""At the levels with dependencies, keys that are read at once show what one after the other could."""

from __future__ import annotations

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
from cloudburst_runtime.messages import Entry, Get, GetReply, Update
from tests.executor_bench import messages
from tests.levels_world import Cluster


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
    assert [entry.lattice.value for entry in read.found] == list(range(count))
    for at, key in enumerate(keys):
        assert all(entry.version["node"] <= floors[key] for entry in read.found[:at])
    assert asked <= 4 * count


def with_an_update_on_its_way(level: str) -> Cluster:
    """e1 holds an old x, and no y, which was written after the new one."""
    cluster = Cluster()
    cluster.outside("x", "x1", 1)
    cluster.start(level)
    assert cluster.get("e1", "x") == "x1"
    cluster.held = lambda sender, receiver, message: receiver == "e1" and isinstance(message, Update)
    cluster.outside("x", "x2", 2)
    cluster.outside("y", "y2", 3)
    return cluster


@pytest.mark.parametrize(("level", "seen"), [("sk", "x1"), ("mk", "x2"), ("dsc", "x2")])
def test_a_function_finds_what_the_keys_before_depend_on(level, seen):
    cluster = with_an_update_on_its_way(level)
    assert [*map(reveal, cluster.replies[cluster.ask("e1", "read", ["y", "x"])])] == ["y2", seen]


def test_thousands_of_keys_that_have_changed_in_their_order_are_no_deep_recursion():
    cluster, keys = Cluster(), [f"k{number}" for number in range(2_000)]
    for stamp, key in enumerate(keys, 1):
        cluster.outside(key, 0, stamp)
    cluster.start("dsc")
    cluster.ask("e1", "read", keys)
    read, replies = InTurn(keys, {}), []
    read.take([Entry(0, None, {"node": 1})])  # as after a round in which the first had changed
    operations = cluster.executors["e1"].operations
    operations._read_in_turn(
        cluster.running("e1"), read, False, lambda found, _: replies.append(found) or [], 0
    )
    assert len(replies[0]) == len(keys)


@pytest.mark.parametrize(("level", "rounds"), [("sk", 1), ("dsc", 2)])
def test_and_so_does_a_session_of_the_notebook(level, rounds):
    client, asked = Requests(Config(), "c1", HybridClock(0)), []
    effects = client.on_store(Store(client.next_req(), "read", (["y", "x"],), ClientSession(level)), {}, 0)
    while gets := messages(effects, Get):
        [(_, get)] = gets
        asked.append(get.keys)
        entries = [Entry(0, Max(len(asked)), {"node": 3}) for _ in get.keys]
        effects = client.handle(Received("node", GetReply(get.req, entries, 3)), 0)
    [answer] = [effect for effect in effects if isinstance(effect, Answered)]
    assert asked == [["y", "x"], ["x"]][:rounds]
    assert answer.answer == [Max(1), Max(rounds)]
