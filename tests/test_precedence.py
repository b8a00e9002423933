"""The main thread waits for one that has precedence; never for good, and only amid user code."""

from __future__ import annotations

import signal
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from cloudburst_runtime.shell.precedence import SIGNAL, WAIT_SECONDS_MAX, Precedence

LIMIT = 60.0


class Computing:
    """The main thread counts, while another one has precedence."""

    def __init__(self, in_user_code: bool = True, seconds: float = LIMIT) -> None:
        self.precedence, self.count = Precedence(lambda: in_user_code), 0
        self.precedence.install(seconds)

    def beside(self, act) -> None:
        ended = []
        with ThreadPoolExecutor(1) as pool:
            taken = pool.submit(self._take, act, self.count, ended)
            while not ended:
                self.count += 1
            taken.result()

    def _take(self, act, count, ended) -> None:
        try:
            self.goes_on(count)
            self.precedence.take(act)
        finally:
            ended.append(True)

    def stands_still(self) -> None:
        before = self.count
        time.sleep(0.05)
        assert self.count <= before + 1

    def goes_on(self, count: int | None = None) -> None:
        before, until = self.count if count is None else count, time.monotonic() + LIMIT / 2
        while self.count <= before + 1:
            assert time.monotonic() < until
            time.sleep(0.001)


@pytest.fixture(autouse=True)
def handler(monkeypatch):
    monkeypatch.setattr(signal, "set_wakeup_fd", signal.set_wakeup_fd)
    before = signal.getsignal(SIGNAL)
    yield
    signal.signal(SIGNAL, before)


def test_user_code_waits_each_time():
    computing = Computing()
    for _ in range(3):
        computing.beside(computing.stands_still)


def test_the_runtime_does_not():
    computing = Computing(in_user_code=False)
    computing.beside(computing.goes_on)


def test_user_code_goes_on_if_the_other_thread_waits_for_it():
    computing = Computing(seconds=WAIT_SECONDS_MAX)
    computing.beside(computing.goes_on)


def test_what_a_signal_raises_amid_the_wait_reaches_user_code(request):
    def interrupt():
        computing.stands_still()
        signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR2)
        time.sleep(0.05)

    before = signal.signal(signal.SIGUSR2, lambda *_: 1 / 0)
    request.addfinalizer(lambda: signal.signal(signal.SIGUSR2, before))
    computing = Computing()
    with pytest.raises(ZeroDivisionError):
        computing.beside(interrupt)


def test_a_handler_that_user_code_has_set_hears_nothing():
    computing, heard = Computing(), []
    signal.signal(SIGNAL, lambda number, _: heard.append(number))
    computing.beside(computing.goes_on)
    assert not heard


def test_nor_does_an_event_loop_that_signals_wake():
    computing, (ours, theirs) = Computing(), socket.socketpair()
    with ours, theirs:
        theirs.setblocking(False)
        before = signal.set_wakeup_fd(theirs.fileno())
        try:
            computing.beside(int)
        finally:
            assert signal.set_wakeup_fd(before) == theirs.fileno()
        with pytest.raises(BlockingIOError):
            ours.recv(1, socket.MSG_DONTWAIT)
