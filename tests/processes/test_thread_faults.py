"""What the runtime's own code raises in a thread that nobody waits for."""

from __future__ import annotations

import gc
import os
import sys
import threading
import time
from pathlib import Path
from unittest import mock

import pytest

import cloudburst_nb as cb
from cloudburst_runtime.shell.executor import ExecutorProcess
from cloudburst_runtime.shell.names import LOG_NAME
from tests.processes.watching import PATIENCE, directory_of

pytestmark = pytest.mark.usefixtures("alone")


@pytest.mark.parametrize("thread", ["cloudburst-executor", "cloudburst-sentry", "cloudburst-alarm"])
def test_an_executor_logs_it_and_the_thread_goes_on(thread):
    def spoil():
        gc.unfreeze()
        (process,) = [each for each in gc.get_objects() if type(each) is ExecutorProcess]
        loop, turns = process.loop, []

        def faulty(inner):
            def outer():
                if (current := threading.current_thread()).name == thread:
                    turns.append(current)
                    if len(turns) == 1:
                        raise KeyError("planted")
                return inner()

            return outer

        loop.look, loop.on_away = faulty(loop.look), faulty(loop.on_away)
        while len(turns) < 2:
            process._sentry.begin()
            process._sentry.resume()
            loop.hub.wake()
            time.sleep(0.01)

    with cb.up(executors=1) as client:
        cb.function(spoil, retries=0)().get(PATIENCE)
        assert "KeyError: 'planted'" in Path(directory_of(client), LOG_NAME).read_text()


def test_a_function_that_mocks_open_gets_help_and_its_mock_no_calls_of_ours(tmp_path):
    def meet(place, name):
        with mock.patch("builtins.open", mock.mock_open(read_data="a,b")) as opened:
            os.mkdir(place / name)
            while len(os.listdir(place)) < 2:
                time.sleep(0.01)
        return opened.call_count

    with cb.up(executors=(1, 2)):
        futures = cb.function(meet, retries=0).map([tmp_path] * 2, "ab")
        assert [future.get(PATIENCE) for future in futures] == [0, 0]


def test_a_client_says_so_and_goes_on_reading(monkeypatch, tmp_path):
    told, done, gate = [], threading.Event(), str(tmp_path / "gate")
    monkeypatch.setattr(sys, "excepthook", lambda kind, *rest: told.append(kind))

    def held():
        while not os.path.exists(gate):
            time.sleep(0.01)

    with cb.up(executors=1) as client:
        future, hub = cb.function(held)(), client._shell.hub

        def once(ready):
            del hub.collect
            Path(gate).touch()
            raise MemoryError

        future.add_done_callback(lambda future: done.set())
        hub.collect = once
        hub.wake()
        assert done.wait(PATIENCE)
    assert told == [MemoryError]
