"""Futures that are cancelled one after the other."""

from __future__ import annotations

import math
import threading
import time

import pytest

import cloudburst_nb as cb
from cloudburst_nb.errors import CallCancelled
from cloudburst_runtime.shell import cancels
from cloudburst_runtime.shell import client as shells
from tests.processes.watching import PATIENCE, eventually

pytestmark = [pytest.mark.processes, pytest.mark.usefixtures("alone")]


@pytest.fixture
def shell(monkeypatch):
    """Of a client all of whose cancels are in a row, however slow the machine is."""
    monkeypatch.setattr(cancels, "GAP_MS", math.inf)
    return cb.up(executors=(1, 1))._shell


@pytest.fixture
def unhurried(shell, monkeypatch):
    """The same, with neither an alarm nor the background thread to release them."""
    monkeypatch.setattr(shells, "HOLD_MS", 3_600_000)
    before_waiting = shell.loop.before_waiting

    def in_front():
        if not threading.current_thread().name.startswith("cloudburst"):
            before_waiting()

    monkeypatch.setattr(shell.loop, "before_waiting", in_front)
    monkeypatch.setattr(shell, "_ring", shell.loop.fire_due)
    return shell


def sent(count):
    """So many calls that are at their executor, and do not end by themselves."""
    nap = cb.function(lambda: time.sleep(600), name="nap")
    futures = [nap() for _ in range(count)]
    core = futures[0]._client._shell.core
    cb.wait(futures, timeout=0.01)
    assert eventually(
        lambda: (
            all(core.calls[future._number].header for future in futures) and not core.dispatcher.waiting.count
        )
    )
    return futures


def test_each_is_cancelled_at_once_and_executors_hear_of_them_together(unhurried):
    futures, called_back = sent(50), threading.Event()
    futures[-1].add_done_callback(lambda _: called_back.set())
    assert [future.cancel() for future in futures] == [True] * 50
    assert len(unhurried.core.calls) == 46
    assert called_back.wait(PATIENCE)
    with pytest.raises(CallCancelled, match="the call of 'nap' was cancelled"):
        futures[-1].get()
    assert cb.function(abs)(-1).get(PATIENCE) == 1
    assert not unhurried.core.calls


def test_nobody_has_to_wait_for_that(shell):
    for future in sent(50):
        future.cancel()
    assert eventually(lambda: not shell.core.calls)


def test_a_long_loop_does_not_hold_them_to_its_end(unhurried, monkeypatch):
    monkeypatch.setattr(shells, "HELD_MAX", 20)
    for future in sent(50):
        future.cancel()
    assert len(unhurried.core.calls) == 6


@pytest.mark.parametrize("act", [lambda: cb.put("awaited", 1), cb.keys], ids=["put", "keys"])
def test_they_come_before_what_the_client_does_next(unhurried, act):
    for future in sent(10):
        future.cancel()
    assert unhurried.core.calls
    act()
    assert not unhurried.core.calls


def test_a_call_that_waits_for_one_of_them_fails_at_once(unhurried):
    futures = sent(10)
    dependent = cb.function(abs)(futures[-1])
    for future in futures:
        future.cancel()
    assert dependent._is_done()
    assert dependent.exception() is not None


def test_one_that_is_not_sent_yet_never_is(unhurried):
    [first] = sent(1)
    absolute = cb.function(abs)
    for future in [absolute(first) for _ in range(10)]:
        future.cancel()
    assert [*unhurried.core.calls] == [first._number]


def test_another_thread_that_waits_for_one_goes_on(shell):
    futures = sent(50)
    waiter = threading.Thread(target=cb.wait, args=([futures[-1]],), daemon=True)
    waiter.start()
    assert eventually(lambda: shell.loop._reader == waiter.ident)
    for future in futures:
        future.cancel()
    waiter.join(PATIENCE)
    assert not waiter.is_alive()


def test_without_an_alarm_none_is_held(unhurried, monkeypatch):
    futures = sent(10)
    monkeypatch.setattr(unhurried, "_set_alarm", lambda due: False)
    for future in futures:
        future.cancel()
    assert not unhurried.core.calls
