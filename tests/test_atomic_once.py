"""Of the attempts of an atomic call one alone commits, whichever stores they ask while the ring changes."""

from __future__ import annotations

from random import Random
from typing import Any

import pytest

from cloudburst_runtime.anna.replica import ReplicaCore
from cloudburst_runtime.anna.ring import Circle
from cloudburst_runtime.anna.store import StoreCore
from cloudburst_runtime.anna.transactions import record_key
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Received, Send, SetTimer, Timer
from cloudburst_runtime.lattices import SetLattice
from cloudburst_runtime.messages import (
    OVERTAKEN,
    TAKEN,
    Elsewhere,
    Failed,
    Members,
    Put,
    PutReply,
    Ring,
    Settled,
)
from cloudburst_runtime.wire import pack, unpack

SEEDS = (*range(30), 146, 181, 268)
"""The last ones fail where a pull is answered before the ring has come, or former owners are not asked."""
ATTEMPTS = 3
CHANGES = {
    "none": (["node", "s2", "s3"], ["node", "s2", "s3"]),
    "one joins": (["node", "s2"], ["node", "s2", "s3"]),
    "two join": (["node", "s2"], ["node", "s2", "s3", "s4"]),
    "one leaves": (["node", "s2", "s3"], ["node", "s2"]),
    "one dies": (["node", "s2", "s3", "s4"], ["node", "s3", "s4"]),
}


class Race:
    """Stores whose ring changes, and attempts that put their records; messages come in any order."""

    def __init__(self, seed: int, change: str, replication: int) -> None:
        self.random = Random(seed)
        self.old, self.new = CHANGES[change]
        self.replication = replication
        names = list(dict.fromkeys([*self.old, *self.new]))
        self.live = self.new if change == "one dies" else names
        self.stores = {name: StoreCore(Config(), ReplicaCore(Config(), name)) for name in names}
        self.key = self._disputed_key()
        self.wires: list[tuple[str, str, Any]] = []
        self.timers: dict[str, SetTimer] = {}
        self.settled: set[str] = set()
        self.asked: dict[int, str] = {}
        self.answers: dict[int, str] = {}
        self.now = 0.0
        for name in self.old:
            self.deliver("node", name, Ring(1, Members(self.old), replication, live=self.old, born=9))

    def _disputed_key(self) -> str:
        old, new = (Circle(names, self.replication) for names in (self.old, self.new))
        keys = [record_key(f"c1.{number}") for number in range(50)]
        return self.random.choice([key for key in keys if old.owners(key) != new.owners(key)] or keys)

    def run(self) -> None:
        steps = [self.change_ring, *(lambda n=n: self.commit(n) for n in range(ATTEMPTS))]
        self.random.shuffle(steps)
        while steps or len(self.answers) < ATTEMPTS:
            if steps and (not self.wires or self.random.random() < 0.3):
                steps.pop()()
            elif self.wires:
                self.deliver(*self.wires.pop(self.random.randrange(len(self.wires))))
            else:
                name = min(self.timers, key=lambda each: self.timers[each].due)
                timer = self.timers.pop(name)
                self.now = max(self.now, timer.due)
                assert self.now < 600_000, "an attempt is never answered"
                self.take(name, Timer(timer.key))

    def change_ring(self) -> None:
        ring = Ring(2, Members(self.new), self.replication, [Members(self.old)], live=self.live, born=9)
        self.wires += [("node", name, ring) for name in self.live]
        for name in [name for name in self.stores if name not in self.live]:
            del self.stores[name]
            self.timers.pop(name, None)
        for attempt, store in self.asked.items():
            if store not in self.stores and attempt not in self.answers:
                self.commit(attempt)

    def commit(self, attempt: int) -> None:
        store = self.asked[attempt] = self.random.choice(list(self.stores))
        record = SetLattice({b"%d" % attempt: None})
        self.wires.append((f"e{attempt}", store, Put(1, self.key, record, once=True, attempt=attempt)))

    def deliver(self, sender: str, receiver: str, message: Any) -> None:
        if type(message) is Settled:
            self.settle(sender, message)
        elif receiver in self.stores:
            self.take(receiver, Received(sender, unpack(pack(message))))
        elif type(message) is Elsewhere and self.asked[int(receiver[1:])] == sender:
            self.commit(int(receiver[1:]))
        elif type(message) in (PutReply, Failed):
            answer = "committed" if type(message) is PutReply else message.failure.kind
            self.answers.setdefault(int(receiver[1:]), answer)

    def settle(self, store: str, message: Settled) -> None:
        if message.epoch == 2 and store not in self.settled:
            self.settled.add(store)
            if self.settled == set(self.live):
                ring = Ring(3, Members(self.new), self.replication, live=self.live, born=9)
                self.wires += [("node", name, ring) for name in self.live]

    def take(self, name: str, event: Any) -> None:
        for effect in self.stores[name].handle(event, self.now):
            if type(effect) is Send:
                self.wires.append((name, effect.peer, effect.message))
            elif type(effect) is SetTimer:
                self.timers[name] = effect


@pytest.mark.parametrize("replication", [2, 3])
@pytest.mark.parametrize("change", CHANGES)
def test_the_stores_take_the_record_of_one_attempt_and_never_hold_the_last_one_off(change, replication):
    answered = set()
    for seed in SEEDS:
        race = Race(seed, change, replication)
        race.run()
        entries = [store.replica.entry(race.key) for store in race.stores.values()]
        kept = {int(each) for entry in entries if entry is not None for each in entry.lattice.elements}
        assert len(kept) == 1, (seed, kept)
        assert {n for n, answer in race.answers.items() if answer == "committed"} <= kept, seed
        assert race.answers[ATTEMPTS - 1] in ("committed", TAKEN), seed
        answered |= set(race.answers.values())
    assert answered == {"committed", TAKEN, OVERTAKEN}
