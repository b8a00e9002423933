"""What a call at a level has read of its references, while it waits or is queued."""

from __future__ import annotations

import pytest

from cloudburst_runtime.executor.kept import KeptEntries
from cloudburst_runtime.executor.tasks import LET_GO
from cloudburst_runtime.lattices import Atomic
from cloudburst_runtime.lattices.wrap import reveal
from cloudburst_runtime.levels import LEVELS, REPEATABLE
from cloudburst_runtime.messages import Args, Astray, Call, Entry, Get, Ref, Shed
from cloudburst_runtime.values import encode
from tests.levels_world import DIAMOND, Cluster

ALL_ON_E1 = ("e1", "e1", "e1")


def referring(*keys: str) -> Args:
    return Args(encode(((None,) * len(keys), {})), [*map(Ref, range(len(keys)), keys)])


def kept_values(cluster: Cluster) -> list[object]:
    """All that e1 has for its calls, but for its cache."""
    core = cluster.executors["e1"]
    entries = [entry for read in core.operations.snapshots.kept.values() for entry in read.values()]
    entries += [entry for task in core.tasks.values() for entry in (task.own or {}).values()]
    return [reveal(entry.lattice) for entry in entries if entry.lattice is not None]


@pytest.mark.parametrize("level", sorted(REPEATABLE))
def test_later_steps_find_what_one_has_got_that_was_handed_over(level):
    cluster = Cluster()
    cluster.outside("k", "old", 1)
    cluster.start("lww", number=7)
    cluster.start(level, args=referring("k"), schedule=ALL_ON_E1)
    cluster.outside("k", "new", 2)
    cluster.tell("node", "e1", Shed(["e3"]))
    assert reveal(cluster.running("e3").resolved[0]) == "new"
    cluster.end("e3")
    cluster.end("e1")
    assert cluster.get("e1", "k") == "new"


@pytest.mark.parametrize("level", sorted(REPEATABLE))
def test_nothing_is_kept_for_calls_that_have_let_go(level):
    cluster = Cluster(held_bytes_max=0)
    cluster.start("lww", number=7)
    for number in (1, 2, 3):
        cluster.outside(f"k{number}", number, number)
        cluster.start(level, number=number, args=referring(f"k{number}"))
    assert kept_values(cluster) == [1]
    cluster.outside("k2", "new", 9)
    cluster.end("e1")
    cluster.end("e1")
    assert cluster.running("e1").resolved is LET_GO
    assert cluster.get("e1", "k2") == "new"


@pytest.mark.parametrize("level", sorted(REPEATABLE))
@pytest.mark.parametrize("first", [None, "first"], ids=["missed", "read"])
def test_but_for_what_an_earlier_step_has_asked_for(level, first):
    cluster = Cluster(held_bytes_max=0)
    cluster.outside("other", "other", 1)
    if first:
        cluster.outside("k", first, 2)
    cluster.start(level, schedule=("e2", "e1", "e3"))
    assert cluster.get("e2", "k") == first
    cluster.start("lww", number=7)
    cluster.start("lww", number=8, args=referring("other"), schedule=("e1", "e4", "e4"))
    header = cluster.running("e2").header
    cluster.tell("c1", "e1", Call(header, 1, referring("k")))
    cluster.outside("k", "first", 2)
    cluster.end("e2")
    cluster.outside("k", "second", 3)
    while cluster.running("e1").id.number != 1:
        cluster.end("e1")
    assert cluster.running("e1").resolved is LET_GO
    assert cluster.get("e1", "k") == "first"


@pytest.mark.parametrize("level", LEVELS)
@pytest.mark.parametrize("is_known", [False, True], ids=["unknown", "known to be absent"])
def test_no_value_is_kept_while_another_key_is_waited_for(level, is_known):
    cluster = Cluster()
    cluster.outside("k", "old", 1)
    if is_known:
        cluster.start("lww", number=7)
        assert [cluster.get("e1", key) for key in ("k", "late")] == ["old", None]
        cluster.end("e1")
    cluster.start(level, args=referring("k", "late"), home="")
    assert kept_values(cluster) == []
    assert all(not read.found for read in cluster.executors["e1"].cache._outbox.open.values())
    cluster.outside("k", "new", 2)
    cluster.outside("late", "there", 3)
    assert [*map(reveal, cluster.running("e1").resolved.values())] == ["new", "there"]


def test_at_atomic_several_keys_are_asked_for_at_once():
    cluster = Cluster()
    cluster.start("atomic")
    cluster.held = lambda sender, receiver, message: isinstance(message, Get)
    op = cluster.ask("e1", "read", ["a", "b", "c", "a"])
    assert [get.keys for _, _, get in cluster.back] == [["a", "b", "c"]]
    cluster.release()
    assert cluster.replies[op] == [None] * 4


@pytest.mark.parametrize("level", sorted(REPEATABLE))
def test_what_a_step_beside_another_has_read_holds_though_it_is_handed_over(level):
    cluster = Cluster()
    cluster.outside("k", "old", 1)
    cluster.start(level, DIAMOND, schedule=("e2", "e1", "e3", "e4"))
    cluster.start("lww", number=7, schedule=("e1", "e2", "e2"))
    cluster.tell("c1", "e1", Call(cluster.running("e2").header, 1, referring("k")))
    cluster.end("e2")
    assert cluster.get("e3", "k") == "old"
    cluster.outside("k", "new", 2)
    cluster.tell("node", "e1", Shed(["e4"]))
    assert reveal(cluster.running("e4").resolved[0]) == "old"


def test_what_is_taken_back_makes_nothing_due_and_the_rest_still_does():
    kept, attempt = KeptEntries("e1", 1.0, 1), ("c1", 1, 0)
    for stamp, keys in enumerate(("ab", "xy"), 1):
        part = Atomic(stamp, "e2", encode(0), f"c2.{stamp}", tuple(keys))
        kept.keep(attempt, (keys[0], ()), Entry(0, part), False, is_atomic=True)
    kept.take_back(attempt, [("x", ())])
    assert "b" in kept.read(attempt).due
    assert "y" not in kept.read(attempt).due


@pytest.mark.parametrize("level", sorted(REPEATABLE))
class TestAKeyThatWasMissed:
    """One that a step waits for is found all the same, and so it is from then on."""

    def test_by_the_cache_beside_one_that_an_earlier_step_has_read(self, level):
        cluster = Cluster()
        cluster.outside("k", "k", 1)
        cluster.start("lww", number=7, schedule=("e2", "e4", "e4"))
        assert cluster.get("e2", "late") is None
        cluster.end("e2")
        cluster.start(level, home="")
        assert cluster.get("e1", "k") == "k"
        cluster.tell("c1", "e2", Call(cluster.running("e1").header, 1, referring("k", "late")))
        cluster.end("e1")
        cluster.outside("late", "there", 2)
        assert [*map(reveal, cluster.running("e2").resolved.values())] == ["k", "there"]

    @staticmethod
    def missed(level: str, waits_at: str) -> Cluster:
        cluster = Cluster()
        cluster.start(level, schedule=("e1", waits_at, "e1"), home="")
        assert cluster.get("e1", "late") is None
        cluster.tell("c1", waits_at, Call(cluster.running("e1").header, 1, referring("late")))
        return cluster

    def test_by_an_earlier_step_where_a_later_one_runs(self, level):
        cluster = self.missed(level, "e2")
        cluster.end("e1")
        cluster.outside("late", "there", 2)
        cluster.end("e2")
        assert cluster.get("e1", "late") == "there"

    def test_by_an_earlier_step_where_the_one_that_waited_is_handed_over(self, level):
        cluster = self.missed(level, "e1")
        cluster.start("lww", number=7, schedule=("e1", "e4", "e4"))
        cluster.end("e1")
        cluster.outside("late", "there", 2)
        cluster.tell("node", "e1", Shed(["e3"]))
        assert reveal(cluster.running("e3").resolved[0]) == "there"
        assert not any(isinstance(message, Astray) for message in cluster.told)
