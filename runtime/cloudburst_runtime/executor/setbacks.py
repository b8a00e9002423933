"""Functions that cannot be loaded, such as a class whose ``__init__`` raises: when not to try again.

Law: a call fails without a try of its own only if several have failed, and taken long together, that could
each have been its own: they began while it waited, and the last knew of all changes that it knows of. So
whoever mends the cause and then calls, has it tried again. Times are handed in.

Else a thousand calls of a model whose last file is missing would each read all the others first.
"""

from __future__ import annotations

from msgspec import Struct
from msgspec.structs import replace

from cloudburst_runtime.executor.tasks import Task
from cloudburst_runtime.ids import Millis
from cloudburst_runtime.messages import Failure
from cloudburst_runtime.vectors import Vector, covers

TRIES_MIN = 2
"""What fails once may be the network."""
SPENT_MS_MIN = 250.0
NOTE = "\n(so it failed for other calls while this one waited, and was not tried again)"


class NotTried(Exception):
    """In the place of one more try."""

    def __init__(self, failure: Failure) -> None:
        self.failure = failure


class Setback(Struct, frozen=True):
    """The tries of one function that have failed in a row.

    Attributes
    ----------
    since
        When the first of them began.
    failure, floor
        Those of the last one.
    """

    since: Millis
    tries: int
    spent_ms: Millis
    failure: Failure
    floor: Vector

    def check(self, tasks: list[Task]) -> None:
        """Raise `NotTried` if it stands for a try of these. Who is recorded is to have a try to replay."""
        if self.tries >= TRIES_MIN and self.spent_ms >= SPENT_MS_MIN and all(map(self._stands_for, tasks)):
            raise NotTried(replace(self.failure, traceback=self.failure.traceback + NOTE))

    def _stands_for(self, task: Task) -> bool:
        return task.ready_at < self.since and covers(self.floor, task.floor) and not task.header.record


def after(before: Setback | None, task: Task, failure: Failure, began: Millis, ended: Millis) -> Setback:
    """One more try has failed. That of a task which came after the first of them is a first one itself."""
    if before is None or task.ready_at >= before.since:
        return Setback(began, 1, ended - began, failure, task.floor)
    return Setback(before.since, before.tries + 1, before.spent_ms + ended - began, failure, task.floor)
