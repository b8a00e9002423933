"""What a task waits for until it is ready: its plan, its inputs, its references, its function, in this order.

Law: a waiting task occupies nothing. `Waiting.advance` moves it on as far as it goes whenever something
has come, and hands it to the ``runner`` in the end; or to ``fail``, if what it waits for will never come.

A race needs only one input, so a very late one could begin it again when all of its call is forgotten here.
Where that may be, it waits for its client's word that the call is under way.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Container, Iterable
from functools import partial
from operator import attrgetter
from typing import Any, TypeAlias

from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Send, SetTimer
from cloudburst_runtime.executor import inputs
from cloudburst_runtime.executor.ahead import ReadAhead
from cloudburst_runtime.executor.catalog import Catalog, FunctionKey
from cloudburst_runtime.executor.fetches import Fetches
from cloudburst_runtime.executor.holdings import Holdings
from cloudburst_runtime.executor.operations import OnAnswer, Operations
from cloudburst_runtime.executor.outgoing import news
from cloudburst_runtime.executor.runner import Runner
from cloudburst_runtime.executor.tasks import LET_GO, Attempt, Task
from cloudburst_runtime.ids import Millis, PeerName, TaskId
from cloudburst_runtime.lattices import AnyLattice
from cloudburst_runtime.messages import Failure, Kept, Pin, UnderWay

Effects = list[Any]
Fail: TypeAlias = Callable[[Task, Failure, Millis], Effects]
Referred: TypeAlias = tuple[PeerName, tuple[str, ...]]
"""Keys that tasks refer to; at ``atomic`` also their client, whose word a read that goes astray waits for."""

WANTED_AFTER = 10
"""After so many resend intervals it is asked whether a waiting task is still wanted."""

TIMER = "wanted"

AHEAD_TIMER = "ahead"
AHEAD_MS = 50.0
"""So often it is looked whether tasks that have read ahead have left the queue without a run."""

JOINS_TIMER = "joins"
JOIN_TOLD_MS = 200.0
"""After this time the caller of a join that has some of its inputs is told what has run for it."""
JOINS_TOLD_MAX = 20
"""Of so many at once: nobody looks at the single functions of more calls."""

_slot, _key = attrgetter("slot"), attrgetter("key")


class Waiting:
    """The waiting tasks of one executor.

    Parameters
    ----------
    name
        The executor's name.
    config
        For ``resend_ms``, the unit of `WANTED_AFTER`, and how far to read `ahead`.
    tasks
        The executor's tasks, of which those in state ``"waiting"`` matter here.
    catalog, operations
        Where plans and functions, and where the values of references come from.
    runner
        Takes a task that has everything it needs.
    fail
        Takes a task that misses something for good, and why.
    """

    def __init__(
        self,
        name: PeerName,
        config: Config,
        tasks: dict[TaskId, Task],
        catalog: Catalog,
        operations: Operations,
        runner: Runner,
        fail: Fail,
    ) -> None:
        self._name = name
        self._wanted_after = WANTED_AFTER * config.resend_ms
        self._tasks = tasks
        self._catalog = catalog
        self._operations = operations
        self._ready, self._queue = runner.add, runner.queue
        self._holdings = Holdings(config, tasks)
        self.ahead = ReadAhead(config, tasks, self._holdings)
        self.fetches = Fetches(operations, self._fetched, self.read_on)
        self._reads_on = self._ahead_armed = False
        self._fail = fail
        self._armed = False
        self._absent: dict[PeerName, int] = {}
        """Clients of waiting tasks, and how often in a row there was no connection to ask them by."""
        self._unsure: dict[Attempt, list[TaskId]] = {}
        """Races that wait for the word that their attempt is under way."""
        self._joins: dict[TaskId, None] = {}
        self._fetching: dict[TaskId, None] = {}
        """Those that want a plan or a function next: thousands of others may wait for keys or inputs."""
        self._behind: dict[Referred, deque[TaskId]] = {}
        """By what a task reads, those that want the same: each value comes once, not once for each."""
        self._readers: dict[TaskId, Referred] = {}
        """The tasks that read it."""

    def advance(self, task: Task, now: Millis) -> Effects:
        """Move a waiting task on as far as it goes."""
        if task.state != "waiting" or task.cancelled:
            return []
        known = task.known
        if known is None:
            known = self._catalog.plan(task.header.plan)
            if known is None:
                return self._fetch(task, task.header.plan, now)
            task.known = known
            task.node = known.plan.nodes[task.id.node]
            task.batching = task.node.batching
            # A whole DAG may be dropped while it waits for keys, and cannot be fetched as a function is.
            if task.header.plan < 0:
                task.function = self._catalog.use((known.plan.target, task.header.plan))
            task.hurry(self._name)
        if not (task.started if known.single else inputs.take(task, known)):
            failure = inputs.nothing_valid(task, known)
            if failure is not None:
                return self._fail(task, failure, now)
            return self._ask_later(now) + self._tell_later(task, now)
        if task.may_be_over and task.is_race:
            return self._make_sure(task, now)
        if task.triggers or task.header.session is not None:
            self._operations.levels.ready(task)
        if task.args is not None and task.args.refs and task.resolved is None:
            return self._resolve(task, now)
        if task.function is None:
            node = task.id.node
            key = (known.plan.nodes[node].function, known.plan.versions[node])
            task.function = self._catalog.use(key)
            if task.function is None:
                return self._fetch(task, key, now)
        if task.resolved:
            self._holdings.note_ready(task)
            if task.resolved is LET_GO:
                self._operations.levels.unread(task, stays=True)
        if task.is_let_through:
            self.ahead.note_queued(task)
        return self._ready(task, now)

    def next_try(self, task: Task, failure: Failure | None, now: Millis) -> Effects:
        """A try of a MULTIEXEC task has failed or was dropped: on to the next input, if one is left."""
        if failure is not None:
            task.last_failure = failure
            self._operations.levels.undo_try(task)
        task.state = "waiting"
        task.resolved_before, task.resolved = task.resolved, None  # who gives that may have written them
        return self.advance(task, now)

    def _resolve(self, task: Task, now: Millis) -> Effects:
        """Read the references; once all of them exist, the task goes on."""
        if task.reading:
            return []
        assert task.args is not None
        refs, before = task.args.refs, task.resolved_before

        def resolved(result: Any, later: Millis) -> Effects:
            if isinstance(result, Failure):
                return self._fail(task, result, later)
            task.resolved = dict(zip(map(_slot, refs), result, strict=True))
            if before is not None:
                task.resolved |= {
                    slot: before[slot] for slot, found in task.resolved.items() if found is None
                }
            return self.advance(task, later)

        keys = list(map(_key, refs))
        if _reads_alone(task, keys):
            effects = self._operations.read(task, keys, resolved, now, wait=before is None)
            return effects + self._ask_later(now) if task.reading else effects
        if self._operations.resolve(task, refs):
            return self.advance(task, now)
        absent = self._operations.absent(task, keys) if len(keys) > 1 else []
        lacks_some = 0 < len(absent) < len(keys)
        if lacks_some:  # a read of all would hold the others for as long as it waits
            keys, resolved = absent, partial(self._has_come, task)
        referred = (task.id.client if self._operations.levels.level(task) == "atomic" else "", tuple(keys))
        behind = self._behind.get(referred)
        if behind is not None:
            behind.append(task.id)
            return self._ask_later(now)
        if lacks_some or not self.ahead.applies(task, self._queue.count + len(self._readers)):
            return self._read_first(task, referred, resolved, now)
        effects = self._read_ahead(task, referred, now) if self.ahead.admit(task, self._reads_on) else []
        return effects + self._ask_later(now) + self._look_later(now)

    def _has_come(self, task: Task, result: Any, now: Millis) -> Effects:
        return self._fail(task, result, now) if isinstance(result, Failure) else self.advance(task, now)

    def _read_first(self, task: Task, referred: Referred, resolved: OnAnswer, now: Millis) -> Effects:
        """Read for a task what others may want as well; mostly it is held then."""
        self._behind[referred], self._readers[task.id] = deque(), referred

        def answered(result: Any, later: Millis) -> Effects:
            del self._readers[task.id]
            return resolved(result, later) + self._go_on(referred, later)

        effects = self._operations.read(task, list(referred[1]), answered, now, wait=True)
        return effects + self._ask_later(now) if task.reading else effects

    def _go_on(self, referred: Referred, now: Millis) -> Effects:
        """Nobody reads these any more: let those go on that want them, until one has to read them, too."""
        effects: Effects = []
        behind = self._behind.pop(referred)
        while behind and referred not in self._behind:
            task = self._tasks.get(behind.popleft())
            if task is not None:
                effects += self.advance(task, now)
        if behind:
            behind += self._behind[referred]
            self._behind[referred] = behind
        return effects

    def leave(self, task: Task, now: Millis) -> Effects:
        """A task that reads its references is not wanted any more."""
        effects = self.fetches.leave(task)
        self.ahead.note_read(task)
        referred = self._readers.pop(task.id, None)
        return effects if referred is None else effects + self._go_on(referred, now)

    def note_handed(self, task: Task) -> None:
        """A queued task goes to another executor, and reads its references there."""
        if task.resolved is not None:
            self._operations.levels.unread(task, stays=False)

    # ------------------------------------------------------------ behind a long queue

    def _read_ahead(self, task: Task, referred: Referred, now: Millis) -> Effects:
        """Fetch what a task refers to, without waiting for keys; then it is the first to go on."""
        self._behind[referred], self._readers[task.id] = deque([task.id]), referred
        has_company = self._reads_on and self.ahead.may_share(task)
        return self.fetches.add(task, referred[1], now, is_last=not has_company)

    def _fetched(self, task: Task, found: list[AnyLattice | None], now: Millis) -> Effects:
        self.ahead.note_read(task, found)
        return self._go_on(self._readers.pop(task.id), now)

    def read_on(self, now: Millis) -> Effects:
        """Let the tasks go on that there is room for ahead; not amid that, for a read may end at once."""
        if self._reads_on:
            return []
        self._reads_on = True
        effects: Effects = []
        while True:
            for task in self.ahead.due():
                effects += self.advance(task, now)
            if self.fetches.unsent is None:
                break
            effects += self.fetches.send(now)
        self._reads_on = False
        return effects

    def hurry(self, wanted: Iterable[TaskId], now: Millis) -> Effects:
        """A function waits for these, and what is queued before them may wait for that."""
        tasks = filter(self.ahead.let_pass, filter(None, map(self._tasks.get, wanted)))
        return [effect for task in tasks for effect in self.advance(task, now)]

    def read_soon(self) -> Effects:
        """Tasks were handed over: others are to take their place before the next thief comes."""
        return [SetTimer(AHEAD_TIMER, 0.0)] if self.ahead.windows else []

    def _look_later(self, now: Millis) -> Effects:
        if self._ahead_armed or not self.ahead.windows:
            return []
        self._ahead_armed = True
        return [SetTimer(AHEAD_TIMER, now + AHEAD_MS)]

    def on_ahead_timer(self, now: Millis) -> Effects:
        """Tasks may have been cancelled, or handed over."""
        self._ahead_armed = False
        return self.read_on(now) + self._look_later(now)

    # ------------------------------------------------------------ plans and functions

    def _fetch(self, task: Task, what: int | FunctionKey, now: Millis) -> Effects:
        self._fetching[task.id] = None
        return self._catalog.fetch(what, now)

    def _advance_fetching(self, now: Millis) -> Effects:
        """Move the tasks on that have wanted a plan or a function."""
        fetching, self._fetching = self._fetching, {}
        tasks = filter(None, map(self._tasks.get, fetching))
        return [effect for task in tasks for effect in self.advance(task, now)]

    def on_pin(self, message: Pin, now: Millis) -> Effects:
        """Plans and functions have come, or the word that there are none of that name."""
        is_answer = self._catalog.learn(message)
        effects: Effects = []
        for task in self._waiting() if message.missing else ():
            failure = self._catalog.unknown(task, message.missing)
            if failure is not None:
                effects += self._fail(task, failure, now)
        return effects + self._advance_fetching(now) if is_answer else effects

    def on_fetch_timer(self, now: Millis) -> Effects:
        """Ask again for what is still missing."""
        self._catalog.despair()
        return self._advance_fetching(now)

    def _waiting(self) -> list[Task]:
        return [task for task in self._tasks.values() if task.state == "waiting"]

    # ------------------------------------------------------------ whether it is still wanted

    def _ask_later(self, now: Millis) -> Effects:
        """A task waits. Its `Cancel` may have been lost: so ask now and then whether it is still wanted."""
        if self._armed:
            return []
        self._armed = True
        return [SetTimer(TIMER, now + self._wanted_after)]

    def _make_sure(self, task: Task, now: Millis) -> Effects:
        """Ask a race's client, who says `UnderWay` or `Cancel`."""
        client, number, attempt, _ = task.id
        self._unsure.setdefault((client, number, attempt), []).append(task.id)
        return [Send(client, Kept(number, attempt, self._name)), *self._ask_later(now)]

    def on_under_way(self, message: UnderWay, now: Millis) -> Effects:
        """The races that have waited for this go on."""
        effects: Effects = []
        for task_id in self._unsure.pop((message.client, message.number, message.attempt), ()):
            if (task := self._tasks.get(task_id)) is not None:
                task.may_be_over = False
                effects += self.advance(task, now)
        return effects

    def orphans(self, connected: Container[PeerName], times: int) -> list[Task]:
        """It is time to ask: the tasks whose clients could not be asked so many times.

        Other executors may bring a task after its client has died, when no connection's end will tell.
        """
        tasks = [task for task in self._waiting() if task.id.client not in connected]
        self._absent = {task.id.client: self._absent.get(task.id.client, 0) + 1 for task in tasks}
        return [task for task in tasks if self._absent[task.id.client] >= times]

    def on_wanted(self, now: Millis) -> Effects:
        """Tell the callers of the tasks that wait."""
        self._armed = False
        waiting, self._unsure = self._waiting(), {}
        if not waiting:
            return []
        unsure = [task for task in waiting if task.may_be_over and task.is_race]
        again = [effect for task in unsure for effect in self._make_sure(task, now)]
        return [*(news(task, self._name) for task in waiting), *again, *self._ask_later(now)]

    # ------------------------------------------------------------ what has run for it

    def _tell_later(self, task: Task, now: Millis) -> Effects:
        """A join lacks inputs: the functions that gave the others tell nobody else that they are done."""
        if not task.triggers:
            return []
        self._joins[task.id] = None
        return [SetTimer(JOINS_TIMER, now + JOIN_TOLD_MS)] if len(self._joins) == 1 else []

    def on_joins(self, now: Millis) -> Effects:
        """Tell the callers of the joins that still wait."""
        joins = [task for task in map(self._tasks.get, self._joins) if task and task.state == "waiting"]
        self._joins = {}
        return [news(task, self._name) for task in joins[:JOINS_TOLD_MAX]]


def _reads_alone(task: Task, keys: list[str]) -> bool:
    """Whether it may get other values of these keys than the store has, so that what others wait for is no
    reason to wait: those of an earlier try, or what its own call has read or written, perhaps at its home."""
    session = task.session
    if task.resolved_before is not None:
        return True
    if session is None:
        return False
    return bool(session.home) or any(
        key in session.fixed or key in session.writes or key in session.due for key in keys
    )
