"""What a batching function is called with, and when a batch lets the steps go first that fill it.

Law: nobody is ever idle for a batch's sake: only the order of tasks that are ready changes. For how long is a
guess from the last runs: behind a step that turns out slow, a request waits as any task does. So no step goes
first that may use the library, or whose DAG was seen to use a client: it might wait for that very request.

A call that has begun goes before those that have not. So of ``prepare >> model`` on one executor each request
would be a batch of its own, however many calls wait.
"""

from __future__ import annotations

from collections.abc import Container
from itertools import islice

from cloudburst_runtime.executor.pace import QUICK_MS, Pace
from cloudburst_runtime.executor.queue import Queue
from cloudburst_runtime.executor.tasks import Task
from cloudburst_runtime.ids import Millis

FILLING_RUNS = 4
"""A batch is filled for so many times as long as the last one ran: then it takes a fifth of the time."""

QUEUED_MIN = 2
"""With fewer tasks behind a request there is too little to gain."""

AHEAD_BATCHES = 8
"""What belongs to a later step of a DAG is looked for among so many batches' worth of tasks: behind them
there may be thousands of calls that have not begun."""

LOOKED_PER_MS = 2_000
"""For each millisecond that the last batch took, its search included, so many tasks are looked at, and no
fewer than for one. That takes a quarter of the time: a longer search would cost more than a further batch."""


class Batches:
    """Of one executor's queue; a batch has up to ``size_max`` requests.

    ``asking``: the plans whose calls have used a client.
    """

    def __init__(self, queue: Queue, pace: Pace, asking: Container[int], size_max: int) -> None:
        self._asking = asking
        self._queue = queue
        self._took_ms = pace.took_ms
        self._size_max = size_max
        self._ahead = AHEAD_BATCHES * size_max

    def take(self, first: Task, now: Millis) -> list[Task]:
        """What to run, now that this batchable task has left the queue: its batch, or a step in its place."""
        queue = self._queue
        if (feeder := self._feeder(first, now)) is not None:
            queue.restore([first])
            queue.remove(feeder)
            return [feeder]
        return [first, *queue.take(self._size_max - 1, first.batches_with, self._reach(first))]

    def _reach(self, first: Task) -> int | None:
        """Among how many tasks the rest of its batch is looked for; among all, until one has run."""
        assert first.function is not None
        if first.inputs:
            return self._ahead
        took_ms = self._took_ms.get(first.function.name)
        return None if took_ms is None else int(LOOKED_PER_MS * max(1.0, took_ms))

    def _feeder(self, first: Task, now: Millis) -> Task | None:
        """The next step that leads to a further request, if the batch has room and time for it."""
        if not first.inputs or first.header.urgent or self._queue.count < QUEUED_MIN:
            return None
        if first.header.plan in self._asking:
            return None
        room = self._size_max - 1
        for task in islice(self._queue, self._ahead):
            room -= first.batches_with(task)
            if room <= 0:
                break
            if _feeds(task, first):
                until = first.ready_at + FILLING_RUNS * max(QUICK_MS, self._last_ms(first))
                return task if now + self._last_ms(task) < until and not _may_ask(task) else None
        return None

    def _last_ms(self, task: Task) -> Millis:
        assert task.function is not None
        return self._took_ms.get(task.function.name, 0.0)


def _may_ask(task: Task) -> bool:
    assert task.function is not None
    return task.function.may_ask != "nothing"


def _feeds(task: Task, first: Task) -> bool:
    """Whether a task is of a call that has yet to come to the step of ``first``, here.

    Only the first batching functions of a DAG are filled: later ones get what their batches give.
    """
    known, node = first.known, first.id.node
    assert known is not None
    depth = known.topology.depth
    return (
        task.known is known
        and task.session is None
        and task.header.place(node) == task.header.place(task.id.node)
        and depth[task.id.node] < depth[node] == known.batching_depth
    )
