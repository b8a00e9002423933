"""Large values without a copy: a function gets a private mapping of the memory in which they lie.

Law: user code cannot tell that from a copy. It may write to its arrays and keep them; nobody else sees what
it writes, and nothing that others do changes them, for they keep the hold on their segment.

Who is lent what is decided in `executor.loans`.

Nothing is lent under a limit on the process's memory: a mapping counts whole, also if it is kept for a small
array, and for as long as the row of its call goes on.
"""

from __future__ import annotations

import contextlib
import mmap
from collections import deque
from collections.abc import Callable

from cloudburst_runtime import streams
from cloudburst_runtime.executor.loans import Borrowers, Writers
from cloudburst_runtime.segments import HUGE_BYTES
from cloudburst_runtime.shared import Shared
from cloudburst_runtime.shell import backing, memory
from cloudburst_runtime.shell.holding import map_privately, private_views
from cloudburst_runtime.values import Value

WATCHED_MAX = 4
"""Of so many reads the mappings are kept to see what became of them; those before end with their arrays."""


class Lending:
    """That of arguments, in one executor.

    Attributes
    ----------
    loans
        The mappings that are not settled, each with the name of the function that has got it.
    """

    def __init__(self) -> None:
        self.loans: list[tuple[str, mmap.mmap]] = []
        self._borrowers = Borrowers()

    def lend(self, value: Value, function: str) -> Value:
        """The same value, which lies in shared memory, over writable buffers where these need no copy."""
        shared = value.shared
        assert shared is not None
        if not (self._borrowers.may_borrow(function, shared.nbytes) and backing.may_be_private()):
            return value
        buffers: list[memoryview] = []
        pieces = streams.pieces_in(value.data)  # of a long pickle: they are not copied anyway
        for part in shared.parts or (shared,):
            is_lent = self._borrowers.may_borrow(function, sum(part.lengths[max(0, pieces - len(buffers)) :]))
            buffers += (is_lent and self._views(part, function)) or part.views()
        return Value(value.data, buffers)

    def _views(self, shared: Shared, function: str) -> list[memoryview] | None:
        if (made := map_privately(shared)) is None:
            return None
        mapping, views = made
        self.loans.append((function, mapping))
        return views

    def settle(self, but: int = 0) -> None:
        """The calls are over, and their results gone: end the mappings, and see what was done to them.

        The first ``but`` are of calls that go on.
        """
        while len(self.loans) > but:
            self._end(*self.loans.pop())

    def _end(self, function: str, mapping: mmap.mmap) -> None:
        size = len(mapping) - HUGE_BYTES
        if (written := _close(mapping)) is None:
            self._borrowers.note_kept(function)
        else:
            self._borrowers.note_returned(function, size, written)


class StoredLending:
    """That of stored values which libraries may write to (`mutators`), and of the arrays in a `payload`.

    Parameters
    ----------
    reader
        The name of the function that runs; None in any other thread than that which calls `settle`.

    Attributes
    ----------
    loans
        The latest mappings, each behind the name of its function and the size of its value.
    """

    def __init__(self, reader: Callable[[], str | None]) -> None:
        self.loans: deque[tuple[str, int, mmap.mmap]] = deque(maxlen=WATCHED_MAX)
        self._reader = reader
        self._writers = Writers()

    def lend(self, shared: Shared) -> list[memoryview] | None:
        """As `Shared.private`."""
        if (function := self._reader()) is None:
            return private_views(shared)
        self._end_unused()
        if self._writers.take_copy(function, shared.nbytes):
            with contextlib.suppress(MemoryError):
                return Value(b"", shared=shared).copied(writable=True).buffers
        if (made := map_privately(shared)) is None:
            return None
        mapping, views = made
        self.loans.append((function, shared.nbytes, mapping))
        return views

    def settle(self) -> None:
        """A call is over. Who keeps a model gets no copy for that: executors are to share it."""
        self._end_unused()
        self.loans.clear()

    def _end_unused(self) -> None:
        for _ in range(len(self.loans)):
            function, nbytes, mapping = loan = self.loans.popleft()
            if (written := _close(mapping)) is None:
                self.loans.append(loan)
            else:
                self._writers.note_returned(function, nbytes, written)


def _close(mapping: mmap.mmap) -> int | None:
    """How many bytes were written to it, for this process has so many less now; None if an array is left."""
    before = memory.private()
    try:
        mapping.close()
    except BufferError:
        return None
    return before - memory.private()
