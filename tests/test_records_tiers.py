"""Values of a replica that leave memory for the disk, and come back."""

from __future__ import annotations

from itertools import pairwise
from typing import Any

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from cloudburst_runtime.anna import tiers
from cloudburst_runtime.anna.durable import (
    version_place,
)
from cloudburst_runtime.anna.journal import Journal
from cloudburst_runtime.anna.recovery import Recovered, recover
from cloudburst_runtime.anna.replica import ReplicaCore
from cloudburst_runtime.anna.store import StoreCore
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Received, Send
from cloudburst_runtime.errors import StorageError
from cloudburst_runtime.lattices import LWW
from cloudburst_runtime.messages import (
    Delete,
    Entry,
    Failed,
    Get,
    GetReply,
    Gossip,
    Heard,
    Members,
    Put,
    PutReply,
    Ring,
    Told,
)
from cloudburst_runtime.values import encode
from tests.stored import KEPT, Disk, Store


@pytest.mark.parametrize("config", [KEPT, Config(memory_bytes_max=1_000)], ids=["state_dir", "scratch"])
def test_what_another_store_has_is_kept_beyond_the_limit_and_what_is_new_is_refused(config: Config) -> None:
    disk, members = Disk(), Members(["node", "s2"])
    disk.bytes_max = 2_000
    store = StoreCore(config, ReplicaCore(config))
    journal = Journal(store, disk)
    journal.handle(Received("node", Ring(1, members, 2, live=members.names, born=2)), 0.0)
    names = [f"k{number}" for number in range(8)]
    entries = [Entry(0, LWW(1, "c9", encode("x" * 900)), {"s2": number + 1}) for number in range(8)]
    gossip = Received("s2", Gossip(Told(1, 1, 8), names, entries))
    put = Received("c1", Put(1, "new", LWW(2, "c1", encode("y" * 1_500))))
    sent = [each for each in journal.handle_all([gossip, put], 1.0) if type(each) is Send]
    answers = [(each.peer, type(each.message)) for each in sent if not isinstance(each.message, Gossip)]
    assert answers == [("s2", Heard), ("c1", Failed)]
    assert list(store.replica.records.live) == names
    assert sum(map(len, disk.data.values())) > disk.bytes_max


TIGHT = Config(memory_bytes_max=3_000, history_max=2)


@given(
    operations=st.lists(
        st.tuples(st.booleans(), st.sampled_from("abcdefgh"), st.integers(0, 2_000)), max_size=40
    )
)
@pytest.mark.parametrize("state_dir", ["", "somewhere"])
def test_values_come_and_go_between_the_tiers(
    state_dir: str, operations: list[tuple[bool, str, int]]
) -> None:
    model: dict[str, str] = {}
    store = Store(Disk(), Config(memory_bytes_max=3_000, history_max=2, state_dir=state_dir))
    for stamp, (writes, key, size) in enumerate(operations, 1):
        if writes:
            model[key] = f"{stamp} " + "x" * size
            store.put(key, stamp, model[key])
        elif key in model:
            assert store.text(key) == model[key]
        assert store.replica.records.warm_bytes <= 3_000 + 2_300
    assert {key: store.text(key) for key in model} == model
    if not state_dir:
        on_disk = {place for place in store.disk.data if place[:1] == b"k"}
        versions = store.replica.records.versions
        assert on_disk <= {version_place(key, each.seq) for key in model for each in versions(key)}


def test_values_that_have_to_be_written_leave_memory_a_few_at_a_time(monkeypatch: pytest.MonkeyPatch) -> None:
    """A fifth of the limit went in one transaction: seconds for each gigabyte, in which nobody was served."""
    monkeypatch.setattr(tiers, "STEP_BYTES", 2_000)
    store, written = Store(Disk(), Config(memory_bytes_max=100_000)), [0]
    for number in range(300):
        store.put(f"k{number}", 1, "x" * 1_000)
        written.append(len(store.disk.data))
        assert store.replica.records.warm_bytes <= 100_000
    assert max(after - before for before, after in pairwise(written)) == 3


@pytest.mark.parametrize("state_dir", ["", "somewhere"])
def test_a_step_is_short_however_much_memory_holds(state_dir: str) -> None:
    """With 32 MiB at a time, or a fifth of what is on disk already, others waited a fifth of a second."""
    store, cold = Store(Disk(), Config(memory_bytes_max=5_000_000, state_dir=state_dir)), [0]
    for number in range(70):
        store.put(f"k{number}", 1, "x" * 100_000)
        cold.append(store.replica.records.cold)
    assert 0 < max(after - before for before, after in pairwise(cold)) <= 4


def test_earlier_versions_leave_memory_before_older_keys_do() -> None:
    store = Store(Disk(), Config(memory_bytes_max=10_000))
    for stamp, key in enumerate([*"abcde", *"zzzzz"], 1):
        store.put(key, stamp, "x" * 1_000)
    assert store.replica.records.cold
    assert not store.replica.keeper.cold("abcdez")


def test_a_use_keeps_a_value_in_memory_for_longer_than_one_step() -> None:
    store = Store(Disk(), Config(memory_bytes_max=100_000))
    for number in range(150):
        store.put(f"k{number}", 1, "x" * 1_000)
        if number == 110:  # the first step is over, and two follow
            store.get("k30")
    assert [len(store.replica.keeper.cold([key])) for key in ("k29", "k30", "k60")] == [1, 0, 1]


def test_uses_are_noted_only_of_keys_that_could_leave_memory() -> None:
    """While memory is over half full and under its limit, nothing else would ever forget the others."""
    store = Store(Disk(), Config(memory_bytes_max=100_000))
    store.put("has left", 1, "x" * 60_000)
    store.put("stays", 1, "x" * 60_000)
    store.put("small", 1, "x")
    store.put("goes", 1, "x" * 1_000)
    for key in ("stays", "small", "goes", "never put"):
        store.get(key)
    store.ask(Delete, "goes", 2)
    assert list(store.replica.keeper._used) == ["stays"]


def test_a_value_that_was_just_read_from_disk_stays_though_all_others_were_used_too() -> None:
    store = Store(Disk(), Config(memory_bytes_max=10_000))
    for key in "abcd":
        store.put(key, 1, "x" * 3_000)
    for key in "dcba" * 2:
        store.get(key)
        assert not store.replica.keeper.cold([key]), key


def test_a_value_that_fits_nowhere_is_refused_and_the_rest_stays() -> None:
    store = Store(Disk(), TIGHT)
    store.put("k", 1, "first")
    store.disk.bytes_max = 1_000
    failed = store.put("k", 2, "x" * 5_000)
    assert isinstance(failed, Failed)
    assert failed.failure.kind == "StorageFull"
    assert store.text("k") == "first"


def test_what_is_there_can_be_read_though_the_disk_has_no_room_for_what_would_leave_memory() -> None:
    store = Store(Disk(), Config(memory_bytes_max=3_000, history_max=1))
    names = [f"k{number}" for number in range(12)]
    for stamp, name in enumerate(names, 1):
        store.put(name, stamp, name + "x" * 800)
    store.disk.bytes_max = sum(map(len, store.disk.data.values()))
    for name in names * 3:
        assert store.text(name) == name + "x" * 800
        assert store.replica.records.warm_bytes <= 3_000
    assert isinstance(store.put("new", 99, "y" * 2_900), Failed)
    store.disk.bytes_max = 10**9
    assert isinstance(store.put("new", 99, "y" * 2_900), PutReply)
    assert [store.text(name) for name in names] == [name + "x" * 800 for name in names]


WRITE_OR_READ = st.sampled_from(["put", "put", "get", "get", "get", "delete"])


@given(
    batches=st.lists(
        st.lists(st.tuples(WRITE_OR_READ, st.sampled_from("abcdef"), st.integers(0, 1_500)), max_size=8),
        max_size=8,
    ),
    room=st.integers(0, 6_000),
)
@example(  # what a put had to let go came back with a read, and went again as if it were on disk
    batches=[
        [("put", key, 850) for key in "abc"],
        [("put", "d", 850), *(("get", key, 0) for key in "abcdab")],
    ],
    room=0,
)
def test_events_that_are_taken_together_lose_nothing_though_the_disk_is_full(
    batches: list[list[tuple[str, str, int]]], room: int
) -> None:
    store = Store(Disk(), Config(memory_bytes_max=3_000, history_max=2))
    store.disk.bytes_max = room
    model: dict[str, str] = {}
    req = 1_000
    for batch in batches:
        events, meant = [], {}
        for kind, key, size in batch:
            req += 1
            text, generation = f"{req} " + "x" * size, store.replica.records.generation(key)
            message: Any = Get(req, [key])
            if kind == "put":
                message = Put(req, key, LWW(req, "c1", encode(text)), generation)
            elif kind == "delete":
                message = Delete(req, key, req)
            meant[req] = (kind, key, text, generation)
            events.append(Received("c1", message))
        for sent in [each.message for each in store.journal.handle_all(events, 0.0) if type(each) is Send]:
            kind, key, text, generation = meant[sent.req]
            if kind == "get":
                assert isinstance(sent, GetReply)
            elif kind == "delete" and isinstance(sent, PutReply):
                model.pop(key, None)
            elif isinstance(sent, PutReply) and sent.generation == generation:
                model[key] = text
        assert {key: store.text(key) for key in model} == model


def test_what_was_found_may_be_said_of_places_of_no_kind() -> None:
    found = recover([(b"zzz", b"from another world")])
    assert isinstance(found, Recovered)
    assert found.said == ["something 'zz': it is cut off"]


def test_a_disk_that_cannot_be_read_is_an_error_to_the_reader() -> None:
    disk = Disk()
    Store(disk).put("k", 1, "a" * 1_000)
    store = Store(disk)

    def fail(place: bytes) -> bytes | None:
        raise StorageError("the disk is on fire")

    disk.read = fail  # type: ignore[method-assign]
    failed = store.ask(Get, ["k"])
    assert isinstance(failed, Failed)
    assert "on fire" in failed.failure.message
