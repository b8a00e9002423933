"""Somebody tidies ``/tmp`` while a runtime is up: nothing hangs, errors say why, keys can be saved."""

import os
import shutil
import time
from pathlib import Path

import pytest

import cloudburst_nb as cb
from cloudburst_nb.errors import ExecutorLost, RuntimeUnavailable
from cloudburst_runtime.launch import local
from tests.processes.watching import PATIENCE, directory_of, eventually

pytestmark = pytest.mark.usefixtures("alone")

REMOVED = r"has been removed.*cb\.down"


def empty(directory, which=lambda path: True):
    for path in filter(which, Path(directory).iterdir()):
        path.unlink()


@pytest.fixture(params=[shutil.rmtree, empty])
def remove(request):
    return request.param


def test_a_first_call_is_not_said_to_have_run(remove):
    client = cb.up(executors=(1, 1))
    cb.put("k", 1)
    eventually(lambda: client.status().executors)
    remove(directory_of(client))
    with pytest.raises(RuntimeUnavailable, match=REMOVED):
        cb.function(os.getpid)().get(PATIENCE)
    assert cb.get("k") == 1


def test_a_function_that_makes_calls_is_not_told_to_start_a_runtime(remove):
    client = cb.up(executors=(1, 1))
    assert cb.function(lambda: 1, name="one")().get(PATIENCE) == 1
    remove(directory_of(client))
    with pytest.raises(RuntimeUnavailable, match=REMOVED):
        cb.function(lambda: cb.get_function("one")().get(), name="outer")().get(PATIENCE)


def test_a_message_for_another_executor_is_not_dropped(remove):
    """A trigger was, too, and its DAG never ended."""
    client = cb.up(executors=(2, 2))
    eventually(lambda: len(client.status().executors) == 2)

    @cb.function(retries=0)
    def tell(cloudburst, peers):
        for peer in peers:
            cloudburst.send(peer, "hello")

    tell([]).get(PATIENCE)
    remove(directory_of(client))
    with pytest.raises((ExecutorLost, RuntimeUnavailable), match=REMOVED):
        tell(["e1/call", "e2/call"]).get(PATIENCE)


def test_the_next_start_spares_a_runtime_that_has_only_its_sockets():
    directory = directory_of(cb.up(executors=1))
    assert cb.function(os.getpid)().get(PATIENCE)
    empty(directory, Path.is_file)
    os.utime(directory, (time.time() - 3600,) * 2)
    local.sweep(local.base_directory())
    assert os.path.exists(os.path.join(directory, "node"))
