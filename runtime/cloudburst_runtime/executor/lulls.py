"""A moment in which an executor begins nothing, for its next call is likely to be cancelled.

Law: only behind a run that was cancelled in a streak (`client.streaks`), for a task of the same client, and
no longer than that cancel has said.
"""

from __future__ import annotations

from cloudburst_runtime.executor.runner import Runner
from cloudburst_runtime.executor.tasks import Task
from cloudburst_runtime.ids import Millis, PeerName
from cloudburst_runtime.messages import Cancel


class Lull:
    """That of one executor.

    Attributes
    ----------
    until
        When it ends; 0 if there is none.
    """

    def __init__(self, runner: Runner) -> None:
        self._runner = runner
        self._client: PeerName = ""
        self.until: Millis = 0.0

    def note(self, cancel: Cancel, now: Millis) -> None:
        """What a cancel names has been dropped. Calls that come after all are gone do not wait."""
        running = self._runner.running
        if running and not running[0].cancelled:
            return
        if not self._runner.queue.count:
            self.until = 0.0
        elif cancel.lull_ms:
            self._client, self.until = cancel.client, now + cancel.lull_ms

    def take(self, task: Task) -> Millis:
        """Until when the next task is to wait, unless it is cancelled before; the lull is over with that."""
        if task.cancelled:  # the lull is for the one behind it
            return 0.0
        until, self.until = self.until, 0.0
        return until if task.id.client == self._client else 0.0

    def waited(self, now: Millis) -> None:
        """The task begins now: its function is not to count as slow for the lull."""
        self._runner.since = now
