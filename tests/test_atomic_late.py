"""What is published from a record some time after the commit, when keys were deleted or stores have died."""

from __future__ import annotations

import pytest

from cloudburst_runtime.anna.replica import ReplicaCore
from cloudburst_runtime.anna.transactions import record_key
from cloudburst_runtime.config import Config
from cloudburst_runtime.executor.atomic import TIMER as RECORDS_TIMER
from cloudburst_runtime.lattices.wrap import reveal
from cloudburst_runtime.messages import TAKEN, Delete, Failed, Failure, Inherit, Put
from tests.levels_world import Cluster
from tests.test_atomic_writes import run

LATER = 10**13


@pytest.fixture
def cluster() -> Cluster:
    made = Cluster()
    made.replica = ReplicaCore(Config(tombstones_max=3))
    return made


def refuse(cluster: Cluster, key: str, kind: str, **writes: object) -> None:
    """A call whose put of a key is answered with a failure, and never comes to the store."""
    cluster.held = lambda sender, receiver, message: isinstance(message, Put) and message.key == key
    run(cluster, 1, **writes)
    _, _, put = cluster.back.pop()
    cluster.release()
    cluster.tell("node", "e3", Failed(put.req, Failure(kind, "")))


def delete_others(cluster: Cluster) -> None:
    for number in range(1, 6):
        cluster.tell("c9", "node", Delete(number, f"other{number}", LATER + number))
    assert cluster.replica.records.deletions.forgotten > LATER


def test_a_refused_write_does_not_bring_back_a_key_of_whose_deletion_its_cache_has_heard(cluster):
    refuse(cluster, "y", "StorageFull", x="new", y="new")
    cluster.tell("c9", "node", Delete(1, "y", LATER))
    cluster.fire("e3", RECORDS_TIMER)
    assert cluster.stored("y").lattice is None
    cluster.fire("e3", RECORDS_TIMER)
    assert cluster.stored(record_key("c1.1")).lattice is None


def test_nor_does_a_second_attempt(cluster):
    run(cluster, 1, x="first")
    cluster.tell("c9", "node", Delete(1, "x", LATER))
    cluster.start("atomic", attempt=1, schedule=("e1", "e2", "e4"))
    cluster.put("e1", "x", "second")
    for name in ("e1", "e2", "e4"):
        cluster.end(name)
    assert (cluster.told[-1].attempt, cluster.told[-1].published) == (1, 0)
    assert cluster.stored("x").lattice is None


def test_a_refused_write_is_published_though_the_deletions_of_other_keys_were_forgotten(cluster):
    refuse(cluster, "y", "StorageFull", x="new", y="new")
    delete_others(cluster)
    cluster.fire("e3", RECORDS_TIMER)
    assert [reveal(cluster.stored(key).lattice) for key in "xy"] == ["new", "new"]


def test_an_heir_does_not_bring_back_a_key_whose_own_deletion_was_forgotten(cluster):
    run(cluster, 1, x="new")
    cluster.tell("c9", "node", Delete(9, "x", LATER))
    delete_others(cluster)
    cluster.tell("node", "e1", Inherit(1, at_once=True))
    assert cluster.stored("x").lattice is None


def test_nor_one_that_was_deleted_by_somebody_whose_clock_is_behind(cluster):
    cluster.now = 10_000.0
    run(cluster, 1, x="new")
    cluster.tell("c9", "node", Delete(1, "x", 1))
    cluster.tell("node", "e1", Inherit(1, at_once=True))
    assert cluster.stored("x").lattice is None


def test_a_call_commits_again_if_the_record_that_was_in_its_way_is_not_found(cluster):
    """The store that had it has died, and another one is asked."""
    refuse(cluster, record_key("c1.1"), TAKEN, x="new")
    assert (cluster.told[-1].failure, reveal(cluster.stored("x").lattice)) == (None, "new")
