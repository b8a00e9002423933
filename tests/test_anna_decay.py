"""Three stores, of which one has a disk that decays, amid writes, deletions and lost messages, by seed."""

from __future__ import annotations

from collections import defaultdict, deque
from itertools import count
from random import Random
from typing import Any

import pytest

from cloudburst_runtime.anna import arcs
from cloudburst_runtime.anna.journal import Journal
from cloudburst_runtime.anna.replica import ReplicaCore
from cloudburst_runtime.anna.store import StoreCore
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Received, Send, SetTimer, Timer
from cloudburst_runtime.lattices import below
from cloudburst_runtime.messages import Delete, Entry, Failed, Get, Members, Put, Ring, Settled
from cloudburst_runtime.vectors import Vector, joined
from tests.stored import Disk
from tests.test_anna_damage import KEY, NEIGHBOUR
from tests.test_logs import element

SEEDS = 200
REGRESSIONS = (3024, 3048)  # an answer from before a write ended the doubt after it
THREE, FOUR = ["node", "s2", "s3"], ["node", "s2", "s3", "s4"]
KINDS = {KEY: "set", NEIGHBOUR: "lww", "a set": "set", "a plain value": "lww"}


class Stores:
    """Stores, the messages between them, and a client whose reads must show what it was acknowledged."""

    def __init__(self, seed: int) -> None:
        self.random = random = Random(seed)
        self.config = config = Config(
            memory_bytes_max=random.choice([500, 3_000]),
            cold_bytes_min=100,
            anti_entropy_ms=random.choice([300.0, 5_000.0]),
            history_max=random.choice([1, 4]),
            history_bytes_max=random.choice([200, 100_000]),
            state_dir=random.choice(["", "somewhere"]),
        )
        self.disks = {name: Disk() for name in FOUR}
        self.cores = {name: StoreCore(config, ReplicaCore(config, name)) for name in FOUR}
        self.journals = {name: Journal(self.cores[name], self.disks[name]) for name in FOUR}
        self.decaying = self.disks[random.choice(THREE)]
        self.under_way: dict[tuple[str, str], deque[Any]] = defaultdict(deque)
        self.timers: dict[tuple[str, str], float] = {}
        self.now, self.reqs = 0.0, count(1)
        self.open: dict[int, tuple[str, Any, list[Any]]] = {}
        self.acknowledged: list[Put] = []
        self.written: list[tuple[str, Put]] = []
        self.shown: list[Entry] = []
        self.generations = dict.fromkeys(KINDS, 0)
        self.floor: Vector = {}

    def take(self, name: str, event: Any) -> None:
        for each in self.journals[name].handle(event, self.now):
            if type(each) is SetTimer:
                self.timers[name, each.key] = each.due
            elif type(each) is Send and each.peer in FOUR and type(each.message) is not Settled:
                self.under_way[name, each.peer].append(each.message)
            elif type(each) is Send and getattr(each.message, "req", None) in self.open:
                self.answered(each.message, *self.open.pop(each.message.req))

    def deliver(self, most: int, loss: float = 0.0) -> None:
        for _ in range(most):
            busy = [way for way, queue in self.under_way.items() if queue]
            if not busy:
                return
            sender, receiver = way = self.random.choice(busy)
            message = self.under_way[way].popleft()
            if self.random.random() >= loss:
                self.take(receiver, Received(sender, message))

    def wait(self, ms: float) -> None:
        self.now += ms
        for name, key in [timer for timer, due in self.timers.items() if due <= self.now]:
            del self.timers[name, key]
            self.take(name, Timer(key))

    def rest(self) -> None:
        """Nothing is lost any more, and the client repeats what was not answered, until all is quiet."""
        for _ in range(200):
            self.deliver(5_000)
            assert not any(self.under_way.values()), "the stores talk without end"
            if not self.timers and not self.open:
                return
            for name, request, _ in list(self.open.values()):
                self.take(name, Received("c1", request))
            self.wait(2_000.0)
        pytest.fail("the stores do not come to rest")

    def ring(self, epoch: int, names: list[str], *former: Members) -> None:
        for name in names:
            ring = Ring(epoch, Members(names), 3, list(former), live=names, born=len(names))
            self.take(name, Received("node", ring))
        self.rest()
        assert not any(core.reconciler.handover for core in self.cores.values())

    def damage(self) -> None:
        data = self.decaying.data
        for place in data:
            if place[:1] in b"kp" and self.random.random() < 0.7:
                data[place] = data[place][:-2] + b"xx"

    def ask(self, name: str, request: Any) -> None:
        self.open[request.req] = name, request, [dict(self.generations), list(self.acknowledged)]
        self.take(name, Received("c1", request))

    def read(self, name: str, key: str) -> None:
        self.ask(name, Get(next(self.reqs), [key], floor=self.floor))

    def answered(self, answer: Any, name: str, request: Any, before: list[Any]) -> None:
        if type(answer) is Failed:  # only for a write that no other store had yet
            assert type(request) is Get
            unsure = [(at, put.key) for at, put in self.written if put not in before[1]]
            assert (name, request.keys[0]) in unsure
        elif type(request) is Get:
            self.shown.append(answer.entries[0] or Entry(0, None))
            self.check(request.keys[0], self.shown[-1], *before)
        elif not answer.outdated and (type(request) is Delete or answer.generation == request.generation):
            self.generations[request.key] = max(self.generations[request.key], answer.generation)
            self.floor = joined(joined(self.floor, {name: answer.seq}), answer.version or {})
            self.acknowledged += [request] if type(request) is Put else []

    def check(self, key: str, entry: Entry, generations: dict[str, int], acknowledged: list[Put]) -> None:
        """Nothing is missing that was acknowledged, and nothing is there from before a deletion."""
        assert entry.generation >= generations[key]
        for put in acknowledged:
            if (put.key, put.generation) == (key, entry.generation):
                assert entry.lattice is not None
                assert below(put.lattice, entry.lattice)
        for _, put in self.written:
            if put.key == key and put.generation != entry.generation and entry.lattice is not None:
                assert KINDS[key] == "lww" or not below(put.lattice, entry.lattice)

    def write(self, name: str, key: str, number: int) -> None:
        """A small or a large value, by a clock that is not quite right; some writers never ask again."""
        stamp = 1_000 * (number + self.random.randrange(5)) + number
        text = str(number) + "." * self.random.choice([1, 1_000])
        value = element({text} if KINDS[key] == "set" else text, KINDS[key], stamp)
        put = Put(next(self.reqs), key, value, self.generations[key], stamp=stamp)
        self.written.append((name, put))
        self.ask(name, put)
        if self.random.random() < 0.2:
            self.open.pop(put.req, None)

    def step(self, number: int) -> None:
        key, name, chance = self.random.choice(list(KINDS)), self.random.choice(THREE), self.random.random()
        if chance < 0.45:
            self.write(name, key, number)
        elif chance < 0.52:
            self.ask(name, Delete(next(self.reqs), key, 1_000 * number, self.generations[key]))
        elif chance < 0.7:
            self.read(name, key)
        elif chance < 0.85:
            self.damage()
        else:
            self.wait(self.random.choice([100.0, 1_500.0]))

    def compare(self, key: str) -> None:
        """All owners show the same."""
        owners, self.shown = self.cores["node"].owners, []
        assert owners is not None
        for name in owners.of(key):
            self.read(name, key)
            self.rest()
        values = [(each.generation, each.lattice) for each in self.shown]
        assert values == values[:1] * len(values)


def run(seed: int) -> Stores:
    stores = Stores(seed)
    stores.ring(1, THREE)
    loss = stores.random.choice([0.0, 0.3])
    for number in range(1, stores.random.choice([15, 60])):
        stores.step(number)
        stores.deliver(stores.random.choice([0, 2, 10]), loss)
    stores.rest()
    if stores.random.random() < 0.4:
        stores.damage()
        stores.ring(2, FOUR, Members(THREE))
        stores.ring(3, FOUR)
    for key in KINDS:
        stores.compare(key)
    return stores


@pytest.mark.parametrize("seed", [*range(SEEDS), *REGRESSIONS])
def test_nothing_that_was_acknowledged_is_missed_and_the_copies_become_equal(
    seed: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(arcs, "ANSWER_BYTES_MAX", 1_500)
    run(seed)
