"""Large arguments without a copy: a function gets a private mapping of the memory in which they lie.

Law: user code cannot tell that from a copy. It may write to its arrays and keep them; nobody else sees what
it writes, and nothing that others do changes them, for they keep the hold on their segment.

Who is lent what is decided in `executor.loans`.

Nothing is lent under a limit on the process's memory: a mapping counts whole, also if it is kept for a small
array, and for as long as the row of its call goes on.
"""

from __future__ import annotations

import mmap

from cloudburst_runtime import streams
from cloudburst_runtime.executor.loans import Borrowers
from cloudburst_runtime.segments import HUGE_BYTES
from cloudburst_runtime.shared import Shared
from cloudburst_runtime.shell import backing, memory
from cloudburst_runtime.shell.holding import map_privately
from cloudburst_runtime.values import Value


class Lending:
    """That of one executor.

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
        """End a mapping, unless an array is left of it. What was written, this process has less then."""
        size, before = len(mapping) - HUGE_BYTES, memory.private()
        try:
            mapping.close()
        except BufferError:
            self._borrowers.note_kept(function)
        else:
            self._borrowers.note_returned(function, size, before - memory.private())
