"""An executor reads before it begins what may have been made elsewhere meanwhile."""

from __future__ import annotations

import socket
import threading
from collections import deque
from math import inf
from types import SimpleNamespace

import pytest

from cloudburst_runtime.client.relief import RECLAIM_MS
from cloudburst_runtime.executor.tasks import Outcome
from cloudburst_runtime.messages import Exited
from cloudburst_runtime.shell import executor
from cloudburst_runtime.shell.clock import now_ms
from cloudburst_runtime.shell.connection import Connection, frame
from cloudburst_runtime.shell.executor import SILENT_MS, ExecutorProcess
from cloudburst_runtime.shell.slate import Slate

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
@pytest.mark.parametrize("todo", [[[]], []], ids=["one is chosen", "all are unread"])
def test_what_came_while_user_code_ran_for_long_is_read_before_the_next_task(took_ms, reads, todo):
    process = ExecutorProcess.__new__(ExecutorProcess)
    process.todo, process.counter, process.loop = deque(todo), NOBODY_COUNTS, Reads()
    process._slate = Slate()
    now = now_ms()
    task = SimpleNamespace(function=None, cancelled=False)
    process._count([task], [Outcome(None, None, now - took_ms, now)])
    assert (process.loop.looks > 1) == reads


@pytest.mark.parametrize("was_asked", [True, False])
def test_it_reads_on_for_as_long_as_sockets_are_full_if_calls_may_have_been_taken(monkeypatch, was_asked):
    """The `Reclaim` was behind a megabyte of calls, and the first of these began twice."""
    monkeypatch.setattr(executor, "READ_ON_MS_MAX", inf)
    process, pieces = ExecutorProcess.__new__(ExecutorProcess), [True] * 20
    process.loop, process.hub = Reads(), SimpleNamespace(was_full=lambda since: bool(pieces))
    process.loop.wait = lambda done, deadline: pieces and pieces.pop()
    process._slate = Slate()
    if was_asked:
        process._slate.begun("c1", 0)
    process._look(now_ms(), now_ms() - 2 * SILENT_MS)
    assert (not pieces) == was_asked
    assert not process._slate.was_asked()


@pytest.mark.parametrize(("sizes", "is_full"), [([10, 10], False), ([10] * 270, True), ([70_000], True)])
def test_a_connection_notes_when_its_socket_may_have_been_full(sizes, is_full):
    here, there = socket.socketpair()
    with here, there:
        there.sendall(b"".join(frame(Exited("e1", "x" * size)) for size in sizes))
        connection = Connection(here, "c1")
        connection.receive()
        assert (connection.full_at > 0) == is_full
