"""A MULTIEXEC step goes on from the inputs that it tries, and from no others."""

import pytest

from cloudburst_runtime.lattices.wrap import reveal, siblings
from cloudburst_runtime.messages import Args, Astray, Call, Cancel, DagNode, Failure, Pin, Plan, Ref, Result
from cloudburst_runtime.values import encode
from tests.levels_world import EDGES, FIRST, NAMES, Cluster

BROKEN = Failure("user", "broken")


def racing(level):
    """Two steps run, on e2 and e3; e4 waits for them."""
    cluster = Cluster()
    cluster.outside("k", "old", stamp=1)
    cluster.now = 1.0
    cluster.start(level, FIRST)
    cluster.end("e1")
    return cluster


def failures(cluster):
    return [each.failure for each in cluster.told if isinstance(each, Result)]


@pytest.mark.parametrize("level", ["dsrr", "atomic"])
def test_an_input_changes_what_is_read_when_it_is_tried_and_not_when_it_comes(level):
    cluster = racing(level)
    cluster.end("e2")
    assert cluster.get("e4", "k") == "old"
    cluster.put("e3", "k", "late")
    cluster.end("e3")
    assert cluster.get("e4", "k") == "old"
    cluster.end("e4", invalid=True)
    assert cluster.get("e4", "k") == "late"


@pytest.mark.parametrize("level", ["sk", "mk", "dsc"])
def test_a_write_does_not_replace_that_of_an_input_that_was_not_tried(level):
    cluster = racing(level)
    cluster.end("e2")
    cluster.put("e3", "new", "unseen")
    cluster.end("e3")
    cluster.put("e4", "new", "mine")
    assert sorted(siblings(cluster.stored("new").lattice)) == ["mine", "unseen"]


@pytest.mark.parametrize(("order", "failure"), [(["e3", "e2"], BROKEN), (["e2", "e3"], None)])
def test_nothing_is_published_of_a_step_that_failed_or_was_outrun(order, failure):
    cluster = racing("atomic")
    cluster.put("e2", "won", 1)
    cluster.put("e3", "k", "half")
    for name in order:
        cluster.end(name, failure if name == "e3" else None)
    cluster.end("e4")
    assert [reveal(cluster.stored(key).lattice) for key in ("won", "k")] == [1, "old"]


def test_nothing_is_published_of_a_try_that_failed():
    cluster = racing("atomic")
    cluster.put("e2", "k", "whole")
    cluster.end("e2")
    cluster.put("e4", "k", "half")
    cluster.put("e4", "new", "half")
    cluster.end("e4", BROKEN)
    cluster.end("e3")
    assert cluster.get("e4", "new") is None
    cluster.end("e4")
    assert reveal(cluster.stored("k").lattice) == "whole"


@pytest.mark.parametrize("level", ["dsrr", "atomic"])
def test_the_reads_of_a_step_that_was_outrun_repeat_until_it_is_cancelled(level):
    cluster = racing(level)
    assert cluster.get("e3", "k") == "old"
    cluster.end("e2")
    cluster.end("e4")
    cluster.outside("k", "later")
    assert cluster.get("e3", "k") == "old"
    for name in cluster.executors:
        cluster.tell("c1", name, Cancel("c1", 1, 0))
    assert not cluster.kept()


def test_a_home_that_is_cancelled_last_does_not_read_another_version():
    cluster = Cluster()
    cluster.outside("k", "old", stamp=1)
    cluster.start("dsrr", FIRST, agreeing=True)
    cluster.end("e1")
    assert cluster.get("e3", "k") == "old"
    cluster.tell("c1", "e3", Cancel("c1", 1, 0))
    cluster.outside("k", "later")
    assert cluster.ask("e2", "read", ["k"]) not in cluster.replies
    assert isinstance(cluster.told[-1], Astray)


@pytest.mark.parametrize("level", ["lww", "dsrr", "dsc", "atomic"])
def test_a_reference_has_what_the_input_of_each_try_has_written(level):
    cluster = racing(level)
    args = Args(encode(((None,), {})), [Ref(0, "k")])
    cluster.tell("c1", "e4", Call(cluster.running("e2").header, 3, args))
    cluster.end("e2")
    assert reveal(cluster.running("e4").resolved[0]) == "old"
    cluster.end("e4", invalid=True)
    cluster.put("e3", "k", "late")
    cluster.end("e3")
    assert reveal(cluster.running("e4").resolved[0]) == "late"


@pytest.mark.parametrize("level", ["lww", "dsrr", "dsc"])
def test_a_reference_stays_as_it_was_if_a_try_deletes_its_key(level):
    cluster = racing(level)
    cluster.tell(
        "c1", "e4", Call(cluster.running("e2").header, 3, Args(encode(((None,), {})), [Ref(0, "k")]))
    )
    cluster.end("e2")
    cluster.ask("e4", "delete", "k")
    cluster.end("e4", invalid=True)
    cluster.end("e3")
    assert reveal(cluster.running("e4").resolved[0]) == "old"


def with_races(*names):
    """A diamond has begun in which these functions are MULTIEXEC ones."""
    cluster = Cluster()
    plan = Plan(
        9, "p", [DagNode(name, [] if name in names else None) for name in NAMES], [1] * 4, EDGES[FIRST]
    )
    for name in cluster.executors:
        cluster.tell("node", name, Pin([], [plan]))
    cluster.start("lww", plan.number)
    return cluster


def test_a_race_can_do_without_another_one_that_has_no_winner():
    cluster = with_races("f1", "f3")
    for name in cluster.executors:
        cluster.end(name, invalid=name == "e2")
    assert failures(cluster) == [None]


def test_a_source_may_have_invalid_results():
    cluster = with_races("f0")
    for name in cluster.executors:
        cluster.end(name)
    assert failures(cluster) == [None]


@pytest.mark.parametrize(("failure", "said"), [(None, "'f0' gave an invalid result"), (BROKEN, "broken")])
def test_a_source_has_one_try(failure, said):
    cluster = with_races("f0")
    cluster.end("e1", failure, invalid=failure is None)
    assert [each.message for each in failures(cluster)] == [said]
