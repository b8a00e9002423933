"""Counters among stores whose disks fill and empty while the owners change, in seeded orders and batches.

No store dies and no link loses anything: all that goes missing, a journal has dropped. Each addition is
another power of two, so that a value tells which additions it has.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from random import Random
from typing import Any

import pytest
from msgspec.structs import replace

from cloudburst_runtime.anna.owners import Owners
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Received, Send, SetTimer, Timer
from cloudburst_runtime.ids import NODE
from cloudburst_runtime.lattices.wrap import delta, reveal
from cloudburst_runtime.messages import (
    Delete,
    Failure,
    Members,
    Put,
    Settled,
    StoreStats,
)
from cloudburst_runtime.wire import pack, unpack
from tests.owners_world import KEY, Net

KEYS = (KEY, "a", "b")
STEPS, ADDITIONS_MAX, ROUNDS_TO_HEAL = 250, 55, 60


class Shaken(Net):
    """``additions``: key and amount by operation; ``sendings``: how often each was sent."""

    def __init__(self, seed: int, config: Config | None = None) -> None:
        self.random = Random(seed)
        self.timers: dict[tuple[str, str], float] = {}
        self.sendings: Counter[int] = Counter()
        super().__init__(self.random.choice([1, 2, 2, 3]), self.random.choice([1, 2]), config)
        self.copies, self.live = len(self.stores), self.ring.live
        self.bare = {name: self.cores[name] for name in self.live}
        self.disks = {name: self.disk(name) for name in self.live}
        self.clients = [self.client(self.random.choice(self.stores)) for _ in range(3)]
        self.additions: dict[int, tuple[str, int]] = {}
        self.settled: defaultdict[int, set[str]] = defaultdict(set)

    def _perform(self, who: str, effects: list[Any]) -> None:
        for effect in effects:
            if type(effect) is SetTimer:
                self.timers[who, effect.key] = effect.due
            elif type(effect) is Send and type(effect.message) in (Put, Delete):
                request = self.cores[who]._outbox.open.get(effect.message.req)
                self.sendings[request and request.op] += 1
        super()._perform(who, effects)

    def total(self, store: str, key: str) -> int:
        record = self.bare[store].replica.records.live.get(key)
        return 0 if record is None else reveal(record.lattice)

    def step(self) -> None:
        steps = (self.add, self.read, self.fill_or_empty, self.change_owners, self.wait, self.deliver)
        self.random.choices(steps, (12, 3, 5, 1.5, 2.5, 76))[0]()

    def add(self) -> None:
        if len(self.additions) < ADDITIONS_MAX:
            client, op = self.random.choice(self.clients), next(self.ops)
            key, amount = self.additions[op] = self.random.choice(KEYS), 1 << len(self.additions)
            lattice = delta(amount, "counter", client, int(self.now * 1000), "lww")
            self._perform(client, self.cores[client].write(op, key, lattice, self.now))

    def read(self) -> None:
        """With a floor that has the owner pull."""
        client, key = self.random.choice(self.clients), self.random.choice(KEYS)
        floor = {name: store.replica.seq for name, store in self.bare.items()}
        self._perform(client, self.cores[client].read(next(self.ops), [key], floor, self.now))

    def fill_or_empty(self) -> None:
        self.disks[self.random.choice(self.live)].is_full = self.random.random() < 0.5

    def change_owners(self) -> None:
        if len(self.ring.former) < 2:
            current = Members(sorted(self.random.sample(self.live, self.copies)))
            self.announce(current=current, former=[*self.ring.former, self.ring.current])

    def announce(self, **changes: Any) -> None:
        self.ring = replace(self.ring, epoch=self.ring.epoch + 1, **changes)
        told = self.live + [client for client in self.clients if self.random.random() < 0.5]
        self.wire += [(NODE, name, pack(self.ring)) for name in told]

    def wait(self) -> None:
        """Clients are often slower to ask again than stores."""
        self.now, with_clients = self.now + Config().resend_ms, self.random.random() < 0.3
        for (who, key), due in list(self.timers.items()):
            if due <= self.now and (with_clients or who in self.disks):
                del self.timers[who, key]
                self._perform(who, self.cores[who].handle(Timer(key), self.now))

    def deliver(self) -> None:
        if not self.wire:
            return
        to = self.random.choice(self.wire)[1]
        batch, self.now = self._batch(to), self.now + 0.01
        self.take(to, batch)
        if self.ring.former and self.settled[self.ring.epoch].issuperset(self.live):
            self.announce(former=[])

    def hand(self, to: str, batch: list[Received]) -> None:
        """Only a store that keeps all on disk takes several events at once."""
        if to in self.disks and self.bare[to].replica.keeper._durable:
            self._perform(to, self.cores[to].handle_all(batch, self.now))
        else:
            for event in batch:
                self._perform(to, self.cores[to].handle(event, self.now))

    def take(self, to: str, batch: list[Received]) -> None:
        answered = set(self.answers)
        self.hand(to, batch)
        for op in (self.answers.keys() - answered) & self.additions.keys():
            key, amount = self.additions[op]
            having = [name for name in self.live if self.total(name, key) & amount]
            assert type(self.answers[op]) is Failure or len(having) >= min(self.copies, 2), (op, having)

    def _batch(self, to: str) -> list[Received]:
        """Each link keeps its order. What is for the node's membership ends here."""
        batch = []
        for _ in range(self.random.choice([1, 1, 2, 4, 8])):
            firsts = {each[0]: each for each in reversed(self.wire) if each[1] == to}
            if firsts:
                sender, _, data = first = firsts[self.random.choice(sorted(firsts))]
                self.wire.remove(first)
                if type(message := unpack(data)) is Settled:
                    self.settled[message.epoch].add(sender)
                elif type(message) is not StoreStats:
                    batch.append(Received(sender, message))
        return batch

    def make_room(self) -> None:
        for disk in self.disks.values():
            disk.is_full = False
        for _ in range(ROUNDS_TO_HEAL):
            self.wait()
            if self.ring.former:  # as the node repeats it to who has not reported
                self.wire += [(NODE, name, pack(self.ring)) for name in self.live]
            while self.wire:
                self.deliver()


def shake(net: Shaken) -> None:
    """Take many steps, and give all room and time to come to rest."""
    for _ in range(STEPS):
        net.step()
    net.make_room()
    assert not net.ring.former, "the keys are never handed over"
    assert all(store.exchange.due is None for store in net.bare.values()), "gossip is stuck"
    assert net.answers.keys() >= net.additions.keys()


def check(seed: int) -> None:
    shake(net := Shaken(seed))
    for key in KEYS:
        [total] = {net.total(name, key) for name in Owners(net.ring).of(key)}
        added = {op: amount for op, (its, amount) in net.additions.items() if its == key}
        refused = [op for op in added if type(net.answers[op]) is Failure]
        doubtful = sum(added[op] for op in refused if net.sendings[op] > 1)  # as `StorageFull` says
        assert total & ~doubtful == sum(amount for op, amount in added.items() if op not in refused)


@pytest.mark.parametrize("seed", [*range(30), 105, 138, 314])  # the last have shown defects
def test_what_is_acknowledged_is_on_two_stores_and_what_is_refused_at_once_on_none(seed):
    check(seed)
