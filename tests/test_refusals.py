"""Stores whose disks refuse a write, or have a damaged value: nothing is acknowledged that is not there."""

from __future__ import annotations

from collections import deque
from typing import Any

import pytest

from cloudburst_runtime.anna.durable import version_place
from cloudburst_runtime.anna.fallout import Fallout
from cloudburst_runtime.anna.journal import Journal
from cloudburst_runtime.anna.logs import Leeway
from cloudburst_runtime.anna.partner import TIMER
from cloudburst_runtime.anna.recovery import recover
from cloudburst_runtime.anna.replica import ReplicaCore
from cloudburst_runtime.anna.ring import partition_of
from cloudburst_runtime.anna.steward import Steward
from cloudburst_runtime.anna.store import StoreCore
from cloudburst_runtime.anna.stored import Cold
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Persist, Received, Send, SetTimer, Timer
from cloudburst_runtime.errors import StorageFull
from cloudburst_runtime.lattices.wrap import delta, reveal
from cloudburst_runtime.messages import (
    Compare,
    Delete,
    Earlier,
    Failed,
    Failure,
    Get,
    Gossip,
    Heard,
    History,
    Keys,
    Members,
    Put,
    PutReply,
    RemoveStore,
    Ring,
    Settled,
    Told,
    Wanted,
)
from cloudburst_runtime.scheduler.events import Spawn
from tests.owners_world import FillingDisk
from tests.stored import Store
from tests.test_logs import CountingDisk, element

CONFIG = Config(state_dir="somewhere")
BOTH = Members(["node", "s2"])
SETTLED = Ring(1, BOTH, 2, live=BOTH.names, born=2)
HANDING_OVER = Ring(2, BOTH, 2, former=[Members(["s2"])], live=BOTH.names, born=2)


class Pair:
    """Two stores with a disk each, which keep every key; ``answers`` is what they say to clients."""

    def __init__(
        self, ring: Ring | None = SETTLED, lost: tuple[type, ...] = (), config: Config = CONFIG
    ) -> None:
        self.disks = {name: CountingDisk() for name in BOTH.names}
        self.replicas = {name: ReplicaCore(config, name, recover([])) for name in BOTH.names}
        self.journals = {
            name: Journal(StoreCore(config, replica), self.disks[name], logs=replica.keeper.logs)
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
    disk = FillingDisk()
    store = Store(disk, CONFIG)
    store.ask(Put, "k", element(1, "lww", 10))
    disk.is_full = True
    effects = store.journal.handle_all([Received("c2", Delete(1, "k", 30)), Received("c2", message)], 0.0)
    assert [type(effect.message) for effect in effects if type(effect) is Send] == [Failed, Failed]
    assert reveal(store.get("k")) == 1


class Choosy(CountingDisk):
    """Has no room for so many transactions, and then it has."""

    refusals = 0

    def write(self, changes: dict[bytes, bytes | None], leeway: Leeway = Leeway.NONE) -> None:
        if self.refusals:
            self.refusals -= 1
            raise StorageFull("there is no room")
        super().write(changes, leeway)


def said(store: Store, disk: Choosy, *requests: Any) -> dict[int, Any]:
    """By request, what a batch is answered of which the first write is refused."""
    disk.refusals = 2  # the batch, and that write by itself
    effects = store.journal.handle_all([Received("c2", each) for each in requests], 0.0)
    answers = [effect.message for effect in effects if type(effect) is Send and effect.peer == "c2"]
    assert len({each.req for each in answers}) == len(answers)
    return {each.req: each for each in answers}


def test_a_read_does_not_show_what_is_refused_in_its_batch() -> None:
    disk = Choosy()
    store = Store(disk, CONFIG)
    store.ask(Put, "k", element({"a"}))
    answers = said(store, disk, Put(1, "k", element({"b"})), Get(2, ["k"]), Keys(3), History(4, "k"))
    assert type(answers[1]) is Failed
    assert reveal(answers[2].entries[0].lattice) == {"a"}
    assert len(answers[4].versions) == 1


@pytest.mark.parametrize("sync", [True, False])
@pytest.mark.parametrize("later", ["b", "c"])
def test_a_later_put_of_its_batch_neither_keeps_nor_rests_on_what_is_refused(later: str, sync: bool) -> None:
    disk = Choosy()
    store = Store(disk, CONFIG)
    store.ask(Put, "k", element({"a"}))
    answers = said(store, disk, Put(1, "k", element({"b"})), Put(2, "k", element({later}), sync=sync))
    assert [type(answers[1]), type(answers[2])] == [Failed, Failed]
    store.journal.flush()
    assert reveal(store.get("k")) == reveal(Store(disk, CONFIG).get("k")) == {"a"}


def test_a_key_is_deleted_though_a_put_of_it_was_refused_just_before() -> None:
    disk = Choosy()
    store = Store(disk, CONFIG)
    store.ask(Put, "k", element({"a"}))
    answers = said(store, disk, Put(1, "k", element({"b"})), Delete(2, "k", 10))
    assert [type(answers[1]), type(answers[2])] == [Failed, PutReply]
    assert [version.lattice for version in recover(disk.data.items()).versions["k"].values()] == [None]


def test_the_put_after_a_refused_one_does_not_wait_for_gossip_to_be_overdue() -> None:
    pair = Pair()
    pair.fill("node", 1_000)
    for req, value in enumerate(["a" * 2_000, "b"]):
        pair.take("node", Received("c1", Put(req, "k", element({value}))))
    pair.take("node", Timer(TIMER))
    assert [type(each) for each in pair.answers] == [Failed, PutReply]


def test_a_refused_deletion_leaves_the_earlier_versions_for_the_next_one_to_remove() -> None:
    disk = Choosy()
    store = Store(disk, CONFIG)
    for stamp in (1, 2, 3):
        store.ask(Put, "k", element(stamp, "lww", stamp))
    answers = said(store, disk, Delete(1, "k", 10), History(2, "k"))
    assert len(answers[2].versions) == 3
    store.ask(Delete, "k", 20)
    assert [version.lattice for version in recover(disk.data.items()).versions["k"].values()] == [None]


def test_a_read_that_was_kept_back_does_not_show_what_is_refused() -> None:
    pair = Pair()
    pair.fill("node")
    pair.take("node", Received("c1", Put(1, "k", element({"a"}))), Received("c2", Get(2, ["j", "k"])))
    pair.rest()
    refusal, read = pair.answers
    assert (type(refusal), read.entries) == (Failed, [None, None])


def test_a_store_without_room_for_what_it_is_handed_asks_again_in_a_while() -> None:
    pair = Pair(Ring(1, Members(["s2"]), 2, live=BOTH.names, born=2))
    pair.take("s2", Received("c1", Put(1, "k", element({"a"}))))
    disk = pair.journals["node"].storage = Choosy()
    disk.refusals = 100
    for name in ("s2", "node"):
        pair.take(name, Received("node", HANDING_OVER))
    assert disk.refusals >= 98
    disk.refusals = 0
    pair.rest()
    assert reveal(pair.replicas["node"].entry("k").lattice) == {"a"}


@pytest.mark.parametrize("room", [True, False])
def test_the_ring_settles_only_if_the_nodes_own_store_has_written_what_it_was_handed(room: bool) -> None:
    config = Config(state_dir="somewhere", stores_min=2, stores_max=2)
    disk, store = Choosy(), StoreCore(config, ReplicaCore(config))
    steward = Steward(config, store, Spawn)
    journal = Journal(steward, disk)
    journal.start(0.0)
    other = StoreCore(config, ReplicaCore(config, "s2"))
    pending, rings = steward.join("s2", 0.0), 0
    while pending:
        effect = pending.pop(0)
        if type(effect) is SetTimer and effect.due == 0.0:
            pending += journal.handle(Timer(effect.key), 0.0)
        elif type(effect) is Send and effect.peer == "s2":
            pending += other.handle(Received("node", effect.message), 0.0)
        elif type(effect) is Send:
            pending += journal.handle(Received("s2", effect.message), 0.0)
        if not pending and not rings:
            rings = steward.membership.ring.epoch
            other.replica.handle(Received("c1", Put(1, "k", element({"a"}))), 0.0)
            other.reconciler.index()
            disk.refusals = 0 if room else 100
            pending = journal.handle(Received("c1", RemoveStore(1, "s2")), 0.0)
            pending = [each for each in pending if getattr(each, "peer", "") != "c1"]
    assert ("s2" not in steward.membership.ring.live, store.key_count) == (room, int(room))


def test_a_deletion_that_is_refused_after_it_has_waited_is_carried_out_when_it_comes_again() -> None:
    pair = Pair(HANDING_OVER, lost=(Compare,))
    pair.take("node", Received("c1", Put(1, "k", element({"a"}))))
    disk = pair.journals["node"].storage = Choosy()
    disk.refusals = 2
    for _ in range(2):
        pair.take("node", Received("c1", Delete(2, "k", 30)))
    pair.rest()
    assert (type(pair.answers[-1]), pair.replicas["node"].key_count) == (PutReply, 0)


def test_a_deletion_that_is_taken_again_is_answered_once() -> None:
    pair = Pair()
    pair.take("node", Received("c1", Put(1, "k", element({"a"}))))
    disk = pair.journals["node"].storage = Choosy()
    disk.refusals = 2
    pair.take("node", Received("c1", Delete(2, "k", 10)), Received("c2", Delete(3, "k", 11)))
    pair.rest()
    assert [(type(each), each.req) for each in pair.answers] == [(PutReply, 1), (Failed, 2), (PutReply, 3)]


def test_refusals_here_do_not_lengthen_the_wait_for_another_store() -> None:
    pair = Pair(lost=(Gossip,))
    pair.fill("node", 1_000)
    pair.take("node", Received("c1", Put(0, "small", element({"a"}))))
    for req in range(1, 6):
        pair.take("node", Received("c1", Put(req, "large", element({"a" * 2_000}))))
        pair.take("node", Timer(TIMER))
    assert pair.journals["node"].core.exchange.due == CONFIG.resend_ms


def test_earlier_versions_without_room_leave_the_history_as_it_was_and_are_asked_for_again() -> None:
    pair = Pair(config=Config(state_dir="somewhere", history_max=3))
    for stamp in (10, 20, 50):
        pair.take("node", Received("c1", Put(stamp, "k", element(stamp, "lww", stamp))))
    pair.rest()
    disk = pair.journals["node"].storage = Choosy()
    disk.refusals = 2
    earlier = [Earlier(0, element(stamp, "lww", stamp), stamp, "c2", {"s2": stamp}) for stamp in (30, 40)]
    pair.take("node", Received("s2", Wanted(1, partition_of("k"), [], [], earlier={"k": earlier})))
    assert [each.stamp for each in pair.replicas["node"].records.versions("k")] == [50, 20, 10]
    pair.take("s2", Received("node", Wanted(1, partition_of("k"), [], [], earlier={"k": earlier})))
    pair.rest()
    assert [each.stamp for each in pair.replicas["node"].records.versions("k")] == [50, 40, 30]


def test_a_key_is_deleted_though_there_is_no_room_for_what_is_to_leave_memory() -> None:
    disk = CountingDisk()
    store = Store(disk, Config(memory_bytes_max=3_000))
    for key in "ab":
        store.ask(Put, key, element(key * 1_000, "lww", 1))
    store.replica.keeper._bytes_max = store.replica._warm_bytes_max = 500
    disk.bytes_max = 0
    assert type(store.ask(Delete, "a", 9)) is PutReply
    assert store.replica.key_count == 1


def test_no_gossip_is_acknowledged_behind_some_that_has_waited_in_vain_for_an_earlier_write() -> None:
    """That counts as not taken: its sender must not drop it."""
    fallout, heard = Fallout(), Send("s2", Heard(2, Told(1, 0, 0)))
    assert fallout.sift(None, [heard]) == [heard]
    fallout.lose([Persist(b"place", None, again=True)], Failure("StorageFull", "no room"))
    assert fallout.sift(None, [heard]) == []


def test_a_deletion_frees_its_room_in_a_full_spill_file_though_another_value_cannot_leave_memory() -> None:
    disk = CountingDisk()
    store = Store(disk, Config(memory_bytes_max=10_000))

    def put(stamp: int, key: str, size: int) -> type:
        return type(store.ask(Put, key, delta({str(stamp) * size}, None, "c1", stamp, "lww")))

    assert [put(1, "small", 500), put(2, "a", 9800), put(3, "b", 9000)] == [PutReply] * 3
    disk.bytes_max = sum(map(len, disk.data.values()))
    assert put(4, "a", 500) is Failed
    spilled = len(disk.data)
    assert type(store.ask(Delete, "small", 9)) is PutReply
    assert ("small" in store.replica.records.live, len(disk.data)) == (False, spilled - 1)
