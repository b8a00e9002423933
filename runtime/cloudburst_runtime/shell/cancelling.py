"""User code that nobody wants any more is interrupted, by a signal to its thread.

Law: once, so that it can clean up; and never in the runtime's own code, nor amid an import (`respite`).
"""

from __future__ import annotations

import signal
from types import FrameType

from cloudburst_runtime.executor.sandbox import Sandbox
from cloudburst_runtime.executor.tasks import Task
from cloudburst_runtime.shell import interrupts
from cloudburst_runtime.shell.respite import Respite
from cloudburst_runtime.shell.stopwatch import Dial

INTERRUPT_SIGNAL = signal.SIGUSR1


class Cancelling:
    """That of one sandbox; the dial shows the supervisor how long a respite lasts."""

    def __init__(self, sandbox: Sandbox, dial: Dial) -> None:
        self._sandbox = sandbox
        self._respite = Respite(self._raise_once, dial.show_respite)
        self._is_signalled = False
        """Whether user code was to be interrupted, and has not been yet."""

    def install(self) -> None:
        """Take the signal; in the main thread."""
        signal.signal(INTERRUPT_SIGNAL, self._on_signal)
        interrupts.interrupting = int(INTERRUPT_SIGNAL)  # the clients that functions have put it off, too

    def interrupt(self, task: Task) -> None:
        """Not for a later one of a row: the one that runs may be cleaning up."""
        if self._sandbox.in_user_code and any(each is task for each in self._sandbox.tasks):
            self._respite.renew()
            self._is_signalled = True
            signal.pthread_kill(self._sandbox.thread, INTERRUPT_SIGNAL)

    def insist(self) -> None:
        """A signal wakes nobody who has let go of the interpreter, and is only about to sleep."""
        if self._is_due():
            signal.pthread_kill(self._sandbox.thread, INTERRUPT_SIGNAL)

    def _on_signal(self, number: int, frame: FrameType | None) -> None:
        if not (self._is_due() and self._respite.grant(frame)):
            self._raise_once()

    def _is_due(self) -> bool:
        sandbox = self._sandbox
        return self._is_signalled and sandbox.in_user_code and all(task.cancelled for task in sandbox.tasks)

    def _raise_once(self) -> None:
        is_first, self._is_signalled = self._is_signalled, False
        if is_first and self._sandbox.in_user_code:
            self._sandbox.raise_if_cancelled()
