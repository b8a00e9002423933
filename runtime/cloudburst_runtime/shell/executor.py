"""An executor process: its core, its sandbox, and a loop between them.

The main thread runs user code and, between two calls, reads the sockets. While user code runs for long,
the `sentry` reads, and later the loop's background thread: calls are queued, cancelled, handed over, and
asked about all the same.
"""

from __future__ import annotations

import contextlib
import gc
import itertools
import os
import signal
import sys
import time
import traceback
from collections import deque
from collections.abc import Callable, Sequence
from functools import partial
from io import FileIO
from typing import Any, NoReturn, TypeVar

from cloudburst_runtime import inplace, messages
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Hand, Send, SetTimer
from cloudburst_runtime.errors import RuntimeUnavailable
from cloudburst_runtime.executor import fusion, runner, stealing, suspension
from cloudburst_runtime.executor.catalog import FunctionKey
from cloudburst_runtime.executor.core import ExecutorCore
from cloudburst_runtime.executor.decodings import Decodings
from cloudburst_runtime.executor.functions import may_begin_elsewhere
from cloudburst_runtime.executor.library import AFTERWARDS, UserLibrary
from cloudburst_runtime.executor.loading import with_imports
from cloudburst_runtime.executor.operations import place_of
from cloudburst_runtime.executor.printed import Streams
from cloudburst_runtime.executor.progress import Throttle
from cloudburst_runtime.executor.rounds import Tallied, Tally
from cloudburst_runtime.executor.sandbox import Sandbox
from cloudburst_runtime.executor.seeding import DESCENT, Seeds, afresh
from cloudburst_runtime.executor.session import Levels
from cloudburst_runtime.executor.tasks import (
    BeginMeasure,
    Computed,
    Constructed,
    Execute,
    Gave,
    Interrupt,
    Leave,
    Measure,
    Measured,
    Nest,
    Op,
    Outcome,
    Ran,
    Reply,
    TakeBack,
    Task,
    TooDeep,
)
from cloudburst_runtime.executor.witness import WitnessLibrary
from cloudburst_runtime.ids import NODE, Millis, PeerName
from cloudburst_runtime.lattices.wrap import detached, is_view
from cloudburst_runtime.messages import Failure, Hello
from cloudburst_runtime.runs import Counter
from cloudburst_runtime.shell import descriptors, heap, holding, interrupts, unattended
from cloudburst_runtime.shell.alarm import Alarm
from cloudburst_runtime.shell.board import Board
from cloudburst_runtime.shell.calling import Calling
from cloudburst_runtime.shell.cancelling import Cancelling
from cloudburst_runtime.shell.catching_up import CatchingUp
from cloudburst_runtime.shell.clock import RuntimeClock, now_ms
from cloudburst_runtime.shell.courtesy import Courtesy, Turns
from cloudburst_runtime.shell.holding import HOLDING
from cloudburst_runtime.shell.imports import ImportClock
from cloudburst_runtime.shell.leaving import Leaving
from cloudburst_runtime.shell.lending import Lending, StoredLending
from cloudburst_runtime.shell.loop import AMID, Loop
from cloudburst_runtime.shell.mailing import Mailing
from cloudburst_runtime.shell.memory import check, places, total
from cloudburst_runtime.shell.names import LOG_NAME
from cloudburst_runtime.shell.parking import ParkingHub
from cloudburst_runtime.shell.polling import Polling
from cloudburst_runtime.shell.precedence import Precedence
from cloudburst_runtime.shell.reporting import Reporting
from cloudburst_runtime.shell.roaming import EXECUTOR_TURNS_MAX
from cloudburst_runtime.shell.rows import LOOK_MS, SILENT_MS, Rows
from cloudburst_runtime.shell.sentry import Sentry
from cloudburst_runtime.shell.shortage import SHORTAGE, check_put
from cloudburst_runtime.shell.slate import Slate
from cloudburst_runtime.shell.spill import Spilling
from cloudburst_runtime.shell.stopwatch import Stopwatch
from cloudburst_runtime.shell.storing import StoreSide
from cloudburst_runtime.shell.transport import Hub
from cloudburst_runtime.shell.usage import Polls, Usage, started_ms, surplus_ms
from cloudburst_runtime.steady import monotonic
from cloudburst_runtime.values import Value

A = TypeVar("A")
B = TypeVar("B")
T = TypeVar("T")

SWITCH_SECONDS = 0.001
"""After how long user code that computes lets another thread run, which has results to send or a cancel to
take: Python's own default is five times that."""

FRESH_MS = 0.25
"""How often messages are read for a function that reads keys again and again: it may wait for a change."""

DOZE_MS = 1.0
"""How often they are read in a lull: to be woken for each cancel would take more of their sender's time."""

UNREPORTED_MS = 25.0
"""Nobody need be told that a call still runs which has not run for so long."""

DECODED_SHARE = 1 / 8
"""Of all memory: so much an executor keeps for references that need no copy."""

UNHEARD = 0
"""The number of operations whose replies nobody waits for."""

LEAKED = "it has no descriptor to spare; functions may have left too many files open"

CANCELLED = Failure("CallCancelled", "the call that this thread belongs to was cancelled")


class ExecutorProcess:
    """One executor.

    Parameters
    ----------
    directory
        The runtime's directory.
    name
        This executor's peer name.
    config
        The runtime's configuration.
    slate
        Where it notes what runs.
    board
        Where all executors note that this has made calls.
    """

    def __init__(self, directory: str, name: str, config: Config, slate: Slate, board: Board) -> None:
        self._slate = slate
        self._board = board
        hello = Hello(name, "executor", os.getpid(), config.gpus, os.uname().nodename)
        if limit := config.executor_memory_bytes:
            piled_max = config.within_memory_limit(limit, 1 / 16)
            self.hub: Hub = ParkingHub(directory, hello, piled_max, lambda: len(self.core.tasks))
        else:
            self.hub = Hub(directory, hello)
        self.hub.spin_for(config.spin_us, EXECUTOR_TURNS_MAX)
        self.core = ExecutorCore(
            config, name, RuntimeClock(directory), self.hub.is_amid, self.hub.peers.keys, self._can_reach
        )
        inplace.home, inplace.executor = directory, name
        self.streams = Streams(config.printed_bytes_max)
        afresh()
        seeds = None if config.seed is None else Seeds(config.seed)
        inplace.lineage = None if seeds is None else DESCENT.next
        served = (self.core, self._perform, self._pump, self._freshen)
        library, witnessing = UserLibrary(*served), WitnessLibrary(*served)
        self._lending = Lending()
        self.sandbox = Sandbox(
            library,
            self.streams,
            seeds,
            witnessing,
            self._dropped,
            self._share,
            self._soon,
            Decodings(self.core.cache.derived, config.within_memory_limit(int(DECODED_SHARE * total()))).get,
            self._lending.lend,
        )
        self._stored = StoredLending(self.sandbox.function_name)
        HOLDING.lend = self._stored.lend
        inplace.library = self.sandbox.library_in_place
        self._imports = ImportClock()
        self.core.load.loading.needs.took_ms = self._imports.took_ms
        sys.meta_path[:0] = self._imports, self.sandbox.edits
        self.todo: deque[list[Task]] = deque()
        self.core.upcoming = self.todo.copy
        self._replies: dict[int, Any] = {}
        self._numbers = itertools.count(1)
        self.counter = Counter()
        self._rests_at: Millis | None = None
        self._garbage = heap.Garbage(is_limited=bool(config.executor_memory_bytes))
        self.sandbox.on_unloaded = self._garbage.note_unloaded
        self._cancelling = Cancelling(self.sandbox, slate.dial)
        self._throttle = Throttle()
        self._usage = Usage(in_memory=not (config.state_dir or config.listen))
        self._courtesy = Courtesy()
        self._turns = Turns()
        self._looks = 0
        """How often user code has looked for what others may do: for messages, and the rest at `_measure`."""
        self._looks_known = 0
        self._told = 0
        """How often it has written something, or told of its progress."""
        self._polls = Polls()
        inplace.asks = self._on_client_asks
        carry: dict[type, Callable[[Any], None]] = {
            Execute: self._execute,
            Nest: lambda effect: self._calling.nested.append(effect),
            TooDeep: lambda effect: self._calling.nested.append(effect),
            Reply: lambda effect: self._replies.__setitem__(effect.number, effect.result),
            TakeBack: lambda effect: self._rows.take_back(),
            BeginMeasure: lambda effect: self._usage.begin(),
            Measure: lambda effect: self._measure(),
            Tally: self._tally,
            Interrupt: self._interrupt,
            Leave: lambda effect: os._exit(0),
            Hand: lambda effect: self.hub.hand(effect.peer, effect.message),
            SetTimer: self._set_timer,
        }
        self.interrupts = interrupts.Interrupts()
        self.loop = Loop(self.core, self.hub, carry, self._on_away, self.interrupts)
        self.interrupts.amid = self.loop.amid
        self.core.load.has_unsent = lambda: bool(self.hub.backlogs)
        self.core.stealing.is_at_task = lambda: self.sandbox.at_task
        self.core.orders.has_unread = self.loop.has_unread
        self.core.arrears.announced = slate.announced
        self.sandbox.stopwatch = Stopwatch(self.core.limits, slate.dial, self.loop.post)
        self._precedence = Precedence(lambda: self.sandbox.in_user_code)
        self.loop.with_precedence = self._precedence.take
        self._polling = Polling(self.loop, FRESH_MS)
        self._mailing = Mailing(self.hub)
        self._sentry = Sentry(self.loop)
        self._heartbeat = board.enrol(name)
        self._reporting = Reporting(self.core, self.loop, self.streams, self._heartbeat)
        self._catching_up = CatchingUp(self.loop, slate, self.core.arrears)
        self._calling = Calling(
            self.core, self.sandbox, self.loop, slate, board, self._catching_up.catch_up, self._run_inline
        )
        self.arena = Spilling(directory, name, config, lambda: self.loop.lock)
        self._leaving = Leaving(self.loop, self.core.cache.own, self.arena)
        self._store = StoreSide(self.core.endings, self.loop, self._leaving, self._usage)
        self._rows = Rows(
            self.core, self.sandbox, self.loop, slate, board, self._sentry, self._calling, self._store
        )
        self._quick = self.core.runner.pace.quick
        fire = partial(self.loop.with_precedence, self.loop.fire_due)
        self._alarms = {key: Alarm(fire) for key in (runner.TIMER, stealing.TIMER)}
        """For the timers that user code is not to hold up."""
        holding.install()
        if config.trace:
            from cloudburst_runtime.shell.tracing import ExecutorTrace

            ExecutorTrace(self)

    def run(self) -> NoReturn:
        """Serve calls until the node is gone or says to leave."""
        self.streams.install()
        unattended.tell = lambda error: self._log("".join(traceback.format_exception(error)))
        self.sandbox.whereabouts.hear_of_moves()
        sys.breakpointhook = _no_debugger
        self._cancelling.install()
        signal.signal(signal.SIGINT, lambda *_: None)  # to be ignored would pass on to subprocesses
        self._precedence.install()
        os.register_at_fork(after_in_child=self._after_fork)
        self.hub.on_removed = self._give_up  # else a trigger would be lost, and its call never end
        self.hub.listen()
        self.loop.start()
        self.loop.start_background("cloudburst-executor")
        self._sentry.start()
        with self.loop.lock:  # from now on the node takes it for ready
            if self.hub.connect(NODE) is None:
                os._exit(1)
        sys.setswitchinterval(min(SWITCH_SECONDS, sys.getswitchinterval()))
        gc.collect()
        gc.freeze()
        todo, sandbox, loop, eager = self.todo, self.sandbox, self.loop, self.core.config.spins_for_work
        loans, stored = self._lending.loans, self._stored.loans
        news, chore = self._slate.news, self._rest_briefly
        beat_due, turns, lull = self._heartbeat.due, self.core.runner, self.core.lull
        client = followed = ""
        heap.keep()
        if self.core.config.executor_memory_bytes:
            sandbox.ballast.renew()
            SHORTAGE.watch(lambda: sandbox.in_user_code)
        while True:
            while not todo:
                if not loop.wait(todo.__len__, self.counter.due or self._rests_at, eager, chore):  # type: ignore[arg-type]
                    self._rest(now_ms())
            if lull.until:
                self._hesitate()
            client, before = todo[0][0].id.client, client
            beat_due[0] = turns.since
            self._run_next(self._take_next() if news[0] else todo.popleft())
            beat_due[0] = 0.0
            self._slate.unmark()
            sandbox.whereabouts.look_back()
            sandbox.tasks = []  # their values may be large, and the next call hours away
            if sandbox.ballast.is_spent:
                sandbox.ballast.renew()
            if loans or stored:
                self._lending.settle()
                self._stored.settle()
            if HOLDING.ended:
                HOLDING.settle()
            if client != followed:  # of clients that take turns, none is to wait for another's processor
                followed = client if client == before else ""
                with loop.lock:
                    self.hub.follow(followed)

    def _execute(self, effect: Execute) -> None:
        tasks = effect.tasks
        self._rows.is_chunk = effect.is_chunk
        self._slate.write([each.id for each in tasks] if len(tasks) > 1 else [tasks[0].id])
        self.todo.append(tasks)

    def _hesitate(self) -> None:
        task = self.todo[0][0]
        with self.loop.lock:
            until = self.core.lull.take(task)
        if not until:
            return
        while not task.cancelled and (left_ms := until - now_ms()) > 0:
            time.sleep(min(left_ms, DOZE_MS) / 1000)
            self.loop.wait(lambda: task.cancelled, now_ms(), eager=False)
        with self.loop.lock:
            self.core.lull.waited(now_ms())

    def _take_next(self) -> list[Task]:
        """The next run after a `Reclaim` was announced: only in `todo` may it be given back."""
        self._catching_up.catch_up()
        return self.todo.popleft()

    def _run_next(self, tasks: list[Task]) -> None:
        task = tasks[0]
        self._slate.mark(bool(self.hub.backlogs))
        if len(tasks) > 1 and not task.batching:
            self._count(tasks, self._rows.run_row(tasks))
            return
        if task.function is not None and task.function.name in self._quick:
            outcomes = self.sandbox.run(tasks)
        elif task.builds:
            self._build(task)
            return
        else:
            self._sentry.begin()
            before_ms = self._imports.total_ms
            outcomes = self._run_taken_over(tasks) if task.hops else self.sandbox.run(tasks)
            self._sentry.end()  # before the result leaves: on one processor the next call would wake it
            if imports_ms := self._imports.total_ms - before_ms:
                outcomes = [with_imports(outcome, imports_ms) for outcome in outcomes]
        if self._board.own and not self.core.runner.suspended:
            self._board.wipe()
        if inplace.answers != self._calling.heard:
            self._calling.hear(task)
        if task.header.output_key is not None and len(tasks) == 1:
            self._store.leave_output(task, task.header.output_key, outcomes[0])
        if len(tasks) == 1 and task.prompt_for:
            self.loop.post(Gave(task, outcomes[0]))
            if not task.plain and self.core.feeds_last(task, outcomes[0]):
                self._courtesy.step_aside()
        else:
            self._store.wait_if_behind(tasks, outcomes)
        self.loop.post(Ran(tasks, outcomes))
        self._count(tasks, outcomes)

    def _run_inline(self, tasks: list[Task]) -> None:
        loans, imported_ms = len(self._lending.loans), self._imports.total_ms
        self._slate.dial.stack(depth := len(self.core.runner.suspended))
        suspension.on_top(self.sandbox, partial(self._run_next, tasks))
        self._slate.dial.stack(depth - 1)
        self._imports.total_ms = imported_ms  # its caller has not imported that
        if self.sandbox.ballast.is_spent:
            self.sandbox.ballast.renew()
        self._lending.settle(but=loans)
        HOLDING.settle()
        self._sentry.begin()

    def _build(self, task: Task) -> None:
        self._sentry.begin()
        outcome = self.sandbox.build(task)
        self._sentry.end()
        if self._board.own:
            self._board.wipe()
        if (why := outcome.failure) is not None:  # there is no call to tell
            names = ", ".join(each.name for each in task.builds)
            self._log(f"no copy of {names}: {why.traceback or why.message}\n")
        self.loop.post(Constructed(outcome))

    def _log(self, text: str) -> None:
        with contextlib.suppress(OSError), FileIO(os.path.join(self.hub.directory, LOG_NAME), "a") as log:
            log.write(text.encode(errors="replace"))

    def _run_taken_over(self, tasks: list[Task]) -> list[Outcome]:
        """The last one is measured, for there may be more like it."""
        if self.core.runner.queue.count:
            return self.sandbox.run(tasks)
        before = surplus_ms()
        outcomes = self.sandbox.run(tasks)
        self.loop.post(Computed(surplus_ms() - before))
        return outcomes

    def _on_client_asks(self, kind: str, keys: Sequence[str]) -> None:
        """As `inplace.asks`: a write counts as answered, for it may never be."""
        self._polls.by_client(kind, keys)
        if kind != "read" and self.sandbox.tasks:
            inplace.answers += 1

    def _share(self, value: Value, task: Task) -> Value | None:
        """What a task gives in shared memory, if it is large and those who get it can look there."""
        peers = task.recipients
        if all(map(self.hub.may_hand, peers)):
            shared = self.arena.shared(value, lambda: self.loop.announce(peers[0]))
            if shared is not None:
                return shared
        check(value.nbytes)
        return None

    def _soon(self, task: Task) -> None:
        """Who waits for a task wakes up while its result is encoded: each takes long with cold caches."""
        peer = self.core.to_wake(task)
        if peer is not None and self.hub.may_hand(peer):
            self.loop.announce(peer)

    def _can_reach(self, peer: PeerName) -> bool:
        return peer in self.hub.peers or not (
            descriptors.shortage(descriptors.TO_SPARE) or self.hub.is_removed()
        )

    def _give_up(self, why: str) -> NoReturn:
        """End with these words for those whose calls are here."""
        self._slate.give_up(why)
        os._exit(1)

    def _dropped(self) -> list[FunctionKey]:
        with self.loop.lock:
            return self.core.dropped()

    def _interrupt(self, effect: Interrupt) -> None:
        if self.core.runner.suspended:
            self.loop.afterwards.append(self._calling.abandon_suspended)
        self._cancelling.interrupt(effect.task)

    def _set_timer(self, effect: SetTimer) -> None:
        self.loop.set_timer(effect)
        if effect.key in self._alarms:
            self._alarms[effect.key].try_to_set(effect.due)

    # ------------------------------------------------------------ what is counted

    def _count(self, tasks: list[Task], outcomes: list[Outcome]) -> None:
        """Count the runs of those that have an outcome; their results are on the way already."""
        now, counter = now_ms(), self.counter
        for index, outcome in enumerate(outcomes):
            task = tasks[index]
            function = task.function
            if type(function) is fusion.Fused:
                fusion.count(function, outcome, counter)
            elif function is not None and not task.cancelled:
                counter.note(function.name, outcome.ended - outcome.started)
                if outcome.failure is not None:
                    counter.note_failure(function.name)
        if counter.settle(now):
            self._tell_if_due(now)
        began = outcomes[0].started if outcomes else now
        if now > began + SILENT_MS or self.hub.half_read or (self.todo and now > self.loop.read_at + LOOK_MS):
            self._catching_up.look(now, began)

    def _rest(self, now: Millis) -> None:
        """There is no call: see to what has waited for that."""
        if self.counter.due is None:
            self._rests_at = None
            self._garbage.give_back()
        self._tell_if_due(now)
        if descriptors.shortage():
            self._mend_leak(now)

    def _mend_leak(self, now: Millis) -> None:
        """Without descriptors nobody can connect, and would wait for ever: another is to take this place."""
        gc.collect()
        if not descriptors.shortage():
            return
        with self.loop.lock:
            if self.todo or self.hub.backlogs or not all(map(may_begin_elsewhere, self.core.tasks.values())):
                self._rests_at = now + heap.REST_MS
                return
            self._give_up(LEAKED)

    def _rest_briefly(self) -> bool:
        """`_rest` amid the wait; False if more is due: to tell counts, to look for garbage or for a leak."""
        if self.counter.due is not None or self._garbage.is_due():
            return False
        self._rest(now_ms())
        return self._rests_at is None

    def _tell_if_due(self, now: Millis) -> None:
        if self.counter.due is not None and now >= self.counter.due:
            self._rests_at = now + heap.REST_MS
            with self.loop.lock:
                self.loop.perform([Send(NODE, messages.Ran(self.counter.take(now)))])

    # ------------------------------------------------------------ what user code asks for

    def _perform(self, kind: str, arguments: tuple[Any, ...]) -> Any:
        """Carry out one operation of user code; it waits, and the sockets are served meanwhile."""
        task = self._asking()
        if kind not in ("read", "send"):  # who gossips may do so until the others have joined
            self._told += 1
        if kind == "progress" and self._throttle.withholds(self.sandbox.tasks, arguments, now_ms()):
            return None
        if self.loop.amid():
            return self._perform_amid(task, kind, arguments)
        if inplace.answers != self._calling.heard:
            self._in_between(self._calling.hear)
        if self.loop.posted:
            self.loop.catch_up()
        act = self._write if kind == "write" else self._send if kind == "send" else self._ask
        return self._outside(act, task, kind, arguments)

    def _outside(self, act: Callable[[Task, A, B], T], task: Task, first: A, second: B) -> T:
        """Meanwhile the main thread is in the runtime, not in user code: it is not interrupted, and an alarm
        of user code waits until it is over, or polls. (A call with a star would show in each put.)"""
        sandbox = self.sandbox
        if SHORTAGE.is_watched:
            SHORTAGE.check()
        if not self.interrupts.guard():  # a thread of user code
            return act(task, first, second)
        was, sandbox.in_user_code = sandbox.in_user_code, False
        try:
            result = act(task, first, second)
            if self.loop.posted:  # what is read next may be in the cache
                self.loop.catch_up()
        finally:
            sandbox.in_user_code = was
            self.interrupts.end()
        if task.cancelled and not sandbox.is_cleaning_up():
            sandbox.raise_if_cancelled()  # nobody was interrupted out there
        return result

    def _write(self, task: Task, kind: str, arguments: tuple[Any, ...]) -> Any:
        key, lattice, waits = arguments[0], arguments[1], arguments[2:]
        if is_view(lattice):
            lattice = self.arena.moved(lattice, partial(self._announce_write, key))
        if SHORTAGE.is_watched:
            check_put(lattice)
        known = partial(Levels.known, task, key)
        if task.session is None and not any(waits) and self._leaving.write(key, lattice, known):
            self.core.operations.left(task)
            return None
        return self._ask(task, kind, (key, lattice, *waits))

    def _send(self, task: Task, kind: str, arguments: tuple[Any, ...]) -> Any:
        place, nbytes = place_of(arguments[0]), arguments[1].nbytes
        if SHORTAGE.is_watched and place != self.core.name:
            check(nbytes)
        answer = self._ask(task, kind, arguments)
        if self.hub.backlogs:
            self._mailing.see_off(place, nbytes, partial(self._serve, task))
        return answer

    def _announce_write(self, key: str) -> None:
        self.loop.announce(self.core.cache.store_of(key))

    def _ask(self, task: Task, kind: str, arguments: tuple[Any, ...]) -> Any:
        if (
            kind == "read"
            and task.session is None
            and (found := self._leaving.read(arguments[0])) is not None
        ):
            task.hits += len(found)
            return found
        number, began = next(self._numbers), self._usage.asks_store()
        goes_on = task.cancelled and self.sandbox.is_cleaning_up()
        try:
            self._sentry.pause()
            self.loop.post(Op(task, number, kind, arguments))
            self.loop.wait(
                lambda: number in self._replies or (self.sandbox.is_unwanted(task) and not goes_on)
            )
            self._sentry.resume()
        finally:
            self._usage.asked_store(began)
        self._reporting.report_if_due()
        return self._replies.pop(number, CANCELLED)

    def _perform_amid(self, task: Task, kind: str, arguments: tuple[Any, ...]) -> None:
        """The same for a finalizer amid a transition (see `loop`): what it writes is not waited for."""
        if kind == "read":
            raise RuntimeError(AMID)
        if kind == "write":
            arguments = (arguments[0], detached(arguments[1]), *arguments[2:])
        self.loop.post(Op(task, UNHEARD, kind, arguments))

    def _asking(self) -> Task:
        """The task that runs; an error in a process that user code forked, and if none runs."""
        if self.sandbox.forked:
            raise RuntimeUnavailable(
                "this process was forked by a cloud function, and the user library serves that one only"
            )
        if not self.sandbox.tasks:
            raise RuntimeError(AFTERWARDS)
        return self.sandbox.tasks[0]

    def _freshen(self) -> None:
        """User code is about to read the cache: the background thread would bring it news only late."""
        if inplace.answers != self._calling.heard:
            self._in_between(self._calling.hear)
        now = monotonic() * 1000.0  # as `now_ms`: a call more would show in each read
        if now > self._polling.due and self._polling.is_due(now):
            self._in_between(partial(self._look_and_report, now))

    def _in_between(self, act: Callable[[Task], None]) -> None:
        """Do something `_outside` of the user code that runs, if some does and may be kept waiting."""
        tasks = self.sandbox.tasks
        if tasks and not (self.sandbox.forked or self.loop.amid()):
            self._outside(lambda task, *_: act(task), tasks[0], None, None)

    def _look_and_report(self, now: Millis, _: Task) -> None:
        """Do once what the background thread does, which seldom gets its turn between many looks."""
        self._polling.look(now)
        if now > self.core.runner.since + UNREPORTED_MS:
            self._reporting.report_if_due()

    def _pump(self, done: Callable[[], bool], timeout: float | None) -> bool:
        task = self._asking()
        self._looks += 1
        began = now_ms()
        found = self._outside(self._serve, task, done, None if timeout is None else began + timeout * 1000)
        if task.cancelled:
            self.sandbox.raise_if_cancelled()  # also amid cleaning up: no wait for mail lasts any more
        if timeout == 0 and not found:
            self._turns.in_vain(began)
        return found

    def _serve(self, task: Task, done: Callable[[], bool], deadline: Millis | None) -> bool:
        while True:
            due = self._reporting.report_if_due()
            until = deadline if due is None or (deadline is not None and deadline < due) else due
            self._sentry.pause()
            self._heartbeat.listeners[0] += 1
            try:
                finished = self.loop.wait(lambda: done() or self.sandbox.is_unwanted(task), until)
            finally:
                self._heartbeat.listeners[0] -= 1
            self._sentry.resume()
            if finished or (deadline is not None and now_ms() >= deadline):
                return finished

    # ------------------------------------------------------------ while user code runs for long

    def _measure(self) -> None:
        """Whether this process computes, and what it may wait for."""
        if not sys.modules.keys().isdisjoint(self.core.config.preload_on_demand):
            self._slate.demand()  # before the report, which may bring more executors
        hits = sum(task.hits for task in self.core.running)
        looks = self._looks + sum(task.misses for task in self.core.running)
        polls = self._polls.rate(looks, self._told, hits, started_ms())
        looks += hits + sum(client.requests.looks for client in list(inplace.clients))
        looking, self._looks_known = looks != self._looks_known, looks
        share, loading = self._usage.share(), self.sandbox.loading
        load_ms = self.sandbox.load_ms_of(self.core.running)
        calling, called, keys = self._calling.has_calls(), self._calling.called(), self._polls.keys()
        ago_ms = 0.0 if loading else now_ms() - max(self.sandbox.loaded_at, self._imports.last_at)
        measured = Measured(share, calling, looking, loading, places(), load_ms, polls, keys, called, ago_ms)
        self.loop.perform(self.core.handle(measured, now_ms()))

    def _tally(self, effect: Tally) -> None:
        tallied = Tallied(self._usage.total_ms(), places(), effect.for_rounds)
        self.loop.perform(self.core.handle(tallied, now_ms()))

    def _on_away(self) -> list[Any]:
        self._cancelling.insist()
        return self._reporting.effects()

    def _after_fork(self) -> None:
        """A child that user code forked is no executor."""
        self.hub.disown()
        self.arena.disown()
        self.streams.after_fork()


def _no_debugger(*args: object, **kwargs: object) -> NoReturn:
    """``breakpoint()`` in user code: there is nobody to type anything."""
    raise RuntimeError(
        "breakpoint() has nobody to talk to in an executor: f.local(...) runs a function in the notebook, "
        "and cb.replay(future, pdb=True) a call that was recorded"
    )
