"""The supervisor: imports what its children need, forks the node, and then executors and stores when told.

A fork of a process that has NumPy takes 6 ms, a new interpreter 223 ms; so this process imports everything
once and stays single-threaded, which is what makes forking it safe. An import writes to pages all over the
heap, which are shared no more then; so what node and executors begin with comes before the first fork. The
user's own modules follow: they may take long, and the node does without. It is the parent of all others:
it reports each exit, and when its owner is gone (the pipe on its standard input closes, even if the owner
was killed) it ends them all, with whatever they have started, and removes the runtime's directory.
"""

from __future__ import annotations

import contextlib
import fcntl
import functools
import gc
import importlib
import io
import os
import signal
import socket
import sys
import time
import traceback
from collections.abc import Callable, Iterable
from math import inf
from typing import Any, NoReturn

from cloudburst_runtime.config import from_json
from cloudburst_runtime.effects import PeerLost, Received
from cloudburst_runtime.errors import StorageError
from cloudburst_runtime.executor import figures, notebook, workers
from cloudburst_runtime.ids import GATEWAY, NODE, SUPERVISOR, TaskId, is_store
from cloudburst_runtime.launch import openmp, sharing
from cloudburst_runtime.launch.ceiling import Ceiling
from cloudburst_runtime.launch.children import (
    OUT_OF_MEMORY,
    adopt_orphans,
    be_expendable,
    become_child,
    describe,
    end_adopted,
    is_own_failure,
    kill_group,
    run_child,
    unforked,
)
from cloudburst_runtime.launch.watchdog import Watchdog
from cloudburst_runtime.messages import Exited, Hello, Kill, Peek, Peeked, Spawn, Stop
from cloudburst_runtime.scheduler.events import NO_ROOM
from cloudburst_runtime.shell import arena_file
from cloudburst_runtime.shell.board import Board
from cloudburst_runtime.shell.clock import make_clock, now_ms
from cloudburst_runtime.shell.executor import ExecutorProcess
from cloudburst_runtime.shell.log import log
from cloudburst_runtime.shell.names import (
    CONFIG_NAME,
    LOCK_NAME,
    NO_ROOM_STATUS,
    REMOVED,
    UNSAVED_MARK,
    UNSAVED_STATUS,
)
from cloudburst_runtime.shell.node import run_node
from cloudburst_runtime.shell.slate import Slate
from cloudburst_runtime.shell.threads import LIMITS, NoThread, fork_unwarned
from cloudburst_runtime.shell.ticket import LISTENING
from cloudburst_runtime.shell.transport import Hub, bind
from cloudburst_runtime.steady import monotonic

OWNER = "owner"
PRELOADED = ("numpy", "array")
"""What executors have besides our own modules; sockets need the second to pass descriptors on."""
FOR_STORES = ("cloudburst_runtime.shell.store", "cloudburst_runtime.anna.steward")
"""With all that is needed where there are several …"""
FOR_STATE = (
    "cloudburst_runtime.anna.commits",
    "cloudburst_runtime.anna.inherit",
    "cloudburst_runtime.anna.recovery",
)
"""… and to begin with what is in a ``state_dir``."""
EXIT_MILLISECONDS_MAX = 20
"""How long a process that closed its sockets takes to be gone."""
SEE_OUT_MILLISECONDS_MAX = 1_000
"""How long the gateway may take to send what it has."""
SAVE_MILLISECONDS_MAX = 4_000
"""How long the node may take to write what it has, and then the other stores: all that is less than
`local.LocalRuntime.stop` waits before it kills."""
GATEWAY_SECONDS_MAX = 60.0
GATEWAYS_MAX = 100
"""So many are forked, one after the other: what ends each of them at once is not to go on for ever."""
GATEWAY_PAUSE_MS, GATEWAY_PAUSE_FACTOR = 1_000.0, 10
"""Before another is tried, if one did not come to listen: so long for each such, and so many times as long
as it took, for nothing else is served meanwhile."""


class Supervisor:
    """Parent of the node and of all executors.

    Parameters
    ----------
    directory
        The runtime's directory, made by the client; mode 0700.
    owned
        Whether to end when standard input closes.
    starter
        The descriptor of the pipe at which whoever started it waits for ``ready``, or for why not.
    """

    def __init__(self, directory: str, owned: bool, starter: int) -> None:
        self.directory = directory
        self.owned = owned
        self.starter = starter
        os.set_inheritable(starter, False)
        with open(os.path.join(directory, CONFIG_NAME), "rb") as file:
            config = from_json(file.read())
        if config is None:
            self._refuse("another version of cloudburst-nb is installed by now: restart Python or the kernel")
        self.config = config
        self.lock = open(os.path.join(directory, LOCK_NAME), "w")  # noqa: SIM115  (held for life)
        fcntl.flock(self.lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        self.lock.write(str(os.getpid()))
        self.lock.flush()
        make_clock(directory)  # here, where no test of a user's has set the clock
        self.kept: list[int] = []
        self.state_lock: io.FileIO | None = None
        self.children: dict[int, str] = {}
        self.pids: dict[str, int] = {}
        self.reasons: dict[str, str] = {}
        self.has_unsaved = False
        self.watchdog = Watchdog()
        self.slates: dict[str, Slate] = {}
        self.board = Board()
        self.ceiling = Ceiling(config) if config.executor_memory_bytes else None
        self.undemanded = config.preload_on_demand
        self.gateways_left = GATEWAYS_MAX if config.listen else 0
        self.gateway_failures, self.gateway_due = 0, 0.0
        self.hub = Hub(directory, Hello(SUPERVISOR, SUPERVISOR, os.getpid()))
        self.wakeup_r, self.wakeup_w = os.pipe()
        os.set_blocking(self.wakeup_w, False)

    # ------------------------------------------------------------ life

    def run(self) -> NoReturn:
        """Import, fork the node, serve, clean up."""
        try:
            self._claim_state()
            arena_file.make_directory(self.directory)
            self.kept = arena_file.keep(self.directory)
            self._start()
            self._serve()
        finally:
            is_saved = self._end()
        if not is_saved:
            with contextlib.suppress(OSError):
                print(end=UNSAVED_MARK, file=self.lock, flush=True)
        os._exit(0 if is_saved else UNSAVED_STATUS)

    def _claim_state(self) -> None:
        """Nobody else uses the ``state_dir`` as long as the node or this process lives."""
        if self.config.state_dir:
            from cloudburst_runtime.shell.storage import claim  # LMDB: nobody else pays for it

            try:
                self.state_lock = claim(self.config.state_dir)
            except StorageError as error:
                self._refuse(str(error))

    def _start(self) -> None:
        """Ready only once there is a node: that is who clears up, should this process be killed."""
        config = self.config
        sys.meta_path[:0] = (figures.StandIn, workers.FINDER)  # theirs may be among what is to be imported
        notebook.furnish()
        stores, state = FOR_STORES if config.stores_max > 1 else (), FOR_STATE if config.state_dir else ()
        _preload((*PRELOADED, *stores, *state))
        self._start_node()
        if config.listen and (trouble := self._start_gateway()) is not None:
            self._refuse(trouble)
        self._report_ready()
        if config.preload:
            _preload(config.preload)
            openmp.pause()
        gc.enable()

    def _start_node(self) -> None:
        """The node's socket is bound here, so that the client may connect before the node runs."""
        listener = bind(os.path.join(self.directory, NODE))
        mine, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_STREAM)
        told, tell = os.pipe()

        def node() -> None:
            mine.close()
            os.close(told)
            run_node(
                self.directory, self.config, listener, theirs, self.board, functools.partial(_report, tell)
            )

        try:
            self._fork(NODE, node)
        except OSError as error:
            self._refuse(unforked(error))
        theirs.close()
        listener.close()
        os.close(tell)
        with open(told) as lines:
            trouble = lines.read() if self.config.state_dir else ""
        if trouble:
            self._refuse(trouble)
        self.hub.adopt(mine, NODE)

    def _refuse(self, why: str) -> NoReturn:
        """Tell whoever started us why there will be no runtime."""
        os.write(self.starter, " ".join(why.split()).encode())
        sys.exit(why)

    def _start_gateway(self) -> str | None:
        """Wait until it listens, for whoever starts a runtime may ask at once where; else say why not."""
        self.gateways_left -= 1
        try:
            mine, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_STREAM)
            with theirs, contextlib.ExitStack() as failing:
                failing.enter_context(mine)
                pid = self._fork(GATEWAY, lambda: self._run_gateway(theirs, mine))
                failing.pop_all()
        except OSError as error:
            return f"{unforked(error)} ({error})"
        mine.settimeout(GATEWAY_SECONDS_MAX)  # what was preloaded may have had a thread amid a lock
        try:
            with mine.makefile() as lines:
                said = lines.readline()
        except TimeoutError:
            self._kill(pid)
            said = f"the gateway did not listen within {GATEWAY_SECONDS_MAX:g} s"
        if said != LISTENING:
            mine.close()
            return said or f"its gateway ended before it listened; perhaps {LIMITS}"
        self.hub.adopt(mine, GATEWAY)
        return None

    def _replace_gateway(self) -> float:
        """Only once it is reaped: the node hears that its stores have ended before any other can enlist.

        Returns in how many milliseconds that is due again.
        """
        if not self.gateways_left or GATEWAY in self.pids:
            return inf
        if (began := now_ms()) < self.gateway_due:
            return self.gateway_due - began
        if (trouble := self._start_gateway()) is None:
            log("the gateway has ended, and another listens")
            self.gateway_failures = 0
            return inf
        if not self.gateway_failures:
            log(f"the gateway has ended, and there is no other for now: {trouble.strip()}")
        self.gateway_failures += 1
        pause_ms = GATEWAY_PAUSE_MS * self.gateway_failures + GATEWAY_PAUSE_FACTOR * (now_ms() - began)
        self.gateway_due = now_ms() + pause_ms
        return pause_ms

    def _run_gateway(self, supervisor: socket.socket, other_end: socket.socket) -> NoReturn:
        from cloudburst_runtime.shell.gateway import run_gateway  # ZeroMQ: nobody else pays for it

        other_end.close()
        run_gateway(self.directory, self.config, supervisor)

    def _report_ready(self) -> None:
        """Tell whoever started us, then let go of the pipe."""
        with contextlib.suppress(OSError):
            os.write(self.starter, b"ready\n")
        os.close(self.starter)

    def _serve(self) -> None:
        signal.set_wakeup_fd(self.wakeup_w, warn_on_full_buffer=False)
        signal.signal(signal.SIGCHLD, lambda number, frame: None)
        to_end: list[int] = []  # not by an exception, which the hooks of a fork would swallow
        signal.signal(signal.SIGTERM, lambda number, frame: to_end.append(number))
        if self.owned:
            self.hub.watch(0, OWNER)
        self.hub.watch_readable(self.wakeup_r)
        while True:
            self._reap()
            if to_end:
                return
            wait_ms = min(self._replace_gateway(), self._watch_memory(), self._watch_time())
            for event in self.hub.collect(self.hub.wait(None if wait_ms == inf else wait_ms)):
                if not self._handle(event):
                    return

    def _watch_memory(self) -> float:
        """See to executors that have none left; in how many milliseconds that is due again."""
        if self.ceiling is None:
            return inf
        if not self.ceiling.wait_ms(now := now_ms()):
            for pid in self.ceiling.look([self.pids[name] for name in self.slates], now):
                self._kill_for(self.children[pid], OUT_OF_MEMORY)
        return self.ceiling.wait_ms(now)

    def _watch_time(self) -> float:
        """The same of those whose function has no time left."""
        now = now_ms()
        for word in self.watchdog.look({name: slate.dial for name, slate in self.slates.items()}, now):
            if isinstance(word, Kill):
                self._kill_for(word.name, word.reason)
            else:
                self.hub.send(NODE, word)
        return self.watchdog.due - now

    def _handle(self, event: Any) -> bool:
        if type(event) is PeerLost:
            return event.peer == GATEWAY  # without the owner or the node there is nothing to do
        assert type(event) is Received
        message = event.message
        if type(message) is Spawn:
            self._spawn(message)
        elif type(message) is Kill and message.amid:
            self._end_amid(message)
        elif type(message) is Kill:
            self._end_executor(message.name, message.reason)
        elif type(message) is Peek:
            self.hub.send(NODE, self._peek(message))
        elif type(message) is Exited:  # of a store on another host, by the gateway
            self.hub.send(NODE, message)
        elif type(message) is Stop:
            return False
        return True

    # ------------------------------------------------------------ children

    def _fork(self, name: str, body: Callable[[], object]) -> int:
        """Run ``body`` in a child. What is raised there ends it alone: above, it would end the runtime."""

        def child() -> None:
            gc.enable()  # while the supervisor imports, it collects none
            become_child(mortal=name != NODE)
            self._let_go(state=name != NODE and not is_store(name))
            body()

        gc.freeze()  # a collection writes to each object that it looks at: the child's would copy our memory
        # What is preloaded may have threads. Executors inherit the filter: functions that fork are not to be
        # warned of our thread, which their children do without.
        fork_unwarned()
        pid = os.fork()
        if pid == 0:
            run_child(child)
        self.children[pid] = name
        self.pids[name] = pid
        return pid

    def _spawn(self, message: Spawn) -> None:
        """One that there is no process for has ended before it was ready: all others go on."""
        name = message.name
        if self.hub.is_removed():
            self.hub.send(NODE, Exited(name, REMOVED.format(self.directory), None))
            return
        try:
            if is_store(name):
                self._fork(name, lambda: self._run_store(message))
            else:
                self._meet_demand()
                self.slates[name] = Slate()
                self._fork(name, lambda: self._run_executor(name))
        except OSError as error:
            self.slates.pop(name, None)
            self.hub.send(NODE, Exited(name, unforked(error), None))

    def _meet_demand(self) -> None:
        """Thirty executors that each import the same take a second for it, and megabytes each."""
        if self.undemanded and any(slate.has_demanded() for slate in self.slates.values()):
            modules, self.undemanded = self.undemanded, ()
            _preload(modules)

    def _let_go(self, state: bool) -> None:
        """In a child: close what is the supervisor's alone; only stores keep the hold on the state."""
        signal.set_wakeup_fd(-1)
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
        self.hub.close()
        self.lock.close()
        for fd in self.kept:
            os.close(fd)
        if state and self.state_lock is not None:
            self.state_lock.close()
        os.close(self.wakeup_r)
        os.close(self.wakeup_w)

    def _run_store(self, message: Spawn) -> NoReturn:
        from cloudburst_runtime.shell.store import run_store

        run_store(self.directory, message.name, self.config, message.estates)

    def _run_executor(self, name: str) -> NoReturn:
        be_expendable()
        if self.ceiling is not None:
            self.ceiling.impose()
        try:
            ExecutorProcess(self.directory, name, self.config, self.slates[name], self.board).run()
        except (NoThread, OSError) as error:
            self.slates[name].give_up(str(error))
            raise

    def _reap(self) -> None:
        """Report the children that have ended, and end what they left running."""
        with contextlib.suppress(BlockingIOError):
            os.set_blocking(self.wakeup_r, False)
            os.read(self.wakeup_r, 4096)
        while True:
            try:
                pid, status = os.waitpid(-1, os.WNOHANG)
            except ChildProcessError:
                return
            if pid == 0:
                return
            name = self.children.pop(pid, "")
            if not name:
                continue
            self.pids.pop(name, None)
            if name == NODE or is_store(name):
                code = os.waitstatus_to_exitcode(status)
                self.has_unsaved |= code == UNSAVED_STATUS
                if code == NO_ROOM_STATUS:
                    self.reasons[name] = NO_ROOM
            kill_group(pid)
            with contextlib.suppress(OSError):
                os.unlink(os.path.join(self.directory, name))
            if name != NODE:
                reason = self.reasons.pop(name, "") or describe(status)
                slate = self.slates.pop(name, None)
                if slate is not None and (words := slate.last_words()):
                    reason += f": {words}"
                    log(f"executor {name} has given up: {words}")
                running = None if slate is None or is_own_failure(status) else slate.running()
                self.hub.send(NODE, Exited(name, reason, running))

    def _running(self, name: str) -> tuple[TaskId, ...] | None:
        return self.slates[name].running() if name in self.slates else None

    def _peek(self, message: Peek) -> Peeked:
        name, client = message.executor, message.client
        slate = self.slates.get(name)
        if slate is None:
            return Peeked(name, client, message.at, None, None)
        if message.serial:  # first: what the executor begins after the reading, it begins knowing of this
            slate.announce(client, message.serial)
        return Peeked(name, client, message.at, slate.running(), slate.begun(client, message.first))

    def _end_amid(self, message: Kill) -> None:
        """It is stopped first: else it might begin what somebody wants between the look and the kill."""
        pid = self.pids.get(message.name)
        if pid is None:
            return
        os.kill(pid, signal.SIGSTOP)  # a child that was not reaped is there
        time.sleep(0.001)  # for the signal to reach another processor
        if self._running(message.name) == message.amid:
            self._kill_for(message.name, message.reason)
        else:
            os.kill(pid, signal.SIGCONT)

    def _end_executor(self, name: str, reason: str) -> None:
        """Kill it, unless it ends by itself: the node notices that by its socket, and only we learn why."""
        for _ in range(EXIT_MILLISECONDS_MAX):
            self._reap()
            if name not in self.pids:
                return
            time.sleep(0.001)
        self._kill_for(name, reason)

    def _kill_for(self, name: str, reason: str) -> None:
        self.reasons[name] = reason
        self._kill(self.pids[name])

    def _kill(self, pid: int) -> None:
        if pid:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)

    def _end(self) -> bool:
        """Leave nothing behind: no process, no socket, no file. False: a store had yet to write."""
        self._see_out(GATEWAY, SEE_OUT_MILLISECONDS_MAX)  # it hands on what remote clients were told last
        is_saved = not self.config.state_dir or self._save()
        for pid in list(self.children):
            self._kill(pid)
            kill_group(pid)
        for pid in list(self.children):
            with contextlib.suppress(ChildProcessError):
                os.waitpid(pid, 0)
        end_adopted()
        arena_file.remove_runtime(self.directory)
        return is_saved

    def _save(self) -> bool:
        """The node writes what nobody waited for, and so do the other stores then; whether all have."""
        node_has = self._see_out(NODE, SAVE_MILLISECONDS_MAX)
        stores = [name for name in self.pids if is_store(name)]
        return self._wait_for(stores, SAVE_MILLISECONDS_MAX) and node_has and not self.has_unsaved

    def _see_out(self, name: str, milliseconds: int) -> bool:
        """Let a process end by itself, on the end of our connection to it; False if it is too slow."""
        connection = self.hub.peers.get(name)
        if connection is None:
            return True
        connection.sock.close()
        return self._wait_for([name], milliseconds)

    def _wait_for(self, names: list[str], milliseconds: int) -> bool:
        until = monotonic() + milliseconds / 1000
        while True:
            is_late = monotonic() > until  # before the look: this process may have stood still
            self._reap()
            if not any(name in self.pids for name in names):
                return True
            if is_late:
                return False
            time.sleep(0.001)


def _preload(modules: Iterable[str]) -> None:
    """Import for those that are forked from now on."""
    for name in modules:
        try:
            importlib.import_module(name)
        except (Exception, SystemExit):  # that must not end the runtime: calls that need it will say so
            traceback.print_exc()
    sharing.prepare()


def _report(pipe: int, trouble: str) -> None:
    """What the node has to say to the supervisor that waits for it."""
    with contextlib.suppress(OSError):
        os.write(pipe, trouble.encode())
    os.close(pipe)


def main() -> NoReturn:
    """Its arguments are ``DIRECTORY DESCRIPTOR owned|detached``; what it prints goes to the log."""
    directory, starter, mode = sys.argv[1:4]
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    signal.pthread_sigmask(signal.SIG_SETMASK, ())  # our starter's would keep cancels from all executors
    adopt_orphans()
    Supervisor(directory, mode == "owned", int(starter)).run()
