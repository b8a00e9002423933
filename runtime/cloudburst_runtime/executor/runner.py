"""What is ready and what runs: the queue, batches, rows, and tasks that another executor takes over.

Law: one task, one batch or one row runs at a time; a task gets here with everything that it needs, and what
becomes of it afterwards is not known here. Others may be suspended below it (`inlining`).

To ask the core after each call what to run next costs more than a tiny call itself, and so does a message for
each result. So calls of functions whose last several runs were all short are run as a *row*, in their order:
as many as should take no longer than results may wait. For one that turns out to take long there is a timer,
which the shell fires even while user code runs: then the row ends with that one, and the others wait again.

So it is with quick steps of one call that feed the same one (`Known.joins`), which needs them all anyway.
In a long queue rows are longer (`chunks`).
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator
from itertools import islice, pairwise, takewhile
from math import inf
from operator import attrgetter
from typing import Any, NamedTuple

from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import SetTimer
from cloudburst_runtime.executor.batches import Batches
from cloudburst_runtime.executor.chunks import Chunks
from cloudburst_runtime.executor.functions import function_names, has_one_chance, name_of
from cloudburst_runtime.executor.load import AHEAD_MAX, LoadWatch
from cloudburst_runtime.executor.outgoing import news
from cloudburst_runtime.executor.pace import QUICK_MS, Pace, ShortRuns
from cloudburst_runtime.executor.queue import Queue
from cloudburst_runtime.executor.stealing import Stealing
from cloudburst_runtime.executor.tasks import Execute, Nest, Outcome, TakeBack, Task, TooDeep, is_prompt
from cloudburst_runtime.ids import Millis, PeerName

Effects = list[Any]

NESTED_MAX = 200
"""So many runs may be suspended. Each takes of the C stack, and a recursion without end is to fail."""

TIMER = "row"

REMINDER_MS = 3.0
"""When a row has taken longer than was to be expected."""

ROUNDING_MS = 1e-6
"""Times that fill a row exactly may add up to a little more."""

_plan = attrgetter("header.plan")


class Run(NamedTuple):
    """Tasks that have begun together, and when."""

    tasks: list[Task]
    since: Millis


class Runner:
    """Runs ready tasks in their order.

    Parameters
    ----------
    name
        The executor's name.
    config
        For ``batch_max``, the number of executors, ``row_queued_min``, ``row_max``, ``short_run_ms``,
        ``row_ms`` and ``together_after``; and for `Chunks`.
    load, stealing
        Are told when a task has to wait, and when there is nothing to do.

    Attributes
    ----------
    queue, running
        Tasks that are ready, and those that run: one, a batch, a row, or none.
    suspended
        The runs that wait below that one (`inlining`), the outermost first.
    since
        When what runs was begun, or what ran last has ended.
    gave_at
        When a task last had its outcome that was sent at once (`Gave`).
    mean_run_ms
        How long a task takes, as a moving average.
    ran_count, short_count
        How many have run; and how many since the last that was not short by its own time, which of a row is
        that of the first.
    pace
        Which functions are quick.
    versions
        Of each function that has run, the version that did so last.
    chunk_for
        The client whose chunk runs, if one does that is not to end yet.
    """

    def __init__(self, name: PeerName, config: Config, load: LoadWatch, stealing: Stealing) -> None:
        self._name = name
        self.batch_max = config.batch_max
        self._executors_max = max(config.executors_min, config.executors_max, 1)
        self._row_max = 1 if config.trace else config.row_max  # each call that is traced has its own stages
        self._row_queued_min = config.row_queued_min
        self._short_ms = config.short_run_ms
        self._row_ms = config.row_ms
        self._short = ShortRuns(config.short_run_ms, config.together_after)
        self.chunks = Chunks(config, self._row_max)
        self.chunk_for: PeerName = ""
        self._load = load
        self._stealing = stealing
        self.queue = Queue()
        self.running: list[Task] = []
        self.suspended: list[Run] = []
        self.since: Millis = 0.0
        self.gave_at: Millis = 0.0
        self.mean_run_ms = 0.0
        self.ran_count = self.short_count = 0
        self.pace = Pace()
        self._batches = Batches(self.queue, self.pace, self.chunks.asking, config.batch_max)
        self.versions = load.loading.versions
        self._gathers = False
        self._is_mixed = False
        """Whether the latest row may have calls of several plans."""

    def add(self, task: Task, now: Millis) -> Effects:
        """A task is ready: run it, or let it wait for its turn."""
        task.state = "queued"
        task.ready_at = now
        self.queue.append(task)
        if self._gathers:
            return []
        return self._waits(now) if self.running else self.run_next(now)

    def together(self, steps: Iterator[Effects], now: Millis) -> Effects:
        """Go through a generator whose steps may each `add` a task: none begins before all are there."""
        gathered, self._gathers = self._gathers, True
        effects = [effect for step in steps for effect in step]
        self._gathers = gathered
        return effects + self._go_on(now) if self.queue.count and not gathered else effects

    def start(self, task: Task, now: Millis) -> Effects:
        """The same of one that is no MULTIEXEC task: mostly it runs at once."""
        if self.running or self.queue.count or self._gathers:
            return self.add(task, now)
        task.state = "running"
        self.since = now
        self.running = [task]
        return [Execute(self.running)]

    def add_all(self, tasks: list[Task], now: Millis) -> Effects:
        """The same of tasks that begin a call each, and are marked as queued."""
        if not tasks:
            return []
        self.queue.extend(tasks)
        return self._go_on(now)

    def note_elsewhere(self, client: PeerName, count: int, now: Millis) -> None:
        """Tasks of this client are about to come that are a piece of a longer queue (`Chunks.elsewhere`)."""
        self.chunks.elsewhere = count
        self._stealing.note_elsewhere(client, count, now)

    def _go_on(self, now: Millis) -> Effects:
        effects = [] if self.running else self.run_next(now)
        return effects + self._waits(now) if self.queue.count else effects

    def _waits(self, now: Millis) -> Effects:
        effects = self._load.waits(self.since, now) + self._stealing.waits(self, now)
        if self.chunk_for and not self.queue.is_in_order_for(self.chunk_for):
            self.chunk_for = ""
            effects.append(SetTimer(TIMER, now))
        return effects

    def is_quick(self, task: Task) -> bool:
        """Whether it is to be expected that a task is over in a moment."""
        return task.function is not None and task.function.name in self.pace.quick

    def expected_ms(self, task: Task) -> Millis:
        """How long a task should take. The mean is the last resort: it is long in forgetting a slow run."""
        plan = task.header.plan
        if own_ms := self._short.each_ms.get(plan) or self.chunks.each_ms.get(plan):
            return own_ms
        if self.is_quick(task):
            return self.mean_run_ms
        return self.pace.took_ms.get(name_of(task), self.mean_run_ms)

    def run_next(self, now: Millis) -> Effects:
        """Run the first in the queue, with its companions."""
        if not self.queue.count:
            self.chunks.elsewhere, self.chunks.is_long = 0, False
            effects = self._load.at_rest(now)
            return effects + self._stealing.at_rest() if self._stealing.is_asked else effects
        task = self.queue.begin_run(now)
        self.since = now
        if rest := self.chunks.after(task, self.queue):
            self.chunk_for, self._is_mixed = task.id.client, False
            chunk = [task, *rest]
            effects = self._begin_row(chunk, now + self.chunks.late_ms(chunk))
            return effects + self._stealing.waits(self, now) + self._stealing.flows(self, now)
        if self.queue.count and len(row := self._row(task) if task.plain else self._siblings(task)) > 1:
            return self._begin_row(row, now + REMINDER_MS) + self._stealing.flows(self, now)
        tasks = self._batches.take(task, now) if task.is_batchable else [task]
        task, effects = tasks[0], [Execute(self._begin(tasks))]
        if not self.queue.count:
            return effects
        if task.is_sequel:
            effects.insert(0, news(task, self._name))
        if not self.is_quick(task):
            effects += self._stealing.waits(self, now)
        return effects + self._stealing.flows(self, now)

    def _begin_row(self, row: list[Task], due: Millis) -> Effects:
        self.queue.drop(len(row) - 1)
        for member in row:
            member.state = "running"
        self.running = row
        return [SetTimer(TIMER, due), Execute(row, is_chunk=bool(self.chunk_for))]

    def _begin(self, batch: list[Task]) -> list[Task]:
        for member in batch:
            member.state = "running"
            if member is not batch[0]:  # the first one reads and writes for all
                batch[0].hear(member.floor)
            if member.unused and member.is_race:
                member.inputs = [member.unused.pop(0)]
        self.running = batch
        return batch

    def inline(self, batch: list[Task], now: Millis) -> Effects:
        """Run a task or a batch of the queue on top of what runs."""
        if len(self.suspended) >= NESTED_MAX:
            return [TooDeep(NESTED_MAX)]
        for task in batch:
            self.queue.remove(task)
        self.suspended.append(Run(self.running, self.since))
        self.since = now
        return [Nest(self._begin(batch)), *(self._stealing.waits(self, now) if self.queue.count else ())]

    def resume(self) -> None:
        """That has `ended`."""
        self.running, self.since = self.suspended.pop()

    def runs(self) -> list[Run]:
        """Those that are suspended, and last what runs."""
        return [*self.suspended, Run(self.running, self.since)]

    def unwanted_since(self) -> Millis:
        """When the outermost suspended run began that is yet to be interrupted; if none is, infinity."""
        unwanted = (run for run in self.suspended if all(task.cancelled for task in run.tasks))
        return next((run.since for run in unwanted if not run.tasks[0].interrupted), inf)

    def on_stack(self) -> list[Task]:
        """The tasks of all `runs`."""
        return [task for run in self.runs() for task in run.tasks] if self.suspended else self.running

    def _row(self, first: Task) -> list[Task]:
        """The calls that follow this one in the queue and are like it: short, and all of a call."""
        row = [first]
        if self.queue.count + 1 < self._row_queued_min or first.header.plan not in self._short.each_ms:
            return row
        if first.batching or first.is_sequel or self.queue.has_preferred:
            return row
        plan, self._is_mixed = first.header.plan, False
        each_ms, is_guarded = self._short.each_ms[plan], first.header.one_chance
        left_ms = self._row_ms + ROUNDING_MS - each_ms
        for task in islice(self.queue, self._row_max - 1):
            if row[-1].header.output_key and (is_guarded or has_one_chance(row[-1])):
                break  # a crash would have it fail, though its key has its result
            if task.header.plan != plan:
                if is_guarded or has_one_chance(row[-1]):
                    break
                plan, self._is_mixed = task.header.plan, True
                each_ms = self._short.each_ms.get(plan, inf)
            left_ms -= each_ms
            if left_ms < 0 or not task.plain or task.batching:
                break
            row.append(task)
            is_guarded = is_guarded or task.header.one_chance
        return row

    def _siblings(self, first: Task) -> list[Task]:
        """The same of a step of a DAG: those of its call that feed the same one, and are quick. Only at
        ``lww``, where none has a session of its own to end with."""
        assert first.known is not None
        joins, attempt, quick = first.known.joins, first.id[:3], self.pace.quick
        join = joins[first.id.node]

        def fits(task: Task) -> bool:
            function = task.function
            assert function is not None
            return (
                task.id[:3] == attempt
                and joins[task.id.node] == join
                and function.name in quick
                and self.versions.get(function.name) == function.version  # another may take long to load
                and not (task.batching or task.session is not None or function.timeout is not None)
            )

        if join is None or not (is_prompt(first.header) and fits(first)) or self.queue.has_preferred:
            return [first]
        most = min(self._row_max, int(self._row_ms / max(self.mean_run_ms, ROUNDING_MS)))
        return [first, *takewhile(fits, islice(self.queue, max(0, most - 1)))]

    def ended(self, tasks: list[Task], outcomes: list[Outcome], now: Millis) -> None:
        """What ran has ended; of a row, perhaps only some."""
        count, task, first = len(tasks), tasks[0], outcomes[0]
        if self.chunks.is_long:  # to weigh all of a row would show in tiny calls
            self.chunks.weigh(outcomes if self.chunk_for else [first])
        self.running, self.chunk_for = self.running[count:], ""
        if self.running and not task.plain:  # the time since is that of the sibling that runs on
            now = outcomes[-1].ended
        took_ms, self.since = now - self.since, now
        self.ran_count += count
        if task.cancelled and count == 1 and first.ended - first.started < QUICK_MS:
            return  # it was cut short, which says nothing of its function
        is_short = first.ended - first.started + first.decode_ms < self._short_ms
        self.short_count = self.short_count + count if is_short else 0
        if not is_short:
            self._load.loading.note_decoding(task, first.decode_ms)
        if is_short or not self._load.loading.was_first_call(task):
            self.mean_run_ms += 0.1 * (took_ms / count - self.mean_run_ms)
        if count > 1 and not (task.batching or task.plain):
            if took_ms >= QUICK_MS:  # else each is still known to be quick
                for one, busy_ms in zip(tasks, _spans(outcomes), strict=True):
                    self._note(one, 1, busy_ms, busy_ms)
            return
        if count > 1 and not task.batching and self._is_mixed:
            for one, runs, busy_ms in _by_plan(tasks, outcomes):
                self._note(one, runs, busy_ms, busy_ms)
            return
        # Without the messages before and after it: whoever they wake may have this processor for a while.
        busy_ms = (now if task.given is None else self.gave_at) - first.started + first.decode_ms
        self._note(task, count, took_ms, busy_ms)

    def go_past(self, now: Millis) -> Effects:
        """What ran has ended, and was no call."""
        self.running, self.since = [], now
        return self.run_next(now)

    def _note(self, task: Task, runs: int, took_ms: Millis, busy_ms: Millis) -> None:
        """So many tasks like this one have run; ``busy_ms``: the part of their time that a row would take."""
        function = task.function
        assert function is not None
        if took_ms >= QUICK_MS or function.name not in self.pace.quick:
            self.pace.note(function.name, took_ms / runs, runs, task.batching)
            self._load.ran_at[function.name] = self.since
            if self.queue.count and took_ms >= QUICK_MS:
                self.queue.note_long_run(task.id.client, took_ms)
                self._load.trials.ran(task, self.since - took_ms, self.since)
                if took_ms >= QUICK_MS * runs and not task.batching:
                    self._load.rounds.held(function.name, took_ms, self.since)
        if self.versions.get(function.name) != function.version:
            self.versions[function.name] = function.version
        if task.plain:
            self._short.note(task.header.plan, busy_ms, runs)
            if self.queue.count or self.chunks.each_ms:
                self.chunks.note(task, busy_ms, runs, self.queue)

    def on_timer(self, now: Millis) -> Effects:
        """A row takes longer than was to be expected; it may not even have begun, so look again."""
        if len(self.running) < 2 or self.running[0].batching:
            return []
        # in this order: the timer also wakes a main thread that has gone to sleep meanwhile
        return [SetTimer(TIMER, now + REMINDER_MS), TakeBack()]

    def take_back(self, tasks: list[Task], now: Millis) -> Effects:
        """Of the row that runs, these have not begun and will not: they wait again, unless they were
        cancelled."""
        if not tasks:
            return []
        del self.running[-len(tasks) :]
        self.chunk_for = ""
        wanted = [task for task in tasks if not task.cancelled]
        for task in wanted:
            task.state = "queued"
        self.queue.restore(wanted)
        return self._waits(now)

    @property
    def moved_batch_max(self) -> int:
        """How many requests go elsewhere as one batch: no more than an executor's share, for each may take
        its time (C. Polychronopoulos and D. Kuck, "Guided self-scheduling", IEEE Trans. Computers 1987)."""
        return max(1, min(self.batch_max, self.queue.count // self._executors_max))

    def give_away(
        self, places_max: int, but: Collection[str] = (), ungranted: Collection[str] = ()
    ) -> list[list[Task]]:
        """Take up to so many runs out of the queue, to go elsewhere: each a task, or a batch.

        Those of other functions than the one that they wait for go first, as they may be quicker. Those of
        the functions in ``but`` and ``ungranted`` stay. With the former, functions wait for calls: those
        go in their order, from however far back.
        """
        staying = {*but, *ungranted}

        def may_go(task: Task) -> bool:
            return not staying or staying.isdisjoint(function_names([task]))

        if but:
            return self._take_runs(places_max, may_go, None)
        running = self.running[0].function if self.running else None
        others = self._take_runs(
            places_max, lambda task: task.function is not running and may_go(task), AHEAD_MAX
        )
        left = places_max - len(others)
        return others + self._take_runs(left, may_go, left + AHEAD_MAX)

    def _take_runs(self, most: int, fits: Callable[[Task], bool], among: int | None) -> list[list[Task]]:
        runs: list[list[Task]] = []
        filling: dict[int, list[Task]] = {}  # by function, the batch that has room
        for task in filter(fits, islice(self.queue, among)):
            run = filling.pop(id(task.function), None) if task.is_batchable else None
            if run is None and len(runs) < most:
                runs.append(run := [])
            if run is not None:
                run.append(task)
                if task.is_batchable and len(run) < self.moved_batch_max:
                    filling[id(task.function)] = run
            elif not filling:
                break
        taken = {id(task) for run in runs for task in run}
        self.queue.take(len(taken), lambda task: id(task) in taken)
        return runs

    def validate(self) -> None:
        """Assert what must hold between events."""
        for task in self.queue:
            assert task.state == "queued", task
        for task in self.on_stack():
            assert task.state == "running", task
        if self.queue:
            assert self.running, "tasks wait, and nothing runs"


def _spans(outcomes: list[Outcome]) -> list[Millis]:
    """How long each task of a row took, up to the next."""
    times = [*(outcome.started - outcome.decode_ms for outcome in outcomes), outcomes[-1].ended]
    return [ended - began for began, ended in pairwise(times)]


def _by_plan(tasks: list[Task], outcomes: list[Outcome]) -> list[tuple[Task, int, Millis]]:
    """Of each plan in a row: one of its tasks, how many there are, and how long they took together."""
    plans = list(map(_plan, tasks))
    spent_ms = dict.fromkeys(plans, 0.0)
    for plan, took_ms in zip(plans, _spans(outcomes), strict=True):
        spent_ms[plan] += took_ms
    return [(tasks[plans.index(plan)], plans.count(plan), took_ms) for plan, took_ms in spent_ms.items()]
