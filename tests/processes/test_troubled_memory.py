"""Large values where shared memory is short or is taken away, and their writers end."""

from __future__ import annotations

import contextlib
import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import numpy as np
import pytest

import cloudburst_nb as cb
from cloudburst_nb.client import Client
from cloudburst_runtime.shell import arena_file
from cloudburst_runtime.shell.arena import reclaim
from tests.processes.test_arena import pytestmark as needs_arenas
from tests.processes.watching import directory_of, eventually, node_of, runtime, stopped

pytestmark = needs_arenas

LIMIT = 30.0

WRITER = """
import os, sys
import numpy as np
import cloudburst_nb as cb
cb.connect(sys.argv[1])
for number in range(4):
    cb.put("k", np.full(100_000, number))
cb.keys()
print(flush=True)
input()
cb.put("k", np.full(100_000, 99))
if sys.argv[2] == "killed":
    os.kill(os.getpid(), 9)
"""


def array(number: int) -> np.ndarray:
    return np.full(100_000, number)


@contextlib.contextmanager
def writing(client: Client, end: str) -> Iterator[Callable[[], object]]:
    """A `WRITER` that is entrusted with its key; what has it put once more, and waits for its end."""
    command = [sys.executable, "-c", WRITER, client.address, end]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as writer:
        assert writer.stdout is not None
        writer.stdout.readline()
        yield lambda: writer.communicate(b"\n", timeout=LIMIT)


@pytest.mark.parametrize("end", ["killed", "done"])
def test_a_put_outlives_its_writer_though_others_want_room_before_the_store_has_it(end: str) -> None:
    with runtime(executors_min=1, executors_max=1) as client:
        directory = directory_of(client)
        with writing(client, end) as go_on, stopped(node_of(directory).pid):
            go_on()
            for arena in arena_file.others(arena_file.directory_name(directory) + "/"):
                reclaim(arena)
        assert cb.get("k")[0] == 99


def test_no_put_is_dropped_after_shared_memory_was_emptied() -> None:
    """As systemd does when a user logs out."""
    with runtime(executors_min=1, executors_max=1, history_max=1) as client:
        cb.put("other", array(0))
        view = cb.get("other")
        cb.delete("other")
        for number in range(4):
            cb.put("k", array(number))
        cb.keys()
        arena_file.remove_directory(directory_of(client))
        for number in range(4):  # the store lets go of the file
            cb.put("k", number)
            cb.keys()
        for number in range(10, 14):
            cb.put("k", array(number))
            assert np.array_equal(cb.get("k"), array(number))
        assert not view.any()


def test_large_arguments_reach_a_new_executor_after_shared_memory_was_emptied() -> None:
    with runtime(executors_min=1, executors_max=1) as client:
        first = cb.function(lambda values: int(values[0]), name="first")
        cb.put("k", array(0))
        view = cb.get("k")
        assert first(array(1)).get(LIMIT) == 1
        arena_file.remove_directory(directory_of(client))
        assert cb.function(lambda: os._exit(1), name="end", retries=0)().exception(LIMIT)
        assert [first(array(number)).get(LIMIT) for number in range(2, 6)] == [2, 3, 4, 5]
        assert not view.any()


@pytest.mark.parametrize("room", [None, 24_150_000])
def test_a_put_is_pledged_until_the_store_has_it_wherever_it_lies(room: int | None) -> None:
    with runtime(executors_min=1, executors_max=1, history_max=1, arena_bytes_max=room) as client:
        directory = directory_of(client)
        cb.put("ballast", np.ones(3_000_000))
        for number in range(4):
            cb.put("k", np.full(30_000, number))
        cb.keys()
        with stopped(node_of(directory).pid):
            cb.put("k", np.full(30_000, 9))
            [arena] = pledging(directory)
        assert (arena_file.SPILLED in arena) == (room is not None)
        eventually(lambda: not pledging(directory))


def pledging(directory: str) -> list[str]:
    """The arenas in which something is pledged."""
    found = []
    for arena in arena_file.others(arena_file.directory_name(directory) + "/"):
        with arena_file.opened(arena) as fd:
            found += [arena] if arena_file.pledged(fd) else []
    return found


def test_a_store_closes_the_removed_file_of_a_writer_that_ended_with_a_pledge() -> None:
    with runtime(executors_min=1, executors_max=1) as client:
        directory = directory_of(client)
        node = node_of(directory)
        with writing(client, "killed") as go_on, stopped(node.pid):
            go_on()
            arena_file.remove_directory(directory)
        assert cb.get("k")[0] == 99
        cb.delete("k")
        name, fds = arena_file.directory_name(directory), Path(f"/proc/{node.pid}/fd")
        eventually(lambda: not [fd for fd in fds.iterdir() if f"{name}/c" in os.path.realpath(fd)])
