"""Interrupts, alarms and time-outs of whoever waits for calls."""

from __future__ import annotations

import signal
import threading
import time

import pytest

import cloudburst_nb as cb
from cloudburst_nb.client import Client
from cloudburst_nb.errors import CallTimeout
from cloudburst_runtime.shell.client import ClientShell
from tests.interrupted import at_each_point
from tests.processes.watching import (
    Script,
    directory_of,
    eventually,
)

LIMIT = 20.0

WAITING = """
    import os, signal, sys, threading, time
    import cloudburst_nb as cb

    cb.up(executors=2)

    @cb.function
    def sleepy(cloudburst):
        cloudburst.put("pid", os.getpid())
        time.sleep(60)

    @cb.function
    def where():
        time.sleep(0.01)
        return os.getpid()

    future = sleepy()
    while (pid := cb.get("pid", None)) is None:
        time.sleep(0.01)
    print("waiting", flush=True)
    try:
        {wait}
    except KeyboardInterrupt:
        print("interrupted", flush=True)
    print("cancelled" if future.cancelled() else "goes on", flush=True)
    end = time.monotonic() + 20
    while pid not in cb.gather([where() for _ in range(10)]) and time.monotonic() < end:
        pass
    print("works on" if time.monotonic() < end else "stuck", flush=True)
"""


@pytest.mark.parametrize(
    "wait",
    [
        "future.get()",
        "future.get(timeout=50)",
        "future.exception()",
        "cb.gather([future])",
        "cb.wait([future])",
        "list(cb.as_completed([future]))",
        "cb.progress([future])",
    ],
)
def test_an_interrupt_ends_the_wait_and_cancels_the_call(home, wait):
    with Script(WAITING.replace("{wait}", wait)) as script:
        assert script.line() == "waiting"
        time.sleep(0.1)  # so that it does wait; an interrupt before that is one, too
        sent = time.monotonic()
        script.process.send_signal(signal.SIGINT)
        assert script.line() == "interrupted"
        assert time.monotonic() - sent < 2, "0.5 s on a quiet machine"
        assert script.line() == "cancelled"
        assert script.line() == "works on"
        script.end()
        assert script.process.returncode == 0, script.errors


def test_an_interrupt_does_not_cut_the_end_of_a_client(alone):
    client = cb.up(executors=1)

    def connected():
        return Client(ClientShell(directory_of(client)), None)

    def threads():
        return [thread for thread in threading.enumerate() if thread.name == "cloudburst-client"]

    before = threads()
    others = [connected()]
    for _ in at_each_point(lambda: others[-1].down()):
        others[-1].down()  # it may have come before anything was done
        assert threads() == before
        others.append(connected())
    assert others[-1].closed


def test_calls_that_an_interrupt_keeps_from_being_sent_are_not_waited_for(alone):
    client = cb.up(executors=1)
    double = cb.function(lambda x: 2 * x, name="double")
    cb.gather(double.map(range(3)))
    for _ in at_each_point(lambda: double.map(range(3))):
        assert double(4).get(LIMIT) == 8
    eventually(lambda: not client._shell.has_calls)


def test_after_an_interrupt_of_a_local_call_others_run_in_executors_again(alone):
    cb.up(executors=1)
    double = cb.function(lambda x: 2 * x, name="double")
    assert double.local(4) == 8
    for _ in at_each_point(lambda: double.local(4)):
        assert double(4).get(LIMIT) == 8


class Late(Exception):
    """What the handler of an alarm raises, so that a wait ends."""


def test_an_alarm_that_raises_loses_no_result(alone, monkeypatch):
    client = cb.up(executors=1)
    double = cb.function(lambda x: 2 * x, name="double")
    futures = [double(0)]
    assert futures[0].get(LIMIT) == 0

    def late(number, frame):
        raise Late

    before = signal.signal(signal.SIGALRM, late)
    try:
        for _ in at_each_point(
            lambda: futures.append(double(len(futures))) or futures[-1].get(), signal.SIGALRM, Late
        ):
            assert [future.get(LIMIT) for future in futures] == [2 * n for n in range(len(futures))]
            del futures[1:]
    finally:
        signal.signal(signal.SIGALRM, before)
    eventually(lambda: not client._shell.has_calls)


@pytest.mark.parametrize("wait", ["future.detach().get()", "cb.wait([future.detach()])"])
def test_an_interrupt_leaves_a_detached_call_alone(home, wait):
    with Script(WAITING.replace("{wait}", wait)) as script:
        assert script.line() == "waiting"
        time.sleep(0.1)
        script.process.send_signal(signal.SIGINT)
        assert script.line() == "interrupted"
        assert script.line() == "goes on"
        script.process.kill()


def test_an_interrupt_while_many_calls_fly_leaves_a_client_that_works(home):
    text = """
        import signal, threading, time
        import cloudburst_nb as cb

        cb.up(executors=2)

        @cb.function
        def inc(x):
            return x + 1

        inc(0).get()
        print("ready", flush=True)
        interrupts = 0
        end = time.monotonic() + 2
        while time.monotonic() < end:
            try:
                while time.monotonic() < end:  # in here: between two rounds an interrupt comes as well
                    cb.gather(inc.map(range(20)))
                    inc(1).get()
                    cb.put("k", 1)
                    cb.get("k")
            except KeyboardInterrupt:
                interrupts += 1
        signal.signal(signal.SIGINT, signal.SIG_IGN)
        assert cb.gather(inc.map(range(100)), timeout=20) == list(range(1, 101))
        cb.put("k", 2)
        assert cb.get("k") == 2
        print(interrupts, flush=True)
        """
    with Script(text) as script:
        assert script.line() == "ready"
        for _ in range(30):
            time.sleep(0.05)
            script.process.send_signal(signal.SIGINT)
        assert int(script.line()) > 10
        script.end()
        assert script.process.returncode == 0, script.errors


def test_get_with_a_timeout_of_nothing_looks_and_goes(client):
    future = cb.function(lambda x: x, name="held")(cb.ref("failures/held"))
    with pytest.raises(CallTimeout):
        future.get(timeout=0)
    cb.put("failures/held", 1)
    assert future.get(LIMIT) == 1


@pytest.mark.parametrize("many", [False, True], ids=["one", "map"])
def test_the_first_call_of_a_cell_is_not_cut_in_two(alone, many):
    """Jupyter installs its own handler for each cell."""
    client = cb.up(executors=1)
    double = cb.function(lambda x: 2 * x, name="double")
    cut = []

    def interrupt(number, frame):
        cut.append(client._shell.loop.amid())
        raise KeyboardInterrupt

    def cell():
        return double.map([1, 2]) if many else double(1)

    assert double(0).get(LIMIT) == 0
    before = signal.signal(signal.SIGINT, interrupt)
    try:
        for _ in at_each_point(cell):
            assert not any(cut)
            assert double(2).get(LIMIT) == 4
            signal.signal(signal.SIGINT, interrupt)
    finally:
        signal.signal(signal.SIGINT, before)
