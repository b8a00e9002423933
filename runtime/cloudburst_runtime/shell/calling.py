"""An executor's side of the clients that its functions have, to call others and to use the store.

Law: decides nothing. Those clients know no executor: they ask by the hooks in `inplace`, which are set here.
Their side of a wait is `shell.inlining`.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable
from functools import partial

from cloudburst_runtime import inplace
from cloudburst_runtime.effects import Told
from cloudburst_runtime.executor import suspension
from cloudburst_runtime.executor.core import ExecutorCore
from cloudburst_runtime.executor.functions import name_of_first
from cloudburst_runtime.executor.sandbox import Sandbox
from cloudburst_runtime.executor.tasks import Nest, Suspend, Task, TooDeep, UsedClient
from cloudburst_runtime.ids import TaskId
from cloudburst_runtime.shell.board import Board
from cloudburst_runtime.shell.loop import Loop
from cloudburst_runtime.shell.slate import Slate


class Calling:
    """That of the executor of this process.

    Parameters
    ----------
    core, sandbox, loop, slate, board
        The executor's.
    catch_up
        Reads up to each `Reclaim` that the slate names.
    run_inline
        Runs tasks on top of what runs.

    Attributes
    ----------
    heard
        What `inplace.answers` was when the core was last told what the clients have seen.
    nested
        The core's answer to `Suspend`, until it is taken.
    """

    def __init__(
        self,
        core: ExecutorCore,
        sandbox: Sandbox,
        loop: Loop,
        slate: Slate,
        board: Board,
        catch_up: Callable[[], None],
        run_inline: Callable[[list[Task]], None],
    ) -> None:
        self._core = core
        self._sandbox = sandbox
        self._loop = loop
        self._slate = slate
        self._board = board
        self._catch_up = catch_up
        self._run_inline = run_inline
        self.heard = 0
        self.nested: list[Nest | TooDeep] = []
        inplace.seen, inplace.level, inplace.is_calling = self._seen, sandbox.level, board.names
        inplace.call = lambda: [task.id for task in sandbox.tasks[:1]]
        inplace.calls, inplace.waits = self._note_calls, self._note_waiting
        inplace.can_suspend, inplace.inline = partial(suspension.is_possible, sandbox), self._inline

    def hear(self, task: Task) -> None:
        """What runs has seen all that the clients have: what it has put by them, and what its calls have."""
        answers = inplace.answers
        self._loop.post(UsedClient(task))
        for client in list(inplace.clients):
            self._loop.post(Told(client.core.floor, client.core.clock.last))
        self.heard = answers

    def has_calls(self) -> bool:
        """Whether some are unfinished; those of suspended runs do not count."""
        runner = self._core.runner
        if runner.suspended:
            return any(client.core.has_calls_since(runner.since) for client in list(inplace.clients))
        return any(client.has_calls for client in list(inplace.clients))

    def called(self) -> tuple[str, ...]:
        """The names of the functions that what runs has called."""
        running = name_of_first(self._core.running)
        return tuple(
            sorted({name for client in list(inplace.clients) for name in client.core.called(running)})
        )

    def abandon_suspended(self) -> None:
        """Such a run is interrupted when what is on top of it has ended: so its calls are given up first."""
        sinks = [sink for client in list(inplace.clients) for sink in client.unfinished().values()]
        since = self._core.runner.unwanted_since()  # only now: another function may have begun meanwhile
        for sink in sinks:
            sink.abandon(since)

    def _seen(self) -> Told:
        tasks = self._sandbox.tasks
        return Told(self._core.operations.levels.floor(tasks[0]) if tasks else {}, self._core.clock.last)

    def _note_calls(self) -> str:
        """Write on the board that what runs makes calls, and return its name.

        Not for a thread or a process that a function has left behind: nobody would wipe that.
        """
        if not self._board.own and self._sandbox.tasks and not self._sandbox.forked:
            self._board.write(self._core.name)
        return name_of_first(self._sandbox.tasks)

    def _note_waiting(self, does: bool) -> None:
        """Of the outermost function alone, in its own thread."""
        sandbox = self._sandbox
        if threading.get_ident() == sandbox.thread and not (self._core.runner.suspended or sandbox.forked):
            self._board.note_waiting(does)

    def _inline(self, wanted: Iterable[TaskId]) -> bool:
        sandbox = self._sandbox
        sandbox.in_user_code = False
        try:
            if self._slate.news[0]:
                self._catch_up()
            self._loop.glance()
            self._loop.post(Suspend(wanted))
            if has_run := bool(self.nested):
                self._run_on_top(self.nested.pop())
        finally:
            sandbox.in_user_code = True
        if not sandbox.tasks[0].interrupted:  # else it cleans up
            sandbox.raise_if_cancelled()
        return has_run

    def _run_on_top(self, answer: Nest | TooDeep) -> None:
        if isinstance(answer, TooDeep):
            raise RecursionError(
                f"calls that wait for calls are nested {answer.depth} deep in one executor, at "
                f"{name_of_first(self._sandbox.tasks)!r}: end the recursion sooner, or make a loop of it"
            )
        if self._sandbox.tasks[0].cancelled:  # perhaps only just, when there was nobody to interrupt
            self.abandon_suspended()
        self._note_stack()
        self._run_inline(answer.tasks)
        self._note_stack()
        self.heard = -1  # so far, only those tasks have been told

    def _note_stack(self) -> None:
        self._slate.write([task.id for task in self._core.runner.on_stack()])
        self._slate.mark(bool(self._loop.hub.backlogs))
