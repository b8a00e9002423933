"""An executor reads before it begins what may have been made elsewhere meanwhile."""

from __future__ import annotations

import socket
import threading
from collections import deque
from contextlib import closing
from types import SimpleNamespace

import pytest

from cloudburst_runtime.client.relief import RECLAIM_MS
from cloudburst_runtime.executor.arrears import Arrears
from cloudburst_runtime.executor.tasks import Outcome
from cloudburst_runtime.launch.zygote import Supervisor
from cloudburst_runtime.messages import Args, Call, Header, Hello, Peek
from cloudburst_runtime.shell.catching_up import CatchingUp
from cloudburst_runtime.shell.clock import now_ms
from cloudburst_runtime.shell.connection import LARGE_BYTES, READ_BYTES, Connection, frame
from cloudburst_runtime.shell.executor import ExecutorProcess
from cloudburst_runtime.shell.rows import READS_MAX, SILENT_MS
from cloudburst_runtime.shell.slate import Slate
from cloudburst_runtime.shell.transport import Hub
from cloudburst_runtime.values import Value

NOBODY_COUNTS = SimpleNamespace(settle=lambda now: None, due=None)


class Reads:
    """A loop whose other thread has read just now, but only what had come before user code began."""

    def __init__(self) -> None:
        self.read_at = now_ms()
        self.looks = 0
        self.lock = threading.Lock()
        self.hub = SimpleNamespace(half_read=b"")

    def finds_nothing(self) -> bool:
        return False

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
    process.hub, process._catching_up = process.loop.hub, CatchingUp(process.loop, Slate(), Arrears(tuple))
    now = now_ms()
    task = SimpleNamespace(function=None, cancelled=False)
    process._count([task], [Outcome(None, None, now - took_ms, now)])
    assert (process.loop.looks > 1) == reads


@pytest.mark.parametrize(
    ("calls", "read"), [(1, 1), (4, 4), (12, 12), (99, (READ_BYTES + READS_MAX * LARGE_BYTES) // 30_100)]
)
def test_calls_with_large_arguments_are_read_on_though_none_is_chosen(calls, read):
    """Each read brought two, and only when these had run: no thief found any."""
    mine, theirs = socket.socketpair()
    with mine, theirs, closing(Hub("", Hello("e1", "executor", 0))) as hub:
        hub.adopt(mine, "c1")
        client, found = Connection(theirs, "e1"), []
        theirs.setblocking(False)
        for number in range(calls):
            client.send(frame(Call(Header("c1", number, 0, 1, ["e1"]), 0, Args(Value(bytes(30_000))))))
        process = ExecutorProcess.__new__(ExecutorProcess)
        process.todo, process.counter, process.loop, process.hub = deque(), NOBODY_COUNTS, Reads(), hub
        process.loop.hub = hub
        process.loop.glance = lambda: client.flush() and found.extend(hub.collect(hub.wait(0.0)))
        process._catching_up = CatchingUp(process.loop, Slate(), Arrears(tuple))
        process.loop.glance()
        process._count([], [])
        assert read <= len(found) <= read + 2


class Backlog(Reads):
    """One that has to be waited for twenty times until a `Reclaim` is read."""

    def __init__(self, arrears: Arrears) -> None:
        super().__init__()
        self.arrears, self.pieces = arrears, 20

    def wait(self, done, deadline) -> bool:
        while not done():
            self.pieces -= 1
            if not self.pieces:
                self.arrears.note("c1", 7)
        return True


@pytest.mark.parametrize(("serial", "unread"), [(7, 0), (0, 20)])
def test_it_reads_on_up_to_the_reclaim_that_a_client_has_told_the_supervisor_of(monkeypatch, serial, unread):
    """That was behind a megabyte of calls, and the first of these began twice."""
    monkeypatch.setattr("cloudburst_runtime.executor.arrears.PATIENCE_MS", 1e9)
    supervisor, slate, arrears = Supervisor.__new__(Supervisor), Slate(), Arrears(lambda: ["c1"])
    supervisor.slates, arrears.announced = {"e1": slate}, slate.announced
    supervisor._peek(Peek("e1", "c1", 0.0, 1, serial))
    loop = Backlog(arrears)
    CatchingUp(loop, slate, arrears).look(now_ms(), now_ms() - 2 * SILENT_MS)
    assert loop.pieces == unread


def told_of_a_reclaim(monkeypatch) -> ExecutorProcess:
    """One that does not know that it was silent: it was stopped, or C code ran while a function loaded."""
    monkeypatch.setattr("cloudburst_runtime.executor.arrears.PATIENCE_MS", 1e9)
    process, arrears = ExecutorProcess.__new__(ExecutorProcess), Arrears(lambda: ["c1"])
    process.core, process.loop = SimpleNamespace(arrears=arrears), Backlog(arrears)
    process.todo, process.counter, process._slate = deque(), NOBODY_COUNTS, Slate()
    process.hub, arrears.announced = SimpleNamespace(backlogs=()), process._slate.announced
    process._catching_up = CatchingUp(process.loop, process._slate, arrears)
    process._slate.announce("c1", 7)
    return process


@pytest.mark.parametrize("count", [1, 2], ids=["a task", "a row"])
def test_it_does_so_before_any_run_and_once(monkeypatch, count):
    """Dozens of calls began twice. Meanwhile the run stays where it may be given back."""
    process, tasks, seen = told_of_a_reclaim(monkeypatch), [SimpleNamespace()] * count, []
    process.todo.append(tasks)
    process.core.arrears.announced = lambda: seen.append(list(process.todo)) or {"c1": 7}
    assert process._take_next() is tasks
    assert (process.loop.pieces, seen[-1], process._slate.news[0]) == (0, [tasks], 0)
