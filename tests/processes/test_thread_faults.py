"""What the runtime's own code raises in a thread that nobody waits for."""

from __future__ import annotations

import gc
import os
import sys
import threading
import time
from pathlib import Path

import pytest

import cloudburst_nb as cb
from cloudburst_nb.errors import ExecutorLost
from cloudburst_runtime.shell.executor import ExecutorProcess
from cloudburst_runtime.shell.names import LOG_NAME
from tests.processes.watching import PATIENCE, directory_of

pytestmark = pytest.mark.usefixtures("alone")


@pytest.mark.parametrize(
    ("thread", "error", "said"),
    [
        ("cloudburst-executor", KeyError, "status 70"),
        ("cloudburst-executor", MemoryError, "ran out of the memory"),
        ("cloudburst-sentry", KeyError, "status 70"),
        ("cloudburst-alarm", KeyError, "status 70"),
    ],
)
def test_an_executor_ends_as_it_would_in_its_main_thread(thread, error, said):
    def spoil():
        gc.unfreeze()
        (process,) = [each for each in gc.get_objects() if type(each) is ExecutorProcess]
        loop = process.loop

        def faulty(inner):
            def outer(*arguments):
                if threading.current_thread().name == thread:
                    raise error("planted")
                return inner(*arguments)

            return outer

        loop.look, loop.perform = faulty(loop.look), faulty(loop.perform)
        for _ in range(int(PATIENCE / 0.01)):
            process._sentry.begin()
            process._sentry.resume()
            loop.hub.wake()
            time.sleep(0.01)

    with cb.up(executors=1) as client:
        with pytest.raises(ExecutorLost, match=said):
            cb.function(spoil, retries=0)().get(PATIENCE)
        if error is not MemoryError:
            assert "KeyError: 'planted'" in Path(directory_of(client), LOG_NAME).read_text()
        assert cb.function(lambda: 1, name="one")().get(PATIENCE) == 1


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
