"""Owners of keys and their clients: real cores, on links whose messages a test holds back or hands on."""

from __future__ import annotations

from itertools import count
from typing import Any

from msgspec.structs import replace

from cloudburst_runtime.anna import outbox, partner
from cloudburst_runtime.anna.cache import CacheCore
from cloudburst_runtime.anna.journal import Journal
from cloudburst_runtime.anna.logs import Leeway
from cloudburst_runtime.anna.outbox import Answer
from cloudburst_runtime.anna.replica import ReplicaCore
from cloudburst_runtime.anna.store import StoreCore
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Received, Send, Timer
from cloudburst_runtime.errors import StorageFull
from cloudburst_runtime.ids import NODE, HybridClock
from cloudburst_runtime.lattices.wrap import delta, reveal
from cloudburst_runtime.messages import Members, Ring
from cloudburst_runtime.wire import pack, unpack
from tests.stored import Disk

KEY = "k"


class FillingDisk(Disk):
    """While it ``is_full`` it takes nothing, not even what is beyond any limit."""

    is_full = False

    def write(self, changes: dict[bytes, bytes | None], leeway: Leeway = Leeway.NONE) -> None:
        if self.is_full:
            raise StorageFull("there is no room")
        super().write(changes, leeway)


class Net:
    """Stores that all own `KEY`, and their clients; nothing passes the links that are ``slow``.

    So many ``others`` run besides, and own nothing.
    """

    def __init__(self, copies: int, others: int = 0, config: Config | None = None) -> None:
        config = self.config = config or Config()
        live = [NODE, *(f"s{number}" for number in range(2, copies + others + 1))]
        self.stores = live[:copies]
        self.ring = Ring(1, Members(self.stores), copies, live=live, born=len(live))
        self.cores: dict[str, Any] = {name: StoreCore(config, ReplicaCore(config, name)) for name in live}
        self.wire = [(NODE, name, pack(self.ring)) for name in live]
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

    def disk(self, name: str) -> FillingDisk:
        """This store has one from now on, and a journal."""
        store, disk = self.cores[name], FillingDisk()
        self.cores[name], store.replica.keeper._durable = Journal(store, disk), True
        return disk

    def move(self, stores: list[str], *told: str) -> None:
        """These are the owners from now on; only those that are ``told`` know, until `tell_ring`."""
        self.ring = replace(self.ring, epoch=2, current=Members(stores), former=[self.ring.current])
        self.stores = stores
        self.tell_ring(*told)

    def tell_ring(self, *stores: str) -> None:
        for name in stores or self.ring.live:
            self._perform(name, self.cores[name].handle(Received(NODE, self.ring), self.now))
        self.run()

    def resend(self, client: str) -> None:
        """So much time passes that it asks again for want of an answer."""
        self.now += Config().resend_ms
        self._perform(client, self.cores[client].handle(Timer(outbox.TIMER), self.now))
        self.run()

    def repeat(self, store: str) -> None:
        """The same of a store's gossip."""
        self.now += 8 * Config().resend_ms
        self._perform(store, self.cores[store].handle(Timer(partner.TIMER), self.now))
        self.run()

    def deliver_at_once(self, store: str) -> None:
        """What is on its way to one with a `disk`, as one batch."""
        events = [Received(sender, unpack(data)) for sender, to, data in self.wire if to == store]
        self.wire = [each for each in self.wire if each[1] != store]
        self._perform(store, self.cores[store].handle_all(events, self.now))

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
