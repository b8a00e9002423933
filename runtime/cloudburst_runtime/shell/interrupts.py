"""^C and the loop: an interrupt must not cut a core's transition in two; nor an alarm whose handler raises.

Law: while the main thread is in a transition, or in a section of another kind, an interrupt is noted, and
raised when that is over. However many clients a process has, it has one handler, which asks each of them.
"""

from __future__ import annotations

import _signal  # type: ignore[import-not-found]
import contextlib
import os
import signal
import sys
import threading
from collections.abc import Callable, Iterator
from typing import Any

from cloudburst_runtime.shell import affinity

_getsignal = _signal.getsignal
"""What ``signal.getsignal`` calls before it spends microseconds on making an enum of the answer."""
interrupting = int(signal.SIGINT)
"""The signal that interrupts; an executor, which ^C is not for, has another one."""
ALARM = int(getattr(signal, "SIGALRM", interrupting))
"""Its handlers raise as well, to end what takes long. They are put off in the same way."""

_all: tuple[Interrupts, ...] = ()
"""Those of the clients that are open."""


def _forget_all() -> None:
    """In a forked child: nobody would end the sections that its parent was in."""
    global _all
    _all = ()


os.register_at_fork(after_in_child=_forget_all)


class _Handler:
    """What stands in front of the handler that was in force.

    Each knows its own: user code may put a handler of its own in front of ours, and call ours from there, or
    put ours back later.
    """

    __slots__ = ("previous",)

    def __init__(self, previous: Callable[[int, Any], Any]) -> None:
        self.previous = previous

    def __call__(self, number: int, frame: Any) -> None:
        within: Interrupts | None = None
        for each in _all:
            if each.defers():
                each.pending[number] = self
                return
            if each.opened:
                within = each
        affinity.free()  # amid a sleep: what the handler starts would have a single processor for good
        if within is None:
            self.previous(number, frame)
        else:
            within.interrupt(self, number, frame)


def _stand_before(number: int) -> None:
    """Put a handler of ours in front of the one in force, if there is one."""
    handler = _getsignal(number)
    if callable(handler):
        signal.signal(number, _Handler(handler))


@contextlib.contextmanager
def put_off() -> Iterator[None]:
    """An interrupt of the main thread waits until this block is over, if this process has a client."""
    guarding = next((each for each in _all if each.guard()), None)
    try:
        yield
    finally:
        if guarding is not None:
            guarding.end()


class Interrupts:
    """Defers SIGINT amid transitions, and while the main thread is in a section between `guard` and `end`.

    Within a section, what lies between `open` and the setting of ``opened`` to False may be interrupted.

    Parameters
    ----------
    mark
        Is given what an interrupt raises in a section, before anybody else sees it.
    amid
        Whether the thread that asks is amid a transition. Who ends one looks at ``pending``.

    Attributes
    ----------
    pending
        By signal, the handlers that interrupts have come to which have to wait.
    """

    def __init__(
        self,
        mark: Callable[[BaseException], None] = lambda error: None,
        amid: Callable[[], bool] = lambda: False,
    ) -> None:
        global _all
        self._mark = mark
        self.amid = amid
        self.opened = False
        self.pending: dict[int, _Handler] = {}
        self._depth = 0
        self._main = threading.main_thread().ident
        _all = (*_all, self)

    def prepare(self) -> bool:
        """Have a handler of ours in front of the one in force, if this is the main thread; whether it is.

        Jupyter installs its own handler for each cell, so this is looked at each time; it costs a look-up.
        """
        if threading.get_ident() != self._main:
            return False
        if type(_getsignal(interrupting)) is not _Handler:
            _stand_before(interrupting)
        alarm = _getsignal(ALARM)
        if type(alarm) is not _Handler and callable(alarm):  # mostly there is none
            _stand_before(ALARM)
        return True

    def guard(self) -> bool:
        """Begin a section, if this is the main thread; whether it is."""
        if not self.prepare():
            return False
        self._depth += 1
        return True

    def end(self) -> None:
        """End a section; an interrupt that came meanwhile is raised now."""
        self._depth -= 1
        if self.pending:
            self.settle()

    def settle(self) -> None:
        """A transition is over: an interrupt that came meanwhile is raised now, unless a section goes on."""
        if not self._depth and threading.get_ident() == self._main and not self.amid():
            self._raise()

    def open(self) -> None:
        """Let interrupts through; one that is pending is raised now."""
        self.opened = True
        if self.pending:
            self._raise()

    def release(self) -> None:
        """Its client is closed; with the last one goes our handler."""
        global _all
        _all = tuple(each for each in _all if each is not self)
        if not _all and threading.get_ident() == self._main:
            for number in (interrupting, ALARM):
                handler = _getsignal(number)
                if type(handler) is _Handler:
                    signal.signal(number, handler.previous)

    def is_within(self) -> bool:
        """Whether the main thread is in a section, be it open, or who asks is amid a transition."""
        return self._depth > 0 or self.amid()

    def defers(self) -> bool:
        """Whether an interrupt has to wait: the main thread is in a transition or a section of this one."""
        return self.amid() or (self._depth > 0 and not self.opened)

    def _raise(self) -> None:
        if self.pending:
            number, handler = self.pending.popitem()
            try:
                self.interrupt(handler, number, sys._getframe())
            finally:
                self._raise()

    def interrupt(self, handler: _Handler, number: int, frame: Any) -> None:
        """Do what an interrupt does here, and mark what it raises."""
        try:
            handler.previous(number, frame)
        except BaseException as error:
            self.opened = False  # the wait is over; the next one is not to cut what it does at its end
            self._mark(error)
            raise


def ending_signals() -> list[int]:
    """The signals that ask a command to end; SIGHUP not under ``nohup``."""
    hangs_up = [] if signal.getsignal(signal.SIGHUP) is signal.SIG_IGN else [signal.SIGHUP]
    return [signal.SIGINT, signal.SIGTERM, *hangs_up]
