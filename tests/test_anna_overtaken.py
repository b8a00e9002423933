"""Puts and deletions that cross on their ways between owners: real cores, and links that are only slow."""

from __future__ import annotations

from itertools import count
from typing import Any

import pytest

from cloudburst_runtime.anna import transactions
from cloudburst_runtime.anna.cache import CacheCore
from cloudburst_runtime.anna.outbox import Answer
from cloudburst_runtime.anna.replica import ReplicaCore
from cloudburst_runtime.anna.store import StoreCore
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Persist, Received, Send, Timer, Unwritten
from cloudburst_runtime.ids import NODE, HybridClock
from cloudburst_runtime.lattices import Atomic
from cloudburst_runtime.lattices.atomic import packed
from cloudburst_runtime.lattices.wrap import delta, reveal
from cloudburst_runtime.messages import Delete, Failure, Members, Ring
from cloudburst_runtime.values import encode
from cloudburst_runtime.wire import pack, unpack

KEY = "k"
SMALL, LARGE = {"x"}, {"x", *map(str, range(5000))}


class Net:
    """Stores that all own `KEY`, and their clients; nothing passes the links that are ``slow``."""

    def __init__(self, copies: int) -> None:
        self.stores = [NODE, *(f"s{number}" for number in range(2, copies + 1))]
        self.ring = Ring(1, Members(self.stores), copies, live=self.stores, born=copies)
        self.cores: dict[str, Any] = {
            name: StoreCore(Config(), ReplicaCore(Config(), name)) for name in self.stores
        }
        self.wire = [(NODE, name, pack(self.ring)) for name in self.stores]
        self.slow: set[tuple[str, str]] = set()
        self.answers: dict[int, Any] = {}
        self.now, self.ops, self.bytes_passed = 1.0, count(1), 0
        self.heal()

    def client(self, store: str) -> str:
        """A new one that asks this store."""
        for name in (f"c{number}" for number in count(1) if f"c{number}" not in self.cores):
            cache = CacheCore(Config(), name, HybridClock(0), False, count(1).__next__)
            cache.handle(Received(NODE, self.ring), 0.0)
            if cache.store_of(KEY) == store:
                self.cores[name] = cache
                return name
        raise AssertionError

    def heal(self) -> None:
        self.slow.clear()
        self.run()

    def run(self) -> None:
        while message := next((each for each in self.wire if each[:2] not in self.slow), None):
            self.wire.remove(message)
            sender, receiver, data = message
            self.now, self.bytes_passed = self.now + 0.01, self.bytes_passed + len(data)
            self._perform(receiver, self.cores[receiver].handle(Received(sender, unpack(data)), self.now))

    def _perform(self, who: str, effects: list[Any]) -> None:
        for effect in effects:
            if type(effect) is Send:
                self.wire.append((who, effect.peer, pack(effect.message)))
            elif type(effect) is Answer:
                self.answers[effect.op] = effect.result

    def do(self, who: str, what: str, *args: Any, **more: Any) -> int:
        op, self.now = next(self.ops), self.now + 1
        self._perform(who, getattr(self.cores[who], what)(op, *args, now=self.now, **more))
        self.run()
        return op

    def put(self, who: str, value: object, kind: str | None = None) -> int:
        return self.do(who, "write", KEY, delta(value, kind, who, int(self.now * 1000), "lww"))

    def delete(self, who: str) -> int:
        return self.do(who, "delete", KEY)

    def entry(self, store: str) -> Any:
        return self.answers[self.do(self.client(store), "read", [KEY], {})][0]

    def get(self, store: str) -> Any:
        lattice = self.entry(store).lattice
        return None if lattice is None else reveal(lattice)

    def in_the_end(self, *ops: int) -> Any:
        """What all stores have when all has arrived; these operations are answered then."""
        self.heal()
        assert self.answers.keys() >= {*ops}
        first, *others = map(self.get, self.stores)
        assert others == [first] * len(others)
        return first


@pytest.mark.parametrize("copies", [3, 4, 5])
@pytest.mark.parametrize("before", [SMALL, LARGE], ids=["small", "large"])
def test_a_put_of_what_an_owner_still_has_follows_a_deletion_that_it_has_not_heard_of(copies, before):
    net = Net(copies)
    deleter, writer = net.client(NODE), net.client("s3")
    net.put(deleter, before)
    net.slow = {(NODE, "s3")}
    assert net.delete(deleter) in net.answers
    assert net.in_the_end(net.put(writer, {"x"})) == {"x"}


def test_a_large_value_does_not_travel_for_a_put_that_changes_nothing():
    net = Net(3)
    net.put(writer := net.client("s3"), LARGE)
    net.bytes_passed = 0
    assert net.put(writer, {"x"}) in net.answers
    assert net.bytes_passed < 1000


@pytest.mark.parametrize("before", [SMALL, LARGE], ids=["small", "large"])
def test_nor_does_it_wait_for_an_owner_that_is_silent_or_go_on_asking_that(before):
    net = Net(3)
    net.put(writer := net.client("s3"), before)
    net.slow = {("s3", NODE), (NODE, "s3")}
    assert net.put(writer, {"x"}) in net.answers
    assert net.cores["s3"].pulls.due is None
    assert net.in_the_end() == before


def test_nor_does_it_hold_up_readers():
    net = Net(3)
    net.put(writer := net.client("s3"), SMALL)
    net.slow = {("s2", "s3"), (NODE, "s3")}
    assert net.put(writer, {"x"}) not in net.answers
    assert net.get("s3") == SMALL


def test_a_deletion_is_not_made_again_for_a_later_one_that_has_left_nothing():
    """It would never end while another client goes on deleting."""
    net = Net(3)
    net.slow = {("s3", "s2"), ("s3", NODE), ("s2", "s3"), (NODE, "s3")}
    first = net.delete(net.client("s3"))
    net.delete(net.client(NODE))
    generation = net.entry(NODE).generation
    assert net.in_the_end(first) is None
    assert net.entry(NODE).generation == generation


def test_a_deletion_that_the_disk_has_refused_does_not_stand_for_the_end_of_a_put(monkeypatch):
    net = Net(3)
    deleter, writer, refused = net.client(NODE), net.client("s3"), net.client("s3")
    net.slow = {(NODE, "s3"), ("s2", "s3")}
    assert net.delete(deleter) in net.answers
    put, store = net.put(writer, "new"), net.cores["s3"]
    handle, store.replica.keeper._durable = store.handle, True

    def with_a_full_disk(event, now):
        effects = handle(event, now)
        if type(event) is not Received or type(event.message) is not Delete:
            return effects
        persists = [each for each in effects if type(each) is Persist]
        return handle(Unwritten(event, persists, Failure("StorageError", "full")), now)

    monkeypatch.setattr(store, "handle", with_a_full_disk)
    assert isinstance(net.answers[net.delete(refused)], Failure)
    net.heal()
    net.now += 2000
    net._perform("s3", handle(Timer("store"), net.now))
    assert net.in_the_end(put) == "new"


@pytest.mark.parametrize("copies", [4, 5])
def test_a_put_and_a_deletion_are_not_acknowledged_by_owners_that_know_nothing_of_each_other(copies):
    net = Net(copies)
    few, rest = net.stores[:2], net.stores[2:]
    net.slow = {link for one in few for other in rest for link in ((one, other), (other, one))}
    deletion = net.delete(net.client(NODE))
    assert deletion not in net.answers
    net.slow = {link for link in net.slow if "s3" in link}
    net.run()
    assert deletion in net.answers
    assert net.in_the_end(net.put(net.client("s3"), "new")) == "new"


def test_a_deletion_at_an_owner_that_is_behind_ends_what_was_acknowledged_before():
    net = Net(3)
    ahead, behind = net.client(NODE), net.client("s3")
    net.cores[ahead]._clock.observe(1_000_000)
    net.slow = {(NODE, "s3"), ("s2", "s3")}
    net.delete(ahead)
    assert net.put(ahead, "old") in net.answers
    assert net.in_the_end(net.delete(behind)) is None


@pytest.mark.parametrize("times", [1, 2])
def test_a_published_write_is_not_ended_by_a_deletion_that_is_earlier(times):
    """Else its key is overdue for ever to who reads another of its transaction."""
    net = Net(3)
    deleter, publisher = net.client(NODE), net.client("s3")
    net.slow = {(NODE, "s2"), (NODE, "s3")}
    net.delete(deleter)
    part = Atomic(int(net.now * 1000) + 500, publisher, encode("v"), "c1.1", packed(("j", KEY)))
    ops = [
        net.do(publisher, "write", KEY, part, terms=transactions.unless_deleted(part)) for _ in range(times)
    ]
    assert not net.answers.keys() & ops
    assert net.in_the_end(*ops) == "v"
    assert transactions.order_of(net.entry("s3")) >= part.when


@pytest.mark.parametrize("deletions", [1, 2])
@pytest.mark.parametrize("kind", ["counter", "lww"])
def test_a_value_that_was_read_and_deleted_before_its_put_was_answered_does_not_come_back(kind, deletions):
    net = Net(2)
    writer, deleter = net.client(NODE), net.client(NODE)
    net.slow = {("s2", NODE)}
    put = net.put(writer, 5, kind)
    assert net.get("s2") == 5
    assert net.in_the_end(put, *(net.delete(deleter) for _ in range(deletions))) is None


def test_a_put_that_another_owners_deletion_has_overtaken_is_still_made_again():
    net = Net(2)
    net.slow = {("s2", NODE)}
    deletion, put = net.delete(net.client("s2")), net.put(net.client(NODE), 5, "counter")
    assert net.in_the_end(deletion, put) == 5
