"""The thread that reads while no other does, and the one that calls users' callbacks.

Law: this file says when the first is to read; how is the `loop`'s business. It steps in when the foreground
has been away for `AWAY_MS`, and sleeps for good while the foreground waits and nothing happens: an idle
process has no wake-ups but its timers'. The foreground only counts its visits, which wakes nobody.

A callback may take long, and calls that nobody waits for go on only while somebody reads. So with the first
callback it starts the second thread; only where there can be no more threads it calls them itself.
"""

from __future__ import annotations

import contextlib
import sys
import threading
from collections import deque
from collections.abc import Callable

from cloudburst_runtime.shell import threads, unattended
from cloudburst_runtime.steady import monotonic

AWAY_MS = 25.0
"""How long the foreground is away before the background thread reads in its place."""

HURRIED_MS, HURRIED_TURNS = 2.0, 25
"""The same, for so many turns, when work is left that goes on only if somebody reads. To look so often at all
times would slow a foreground down that makes call after call."""

STOP_SECONDS_MAX = 5.0
"""How long the callbacks that are due are waited for, at the end."""


class Bell:
    """Wakes one thread. Unlike an event's, its methods may be cut by a finalizer that calls them."""

    def __init__(self) -> None:
        self._silent = threading.Lock()
        self._silent.acquire()

    def ring(self) -> None:
        """End the wait that goes on, or else the next."""
        if self._silent.locked():
            with contextlib.suppress(RuntimeError):  # another thread was faster
                self._silent.release()

    def wait(self, timeout: float = -1) -> bool:
        """Whether it has rung within so many seconds."""
        return self._silent.acquire(timeout=timeout)


class Background:
    """That of one loop.

    Parameters
    ----------
    callbacks
        What is to be called, in this order, and taken out.

    Attributes
    ----------
    visits
        Grows whenever the foreground begins or ends a wait, or glances.
    attended
        Whether the foreground waits, and reads meanwhile.
    dormant
        Whether the thread sleeps until it is told that this is over.
    bell
        Wakes it.
    callers_bell
        Wakes who sees to the callbacks.
    """

    def __init__(self, callbacks: deque[Callable[[], None]]) -> None:
        self.visits = 0
        self.attended = self.dormant = False
        self.bell = self.callers_bell = Bell()
        self._callbacks = callbacks
        self._eager = self._stopped = self._reading_ended = False
        self._hurried = 0
        self._thread: threading.Thread | None = None
        self._caller: threading.Thread | None = None

    @property
    def has_callbacks(self) -> bool:
        """Whether some are due that have no thread of their own."""
        return self._caller is None and bool(self._callbacks)

    def start(self, name: str, read: Callable[[], None]) -> None:
        """Start the thread; ``read`` returns when the foreground is back, or it `has_callbacks`."""
        self._thread = threads.needed(name, lambda: self._run(read))

    def nudge(self) -> None:
        """Have it read at once, and soon again should the foreground come between."""
        self._eager, self._hurried = True, HURRIED_TURNS
        self.bell.ring()

    def hurry(self) -> None:
        """Have it read soon, unless the foreground does."""
        was, self._hurried = self._hurried, HURRIED_TURNS
        if not was:
            self.visits += 1  # the foreground is here just now
            self.bell.ring()

    def stop(self, end_reading: Callable[[], None]) -> None:
        """End the threads once the callbacks that are due were called, and wait some seconds for that.

        ``end_reading``: returns when no other thread can leave a callback any more.
        """
        self._stopped = True
        deadline = monotonic() + STOP_SECONDS_MAX
        self.bell.ring()
        _join(self._thread, deadline)
        end_reading()
        self._reading_ended = True
        self.callers_bell.ring()
        _join(self._caller, deadline)

    def _run(self, read: Callable[[], None]) -> None:
        while not self._stopped or self.has_callbacks:
            if self._callbacks and self._caller is not None:
                self.callers_bell.ring()  # who has left them may have been interrupted before he rang
            if self.has_callbacks:
                self._start_caller()
            elif self.attended:
                self._doze()
            elif self._is_away():
                unattended.attempt(read)

    def _start_caller(self) -> None:
        try:
            self._caller = threads.needed("cloudburst-callbacks", self._call_back)
        except threads.NoThread:
            _call(self._callbacks.popleft())

    def _call_back(self) -> None:
        self.callers_bell = Bell()  # who has rung the other one has left his callback before
        while not self._reading_ended or self._callbacks:
            if self._callbacks:
                _call(self._callbacks.popleft())
            else:
                self.callers_bell.wait()

    def _turn_seconds(self) -> float:
        if not self._hurried:
            return AWAY_MS / 1000
        self._hurried -= 1
        return HURRIED_MS / 1000

    def _doze(self) -> None:
        """The foreground reads. Look again in a while; if nothing happened at all, sleep until it leaves."""
        visits = self.visits
        if not self.bell.wait(self._turn_seconds()) and self.attended and self.visits == visits:
            self.dormant = True
            if self.attended and self.visits == visits and not self.has_callbacks:
                self.bell.wait()
            self.dormant = False

    def _is_away(self) -> bool:
        """True once the foreground has been outside for a while, or somebody is eager."""
        visits = self.visits
        self.bell.wait(0 if self._eager else self._turn_seconds())
        away = not self.attended and not self._stopped and (self._eager or self.visits == visits)
        self._eager = False
        return away


def _join(thread: threading.Thread | None, deadline: float) -> None:
    if thread is not None and thread is not threading.current_thread():
        thread.join(max(0.0, deadline - monotonic()))


def _call(callback: Callable[[], None]) -> None:
    try:
        callback()
    except BaseException:  # a warning may be an error; the next ones are due all the same
        sys.excepthook(*sys.exc_info())
