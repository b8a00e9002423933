"""The thread that reads while no other does, and that calls users' callbacks.

Law: this file says when that thread is to read; how is the `loop`'s business. It steps in when the foreground
has been away for `AWAY_MS`, and sleeps for good while the foreground waits and nothing happens: an idle
process has no wake-ups but its timers'. The foreground only counts its visits, which wakes nobody.
"""

from __future__ import annotations

import contextlib
import sys
import threading
from collections import deque
from collections.abc import Callable

from cloudburst_runtime.shell import threads

AWAY_MS = 25.0
"""How long the foreground is away before the background thread reads in its place."""

HURRIED_MS, HURRIED_TURNS = 2.0, 25
"""The same, for so many turns, when work is left that goes on only if somebody reads. To look so often at all
times would slow a foreground down that makes call after call."""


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
        What it is to call, and to take out.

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
    """

    def __init__(self, callbacks: deque[Callable[[], None]]) -> None:
        self.visits = 0
        self.attended = self.dormant = False
        self.bell = Bell()
        self._callbacks = callbacks
        self._eager = self._stopped = False
        self._hurried = 0
        self._thread: threading.Thread | None = None

    def start(self, name: str, read: Callable[[], None]) -> None:
        """Start the thread; ``read`` returns when the foreground is back, or there are callbacks."""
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

    def stop(self) -> None:
        """End the thread once it has called the callbacks that are due, and wait some seconds for that."""
        self._stopped = True
        self.bell.ring()
        if self._thread is not None and self._thread is not threading.current_thread():
            self._thread.join(timeout=5)

    def _run(self, read: Callable[[], None]) -> None:
        while not self._stopped or self._callbacks:
            if self._callbacks:
                _call(self._callbacks.popleft())
            elif self.attended:
                self._doze()
            elif self._is_away():
                read()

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
            if self.attended and self.visits == visits and not self._callbacks:
                self.bell.wait()
            self.dormant = False

    def _is_away(self) -> bool:
        """True once the foreground has been outside for a while, or somebody is eager."""
        visits = self.visits
        self.bell.wait(0 if self._eager else self._turn_seconds())
        away = not self.attended and not self._stopped and (self._eager or self.visits == visits)
        self._eager = False
        return away


def _call(callback: Callable[[], None]) -> None:
    try:
        callback()
    except BaseException:  # a warning may be an error; without this thread nobody would read
        sys.excepthook(*sys.exc_info())
