"""Anti-entropy of one store: what it compares and when, its digests, and the deleted keys that it drops."""

from __future__ import annotations

from itertools import count, islice, pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudburst_runtime.anna.arcs import Arcs
from cloudburst_runtime.anna.reconcile import HASHED_MAX, PAUSE_MS, SWEPT_MAX
from cloudburst_runtime.anna.records import Records
from cloudburst_runtime.anna.replica import ReplicaCore
from cloudburst_runtime.anna.ring import PARTITIONS, partition_of
from cloudburst_runtime.anna.store import StoreCore
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Received, Send, Timer
from cloudburst_runtime.lattices import Max
from cloudburst_runtime.messages import (
    Compare,
    Compared,
    Delete,
    Heard,
    Put,
)
from tests.test_anna_store import CONFIG, Bench, sent


def test_what_has_changed_is_compared_once_and_then_all_rests() -> None:
    bench = Bench("s2")
    bench.tell("c1", Put(1, "k", Max(7)))
    bench.tell("s2", Heard(1, bench.told(0, 0)))
    compared: list[Compare] = []
    for _ in range(20):
        due = bench.store._armed
        if due is None:
            break
        bench.now = due
        for effect in bench.store.handle(Timer("store"), due):
            if isinstance(effect, Send) and isinstance(effect.message, Compare):
                compared.append(effect.message)
                bench.tell("s2", Compared(bench.epoch, effect.message.parts, []))
    else:
        raise AssertionError("it never rests")
    assert [len(message.parts) for message in compared] == [1]
    assert bench.now >= CONFIG.anti_entropy_ms


def test_much_that_has_changed_is_compared_bit_by_bit_and_all_of_it() -> None:
    bench = Bench("s2")
    keys = [f"k{number}" for number in range(4 * HASHED_MAX)]
    for key in keys:
        bench.store.handle(Received("c1", Put(1, key, Max(7))), bench.now)
    turns: dict[float, list[int]] = {}
    while len(turns) < 20 and bench.store.reconciler.due is not None:
        bench.now = now = bench.store.reconciler.due
        asked = [each for _, each in sent(bench.store.reconciler.overdue(now), Compare)]
        turns[now] = [part for each in asked for part in each.parts]
        bench.tell("s2", Compared(bench.epoch, turns[now], []))
    assert sorted(part for parts in turns.values() for part in parts) == sorted({*map(partition_of, keys)})
    assert len(turns) == 4
    assert all(later - earlier >= PAUSE_MS for earlier, later in pairwise(turns))


def test_what_has_changed_little_by_little_is_compared_once_a_second() -> None:
    bench, due, turns = Bench("s2"), {}, []
    for number in range(300):
        bench.now += 10.0
        bench.tell("c1", Put(1, f"k{number}", Max(7)))
        due.setdefault(partition_of(f"k{number}"), bench.now + CONFIG.anti_entropy_ms)
    while (now := bench.store.reconciler.due) is not None:
        turns.append(now)
        [(_, asked)] = sent(bench.store.reconciler.overdue(now), Compare)
        assert all(0 <= now - due.pop(part) <= 1000 for part in asked.parts)
        bench.now = now
        bench.tell("s2", Compared(bench.epoch, asked.parts, []))
    assert not due
    assert all(later - earlier >= 1000 for earlier, later in pairwise(turns))


STEPS = st.sampled_from(["put", "delete", "digest", "apart", "undo"])


@given(steps=st.lists(st.tuples(STEPS, st.integers(0, 3))))
def test_a_digest_that_was_kept_up_is_the_one_that_would_be_made_anew(steps: list[tuple[str, int]]) -> None:
    keys = list(islice((key for n in count() if partition_of(key := f"k{n}") == 7), 4))
    records, apart, changes = Records(Config(tombstones_max=1)), {}, []
    arcs = Arcs(records)
    records.deletions.on_forget = arcs.drop
    for stamp, (what, index) in enumerate([*steps, ("digest", 0)], 1):
        key = keys[index]
        if what == "digest":
            anew = Arcs(records)
            anew.part(apart)
            assert (arcs.count(7), arcs.digest(7)) == (len(records.live), anew.digest(7))
            assert (arcs.digest(7, True), sorted(arcs.have(7))) == (
                anew.digest(7, True),
                sorted(anew.have(7)),
            )
            assert (arcs.digest(7, True) != arcs.digest(7)) == bool(records.deleted.keys() - apart)
            assert bool(arcs.digest(7)) == bool(records.live.keys() - apart)
        elif what == "apart":
            arcs.part(apart := {key: None})
        elif what == "undo":
            if changes:
                records.undo(changes.pop())
                changes.clear()
            arcs.forget_digests()
        else:
            changes.append(records.keep(key, stamp, Max(stamp) if what == "put" else None))
            arcs.add(key)


def test_of_an_arc_only_the_keys_that_have_changed_are_hashed_again() -> None:
    records = Records(Config())
    keys = list(islice((key for n in count() if partition_of(key := f"k{n}") == 7), 10))
    for key in keys:
        records.keep(key, 0, Max(1))
    arcs = Arcs(records)
    assert arcs.effort(7) == 10
    before = arcs.digest(7)
    records.keep(keys[3], 0, Max(2))
    arcs.add(keys[3])
    assert arcs.effort(7) == 1
    assert arcs.digest(7) != before


def test_deleted_keys_are_looked_at_once_however_often_their_arc_or_the_ring_changes() -> None:
    records = Records(Config())
    stays, *deleted = islice((key for n in count() if partition_of(key := f"k{n}") == 7), 10)
    for key in deleted:
        records.keep(key, 1, None)
    arcs = Arcs(records)
    before = arcs.digest(7, deleted=True)
    records.keep(stays, 0, Max(1))
    arcs.add(stays)
    assert arcs.effort(7) == 1
    live = arcs.digest(7)
    arcs.part({"elsewhere": None})
    assert arcs.effort(7) == 0
    records.deleted.clear()  # who looked at them again would notice
    assert arcs.digest(7, deleted=True) == live + before


def test_a_write_that_was_taken_back_leaves_no_trace_in_the_digest() -> None:
    records = Records(Config())
    records.keep("k", 0, Max(1))
    before = Arcs(records).digest("k")
    records.undo(records.keep("k", 0, Max(2)))
    assert Arcs(records).digest("k") == before


def test_a_deletion_that_is_forgotten_is_compared_no_more() -> None:
    replica = ReplicaCore(Config(tombstones_max=1))
    reconciler = StoreCore(CONFIG, replica).reconciler
    reconciler.index()
    arcs, records = reconciler._arcs, replica.records
    records.keep("k", 1, None)
    arcs.add("k")
    assert arcs.digest(partition_of("k"), deleted=True)
    records.keep("other", 2, None)
    assert not arcs.digest(partition_of("k"), deleted=True)


def _after_a_handover_of_deleted_keys() -> tuple[Bench, set[str]]:
    """A store whose ring has just settled, and the deleted keys that are others' now."""
    bench = Bench(replication=1)
    deleted = [f"gone{n}" for n in range(10 * SWEPT_MAX)]
    for req, key in enumerate(deleted):
        bench.tell("c1", Delete(req, key, 1))
        bench.tell("c2", Put(req, f"k{req}", Max(1)))
    bench.ring(["node", "s2"], [["node"]])
    bench.tell("s2", Compare(bench.epoch, [*range(PARTITIONS)], [b""] * PARTITIONS, True))
    bench.ring(["node", "s2"])
    assert bench.store.owners is not None
    of = bench.store.owners.of
    assert all(of(key) == ("node",) for key in bench.store.replica.records.live)
    return bench, {key for key in deleted if of(key) == ("s2",)}


def _left_after_each_pause(bench: Bench, keys: set[str]) -> list[int]:
    left = []
    for _ in range(12):
        left.append(len(keys & bench.store.replica.records.deleted.keys()))
        bench.now += PAUSE_MS
        bench.store.handle(Timer("store"), bench.now)
        bench.store.validate()
    return left


@pytest.mark.parametrize("refused", [False, True])
def test_deleted_keys_that_others_keep_now_are_dropped_little_by_little(refused: bool) -> None:
    bench, others = _after_a_handover_of_deleted_keys()
    assert bench.store.reconciler.due is not None
    if refused:
        bench.store.reconciler.taken_back()
        bench.store.reconciler.begin_again(bench.now)
        bench.store.counts()
    left = [len(others), *_left_after_each_pause(bench, others)]
    assert all(before - after < 2 * SWEPT_MAX for before, after in pairwise(left))
    assert left[-1] == 0
    assert len(bench.store.replica.records.deleted) == 10 * SWEPT_MAX - len(others)


def test_no_deleted_key_is_dropped_while_parts_change_hands_again() -> None:
    bench, others = _after_a_handover_of_deleted_keys()
    bench.ring(["node", "s2", "s3"], [["node", "s2"], ["node"]])
    left = _left_after_each_pause(bench, others)
    assert left[-1] == left[0] > 0
