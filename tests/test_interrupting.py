"""What an interrupted wait shows, without a notebook around it."""

from __future__ import annotations

import os
import pickle
import signal
import sys
import traceback
from collections.abc import Iterator
from types import SimpleNamespace
from typing import Any

import pytest

from cloudburst_nb.interrupting import OWN, shorten, theirs
from cloudburst_runtime.shell import interrupts, processors
from cloudburst_runtime.shell.interrupts import Interrupts


def raised(text: str, filename: str, **names: Any) -> KeyboardInterrupt:
    """What running a text as this file raises."""
    try:
        exec(compile(text, filename, "exec"), names)
    except KeyboardInterrupt as error:
        return error
    raise AssertionError("it raises nothing")


def test_only_the_frames_of_others_are_left() -> None:
    inner = compile("raise KeyboardInterrupt", f"{OWN[1]}shell/loop.py", "exec")
    middle = compile("exec(inner)", f"{OWN[0]}future.py", "exec")
    error = raised("exec(middle, {'inner': inner})", "the cell", inner=inner, middle=middle)
    files = [frame.filename for frame in traceback.extract_tb(theirs(error.__traceback__))]
    assert files == [__file__, "the cell"]


def test_ipython_renders_a_marked_exception_by_them(monkeypatch: pytest.MonkeyPatch) -> None:
    def rendered(kind: object, error: object, frames: Any, tb_offset: int) -> list[str]:
        return [frame.filename for frame in traceback.extract_tb(frames)]

    shell = SimpleNamespace(InteractiveTB=SimpleNamespace(structured_traceback=rendered))
    ipython = SimpleNamespace(get_ipython=lambda: shell, __file__="/lib/IPython/__init__.py")
    monkeypatch.setitem(sys.modules, "IPython", ipython)  # type: ignore[arg-type]
    error: Any = raised("raise KeyboardInterrupt", "the cell")
    shorten(error)
    assert error._render_traceback_() == [__file__, "the cell"]


def test_a_marked_exception_travels_and_names_nothing_of_ours() -> None:
    pytest.importorskip("IPython")
    error = ValueError("no good")
    shorten(error)
    assert "_render_traceback_" in vars(error)
    data = pickle.dumps(error)
    assert b"cloudburst" not in data
    back: Any = pickle.loads(data)
    assert (type(back), back.args) == (ValueError, error.args)
    assert back._render_traceback_() == ["ValueError: no good\n"]


@pytest.fixture
def interrupted(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """The user's handler raises `KeyboardInterrupt`, and there are no clients but the test's own."""
    monkeypatch.setattr(interrupts, "_all", ())
    before = signal.signal(signal.SIGINT, signal.default_int_handler)
    yield
    signal.signal(signal.SIGINT, before)


def test_what_an_interrupt_raises_in_a_wait_is_marked_and_elsewhere_is_not(interrupted: None) -> None:
    marked: list[BaseException] = []
    interrupts = Interrupts(marked.append)
    interrupts.guard()
    interrupts.end()
    with pytest.raises(KeyboardInterrupt):
        signal.raise_signal(signal.SIGINT)
    assert marked == []
    interrupts.guard()
    signal.raise_signal(signal.SIGINT)
    with pytest.raises(KeyboardInterrupt) as found:
        interrupts.open()
    assert marked == [found.value]
    interrupts.release()


def test_an_interrupt_does_not_cut_what_is_done_about_the_last_one(interrupted: None) -> None:
    interrupts = Interrupts()
    interrupts.guard()
    interrupts.open()
    with pytest.raises(KeyboardInterrupt):
        signal.raise_signal(signal.SIGINT)
    signal.raise_signal(signal.SIGINT)
    with pytest.raises(KeyboardInterrupt):
        interrupts.end()
    interrupts.release()


def test_a_handler_that_cuts_into_a_sleep_has_all_processors(interrupted: None) -> None:
    """A thread or a process that it starts would keep the one of the sleep for good."""
    seen = []

    def sleep(seconds: float) -> list[Any]:
        signal.raise_signal(signal.SIGINT)
        return []

    signal.signal(signal.SIGINT, lambda number, frame: seen.append(os.sched_getaffinity(0)))
    interrupts = Interrupts()
    interrupts.guard()
    interrupts.open()
    processors.staying(sleep, 1.0)
    interrupts.end()
    interrupts.release()
    assert seen == [os.sched_getaffinity(0)]


def test_clients_that_take_turns_at_waiting_share_a_handler(interrupted: None) -> None:
    first, second = Interrupts(), Interrupts()
    for each in [first, second, first, second]:
        each.guard()
        signal.raise_signal(signal.SIGINT)
        with pytest.raises(KeyboardInterrupt):
            each.end()
    second.amid = lambda: True
    first.guard()
    first.opened = True
    signal.raise_signal(signal.SIGINT)  # the wait of one client runs a transition of the other
    second.amid = lambda: False
    with pytest.raises(KeyboardInterrupt):
        second.settle()
    first.opened = False
    first.end()
    first.release()
    with pytest.raises(KeyboardInterrupt):
        signal.raise_signal(signal.SIGINT)
    second.release()
    assert signal.getsignal(signal.SIGINT) is signal.default_int_handler


def test_a_handler_that_calls_the_one_before_it_is_called_once(interrupted: None) -> None:
    first, second = Interrupts(), Interrupts()
    first.guard()
    first.end()
    before: Any = signal.getsignal(signal.SIGINT)
    calls = []

    def count(number: int, frame: Any) -> None:
        calls.append(number)
        before(number, frame)

    signal.signal(signal.SIGINT, count)
    for each in (first, second):
        each.guard()
        each.end()
        with pytest.raises(KeyboardInterrupt):
            signal.raise_signal(signal.SIGINT)
    assert calls == [signal.SIGINT] * 2
    first.release()
    second.release()
    assert signal.getsignal(signal.SIGINT) is count
    with pytest.raises(KeyboardInterrupt):
        signal.raise_signal(signal.SIGINT)


def test_a_handler_that_was_put_back_is_in_force_again(interrupted: None) -> None:
    interrupts = Interrupts()
    interrupts.guard()
    interrupts.end()
    before = signal.signal(signal.SIGINT, lambda number, frame: None)
    interrupts.guard()
    interrupts.end()
    signal.raise_signal(signal.SIGINT)
    signal.signal(signal.SIGINT, before)
    with pytest.raises(KeyboardInterrupt):
        signal.raise_signal(signal.SIGINT)
    interrupts.release()
    assert signal.getsignal(signal.SIGINT) is signal.default_int_handler
