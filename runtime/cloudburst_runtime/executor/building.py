"""Functions that are loaded for no call, so that another executor has help (`scheduler.copies`).

Law: only an executor that nobody is about to need builds, and the node keeps calls away meanwhile. It is a
task of the node's, so that an ``__init__`` can use the store; no client hears of it, and it counts as no run.
"""

from __future__ import annotations

from typing import Any

from msgspec.structs import replace

from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Send, SetTimer
from cloudburst_runtime.executor.bounded import BoundedDict
from cloudburst_runtime.executor.catalog import Catalog, FunctionKey
from cloudburst_runtime.executor.functions import versions_of
from cloudburst_runtime.executor.load import LoadWatch
from cloudburst_runtime.executor.runner import Runner
from cloudburst_runtime.executor.tasks import Constructed, Leave, Measure, Outcome, Task
from cloudburst_runtime.ids import NODE, Millis, TaskId
from cloudburst_runtime.messages import Build, Built, FunctionSpec, Header, Load

Effects = list[Any]

TIMER = "building"
UNRECORDED_MAX = 16
"""Of so many instances that have had no call yet it is kept how they were built."""


class Building:
    """That of one executor; all but ``config`` are its core's."""

    def __init__(
        self, config: Config, tasks: dict[TaskId, Task], catalog: Catalog, load: LoadWatch, runner: Runner
    ) -> None:
        self._tasks, self._catalog, self._load, self._runner = tasks, catalog, load, runner
        self._period_ms = config.avoid_busy_ms / 2
        self._task: Task | None = None
        self._until: Millis = 0.0
        self._unrecorded: dict[FunctionKey, tuple[Task, Outcome]] = BoundedDict(UNRECORDED_MAX)

    def on_build(self, message: Build, now: Millis) -> Effects:
        """Begin, unless a task runs, or one is about to come that could go nowhere else."""
        wanted = message.wanted
        functions = [each for each in map(self._catalog.use, wanted.functions) if each is not None]
        is_needed = self._runner.running or now < self._load.loading.needed_until
        if is_needed or len(functions) < len(wanted.functions):
            return [] if self._task is not None else [Send(NODE, Built())]
        header = Header(NODE, 0, 0, 0, [], floor=wanted.floor, record=wanted.record)
        shown = FunctionSpec(f"loading {functions[0].name}", 0, b"")
        task = Task(header.task(0), header, function=shown, floor=wanted.floor, builds=functions)
        self._task = self._tasks[task.id] = task
        self._until = now + message.patience_ms
        self._load.helps()
        told = [Send(NODE, Load(0, shown.name)), SetTimer(TIMER, now + self._period_ms)]
        return told + self._runner.start(task, now)

    def on_timer(self, now: Millis) -> Effects:
        """Have it said again that calls are to stay away, and whether it waits for calls of its own.

        Nothing interrupts an ``__init__`` but the process's end.
        """
        if self._task is None:
            return []
        if now >= self._until:
            return [Leave()]
        measure = [] if self._runner.queue.count else [Measure()]  # a queue is reported anyway
        return [*measure, SetTimer(TIMER, now + self._period_ms)]

    def on_constructed(self, event: Constructed, now: Millis) -> Effects:
        """It has ended. What has failed, a call is told that has it tried again."""
        task, outcome, self._task = self._task, event.outcome, None
        assert task is not None
        del self._tasks[task.id]
        keys, has_failed = [(each.name, each.version) for each in task.builds], outcome.failure is not None
        if not has_failed and outcome.load_ms:
            self._load.loading.copied(keys, outcome.load_ms)
            if task.header.record:  # then it is one function: such calls are not fused
                self._unrecorded[keys[0]] = (task, outcome)
        return [Send(NODE, Built([] if has_failed else keys, has_failed)), *self._runner.go_past(now)]

    def recorded(self, task: Task, outcomes: list[Outcome]) -> list[Outcome]:
        """A replay builds an instance with its first call in the record, which is to tell how that went."""
        if task.cancelled or (found := self._unrecorded.pop(versions_of(task)[0], None)) is None:
            return outcomes
        task.seen, task.built = found[0].seen + task.seen, found[0].built
        return [replace(each, stdout=found[1].stdout + each.stdout) for each in outcomes]
