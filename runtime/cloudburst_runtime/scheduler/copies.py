"""Further copies of functions that take long to load: who is to build one, and who has one.

Law: no call waits for a copy. It is built where there is nothing to do, and is in leases once it is there.

An executor asks when calls keep waiting in it (`executor.loading`). New executors are taken first: they are
in no lease, and give the memory back when they leave. To build is mostly to compute, so no more do that at a
time than there are cores; and of what computes when it runs, there are no more copies. An executor that is
kept from a function (`reserve`) does not get it in this way either: what it has built stays unused.
"""

from __future__ import annotations

import msgspec

from cloudburst_runtime.effects import Send
from cloudburst_runtime.ids import Millis, PeerName
from cloudburst_runtime.messages import Build, Built, Copies, Plan, WantCopies
from cloudburst_runtime.scheduler.events import Effect, Spawn
from cloudburst_runtime.scheduler.placing import Placing
from cloudburst_runtime.scheduler.pool import Executor, Pool
from cloudburst_runtime.scheduler.registry import Registry

PATIENCE_MS, PATIENCE_LOADS = 30_000.0, 10
"""A build hangs that takes this much longer than so many times what was expected."""
PAUSE_MS = 60_000.0
"""After one has failed, hung or ended its executor, none of that version is begun for so long."""


class _Order(msgspec.Struct, frozen=True):
    asker: PeerName
    build: Build
    at: Millis


class Copier:
    """That of one pool."""

    def __init__(self, registry: Registry, pool: Pool, placing: Placing) -> None:
        self._registry, self._pool, self._placing = registry, pool, placing
        self._orders: dict[PeerName, _Order] = {}
        self._copies: dict[str, Copies] = {}
        self._unused: dict[PeerName, list[tuple[str, int]]] = {}
        """What executors have built that have had no call since."""
        self._paused: dict[tuple[str, int], Millis] = {}

    def of(self, plan: Plan) -> list[Copies]:
        """What a lease on this plan is to tell."""
        known = (self._copies.get(node.function) for node in plan.nodes) if self._copies else ()
        return [copies for copies in known if copies is not None]

    def on_wanted(self, asker: PeerName, wanted: WantCopies, now: Millis) -> list[Effect]:
        """Start executors, or ask some that there are; not while others build for the same one."""
        self._tidy(now)
        if not self._are_latest(wanted) or not self._paused.keys().isdisjoint(wanted.functions):
            return []
        self._note(asker, wanted)
        if any(order.asker == asker for order in self._orders.values()):
            return []
        pool, config = self._pool, self._pool.config
        unused = sum(functions == wanted.functions for functions in self._unused.values())
        count = min(wanted.count - unused, config.cores - len(self._orders))
        count = count if wanted.places is None else min(count, wanted.places - len(self._orders))
        if wanted.computing:
            count = min(count, config.cores - sum(self._has(e, wanted) for e in pool.executors.values()))
        pool.reserve.note_wanted(wanted.along, now)
        room = pool.reserve.room_for(_names(wanted), pool.executors.values(), now) - len(self._orders)
        most = min(pool.maximum, config.cores) if wanted.computing else pool.maximum
        new = 0 if pool.broken(now, further=True) else max(0, min(count, room, most - len(pool.executors)))
        order = _Order(asker, Build(wanted, PATIENCE_MS + PATIENCE_LOADS * wanted.load_ms), now)
        effects = pool.further(new, now)
        self._orders.update({each.name: order for each in effects if isinstance(each, Spawn)})
        for executor in self._able(wanted, now)[: max(0, count - new)]:
            self._orders[executor.name] = order
            effects += self.order(executor, now)
        return effects

    def order(self, executor: Executor, now: Millis) -> list[Effect]:
        """Tell one that is ready what it is to build, if anything."""
        order = self._orders.get(executor.name)
        if order is None:
            return []
        executor.given_at = executor.asked_at = now
        self._mark(executor.name, building=True)
        pins = self._placing.pin_versions(executor, order.build.wanted.functions)
        return [*pins, Send(executor.name, order.build)]

    def on_built(self, name: PeerName, message: Built, now: Millis) -> None:
        """It has answered."""
        if name not in self._orders:
            return
        wanted = self._orders.pop(name).build.wanted
        self._mark(name, building=False)
        if message.failed:
            self._paused.update(dict.fromkeys(wanted.functions, now + PAUSE_MS))
        elif message.functions == wanted.functions and self._are_latest(wanted):
            self._bring(self._pool.executors[name], wanted, now)

    def _bring(self, builder: Executor, wanted: WantCopies, now: Millis) -> None:
        """It is to be sent calls; unless they were seen to wait for others meanwhile, and it is kept."""
        self._pool.reserve.note_wanted(wanted.along, now)
        withheld = self._withheld_from(builder, now)
        if withheld.isdisjoint(_names(wanted)):
            self._note(builder.name, wanted)
            builder.functions.update({name: None for name in wanted.along if name not in withheld})
            self._unused[builder.name] = wanted.functions

    def _withheld_from(self, executor: Executor, now: Millis) -> set[str]:
        return self._pool.reserve.withheld_from(executor, self._pool.executors.values(), now)

    def on_ran(self, name: PeerName) -> None:
        """It has had calls."""
        self._unused.pop(name, None)

    def lose(self, name: PeerName, now: Millis) -> None:
        """An executor is gone."""
        self.on_built(name, Built(failed=True), now)
        self._unused.pop(name, None)
        for function, copies in self._copies.items():
            others = [each for each in copies.executors if each != name]
            self._copies[function] = Copies(function, copies.version, copies.load_ms, others)

    def _tidy(self, now: Millis) -> None:
        """An order or its answer may have been lost."""
        for name, order in list(self._orders.items()):
            if now >= order.at + 2 * order.build.patience_ms:
                self.on_built(name, Built(), now)
        self._paused = {key: until for key, until in self._paused.items() if now < until}

    def _mark(self, name: PeerName, building: bool) -> None:
        if name in self._pool.executors:
            self._pool.executors[name].building = building
            self._placing.moved()

    def _are_latest(self, wanted: WantCopies) -> bool:
        functions = self._registry.functions
        return all(max(functions.get(name, ()), default=0) == version for name, version in wanted.functions)

    def _note(self, executor: PeerName, wanted: WantCopies) -> None:
        for name, version in wanted.functions:
            known = self._copies.get(name)
            others = known.executors if known is not None and known.version == version else []
            self._copies[name] = Copies(name, version, wanted.load_ms, [*dict.fromkeys([*others, executor])])

    def _has(self, executor: Executor, wanted: WantCopies) -> bool:
        """Whether it has them, or is about to."""
        order = self._orders.get(executor.name)
        if order is not None and order.build.wanted.functions == wanted.functions:
            return True
        return all(executor.name in self._copies[name].executors for name, _ in wanted.functions)

    def _able(self, wanted: WantCopies, now: Millis) -> list[Executor]:
        """Those that seem idle, and would be sent calls; last, who was asked last and may refuse again."""
        names = _names(wanted)
        places = [self._placing.able_to_run(name) for name in names]
        able = [
            e
            for e in self._pool.ready()
            if not (e.doing or e.avoided_until or e.name in self._orders or self._has(e, wanted))
            if not e.regular or all(e.name in some for some in places)
            if self._withheld_from(e, now).isdisjoint(names)
        ]
        return sorted(able, key=lambda e: e.asked_at)


def _names(wanted: WantCopies) -> list[str]:
    return [name for name, _ in wanted.functions]
