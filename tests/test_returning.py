"""Memory that nobody uses goes back to the system: all of it, soon, and never what somebody looks into."""

from __future__ import annotations

import errno
import fcntl
import gc
import os
import sys
import threading
from collections.abc import Iterator
from pathlib import Path
from random import Random
from types import SimpleNamespace

import numpy as np
import pytest

from cloudburst_runtime.lattices.wrap import delta, is_lost, reveal
from cloudburst_runtime.messages import Hello, Put
from cloudburst_runtime.shared import Installed
from cloudburst_runtime.shell import arena_file
from cloudburst_runtime.shell.arena import Arena, Heir
from cloudburst_runtime.shell.copying import HELPED_BYTES_MIN
from cloudburst_runtime.shell.holding import Holding
from cloudburst_runtime.shell.loop import Loop
from cloudburst_runtime.shell.returning import Returning
from cloudburst_runtime.shell.transport import Hub
from cloudburst_runtime.wire import pack, unpack

pytestmark = pytest.mark.skipif(
    not hasattr(fcntl, "F_OFD_SETLK") or not os.path.isdir(arena_file.ROOT), reason="no shared memory here"
)

SIZE = 100_000
TABLE = 8192
"""What the table of an arena with few segments takes, at most."""


class Process:
    """What one process has: holds of its own, and what looks after them."""

    def __init__(self, patch: pytest.MonkeyPatch) -> None:
        self._patch = patch
        self.holding = Holding()
        self.returning = Returning(self.holding)
        self.arrays: list[tuple[int, np.ndarray]] = []

    def put(self, arena: Arena, number: int, size: int = SIZE) -> bytes:
        """Write an array of one number, and hold it; the message that tells others."""
        self._patch.setattr(Installed, "memory", self.holding)
        moved = arena.moved(delta(np.full(size, number, np.uint8), "lww", "c1", number))
        self.arrays.append((number, reveal(moved)))
        return pack(Put(1, "k", moved))

    def read(self, message: bytes, number: int) -> bool:
        """Hold what a message names; False if that is lost."""
        self._patch.setattr(Installed, "memory", self.holding)
        lattice = unpack(message).lattice
        if is_lost(lattice):
            return False
        self.arrays.append((number, reveal(lattice)))
        return True

    def look(self) -> None:
        """What its loop does when it comes by, and then the thread."""
        self.holding.settle()
        self.returning.look()

    def unchanged(self) -> bool:
        return all((array == number).all() for number, array in self.arrays)

    def rest(self, looks_max: int = 4) -> None:
        """Look until there is nothing more to look after, as the thread does."""
        self.look()
        while self.returning._free:
            assert looks_max, "it would wake up for ever"
            looks_max -= 1
            self.look()


@pytest.fixture
def runtime(tmp_path: Path) -> Iterator[str]:
    arena_file.make_directory(str(tmp_path))
    yield str(tmp_path)
    arena_file.remove_directory(str(tmp_path))


@pytest.fixture
def arena(runtime: str) -> Iterator[Arena]:
    lock = threading.Lock()
    made = Arena(runtime, "c1", None, lambda: lock)
    yield made
    made.close()


@pytest.fixture
def processes(monkeypatch: pytest.MonkeyPatch) -> Iterator[list[Process]]:
    made = [Process(monkeypatch) for _ in range(3)]
    yield made
    for process in made:
        process.arrays.clear()
        gc.collect()
        process.holding.settle()
        for mapped in process.holding._arenas.values():
            mapped.close()


def used(runtime: str) -> int:
    return arena_file.usage(f"{arena_file.directory_name(runtime)}/x")[0]


def test_what_was_let_go_of_is_given_back_at_the_next_look(
    arena: Arena, runtime: str, processes: list[Process]
) -> None:
    writer = processes[0]
    for number in range(10):
        writer.put(arena, number)
    del writer.arrays[1:]
    writer.look()
    assert used(runtime) >= 10 * SIZE, "it may be used again"
    writer.look()
    assert used(runtime) < 2 * SIZE
    assert writer.unchanged()
    writer.arrays.clear()
    writer.rest()
    assert used(runtime) <= TABLE


def test_the_last_to_let_go_gives_it_back(arena: Arena, runtime: str, processes: list[Process]) -> None:
    writer, reader, _ = processes
    assert reader.read(writer.put(arena, 7), 7)
    writer.arrays.clear()
    writer.rest()
    assert used(runtime) >= SIZE
    assert reader.unchanged()
    reader.arrays.clear()
    reader.rest()
    assert used(runtime) <= TABLE


@pytest.mark.parametrize("is_killed", [False, True])
def test_what_one_holds_of_the_dead_can_be_passed_on_and_the_last_removes_the_file(
    arena: Arena, runtime: str, processes: list[Process], is_killed: bool
) -> None:
    node, client, executor = processes
    message, directory = client.put(arena, 7), arena_file.directory_name(runtime)
    arena.close()
    Heir(runtime, node.holding.segments).inherit("c1")
    assert executor.read(message, 7)
    client.arrays.clear()
    client.rest()
    assert executor.unchanged()
    assert arena_file.others(f"{directory}/") == [f"{directory}/c1"]
    executor.arrays.clear()
    if is_killed:
        executor.holding.settle()
        node.holding.bell.put(directory)
    (node if is_killed else executor).rest()
    assert arena_file.others(f"{directory}/") == []


def test_of_the_dead_nobody_keeps_a_file_open_that_he_holds_nothing_in(
    arena: Arena, runtime: str, processes: list[Process]
) -> None:
    node, client, executor = processes
    message = client.put(arena, 7)
    Heir(runtime, node.holding.segments).inherit("c1")
    assert executor.read(message, 7)
    executor.arrays.clear()
    executor.look()
    assert (len(client.holding._arenas), len(executor.holding._arenas)) == (1, 0)


def test_who_has_a_file_open_that_is_removed_keeps_no_memory_by_that(
    arena: Arena, runtime: str, processes: list[Process]
) -> None:
    node, client, executor = processes
    late = [client.put(arena, number) for number in range(2)][1]
    assert executor.read(late, 1)
    executor.arrays.clear()
    executor.holding.settle()
    [mapped] = executor.holding._arenas.values()
    Heir(runtime, node.holding.segments).inherit("c1")
    while client.arrays:  # the second one has yet to wait for its turn when the file goes
        del client.arrays[0]
        client.look()
    assert os.fstat(mapped.fd).st_nlink == 0
    assert os.fstat(mapped.fd).st_blocks * 512 <= TABLE
    assert not executor.read(late, 1)


def test_the_file_of_a_writer_that_lives_stays(arena: Arena, runtime: str, processes: list[Process]) -> None:
    writer, reader, _ = processes
    writer.put(arena, 1)
    writer.arrays.clear()
    writer.rest()
    assert reader.read(writer.put(arena, 2), 2)


def test_memory_that_is_used_again_and_again_stays(
    arena: Arena, runtime: str, processes: list[Process], monkeypatch: pytest.MonkeyPatch
) -> None:
    writer, punched = processes[0], []
    monkeypatch.setattr("cloudburst_runtime.shell.backing.punch", lambda *segment: punched.append(segment))
    for number in range(20):
        writer.put(arena, number)
        writer.arrays.clear()
        writer.look()
    assert not punched
    writer.rest()
    assert len(punched) == 1


def test_what_was_tried_and_not_taken_is_given_back_too(
    arena: Arena, runtime: str, processes: list[Process]
) -> None:
    """The writer looks for a segment among many, and begins a generation of each that is free."""
    writer = processes[0]
    for number in range(40):
        writer.put(arena, number)
    for number in range(10):
        writer.put(arena, number)  # all others are old now
    del writer.arrays[:30]
    writer.look()
    writer.put(arena, 1)
    writer.rest()
    assert used(runtime) <= len(writer.arrays) * (SIZE + 4096) + TABLE
    assert writer.unchanged()


def test_what_the_dead_held_last_is_found(arena: Arena, runtime: str, processes: list[Process]) -> None:
    writer, killed, node = processes
    assert killed.read(writer.put(arena, 7), 7)
    writer.arrays.clear()
    writer.rest()
    for mapped in killed.holding._arenas.values():
        arena_file.lock(mapped.fd, 1, fcntl.F_UNLCK)  # as the system does
    node.returning._started = True  # no thread here
    node.returning.search(runtime)
    node.rest()
    assert used(runtime) <= TABLE


def test_the_thread_waits_for_no_lock(arena: Arena, runtime: str, processes: list[Process]) -> None:
    """A finalizer that Python runs in it may wait for a loop, which wants the lock that the thread had."""
    writer = processes[0]
    writer.put(arena, 7)
    writer.arrays.clear()
    writer.holding.settle()
    with writer.holding._lock:
        for _ in range(2):
            thread = threading.Thread(target=writer.returning.look, daemon=True)
            thread.start()
            thread.join(10.0)
            assert not thread.is_alive()
    assert used(runtime) <= TABLE


@pytest.mark.parametrize("seed", range(30))
def test_whatever_happens_all_that_is_free_is_given_back_and_nothing_else(
    arena: Arena, runtime: str, processes: list[Process], seed: int
) -> None:
    random = Random(seed)
    messages = []
    for number in range(150):
        process = random.choice(processes)
        match random.randrange(6):
            case 0 | 1:
                messages.append(
                    (processes[0].put(arena, number, random.choice([70_000, SIZE, 300_000])), number)
                )
            case 2 if messages:
                process.read(*random.choice(messages[-5:]))
            case 3 | 4 if process.arrays:
                del process.arrays[random.randrange(len(process.arrays))]
            case _:
                process.look()
        assert process.unchanged()
    for process in [*processes, *processes]:
        process.arrays.clear()
        process.rest()
    assert used(runtime) <= TABLE


def changes(arena: Arena, process: Process, rounds: int, size: int) -> int:
    """Overwrite a value while another thread gives back at once what is free; count what changed."""
    done = threading.Event()

    def look() -> None:
        while not done.is_set():
            process.look()

    thread, interval = threading.Thread(target=look), sys.getswitchinterval()
    sys.setswitchinterval(0.0001)  # each system call waits so long for the other thread to let go
    thread.start()
    changed = 0
    try:
        for number in range(rounds):
            process.put(arena, number % 250 + 1, size)
            del process.arrays[:-5]
            changed += not process.unchanged()
    finally:
        done.set()
        thread.join()
        sys.setswitchinterval(interval)
    return changed


@pytest.mark.parametrize(("rounds", "size"), [(500, SIZE), (40, HELPED_BYTES_MIN)])
def test_arrays_that_are_held_never_change(
    arena: Arena, processes: list[Process], rounds: int, size: int
) -> None:
    assert changes(arena, processes[0], rounds, size) == 0


def test_giving_back_without_looking_who_holds_it_would_be_noticed(
    arena: Arena, processes: list[Process], monkeypatch: pytest.MonkeyPatch
) -> None:
    writer, reader, _ = processes
    assert reader.read(writer.put(arena, 7), 7)
    writer.arrays.clear()
    monkeypatch.setattr(arena_file, "lock", lambda *_: True)
    writer.rest()
    assert not reader.unchanged()


def test_what_could_not_be_opened_for_want_of_a_descriptor_is_given_back_later(
    arena: Arena, runtime: str, processes: list[Process], monkeypatch: pytest.MonkeyPatch
) -> None:
    def refused(*_: object) -> None:
        raise OSError(errno.EMFILE, os.strerror(errno.EMFILE))

    writer = processes[0]
    writer.put(arena, 1)
    writer.arrays.clear()
    with monkeypatch.context() as patch:
        patch.setattr(arena_file, "open_arena", refused)
        for _ in range(3):
            writer.look()
    writer.rest()
    assert used(runtime) <= TABLE


def test_the_thread_leaves_settling_to_any_loop_that_there_is(
    arena: Arena, tmp_path: Path, processes: list[Process], monkeypatch: pytest.MonkeyPatch
) -> None:
    """A store frees what it has inherited when it settles, and has no lock for that."""
    store = processes[0]
    monkeypatch.setattr("cloudburst_runtime.shell.loop.RETURNING", store.returning)
    loop = Loop(SimpleNamespace(), Hub(str(tmp_path), Hello("node", "node", 1)), {})
    store.put(arena, 7)
    store.arrays.clear()
    store.returning._wake_loops()
    assert store.holding.ended
    loop.close()
    store.returning._wake_loops()
    assert not store.holding.ended
