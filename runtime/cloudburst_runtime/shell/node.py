"""The node process: scheduler and Anna replica behind one hub; it places calls and relays none."""

from __future__ import annotations

import contextlib
import gc
import os
import random
import signal
import socket
from collections.abc import Callable
from functools import partial
from itertools import islice
from typing import TYPE_CHECKING, Any, NoReturn

from cloudburst_runtime import messages
from cloudburst_runtime.anna.entrusted import Entrusted, in_order, lasting
from cloudburst_runtime.anna.journal import Journal
from cloudburst_runtime.anna.marks import Marks
from cloudburst_runtime.anna.replica import ReplicaCore
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import PeerLost, Received, Send, TakeLeft, Withdraw
from cloudburst_runtime.errors import StorageError
from cloudburst_runtime.ids import NODE, SUPERVISOR, Millis, is_client
from cloudburst_runtime.messages import Hello, Pin
from cloudburst_runtime.node import NodeCore
from cloudburst_runtime.scheduler.events import Exited, Kill, Spawn, Stop
from cloudburst_runtime.shell import arena_file, heap
from cloudburst_runtime.shell.arena import Heir
from cloudburst_runtime.shell.board import Board
from cloudburst_runtime.shell.clock import RuntimeClock, now_ms, wall_us
from cloudburst_runtime.shell.disks import open_node, open_scratch
from cloudburst_runtime.shell.holding import HOLDING, RETURNING, as_store
from cloudburst_runtime.shell.leaving import marks_in
from cloudburst_runtime.shell.log import log
from cloudburst_runtime.shell.loop import Loop
from cloudburst_runtime.shell.names import UNSAVED_STATUS
from cloudburst_runtime.shell.payloads import Payloads
from cloudburst_runtime.shell.spill import for_store
from cloudburst_runtime.shell.transport import Hub

if TYPE_CHECKING:
    from cloudburst_runtime.anna.store import StoreCore


class _Supervised:
    """The node's core, with what the supervisor says turned into the scheduler's events, and `payloads`."""

    def __init__(self, core: NodeCore, directory: str, heir: Heir, payloads: Payloads) -> None:
        self.core = core
        self.directory = directory
        self.heir = heir
        self.payloads = payloads
        self.at_end: Callable[[], bool] = lambda: True

    def start(self, now: Millis) -> list[Any]:
        return self.core.start(now)

    def handle(self, event: Any, now: Millis) -> list[Any]:
        if type(event) is Received and event.peer == SUPERVISOR:
            event = event.message
            if not isinstance(event, messages.Peeked | messages.Overdue):
                assert isinstance(event, messages.Exited)
                event = Exited(event.name, event.reason, event.running)
        elif type(event) is PeerLost:
            if event.peer == SUPERVISOR:
                self._clear_up()
            self.heir.inherit(event.peer)
            HOLDING.orphan_removed(self.directory, event.peer)
            RETURNING.search(self.directory)
        effects = self.core.handle(event, now)
        for effect in effects:
            if type(effect) is Send and type(effect.message) is Pin:
                self.payloads.lighten(effect.message, event)
        return effects

    def _clear_up(self) -> NoReturn:
        """The supervisor is gone, and the executors with it: end what they started, leave no file."""
        is_saved = self.at_end()
        for executor in self.core.scheduler.pool.executors.values():
            if executor.pid:
                with contextlib.suppress(ProcessLookupError, PermissionError):
                    os.killpg(executor.pid, signal.SIGKILL)
        arena_file.remove_runtime(self.directory)
        os._exit(1 if is_saved else UNSAVED_STATUS)


def run_node(
    directory: str,
    config: Config,
    listener: socket.socket,
    supervisor: socket.socket,
    board: Board,
    report: Callable[[str], None] = lambda trouble: None,
) -> NoReturn:
    """Serve until the supervisor is gone or a client says to stop.

    Parameters
    ----------
    directory
        The runtime's directory.
    config
        The runtime's configuration.
    listener
        The node's socket, bound already so that clients may connect while this process starts.
    supervisor
        One end of a socket pair; the supervisor has the other.
    board
        Where executors say that their functions make calls.
    report
        Told once the store is there: nothing, or why it cannot be opened; then this process ends.
    """
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    hub = Hub(directory, Hello(NODE, NODE, os.getpid(), 0, os.uname().nodename))
    hub.spin_for(config.spin_us)
    hub.on_peers = partial(_follow_sole_client, hub)
    hub.adopt(supervisor, SUPERVISOR)
    hub.listen(listener)
    as_store()
    heir = Heir(directory, HOLDING.segments)
    HOLDING.on_release = heir.free
    clock = RuntimeClock(directory)
    try:
        disk, replica = open_node(config)
        found = None if disk is None else disk.found
        if disk is not None:
            clock.reach(replica.records.latest() + 1)
    except StorageError as error:
        report(str(error))
        os._exit(1)
    report("")
    for line in [] if found is None else found.said:
        log(line)
    replica.share = for_store(directory, NODE, config)
    node = NodeCore(config, replica, random.Random().random, found, partial(_own_store, hub))
    node.scheduler.pool.is_calling = board.names
    node.scheduler.pool.is_waiting = board.waits
    node.scheduler.pool.beat_due = board.beat_due
    supervised = _Supervised(node, directory, heir, Payloads(directory, config))
    core = Journal(
        supervised,
        None if disk is None else disk.storage,
        lambda: open_scratch(directory, config, NODE),
        config.flush_ms,
        replica.keeper.logs,
    )
    supervised.at_end = core.flush
    loop = Loop(
        core,
        hub,
        {
            Spawn: lambda effect: hub.send(SUPERVISOR, messages.Spawn(effect.name, list(effect.estates))),
            Kill: lambda effect: hub.send(SUPERVISOR, messages.Kill(effect.name, effect.reason, effect.amid)),
            messages.Peek: lambda effect: hub.send(SUPERVISOR, effect),
            Stop: lambda effect: hub.send(SUPERVISOR, messages.Stop()),
            Withdraw: lambda effect: _take(loop, hub.withdraw(effect.peer, effect.keys), effect.event),
            TakeLeft: lambda effect: _take(loop, hub.take_all_left(), effect.event),
        },
        together=None if disk is None else core.handle_all,
        coalesces=True,
    )
    if disk is None:
        replica.entrusted = Entrusted(_marks(directory))
        hub.entrusted = replica.entrusted.writers
        hub.lasting = partial(lasting, versions_max=config.history_max)
        hub.in_order = in_order
    loop.start()
    gc.collect()
    gc.freeze()
    kept = heap.Kept()

    def between_events() -> None:
        clock.reach(wall_us())
        kept.note(replica.records.warm_bytes)

    loop.serve(between_events, config.spins_for_work)
    os._exit(0)


def _follow_sole_client(hub: Hub) -> None:
    """Share a client's processor (`handoff`) only if there is no other one, which would wait for it."""
    clients = list(islice(filter(is_client, hub.peers), 2))
    hub.follow(clients[0] if len(clients) == 1 else "")


def _own_store(hub: Hub, config: Config, replica: ReplicaCore) -> StoreCore:
    """The node's store among others."""
    from cloudburst_runtime.anna.store import StoreCore  # not needed where there is one store

    return StoreCore(config, replica, hub.is_amid)


def _take(loop: Loop, left: list[Any], event: Any) -> None:
    """Take what was left, and then what is to come after it, if anything; the lock is held, as for all
    effects."""
    for each in left if event is None else [*left, event]:
        loop.perform(loop.core.handle(each, now_ms()))


def _marks(directory: str) -> Marks | None:
    """Those of this store; none if there is no room for them."""
    try:
        return marks_in(directory, made=True)
    except OSError:
        return None
