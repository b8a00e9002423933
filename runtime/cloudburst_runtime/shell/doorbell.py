"""Waking the process at the other end of a line, which then finds its message in memory (`lines`).

Law: a ring is told to one poll, once. Who polls and may not look at the line afterwards has it `repeat`.

A socket wakes a process too, but the kernel makes a buffer for what is sent, and the other end has to read
that. A doorbell is a counter of the kernel (``eventfd``) that nobody ever reads: edge-triggered, epoll tells
of each time that it grows. So a process is up in two thirds of the time. Nor does the kernel take whoever
rings for one who is about to sleep, as it does with a socket: so it looks for a processor that is free.
"""

from __future__ import annotations

import contextlib
import os
import weakref
from collections.abc import Callable
from functools import partial

from cloudburst_runtime.shell import descriptors

POSSIBLE = hasattr(os, "eventfd")

DOORBELLS_MAX = 32
"""So many lines of a process have one, as each takes two descriptors; the others ring through the socket."""

FILES_MIN, FILES_FOR_EACH = 128, 16
"""A process that may open no more files than the first has none, and one for each so many more: what is free
now, later connections and user code may need."""

_alive: weakref.WeakSet[Doorbell] = weakref.WeakSet()


class Doorbell:
    """One end's. Its descriptors are closed with the last reference to it: no thread rings another file.

    Attributes
    ----------
    button, chime
        The descriptors by which this end rings, and by which it is rung.
    ring
        Wakes the other end; it never blocks, and does not say whether anybody is there.
    """

    __slots__ = ("__weakref__", "button", "chime", "ring")

    def __init__(self, button: int, chime: int) -> None:
        self.button, self.chime = button, chime
        self.ring: Callable[[], None] = partial(os.eventfd_write, button, 1)
        _alive.add(self)

    def repeat(self) -> None:
        """Have this end's next poll tell of a ring."""
        os.eventfd_write(self.chime, 1)

    def __del__(self, close: Callable[[int], None] = os.close) -> None:  # `os` may be gone at the end
        try:
            close(self.button)
            close(self.chime)
        except OSError:  # by user code, as in a child that it has forked
            pass


def make() -> Doorbell | None:
    """A new one, if it can be spared. The other end is to `adopt` its chime and its button, in this order."""
    fds: list[int] = []
    with contextlib.suppress(OSError):
        while POSSIBLE and len(fds) < 2:
            fds.append(os.eventfd(0))
    return adopt(fds)


def adopt(fds: list[int]) -> Doorbell | None:
    """That of a button and a chime, if both have come and can be spared; else they are closed."""
    has_room = len(_alive) < min(DOORBELLS_MAX, (os.sysconf("SC_OPEN_MAX") - FILES_MIN) // FILES_FOR_EACH)
    if POSSIBLE and len(fds) == 2 and has_room and not descriptors.shortage(descriptors.TO_BEGIN):
        for fd in fds:
            os.set_inheritable(fd, False)  # `socket.recv_fds` does not pass its flags on
        return Doorbell(*fds)
    for fd in fds:
        os.close(fd)
    return None
