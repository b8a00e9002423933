"""Copies by two threads: every byte arrives, and none after the end."""

from __future__ import annotations

import itertools
import mmap
import queue
import threading
from collections.abc import Callable
from types import SimpleNamespace

import numpy
import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from cloudburst_runtime.shared import spans
from cloudburst_runtime.shell import copying, helping
from cloudburst_runtime.shell.copying import HELPED_BYTES_MIN, LAST_BYTES, Copy
from cloudburst_runtime.shell.spinning import REST_MS_MIN, Patience
from tests.processes.watching import eventually

LIMIT = 60.0
OFFSET = 4096
NOISE = numpy.random.default_rng(1).integers(1, 256, 2 * HELPED_BYTES_MIN, numpy.uint8).tobytes()


@pytest.fixture(autouse=True)
def never_held_up(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(copying, "_patience", Patience())
    monkeypatch.setattr(copying, "clock_us", lambda: 1.0)


def copy_of(size: int = HELPED_BYTES_MIN) -> tuple[Copy, mmap.mmap]:
    return Copy([memoryview(NOISE)[:size]], [0]), mmap.mmap(-1, size)


@settings(max_examples=25, suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(st.lists(st.integers(0, len(NOISE) - 3), min_size=1, max_size=3))
def test_each_buffer_lies_where_it_is_to_and_nothing_between(lengths: list[int]) -> None:
    buffers = [memoryview(NOISE)[place : place + length] for place, length in enumerate(lengths)]
    starts, size = spans(lengths)
    memory, expected, told = mmap.mmap(-1, OFFSET + size + 1), bytearray(OFFSET + size + 1), []
    for buffer, start in zip(buffers, starts, strict=True):
        expected[OFFSET + start : OFFSET + start + buffer.nbytes] = buffer
    Copy(buffers, starts).into(memory, OFFSET, lambda: told.append(True))
    assert memory[:] == expected
    assert len(told) == (size > LAST_BYTES)


@pytest.mark.parametrize("helper", [None, queue.SimpleQueue()], ids=["none", "without a processor"])
def test_the_caller_does_all_if_nobody_helps(helper, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(helping, "helper", lambda: helper)
    (copy, memory), told = copy_of(), []
    copy.into(memory, 0, lambda: told.append(True))
    assert (memory[:] == NOISE[:HELPED_BYTES_MIN], told) == (True, [True])


def test_who_comes_to_help_after_the_end_writes_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    def interrupt() -> None:
        raise KeyboardInterrupt

    late = queue.SimpleQueue()
    monkeypatch.setattr(helping, "helper", lambda: late)
    copy, memory = copy_of()
    with pytest.raises(KeyboardInterrupt):
        copy.into(memory, 0, interrupt)
    copy.end()
    memory[:] = bytes(len(memory))
    late.get_nowait()()
    assert memory[:] == bytes(len(memory))


def test_the_end_waits_for_the_stretch_that_the_other_thread_has_begun() -> None:
    begun, go_on, happened = threading.Event(), threading.Event(), []

    class Slow:
        def __setitem__(self, *given: object) -> None:
            begun.set()
            go_on.wait(LIMIT)
            happened.append("written")

    copy, _ = copy_of()
    copy._array = Slow()
    helper = threading.Thread(target=copy._help)
    ending = threading.Thread(target=lambda: (copy.end(), happened.append("ended")))
    helper.start()
    assert begun.wait(LIMIT)
    ending.start()
    eventually(lambda: not copy._left)
    go_on.set()
    for thread in (helper, ending):
        thread.join(LIMIT)
    assert happened == ["written", "ended"]


def test_what_goes_wrong_in_the_other_thread_is_raised_to_the_caller(monkeypatch: pytest.MonkeyPatch) -> None:
    def help_in_vain(work: Callable[[], None]) -> None:
        array, copy._array = copy._array, "nothing to write into"
        work()
        copy._array = array

    monkeypatch.setattr(helping, "helper", lambda: SimpleNamespace(put=help_in_vain))
    copy, memory = copy_of()
    with pytest.raises(TypeError):
        copy.into(memory, 0, lambda: None)


def test_who_is_held_up_asks_for_no_help_for_a_while(monkeypatch: pytest.MonkeyPatch) -> None:
    asked, step = queue.SimpleQueue(), 2 * copying.HELD_UP_US
    monkeypatch.setattr(helping, "helper", lambda: asked)
    counts = []
    for began in (0.0, 500 * REST_MS_MIN, 2000 * REST_MS_MIN):
        monkeypatch.setattr(copying, "clock_us", itertools.count(began, step).__next__)
        copy, memory = copy_of()
        copy.into(memory, 0, lambda: None)
        assert memory[:] == NOISE[:HELPED_BYTES_MIN]
        counts.append(asked.qsize())
    assert counts == [1, 1, 2]
