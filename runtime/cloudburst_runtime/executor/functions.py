"""Which functions tasks run: a task that is a whole DAG runs all of its functions.

Law: this file looks at tasks and changes none. Functions are given in the order of their first tasks.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence

from cloudburst_runtime.executor.fusion import Fused
from cloudburst_runtime.executor.tasks import Task
from cloudburst_runtime.messages import FunctionSpec

Versions = Counter[tuple[str, int]]
"""By name and version of a function, how many tasks run it."""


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


def counted(tasks: list[Task]) -> Versions:
    """The functions of many tasks, most of which are alike."""
    kinds = [id(task.function) for task in tasks]
    one_of_each = dict(zip(kinds, tasks, strict=True))
    counts: Versions = Counter()
    for kind, count in Counter(kinds).items():
        counts.update(dict.fromkeys(versions_of(one_of_each[kind]), count))
    return counts


def by_name(versions: Versions) -> Counter[str]:
    """The same, whatever the versions.

    Examples
    --------
    >>> by_name(Counter({("f", 1): 2, ("g", 1): 1, ("f", 2): 3}))
    Counter({'f': 5, 'g': 1})
    """
    counts: Counter[str] = Counter()
    for (name, _), count in versions.items():
        counts[name] += count
    return counts


def function_names(tasks: Iterable[Task]) -> list[str]:
    """The functions that some tasks run, each once."""
    return list(dict.fromkeys(name for task in tasks for name, _ in versions_of(task)))
