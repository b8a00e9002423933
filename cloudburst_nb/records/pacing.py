"""A run that makes data faster than it is recorded goes at the recorder's pace: back-pressure.

Law: whoever has noted a lot waits until the lot before it is written, so about two are in memory. Nobody
waits for a writer that stands still: that may wait for him, to import the module that he is executing.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable

from cloudburst_runtime.lattices import AnyLattice
from cloudburst_runtime.messages import Args, Result, Witness
from cloudburst_runtime.values import Value

LOT_BYTES = 64 * 2**20
NOTE_BYTES = 2_048
"""What a note holds besides its values."""
STILL_S = 5.0
"""A writer that makes no entry for so long stands still."""


class Pace:
    """That of one recorder. Threads may miscount a little: finalizers come here, so there is no lock.

    Parameters
    ----------
    mark
        Gives an event that is set when all is written that has been noted so far.

    Attributes
    ----------
    noted
        Bytes in the present lot.
    made
        How many entries the writer has made.
    """

    def __init__(self, mark: Callable[[], threading.Event]) -> None:
        self.noted = self.made = 0
        self._mark = mark
        self._last: threading.Event | None = None
        self._stood_at = -1

    @property
    def is_due(self) -> bool:
        """Whether the present lot is full."""
        return self.noted >= LOT_BYTES

    def keep(self) -> None:
        """Wait for the lot before the present one, and begin another."""
        last = self._last
        while last is not None and (made := self.made) != self._stood_at and not last.wait(STILL_S):
            self._stood_at = made
        if self.is_due:  # else another thread has
            self.noted, self._last = 0, self._mark()


def bytes_of(held: Iterable[Value | AnyLattice | Witness | None]) -> int:
    """How many these have together."""
    return sum([each.nbytes for each in held if each is not None])


def bytes_of_call(args: Iterable[Args], result: Result) -> int:
    """How many a call was given, has read and written, and gave; what calls share counts for each."""
    return bytes_of([result.value, *[each.value for each in args], *[step.witness for step in result.steps]])
