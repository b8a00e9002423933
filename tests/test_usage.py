"""Whether a process computes is seen also when it does so in threads, or in processes that it has started."""

from __future__ import annotations

import os
import subprocess
import sys
import threading
import time

import pytest

from cloudburst_runtime.shell import usage as usage_module
from cloudburst_runtime.shell.clock import now_ms
from cloudburst_runtime.shell.usage import Polls, Usage, started_ms, surplus_ms

COMPUTE = "import time\nwhile time.process_time() < 0.3: pass\nprint(flush=True)\ninput()"


def compute(seconds: float) -> None:
    """Use so much of a processor, however long that takes."""
    end = time.thread_time() + seconds
    while time.thread_time() < end:
        pass


def in_a_thread() -> None:
    thread = threading.Thread(target=compute, args=(0.2,))
    thread.start()
    thread.join()


@pytest.mark.parametrize("work", [lambda: compute(0.2), in_a_thread], ids=["itself", "thread"])
def test_who_computes_uses_a_processor(work):
    usage = Usage()
    began = time.monotonic()
    work()
    took = time.monotonic() - began
    assert usage.share() * took > 0.15


@pytest.mark.skipif(sys.platform != "linux", reason="elsewhere it is known when the process has ended")
def test_what_a_process_does_that_was_started_and_goes_on_counts():
    usage = Usage()
    began = time.monotonic()
    with subprocess.Popen(
        [sys.executable, "-c", COMPUTE], stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as process:
        process.stdout.readline()
        took = time.monotonic() - began
        assert usage.share() * took > 0.25
        process.communicate(b"\n")


def test_who_sleeps_has_computed_less_than_slept():
    before = surplus_ms()
    compute(0.02)
    time.sleep(0.2)
    assert surplus_ms() < before


def test_to_wait_for_a_processor_is_neither_to_compute_nor_to_sleep(monkeypatch):
    monkeypatch.setattr(usage_module, "_read", lambda path: ["0", "70000000", "0"])
    monkeypatch.setattr(usage_module, "now_ms", lambda: 100.0)
    monkeypatch.setattr(time, "thread_time", lambda: 0.02)
    assert surplus_ms() == pytest.approx(20 - 10)


def test_what_was_before_does_not_count(monkeypatch):
    now = used = 0.0
    monkeypatch.setattr(usage_module, "now_ms", lambda: now)
    monkeypatch.setattr(usage_module, "_used_ms", lambda: used)
    monkeypatch.setattr(usage_module, "_threads", lambda process: [("main", used)])
    usage = Usage()
    now = used = 500.0
    usage.begin()
    now += 500.0
    assert usage.share() == 0


def test_who_asks_a_store_again_and_again_does_not_wait_for_nothing():
    usage = Usage()
    end = time.monotonic() + 0.3
    while time.monotonic() < end:
        began = now_ms()
        time.sleep(0.0002)
        usage.asked_store(began)
    assert usage.share() > 0.5


def test_a_store_without_a_disk_computes_however_late_it_answers(monkeypatch):
    now = 0.0
    monkeypatch.setattr(usage_module, "now_ms", lambda: now)
    usage = Usage(in_memory=True)
    began = usage.asks_store()
    now += 1e7
    assert usage.share() > 0.5
    now += 1e7
    usage.asked_store(began)
    assert usage.share() > 0.5
    now += 1e7
    assert usage.share() < 0.5


def test_a_disk_is_waited_for(monkeypatch):
    now = 0.0
    monkeypatch.setattr(usage_module, "now_ms", lambda: now)
    usage = Usage()
    began = now
    now += 1e7
    usage.asked_store(began)
    assert usage.share() < 0.5


def test_a_disk_that_is_behind_is_not_helped_by_more_executors(monkeypatch):
    """A burst of calls with large outputs had 32 of them, and 16 MiB on their way from each."""
    now = 0.0
    monkeypatch.setattr(usage_module, "now_ms", lambda: now)
    usage = Usage()
    with usage.store_is_behind():
        now += 1e7
        assert usage.share() > 0.5
        now += 1e7
    assert usage.share() > 0.5
    usage.asks_store()
    now += 1e7
    assert usage.share() < 0.5


def test_polls_count_for_the_processor_s_time_unless_something_was_told(monkeypatch):
    seconds = iter([1.0, 1.1, 1.2])
    monkeypatch.setattr(time, "process_time", lambda: next(seconds))
    polls = Polls()
    polls.rate(0, 0)
    assert (polls.rate(5_000, 0), polls.rate(10_000, 1)) == (pytest.approx(50.0), 0.0)


def test_so_do_those_by_clients_with_how_many_keys_they_were_of(monkeypatch):
    seconds = iter([0.1, 0.2, 0.3])
    monkeypatch.setattr(time, "process_time", lambda: next(seconds))
    polls = Polls()
    for _ in range(1_000):
        polls.by_client("read", ["a", "b"])
    assert (polls.keys(), polls.rate(0, 0)) == (2, pytest.approx(20.0))
    assert (polls.keys(), polls.rate(0, 0)) == (0, 0.0)
    polls.by_client("read", ["a"])
    polls.by_client("write", "a")
    assert polls.rate(0, 0) == 0.0


def test_the_total_goes_on_over_measurements():
    usage = Usage()
    compute(0.1)
    usage.begin()
    compute(0.1)
    began = usage._at
    assert usage.total_ms() > 150
    assert usage._at == began, "it has not begun anew for that"
    assert usage.share() > 0
    assert usage.total_ms() > 150


def test_polls_are_few_beside_what_processes_compute_that_were_started(monkeypatch):
    seconds = iter([1.0, 1.002, 1.004])
    monkeypatch.setattr(time, "process_time", lambda: next(seconds))
    polls = Polls()
    polls.rate(0, 0, started_ms=500.0)
    assert polls.rate(100, 0, started_ms=598.0) == pytest.approx(1.0)
    assert polls.rate(200, 0, started_ms=598.0) == pytest.approx(50.0)


@pytest.mark.skipif(sys.platform != "linux", reason="elsewhere it is known when the process has ended")
def test_what_those_have_used_is_known_while_they_run_and_afterwards():
    before = started_ms()
    with subprocess.Popen(
        [sys.executable, "-c", COMPUTE], stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as process:
        process.stdout.readline()
        assert started_ms() - before > 250
        process.communicate(b"\n")
    assert started_ms() - before > 250


def test_a_key_that_is_held_counts_for_less_than_other_polls(monkeypatch):
    monkeypatch.setattr(time, "process_time", lambda: 0.1)
    assert Polls().rate(0, 0, held=2_000) == pytest.approx(5.0)


@pytest.mark.skipif(sys.platform != "linux", reason="elsewhere nobody asks")
def test_the_question_for_children_leaves_their_ends_to_whoever_has_started_them():
    with subprocess.Popen(["sh", "-c", "exit 7"]) as process:
        os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOWAIT)
        assert usage_module._has_children()
    assert process.returncode == 7
