"""Hints about executors, written where they and the scheduler can read them: whose function has made calls,
and when the next *heartbeat* of each is due: C code that keeps the interpreter lets it give none.

Law: the board is a hint. It may miss an executor whose place another has taken, or mistake the two, and name
one that was killed; nobody waits for it, and nothing is locked.

To tell each other by messages, all would have to wake all at the beginning and the end of each such run.
"""

from __future__ import annotations

import math
import mmap
from typing import NamedTuple
from zlib import crc32

from cloudburst_runtime.ids import Millis, PeerName

PLACES = 4_096
"""An executor's place follows from its name. It writes a checksum of that, for names are never used again."""

_UNSEEN, _WAITS, _GOES_ON = range(3)


class Heartbeat(NamedTuple):
    """The words of one executor."""

    due: memoryview[float]
    """When the next one is; 0 while no user code runs."""
    listeners: memoryview[int]
    """How many threads of user code wait, and read meanwhile. Then none is due: to wake up for it would take
    twenty times what a server uses that waits for mail."""


class Board:
    """Memory that a process shares with those that it forks afterwards.

    Attributes
    ----------
    own
        Whom this process has put on it, if anybody.

    Examples
    --------
    >>> board = Board()
    >>> board.write("e1")
    >>> board.names("e1"), board.names("e2")
    (True, False)
    >>> board.waits("e1") is None
    True
    >>> for does in (True, False):
    ...     board.note_waiting(does)
    ...     board.waits("e1")
    True
    False
    >>> board.wipe()
    >>> board.names("e1")
    False
    >>> heartbeat = board.enrol("e1")
    >>> heartbeat.due[0] = 100.0
    >>> board.beat_due("e1"), board.beat_due("e2")
    (100.0, None)
    >>> heartbeat.listeners[0] += 1
    >>> board.beat_due("e1")
    inf
    """

    def __init__(self) -> None:
        self._marks = memoryview(mmap.mmap(-1, 4 * PLACES)).cast("I")
        self._states = mmap.mmap(-1, PLACES)
        self._enrolled = memoryview(mmap.mmap(-1, 4 * PLACES)).cast("I")
        self._dues = memoryview(mmap.mmap(-1, 8 * PLACES)).cast("d")
        self._listeners = memoryview(mmap.mmap(-1, 4 * PLACES)).cast("i")
        self._place = 0
        self.own: PeerName = ""

    def enrol(self, name: PeerName) -> Heartbeat:
        """Take a place for the heartbeats of a new executor, whoever had it before."""
        mark = crc32(name.encode())
        place = mark % PLACES
        self._dues[place], self._listeners[place], self._enrolled[place] = 0.0, 0, mark
        return Heartbeat(self._dues[place : place + 1], self._listeners[place : place + 1])

    def beat_due(self, name: PeerName) -> Millis | None:
        """When the next heartbeat of this executor is: infinity while it has listeners, None if it runs no
        user code."""
        mark = crc32(name.encode())
        place = mark % PLACES
        due = self._dues[place]
        if not due or self._enrolled[place] != mark:
            return None
        return math.inf if self._listeners[place] else due

    def write(self, name: PeerName) -> None:
        """What the executor of this process runs has made a call."""
        mark, self.own = crc32(name.encode()), name
        self._place = mark % PLACES
        self._states[self._place] = _UNSEEN
        self._marks[self._place] = mark

    def note_waiting(self, does: bool) -> None:
        """It begins to wait for calls, or goes on."""
        if self.own:
            self._states[self._place] = _WAITS if does else _GOES_ON

    def waits(self, name: PeerName) -> bool | None:
        """What this executor has noted of that; None if nothing, as of a function that polls."""
        state = self._states[crc32(name.encode()) % PLACES]
        return state == _WAITS if state != _UNSEEN and self.names(name) else None

    def wipe(self) -> None:
        """That has ended."""
        name, self.own = self.own, ""
        if self.names(name):
            self._marks[crc32(name.encode()) % PLACES] = 0

    def names(self, name: PeerName) -> bool:
        """Whether this executor is on it."""
        mark = crc32(name.encode())
        return self._marks[mark % PLACES] == mark
