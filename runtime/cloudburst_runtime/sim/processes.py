"""Processes: one core each, and what its shell would do with the core's effects.

Law: no decision is made here that the real shells do not make; compare `shell.executor` and `shell.client`.
Those that keep a store are in `serving`.
"""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Any, NamedTuple

from cloudburst_runtime.anna.interest import Interest
from cloudburst_runtime.client.calls import (
    Answered,
    Ask,
    CancelAll,
    CancelCall,
    Dispatched,
    KeepResult,
    Observed,
    OwnedCall,
    Resolve,
    ResolveAll,
    Store,
    Stuck,
    Submit,
    SubmitAll,
)
from cloudburst_runtime.client.session import ClientSession
from cloudburst_runtime.client.silence import READ_AT_ONCE
from cloudburst_runtime.effects import Rouse, Send, SetTimer, Timer
from cloudburst_runtime.executor import arrears
from cloudburst_runtime.executor.fusion import Fused, Turn, Walk
from cloudburst_runtime.executor.rounds import Tallied, Tally
from cloudburst_runtime.executor.rows import Row
from cloudburst_runtime.executor.session import Levels
from cloudburst_runtime.executor.tasks import (
    BeginMeasure,
    Constructed,
    Execute,
    Gave,
    Interrupt,
    Leave,
    Measure,
    Measured,
    Outcome,
    Ran,
    Reply,
    TakeBack,
    Task,
)
from cloudburst_runtime.ids import Millis, PeerName, TaskId, is_client
from cloudburst_runtime.lattices.wrap import delta
from cloudburst_runtime.messages import (
    Begun,
    Failure,
    GetVersion,
    History,
    HistoryReply,
    Message,
    Put,
    Result,
    Version,
    VersionReply,
)
from cloudburst_runtime.sim.faults import SkewedClock
from cloudburst_runtime.sim.history import moved
from cloudburst_runtime.sim.piles import as_put
from cloudburst_runtime.sim.usercode import STEP_MS, UserCode, revealed, time_to_load
from cloudburst_runtime.unanswered import at_rest

if TYPE_CHECKING:
    from cloudburst_runtime.sim.world import World


class Execution(NamedTuple):
    """That an executor was to run a task; ``source`` is the input taken, for a MULTIEXEC node.

    ``given_back``: its client has reclaimed it, and its function never began.
    """

    executor: PeerName
    task: TaskId
    source: int
    given_back: bool = False


class Process:
    """A core with its timers.

    Attributes
    ----------
    silent_until
        Until then user code keeps the interpreter: nothing is read, and no timer fires.
    behind_until
        Until then it does not get to what clients have sent, for which there was no room meanwhile.
    unread
        How many messages wait for either, by sender.
    """

    core: Any

    def __init__(self, world: World, name: PeerName) -> None:
        self.world = world
        self.name = name
        self.alive = True
        self.timers: dict[str, Millis] = {}
        self.silent_until: Millis = 0.0
        self.behind_until: Millis = 0.0
        self._reads_at: dict[PeerName, Millis] = {}
        self.unread: Counter[PeerName] = Counter()
        self.clock = SkewedClock(world.faults, world.random(f"clock/{name}"), world.met)
        self.carry: dict[type, Callable[[Any], None]] = {Send: self._send, SetTimer: self._set_timer}

    def start(self) -> None:
        """Bring the core to life."""
        self.perform(self.core.start(self.world.now))

    def take(self, event: Any) -> None:
        """Let the core take an event, if the process lives."""
        if not self.alive:
            return
        effects = self.core.handle(event, self.world.now)
        self.core.validate()
        self.perform(effects)

    def reads_at(self, sender: PeerName) -> Millis:
        """Until when what comes from a peer has to wait; not put off before then, so that order is kept."""
        if self._reads_at.get(sender, 0.0) <= self.world.now:
            self._reads_at[sender] = self.behind_until if is_client(sender) else self.silent_until
        return self._reads_at[sender]

    def end(self) -> None:
        """It was killed."""

    def perform(self, effects: list[Any]) -> None:
        """Carry out effects, in order."""
        for effect in effects:
            if not self.alive:
                return
            self.carry[type(effect)](effect)

    def _send(self, effect: Send) -> None:
        self.world.send(self, effect.peer, effect.message)

    def _set_timer(self, effect: SetTimer) -> None:
        self.timers[effect.key] = effect.due
        self.world.at(effect.due, self._fire, effect.key, effect.due)

    def _fire(self, key: str, due: Millis) -> None:
        if self.silent_until > self.world.now:
            self.world.at(self.silent_until, self._fire, key, due)
        elif self.alive and self.timers.get(key) == due:
            del self.timers[key]
            self.world.record(self.name, f"timer {key}")
            self.take(Timer(key))


class _Keen(Interest):
    """Holds a key from its first read on, as a notebook does that reads it again and again."""

    def wants(self, keys: Iterable[str]) -> bool:
        return True

    def changed(self, key: str, held: object = None, added: object = None) -> bool:
        return True


class ClientProcess(Process):
    """A client, and who waits for which of its answers."""

    def __init__(self, world: World, name: PeerName) -> None:
        super().__init__(world, name)
        random = world.random(f"client/{name}").random
        self.core = world.mutant.client(world.config, name, self.clock, random, "sim", self._has_read)
        self.core.requests.store.interest = _Keen()
        self.asks_for_keys = False
        """Whether every other call is asked for its key."""
        self.caller = ""
        """The function that makes its calls now, if one does."""
        self._numbers = 0
        self._answers: dict[int, Callable[[Any], None]] = {}
        self._results: dict[int, Callable[[Result], None]] = {}
        self.carry[Resolve] = self._resolve
        self.carry[ResolveAll] = self._resolve_all
        self.carry[Answered] = lambda effect: self._answers[effect.req](effect.answer)
        self.carry[Observed] = self.carry[Stuck] = lambda effect: None
        self.carry[Rouse] = self._rouse
        self.carry[Dispatched] = self._stay_connected
        self._asked: Counter[PeerName] = Counter()
        self._news: dict[PeerName, bool | None] = {}
        self._first_stores: dict[int, PeerName] = {}  # by request, where a put was sent first

    def _resolve(self, effect: Resolve) -> None:
        self.world.results.append(effect.result)
        self._results[effect.number](effect.result)

    def _resolve_all(self, effect: ResolveAll) -> None:
        for result in effect.results:
            self._resolve(Resolve(result.number, result))

    def _has_read(self, peer: PeerName) -> bool | None:
        return self._news.get(peer, True) if self.world.faults.news_ms else self._sees(peer)

    def _sees(self, peer: PeerName) -> bool:
        process = self.world.processes.get(peer)
        return process is None or not process.unread[self.name]

    def _send(self, effect: Send) -> None:
        super()._send(effect)
        if type(effect.message) in READ_AT_ONCE:
            self._ask_who_reads(effect.peer)
        elif type(effect.message) is Put and self.world.faults.full:
            self._note_if_moved(effect.message, effect.peer)

    def _note_if_moved(self, put: Put, store: PeerName) -> None:
        """A put that goes to a second store may be refused by one of them, and taken by the other."""
        if self._first_stores.setdefault(put.req, store) != store:
            self.world.history.note(self.world.now, self.name, moved(put.key))

    def _rouse(self, effect: Rouse) -> None:
        self.world.leave_unread(self.name, effect.peer)
        self._ask_who_reads(effect.peer)

    def _ask_who_reads(self, peer: PeerName) -> None:
        """As a client on another host asks its gateway, which says so, and once more when that changes."""
        if self.world.faults.news_ms:
            self._asked[peer] += 1
            self._news[peer] = None
            self.world.after(self.world.faults.news_ms, self._hear, peer, self._asked[peer])

    def _hear(self, peer: PeerName, number: int) -> None:
        if self.alive and number == self._asked[peer]:
            self._news[peer] = self._sees(peer)
            if not self._news[peer]:
                self.world.after(self.world.faults.news_ms, self._hear, peer, number)

    def new_number(self) -> int:
        """A number for a call."""
        self._numbers += 1
        return self._numbers

    def submit(self, call: OwnedCall, then: Callable[[Result], None]) -> None:
        """Start a call."""
        self._results[call.number] = then
        self.core.awaiting.made(self.caller, [call])
        self.take(Submit(call))
        if self.asks_for_keys and call.number % 2 and call.number in self.core.calls:
            self.take(KeepResult(call.number))

    def submit_all(self, calls: list[OwnedCall], thens: list[Callable[[Result], None]]) -> None:
        """Start calls that may go together."""
        self._results.update(zip((call.number for call in calls), thens, strict=True))
        self.core.awaiting.made(self.caller, calls)
        self.take(SubmitAll(calls, left=1_000 * (calls[0].number % 3 == 0)))  # which need not be true

    def cancel(self, number: int) -> None:
        """Give a call up, in either way."""
        self.take(CancelCall(number) if number % 2 else CancelAll([number]))

    def ask(self, make: Callable[[int], Message], then: Callable[[Any], None]) -> None:
        """Send a request to the scheduler."""
        req = self.core.next_req()
        self._answers[req] = then
        self.take(Ask(make(req)))

    def read(self, keys: list[str], session: ClientSession | None, then: Callable[[Any], None]) -> None:
        """Read keys; ``then`` gets a list of their lattices, or a `Failure`."""
        held = self.core.held(keys) if session is None else None
        if held is None and session is None:
            held = self.world.buffers.read(self.name, self.core.requests.store.own, keys)
        if held is not None:
            then(held)
            return
        self._store(then, session, "read", keys)

    def look(self, key: str, then: Callable[[Any], None]) -> None:
        """Read a key; ``then`` gets a list of what the store has there, or a `Failure`."""
        self._store(then, None, "read", [key])

    def look_back(self, key: str, then: Callable[[Any], None]) -> None:
        """Ask for the versions of a key; ``then`` gets a list of numbers and values, or a `Failure`."""
        self.ask(partial(_history, key), partial(self._look_at_each, key, then, []))

    def _look_at_each(
        self, key: str, then: Callable[[Any], None], seen: list[Any], said: HistoryReply | Failure
    ) -> None:
        """Ask for the values one after the other; a version that has been dropped meanwhile is left out."""
        if isinstance(said, Failure) or not said.versions:
            then(said if isinstance(said, Failure) else seen)
            return
        version = said.versions.pop(0)

        def had(reply: VersionReply | Failure) -> None:
            if isinstance(reply, VersionReply) and reply.entry is not None:
                seen.append([version.number, revealed([reply.entry.lattice], False)])
            self._look_at_each(key, then, seen, reply if isinstance(reply, Failure) else said)

        self.ask(partial(_version, key, version), had)

    def write(
        self,
        key: str,
        value: Any,
        lattice: str | None,
        session: ClientSession | None,
        then: Callable[[Any], None],
        sync: bool | None = None,
    ) -> None:
        """Merge a value into a key; ``sync``: whether to wait for the disk."""
        level = "lww" if session is None else session.level
        element = delta(*as_put(key, value, lattice), self.name, self.clock.tick(self.world.now), level)
        own, known = self.core.requests.store.own, partial(self.core.requests.sights.of, key)
        if session is None and not sync and self.world.buffers.write(self.name, own, key, element, known):
            then(None)
            return
        self._store(then, session, "write", key, element, sync)

    def delete(self, key: str, session: ClientSession | None, then: Callable[[Any], None]) -> None:
        """Delete a key."""
        self._store(then, session, "delete", key)

    def _store(
        self, then: Callable[[Any], None], session: ClientSession | None, kind: str, *arguments: Any
    ) -> None:
        op = self.core.next_req()
        self._answers[op] = then
        self.take(Store(op, kind, arguments, session))

    def _stay_connected(self, effect: Dispatched) -> None:
        for peer in effect.schedule:
            if peer in self.world.processes:
                self.world.connect(self.name, peer)


class ExecutorProcess(Process):
    """An executor whose user code runs in virtual time."""

    code_type = UserCode

    def __init__(self, world: World, name: PeerName) -> None:
        super().__init__(world, name)
        self.core = world.mutant.executor(
            world.config, name, self.clock, at_rest, lambda: world.peers_of(name)
        )
        self.core.upcoming = self._upcoming
        self.core.orders.has_unread = self._has_unread
        self.announced: dict[PeerName, int] = {}
        """By client, the `Reclaim` that the supervisor has noted on the slate."""
        self.core.arrears.announced = self.announced.copy
        self.code: UserCode | None = None
        self._run: list[Task] = []
        """What the core said last to execute."""
        self.loaded: set[tuple[str, int]] = set()
        self._slate: deque[tuple[Millis, list[TaskId]]] = deque(maxlen=world.faults.slate_runs)
        self._row = Row(())
        self._rest: Iterator[Task] = iter(())
        self._walk: Walk | None = None
        self._turns: Iterator[Turn] = iter(())
        self.ops = 0
        self.pace = world.random(f"executor/{name}")
        self._luck = world.random(f"silence/{name}")
        self.carry[Execute] = self._execute
        self.carry[Reply] = self._reply
        self.carry[Interrupt] = self._interrupt
        self.carry[TakeBack] = self._take_back
        self.carry[BeginMeasure] = lambda effect: None
        self.carry[Measure] = lambda effect: self.take(self._measured())
        self.carry[Tally] = lambda effect: self.take(Tallied(0.0, None, effect.for_rounds))
        self.carry[Leave] = lambda effect: world.kill(name, "it left")

    def take(self, event: Any) -> None:
        """Let the core take an event, and the user code look at its messages."""
        super().take(event)
        if self.code is not None:
            self.code.look()

    def _has_unread(self) -> bool:
        """Of what is still with its sender nothing shows."""
        return any(count and self.reads_at(peer) <= self.world.now for peer, count in self.unread.items())

    def _upcoming(self) -> list[list[Task]]:
        """A row is so as a whole, and only until its first task begins."""
        if self.code is None or self.code.has_begun or (self._walk is not None and self._walk.values):
            return []
        next_task = self.code.tasks[0] if self._walk is None else self._walk.whole
        return [self._run] if next_task is self._run[0] else []

    def _take_back(self, effect: TakeBack) -> None:
        taken = self._row.take_back()
        for _ in taken.left:
            self._slate[-1][1].pop()
        self.take(taken)

    def begun(self, client: PeerName, first: int) -> Begun:
        """As the real slate says it."""
        tasks = [task for _, run in self._slate for task in run if task.client == client]
        attempts = [(task.number, task.attempt) for task in tasks if task.number >= first]
        is_full = len(self._slate) == self._slate.maxlen
        return Begun(attempts, self.world.now - self._slate[0][0] if is_full else inf)

    def _measured(self) -> Measured:
        """Often there is memory for few more. Without a queue nothing here depends on what is measured."""
        share = self.pace.random() if self.core.runner.queue else 0.0
        return Measured(share, places=int(100 * share) % 10)

    def compute(self, span: Millis) -> Millis:
        """How long user code takes that should take so long; it may keep the interpreter meanwhile."""
        likely, most = self.world.faults.silent
        if self.world.now < self.world.faults.heal_at and self._luck.random() < likely:
            span = self._luck.uniform(span, most)
            self._fall_silent(span)
        return span

    def _fall_silent(self, span: Millis) -> None:
        self.silent_until = self.world.now + span
        self.behind_until = self.silent_until + self.world.faults.behind_ms
        self.world.met["silent"] += 1

    def _execute(self, effect: Execute) -> None:
        self._run = list(effect.tasks)
        self._slate.append((self.world.now, [task.id for task in self._run]))
        if effect.tasks[0].builds:
            self._build(effect.tasks[0])
        elif effect.tasks[0].batching:
            self._row = Row(())
            self._begin(effect.tasks)
        else:
            self._row = Row(effect.tasks)
            self.world.met["siblings"] += len(effect.tasks) > 1 and not effect.tasks[0].plain
            self.world.met["outputs in rows"] += any(task.header.output_key for task in effect.tasks[1:])
            self.world.met["chunks"] += effect.is_chunk
            self._rest = iter(self._row)
            self._begin([next(self._rest)])

    def _build(self, task: Task) -> None:
        """Of ten builds one fails, and one hangs."""
        keys, luck = [(each.name, each.version) for each in task.builds], self._luck.random()
        load_ms = sum(time_to_load(self, key) for key in keys)
        failure = Failure("ValueError", "no model") if luck < 0.1 else None
        self.loaded.difference_update(keys if failure else ())
        self.world.met["built for no call"] += 1
        if luck < 0.9:
            outcome = Outcome(None, failure, self.world.now, self.world.now, load_ms=load_ms)
            self.world.after(self.compute(load_ms + STEP_MS), self.take, Constructed(outcome))

    def _begin(self, tasks: list[Task]) -> None:
        if isinstance(tasks[0].function, Fused):
            self._walk = Walk(tasks[0], self.core.operations.held)
            self.world.met["fused"] += 1
            self._turns = iter(self._walk)
            next(self._turns)
            tasks = [self._walk.member()]
            tasks[0].cancelled = self._walk.whole.cancelled  # while it waited in a row
        for task in tasks:
            source = task.inputs[0].source if task.is_race and task.inputs else -1
            self.world.executions.append(Execution(self.name, task.id, source))
            self.world.record(self.name, f"runs {task.id}")
        self.code = self.code_type(self, tasks, self._walk)
        self.world.after(self.pace.uniform(0.01, 0.3), self._catch_up, self.code)

    def _catch_up(self, code: UserCode) -> None:
        """No run begins while there are arrears."""
        if self.alive and self._upcoming() and self.core.arrears.are_left(self.world.now):
            self.world.met["in arrears"] += 1
            self.world.after(arrears.LOOK_MS, self._catch_up, code)
        else:
            code.begin()

    def ended(self, tasks: list[Task], outcomes: list[Outcome]) -> None:
        """User code has ended: the next call of the row begins, or the core is told."""
        self.code = None
        if self._walk is not None:
            self._walk.take(outcomes[0])
            if next(self._turns, None) is not None:
                self._begin([self._walk.member()])
                return
            tasks, outcomes, self._walk = [self._walk.whole], [self._walk.outcome()], None
        if tasks[0].batching:
            self.take(Ran(tasks, outcomes))
            return
        if tasks[0].header.output_key is not None:
            self._leave_output(tasks[0], tasks[0].header.output_key, outcomes[0])
        self._row.done((tasks[0], outcomes[0]))
        behind = next(self._rest, None)
        if behind is not None:
            self._begin([behind])
        elif (ran := self._row.ran()) is not None:
            if len(ran.tasks) > 1 or not ran.tasks[0].prompt_for:
                self.take(ran)
                return
            self.take(Gave(ran.tasks[0], ran.outcomes[0]))
            self.world.after(STEP_MS, self.take, ran)  # messages may come in between

    def _leave_output(self, task: Task, key: str, outcome: Outcome) -> None:
        output, own = self.core.endings.output_to_leave(task, outcome, self.world.now), self.core.cache.own
        known = partial(Levels.known, task, key)
        if output is not None and self.world.buffers.write(self.name, own, key, output, known):
            self.core.endings.output_left(task)

    def _reply(self, effect: Reply) -> None:
        if self.code is not None:
            self.code.replied(effect.number, effect.result)

    def _interrupt(self, effect: Interrupt) -> None:
        if self.code is not None:
            if self._walk is not None:
                self.code.tasks[0].cancelled = self._walk.whole.cancelled
            self.world.after(STEP_MS, self.code.interrupt)


def _history(key: str, req: int) -> History:
    return History(req, key)


def _version(key: str, version: Version, req: int) -> GetVersion:
    return GetVersion(req, key, version.number, version.writer)
