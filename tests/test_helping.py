"""Work that two threads share: each piece is done once, and none after the end."""

from __future__ import annotations

import queue
import threading
from functools import partial
from types import SimpleNamespace

import pytest

from cloudburst_runtime.shell import helping
from cloudburst_runtime.shell.helping import share

LIMIT = 60.0


def helped_by(monkeypatch: pytest.MonkeyPatch, put) -> None:
    monkeypatch.setattr(helping, "helper", lambda: SimpleNamespace(put=put))


def fail(error: type[BaseException]) -> None:
    raise error


@pytest.mark.parametrize(
    "helper", [helping.helper, lambda: None, queue.SimpleQueue], ids=["real", "none", "busy"]
)
def test_each_piece_is_done_once(helper, monkeypatch):
    monkeypatch.setattr(helping, "helper", helper)
    done = []
    share(partial(done.append, number) for number in range(1_000))
    assert sorted(done) == list(range(1_000))


def test_the_end_waits_for_the_piece_that_the_other_thread_has_begun(monkeypatch):
    helped_by(monkeypatch, lambda work: threading.Thread(target=work).start())
    caller, both, ended, seen = threading.current_thread(), threading.Barrier(2), threading.Event(), []

    def piece():
        both.wait(LIMIT)
        if threading.current_thread() is not caller:
            seen.append(ended.wait(0.05))

    share([piece, piece])
    ended.set()
    assert seen == [False]


def test_what_the_other_thread_raises_the_caller_does_and_the_rest_is_left_out(monkeypatch):
    def at_once(work):
        thread = threading.Thread(target=work)
        thread.start()
        thread.join(LIMIT)

    helped_by(monkeypatch, at_once)
    with pytest.raises(MemoryError):
        share([partial(fail, MemoryError), pytest.fail])


def test_who_comes_to_help_after_an_interrupt_does_nothing(monkeypatch):
    late, done = [], []
    helped_by(monkeypatch, late.append)
    with pytest.raises(KeyboardInterrupt):
        share([partial(fail, KeyboardInterrupt), partial(done.append, 1)])
    late[0]()
    assert not done
