"""Reads and writes of keys that this process is entrusted with: without the store (`anna.entrusted`).

Law: decides nothing. What a write is, the core says; whether the store finds it, the buffer and the marks.
"""

from __future__ import annotations

import contextlib
import mmap
import os
from collections.abc import Callable, Iterable

from cloudburst_runtime.anna.marks import PLACES, Marks
from cloudburst_runtime.anna.own import Own
from cloudburst_runtime.ids import NODE
from cloudburst_runtime.lattices import AnyLattice
from cloudburst_runtime.lattices.wrap import shared_in
from cloudburst_runtime.messages import Put
from cloudburst_runtime.shell.arena import Arena
from cloudburst_runtime.shell.buffer import WriteBuffer
from cloudburst_runtime.shell.holding import HOLDING
from cloudburst_runtime.shell.loop import Loop
from cloudburst_runtime.shell.names import MARKS_NAME
from cloudburst_runtime.vectors import Vector


class Leaving:
    """One process's way to leave writes for the node's store.

    Parameters
    ----------
    loop
        Of the process.
    own
        The keys that it is entrusted with.
    arena
        Where its large values lie.
    """

    def __init__(self, loop: Loop, own: Own, arena: Arena) -> None:
        self._loop = loop
        self._own = own
        self._arena = arena
        self._marks: Marks | None = None

    def write(self, key: str, delta: AnyLattice, known: Callable[[], Vector]) -> bool:
        """Leave a write; False if it has to be put in the ordinary way.

        ``known``: the changes that the writer may have known of. No interrupt is to come between this and
        that put, so the caller has begun a section (`Interrupts.guard`).
        """
        own = self._own
        if key not in own.keys and (not own.begins or self._is_marked(key)):
            return False
        hub, done = self._loop.hub, False
        with self._loop.lock:
            buffer = hub.buffer(NODE)
            if buffer is not None:
                withdrawn = buffer.withdrawals.count
                left = own.write(key, delta, buffer.withdrawals, known)
                if left is not None:
                    try:
                        if left.large:
                            done = self._leave_large(buffer, left.put, withdrawn)
                        else:
                            done = hub.leave(NODE, buffer, left.put, withdrawn) and not (
                                left.begins and self._is_marked(key)
                            )
                        if done:
                            own.wrote(left)
                        else:
                            own.missed(left, delta)
                    except BaseException:  # of a signal handler that is not put off
                        own.doubt(key)
                        raise
            if HOLDING.ended:  # values that the store has taken: nobody else may come by here for long
                HOLDING.settle()
        return done

    def _leave_large(self, buffer: WriteBuffer, put: Put, withdrawn: int) -> bool:
        """Leave a value that lies in shared memory, which stays there even if this process ends now."""
        [shared] = shared_in(put.lattice)
        if buffer.keeps() or not self._arena.pledge(shared):
            return False
        buffer.on_taken = self._arena.redeem
        if self._loop.hub.leave(NODE, buffer, put, withdrawn, large=True):
            return True
        self._arena.redeem()
        return False

    def are_unwatched(self, keys: Iterable[str]) -> bool:
        """`Own.are_unwatched`, if this process sees the store's marks."""
        buffer, marks = self._loop.hub.buffer(NODE), self._marks
        if buffer is None or marks is None:
            return False
        return self._own.are_unwatched(keys, marks, buffer.withdrawals)

    def _is_marked(self, key: str) -> bool:
        if self._marks is None:
            self._marks = self._find_marks()
        return self._marks.bears(key)

    def _find_marks(self) -> Marks:
        """The store's; for a process that cannot see them, all keys seem to have one."""
        hub = self._loop.hub
        if hub.buffer(NODE) is not None:
            with contextlib.suppress(OSError):
                return marks_in(hub.directory)
        return Marks(bytearray(b"\1"))

    def read(self, keys: list[str]) -> list[AnyLattice | None] | None:
        """What keys have, if this process alone has written them of late; else None: then ask the store."""
        if self._own.keys.keys().isdisjoint(keys):
            return None
        with self._loop.lock:
            buffer = self._loop.hub.buffer(NODE)
            found = None if buffer is None else self._own.read(keys, buffer.withdrawals)
        self._loop.settle()
        return found


def marks_in(directory: str, made: bool = False) -> Marks:
    """The marks of the store of a runtime; ``made``: by that store.

    Raises
    ------
    OSError
        If there can be none.
    """
    flags = os.O_RDWR | os.O_CLOEXEC | (os.O_CREAT if made else 0)
    fd = os.open(os.path.join(directory, MARKS_NAME), flags, 0o600)
    try:
        if made:
            with open(fd, "wb", closefd=False) as file:  # whoever looks at a hole dies if the disk is full
                file.write(bytes(PLACES))
        return Marks(mmap.mmap(fd, PLACES))
    finally:
        os.close(fd)
