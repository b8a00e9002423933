"""What an executor's main thread does about the store between running tasks and saying that they have run.

Law: decides nothing. What may be left, and how long to wait, `executor.endings` says.
"""

from __future__ import annotations

from functools import partial

from cloudburst_runtime.executor.endings import Endings
from cloudburst_runtime.executor.session import Levels
from cloudburst_runtime.executor.tasks import Outcome, Task
from cloudburst_runtime.shell.clock import now_ms
from cloudburst_runtime.shell.leaving import Leaving
from cloudburst_runtime.shell.loop import Loop
from cloudburst_runtime.shell.usage import Usage


class StoreSide:
    """That of the executor of this process, whose parts it is given."""

    def __init__(self, endings: Endings, loop: Loop, leaving: Leaving, usage: Usage) -> None:
        self._endings = endings
        self._loop = loop
        self._leaving = leaving
        self._usage = usage

    def leave_output(self, task: Task, key: str, outcome: Outcome) -> None:
        """As a put at the function's end; what cannot be left the core puts, while other tasks run."""
        output = self._endings.output_to_leave(task, outcome, now_ms())
        if output is not None and self._leaving.write(key, output, partial(Levels.known, task, key)):
            self._endings.output_left(task)

    def wait_if_behind(self, tasks: list[Task], outcomes: list[Outcome]) -> None:
        """These have run, and may add to what a store is behind with."""
        if wait_ms := self._endings.wait_ms(tasks, outcomes):
            with self._usage.store_is_behind():  # or more executors would come, each to add as much
                self._loop.wait(lambda: all(map(self._endings.may_end, tasks)), now_ms() + wait_ms)
