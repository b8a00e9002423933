"""What another executor would have to load for a function, if that may take long: its *needs*.

Law: a function is suspected until it has run here, if it names a library or is a class. A library that has
taken long stays a need: the next function finds it imported here, but not elsewhere.

A need is a library, by its topmost name, or the function itself with what it builds. `scheduler.rations`
brings a function that has any to few executors, until one has *cleared* it (`trials`).
"""

from __future__ import annotations

from collections.abc import Callable, Container, Iterable, Mapping

from cloudburst_runtime.config import Config
from cloudburst_runtime.executor.functions import functions_of
from cloudburst_runtime.executor.tasks import Task
from cloudburst_runtime.ids import Millis
from cloudburst_runtime.messages import FunctionSpec

IMPORT_MS_MIN = 100.0
"""A library that has computed so long to be imported is slow."""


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
        self.took_ms: Callable[[str], Millis | None] = lambda library: None
        """Set by the shell: how long one took to import; None if it was not."""
        self._slow, self._versions = slow, versions
        self._preloaded = {name.partition(".")[0] for name in config.preload}

    def of(self, function: FunctionSpec) -> list[str]:
        """Those of one function; most have none."""
        is_new = self._versions.get(function.name) != function.version
        is_slow = (function.name, function.version) in self._slow
        needs = [
            name
            for name in function.libraries
            if self._slow_ms(name) or (is_new and name not in self._preloaded)
        ]
        builds = (is_new or is_slow) if function.kind == "class" else is_slow and not needs
        return [*needs, f"{function.name}()"] if builds else needs

    def of_tasks(self, tasks: Iterable[Task]) -> dict[str, list[str]]:
        """The same by the names of those functions of theirs that have any."""
        kinds = {id(task.function): task for task in tasks}.values()
        return {each.name: needs for task in kinds for each in functions_of(task) if (needs := self.of(each))}

    def import_ms(self, task: Task) -> Millis:
        """How long a new executor would import for it, if that is known to be long."""
        return max(
            (self._slow_ms(name) for each in functions_of(task) for name in each.libraries), default=0.0
        )

    def were_quick(self, function: FunctionSpec) -> bool:
        """Of one that runs: whether all its libraries are there, and nothing has taken long."""
        return (function.name, function.version) not in self._slow and not any(
            self._slow_ms(name) or (self.took_ms(name) is None and name not in self._preloaded)
            for name in function.libraries
        )

    def _slow_ms(self, library: str) -> Millis:
        took_ms = self.took_ms(library) or 0.0
        return took_ms if took_ms >= IMPORT_MS_MIN else 0.0
