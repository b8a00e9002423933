"""Maps whose calls run in chunks, with a crash, with a call that waits, and with others that pass them."""

import ctypes
import os
import sys
import time
import traceback
from unittest.mock import Mock

import pytest

import cloudburst_nb as cb
from cloudburst_runtime import inplace
from cloudburst_runtime.errors import ExecutorLost
from cloudburst_runtime.shell import cancelling
from tests.processes.watching import PATIENCE, eventually

pytestmark = pytest.mark.processes

COUNT, ODD = 600, 203


def mapped(odd):
    def work(number):
        time.sleep(0.001)
        print(number)
        return odd() if number == ODD else number

    cb.up(executors=(1, 1))
    return cb.function(work).map(range(COUNT))


@pytest.mark.parametrize(("writes", "then_reads"), [(False, False), (True, False), (True, True)])
def test_such_calls_run_in_chunks_unless_they_use_a_client(alone, writes, then_reads):
    def is_in_row(_):
        if writes:
            cb.put("count", 1, lattice="counter")
        if then_reads:
            inplace.library().get("count")
        time.sleep(0.001)
        return any(frame.f_code.co_name == "run_row" for frame, _ in traceback.walk_stack(sys._getframe()))

    cb.up(executors=(1, 1))
    for name in ("first", "second"):  # whose writes wait for no answer
        assert any(cb.gather(cb.function(is_in_row, name=name).map(range(COUNT)), timeout=PATIENCE)) != writes


@pytest.mark.parametrize(("cancelled", "signals"), [(0, 1), (1, 0)])
def test_a_call_is_not_signalled_for_the_cancel_of_the_next(monkeypatch, cancelled, signals):
    row = [Mock(), Mock()]
    monkeypatch.setattr(cancelling, "signal", signal := Mock())
    cancelling.Cancelling(Mock(tasks=row[:1]), Mock()).interrupt(row[cancelled])
    assert signal.pthread_kill.call_count == signals


def test_a_call_that_ends_its_executor_fails_alone(alone):
    futures = mapped(lambda: os._exit(1))
    with pytest.raises(ExecutorLost):
        futures[ODD].get(PATIENCE)
    others = [number for number in range(COUNT) if number != ODD]
    assert [futures[number].get(PATIENCE) for number in others] == others


def test_one_that_takes_long_keeps_no_result_back_and_is_cancelled_alone(alone, tmp_path):
    futures = mapped(lambda: (tmp_path / "begun").touch() or time.sleep(3600))
    assert cb.gather(futures[:ODD], timeout=PATIENCE) == [*range(ODD)]
    eventually((tmp_path / "begun").exists)
    futures[ODD].cancel()
    assert cb.gather(futures[ODD + 1 :], timeout=PATIENCE) == [*range(ODD + 1, COUNT)]


def test_urgent_calls_between_them_mix_nothing_up(alone):
    futures, twice = mapped(lambda: ODD), cb.function(lambda x: 2 * x, name="twice")
    for number in range(0, COUNT, 25):
        futures[number].get(PATIENCE)
        assert twice(number, urgent=True).get(PATIENCE) == 2 * number
    assert cb.gather(futures, timeout=PATIENCE) == [*range(COUNT)]
    assert [future.stdout for future in futures] == [f"{number}\n" for number in range(COUNT)]


def test_one_that_stays_in_c_code_is_soon_all_that_is_left(alone):
    def work(number):
        time.sleep(0.001)
        return ctypes.PyDLL(None).sleep(3600) if number == COUNT else number

    cb.up(executors=(2, 2))
    futures = [*cb.function(work).map(range(5 * COUNT))]
    stuck = futures.pop(COUNT)
    assert cb.gather(futures, timeout=PATIENCE) == [*range(COUNT), *range(COUNT + 1, 5 * COUNT)]
    assert not stuck.done()
