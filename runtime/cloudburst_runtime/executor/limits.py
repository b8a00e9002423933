"""How long functions may run: each for as long as its own time-out says.

Law: the time begins when its user code does; neither waiting nor loading counts. One that is late has failed
at once, whether or not it can be interrupted. Functions without a limit are not looked at.

There is one timer, and a run that ends in time does not put it off: so of many short runs few take an event.
While C code keeps the interpreter no timer goes off here; the supervisor sees to that (`launch.watchdog`).
"""

from __future__ import annotations

from collections.abc import Callable
from copy import copy
from math import inf
from typing import Any

from cloudburst_runtime.effects import Record, SetTimer
from cloudburst_runtime.executor.tasks import Interrupt, Outcome, Task
from cloudburst_runtime.ids import Millis, TaskId
from cloudburst_runtime.messages import Failure, Overdue

Effects = list[Any]

TIMER = "limit"


class Timed(Record, frozen=True):
    """A task or a batch whose user code runs, since when, and until when it may."""

    tasks: list[Task]
    seconds: float
    since: Millis
    due: Millis

    def overdue(self) -> Overdue:
        """What clients are told if it is late, and cannot say so: nothing of what a race may do without."""
        needed = [task.id for task in self.tasks if not (task.is_race or task.feeds_only_races)]
        return Overdue(needed, self.seconds)


class Limits:
    """Looks after the time limits of one executor's tasks.

    Parameters
    ----------
    tasks
        The executor's tasks.
    ended
        Takes a task and its outcome.

    Attributes
    ----------
    timed
        What runs with a limit; several if some are suspended (`inlining`). Only `begin` and `end` change it,
        which the thread of user code calls between events or amid one.
    """

    def __init__(
        self, tasks: dict[TaskId, Task], ended: Callable[[Task, Outcome, list[Task], Millis], Effects]
    ) -> None:
        self.timed: list[Timed] = []
        self._tasks = tasks
        self._ended = ended
        self._due: Millis = inf

    def begin(self, tasks: list[Task], seconds: float, now: Millis) -> bool:
        """User code begins; return whether the timer is to go off now, so that it is set in time for this."""
        due = now + seconds * 1000
        self.timed.append(Timed(tasks, seconds, now, due))
        return due < self._due

    def end(self, task: Task, now: Millis) -> Failure | None:
        """It has ended; what that task has given does not count if there is a failure."""
        run = self.timed.pop()
        return _failure(task, run) if now >= run.due else None

    def on_timer(self, now: Millis) -> Effects:
        """End what is late, and look again when the next one could be."""
        self._due = inf  # first: what begins from now on asks for a look of its own
        runs = self.timed.copy()
        effects = [effect for run in runs if run.due <= now for effect in self._fail(run, now)]
        self._due = min((run.due for run in runs if run.due > now), default=inf)
        return effects if self._due == inf else [*effects, SetTimer(TIMER, self._due)]

    def _fail(self, run: Timed, now: Millis) -> Effects:
        """Go on as if they had failed, though they run: with copies, for a race may have inputs left."""
        late = [task for task in run.tasks if not task.cancelled]
        rests = [copy(task) for task in late]
        for task, rest in zip(late, rests, strict=True):
            task.cancelled, task.plain = True, False  # the end of a plain one expects it among the tasks
            self._tasks[task.id] = rest
        effects: Effects = []
        for rest in rests:
            outcome = Outcome(None, _failure(rest, run), run.since, now, *rest.printed)
            effects += self._ended(rest, outcome, rests, now)
        return [*effects, *map(Interrupt, late)]


def _failure(task: Task, run: Timed) -> Failure:
    assert task.known is not None
    return task.known.plan.overran(task.id.node, run.seconds)
