"""Large arguments without a copy: a function gets a private mapping of the memory in which they lie.

Law: user code cannot tell that from a copy. It may write to its arrays and keep them; nobody else sees what
it writes, and nothing that others do changes them, for they keep the hold on their segment.

Who is lent what is decided in `executor.loans`.

Nothing is lent under a limit on the process's memory: a mapping counts whole, also if it is kept for a small
array, and for as long as the row of its call goes on.
"""

from __future__ import annotations

import contextlib
import mmap
import resource
import sys

from cloudburst_runtime import streams
from cloudburst_runtime.executor.loans import Borrowers
from cloudburst_runtime.imported import imported
from cloudburst_runtime.segments import HUGE_BYTES
from cloudburst_runtime.shared import Shared, spans
from cloudburst_runtime.shell import backing, memory
from cloudburst_runtime.shell.holding import Hold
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
        if not (self._borrowers.may_borrow(function, shared.nbytes) and _may_map()):
            return value
        buffers: list[memoryview] = []
        pieces = streams.pieces_in(value.data)  # of a long pickle: they are not copied anyway
        for part in shared.parts or (shared,):
            is_lent = self._borrowers.may_borrow(function, sum(part.lengths[max(0, pieces - len(buffers)) :]))
            buffers += (is_lent and self._views(part, function)) or part.views()
        return Value(value.data, buffers)

    def _views(self, shared: Shared, function: str) -> list[memoryview] | None:
        """Each of an array that has just its bytes, as a copy is: user code may ask for their ``obj``."""
        hold, numpy = shared.held, imported("numpy", "frombuffer")
        if not isinstance(hold, Hold) or numpy is None:
            return None
        starts, size = spans(shared.lengths)
        with contextlib.suppress(OSError):  # no room for a mapping: perhaps there is for a copy
            mapping, begin = backing.private(hold.mapped.fd, shared.offset, size)
            mapping.hold = hold
            self.loans.append((function, mapping))
            places = zip(starts, shared.lengths, strict=True)
            return [memoryview(numpy.frombuffer(mapping, "B", length, begin + at)) for at, length in places]
        return None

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


def _may_map() -> bool:
    limits = {resource.getrlimit(kind)[0] for kind in (resource.RLIMIT_DATA, resource.RLIMIT_AS)}
    return sys.platform == "linux" and limits == {resource.RLIM_INFINITY}
