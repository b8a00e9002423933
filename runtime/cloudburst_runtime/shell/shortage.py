"""The runtime's own work in an executor whose function has taken nearly all of its ``memory_limit``.

Law: no message is lost for want of memory while the process lives on. Beside user code nothing is read unless
there is room for it; if memory runs out amid a transition even so, the process ends, and its calls are tried
again. What was read by then cannot be read again, and whoever has sent it would wait for ever.

It is one for all loops of a process: functions that make calls have a client there, with a loop of its own.
"""

from __future__ import annotations

import ctypes
import os
from collections.abc import Callable

from cloudburst_runtime.lattices.compound import AnyLattice, count_items
from cloudburst_runtime.lattices.wrap import private_bytes
from cloudburst_runtime.libc import KEEPING
from cloudburst_runtime.shell import memory

EXIT_MEMORY = 71
ROOM_BYTES = 1 << 20
"""Enough for what one read brings, as a rule."""
SENT_ITEM_BYTES = 32
"""What an item of a set or map takes in a message besides its bytes, roughly."""


class Shortage:
    """Does nothing until it is told to `watch`.

    Attributes
    ----------
    is_watched
        Whether it was.
    """

    def __init__(self) -> None:
        self.is_watched = False

    def watch(self, in_user_code: Callable[[], bool]) -> None:
        """This is an executor with a limit."""
        # The C library's own, since what is free in its heap counts as taken; and nothing is written.
        self._take, self._give_back = KEEPING["malloc"], KEEPING["free"]
        self._take.restype, self._give_back.argtypes = ctypes.c_void_p, [ctypes.c_void_p]
        self.is_watched, self._in_user_code = True, in_user_code

    def check(self) -> None:
        """If it `is_watched`: before a transition, while all is still in order.

        Raises
        ------
        MemoryError
            If user code runs, which may give back what it has, and has left no room.
        """
        if self._in_user_code():
            if (room := self._take(ROOM_BYTES)) is None:
                raise MemoryError
            self._give_back(room)

    def explains(self, error: BaseException) -> bool:
        """Whether an error is to be expected at the limit."""
        return self.is_watched and isinstance(error, MemoryError)

    def exit_if_cause_of(self, error: BaseException) -> None:
        """End the process if this error, which has broken a transition off, is for want of memory."""
        if self.explains(error):
            os._exit(EXIT_MEMORY)


SHORTAGE = Shortage()


def check_put(lattice: AnyLattice) -> None:
    """Raise a ``MemoryError`` now, if there is no room to pack this: afterwards it would end the process."""
    memory.check(private_bytes(lattice) + SENT_ITEM_BYTES * count_items(lattice))
