"""Callers are told that a long call still runs, with its progress and its output.

Law: only when that has changed; and by the main thread at most once in `REPORT_MS`. Each occasion for it is a
heartbeat on the `board`.
"""

from __future__ import annotations

from typing import Any

from cloudburst_runtime.executor.core import ExecutorCore
from cloudburst_runtime.executor.printed import Streams
from cloudburst_runtime.executor.tasks import StillRunning
from cloudburst_runtime.ids import Millis
from cloudburst_runtime.shell.board import Heartbeat
from cloudburst_runtime.shell.clock import now_ms
from cloudburst_runtime.shell.loop import REPORT_MS, Loop

LIVE_CHARACTERS_MAX = 10_000
"""How much of a long call's output is shown while it runs; all that is kept comes with the result."""


class Reporting:
    """That of one executor."""

    def __init__(self, core: ExecutorCore, loop: Loop, streams: Streams, heartbeat: Heartbeat) -> None:
        self._heartbeat = heartbeat
        self._core = core
        self._loop = loop
        self._streams = streams
        self._shown: tuple[Any, ...] = ()
        self._reported_at = 0.0

    def report_if_due(self) -> Millis | None:
        """Report in the main thread, which a function that often asks for something leaves no time to
        the background thread to do; returns when to come again, None if all is told."""
        now = now_ms()
        if now < self._reported_at + REPORT_MS:
            return self._reported_at + REPORT_MS
        self._reported_at = now
        with self._loop.lock:
            self._loop.perform(self.effects())
        return None

    def effects(self) -> list[Any]:
        """Those of a report, for who holds the loop's lock."""
        running, streams = self._core.running, self._streams
        if running:  # else the word is cleared, or about to be
            self._heartbeat.due[0] = now_ms() + REPORT_MS
        if not running or (len(running) > 1 and not running[0].batching):  # a row: soon it is known which
            return []
        printed = [stream.last(LIVE_CHARACTERS_MAX) for stream in (streams.stdout, streams.stderr)]
        before, self._shown = self._shown, (running[0].id, running[0].progress, printed)
        return [] if before == self._shown else self._core.handle(StillRunning(*printed), now_ms())
