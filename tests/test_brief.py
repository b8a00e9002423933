"""System calls that keep the interpreter do what Python's own do, and are taken after one was held up."""

from __future__ import annotations

import errno
import fcntl
import gc
import math
import os
import sys
import threading
from functools import partial

import pytest

from cloudburst_runtime.shell import arena_file, brief, usage

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="the locks are Linux's")


@pytest.fixture(params=[0.0, math.inf], ids=["letting go", "keeping"])
def calls(request, monkeypatch):
    monkeypatch.setattr(arena_file, "CALLS", calls := brief.Calls())
    calls.keep_until(request.param)
    return calls


@pytest.fixture
def fds(tmp_path):
    """One file, opened twice."""
    with open(tmp_path / "a", "w+b") as one, open(tmp_path / "a", "r+b") as other:
        yield one.fileno(), other.fileno()


@pytest.mark.parametrize("offset", [0, 5, 1 << 33])
def test_what_is_written_is_read_as_far_as_the_file_goes(calls, fds, offset):
    assert calls.pwrite(fds[0], b"a\0b", offset) == 3
    assert calls.pread(fds[1], 9, offset) == os.pread(fds[1], 9, offset) == b"a\0b"


def test_a_lock_is_in_the_way_until_it_is_given_up(calls, fds):
    one, other = fds
    assert arena_file.lock(one, 3, fcntl.F_RDLCK)
    assert [arena_file.lock(other, segment, fcntl.F_WRLCK) for segment in (2, 3, 4)] == [True, False, True]
    assert arena_file.lock(one, 3, fcntl.F_UNLCK)
    assert arena_file.lock(other, 3, fcntl.F_WRLCK)


def test_a_failure_has_its_number(calls):
    with pytest.raises(OSError) as raised:
        calls.pread(1 << 30, 1, 0)
    assert raised.value.errno == errno.EBADF


@pytest.mark.parametrize("size", [0, 1, brief.READ_BYTES, 3 * brief.READ_BYTES + 1])
def test_all_of_a_file_is_read(tmp_path, size):
    (tmp_path / "a").write_bytes(data := os.urandom(size))
    assert brief.contents(str(tmp_path / "a")) == data


def test_the_interpreter_is_kept_for_a_while_after_a_call_was_held_up(monkeypatch):
    calls, kept = brief.Calls(), []
    for began, now in (1.0, 1.0001), (2.0, 2.005), (2.1, 2.1), (3.0, 3.0):
        monkeypatch.setattr(brief, "monotonic", partial(float, now))
        calls.note(began)
        kept.append(calls.pread is not os.pread)
    assert kept == [False, True, True, False]


@pytest.mark.parametrize("calls", [math.inf], indirect=True)
def test_no_other_thread_gets_a_turn_while_it_is_kept(calls, fds, request):
    request.addfinalizer(partial(sys.setswitchinterval, sys.getswitchinterval()))
    request.addfinalizer(gc.enable)
    gc.disable()  # what earlier tests have left may close a file
    sys.setswitchinterval(100.0)
    go, turns = threading.Event(), []
    other = threading.Thread(target=lambda: turns.append(go.wait()))
    other.start()
    go.set()
    for _ in range(2_000):
        arena_file.lock(fds[0], 1, fcntl.F_WRLCK)
        arena_file.write_line(fds[0], 1, arena_file.Line(1, 2, 3))
        arena_file.read_line(fds[0], 1)
        brief.contents("/proc/self/statm")
        usage.surplus_ms()
    assert not turns
    other.join()


def test_what_user_code_has_mocked_for_a_while_is_not_kept(calls, fds, monkeypatch):
    with monkeypatch.context() as patched:
        patched.setattr(os, "pread", None)
        patched.setattr(os, "pwrite", None)
        calls.keep_until(0.0)
    assert (calls.pwrite(fds[0], b"a", 0), calls.pread(fds[1], 1, 0)) == (1, b"a")
