"""A MULTIEXEC step that is handed over between two tries goes on from what it has read and written."""

import pytest

from cloudburst_runtime.lattices.wrap import reveal
from cloudburst_runtime.messages import Failure, Result, Shed, Update
from tests.levels_world import FIRST, Cluster


def at_first_try(level):
    """On e4."""
    cluster = Cluster()
    cluster.outside("k", "old", stamp=1)
    cluster.now = 1.0
    cluster.start(level, FIRST)
    assert cluster.get("e1", "k") == "old"
    cluster.end("e1")
    cluster.end("e2")
    return cluster


def try_again_on_e1(cluster, failure=None):
    cluster.end("e4", failure, invalid=failure is None)
    cluster.start("lww", number=2, schedule=["e4"] * 3)
    cluster.end("e3")
    cluster.tell("node", "e4", Shed(["e1"]))


@pytest.mark.parametrize("level", ["lww", "dsrr", "dsc", "atomic"])
def test_it_reads_its_own_writes_and_they_stay(level):
    cluster = at_first_try(level)
    cluster.held = lambda sender, receiver, message: receiver == "e1" and isinstance(message, Update)
    cluster.put("e4", "k", "mine")
    try_again_on_e1(cluster)
    assert reveal(cluster.executors["e1"].cache.peek("k", {}).lattice) == "old"
    cached = cluster.executors["e1"].operations.levels.peek(cluster.running("e1"), "k")
    assert cached is None or reveal(cached.lattice) == "mine"
    cluster.release()
    assert cluster.get("e1", "k") == "mine"
    cluster.end("e1")
    assert reveal(cluster.stored("k").lattice) == "mine"
    assert not cluster.kept()


@pytest.mark.parametrize("level", ["lww", "dsrr", "dsc", "atomic"])
def test_its_later_write_wins_whatever_the_clocks_say(level):
    cluster = at_first_try(level)
    cluster.executors["e4"].clock.observe(10**6)
    cluster.put("e4", "new", "first")
    try_again_on_e1(cluster)
    cluster.put("e1", "new", "second")
    cluster.end("e1")
    assert reveal(cluster.stored("new").lattice) == "second"


@pytest.mark.parametrize("level", ["dsrr", "atomic"])
def test_its_reads_repeat(level):
    cluster = at_first_try(level)
    cluster.outside("j", "read", stamp=2)
    assert cluster.get("e4", "j") == "read"
    cluster.outside("j", "later")
    try_again_on_e1(cluster)
    assert cluster.get("e1", "j") == "read"


def test_it_fails_with_what_it_had_raised_if_nothing_is_valid():
    cluster = at_first_try("lww")
    try_again_on_e1(cluster, Failure("user", "broken"))
    cluster.end("e1", invalid=True)
    assert [each.failure.message for each in cluster.told if isinstance(each, Result)] == ["broken"]
