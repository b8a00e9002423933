"""Which functions took an executor long to load, and whether to ask for help with what waits for them.

Law: what is done here before another executor would have loaded it, waits; but not for ever. Once tasks have
waited for as long as that takes, without such a long rest in between, help is asked for (`client.warmth`).
"""

from __future__ import annotations

from cloudburst_runtime.executor.bounded import BoundedDict
from cloudburst_runtime.executor.functions import name_of, versions_of
from cloudburst_runtime.executor.pace import FUNCTIONS_MAX, QUICK_MS
from cloudburst_runtime.executor.tasks import Task
from cloudburst_runtime.ids import Millis

LOOKS_ASKING = 3
"""For so many looks help is asked for then: a new executor needs some of them to come."""


class Loading:
    """That of one executor.

    Parameters
    ----------
    period_ms
        How often it is looked at whether tasks wait.

    Attributes
    ----------
    load_ms
        By name and version, how long those took for which that is long.
    """

    def __init__(self, period_ms: Millis) -> None:
        self.load_ms: dict[tuple[str, int], Millis] = BoundedDict(FUNCTIONS_MAX)
        self._run_ms: dict[str, Millis] = BoundedDict(FUNCTIONS_MAX)
        self._period_ms = period_ms
        self._waited_ms = 0.0
        self._looked_at: Millis = 0.0

    def loaded(self, task: Task, load_ms: Millis) -> None:
        """A function that takes long to load has been loaded."""
        self.load_ms.update(dict.fromkeys(versions_of(task), load_ms))

    def ran(self, task: Task, run_ms: Millis) -> None:
        """User code has run for so long; that need not be told before anything is `loaded`."""
        self._run_ms[name_of(task)] = run_ms

    def is_quick(self, task: Task) -> bool:
        """Whether none of its functions has taken long to load."""
        return not self.load_ms or self.load_ms.keys().isdisjoint(versions_of(task))

    def until_helped(self, tasks: list[Task]) -> Millis:
        """How long another executor would have to load before it is of help with any of these."""
        kinds = {(task.header.plan, task.id.node): task for task in tasks} if self.load_ms else {}
        return min(map(self._until_helped, kinds.values()), default=0.0)

    def _until_helped(self, task: Task) -> Millis:
        """It is no help to take over a quick step of a DAG, or one that is shorter than a model's in it."""
        functions = versions_of(task)
        if task.known is not None:
            own_ms, others = self._run_ms.get(name_of(task), 0.0), task.known.plan.functions()
            functions += [each for each in others if own_ms <= max(QUICK_MS, self._run_ms.get(each[0], 0.0))]
        return max(self.load_ms.get(each, 0.0) for each in functions)

    def lets_wait(self, tasks: list[Task], done_ms: Millis, now: Millis) -> bool:
        """Whether to keep quiet about a queue that begins with these tasks, and is done in so long.

        The time since it was last asked counts as waited, up to a period.
        """
        load_ms = self.until_helped(tasks)
        if not load_ms or done_ms >= load_ms:
            return False
        since_ms, self._looked_at = now - self._looked_at, now
        self._waited_ms = min(since_ms, self._period_ms) + (self._waited_ms if since_ms < load_ms else 0.0)
        if self._waited_ms >= load_ms + LOOKS_ASKING * self._period_ms:
            self._waited_ms = 0.0
        return self._waited_ms < load_ms
