"""What another executor would have to load for a function, if that may take long: its *needs*.

Law: a function is suspected until it has run here, if it names a library or is a class. A library that has
taken long stays a need: the next function finds it imported here, but not elsewhere.

A need is a library, or the function itself with what it builds. `scheduler.rations` brings it to few
executors, until calls that have it are seen to sleep.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Container, Iterable, Mapping

from cloudburst_runtime.config import Config
from cloudburst_runtime.executor.functions import functions_of
from cloudburst_runtime.executor.tasks import Task
from cloudburst_runtime.ids import Millis
from cloudburst_runtime.messages import FunctionSpec

MARGIN = 0.1
"""For so much more of the time than the process has computed, calls have to have run to count as asleep."""


class Needs:
    """What one executor knows of them.

    Parameters
    ----------
    slow
        The functions, by name and version, that took long to load.
    versions
        Which of each function has run last.
    """

    def __init__(self, config: Config, slow: Container[tuple[str, int]], versions: Mapping[str, int]) -> None:
        self._slow, self._versions = slow, versions
        self._preloaded = {name.partition(".")[0] for name in config.preload}
        self._slow_libraries: set[str] = set()
        self._since: Millis = 0.0
        self._ran_ms: dict[str, Millis] = defaultdict(float)
        """For how long calls with each need have run since then, while others waited."""

    def note_slow(self, functions: Iterable[FunctionSpec]) -> None:
        """These took long to load."""
        self._slow_libraries.update(name for function in functions for name in function.libraries)

    def of(self, function: FunctionSpec) -> list[str]:
        """Those of one function; most have none."""
        is_new = self._versions.get(function.name) != function.version
        is_slow = (function.name, function.version) in self._slow
        libraries = [name for name in function.libraries if name not in self._preloaded]
        needs = [name for name in libraries if is_new or name in self._slow_libraries]
        builds = (is_new or is_slow) if function.kind == "class" else is_slow and not needs
        return [*needs, f"{function.name}()"] if builds else needs

    def of_tasks(self, tasks: Iterable[Task]) -> dict[str, list[str]]:
        """The same by the names of those functions of theirs that have any."""
        kinds = {id(task.function): task for task in tasks}.values()
        return {each.name: needs for task in kinds for each in functions_of(task) if (needs := self.of(each))}

    def begin_measure(self, now: Millis) -> None:
        """What the process computes is counted from now."""
        self._since = now
        self._ran_ms.clear()

    def ran(self, task: Task, began: Millis, now: Millis) -> None:
        """It has run, or still does."""
        for need in dict.fromkeys(need for each in functions_of(task) for need in self.of(each)):
            self._ran_ms[need] += now - max(began, self._since)

    def asleep(self, share: float, loaded_ago_ms: Millis, now: Millis) -> list[str]:
        """Those whose calls cannot have computed all the time, as the process has for this share of it only.

        A wait amid loading does not count: the first import of the day waits for the disk.
        """
        span_ms = now - self._since
        least_ms = (share + MARGIN) * span_ms + max(0.0, span_ms - loaded_ago_ms)
        return [need for need, ran_ms in self._ran_ms.items() if ran_ms > least_ms]
