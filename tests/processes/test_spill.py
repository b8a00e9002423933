"""Large values that find no room in shared memory: they lie on disk, once, until nobody holds them."""

import errno
import os
import shutil
import signal
import time
from pathlib import Path

import numpy as np
import pytest

import cloudburst_nb as cb
from cloudburst_runtime.shell import arena_file, spill
from cloudburst_runtime.shell.copying import Copy
from cloudburst_runtime.shell.repeats import CROWD_MIN
from tests.processes.test_arena import WRITER
from tests.processes.test_arena import pytestmark as needs_arenas
from tests.processes.test_repeats import copies
from tests.processes.watching import PATIENCE, Script, directory_of, eventually, runtime

pytestmark = needs_arenas

MB = 1 << 20
ROOM = 48 * MB
"""In shared memory; a third of that on disk."""
COUNT = 3 * MB // 8
EXECUTORS = "e*"


@pytest.fixture
def full():
    """A runtime whose store has taken all of its shared memory."""
    with runtime(executors_min=1, executors_max=1, arena_bytes_max=ROOM) as client:
        for number in range(ROOM // MB - 1):  # the arena's table takes some, too
            client.put(f"ballast/{number}", np.full(MB, number, np.uint8))
        yield client


def total(gate, array):
    while not os.path.exists(gate):
        time.sleep(0.005)
    array += 1
    return float(array.sum())


def on_disk(client, name=""):
    """Bytes that a client has spilled, or the processes with such names."""
    files = Path(directory_of(client)).glob((name or client.name) + arena_file.SPILLED + "*")
    return sum(file.stat().st_blocks * 512 for file in files)


def test_what_many_calls_get_is_there_once_and_goes_with_them(full, gate):
    function, array = full.function(total), np.zeros(COUNT)
    futures = [function(gate, array) for _ in range(40)]
    assert copies(full) == 1
    assert array.nbytes <= on_disk(full) < 2 * array.nbytes
    gate.touch()
    assert full.gather(futures, timeout=PATIENCE) == [COUNT] * 40
    eventually(lambda: on_disk(full) < MB, PATIENCE, "the disk has its room back")


def test_so_is_a_result_that_many_calls_get(full, gate):
    function, made = full.function(total), full.function(np.zeros, name="zeros")(COUNT)
    made.get(PATIENCE)
    futures = [function(gate, made) for _ in range(40)]
    assert copies(full) <= CROWD_MIN + 1
    gate.touch()
    assert full.gather(futures, timeout=PATIENCE) == [COUNT] * 40


def test_what_steps_give_each_other_and_their_client_goes_with_the_future(full):
    zeros, plus = full.function(np.zeros, name="zeros"), full.function(lambda array: array + 1, name="plus")
    future = plus(zeros(COUNT))
    first = future.get(PATIENCE)
    assert on_disk(full, EXECUTORS) >= first.nbytes
    first += 1
    assert [set(plus(zeros(COUNT)).get(PATIENCE)) for _ in range(8)] == [{1}] * 8
    assert set(first) == {2}
    del future, first
    eventually(lambda: on_disk(full, EXECUTORS) < MB, PATIENCE, "the disk has its room back")


def test_what_is_put_is_read_in_place_and_stays_as_it_was_until_it_is_deleted(full):
    array = np.ones(COUNT)
    full.put("k", array)
    array[:] = 0
    assert on_disk(full) >= array.nbytes
    kept = full.get("k")
    assert np.shares_memory(kept, full.get("k"))
    for number in range(2, 12):
        full.put("k", np.full(COUNT, float(number)))
        assert full.function(np.sum, name="sum")(cb.ref("k")).get(PATIENCE) == number * COUNT
    assert set(kept) == {1}
    del kept
    full.delete("k")
    eventually(lambda: on_disk(full) < MB, PATIENCE, "the disk has its room back")


def test_what_an_executor_has_put_outlives_it_and_its_file_goes_with_the_key(full):
    def put(cloudburst):
        cloudburst.put("k", np.ones(COUNT))
        return os.getpid()

    pid = full.function(put)().get(PATIENCE)
    [file] = Path(directory_of(full)).glob(EXECUTORS + arena_file.SPILLED)
    os.kill(pid, signal.SIGKILL)
    assert full.function(np.sum, name="sum", retries=3)(cb.ref("k")).get(PATIENCE) == COUNT
    full.delete("k")
    eventually(lambda: not file.exists(), PATIENCE, "the file is removed")


def test_each_call_gets_its_own_array_also_beyond_what_the_disk_may_have(full, gate):
    function, array, futures = full.function(total), np.zeros(COUNT), []
    for number in range(12):
        array[1] = number
        futures.append(function(gate, array))
    assert array.nbytes < on_disk(full) <= ROOM * spill.FILL_MAX
    gate.touch()
    assert full.gather(futures, timeout=PATIENCE) == [COUNT + number for number in range(12)]


@pytest.mark.parametrize("where", [(Copy, "into_file"), (os, "pwrite")], ids=["a value", "the file"])
def test_a_disk_that_is_full_costs_no_call_and_is_used_once_it_has_room(full, gate, where):
    tries = []

    def refuse(*_):
        tries.append(None)
        raise OSError(errno.ENOSPC, "no room")

    function = full.function(total)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(*where, refuse)
        first = function(gate, np.ones(COUNT))
    second = function(gate, np.zeros(COUNT))
    assert tries
    assert on_disk(full) >= 8 * COUNT
    gate.touch()
    assert full.gather([first, second], timeout=PATIENCE) == [2 * COUNT, COUNT]


def test_what_a_killed_client_has_spilled_is_removed(full, gate):
    text = f"""
    wait = client.function(lambda array: time.sleep(600), name="wait")
    kept = wait(np.ones({COUNT}))
    print(client.name, flush=True)
    time.sleep(600)
    """
    with Script(WRITER.format(address=full.address) + text) as other:
        name = other.line()
        assert on_disk(full, name) >= 8 * COUNT
        other.end(signal.SIGKILL)
    eventually(lambda: not [*Path(directory_of(full)).glob(f"{name}+*")], PATIENCE, "the file is removed")


@pytest.mark.parametrize("is_short", [False, True])
def test_they_go_to_disk_first_once_shared_memory_has_more_than_is_left(tmp_path, monkeypatch, is_short):
    monkeypatch.setattr(arena_file, "taken", lambda: 1 << 62 if is_short else 0)
    with runtime(executors_min=1, executors_max=1) as client:
        assert client.function(total)(tmp_path, np.ones(COUNT)).get(PATIENCE) == 2 * COUNT
        assert bool([*Path(directory_of(client)).glob("*" + arena_file.SPILLED)]) == is_short


@pytest.mark.parametrize(("share", "spills"), [(0.6, False), (0.1, True)])
def test_nothing_takes_the_room_that_stores_count_on(home, monkeypatch, share, spills):
    monkeypatch.setattr(arena_file, "taken", lambda: 1 << 62)
    limit = int(share * shutil.disk_usage(os.path.dirname(home)).free)
    with runtime(executors_min=1, stores_min=2, stores_max=2, disk_bytes_max=limit) as client:
        client.put("k", np.ones(COUNT))
        assert (on_disk(client) > MB) == spills


def test_a_file_that_is_opened_amid_a_write_gets_nothing_of_it(full, tmp_path, monkeypatch):
    """Another thread closes the client, and the system gives the number of its descriptor out again."""
    disk, write = full._shell.arena._disk, Copy.into_file

    def amid(self, fd, offset):
        number = disk._files[0].fd
        with open(tmp_path / "mine", "wb") as mine:
            disk.close()
            os.dup2(mine.fileno(), number)
        write(self, fd, offset)
        os.close(number)

    monkeypatch.setattr(Copy, "into_file", amid)
    assert full.function(total)(tmp_path, np.ones(COUNT)).get(PATIENCE) == 2 * COUNT
    assert (tmp_path / "mine").stat().st_size == 0
