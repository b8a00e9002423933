"""Whether a step has the inputs that it needs, or never will.

Law: looks at one task and its plan. A join needs all its inputs, a race one that it has not tried.
"""

from __future__ import annotations

from cloudburst_runtime.executor.tasks import Known, Task
from cloudburst_runtime.messages import Failure


def take(task: Task, known: Known) -> bool:
    """Put the inputs into the order of the edges, once all have come that the task needs."""
    node = task.id.node
    predecessors = known.topology.preds[node]
    if not predecessors:
        return task.started and task.step is None  # a MULTIEXEC source has one try
    if not task.started and task.header.is_fixed(node):
        return False
    if task.is_race:
        return bool(task.unused)
    if len(task.triggers) < len(predecessors):
        return False
    task.inputs = [task.triggers[source] for source in predecessors]
    return True


def nothing_valid(task: Task, known: Known) -> Failure | None:
    """Why a MULTIEXEC task can give nothing any more, if all its inputs came and gave nothing valid."""
    assert task.node is not None
    expected = len(known.topology.preds[task.id.node])
    if not task.is_race or task.unused or len(task.triggers) < expected or not (expected or task.started):
        return None
    each = f"each of the {expected} inputs of " if expected > 1 else ""
    message = f"{each}{task.node.function!r} gave an invalid result"
    return task.last_failure or Failure("CloudburstError", message)
