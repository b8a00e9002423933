"""The records of a replica, and what of them lies on disk: as a model, and by what it asks of the disk."""

from __future__ import annotations

import tracemalloc
from collections.abc import Callable
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudburst_runtime.anna.durable import (
    FORMAT,
    Damaged,
    Here,
    dag_place,
    function_place,
    key_of,
    pack,
    unpack,
    version_place,
)
from cloudburst_runtime.anna.journal import TIMER
from cloudburst_runtime.anna.stored import Cold, Stored
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Received, Send, SetTimer, Timer
from cloudburst_runtime.lattices import LWW, Max, SetLattice
from cloudburst_runtime.messages import (
    DagNode,
    DagSpec,
    Delete,
    Failed,
    FunctionSpec,
    Get,
    GetVersion,
    History,
    Put,
    PutReply,
    VersionReply,
)
from cloudburst_runtime.values import Value, decode, encode
from tests.owners_world import FillingDisk
from tests.stored import Disk, Store

# ---------------------------------------------------------------- the form on disk


@given(key=st.text(min_size=1), seq=st.integers(0, 2**56))
def test_a_place_names_its_key(key: str, seq: int) -> None:
    try:
        place = version_place(key, seq)
    except UnicodeEncodeError:
        return
    assert (place[:1], key_of(place), int.from_bytes(place[-8:], "big")) == (b"k", key, seq)


RECORDS = {
    version_place("k", 7): Stored(Max(3), 5, 7, {"s2": 4}, 11, "c1", 8),
    version_place("gone", 8): Stored(None, 9, 8, None, 9, "c1"),
    version_place("set", 9): Stored(SetLattice({b"a": None}), 0, 9, None, 1, "e1", 1),
    version_place("large", 10): Stored(
        LWW(1, "c1", Value(b"x", [memoryview(b"y" * 5000)])), 0, 10, nbytes=5001
    ),
    function_place("f"): FunctionSpec("f", 3, b"payload"),
    dag_place("d"): DagSpec("d", [DagNode("f")]),
    b"m": Here(FORMAT, "node", 4),
}


@pytest.mark.parametrize("place", RECORDS, ids=key_of)
def test_what_is_written_is_read_again(place: bytes) -> None:
    record = RECORDS[place]
    assert unpack(place, pack(place, record)) == record


@pytest.mark.parametrize("place", RECORDS, ids=key_of)
def test_each_damaged_byte_is_noticed(place: bytes) -> None:
    data = pack(place, RECORDS[place])
    for index in range(0, len(data), max(1, len(data) // 200)):
        wrong = bytearray(data)
        wrong[index] ^= 0x10
        with pytest.raises(Damaged):
            unpack(place, bytes(wrong))
    for cut in range(0, len(data), max(1, len(data) // 50)):
        with pytest.raises(Damaged):
            unpack(place, data[:cut])
    with pytest.raises(Damaged):
        unpack(place + b"x", data)


def test_a_large_value_is_copied_once_on_its_way_to_disk_and_not_at_all_on_its_way_back() -> None:
    """Nobody is served meanwhile. Room is taken for half as much again, and never touched."""
    place, size = version_place("k", 1), 1_000_000
    record = Stored(LWW(1, "c1", Value(b"", [memoryview(bytes(size))])), 0, 1)
    data = bytes(pack(place, record))
    assert most_bytes(lambda: pack(place, record)) < 1.6 * size
    assert most_bytes(lambda: unpack(place, data)) < 0.1 * size
    assert unpack(place, data) == record


def most_bytes(work: Callable[[], object]) -> int:
    tracemalloc.start()
    try:
        work()
        return tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()


def test_what_is_read_out_of_a_view_does_not_change_with_it() -> None:
    """The views of a file last until its next record is asked for."""
    place, record = version_place("k", 1), Stored(LWW(1, "c1", Value(b"", [memoryview(b"buffer")])), 0, 1)
    data = pack(place, record)
    found = unpack(place, memoryview(data).toreadonly())
    data[:] = bytes(len(data))
    assert found == record


def test_a_large_value_is_left_on_disk_until_it_is_asked_for() -> None:
    place = version_place("large", 10)
    cold = unpack(place, pack(place, RECORDS[place]), 100)
    assert isinstance(cold, Stored)
    assert (cold.lattice, cold.nbytes, cold.seq) == (Cold("lww"), 5001, 10)


# ---------------------------------------------------------------- what survives


def test_nothing_leaves_before_it_is_on_disk_and_a_batch_is_written_at_once() -> None:
    store = Store(Disk())
    before = store.disk.writes
    puts = [Received("c1", Put(req, f"k{req}", Max(req))) for req in range(1, 6)]
    effects = store.journal.handle_all(puts, 0.0)
    assert [type(effect.message) for effect in effects] == [PutReply] * 5
    assert store.disk.writes == before + 1
    assert Store(store.disk).get("k5") == Max(5)


def test_a_put_that_is_not_waited_for_is_written_soon() -> None:
    store = Store(Disk())
    before = store.disk.writes
    effects = store.journal.handle(Received("c1", Put(1, "k", Max(1), sync=False)), 50.0)
    assert [type(effect) for effect in effects] == [Send, SetTimer]
    assert store.disk.writes == before
    assert store.get("k") == Max(1)
    assert store.journal.handle(Timer(TIMER), 150.0) == []
    assert Store(store.disk).get("k") == Max(1)


def test_a_version_stays_on_a_full_disk_until_one_after_it_is_there() -> None:
    store = Store(Disk())
    store.put("k", 1, "a" * 3_000)
    store.disk.bytes_max = sum(map(len, store.disk.data.values()))
    store.put("k", 2, "b" * 4_000, sync=False)
    assert type(store.put("k", 3, "c" * 5_000)) is Failed
    store.disk.bytes_max = 10**9
    assert Store(store.disk).text("k") == "a" * 3_000
    store.journal.handle(Timer(TIMER), 0.0)
    assert Store(store.disk).text("k") == "b" * 4_000


def test_a_put_that_brings_nothing_new_waits_until_what_includes_it_is_on_disk() -> None:
    store = Store(Disk())
    store.ask(Put, "k", Max(5), sync=False)
    assert type(store.ask(Put, "k", Max(3))) is PutReply
    assert Store(store.disk).get("k") == Max(5)
    before = store.disk.writes
    assert type(store.ask(Put, "k", Max(4))) is PutReply
    assert store.disk.writes == before


def test_a_put_that_brings_nothing_new_is_refused_with_the_one_that_includes_it() -> None:
    store = Store(Disk())
    store.disk.bytes_max = sum(map(len, store.disk.data.values()))
    effects = store.journal.handle_all([Received(peer, Put(1, "k", Max(5))) for peer in ("c1", "c2")], 0.0)
    assert [type(effect.message) for effect in effects if type(effect) is Send] == [Failed, Failed]
    assert store.replica.key_count == 0


@pytest.mark.parametrize("stamp", [5, 4], ids=["the same", "an earlier one"])
def test_it_is_refused_also_if_there_is_room_by_its_turn(stamp: int) -> None:
    store = Store(Disk())
    store.put("other", 1, "a" * 3_000)
    store.disk.bytes_max = sum(map(len, store.disk.data.values()))
    asked = {
        "c1": Put(1, "k", LWW(5, "c1", encode("b"))),
        "c2": Delete(1, "other", 9),
        "c3": Put(1, "k", LWW(stamp, "c1", encode("b"))),
        "c4": Put(1, "large", LWW(5, "c4", encode("c" * 9_000))),
    }
    effects = store.journal.handle_all([Received(*each) for each in asked.items()], 0.0)
    answers = {effect.peer: type(effect.message) for effect in effects if type(effect) is Send}
    assert answers == {"c1": Failed, "c2": PutReply, "c3": Failed, "c4": Failed}
    assert (store.replica.key_count, Store(store.disk).replica.key_count) == (0, 0)


OPERATIONS = st.lists(
    st.tuples(st.sampled_from(["put", "delete", "again"]), st.sampled_from("abcde"), st.integers(0, 900)),
    max_size=40,
)


@given(operations=OPERATIONS)
def test_after_a_restart_all_is_as_it_was(operations: list[tuple[str, str, int]]) -> None:
    store = Store(Disk())
    for stamp, (what, key, size) in enumerate(operations, 1):
        if what == "put":
            store.put(key, stamp, f"{stamp}" * size, generation=store.replica.records.generation(key))
        elif what == "delete":
            store.ask(Delete, key, stamp)
        else:
            again = Store(store.disk)
            assert describe(again) == describe(store)
            store = again
    assert describe(Store(store.disk)) == describe(store)


def describe(store: Store) -> Any:
    """All that a store shows: values, versions, deletions and counts."""
    records = store.replica.records
    keys = sorted(records.live)
    history = {key: [decode_at(store, key, number) for number in store.numbers(key)] for key in keys}
    return {
        "values": [store.text(key) for key in keys],
        "history": history,
        "numbers": [store.numbers(key) for key in keys],
        "deleted": {key: record.generation for key, record in records.deleted.items()},
        "forgotten": records.deletions.forgotten,
        "bytes": records.nbytes,
    }


def decode_at(store: Store, key: str, number: int) -> Any:
    reply: VersionReply = store.ask(GetVersion, key, number)
    assert reply.entry is not None
    lattice = reply.entry.lattice
    assert isinstance(lattice, LWW)
    return decode(lattice.value)


# ---------------------------------------------------------------- history


def test_the_last_versions_are_kept_and_no_more_on_disk() -> None:
    store = Store(Disk())
    for stamp in range(1, 6):
        store.put("k", stamp, f"text {stamp}")
    assert store.numbers("k") == [5, 4, 3]
    assert decode_at(store, "k", 4) == "text 4"
    assert store.ask(GetVersion, "k", 2).entry is None
    assert sorted(place for place in store.disk.data if place[:1] == b"k") == [
        version_place("k", seq) for seq in (3, 4, 5)
    ]
    [latest, *_] = store.ask(History, "k").versions
    assert (latest.stamp, latest.writer, latest.lattice, latest.clock) == (5, "c1", "lww", {"node": 5})
    store.ask(Delete, "k", 9)
    assert store.numbers("k") == []
    assert [place for place in store.disk.data if place[:1] == b"k"] == [version_place("k", 6)]


def test_earlier_versions_are_bounded_by_their_bytes() -> None:
    store = Store(Disk())
    for stamp in range(1, 4):
        store.put("k", stamp, f"{stamp}" * 1_500)
    assert store.numbers("k") == [3, 2]


def test_without_history_the_value_before_is_dropped() -> None:
    store = Store(Disk(), Config(state_dir="somewhere", history_max=1))
    store.put("k", 1, "first")
    store.put("k", 2, "second")
    assert store.numbers("k") == [2]
    assert Store(store.disk).text("k") == "second"


# ---------------------------------------------------------------- damage


def spoil(disk: Disk, place: bytes) -> None:
    data = bytearray(disk.data[place])
    data[-1] ^= 1
    disk.data[place] = bytes(data)


@pytest.mark.parametrize("size", [1, 1_000])
def test_a_damaged_version_is_said_and_the_one_before_serves(size: int) -> None:
    disk = Disk()
    store = Store(disk)
    store.put("k", 1, "a" * size)
    store.put("k", 2, "b" * size)
    spoil(disk, version_place("k", 2))
    store = Store(disk)
    assert bool(store.found.said) is (size == 1)  # a large value is looked at when it is asked for
    assert store.text("k") == "a" * size
    store.put("k", 3, "c" * size)
    assert version_place("k", 2) not in disk.data
    assert Store(disk).text("k") == "c" * size


@pytest.mark.parametrize("size", [1, 1_000])
def test_a_key_of_which_nothing_is_intact_is_an_error_until_it_is_put(size: int) -> None:
    disk = Disk()
    Store(disk).put("k", 1, "a" * size)
    spoil(disk, version_place("k", 1))
    store = Store(disk)
    for wait in (False, True):
        failed = store.ask(Get, ["k"], wait)
        assert isinstance(failed, Failed)
        assert failed.failure.kind == "StorageError"
    assert isinstance(store.put("k", 2, "new"), PutReply)
    assert store.text("k") == "new"


def test_a_store_goes_on_where_one_of_another_name_ended() -> None:
    disk = Disk()
    Store(disk, name="s2").put("k", 1, "old")
    store = Store(disk, name="s3")
    assert store.ask(Get, ["k"]).entries[0].version == {"s2": 1}
    store.put("k", 2, "new")
    assert store.ask(Get, ["k"]).entries[0].version == {"s3": 2, "s2": 1}


# ---------------------------------------------------------------- a full disk


def test_a_put_for_which_there_is_no_room_has_not_happened() -> None:
    store = Store(Disk())
    store.put("k", 1, "first")
    store.disk.bytes_max = sum(map(len, store.disk.data.values())) + 200
    batch = [
        Received("c1", Put(101, "k", LWW(2, "c1", encode("x" * 500)))),
        Received("c1", Put(102, "new", LWW(2, "c1", encode("x" * 500)))),
        Received("c2", Put(103, "small", Max(1))),
    ]
    sent = [effect.message for effect in store.journal.handle_all(batch, 0.0)]
    assert [(type(message), message.req) for message in sent] == [
        (Failed, 101),
        (Failed, 102),
        (PutReply, 103),
    ]
    assert sent[0].failure.kind == "StorageFull"
    for each in (store, Store(store.disk)):
        assert each.text("k") == "first"
        assert each.numbers("k") == [1]
        assert each.ask(Get, ["new"]).entries == [None]
        assert each.get("small") == Max(1)


def test_who_does_not_wait_for_a_full_disk_is_told_from_the_next_put_on() -> None:
    store = Store(disk := FillingDisk())
    store.put("before", 1, "x" * 500)
    store.disk.bytes_max = 1_000
    assert isinstance(store.put("large", 2, "x" * 5_000, sync=False), PutReply)
    assert isinstance(store.put("small", 3, "s", sync=False), PutReply)
    assert store.journal.handle(Timer(TIMER), 100.0) == [SetTimer(TIMER, 1_100.0)]
    assert Store(store.disk).text("small") == "s", "there was room for it"
    refused = store.put("larger", 4, "x" * 50_000, sync=False)
    assert isinstance(refused, Failed)
    assert refused.failure.kind == "StorageFull"
    assert store.ask(Get, ["larger"]).entries == [None]
    assert isinstance(store.put("more", 5, "m", sync=False), PutReply)
    assert Store(store.disk).text("more") == "m", "as long as the disk refuses something, all wait for it"
    disk.is_full = True
    assert isinstance(store.ask(Delete, "large", 2**62), Failed)
    disk.is_full, disk.bytes_max = False, 10**9
    assert store.journal.handle(Timer(TIMER), 1_100.0) == []
    assert Store(store.disk).text("large") == "x" * 5_000
    assert store.ask(Put, "later", Max(1), sync=False)
    assert "later" not in Store(store.disk).replica.records.live


def test_a_refused_deletion_may_be_asked_for_again() -> None:
    store = Store(disk := FillingDisk())
    store.put("k", 1, "first")
    disk.is_full = True
    assert isinstance(store.ask(Delete, "k", 5), Failed)
    assert store.text("k") == "first"
    disk.is_full = False
    assert isinstance(store.ask(Delete, "k", 6), PutReply)
    assert store.ask(Get, ["k"]).entries[0].lattice is None


def test_a_full_disk_does_not_lose_what_nobody_waits_for() -> None:
    store = Store(Disk())
    store.put("lazy", 1, "text", sync=False)
    store.disk.bytes_max = 0
    assert isinstance(store.put("k", 1, "x"), Failed)
    assert store.text("lazy") == "text"
    store.disk.bytes_max = 10**9
    store.journal.handle(Timer(TIMER), 200.0)
    assert Store(store.disk).text("lazy") == "text"
