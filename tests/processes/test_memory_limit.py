"""A ``memory_limit`` that small objects use up, to the last byte."""

from __future__ import annotations

import contextlib
import gc
import mmap
import os
import resource
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import numpy as np
import pytest

import cloudburst_nb as cb
from cloudburst_nb.errors import ExecutorLost, KeyNotFound
from cloudburst_runtime import messages
from cloudburst_runtime.shell import shortage
from cloudburst_runtime.shell.executor import ExecutorProcess
from tests.processes.watching import PATIENCE, eventually

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="only Linux tells what counts")

READS = f"""
def reads(kept=None, number=1_000):
    {"id(0);" * 99}
    with open("/dev/null"):
        while True:
            number += 1
            kept = (number, number + 1, number + 2, kept)
"""
"""Python has the integers up to 256 ready: so the block begins after more instructions than that."""


@pytest.fixture
def pid(alone):
    """A function that says which process the only executor is."""
    with cb.up(executors=(1, 1), memory_limit=128 << 20):
        yield cb.function(lambda: os.getpid(), name="pid")


def fill():
    kept, number = None, 1_000
    while True:
        number += 1
        kept = (number, number + 1, number + 2, kept)


def test_the_call_fails_each_time_and_names_the_limit(pid):
    before, fills = pid().get(PATIENCE), cb.function(fill, retries=0)
    for _ in range(3):
        with pytest.raises(MemoryError, match="memory_limit"):
            fills().get(PATIENCE)
    assert pid().get(PATIENCE) == before


def test_so_does_one_that_fills_the_heap_of_the_c_library(pid):
    @cb.function(retries=0)
    def grows():
        kept = []
        while True:
            kept.append(bytes(600))

    for _ in range(3):
        with pytest.raises(MemoryError, match="memory_limit"):
            grows().get(PATIENCE)


def test_what_has_cycles_is_gone_before_the_next_call(pid):
    @cb.function(retries=0)
    def grows():
        root = []
        while True:
            root.append([root, "x" * (200 + len(root) % 2)])

    takes = cb.function(lambda: len(bytearray(10 << 20)) >> 20, name="takes", retries=0)
    with pytest.raises(MemoryError):
        grows().get(PATIENCE)
    assert takes().get(PATIENCE) == 10


def test_what_threads_have_freed_does_not_add_up(pid):
    """It did with the executor's own three threads, too, which read the sockets in turn."""

    @cb.function(retries=0)
    def in_turn():
        threading.stack_size(1 << 18)
        pools = [ThreadPoolExecutor(1) for _ in range(8)]
        return [pool.submit(lambda: len([bytes(50_000) for _ in range(300)])).result() for pool in pools]

    assert in_turn().get(PATIENCE) == [300] * 8


def test_a_class_that_uses_it_up_when_it_is_built_fails_so(pid):
    @cb.function(retries=0)
    class Model:
        def __init__(self):
            fill()

        def run(self):
            return 1

    with pytest.raises(MemoryError):
        Model.bind()().get(PATIENCE)


def test_a_function_gets_out_of_its_own_with_and_the_limit_is_as_before(pid):
    scope = {}
    exec(READS, scope)
    executor = pid().get(PATIENCE)
    before = resource.prlimit(executor, resource.RLIMIT_DATA)
    reads = cb.function(scope["reads"], retries=0)
    for _ in range(3):
        with pytest.raises(MemoryError):
            reads().get(PATIENCE)
    eventually(lambda: resource.prlimit(executor, resource.RLIMIT_DATA) == before)


def test_an_executor_that_keeps_all_that_it_is_given_is_replaced(pid):
    @cb.function(retries=0)
    def insists():
        _, most = resource.getrlimit(resource.RLIMIT_DATA)
        resource.setrlimit(resource.RLIMIT_DATA, (most, most))  # as after eight seconds
        kept = []
        while True:
            with contextlib.suppress(OSError, MemoryError):
                kept.append(mmap.mmap(-1, 1 << 16, mmap.MAP_PRIVATE))

    before = pid().get(PATIENCE)
    with pytest.raises(ExecutorLost, match="out of the memory"):
        insists().get(PATIENCE)
    assert pid().get(PATIENCE) != before


def test_calls_that_run_inline_fail_each_time_too(pid):
    def outer():
        return ["".join(cb.get_function("fill")().exception().__notes__) for _ in range(3)]

    before = pid().get(PATIENCE)
    cb.function(fill, retries=0)
    assert all("memory_limit" in told for told in cb.function(outer, retries=0)().get(PATIENCE))
    assert pid().get(PATIENCE) == before


@pytest.mark.parametrize("kind", ["arrays", "tables"])
def test_what_an_executor_keeps_of_references_leaves_its_functions_room(pid, kind):
    """Arrays that are too small for shared memory, and dicts that are decoded once."""
    before, length = pid().get(PATIENCE), cb.function(len, name="length", retries=0)
    value, count = (bytes(60_000), 2_500) if kind == "arrays" else ({n: str(n) for n in range(50_000)}, 30)
    for number in range(count):
        cb.put(f"k{number}", value)
    calls = length.map([cb.ref(f"k{number}", copy=False) for number in range(count)])
    assert cb.gather(calls, timeout=PATIENCE) == [len(value)] * count
    assert pid().get(PATIENCE) == before


def holds_all(place):
    """Take all but a little of the memory, and keep it until the runtime has found that there is no room."""
    taken, check, refused = os.fsencode(place / "taken"), shortage.SHORTAGE.check, [False]

    def noting():
        try:
            check()
        except MemoryError:
            refused[0] = True
            raise

    shortage.SHORTAGE.check = noting
    kept, count, size, little = [None] * 100_000, 0, 1 << 20, mmap.mmap(-1, 1 << 19, mmap.MAP_PRIVATE)
    while size > 4_096:
        try:
            kept[count] = bytes(size)
            count += 1
        except MemoryError:
            size //= 2
    little.close()  # or the supervisor would give more
    os.mkdir(taken)
    while not refused[0]:
        time.sleep(0.01)
    kept.clear()


def test_calls_that_come_while_a_function_has_all_memory_are_not_lost(pid, tmp_path):
    before, length = pid().get(PATIENCE), cb.function(len, name="length", retries=0)
    assert length("").get(PATIENCE) == 0
    held = cb.function(holds_all, retries=0)(tmp_path)
    eventually((tmp_path / "taken").exists)
    calls = [length(bytes(30_000 + number)) for number in range(200)]
    assert cb.gather(calls, timeout=PATIENCE) == list(range(30_000, 30_200))
    assert held.get(PATIENCE) is None
    assert pid().get(PATIENCE) == before


def test_a_function_that_leaks_while_it_reads_keys_fails_alone(pid):
    def leaks(cloudburst, base):
        kept = []
        while True:
            kept.append((bytes(20_000), cloudburst.get(f"{base}/{len(kept)}")))

    before, leaking = pid().get(PATIENCE), cb.function(leaks, retries=0)
    for base in range(3):
        with pytest.raises(MemoryError, match="memory_limit"):
            leaking(base).get(PATIENCE)
    assert pid().get(PATIENCE) == before


def test_an_executor_that_has_no_memory_for_what_it_has_read_ends_and_that_call_is_tried_again(pid, tmp_path):
    def spoil():
        gc.unfreeze()
        (process,) = [each for each in gc.get_objects() if type(each) is ExecutorProcess]
        handle = process.core.handle

        def short(event, now):
            if type(getattr(event, "message", None)) is messages.Call:
                raise MemoryError
            return handle(event, now)

        if not (tmp_path / "spoilt").exists():
            process.core.handle = short
            (tmp_path / "spoilt").touch()
            time.sleep(10 * PATIENCE)

    before, spoiling = pid().get(PATIENCE), cb.function(spoil)()
    eventually((tmp_path / "spoilt").exists)
    assert pid().get(PATIENCE) != before
    assert spoiling.get(PATIENCE) is None


def test_a_set_that_is_too_large_to_be_read_fails_its_reader_alone(pid):
    def reads(cloudburst):
        with pytest.raises(MemoryError, match="memory_limit"):
            cloudburst.get("large")
        return cloudburst.get("small")

    before = pid().get(PATIENCE)
    cb.put("large", set(range(1_500_000)), lattice="set")
    cb.put("small", {1}, lattice="set")
    assert cb.function(reads, retries=0)().get(PATIENCE) == {1}
    with pytest.raises(MemoryError, match="memory_limit"):
        cb.function(len, name="length", retries=0)(cb.ref("large")).get(PATIENCE)
    assert pid().get(PATIENCE) == before


@pytest.mark.parametrize("how", ["put", "put by a client", "send"])
def test_what_is_too_large_to_be_packed_fails_its_writer_alone(pid, how):
    def writes(cloudburst):
        if how == "send":
            cloudburst.send("e99/c0.1.0.0", np.zeros(20_000_000, np.uint8))
        parts = {number: os.urandom(10_000) for number in range(1_800)}
        (cloudburst if how == "put" else cb).put("k", parts, lattice="map")

    before = pid().get(PATIENCE)
    with pytest.raises(MemoryError, match="more than this process may have"):
        cb.function(writes, retries=0)().get(PATIENCE)
    assert pid().get(PATIENCE) == before


def test_a_result_that_there_is_no_room_to_pickle_names_the_limit(pid):
    """Its type was blamed, as if that could not travel."""
    before = pid().get(PATIENCE)
    with pytest.raises(MemoryError, match="memory_limit"):
        cb.function(lambda: [os.urandom(10_000) for _ in range(3_500)], name="parts")().get(PATIENCE)
    assert pid().get(PATIENCE) == before


def test_results_that_are_kept_for_a_repetition_leave_functions_room(pid):
    """The last 512 took 32 of the 48 MB."""
    file_of = cb.function(lambda number: number.to_bytes(8) * 8_000, name="file_of")
    for number in range(600):
        file_of(number).get(PATIENCE)
    assert cb.function(lambda: len(bytearray(30 << 20)), name="takes")().get(PATIENCE) == 30 << 20


def in_piles(tmp_path, function, rows):
    """What a map gives whose calls have all waited in one executor, and so have its results."""
    go, done, count = tmp_path / "go", tmp_path / "done", len(rows)

    def waits(number, row):
        while not go.exists():
            time.sleep(0.01)
        if number == count - 1:
            done.touch()
        return function(row)

    with cb.up(executors=(1, 1), memory_limit=128 << 20) as client:
        pid, shell = cb.function(lambda: os.getpid(), name="pid"), client._shell
        before = pid().get(PATIENCE)
        futures = cb.function(waits).map(range(count), rows)
        eventually(lambda: not (shell.core.leases.placing or shell.hub.backlogs))
        with shell.loop.lock:  # as if C code kept the notebook's interpreter
            go.touch()
            eventually(lambda: done.exists() or not os.path.exists(f"/proc/{before}"))
        results = cb.gather(futures, timeout=PATIENCE)
        assert pid().get(PATIENCE) == before
        return results


@pytest.mark.parametrize(("count", "nbytes"), [(1_500, 100_000), (12_000, 8_000)])
def test_the_arguments_of_calls_that_wait_do_not_use_it_up(tmp_path, count, nbytes):
    """A map over more files than that ended its executor, and again after the retry."""
    files = [number.to_bytes(8) * (nbytes // 8) for number in range(count)]
    assert in_piles(tmp_path, lambda file: int.from_bytes(file[-8:]), files) == [*range(count)]


@pytest.mark.parametrize(("count", "nbytes"), [(1_500, 100_000), (12_000, 8_000)])
def test_nor_do_results_that_a_busy_notebook_has_yet_to_take(tmp_path, count, nbytes):
    def file_of(number):
        return number.to_bytes(8) * (nbytes // 8)

    assert all(file == file_of(at) for at, file in enumerate(in_piles(tmp_path, file_of, range(count))))


def test_nor_do_both_if_only_an_array_of_theirs_is_in_shared_memory(tmp_path):
    """As in ``score(file, weights)``."""
    weights = np.ones(20_000)
    rows = [(number.to_bytes(8) * 6_000, weights) for number in range(1_500)]
    for row, (file, array) in zip(rows, in_piles(tmp_path, lambda row: row, rows), strict=True):
        assert (file, array.sum()) == (row[0], 20_000)


def test_functions_that_are_only_registered_do_not_use_it_up(pid):
    """Each executor ended when it was sent them, and so did all that replaced it."""
    before = pid().get(PATIENCE)
    sizes = [cb.function(partial(len, os.urandom(500_000)), name=f"size{number}") for number in range(120)]
    assert (sizes[-1]().get(PATIENCE), pid().get(PATIENCE)) == (500_000, before)


class TestCallsOverKeys:
    """They need no room for all their values: here forty sets of 2 MB, each for a call that takes a while."""

    @pytest.fixture
    def refs(self, pid):
        for index in range(40):
            cb.put(f"large {index}", {f"{index} {each}" + "." * 50_000 for each in range(40)})
        return [cb.ref(f"large {index}") for index in range(40)]

    @pytest.fixture
    def length(self, pid):
        return cb.function(lambda value, *_: time.sleep(0.02 * (len(value) > 1)) or len(value), name="length")

    def test_in_a_map_also_after_small_ones_and_twice_over(self, refs, length):
        cb.put("small", [0])
        futures = length.map([cb.ref("small")] * 500 + refs + refs)
        assert cb.gather(futures, timeout=PATIENCE) == [1] * 500 + [40] * 80

    @pytest.mark.parametrize("level", ["lww", "dsrr", "atomic"])
    def test_in_a_later_function_of_a_dag_and_beside_a_key_that_comes_late(self, pid, refs, length, level):
        dag = cb.dag("later", pid >> length)
        futures = [dag(length=[ref, cb.ref("late")], consistency=level) for ref in refs]
        pid().get(PATIENCE)
        cb.put("late", 1)
        assert cb.gather(futures, timeout=PATIENCE) == [40] * 40

    def test_one_whose_key_is_deleted_after_it_has_let_go_says_so(self, refs, length):
        @cb.function
        def deletes(cloudburst):
            cloudburst.put("runs", True)
            while sum(task.state == "queued" for task in list(cloudburst._core.tasks.values())) < 40:
                cloudburst.recv(timeout=0.01)
            cloudburst.delete("large 39")

        length([0]).get(PATIENCE)
        deletes()
        eventually(lambda: cb.get("runs", False))
        *others, last = [length(ref, urgent=True) for ref in refs]
        with pytest.raises(KeyNotFound, match="'large 39' was deleted while a call"):
            last.get(PATIENCE)
        assert cb.gather(others, timeout=PATIENCE) == [40] * 39
