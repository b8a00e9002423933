"""The write buffer: what is left is found whole and in order, and nothing is left that would not be found."""

from __future__ import annotations

import mmap
import multiprocessing
import os
import struct
import subprocess
import sys
import tempfile
import time
from multiprocessing.connection import Connection

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudburst_runtime.anna.withdrawals import lot_of
from cloudburst_runtime.shell import lines
from cloudburst_runtime.shell.buffer import BUFFER_BYTES, DUE_BYTES, FRAMES_MAX, HEAD_BYTES, WriteBuffer

ROOM = BUFFER_BYTES - HEAD_BYTES
ROUNDS = 300
SECONDS_MAX = 120.0
number = struct.Struct("<Q")


def ends() -> tuple[WriteBuffer, WriteBuffer]:
    memory = mmap.mmap(-1, BUFFER_BYTES)
    words = memoryview(memory).cast("Q")
    return WriteBuffer(memory, words, 0), WriteBuffer(memory, words, 0)


def test_the_writer_sees_which_key_is_withdrawn() -> None:
    writer, store = ends()
    store.withdraw(["a"])
    assert [writer.withdrawals.spare(lot_of(key), 1) for key in "ab"] == [False, True]
    assert [writer.leave(b"put", count) for count in (0, 1)] == [False, True]


@given(st.lists(st.one_of(st.integers(1, ROOM + 1), st.none()), max_size=40))
def test_what_was_left_comes_out_in_order(steps: list[int | None]) -> None:
    writer, store = ends()
    waiting = b""
    for place, size in enumerate(steps):
        if size is None:
            assert store.take() == waiting
            store.took(len(waiting))
            waiting = b""
            continue
        data = bytes([place]) * size
        fits = len(waiting) + size <= ROOM
        assert writer.leave(data, 0) == fits
        waiting += data if fits else b""
    assert store.take() == waiting


def test_only_so_many_frames_wait_however_much_room_there_is() -> None:
    writer, store = ends()
    assert sum(writer.leave(b"put", 0) for _ in range(2 * FRAMES_MAX)) == FRAMES_MAX
    store.took(2 * len(b"put"))
    assert [writer.leave(b"put", 0) for _ in range(3)] == [True, True, False]


def test_the_store_is_woken_now_and_then() -> None:
    writer, _ = ends()
    due = []
    for _ in range(32):
        assert writer.leave(bytes(DUE_BYTES // 16), 0)
        due.append(writer.note_left(DUE_BYTES // 16))
    assert due == [*[False] * 15, True] * 2


@pytest.mark.parametrize(("size", "times"), [(50, 3), (8_000, 32), (40_000, 128), (100_000, 257)])
def test_it_is_woken_before_the_buffer_is_full_and_not_for_each_small_array(size: int, times: int) -> None:
    writer, store = ends()
    woken = 0
    for _ in range(FRAMES_MAX + 1):
        assert writer.leave(bytes(size), 0)
        if writer.note_left(size):
            store.took(len(store.take()))
            woken += 1
    assert woken == times


def test_something_is_kept_until_it_was_taken() -> None:
    writer, store = ends()
    writer.leave(b"one", 0)
    writer.keep(object())
    writer.leave(b"two", 0)
    assert writer.keeps()
    store.took(3)
    assert not writer.keeps()


def write_on(file: int, pipe: int) -> None:
    """Leave number after number; say, for each time that the store has withdrawn, which was left last."""
    memory, said = mmap.mmap(file, BUFFER_BYTES), Connection(pipe, readable=False)
    buffer = WriteBuffer(memory, memoryview(memory).cast("Q"), 0)
    last = withdrawn = 0
    while withdrawn < ROUNDS:
        if buffer.leave(number.pack(last + 1), withdrawn):
            last += 1
        elif buffer.withdrawals.count != withdrawn:
            said.send((withdrawn, last))
            withdrawn += 1  # it may have withdrawn again by now
    said.close()


def with_a_writer() -> tuple[mmap.mmap, Connection, subprocess.Popen[bytes]]:
    """Memory, what is said of it, and the process that writes: no fork, for this one may have threads."""
    heard, said = multiprocessing.Pipe(duplex=False)
    with tempfile.TemporaryFile() as file, said:
        file.truncate(BUFFER_BYTES)
        memory, shared = mmap.mmap(file.fileno(), BUFFER_BYTES), (file.fileno(), said.fileno())
        command = [sys.executable, "-c", f"from tests.test_buffer import write_on; write_on{shared}"]
        environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
        return memory, heard, subprocess.Popen(command, pass_fds=shared, env=environment)


@pytest.mark.skipif(not lines.POSSIBLE, reason="such memory cannot be relied on here")
def test_whatever_was_left_is_found_when_the_store_withdraws() -> None:
    """In two processes at once, for it depends on the order in which processors show their writes."""
    memory, heard, writer = with_a_writer()
    store = WriteBuffer(memory, memoryview(memory).cast("Q"), 0)
    deadline = time.monotonic() + SECONDS_MAX
    try:
        found = 0
        for withdrawn in range(ROUNDS):
            before = found
            while found == before:  # the writer has begun
                assert time.monotonic() < deadline
                found = _take(store, found)
            store.withdraw()
            found = _take(store, found)
            assert heard.poll(SECONDS_MAX)
            round_, last = heard.recv()
            assert round_ == withdrawn
            assert last <= found, f"{last} was left, and the store had found {found} when it withdrew"
        assert writer.wait(SECONDS_MAX) == 0
    finally:
        writer.kill()
        writer.wait()


def _take(store: WriteBuffer, found: int) -> int:
    """The last number that was left."""
    data = store.take()
    store.took(len(data))
    if data:
        [found] = number.unpack(data[-number.size :])
    return found
