"""Futures that are cancelled one after the other."""

from __future__ import annotations

import time

import pytest

import cloudburst_nb as cb
from cloudburst_runtime.client.streaks import Streak
from tests.processes.watching import PATIENCE, eventually

pytestmark = [pytest.mark.processes, pytest.mark.usefixtures("alone")]


def queued(count, directory):
    """So many calls at one executor, of which the first has begun; each leaves a file when it does."""
    core = cb.up(executors=(1, 1))._shell.core

    @cb.function
    def nap(number, seconds):
        (directory / str(number)).touch()
        time.sleep(seconds)

    futures = [nap(number, 600 if number < count - 1 else 0) for number in range(count)]
    assert eventually((directory / "0").exists)
    assert eventually(lambda: not core.dispatcher.waiting.count)
    return futures


def test_none_of_the_queued_calls_begins(monkeypatch, tmp_path):
    monkeypatch.setattr(Streak, "lull_ms", lambda self, open_calls, now: 2000 * PATIENCE)
    for future in queued(30, tmp_path):
        assert future.cancel()
        time.sleep(0.005)  # in which the next would begin
    assert cb.function(abs)(-1).get(PATIENCE) == 1
    assert [path.name for path in tmp_path.iterdir()] == ["0"]


def test_a_call_that_the_loop_spares_runs(tmp_path):
    *others, spared = queued(300, tmp_path)
    for future in others:
        future.cancel()
    assert spared.get(PATIENCE) is None
