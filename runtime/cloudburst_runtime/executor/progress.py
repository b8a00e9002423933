"""Which reports of progress are worth a message of their own.

Law: the first few in each period are, for C code may follow and keep all else from being sent. The others are
only noted in their tasks, and the last of them goes with what a long call has printed.

A loop that reports each turn, as with tqdm, would else spend its time on messages.
"""

from __future__ import annotations

from cloudburst_runtime.executor.tasks import Task
from cloudburst_runtime.ids import Millis, TaskId

PERIOD_MS, SENT_MAX = 100.0, 16


class Throttle:
    """That of one executor. Reports with a new text count apart: after a loop one says what comes next."""

    def __init__(self) -> None:
        self._task: TaskId | None = None
        self._until: Millis = 0.0
        self._counts = [0, 0]

    def withholds(self, tasks: list[Task], progress: tuple[float, str], now: Millis) -> bool:
        """Whether a report of a task, or a batch, is not to be sent; then it is noted in them."""
        if now >= self._until or tasks[0].id != self._task:
            self._task, self._until, self._counts = tasks[0].id, now + PERIOD_MS, [0, 0]
        is_new = progress[1] != tasks[0].progress[1]
        self._counts[is_new] += 1
        if self._counts[is_new] <= SENT_MAX:
            return False
        for task in tasks:
            task.progress = progress
        return True
