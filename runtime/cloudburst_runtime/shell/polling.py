"""Reading for who asks again and again, and does not wait: whether a call is done, what a cached key has.

Law: such a look comes on top of all other reading, and never in its place: the next one may be far off, so
the background thread steps in as if there were none. And they take a bounded share of the time, for each lets
go of the interpreter, which a thread that computes then keeps for milliseconds.
"""

from __future__ import annotations

from collections.abc import Callable

from cloudburst_runtime.ids import Millis
from cloudburst_runtime.shell.clock import now_ms
from cloudburst_runtime.shell.loop import Loop

PAUSE_FACTOR = 4
"""After a look there is none for so many times as long as it has taken."""

FREE_MS = 0.5
"""So much time of looks leads to no such pause after a `renew`: enough to see a short call end."""


class Polling:
    """Rations the looks at one loop.

    Parameters
    ----------
    loop
        Of the process.
    period_ms
        How old what is known may be.
    give_way
        Called if another thread is the one that reads: it may wait for the interpreter.

    Attributes
    ----------
    due
        Until then there is no need even to ask whether one `is_due`.
    """

    def __init__(self, loop: Loop, period_ms: Millis, give_way: Callable[[], None] = lambda: None) -> None:
        self.due: Millis = 0.0
        self._loop = loop
        self._period_ms = period_ms
        self._give_way = give_way
        self._free_ms: Millis = 0.0

    def is_due(self, now: Millis) -> bool:
        """Whether to `look`: not if somebody has just read."""
        self.due = max(self.due, self._loop.read_at + self._period_ms)
        return now > self.due

    def look(self, now: Millis) -> None:
        """Handle what has come."""
        self.due = now + self._period_ms  # other threads may ask meanwhile
        if not self._loop.look():
            self._give_way()
        end = now_ms()
        took, free = end - now, self._free_ms
        self._free_ms = max(0.0, free - took)
        self.due = end + max(self._period_ms, PAUSE_FACTOR * (took - free))

    def renew(self) -> None:
        """All that was asked for has come: what is asked for next is not to wait because of that."""
        self.due, self._free_ms = 0.0, FREE_MS
