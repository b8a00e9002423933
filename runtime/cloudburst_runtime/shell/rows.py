"""An executor's main thread while it runs a row (`executor.rows`) or a chunk (`executor.chunks`).

Law: decides nothing. Between the calls of a row nothing is read; between those of a chunk, as much as between
calls that run by themselves.
"""

from __future__ import annotations

from collections.abc import Iterator

from cloudburst_runtime import inplace
from cloudburst_runtime.executor.core import ExecutorCore
from cloudburst_runtime.executor.rows import Row
from cloudburst_runtime.executor.sandbox import Sandbox
from cloudburst_runtime.executor.tasks import Outcome, Task
from cloudburst_runtime.shell.board import Board
from cloudburst_runtime.shell.calling import Calling
from cloudburst_runtime.shell.clock import now_ms
from cloudburst_runtime.shell.loop import Loop
from cloudburst_runtime.shell.sentry import Sentry
from cloudburst_runtime.shell.slate import Slate
from cloudburst_runtime.shell.storing import StoreSide

LOOK_MS = 1.0
"""How often an executor that runs one queued task after the other looks for messages. It would leave that to
the background thread, and the two would take turns with the interpreter."""

SILENT_MS = 100.0
"""Who reads nothing for so long may be taken for silent."""

READS_MAX = 4
"""So many reads bring calls enough for a row and a thief."""


def read_on(loop: Loop) -> None:
    """Look for messages between two calls. One read brings a few calls with arguments of 30 KB: the others
    would wait in the socket and at their client, where they make no row and no thief finds them."""
    if loop.finds_nothing():
        return
    for _ in range(READS_MAX):
        loop.glance()
        if not loop.hub.half_read:
            return


class Rows:
    """Those of the executor of this process, whose parts it is given."""

    def __init__(
        self,
        core: ExecutorCore,
        sandbox: Sandbox,
        loop: Loop,
        slate: Slate,
        board: Board,
        sentry: Sentry,
        calling: Calling,
        store: StoreSide,
    ) -> None:
        self._core = core
        self._sandbox = sandbox
        self._loop = loop
        self._slate = slate
        self._board = board
        self._sentry = sentry
        self._calling = calling
        self._store = store
        self._row = Row(())
        self.is_chunk = False
        """What the last `Execute` has said; the next comes only when all its tasks have ended."""

    def run_row(self, tasks: list[Task]) -> list[Outcome]:
        """Run calls one after the other; an alarm may find that too slow, and take back what is left."""
        row = self._row = Row(tasks)
        run, done, outcomes = self._sandbox.run_one, row.done, []
        for task in self._reading_between(row, tasks[0]) if self.is_chunk else row:
            outcome = run(task, True)
            if inplace.answers != self._calling.heard:
                self._calling.hear(task)
            if (key := task.header.output_key) is not None:
                self._store.leave_output(task, key, outcome)
            outcomes.append(outcome)
            done((task, outcome))
        if self._board.own:
            self._board.wipe()
        self._store.wait_if_behind(tasks[: len(outcomes)], outcomes)  # meanwhile the alarm reports them
        ran = row.ran()
        if ran is not None:
            self._loop.post(ran)
        self._sentry.end()
        return outcomes

    def _reading_between(self, chunk: Row, first: Task) -> Iterator[Task]:
        """The sentry alone would not do: it has to wait for a processor."""
        if not self._core.runner.is_quick(first):
            self._sentry.begin()
        slate, now = self._slate, now_ms()
        for task in chunk:
            slate.enter(task.id.number, began := now)
            yield task
            slate.leave()
            if (now := now_ms()) > began + SILENT_MS:
                self._loop.fire_due()  # which takes the rest back: that may have been made elsewhere
            elif now > self._loop.read_at + LOOK_MS:
                read_on(self._loop)

    def take_back(self) -> None:
        """Carry out `TakeBack`, in whichever thread."""
        if self._sandbox.in_user_code:
            self._sentry.begin()
        taken = self._row.take_back()
        self._slate.strike(len(taken.left))
        self._loop.perform(self._core.handle(taken, now_ms()))
