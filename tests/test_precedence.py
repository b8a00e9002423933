"""The main thread waits for one that has precedence; never for good, and only amid user code."""

from __future__ import annotations

import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from cloudburst_runtime.shell import precedence
from cloudburst_runtime.shell.precedence import Precedence

LIMIT = 60.0


class Computing:
    """The main thread counts, while another one has precedence."""

    def __init__(self, run: object = 1) -> None:
        self.precedence, self.count = Precedence(lambda: run), 0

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


@pytest.fixture
def patient(monkeypatch):
    monkeypatch.setattr(precedence, "WAIT_SECONDS_MAX", LIMIT)


@pytest.mark.usefixtures("patient")
def test_user_code_waits_each_time():
    computing = Computing()
    for _ in range(3):
        computing.beside(computing.stands_still)


@pytest.mark.usefixtures("patient")
def test_the_runtime_does_not():
    computing = Computing(run=None)
    computing.beside(computing.goes_on)


def test_user_code_goes_on_if_the_other_thread_waits_for_it():
    computing = Computing()
    computing.beside(computing.goes_on)


@pytest.mark.usefixtures("patient")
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


def test_user_code_that_stays_in_c_is_asked_once(monkeypatch):
    asked, runs = [], iter([1, 1, 1, 2, 2])
    monkeypatch.setattr(precedence, "_add_pending_call", lambda *_: asked.append(True))
    taking = Precedence(runs.__next__)
    for _ in range(5):
        taking.take(int)
    assert len(asked) == 2
