"""How long the functions of a DAG may run: each for as long as its own time-out says.

Law: the time begins when the function does; neither waiting nor other functions count. One that is late has
failed at once, whether or not its user code can be interrupted. Functions without a limit are not looked at.

A call of a single function has its client see to its time-out, which counts from the submission. Here there
is one timer for all tasks. It goes off when the first of those that are ready could be late; which of them
is, and which has only waited, is seen then. So a task that ends in time has nothing to put off.
"""

from __future__ import annotations

from collections.abc import Callable
from copy import copy
from typing import Any

from cloudburst_runtime.effects import SetTimer
from cloudburst_runtime.executor.runner import Runner
from cloudburst_runtime.executor.tasks import Interrupt, Outcome, Task
from cloudburst_runtime.ids import Millis, TaskId
from cloudburst_runtime.messages import Failure

Effects = list[Any]

TIMER = "limit"


class Limits:
    """Looks after the time limits of one executor's tasks.

    Parameters
    ----------
    tasks
        The executor's tasks.
    runner
        Runs them, and knows since when.
    ended
        Takes a task and its outcome.
    """

    def __init__(
        self,
        tasks: dict[TaskId, Task],
        runner: Runner,
        ended: Callable[[Task, Outcome, list[Task], Millis], Effects],
    ) -> None:
        self._tasks = tasks
        self._runner = runner
        self._ended = ended
        self._due: Millis | None = None
        self._lingers_after: int | None = None
        """How many tasks had ended when some last began to wait for the store."""

    def ready(self, task: Task, now: Millis) -> Effects:
        """A task is ready whose function has a limit, as a step of a DAG."""
        return [*self._look_by(now + _limit_ms(task)), *self._runner.add(task, now)]

    def _look_by(self, due: Millis) -> Effects:
        if self._due is not None and self._due <= due:
            return []
        self._due = due
        return [SetTimer(TIMER, due)]

    def on_lingers(self) -> Effects:
        """What runs was in time, however long it waits for the store."""
        self._lingers_after = self._runner.ran_count
        return []

    def on_timer(self, now: Millis) -> Effects:
        """End what is late, and look again when the next one could be."""
        self._due = None
        runner, effects = self._runner, []
        in_user_code = runner.suspended if self._lingers_after == runner.ran_count else runner.runs()
        for tasks, since in in_user_code:
            running = [task for task in tasks if is_limited(task) and not _is_over(task)]
            if late := [task for task in running if since + _limit_ms(task) <= now]:
                effects += self._end(late, since, now)
            else:
                effects += [each for task in running for each in self._look_by(since + _limit_ms(task))]
        for task in runner.queue:
            if is_limited(task):
                effects += self._look_by(now + _limit_ms(task))
        return effects

    def _end(self, late: list[Task], since: Millis, now: Millis) -> Effects:
        """Go on as if they had failed, though they run: with copies, for a race may have inputs left."""
        rests = [copy(task) for task in late]
        for task, rest in zip(late, rests, strict=True):
            task.cancelled = True
            self._tasks[task.id] = rest
        effects: Effects = []
        for rest in rests:
            outcome = Outcome(None, _failure(rest), since, now, *rest.printed)
            effects += self._ended(rest, outcome, rests, now)
        return [*effects, *map(Interrupt, late)]


def _is_over(task: Task) -> bool:
    """Whether nothing more is to come of a task that runs: it has given something, or nobody wants it."""
    return task.cancelled or task.given is not None


def is_limited(task: Task) -> bool:
    """Whether it is a step of a DAG, of a function with a time-out."""
    assert task.function is not None
    return task.function.timeout is not None and task.known is not None and not task.known.single


def _limit_ms(task: Task) -> Millis:
    assert task.function is not None
    assert task.function.timeout is not None
    return task.function.timeout * 1000


def _failure(task: Task) -> Failure:
    assert task.function is not None
    assert task.known is not None
    name, target, limit = task.function.name, task.known.plan.target, task.function.timeout
    return Failure(
        "CallTimeout", f"{name!r}, a step of {target!r}, took longer than its timeout of {limit:g} s"
    )
