"""An executor reads before it begins what may have been made elsewhere meanwhile."""

from __future__ import annotations

import threading
from collections import deque
from types import SimpleNamespace

import pytest

from cloudburst_runtime.client.relief import RECLAIM_MS
from cloudburst_runtime.executor.tasks import Outcome
from cloudburst_runtime.shell.clock import now_ms
from cloudburst_runtime.shell.executor import SILENT_MS, ExecutorProcess

NOBODY_COUNTS = SimpleNamespace(settle=lambda now: None, due=None)


class Reads:
    """A loop whose other thread has read just now, but only what had come before user code began."""

    def __init__(self) -> None:
        self.read_at = now_ms()
        self.looks = 0
        self.lock = threading.Lock()

    def glance(self) -> None:
        self.looks += 1
        self.read_at = now_ms()

    def wait(self, done, deadline) -> bool:
        return done()


def test_calls_are_taken_only_from_an_executor_that_will_read_first() -> None:
    assert RECLAIM_MS >= SILENT_MS


@pytest.mark.parametrize(("took_ms", "reads"), [(0.0, False), (2 * SILENT_MS, True)])
def test_what_came_while_user_code_ran_for_long_is_read_before_the_next_task(took_ms, reads):
    process = ExecutorProcess.__new__(ExecutorProcess)
    process.todo, process.counter, process.loop = deque([[]]), NOBODY_COUNTS, Reads()
    now = now_ms()
    task = SimpleNamespace(function=None, cancelled=False)
    process._count([task], [Outcome(None, None, now - took_ms, now)])
    assert (process.loop.looks > 1) == reads
