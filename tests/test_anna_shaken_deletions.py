"""Values that are also deleted and read, among shaken stores with little memory or limited disks.

A store has a ``state_dir``, or only spills. Whatever a value shows is judged by when each operation began and
ended; and in the end a disk has the versions that its store keeps there, and no others.
"""

from __future__ import annotations

from itertools import count
from math import inf
from random import Random
from typing import Any

import pytest

from cloudburst_runtime.anna.durable import is_version, version_place
from cloudburst_runtime.anna.journal import Journal
from cloudburst_runtime.anna.logs import Leeway, Packed, read
from cloudburst_runtime.anna.outbox import Answer
from cloudburst_runtime.anna.owners import Owners
from cloudburst_runtime.anna.stored import Cold
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Received
from cloudburst_runtime.lattices.wrap import delta, reveal
from cloudburst_runtime.messages import Failure
from tests.owners_world import FillingDisk
from tests.test_anna_shaken import ADDITIONS_MAX, KEYS, Shaken, shake

UNLIMITED = 10**9


class LimitedDisk(FillingDisk):
    """As the real one, it takes whatever does not make it grow, also beyond its ``limit``."""

    limit = UNLIMITED

    def write(self, changes: Packed, leeway: Leeway = Leeway.NONE) -> None:
        self.bytes_max = max(self.nbytes, self.limit)
        super().write(changes, leeway)
        self.is_overdrawn = self.nbytes > self.limit


def drawn_config(random: Random) -> Config:
    state_dir = random.choice(["somewhere", "somewhere", ""])
    memory = random.choice([200, 600, 2000, *([None] * 4 if state_dir else [])])
    history_max = random.choice([1, 2, Config().history_max])
    return Config(state_dir=state_dir, memory_bytes_max=memory, cold_bytes_min=16, history_max=history_max)


class Deleting(Shaken):
    """``deletions`` and ``reads``: the key by operation; ``began`` and ``ended``: by one count of both."""

    def __init__(self, seed: int) -> None:
        random = Random(f"terms {seed}")
        self.kind, self.is_limited = random.choice(["set", "lww", "counter"]), random.random() < 0.5
        self.unsynced_share, self.deletion_weight = random.choice([0, 0, 0.5, 1]), random.choice([0, 1, 3])
        self.deletions: dict[int, str] = {}
        self.reads: dict[int, str] = {}
        self.began: dict[int, int] = {}
        self.ended: dict[int, int] = {}
        self._moments = count()
        super().__init__(seed, drawn_config(random))
        for client in self.clients:
            self.cores[client]._caching = random.random() < 0.5

    def disk(self, name: str) -> LimitedDisk:
        store, disk = self.cores[name], LimitedDisk()
        self.cores[name] = Journal(store, disk, logs=store.replica.keeper.logs)
        self._perform(name, self.cores[name].start(self.now))
        return disk

    def _perform(self, who: str, effects: list[Any]) -> None:
        self.ended |= {effect.op: next(self._moments) for effect in effects if type(effect) is Answer}
        super()._perform(who, effects)

    def step(self) -> None:
        if self.random.random() * 100 < self.deletion_weight:
            client, key, op = self._begin()
            self.deletions[op] = key
            self._perform(client, self.cores[client].delete(op, key, self.now))
        else:
            super().step()

    def _begin(self) -> tuple[str, str, int]:
        op, self.now = next(self.ops), self.now + 1
        self.began[op] = next(self._moments)
        return self.random.choice(self.clients), self.random.choice(KEYS), op

    def add(self) -> None:
        if (nth := len(self.additions)) < ADDITIONS_MAX:
            client, key, op = self._begin()
            self.additions[op] = key, 1 << nth
            text = str(1 << nth).zfill(self.random.choice([20, 20, 150, 400]))
            value = {"counter": 1 << nth, "set": {text}, "lww": text}[self.kind]
            lattice = delta(value, self.kind, client, int(self.now * 1000), "lww")
            sync = self.random.random() >= self.unsynced_share
            self._perform(client, self.cores[client].write(op, key, lattice, self.now, sync))

    def read(self) -> None:
        client, key, op = self._begin()
        self.reads[op] = key
        floor = {name: store.replica.seq for name, store in self.bare.items()}
        self._perform(client, self.cores[client].read(op, [key], floor, self.now))

    def fill_or_empty(self) -> None:
        if self.is_limited:
            disk = self.disks[self.random.choice(self.live)]
            disk.limit = disk.nbytes + self.random.choice([0, 100, 300, *[UNLIMITED] * 3])
        else:
            super().fill_or_empty()

    def take(self, to: str, batch: list[Received]) -> None:
        """What is acknowledged may be deleted at once: it is judged in the end."""
        self.hand(to, batch)

    def make_room(self) -> None:
        for disk in self.disks.values():
            disk.limit = UNLIMITED
        super().make_room()

    def amounts(self, lattice: Any) -> int:
        value = 0 if lattice is None else reveal(lattice)
        return int(value) if isinstance(value, int | str) else sum(map(int, value))

    def total(self, store: str, key: str) -> int:
        record = self.bare[store].replica.records.live.get(key)
        if record is not None and type(record.lattice) is Cold:
            record = read(self.disks[store], version_place(key, record.seq))
        return 0 if record is None else self.amounts(record.lattice)

    def is_done(self, op: int) -> bool:
        return type(self.answers[op]) is not Failure

    def may_be_done(self, op: int) -> bool:
        """As `StorageFull` says."""
        return self.is_done(op) or self.sendings[op] > 1


def judge(net: Deleting, key: str, total: int, began: float, ended: float) -> None:
    """Assert that a key may have had these additions at some moment between two."""
    deletions = [op for op, its in net.deletions.items() if its == key and net.may_be_done(op)]
    before = [op for op in deletions if net.is_done(op) and net.ended[op] < began]
    for op, (its, amount) in net.additions.items():
        if its != key or (net.kind == "lww" and total > amount):  # a later one has replaced it
            continue
        if total & amount:
            assert net.may_be_done(op), f"{op} was refused"
            assert not net.is_done(op) or all(net.began[each] < net.ended[op] for each in before), op
        elif net.is_done(op) and net.ended[op] < began:
            later = [each for each in deletions if net.ended[each] > net.began[op] or not net.is_done(each)]
            assert any(net.began[each] < ended for each in later), f"{op} is lost"


def check(seed: int) -> None:
    shake(net := Deleting(seed))
    assert net.answers.keys() >= net.began.keys()
    for key in KEYS:
        [total] = {net.total(name, key) for name in Owners(net.ring).of(key)}
        judge(net, key, total, inf, inf)
    for op, key in net.reads.items():
        assert net.is_done(op), "a read is refused"
        judge(net, key, net.amounts(net.answers[op][0].lattice), net.began[op], net.ended[op])
    for name, disk in net.disks.items():
        records, keeper = net.bare[name].replica.records, net.bare[name].replica.keeper
        versions = [(key, each) for key in KEYS for each in (*records.versions(key), records.find(key))]
        kept = {version_place(key, each.seq) for key, each in versions if each is not None}
        places = set(filter(is_version, disk.data))
        assert places == (kept if net.config.state_dir else keeper._written.keys())
        assert places <= kept


@pytest.mark.parametrize("seed", [*range(30), 37, 92])  # the last have shown defects
def test_values_have_what_was_added_and_not_deleted_and_disks_what_their_stores_keep(seed):
    check(seed)
