"""Which calls an executor gives back to a client that asks for them (`client.relief`, `client.gates`).

Law: only attempts of which nothing has begun here or gone elsewhere. This file chooses, and changes nothing.
"""

from __future__ import annotations

from collections.abc import Sequence

from cloudburst_runtime.executor.past import Past
from cloudburst_runtime.executor.tasks import Task
from cloudburst_runtime.ids import TaskId
from cloudburst_runtime.messages import Cancel


def unbegun(
    attempt: Cancel, tasks: dict[TaskId, Task], past: Past, upcoming: Sequence[list[Task]]
) -> list[Task] | None:
    """The tasks of an attempt that are here, perhaps none; None if it is too late to give it back."""
    ids = [TaskId(attempt.client, attempt.number, attempt.attempt, node) for node in range(attempt.nodes)]
    # A single task that has gone elsewhere may come back, and then it has not run.
    if len(ids) > 1 and any(past.reply(each) is not None for each in ids):
        return None
    here = [tasks[each] for each in ids if each in tasks]
    return here if all(_may_be_left_out(task, upcoming) for task in here) else None


def _may_be_left_out(task: Task, upcoming: Sequence[list[Task]]) -> bool:
    """A row or a batch that has yet to begin passes over what is cancelled."""
    return task.state in ("waiting", "queued") or any(task in run for run in upcoming)
