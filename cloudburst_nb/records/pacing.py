"""A run that makes data faster than it is recorded goes at the recorder's pace: back-pressure.

Law: whoever has noted a lot waits, when he next uses his client, until the lot before it is written. Calls
that are under way are not held up. Nobody waits for a writer that stands still: that may wait for him, to
import the module that he is executing.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable
from math import inf
from typing import TypeAlias

from cloudburst_runtime.lattices import AnyLattice
from cloudburst_runtime.lattices.compound import ITEM_BYTES, count_items
from cloudburst_runtime.lattices.wrap import shared_in
from cloudburst_runtime.messages import Args, Result
from cloudburst_runtime.steady import monotonic
from cloudburst_runtime.values import Value

Held: TypeAlias = Value | AnyLattice | None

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
    made
        How many entries the writer has made.
    """

    def __init__(self, mark: Callable[[], threading.Event]) -> None:
        self.made = self._noted = 0
        self._places: set[object] = set()
        self._mark = mark
        self._last: threading.Event | None = None
        self._stood_at = -1

    @property
    def is_due(self) -> bool:
        """Whether the present lot is full."""
        return self._noted >= LOT_BYTES

    def count(self, held: Iterable[Held]) -> None:
        """A note holds these until it is written. What lies in shared memory counts once."""
        nbytes = NOTE_BYTES
        for each in held:
            if each is None:
                continue
            nbytes += each.nbytes + ITEM_BYTES * count_items(each)
            for shared in filter(None, [each.shared]) if isinstance(each, Value) else shared_in(each):
                if (places := shared.places) in self._places:
                    nbytes -= shared.nbytes
                self._places.add(places)
        self._noted += nbytes

    def keep(self, timeout: float | None) -> None:
        """Wait for the lot before the present one, for so many seconds at most, and then begin another."""
        last, deadline = self._last, monotonic() + (inf if timeout is None else timeout)
        while last is not None and (made := self.made) != self._stood_at:
            if last.wait(min(STILL_S, deadline - monotonic())):
                break
            if monotonic() >= deadline:
                return
            self._stood_at = made
        if self.is_due:  # else another thread has
            self._noted, self._last = 0, self._mark()


def held_by_call(args: Iterable[Args], result: Result) -> list[Held]:
    """What a call was given, has read and written, and gave."""
    held: list[Held] = [result.value, *[each.value for each in args]]
    for step in result.steps:
        if step.witness is not None:
            held += step.witness.held
    return held
