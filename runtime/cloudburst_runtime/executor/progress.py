"""Which reports of progress are worth a message of their own.

Law: the first few in each period are, for C code may follow and keep all else from being sent. The others are
only noted in their tasks, and the last of them goes with what a long call has printed.

A loop that reports each turn, as with tqdm, would else spend its time on messages.
"""

from __future__ import annotations

from cloudburst_runtime.executor.tasks import Task
from cloudburst_runtime.ids import Millis, TaskId

PERIOD_MS, SENT_MAX = 100.0, 16


class Progress:
    """That of one executor."""

    def __init__(self) -> None:
        self._task: TaskId | None = None
        self._until: Millis = 0.0
        self._count = 0

    def note(self, tasks: list[Task], progress: tuple[float, str], now: Millis) -> bool:
        """A task, or a batch, has come so far; return whether that is to be sent now."""
        for task in tasks:
            task.progress = progress
        if now >= self._until or tasks[0].id != self._task:
            self._task, self._until, self._count = tasks[0].id, now + PERIOD_MS, 0
        self._count += 1
        return self._count <= SENT_MAX
