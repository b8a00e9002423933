"""How much private memory the values of references take for tasks that wait for their turn.

Law: beyond a bound, a task *lets go* of what it has read, and its sandbox reads that again in its turn.
It keeps its place, and nothing waits for room here. What its function gets may be newer, as if the call had
come later; so what was deleted meanwhile is missed.
"""

from __future__ import annotations

from collections import deque

from cloudburst_runtime.config import Config
from cloudburst_runtime.executor.tasks import LET_GO, Resolved, Task
from cloudburst_runtime.ids import TaskId
from cloudburst_runtime.lattices import AnyLattice
from cloudburst_runtime.lattices.wrap import private_bytes

LIMITED_SHARE = 1 / 8
"""Of a memory limit: the cache has a quarter, and values take more as objects than as they travel."""
COUNTED_BYTES_MIN = 1_024
"""The task itself takes more than smaller values."""


class Holdings:
    """Those of one executor, which has these ``tasks``."""

    def __init__(self, config: Config, tasks: dict[TaskId, Task]) -> None:
        self._bytes_max = config.within_memory_limit(config.held_bytes_max, LIMITED_SHARE)
        self._counted_min = min(COUNTED_BYTES_MIN, self._bytes_max)  # as in the simulator, with small values
        self._tasks = tasks
        self._held: deque[tuple[TaskId, int]] = deque()
        self._nbytes = 0

    def has_room(self, nbytes: float) -> bool:
        """For so many more. Tasks mostly leave the queue in their order: so only the first is looked at."""
        held, tasks = self._held, self._tasks
        while held and ((task := tasks.get(held[0][0])) is None or task.state != "queued"):
            self._nbytes -= held.popleft()[1]
        return self._nbytes + nbytes <= self._bytes_max

    def note_ready(self, task: Task) -> None:
        """It has read its references, and is about to be queued."""
        assert task.resolved is not None
        nbytes = sum(map(private_bytes, self._new_in(task.resolved)))
        if nbytes < self._counted_min:
            return
        if self.has_room(nbytes) or not self._held or not _may_let_go(task):
            self._held.append((task.id, nbytes))
            self._nbytes += nbytes
        else:
            task.resolved = LET_GO

    def _new_in(self, resolved: Resolved) -> list[AnyLattice]:
        """Not those of the last that was counted: all calls of a map may get one model."""
        last = self._tasks.get(self._held[-1][0]) if self._held else None
        known = () if last is None or last.resolved is None else {*map(id, last.resolved.values())}
        return [each for each in resolved.values() if id(each) not in known]


def _may_let_go(task: Task) -> bool:
    """Not if it runs as one of a batch, is to get the same at each try, or has to tell what it has got."""
    return not (task.batching or task.is_race or task.header.record)
