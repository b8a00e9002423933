"""A function that captures much lies in shared memory, once for all executors; and runs where it cannot."""

from __future__ import annotations

import os
import time

import numpy as np
import pytest

import cloudburst_nb as cb
from cloudburst_runtime.ids import NODE
from cloudburst_runtime.shell import arena_file
from tests.packing import cell
from tests.processes.test_arena import pytestmark as needs_arenas
from tests.processes.test_arena import used
from tests.processes.test_stalls import are_ready
from tests.processes.watching import PATIENCE, directory_of, eventually, runtime

pytestmark = [needs_arenas, pytest.mark.filterwarnings("ignore::cloudburst_nb.packaging.CapturedLargeValue")]

SIZE = 16 << 20


def register(client, fill: int, size: int = SIZE, kind=np.asarray):
    table = kind(np.full(size, fill, np.uint8))

    def look():
        array = np.frombuffer(table, np.uint8)
        return int(array.min()), int(array.max()), array.flags.writeable

    return client.function(look)


def private_bytes(pid: int) -> int:
    with open(f"/proc/{pid}/status") as lines:
        return next(int(line.split()[1]) << 10 for line in lines if line.startswith("RssAnon"))


def test_an_executor_that_does_not_run_it_has_no_copy():
    with runtime(executors_min=1, executors_max=1) as client:
        pid = client.function(os.getpid)().get(PATIENCE)
        before = private_bytes(pid)
        look = register(client, 1)
        client.function(abs)(0).get(PATIENCE)  # pinned behind it
        assert private_bytes(pid) < before + SIZE // 2
        assert look().get(PATIENCE) == (1, 1, True)


def test_nor_has_one_that_only_reads_its_arrays():
    with runtime(executors_min=1, executors_max=1) as client:
        pid = client.function(os.getpid)().get(PATIENCE)
        before = private_bytes(pid)
        assert register(client, 1)().get(PATIENCE) == (1, 1, True)
        assert private_bytes(pid) < before + SIZE // 2


@pytest.mark.parametrize("options", [{}, {"executor_memory_bytes": 1 << 29}], ids=["mapped", "copied"])
def test_what_it_writes_to_them_stays_with_that_function_on_that_executor(options):
    table = np.zeros((2, SIZE // 16), order="F")

    class Bound:
        def __init__(self, own):
            self.own = own

        def run(self):
            self.own[-1, -1] += 1
            return os.getpid(), self.own[-1, -1]

    with runtime(executors_min=2, executors_max=2, policy="round-robin", **options) as client:
        eventually(lambda: are_ready(client, 2))
        for name in ("one", "other"):
            count = client.function(Bound, name=name).bind(table)
            found = [count().get(PATIENCE) for _ in range(4)]
            assert sorted(found) == [(pid, n) for pid in sorted({pid for pid, _ in found}) for n in (1, 2)]
    assert not table.any()


def test_an_older_version_keeps_its_arrays_while_later_ones_come_and_go(tmp_path):
    table = np.full(SIZE, 7, np.uint8)

    def look():
        (tmp_path / "begun").touch()
        while not (tmp_path / "go").exists():
            time.sleep(0.01)
        return int(table.min()), int(table.max())

    with runtime(executors_min=2, executors_max=2) as client:
        first = client.function(look)()
        eventually((tmp_path / "begun").exists)
        for fill in range(4):
            assert register(client, fill)().get(PATIENCE) == (fill, fill, True)
        (tmp_path / "go").touch()
        assert first.get(PATIENCE) == (7, 7)


@pytest.mark.parametrize(("kind", "executors"), [(bytearray, 2), (np.asarray, 1)], ids=["pickled", "mapped"])
def test_only_the_latest_version_stays_there_and_each_call_runs_the_one_of_its_time(kind, executors):
    with runtime(executors_min=executors, executors_max=executors) as client:
        calls = [register(client, fill, kind=kind)() for fill in range(5)]
        assert [call.get(PATIENCE) for call in calls] == [(fill, fill, True) for fill in range(5)]
        if kind is np.asarray:  # an executor that has mapped a version keeps it until it loads another
            assert register(client, 5, kind=kind)().get(PATIENCE) == (5, 5, True)
        eventually(lambda: SIZE < used(client) < 2 * SIZE)
        assert register(client, 9, size=1)().get(PATIENCE) == (9, 9, True)
        eventually(lambda: used(client) < SIZE // 2)


def test_most_of_the_arenas_is_left_to_values():
    with runtime(executors_min=1, arena_bytes_max=3 * SIZE) as client:
        assert register(client, 1)().get(PATIENCE) == (1, 1, True)
        assert used(client) < SIZE // 2


def test_an_executor_that_cannot_reach_it_fetches_it():
    with runtime(executors_min=1, executors_max=1) as client:
        look = register(client, 1)
        os.unlink(os.path.join(arena_file.ROOT, arena_file.directory_name(directory_of(client)), NODE))
        assert client.function(lambda: os._exit(1), name="die", retries=0)().exception(PATIENCE)
        assert look().get(PATIENCE) == (1, 1, True)


def test_it_is_there_after_a_restart(tmp_path):
    with runtime(executors_min=1, state_dir=str(tmp_path)) as client:
        register(client, 7)
    with runtime(executors_min=1, state_dir=str(tmp_path)) as client:
        assert client.get_function("look")().get(PATIENCE) == (7, 7, True)
        assert used(client) > SIZE


def test_its_calls_are_recorded_and_replayed(tmp_path):
    with runtime(executors_min=1) as client, cb.record(tmp_path / "record"):
        future = register(client, 3)()
        future.get(PATIENCE)
    assert cb.replay(future) == (3, 3, True)


def test_what_earlier_versions_have_loaded_does_not_pile_up():
    text = """
        import functools, gc, os
        @functools.cache
        def load(): return b"1" * SIZE
        def use():
            gc.set_threshold(1 << 30)
            return load() and os.getpid()
        """
    with runtime(executors_min=1, executors_max=1) as client:
        uses = (client.function(cell(text, SIZE=4 * SIZE)["use"]) for _ in range(6))
        taken = [private_bytes(use().get(PATIENCE)) for use in uses]
        assert max(taken) < taken[0] + 10 * SIZE
