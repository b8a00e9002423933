"""Stores whose disks refuse a write, or have a damaged value: nothing is acknowledged that is not there."""

from __future__ import annotations

from collections import deque
from typing import Any

import pytest

from cloudburst_runtime.anna.durable import recover, version_place
from cloudburst_runtime.anna.journal import Journal
from cloudburst_runtime.anna.partner import TIMER
from cloudburst_runtime.anna.replica import ReplicaCore
from cloudburst_runtime.anna.ring import partition_of
from cloudburst_runtime.anna.store import StoreCore
from cloudburst_runtime.anna.stored import Cold
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Received, Send, Timer
from cloudburst_runtime.lattices.wrap import reveal
from cloudburst_runtime.messages import (
    Compare,
    Delete,
    Earlier,
    Failed,
    Members,
    Put,
    PutReply,
    Ring,
    Settled,
    Wanted,
)
from tests.test_logs import CountingDisk, element
from tests.test_records import Store

CONFIG = Config(state_dir="somewhere")
BOTH = Members(["node", "s2"])
SETTLED = Ring(1, BOTH, 2, live=BOTH.names, born=2)
HANDING_OVER = Ring(2, BOTH, 2, former=[Members(["s2"])], live=BOTH.names, born=2)


class Pair:
    """Two stores with a disk each, which keep every key; ``answers`` is what they say to clients."""

    def __init__(self, ring: Ring | None = SETTLED, lost: tuple[type, ...] = ()) -> None:
        self.disks = {name: CountingDisk() for name in BOTH.names}
        self.replicas = {name: ReplicaCore(CONFIG, name, recover([])) for name in BOTH.names}
        self.journals = {
            name: Journal(StoreCore(CONFIG, replica), self.disks[name], logs=replica.keeper.logs)
            for name, replica in self.replicas.items()
        }
        self.answers: list[Any] = []
        self.lost, self.now = (Settled, *lost), 0.0
        for name, journal in self.journals.items():
            journal.start(0.0)
            if ring is not None:
                self.take(name, Received("node", ring))

    def take(self, name: str, *events: Any) -> None:
        """Give a store events in one batch, and deliver all that comes of it."""
        queue = deque([(name, events)])
        while queue:
            name, events = queue.popleft()
            for effect in self.journals[name].handle_all(events, self.now):
                if type(effect) is not Send or type(effect.message) in self.lost:
                    continue
                if effect.peer in self.journals:
                    queue.append((effect.peer, (Received(name, effect.message),)))
                else:
                    self.answers.append(effect.message)

    def rest(self) -> None:
        """Let all be said again that was not answered."""
        self.lost = (Settled,)
        for _ in range(4):
            self.now += 60_000.0
            for name in self.journals:
                self.take(name, Timer(TIMER))

    def fill(self, name: str, room: int = 0) -> None:
        self.disks[name].bytes_max = self.disks[name].nbytes + room


@pytest.mark.parametrize(
    ("ring", "terms"),
    [(SETTLED, {}), (HANDING_OVER, {}), (SETTLED, {"once": True, "attempt": 1}), (None, {})],
    ids=["at once", "after a pull", "the record of a further attempt", "after the ring"],
)
def test_a_put_without_room_is_refused_once_whenever_it_is_served(ring: Ring | None, terms: Any) -> None:
    pair = Pair(ring, lost=(Compare,))
    name = "s2" if ring is None else "node"
    pair.fill(name)
    pair.take(name, Received("c1", Put(1, "k", element({"a"}), **terms)))
    for each in pair.journals if ring is None else ():
        pair.take(each, Received("node", SETTLED))
    pair.rest()
    assert [(type(each), each.req) for each in pair.answers] == [(Failed, 1)]
    assert pair.answers[0].failure.kind == "StorageFull"
    assert [replica.key_count for replica in pair.replicas.values()] == [0, 0]


def test_a_part_does_not_take_the_place_of_a_value_that_cannot_be_read() -> None:
    pair = Pair()
    pair.take("node", Received("c1", Put(1, "k", element(set(range(1_000))))))
    pair.rest()
    records, data = pair.replicas["s2"].records, pair.disks["s2"].data
    place = version_place("k", records.swap("k", records.live["k"], Cold("set")).seq)
    data[place] = data[place][:-3] + b"xxx"
    pair.take("node", Received("c1", Put(2, "k", element({"more"}))))
    pair.rest()
    assert reveal(pair.replicas["s2"].entry("k").lattice) == {*range(1_000), "more"}


def test_earlier_versions_do_not_push_out_the_one_that_a_refused_put_goes_back_to() -> None:
    pair = Pair()
    pair.take("node", Received("c1", Put(1, "k", element({"a" * 200_000}), stamp=10)))
    pair.fill("node", 1_000)
    earlier = {"k": [Earlier(0, element({"b" * 100_000}), 20, "c2", {"s2": 9})]}
    pair.take(
        "node",
        Received("c1", Put(2, "k", element({"c"}), stamp=30)),
        Received("s2", Wanted(1, partition_of("k"), [], [], earlier=earlier)),
    )
    assert [type(each) for each in pair.answers] == [PutReply, Failed]
    assert reveal(Store(pair.disks["node"], CONFIG).get("k")) == {"a" * 200_000}


@pytest.mark.parametrize(
    "message",
    [Delete(1, "k", 30), Put(2, "k", element(2, "lww", 20)), Put(2, "k", element(2, "lww", 20), 30, made=20)],
    ids=["the same again", "a put", "what is published late"],
)
def test_nobody_is_told_of_a_deletion_that_is_refused(message: Delete | Put) -> None:
    disk = CountingDisk()
    store = Store(disk, CONFIG)
    store.ask(Put, "k", element(1, "lww", 10))
    disk.bytes_max = 0
    effects = store.journal.handle_all([Received("c2", Delete(1, "k", 30)), Received("c2", message)], 0.0)
    assert [type(effect.message) for effect in effects if type(effect) is Send] == [Failed, Failed]
    assert reveal(store.get("k")) == 1
