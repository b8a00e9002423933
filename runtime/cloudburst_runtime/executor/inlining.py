"""A function that waits for a call runs it *inline*, on top of itself, where no executor is to be had for it.

Law: this file chooses, and changes nothing. Whether a function may, and which calls, its client says
(`client.inlining`). An instance still serves one request at a time.

Such a task is like any other but for its turn. The run below it is *suspended*: it gets mail, may be late or
cancelled, and goes on when that task has ended.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator
from itertools import islice

from cloudburst_runtime.executor.functions import functions_of, name_of_first
from cloudburst_runtime.executor.runner import Runner
from cloudburst_runtime.executor.tasks import Task
from cloudburst_runtime.ids import TaskId


def chosen(wanted: Iterable[TaskId], tasks: dict[TaskId, Task], runner: Runner) -> list[Task]:
    """The first of these that can run now, if any, with those of them that make a batch with it."""
    if len(runner.running) > 1 and not runner.running[0].batching:  # a row, of which the rest is taken back
        return []
    queued = _queued(wanted, tasks)
    for task in queued:
        instances = _instances(task)
        if not instances or all(instances.isdisjoint(_instances(run.tasks[0])) for run in runner.runs()):
            alike = filter(task.batches_with, queued) if task.is_batchable else ()
            return [task, *islice(alike, runner.batch_max - 1)]
    return []


def summoned(
    wanted: Iterable[TaskId], tasks: dict[TaskId, Task], runner: Runner, callers: Container[str]
) -> list[Task]:
    """Those of these that go to the function that waits for them: all that are ready behind a caller."""
    is_calling = runner.suspended or name_of_first(runner.running) in callers
    return list(_queued(wanted, tasks)) if is_calling else []


def _queued(wanted: Iterable[TaskId], tasks: dict[TaskId, Task]) -> Iterator[Task]:
    return (task for task in map(tasks.get, wanted) if task is not None and task.state == "queued")


def _instances(task: Task) -> set[tuple[str, int]]:
    return {(each.name, each.version) for each in functions_of(task) if each.kind == "class"}
