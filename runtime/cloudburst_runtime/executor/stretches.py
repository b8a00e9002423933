"""Quick tasks of which so many wait that they take long together: a *stretch*.

Law: this file looks at a queue and changes nothing. A thief gets no more than half, so the two do not pass
the same tasks to and fro; and nothing that takes about as long to hand over as to run.

A map is dealt out evenly. But one core may be half as fast as another, or be shared with the notebook, or the
calls that one executor has may be the longer ones. No single call is slow then, and one would idle for long.
"""

from __future__ import annotations

from bisect import bisect
from collections.abc import Callable
from itertools import accumulate, islice, takewhile

from cloudburst_runtime.executor.outgoing import copied_bytes
from cloudburst_runtime.executor.pace import QUICK_MS
from cloudburst_runtime.executor.queue import Queue
from cloudburst_runtime.executor.tasks import Task
from cloudburst_runtime.ids import Millis

Expected = Callable[[Task], Millis]

SHARE_MS, SHARE_MAX = 100.0, 2_000
"""What a thief gets at once, or one task more; nothing runs here while that is packed."""

HEAVY_BYTES = 1 << 20
"""No stretch takes more than this through a socket, and no task that is stolen from behind a slow one: to
send it may take longer than to wait."""

CALL_MS, MESSAGE_MS = 0.02, 0.1
"""What it takes to hand a task over, and besides for each message: that is a convoy, or a single task."""


def may_move(task: Task) -> bool:
    """Not what makes a batch; nor a MULTIEXEC task that has tried here, for its mail comes here."""
    return not task.batching and task.step is None


def is_likely(waiting: int, each_ms: Millis, worth_ms: Millis) -> bool:
    """Whether a thief would save that much, should so many make a convoy; this takes no look at them.

    Examples
    --------
    >>> is_likely(1_000, 0.1, worth_ms=10.0), is_likely(10**6, 0.01, worth_ms=10.0)
    (True, False)
    """
    return waiting // 2 * (each_ms - CALL_MS) > worth_ms


def next_ms(queue: Queue, expected_ms: Expected) -> Millis:
    """How long the next task should take, if it is quick and may move; else 0."""
    task = next(iter(queue), None)
    each_ms = expected_ms(task) if task is not None and may_move(task) else 0.0
    return each_ms if each_ms < QUICK_MS else 0.0


def share(queue: Queue, expected_ms: Expected, worth_ms: Millis) -> list[Task]:
    """The next tasks, for a thief; none unless that saves so much."""
    if not is_likely(queue.count, each_ms := next_ms(queue, expected_ms), worth_ms):
        return []
    most = min(queue.count // 2, SHARE_MAX, int(SHARE_MS / each_ms))
    tasks = list(takewhile(may_move, islice(queue, most)))
    sums_ms = [0.0, *accumulate(map(expected_ms, tasks))]
    sums_bytes = list(accumulate(map(copied_bytes, tasks)))
    del tasks[min(bisect(sums_ms, SHARE_MS), bisect(sums_bytes, HEAVY_BYTES)) :]
    messages = {id(task.header if task.plain and not task.is_sequel else task) for task in tasks}
    saved_ms = sums_ms[len(tasks)] - len(tasks) * CALL_MS - len(messages) * MESSAGE_MS
    return tasks if saved_ms > worth_ms else []
