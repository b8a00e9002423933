"""Reading while user code runs that may take a while: at once, and only if something comes.

Law: such a look comes on top of all other reading; whatever it misses, the `background` thread reads later.
A run during which nothing comes costs two system calls, and no other thread asks for the interpreter.

The sentry's thread sleeps on the hub's descriptor, and only for as long as a run lasts. That would wake it
with each answer that a function waits for, and not with what peers leave in memory meanwhile (`lines`). So
after a wait it is an alarm that has the watch taken up again. Without epoll, that alarm is all there is.
"""

from __future__ import annotations

import select
import threading
import time

from cloudburst_runtime.ids import Millis
from cloudburst_runtime.shell import threads, unattended
from cloudburst_runtime.shell.alarm import Alarm
from cloudburst_runtime.shell.clock import now_ms
from cloudburst_runtime.shell.loop import Loop

PAUSE_MS = 0.5
"""Between two looks: a stream of messages is not to take the interpreter from user code with each."""

LATER_MS = 2.0
"""So long after a wait at most, and half of it at least, the watch is taken up again."""


class Sentry:
    """That of one loop."""

    def __init__(self, loop: Loop) -> None:
        self._on_duty = False
        self._loop = loop
        self._fd = loop.hub.fileno()
        self._epoll = select.epoll() if self._fd >= 0 else None
        self._watches = False
        self._alarm = Alarm(self._look)
        self._due: Millis = 0.0
        self._lock = threading.RLock()

    def start(self) -> None:
        """Start its thread."""
        if self._epoll is not None:
            threads.needed("cloudburst-sentry", self._run)

    def begin(self) -> None:
        """User code is about to run, or runs longer than was to be expected."""
        self._on_duty = True
        self._watch()

    def end(self) -> None:
        """It has run."""
        self._on_duty = False
        self.pause()

    def pause(self) -> None:
        """It is about to wait, and reads meanwhile."""
        with self._lock:
            if self._watches and self._epoll is not None:
                self._watches = False
                self._epoll.unregister(self._fd)

    def resume(self) -> None:
        """It has waited, and may soon do so again."""
        if self._on_duty and (now := now_ms()) > self._due - LATER_MS / 2:
            self._due = now + LATER_MS
            self._alarm.try_to_set(self._due)

    def _watch(self) -> None:
        with self._lock:
            if not self._on_duty:
                return
            if self._epoll is None or self._loop.hub.looks:
                self.resume()
            else:
                arm = self._epoll.modify if self._watches else self._epoll.register
                arm(self._fd, select.EPOLLIN | select.EPOLLONESHOT)
                self._watches = True

    def _run(self) -> None:
        assert self._epoll is not None
        while True:
            self._epoll.poll(-1, 1)
            unattended.attempt(self._look)
            time.sleep(PAUSE_MS / 1000)

    def _look(self) -> None:
        self._loop.with_precedence(self._look_and_watch)

    def _look_and_watch(self) -> None:
        if self._on_duty and self._loop.look():  # else another thread reads
            self._watch()
