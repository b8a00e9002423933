"""Processes that keep a store: the node, and other stores, each with a disk if there is a ``state_dir``.

Law: as in `processes`; compare `shell.node`, `shell.store` and `shell.disks`. What an event has led to leaves
the process once what it depends on is on disk.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from functools import partial
from itertools import islice
from typing import TYPE_CHECKING, Any

from cloudburst_runtime.anna.entrusted import Entrusted, in_order, lasting
from cloudburst_runtime.anna.inherit import begin_anew, forget_excess, written
from cloudburst_runtime.anna.logs import read
from cloudburst_runtime.anna.recovery import Recovered, recover
from cloudburst_runtime.anna.replica import ReplicaCore
from cloudburst_runtime.anna.store import StoreCore
from cloudburst_runtime.anna.stored import Stored
from cloudburst_runtime.effects import Persist, Received, TakeLeft, Withdraw
from cloudburst_runtime.ids import Millis, PeerName, TaskId
from cloudburst_runtime.messages import Papers, Peek, Peeked, Retire
from cloudburst_runtime.node import NodeCore
from cloudburst_runtime.scheduler.events import Kill, Spawn, Stop
from cloudburst_runtime.sim.disk import Disk, Scratch
from cloudburst_runtime.sim.processes import ExecutorProcess, Process
from cloudburst_runtime.wire import pack as pack_message

if TYPE_CHECKING:
    from cloudburst_runtime.sim.world import World

PEEK_MS = 20.0
"""The way to the supervisor, which may be busy; and the way back."""

COPIED_SHARE = 0.4
"""Of the heirs, those that cannot keep the file that they find."""
ADOPTED_FROM = 0.7
"""An heir that ends before it serves may have adopted a file, if it has come so far."""


class ServingProcess(Process):
    """A process whose effects wait for its disk, if it has one."""

    replica: ReplicaCore

    def __init__(self, world: World, name: PeerName, pace: str, disk: Disk | None = None) -> None:
        super().__init__(world, name)
        self.disk = disk or world.disk(name)
        self._pace = world.random(pace)
        self._busy_until: Millis = 0.0
        self._come: list[Any] = []

    def serve(self) -> None:
        """Stand before the core, which is there."""
        flush_ms, logs = self.world.config.flush_ms, self.replica.keeper.logs
        self._journal = self.world.mutant.journal(self.core, self.disk, Scratch, flush_ms, logs)

    def start(self) -> None:
        """Bring the core to life."""
        self._settle(self._journal.start(self.world.now))

    def take(self, event: Any) -> None:
        """Let the core take an event, if the process lives."""
        if self.world.faults.full and (self._come or self._busy_until > self.world.now):
            self._come.append(event)
            if len(self._come) == 1:
                self.world.at(self._busy_until, self._take_together)
        elif self.alive:
            self._taken(self._journal.handle(event, self.world.now))

    def _take_together(self) -> None:
        events, self._come = self._come, []
        if self.alive:
            self.world.record(self.name, f"takes {len(events)} together")
            self._taken(self._journal.handle_all(events, self.world.now))

    def _taken(self, effects: list[Any]) -> None:
        self.core.validate()
        self._settle(effects)

    def _settle(self, effects: list[Any]) -> None:
        """Carry out effects once what they depend on is on disk, and in order."""
        disk, now = self.disk, self.world.now
        if disk is None:
            self.perform(effects)
            return
        if disk.unsynced:
            self._busy_until = max(self._busy_until, now) + self._pace.uniform(0.05, 3.0)
        self.world.at(self._busy_until, self._synced, disk.written, effects)

    def _synced(self, transaction: int, effects: list[Any]) -> None:
        if self.alive:
            assert self.disk is not None
            self.disk.sync(transaction)
            self.perform(effects)


class NodeProcess(ServingProcess):
    """Scheduler and store."""

    core: NodeCore

    def __init__(self, world: World, name: PeerName) -> None:
        super().__init__(world, name, "disk/pace")
        found = None if self.disk is None else _found(self.disk)
        self.replica = world.mutant.replica(world.config, name, found)
        if world.hosts:
            self.replica.keeper.papers = Papers("runtime", "runtime", f"start {world.lives}")
        if self.disk is not None:
            take_over(world, self.disk, self.replica)
            _write(self.disk, self.replica, world.mutant.finish(self.replica, partial(_read, self.disk)))
        mutant, uniform = world.mutant, world.random("node").random
        self.core = mutant.node(world.config, self.replica, uniform, found, mutant.store)
        if world.seed % 4 >= 2:  # the board is a hint: all must go on without it, too
            self.core.scheduler.pool.beat_due = self._beat_due
        self.carry[Spawn] = lambda effect: world.spawn(effect.name, effect.estates)
        self.carry[Kill] = self._kill
        self.carry[Peek] = lambda effect: world.after(PEEK_MS, self._peek, effect)
        self.carry[Stop] = lambda effect: None
        self.carry[Withdraw] = self._withdraw
        self.carry[TakeLeft] = self._take_all_left
        if self.disk is None:
            self.replica.entrusted = Entrusted(world.buffers.marks)
        self.serve()

    def take(self, event: Any) -> None:
        """Let the core take an event, after all that was left before it."""
        self._take_all_left(TakeLeft(event))

    def _beat_due(self, name: PeerName) -> Millis | None:
        process = self.world.processes.get(name)
        if process is None or not self._slate(name):
            return None
        return process.core.runner.since if process.silent_until > self.world.now else self.world.now

    def _slate(self, name: PeerName) -> tuple[TaskId, ...] | None:
        process = self.world.processes.get(name)
        return None if process is None else tuple(task.id for task in process.core.runner.on_stack())

    def _peek(self, effect: Peek) -> None:
        name, process = effect.executor, self.world.processes.get(effect.executor)
        begun = None
        if isinstance(process, ExecutorProcess):
            if effect.serial:
                process.announced[effect.client] = effect.serial
            begun = process.begun(effect.client, effect.first)
        self.world.after(PEEK_MS, self.take, Peeked(name, effect.client, effect.at, self._slate(name), begun))

    def _kill(self, effect: Kill) -> None:
        if not effect.amid or effect.amid == self._slate(effect.name):
            self.world.kill(effect.name, effect.reason)

    def _take_left(self, writers: Iterable[PeerName]) -> None:
        history_max, take = self.world.config.history_max, self.world.buffers.take
        left = [Received(writer, put) for writer in writers for put in lasting(take(writer), history_max)]
        for event in in_order(left):
            self.world.record(self.name, f"finds what {event.peer} left", pack_message(event.message))
            super().take(event)

    def _take_all_left(self, effect: TakeLeft) -> None:
        if self.replica.entrusted is not None:
            self._take_left(self.replica.entrusted.writers)
        super().take(effect.event)

    def _withdraw(self, effect: Withdraw) -> None:
        self.world.buffers.withdrawals[effect.peer].note(effect.keys)
        self._take_left([effect.peer])
        if effect.event is not None:
            super().take(effect.event)


class StoreProcess(ServingProcess):
    """One of several stores, besides the node's own; it ends with the node, or when that says so.

    Parameters
    ----------
    estates
        Stores that have died: what they have left on disk is this one's.
    """

    core: StoreCore

    def __init__(self, world: World, name: PeerName, estates: tuple[PeerName, ...] = ()) -> None:
        found = _adopted(world, name, estates)
        super().__init__(world, name, f"disk/pace/{name}")
        self.replica = world.mutant.replica(world.config, name, found)
        self._estates = estates
        if world.mutant.heir_waits_ms:
            world.after(world.mutant.heir_waits_ms, self._inherit)
        else:
            self._inherit()
        self.core = world.mutant.store(world.config, self.replica)
        self.serve()

    def _inherit(self) -> None:
        if self.alive and self.disk is not None:
            take_over(self.world, self.disk, self.replica, self._estates)

    def take(self, event: Any) -> None:
        """Let the core take an event, unless it is the end."""
        if isinstance(event, Received) and isinstance(event.message, Retire):
            self.world.disks.pop(self.name, None)
            self.world.kill(self.name, "it left")
        else:
            super().take(event)


def take_over(
    world: World, disk: Disk, replica: ReplicaCore, estates: Iterable[PeerName] | None = None
) -> None:
    """What `shell.disks` does before a store serves; without ``estates``, all that stores have left."""
    names = [each for each in world.disks if each != replica.name] if estates is None else estates
    names = [name for name in names if name in world.disks]
    for name in names:
        _write(disk, replica, _units(world, disk, replica, world.disks[name], estates is None))
        del world.disks[name]
        world.met["begun with several" if estates is None else "taken over"] += 1
    if names:
        _write(disk, replica, written(replica, forget_excess(replica.records)))


def die_taking_over(world: World, name: PeerName, estates: tuple[PeerName, ...], share: float) -> None:
    """What an heir has written that ends amid this: some of it, and what was left is where it was; or it has
    just made the file its own."""
    if share > ADOPTED_FROM and _adopted(world, name, estates) is not None:
        return
    disk = world.disk(name)
    assert disk is not None
    replica = ReplicaCore(world.config, name)
    for estate in [estate for estate in estates if estate in world.disks]:
        units = list(_units(world, disk, replica, world.disks[estate], False))
        _write(disk, replica, islice(units, int(share * len(units))))
        world.met["died taking over"] += bool(units)
        return


def _adopted(world: World, name: PeerName, estates: tuple[PeerName, ...]) -> Recovered | None:
    """What is on the only disk of these stores, which becomes their heir's; None where it copies."""
    files = [estate for estate in estates if estate in world.disks]
    if len(files) != 1 or world.random(f"adoption/{world.lives}/{name}").random() < COPIED_SHARE:
        return None
    world.disks[name] = world.disks.pop(files[0])
    found = recover(world.disks[name].records())
    world.mutant.adopt(found, name)
    world.met["adopted"] += 1
    return found


def _units(world: World, disk: Disk, replica: ReplicaCore, left: Disk, anew: bool) -> Iterator[list[Persist]]:
    read_own, read_left = partial(_read, disk), partial(_read, left)
    found = _found(left) if anew else recover(left.records())
    return written(replica, world.mutant.take_over(replica.records, read_own, found, read_left))


def _found(disk: Disk) -> Recovered:
    """What another runtime, which is gone, has left."""
    found = recover(disk.records())
    begin_anew(found)
    return found


def _write(disk: Disk, replica: ReplicaCore, units: Iterable[list[Persist]]) -> None:
    for persists in units:
        replica.keeper.logs.write(disk, {each.place: each.record for each in persists}, {})
    disk.sync(disk.written)


def _read(disk: Disk, place: bytes) -> Stored | None:
    record = read(disk, place)
    assert record is None or isinstance(record, Stored)
    return record
