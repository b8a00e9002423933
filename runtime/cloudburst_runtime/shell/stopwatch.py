"""The time of a function with a limit, kept where the supervisor sees it, too.

Law: while such user code runs, the *dial* shows until when it may, and the supervisor knows that there is
something to see. A run costs no message, and of many short ones few a system call.
"""

from __future__ import annotations

import mmap
import os
import signal
from collections.abc import Callable
from operator import attrgetter

import msgspec

from cloudburst_runtime.effects import Timer
from cloudburst_runtime.executor.fusion import Walk
from cloudburst_runtime.executor.limits import TIMER, Limits, Timed
from cloudburst_runtime.executor.tasks import Task
from cloudburst_runtime.ids import Millis
from cloudburst_runtime.messages import Failure, Overdue
from cloudburst_runtime.shell.clock import now_ms

WATCHED_MS = 1_000.0
"""For so long after it was woken the supervisor looks by itself."""

TASKS_MAX = 1_000
"""Of a larger batch, the others learn only that their executor was lost."""

_DUE, _WATCHED_UNTIL, _STACKED, _RACES, _RESPITE, _END = range(6)
_HEAD_BYTES = 8 * (_END + 1)
_BYTES = 256 * TASKS_MAX

_pack = msgspec.msgpack.Encoder().encode
_due = attrgetter("due")


class Dial:
    """Memory that the supervisor shares with an executor that it forks afterwards."""

    def __init__(self) -> None:
        self._memory = mmap.mmap(-1, _BYTES)
        self._head = memoryview(self._memory)[:_HEAD_BYTES].cast("d")
        self._supervisor = os.getpid()

    def show(self, run: Timed | None) -> None:
        """This is the first to be late; None: nothing runs that has a limit."""
        head = self._head
        head[_DUE] = head[_RESPITE] = 0.0
        if run is None:
            return
        word = run.overdue()
        head[_RACES] = len(run.tasks) - len(word.tasks)
        del word.tasks[TASKS_MAX:]
        data = _pack(word)
        head[_END] = end = _HEAD_BYTES + len(data)
        self._memory[_HEAD_BYTES:end] = data
        head[_DUE] = run.due
        if (now := now_ms()) >= head[_WATCHED_UNTIL]:
            head[_WATCHED_UNTIL] = now + WATCHED_MS
            os.kill(self._supervisor, signal.SIGCHLD)  # which only wakes it

    def stack(self, depth: int) -> None:
        """So many runs are suspended below what runs (`executor.inlining`)."""
        self._head[_STACKED] = depth

    def show_respite(self, until: Millis) -> None:
        """What runs may go on with its import until then, or has (`respite`)."""
        self._head[_RESPITE] = until

    def respite_until(self) -> Millis:
        """That time, or 0."""
        return self._head[_RESPITE]

    def is_needed(self) -> bool:
        """Whether a call that is not late would end with this executor: one on its stack, or with a race."""
        return bool(self._head[_STACKED] or self._head[_RACES])

    def read(self) -> tuple[Millis, Millis]:
        """Until when what runs may, or 0; and until when another run may begin unannounced."""
        return self._head[_DUE], self._head[_WATCHED_UNTIL]

    def overdue(self, due: Millis) -> Overdue | None:
        """What was due then; None if it runs no more, or has scribbled on this."""
        try:
            word = msgspec.msgpack.decode(self._memory[_HEAD_BYTES : int(self._head[_END])], type=Overdue)
        except (msgspec.DecodeError, ValueError, OverflowError):
            return None
        return word if self._head[_DUE] == due else None


class Stopwatch:
    """What the sandbox tells of such runs goes to the core's `Limits`, and on the dial."""

    def __init__(self, limits: Limits, dial: Dial, post: Callable[[Timer], None]) -> None:
        self._limits = limits
        self._dial = dial
        self._post = post

    def start(self, tasks: list[Task], seconds: float, now: Millis, walk: Walk | None = None) -> None:
        """As `Limits.begin`."""
        if self._limits.begin(tasks, seconds, now, walk):
            self._post(Timer(TIMER))
        self._show()

    def stop(self, task: Task, now: Millis) -> Failure | None:
        """As `Limits.end`."""
        failure = self._limits.end(task, now)
        self._show()
        return failure

    def _show(self) -> None:
        timed = self._limits.timed
        self._dial.show(min(timed, key=_due) if timed else None)
