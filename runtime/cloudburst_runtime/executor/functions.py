"""Which functions tasks run: a task that is a whole DAG runs all of its functions.

Law: this file looks at tasks and changes none. Functions are given in the order of their first tasks.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from operator import attrgetter

from cloudburst_runtime.executor.fusion import Fused
from cloudburst_runtime.executor.tasks import Task
from cloudburst_runtime.messages import FunctionSpec

kind_of = attrgetter("header.plan", "id.node")
"""Tasks that have this in common run the same functions."""


def name_of(task: Task) -> str:
    """That of its function; of a whole DAG, the DAG's."""
    assert task.function is not None, task
    return task.function.name


def name_of_first(tasks: list[Task]) -> str:
    """The same of what runs; empty if nothing does."""
    return next(map(name_of, tasks), "")


def functions_of(task: Task) -> Sequence[FunctionSpec]:
    """The functions that it runs."""
    function = task.function
    assert function is not None, task
    return function.members if isinstance(function, Fused) else [function]


def versions_of(task: Task) -> list[tuple[str, int]]:
    """Their names and versions."""
    return [(each.name, each.version) for each in functions_of(task)]


def may_begin_elsewhere(task: Task) -> bool:
    """Whether it only waits, and its call is tried again should this executor end."""
    is_known = task.known is not None and task.function is not None
    return task.state == "waiting" and is_known and not (task.header.one_chance or has_one_chance(task))


def has_one_chance(task: Task) -> bool:
    """Whether its result would be lost, or late, should the next one in its row crash or stay in C."""
    assert task.known is not None
    function = task.function
    assert function is not None
    is_timed = function.is_timed if isinstance(function, Fused) else function.timeout is not None
    return is_timed or not task.known.plan.retries


def one_of_each(tasks: list[Task]) -> list[Task]:
    """The last of those that are the same node of the same plan: of many tasks, most are alike."""
    return [*dict(zip(map(kind_of, tasks), tasks, strict=True)).values()]


def function_names(tasks: Iterable[Task]) -> list[str]:
    """The functions that some tasks run, each once."""
    return list(dict.fromkeys(each.name for task in tasks for each in functions_of(task)))


class Ahead:
    """The next tasks of a queue, gone through once for all that a report says: there are ten in a second.

    Attributes
    ----------
    tasks, kinds
        All of them, and `one_of_each`.
    counts
        By the name of a function, how many of them run it.
    """

    def __init__(self, tasks: Iterable[Task]) -> None:
        self.tasks = list(tasks)
        kinds = list(map(kind_of, self.tasks))
        self.kinds = [*dict(zip(kinds, self.tasks, strict=True)).values()]
        self.counts: Counter[str] = Counter()
        for task, count in zip(self.kinds, Counter(kinds).values(), strict=True):
            for name in function_names([task]):
                self.counts[name] += count
