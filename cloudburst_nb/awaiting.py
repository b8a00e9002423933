"""Awaiting a future on an asyncio event loop: there, too, whoever waits reads.

Law: the event loop watches the client's sockets while something is awaited, and reads them in its own
thread; a hop through the background thread would double the latency. That thread still takes over if the
event loop is busy with something else for long, so nothing depends on the event loop's diligence.
"""

from __future__ import annotations

import asyncio
import contextlib
import threading
from collections.abc import Callable
from math import inf
from typing import TYPE_CHECKING, Any

from cloudburst_runtime.shell.clock import now_ms

if TYPE_CHECKING:
    from cloudburst_nb.future import CloudburstFuture
    from cloudburst_runtime.shell.loop import Loop

MANY = 4
"""While less is awaited, each further future is looked for at once: its call may be short."""
BEAT_SECONDS = 0.1
"""An interrupt of a notebook's top-level await is only noticed when the event loop turns."""
SOONEST_SECONDS = 0.001
"""The event loop is not to spin while a timer is overdue that another thread, which reads, will fire."""


class Watch:
    """An event loop's interest in a client's sockets, for as long as something is awaited there."""

    def __init__(self, events: asyncio.AbstractEventLoop, loop: Loop) -> None:
        self._events = events
        self._loop = loop
        self.count = 0
        self.reads = False
        """Whether the event loop reads, and so is awake: a signal handler may read while it sleeps."""
        self._watching = -1
        self._beat: asyncio.TimerHandle | None = None
        self._beats_for = inf
        """The time of the client's next timer, when the beat was set."""
        self._looks_soon = False

    def begin(self) -> None:
        """One more is awaited."""
        self.count += 1
        if self.count > 1:
            self._look_soon()
        else:
            self._set_beat()
            fd = self._loop.hub.fileno()
            if fd >= 0:
                with contextlib.suppress(NotImplementedError, OSError):
                    self._events.add_reader(fd, self._read)
                    self._watching = fd
                    self._loop.watched += 1
                    self._loop.glance()  # for what came before that
            if self._watching < 0:
                self._loop.nudge()

    def end(self) -> None:
        """One less is awaited."""
        self.count -= 1
        if not self.count:
            if self._beat is not None:
                self._beat.cancel()
                self._beat = None
            if self._watching >= 0:
                self._events.remove_reader(self._watching)
                self._watching = -1
                self._loop.watched -= 1
            _watches.pop((id(self._events), id(self._loop)), None)

    def _look_soon(self) -> None:
        """Look once for all that begin to wait in this turn of the event loop: their calls leave together."""
        if not self._looks_soon:
            self._looks_soon = True
            self._events.call_soon(self._look)

    def _look(self) -> None:
        self._looks_soon = False
        self._read()

    def _read(self) -> None:
        self.reads = True
        try:
            self._loop.glance()
        finally:
            self.reads = False
        if self._loop.due < self._beats_for and self.count:
            self._set_beat()

    def _again(self) -> None:
        """Turn the event loop, and let the client's timers fire, now and then."""
        self._loop.glance()
        if self.count:
            self._set_beat()

    def _set_beat(self) -> None:
        """In time for the client's next timer, too, which may be the time-out of what is awaited."""
        if self._beat is not None:
            self._beat.cancel()
        self._beats_for = self._loop.due
        seconds = max((self._beats_for - now_ms()) / 1000, SOONEST_SECONDS)
        self._beat = self._events.call_later(min(seconds, BEAT_SECONDS), self._again)


_watches: dict[tuple[int, int], Watch] = {}


def _watch(events: asyncio.AbstractEventLoop, loop: Loop) -> Watch:
    return _watches.setdefault((id(events), id(loop)), Watch(events, loop))


def awaits_many(loop: Loop) -> bool:
    """Whether the running event loop awaits so much that one look is for all."""
    watch = _watches.get((id(asyncio.get_running_loop()), id(loop)))
    return watch is not None and watch.count >= MANY


class Arrival:
    """What an event loop goes through until a future has its outcome; being cancelled cancels the call.

    It has no ``throw``, so Python raises a cancellation where the user awaits: what asyncio makes of that,
    such as the error of a time-out, shows no frames of this package.

    Parameters
    ----------
    gives
        Whether it ends with the outcome; else that is not even decoded.
    """

    def __init__(self, future: CloudburstFuture, gives: bool = True) -> None:
        try:
            events = asyncio.get_running_loop()
        except RuntimeError:
            raise RuntimeError(
                "a call can be awaited where an event loop of asyncio runs; elsewhere, as in trio, have a "
                "thread wait for it: await trio.to_thread.run_sync(future.get)"
            ) from None
        loop = future._client._shell.loop
        self._future, self._gives = future, gives
        self._arrived = events.create_future()
        self._arrived.add_done_callback(self._over)
        self._waiting = self._arrived.__await__()
        self._watch = _watch(events, loop)
        self._watch.begin()
        self._waits = True
        self._events, self._thread = events, threading.get_ident()
        future._subscribe(self._tell)

    def __iter__(self) -> Arrival:
        return self

    def __next__(self) -> Any:
        return next(self._future._at_hand() if self._gives and self._arrived.done() else self._waiting)

    def _tell(self, _: CloudburstFuture) -> None:
        with contextlib.suppress(RuntimeError):  # that event loop is closed: nobody waits there any more
            if self._watch.reads and threading.get_ident() == self._thread:
                self._settle()
            else:
                self._events.call_soon_threadsafe(self._settle)

    def _settle(self) -> None:
        if not self._arrived.done():
            self._arrived.set_result(None)

    def _over(self, arrived: asyncio.Future[None]) -> None:
        if arrived.cancelled():
            self._future._give_up()
        self.close()

    def close(self) -> None:
        """Nobody waits here any more. Python also calls it for a coroutine that is dropped."""
        if self._waits:
            self._waits = False
            self._watch.end()


class _Callback(Arrival):
    """Calls a function in the event loop then, unless it was removed."""

    def __init__(self, future: CloudburstFuture, callback: Callable[[CloudburstFuture], object]) -> None:
        self._callback = callback
        super().__init__(future)

    def _over(self, arrived: asyncio.Future[None]) -> None:
        if remove_callback(self._future, self._callback):
            self._callback(self._future)


_callbacks: dict[tuple[CloudburstFuture, object], _Callback] = {}


def add_callback(future: CloudburstFuture, callback: Callable[[CloudburstFuture], object]) -> None:
    """Have the running event loop call it when there is an outcome."""
    _callbacks[future, callback] = _Callback(future, callback)


def remove_callback(future: CloudburstFuture, callback: object) -> int:
    """Take that back, and let the call go on; 1 if it was still to be called."""
    if (arrival := _callbacks.pop((future, callback), None)) is None:
        return 0
    arrival.close()
    future._unsubscribe(arrival._tell)
    return 1
