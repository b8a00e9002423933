"""A function's time-out counts while it runs, and holds whatever it does."""

from __future__ import annotations

import contextlib
import os
import subprocess
import sys
import time

import pytest

import cloudburst_nb as cb
from cloudburst_nb.client import Client
from cloudburst_nb.errors import CallTimeout
from cloudburst_nb.records.errors import RecordError
from cloudburst_runtime.seconds import SECONDS_MAX
from cloudburst_runtime.shell.client import ClientShell
from tests.processes.watching import Script, directory_of, eventually, runtime

LIMIT = 60.0


@pytest.fixture
def client(alone):
    with runtime(executors_min=1, executors_max=1) as made:
        yield made


@pytest.fixture
def work(client):
    return work_of(client)


def work_of(client):
    @client.function(timeout=1)
    def work(how):
        if how == "sleeps":
            time.sleep(2 * LIMIT)
        if how == "stays in C":
            sum(range(10**15))
        while how == "ignores it":
            with contextlib.suppress(BaseException):
                time.sleep(LIMIT)
        return os.getpid()

    return work


@pytest.mark.parametrize(("how", "executors"), [("sleeps", 1), ("stays in C", 2), ("ignores it", 2)])
def test_of_a_map_only_the_call_fails_that_is_late(work, how, executors):
    first = cb.gather(work.map(range(200)), timeout=LIMIT)  # from now on they run in rows
    futures = work.map([*range(20), how, *range(200)])
    with pytest.raises(CallTimeout, match=r"^the call of 'work' took longer than its timeout of 1 s$"):
        futures.pop(20).get(LIMIT)
    assert len({*first, *cb.gather(futures, timeout=LIMIT)}) == executors


def test_a_step_that_stays_in_c_is_late_and_ended_though_there_are_other_clients(client, work):
    pipe = client.dag("pipe", work >> client.function(lambda x: x, name="same"))
    with Client(ClientShell(directory_of(client)), None) as other:
        assert len(other.status().clients) == 2
        pid = pipe(0).get(LIMIT)
        with pytest.raises(CallTimeout, match="'work', a step of 'pipe', took longer"):
            pipe("stays in C").get(LIMIT)
        eventually(lambda: pid not in [each.pid for each in client.status().executors])


def test_neither_loading_counts_nor_waiting_for_a_key(client, work):
    @client.function(timeout=1)
    class Slow:
        def __init__(self):
            time.sleep(1.2)

        def run(self, cloudburst):
            cloudburst.put("built", 1)
            return os.getpid()

    waits = work(cb.ref("built"))
    assert Slow().get(LIMIT) == waits.get(LIMIT)


def test_a_caller_outlives_the_late_call_that_it_runs_itself(client):
    @client.function(timeout=0.1)
    def inner():
        try:
            time.sleep(LIMIT)
        finally:
            time.sleep(2.5)

    outer = client.function(lambda: type(cb.get_function("inner")().exception()), name="outer", retries=0)
    assert outer().get(LIMIT) is CallTimeout


def test_what_was_late_is_not_replayed(work, tmp_path):
    with cb.record(tmp_path / "late.record"):
        cb.function(abs)(1).get(LIMIT)
        late = work("sleeps")
        assert isinstance(late.exception(LIMIT), CallTimeout)
    with pytest.raises(RecordError, match="ended by its timeout"):
        cb.replay(late)
    subprocess.run(
        [sys.executable, "-m", "cloudburst_nb.cli", "replay", tmp_path / "late.record"],
        check=True,
        timeout=LIMIT,
    )


def test_a_limit_may_be_of_any_length(client):
    naps = client.function(lambda: time.sleep(0.05), name="naps", timeout=SECONDS_MAX, retries=0)
    assert [naps().get(LIMIT) for _ in range(2)] == [None, None]


@pytest.mark.parametrize("kind", ["function", "dag"])
def test_of_many_calls_with_a_time_out_of_their_own_only_the_late_one_fails(client, kind):
    nap = client.function(lambda seconds: seconds and time.sleep(seconds), name="nap")
    client.dag("naps", client.function(lambda x: x, name="same") >> nap)
    name = "nap" if kind == "function" else "naps"

    def many():
        return [client.call(name, (0,), kind=kind, timeout=LIMIT + number) for number in range(300)]

    cb.gather(many(), timeout=LIMIT)
    before, late, after = many(), client.call(name, (2 * LIMIT,), kind=kind, timeout=0.5), many()
    with pytest.raises(CallTimeout, match=r"took longer than its timeout of 0\.5 s"):
        late.get(LIMIT)
    assert cb.gather([*before, *after], timeout=LIMIT) == [0] * 600


# ---------------------------------------------------------------- a DAG that is one task

LATE_STEP = r"^'work', a step of 'pipe', took longer than its timeout of 1 s$"


@pytest.fixture
def fusing(alone):
    """A client whose DAGs are one task from their first call on, however long they take."""
    with runtime(executors_min=1, executors_max=1, fuse_after=0, fuse_ms=1000 * LIMIT) as made:
        yield made


@pytest.mark.parametrize(("how", "executors"), [("sleeps", 1), ("stays in C", 2), ("ignores it", 2)])
def test_of_many_calls_of_such_a_dag_only_the_one_fails_whose_step_is_late(fusing, how, executors):
    same = fusing.function(lambda x: x, name="same", timeout=LIMIT)
    pipe = fusing.dag("pipe", same >> work_of(fusing) >> fusing.function(abs))
    warm = [pipe(number) for number in range(200)]
    first = cb.gather(warm, timeout=LIMIT)
    assert all(future._result.steps[0].laps is not None for future in warm)
    futures = [pipe(each) for each in (*range(20), how, *range(200))]
    with pytest.raises(CallTimeout, match=LATE_STEP):
        futures.pop(20).get(LIMIT)
    assert len({*first, *cb.gather(futures, timeout=LIMIT)}) == executors


def test_the_steps_before_the_late_one_are_done_and_have_printed(fusing):
    tell = fusing.function(lambda how: print("told") or how, name="tell")
    pipe = fusing.dag("pipe", tell >> work_of(fusing) >> fusing.function(abs))
    for _ in range(10):  # on a very busy machine the supervisor's word may come first, which has no steps
        future = pipe("sleeps")
        with pytest.raises(CallTimeout, match=LATE_STEP):
            future.get(LIMIT)
        if future._result.steps:
            break
    assert [*future.node_states.values()][:2] == ["done", "failed"]
    assert future.stdout == "told\n"


def test_a_step_has_its_whole_time_whatever_those_before_and_after_it_take(fusing):
    before, after = (
        fusing.function(lambda x: time.sleep(1.2) or x, name=name) for name in ("before", "after")
    )
    future = fusing.dag("pipe", before >> work_of(fusing) >> after)(0)
    assert future.get(LIMIT)
    assert future._result.steps[0].laps is not None


def test_a_wait_that_stood_still_past_its_end_finds_what_has_come_meanwhile(alone, tmp_path):
    """As after ^Z and ``fg``: the system's wait ends without another look."""
    text = f"""
        import os, signal, time
        import cloudburst_nb as cb

        @cb.function
        def held(gate):
            while not os.path.exists(gate):
                time.sleep(0.01)
            os.rmdir(gate)
            return "done"

        def stand_still(*_):
            os.mkdir(gate)
            while os.path.exists(gate):
                time.sleep(0.01)
            time.sleep(2)

        future = held(gate := {str(tmp_path / "gate")!r})
        signal.signal(signal.SIGALRM, stand_still)
        signal.setitimer(signal.ITIMER_REAL, 0.5)
        print(future.get(timeout=1))
        """
    with Script(text) as script:
        assert script.end() == "done\n", script.errors
