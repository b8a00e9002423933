"""A store that is behind: however much it has missed, little of that is in memory at a time."""

from __future__ import annotations

from collections import deque
from typing import Any

import pytest

from cloudburst_runtime.anna import deltas, gossip
from cloudburst_runtime.anna.journal import Journal
from cloudburst_runtime.anna.partner import TIMER
from cloudburst_runtime.anna.replica import ReplicaCore
from cloudburst_runtime.anna.store import StoreCore
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Received, Send, Timer
from cloudburst_runtime.lattices import LWW, AnyLattice
from cloudburst_runtime.lattices.wrap import reveal
from cloudburst_runtime.messages import (
    Delete,
    Entry,
    Get,
    Gossip,
    Heard,
    Members,
    Put,
    PutReply,
    Ring,
    Settled,
    Told,
)
from cloudburst_runtime.shared import Shared
from cloudburst_runtime.values import Value
from tests.stored import Disk
from tests.test_logs import element

ALL = Members(["node", "s2", "s3"])
VALUE_BYTES, MEMORY_BYTES = 10_000, 100_000
KEYS = [f"k{number}" for number in range(100)]


@pytest.fixture(autouse=True)
def small_batches(monkeypatch: pytest.MonkeyPatch) -> None:
    """All is a hundredth of what it is with values of a megabyte."""
    monkeypatch.setattr(gossip, "BATCH_BYTES_MAX", VALUE_BYTES)
    monkeypatch.setattr(gossip, "VALUES_BYTES_MAX", 9 * VALUE_BYTES // 2)


class ReadDisk(Disk):
    """It knows how often it was read."""

    reads = 0

    def read(self, place: bytes) -> bytes | None:
        self.reads += 1
        return super().read(place)


class Three:
    """Three stores that keep every key; s3 may be stopped. ``most_read``: values, for any one event."""

    def __init__(self) -> None:
        config = Config(memory_bytes_max=MEMORY_BYTES, anti_entropy_ms=1e9)
        self.disks = {name: ReadDisk() for name in ALL.names}
        self.stores = {name: StoreCore(config, ReplicaCore(config, name)) for name in ALL.names}
        self.journals = {name: Journal(self.stores[name], self.disks[name]) for name in ALL.names}
        self.unread: list[Any] | None = None
        self.answers: list[Any] = []
        self.now, self.most_read = 0.0, 0
        for name in ALL.names:
            self.take(name, Received("node", Ring(1, ALL, 3, live=ALL.names, born=3)))

    def take(self, name: str, *events: Any) -> None:
        queue = deque((name, event) for event in events)
        while queue:
            name, event = queue.popleft()
            if name == "s3" and self.unread is not None:
                self.unread.append(event)
            elif name in self.stores:
                queue += [(send.peer, Received(name, send.message)) for send in self._sends(name, event)]
            else:
                self.answers.append(event.message)

    def _sends(self, name: str, event: Any) -> list[Send]:
        before = self.disks[name].reads
        effects = self.journals[name].handle(event, self.now)
        self.most_read = max(self.most_read, self.disks[name].reads - before)
        return [each for each in effects if type(each) is Send and type(each.message) is not Settled]

    def put_all(self, lattice: AnyLattice) -> None:
        for req, key in enumerate(KEYS):
            self.take("node", Received("c1", Put(req, key, lattice)))
            assert type(self.answers.pop()) is PutReply

    def stop(self) -> None:
        self.unread = []

    def go_on(self) -> None:
        unread, self.unread = self.unread or [], None
        self.take("s3", *unread)

    def at_s3(self) -> list[Any]:
        for key in KEYS:
            self.take("s3", Received("c2", Get(1, [key])))
        return [reveal(answer.entries[0].lattice) for answer in self.answers[-len(KEYS) :]]


def large(stamp: int = 1) -> AnyLattice:
    return element(bytes(VALUE_BYTES), "lww", stamp)


def test_what_waits_for_a_store_stays_on_disk_until_it_is_sent() -> None:
    three = Three()
    three.stop()
    three.put_all(large())
    assert three.disks["node"].reads == 0
    three.go_on()
    assert three.most_read <= gossip.WINDOW
    assert three.at_s3() == [bytes(VALUE_BYTES)] * len(KEYS)


def test_what_was_lost_on_the_way_is_read_from_disk_when_it_is_overdue() -> None:
    three = Three()
    three.stop()
    three.put_all(large())
    three.unread = None
    three.take("node", Timer(TIMER))
    assert three.disks["node"].reads == 0
    three.now += 1_000.0
    three.take("node", Timer(TIMER))
    assert three.most_read <= gossip.WINDOW
    assert three.at_s3() == [bytes(VALUE_BYTES)] * len(KEYS)


def test_a_value_in_shared_memory_counts_though_only_its_name_travels() -> None:
    shared = Shared("runtime/c1", 1, 1, 0, [VALUE_BYTES])
    shared.__dict__["_held"] = object()
    store = StoreCore(Config(), ReplicaCore(Config()))
    store.handle(Received("node", Ring(1, ALL, 3, live=ALL.names, born=3)), 0.0)
    for req, key in enumerate(KEYS):
        store.handle(Received("c1", Put(req, key, LWW(1, "c1", Value(b"", [], shared)))), 0.0)
    effects = store.handle(Received("s3", Heard(gossip.WINDOW, Told(1, 0, 0))), 0.0)
    told = [each.message for each in effects if type(each) is Send and type(each.message) is Gossip]
    assert [len(each.keys) for each in told] == [4] * gossip.WINDOW


def test_small_additions_to_many_large_values_are_told_a_few_at_a_time() -> None:
    three = Three()
    three.put_all(element({bytes(VALUE_BYTES)}))
    three.stop()
    three.put_all(element({1}))
    three.go_on()
    assert three.most_read <= MEMORY_BYTES // VALUE_BYTES
    assert three.at_s3() == [{bytes(VALUE_BYTES), 1}] * len(KEYS)


def test_values_that_another_store_has_deleted_are_not_read_for_that() -> None:
    three = Three()
    three.put_all(large())
    three.stop()
    for req, key in enumerate(KEYS):
        three.take("node", Received("c1", Delete(req, key, 2)))
    three.go_on()
    assert (three.most_read, three.stores["s3"].key_count) == (0, 0)


def test_nor_are_those_that_it_has_overwritten() -> None:
    three = Three()
    three.put_all(large())
    three.stop()
    three.put_all(element("small", "lww", 2))
    three.go_on()
    assert three.most_read == 0
    assert three.at_s3() == ["small"] * len(KEYS)


def test_a_value_on_disk_that_another_store_had_not_heard_of_is_noted_to_have_met_the_later_one() -> None:
    three = Three()
    three.put_all(large())
    later = Entry(0, LWW(2, "c2", Value(b"", [])), {"s2": 1_000})
    three.take("s3", Received("s2", Gossip(Told(1, 1, 1_000), ["k0"], [later])))
    assert three.stores["s3"].replica.records.live["k0"].met


def test_what_was_added_meanwhile_is_kept_only_of_the_latest_keys(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(deltas, "KEPT_BYTES_MAX", 3 * VALUE_BYTES + 1_000)
    three, old, new = Three(), bytes(2 * VALUE_BYTES), bytes(VALUE_BYTES)
    three.put_all(element({old}))
    three.stop()
    three.put_all(element({new}))
    node = three.stores["node"]
    assert [key for key in KEYS if node.deltas.nbytes(key, node.replica.seq) is not None] == KEYS[-3:]
    three.go_on()
    assert three.at_s3() == [{old, new}] * len(KEYS)


def test_a_store_whose_value_cannot_be_read_answers_gossip_from_before_its_deletion() -> None:
    three = Three()
    three.take("node", Received("c1", Delete(1, "k0", 2)), Received("c1", Put(2, "k0", large(3), 2)))
    for req, key in enumerate(KEYS[1:]):
        three.take("node", Received("c1", Put(req, key, large())))
    three.disks["s3"].data.clear()
    again = Gossip(Told(1, 0, 1), ["k0"], [Entry(0, large(), {"s2": 1})])
    effects = three.journals["s3"].handle(Received("s2", again), 0.0)
    assert list(three.stores["s3"].replica.keeper.unreadable) == ["k0"]
    assert [type(each.message) for each in effects if type(each) is Send] == [Heard]
