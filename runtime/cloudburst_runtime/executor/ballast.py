"""Memory that is put aside, so that there is some to tell that a function has used up the ``memory_limit``.

Law: to spend it takes no memory. It takes no new pages: it counts towards the limit, and nowhere else.

What the function has made is still there then, for its exception holds its variables.
"""

from __future__ import annotations

import gc
import mmap

BALLAST_BYTES = 4 << 20


class Ballast:
    """Nothing, until it is first renewed."""

    def __init__(self) -> None:
        self._memory: mmap.mmap | bytes | None = None
        self.is_spent = self._was_short = False

    def explain(self, error: BaseException) -> None:
        """Name the limit, if there is one: Python's own ``MemoryError`` has not a word."""
        if self.is_spent and type(error) is MemoryError and not (error.args or vars(error)):
            error.add_note("an executor has no more than up(memory_limit=…): raise that, or keep less")

    def spend(self, error: BaseException) -> None:
        """Let whoever needs memory have it, whatever was raised: it may stand for a ``MemoryError``."""
        self._was_short |= issubclass(type(error), MemoryError) or type(error.__context__) is MemoryError
        if self._memory is not None:
            self._memory, self.is_spent = None, True

    def renew(self) -> None:
        """Put it aside, if that leaves as much again."""
        try:
            if self._was_short:  # what has cycles would stay, and no object be made that starts a collection
                self._was_short = False
                gc.collect()
            self._memory, _ = _taken(), _taken()
            self.is_spent = False
        except MemoryError:
            self.is_spent = True


def _taken() -> mmap.mmap | bytes:
    try:
        return mmap.mmap(-1, BALLAST_BYTES, mmap.MAP_PRIVATE)
    except OSError:  # all that is free may lie in the C library's heap, where a function has left it
        return bytes(BALLAST_BYTES)
