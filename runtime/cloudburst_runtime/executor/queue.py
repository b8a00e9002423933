"""The tasks of an executor that are ready, in the order in which they run.

Law: what a call has begun, or what has waited at another executor, goes before calls that have not begun,
and of these sequels go first (`client.sequels`), with the sources of DAGs that have waited elsewhere; else in
order of readiness. No operation costs more the more tasks there are.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator
from itertools import chain, filterfalse, islice
from operator import attrgetter

from cloudburst_runtime.executor.tasks import Task
from cloudburst_runtime.ids import Millis

_is_cancelled = attrgetter("cancelled")


class Queue:
    """A queue that tasks can leave from anywhere, once they are cancelled.

    Those stay where they are until they would be next, or are the greater part.

    Attributes
    ----------
    count
        Its length, for those who ask with each task: ``len`` is a call more.
    """

    __slots__ = ("_begun", "_cancelled", "_fresh", "_preferred", "count")

    def __init__(self) -> None:
        self._begun: deque[Task] = deque()
        self._preferred: deque[Task] = deque()
        self._fresh: deque[Task] = deque()
        self._cancelled = self.count = 0

    def __len__(self) -> int:
        return self.count

    def __iter__(self) -> Iterator[Task]:
        return filterfalse(_is_cancelled, chain(self._begun, self._preferred, self._fresh))

    @property
    def has_preferred(self) -> bool:
        return bool(self._preferred)

    @property
    def waiting_since(self) -> Millis:
        """When the one became ready that would be next, if sequels passed nobody."""
        lanes = (self._begun,) if self._begun else (self._preferred, self._fresh)
        return min(tasks[0].ready_at for tasks in lanes if tasks)

    def append(self, task: Task) -> None:
        """A task is ready; one with inputs is of a call that has begun, one with hops was next elsewhere."""
        if task.hops and task.opens:  # what the one before it gives is to be used up first
            self._preferred.append(task)
        elif task.inputs or task.unused or task.hops:
            self._begun.append(task)
        else:
            (self._preferred if task.is_sequel else self._fresh).append(task)
        self.count += 1

    def extend(self, tasks: list[Task]) -> None:
        """These are ready, begin a call each, and are no sequels."""
        self._fresh += tasks
        self.count += len(tasks)

    def restore(self, tasks: list[Task]) -> None:
        """These were next, and have not run; they begin a call each."""
        self._fresh.extendleft(reversed(tasks))
        self.count += len(tasks)

    def popleft(self) -> Task:
        """Take the one that is next."""
        task = (self._begun or self._preferred or self._fresh).popleft()
        self.count -= 1
        if self._cancelled:
            self._pass_cancelled()
        return task

    def drop(self, count: int) -> None:
        """Take out so many that are next."""
        if self._cancelled or self._begun or self._preferred:
            for _ in range(count):
                self.popleft()
            return
        for _ in range(count):
            self._fresh.popleft()
        self.count -= count

    def take(self, most: int, fits: Callable[[Task], bool], among: int | None = None) -> list[Task]:
        """Take the first of those that fit, up to so many; it looks at the first ``among`` alone."""
        taken = list(islice(filter(fits, islice(self, among)), most))
        self.count -= len(taken)
        found = set(map(id, taken))
        for tasks in (self._begun, self._preferred, self._fresh):
            passed = []
            while found and tasks:
                task = tasks.popleft()
                if id(task) in found:
                    found.remove(id(task))
                else:
                    passed.append(task)
            tasks.extendleft(reversed(passed))
        if self._cancelled:
            self._pass_cancelled()
        return taken

    def leave(self, count: int) -> None:
        """So many tasks of the queue have just been cancelled: all that were since the last time."""
        self._cancelled += count
        self.count -= count
        if self._cancelled > self.count:
            self._begun = deque(filterfalse(_is_cancelled, self._begun))
            self._preferred = deque(filterfalse(_is_cancelled, self._preferred))
            self._fresh = deque(filterfalse(_is_cancelled, self._fresh))
            self._cancelled = 0
        else:
            self._pass_cancelled()

    def _pass_cancelled(self) -> None:
        """Let the first one be one that is to run."""
        for tasks in (self._begun, self._preferred, self._fresh):
            while tasks and tasks[0].cancelled:
                tasks.popleft()
                self._cancelled -= 1
