"""How long functions may run: each for as long as its own time-out says.

Law: the time begins when its user code does; neither waiting nor loading counts. One that is late has failed
at once, whether or not it can be interrupted. Functions without a limit are not looked at. It is the same for
those of a DAG that runs as one task (`fusion`).

There is one timer, and a run that ends in time does not put it off: so of many short runs few take an event.
While C code keeps the interpreter no timer goes off here; the supervisor sees to that (`launch.watchdog`).
"""

from __future__ import annotations

from collections.abc import Callable
from copy import copy
from math import inf
from typing import Any

from cloudburst_runtime.effects import Record, SetTimer
from cloudburst_runtime.executor.fusion import Walk
from cloudburst_runtime.executor.tasks import Interrupt, Outcome, Task
from cloudburst_runtime.ids import Millis, TaskId
from cloudburst_runtime.messages import Failure, Overdue

Effects = list[Any]

TIMER = "limit"


class Timed(Record, frozen=True):
    """A task or a batch whose user code runs, since when, and until when it may.

    Of a whole DAG: its ``walk``, and the ``node`` that this is the time of.
    """

    tasks: list[Task]
    seconds: float
    since: Millis
    due: Millis
    walk: Walk | None
    node: int

    def overdue(self) -> Overdue:
        """What clients are told if it is late, and cannot say so: nothing of what a race may do without."""
        if self.walk is not None:
            return Overdue([tuple.__new__(TaskId, (*self.tasks[0].id[:3], self.node))], self.seconds)
        needed = [task.id for task in self.tasks if not (task.is_race or task.feeds_only_races)]
        return Overdue(needed, self.seconds)

    def failure(self, task: Task) -> Failure:
        """What one of its tasks fails with that is late."""
        known, node = (task.known, task.id.node) if self.walk is None else (self.walk.known, self.node)
        assert known is not None
        return known.plan.overran(node, self.seconds)

    def outcome(self, task: Task, now: Millis) -> Outcome:
        """All that has come of it then."""
        late = Outcome(None, self.failure(task), self.since, now, *task.printed)
        return late if self.walk is None else self.walk.cut_short(self.node, late)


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

    def begin(self, tasks: list[Task], seconds: float, now: Millis, walk: Walk | None = None) -> bool:
        """User code begins; return whether the timer is to go off now, so that it is set in time for this."""
        due = now + seconds * 1000
        self.timed.append(Timed(tasks, seconds, now, due, walk, -1 if walk is None else walk.whole.doing))
        return due < self._due

    def end(self, task: Task, now: Millis) -> Failure | None:
        """It has ended; what that task has given does not count if there is a failure."""
        run = self.timed.pop()
        return run.failure(task) if now >= run.due else None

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
            effects += self._ended(rest, run.outcome(rest, now), rests, now)
        return [*effects, *map(Interrupt, late)]
