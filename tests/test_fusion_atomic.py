"""A DAG that is one task at ``atomic``: what its functions wrote is published before its result leaves."""

from __future__ import annotations

from typing import Any

import pytest
from msgspec.structs import replace

from cloudburst_runtime.anna.transactions import record_key, record_of
from cloudburst_runtime.client.fusing import in_one
from cloudburst_runtime.effects import Timer
from cloudburst_runtime.executor import releases
from cloudburst_runtime.executor.tasks import Ran, Task
from cloudburst_runtime.lattices import LWW, Atomic
from cloudburst_runtime.lattices.atomic import packed
from cloudburst_runtime.messages import (
    TAKEN,
    Args,
    Call,
    Cancel,
    Entry,
    Failed,
    Failure,
    Get,
    GetReply,
    Header,
    Put,
    PutReply,
    Result,
    Session,
)
from cloudburst_runtime.values import decode, encode
from tests.executor_bench import Bench, messages, one
from tests.test_fusion import JOIN, walk

WRITTEN = LWW(1, "e1", encode("written"))


@pytest.fixture
def executor() -> Bench:
    return Bench()


@pytest.fixture
def task(executor: Bench) -> Task:
    """It runs, and its first function has put a key."""
    header = Header("c1", 1, 0, -JOIN, ["e1"], session=Session("atomic"))
    args = in_one({0: Args(encode(((1,), {}))), 1: Args(encode(((2,), {})))})
    executor.tell("c1", Call(header, 0, args))
    [running] = executor.core.running
    running.function = replace(running.function, uses_store=True)
    assert executor.core.operations.levels.buffer(running, "k", WRITTEN) is None
    return running


def commit(executor: Bench, task: Task, **how: Any) -> Put:
    """Run it to where it asks the store to take its record."""
    _, get = one(executor.take(Ran([task], [walk(task, **how)[0]])), Get)
    effects = executor.tell("node", GetReply(get.req, [Entry(0, None)], 0))
    _, put = one(effects, Put)
    assert (put.key, messages(effects, Result)) == (record_key("c1.1"), [])
    return put


@pytest.mark.parametrize("took_ms", [0.1, 100.0])
def test_it_stays_one_task_and_publishes_before_its_result_leaves(executor, task, took_ms):
    effects = executor.tell("node", PutReply(commit(executor, task, took_ms=took_ms).req, 0, 1))
    _, put = one(effects, Put)
    assert (put.key, put.lattice.value, messages(effects, Result)) == ("k", WRITTEN.value, [])
    _, result = one(executor.tell("node", PutReply(put.req, 0, 2)), Result)
    assert (decode(result.value), result.published, result.floor) == ([2, [0, 1], [1, 2]], None, {"node": 2})
    assert list(result.session.due) == ["k"]
    assert executor.core.tasks == {}


def test_nothing_is_published_if_a_later_function_fails(executor, task):
    effects = executor.take(Ran([task], [walk(task, fails=2)[0]]))
    assert one(effects, Result)[1].failure is not None
    assert messages(effects, Get) + messages(effects, Put) == []


def test_a_commit_that_is_refused_is_its_failure(executor, task):
    refusal = Failed(commit(executor, task).req, Failure("StorageFull", "no room"))
    _, result = one(executor.tell("node", refusal), Result)
    assert (result.value, result.failure.kind, len(result.steps)) == (None, "StorageFull", 3)


def test_it_gives_what_another_attempt_has_committed_before(executor, task):
    _, get = one(executor.tell("node", Failed(commit(executor, task).req, Failure(TAKEN, ""))), Get)
    part = Atomic(9, "e2", encode("theirs"), "c1.1", packed(("k",)))
    record = record_of({"k": part}, LWW(1, "e2", encode("their result")))
    _, put = one(executor.tell("node", GetReply(get.req, [Entry(0, record)], 1)), Put)
    assert put.lattice == part
    _, result = one(executor.tell("node", PutReply(put.req, 0, 2)), Result)
    assert (decode(result.value), result.published) == ("their result", 1)


def test_one_that_is_cancelled_after_its_commit_publishes_all_and_gives_nothing(executor, task):
    record = commit(executor, task)
    executor.tell("c1", Cancel("c1", 1, 0, 1))
    _, put = one(executor.tell("node", PutReply(record.req, 0, 1)), Put)
    assert (put.key, messages(executor.tell("node", PutReply(put.req, 0, 2)), Result)) == ("k", [])


@pytest.mark.parametrize("fails", [-1, 2])
def test_what_it_has_read_is_not_kept_after_its_end(executor, task, fails):
    snapshots = executor.core.operations.snapshots
    task.session.writes.clear()
    snapshots.keeping.keep(task.id[:3], ("read", ()), Entry(0, WRITTEN), False, True)
    one(executor.take(Ran([task], [walk(task, fails=fails)[0]])), Result)
    executor.take(Timer(releases.TIMER))
    assert not snapshots.kept
