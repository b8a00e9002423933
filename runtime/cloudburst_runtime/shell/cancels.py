"""Calls that are cancelled one right after the other: the core hears of them together.

Law: their futures have their outcomes at once. The core hears of it before the client does anything else,
and at the latest when an alarm goes off.

A loop cancels calls in the order in which executors take them. One that hears of each by itself interrupts a
call and begins the next, just before that is cancelled: so half of them would do whatever they do first.
"""

from __future__ import annotations

import math

from cloudburst_runtime.ids import Millis

GAP_MS = 1.0
"""A cancel that follows another within so long is in a row with it."""
AT_ONCE_MAX = 4
"""So many in a row are not held: who cancels a few may go on to compute, which holds up the alarm."""
HOLD_MS, HELD_MAX = 0.3, 1024
"""They wait so long for a further one, and until there are so many."""


class Cancels:
    """Those of one client.

    Attributes
    ----------
    held
        The numbers of the calls of whose cancels the core has not heard.

    Examples
    --------
    >>> cancels = Cancels()
    >>> for _ in range(AT_ONCE_MAX):
    ...     cancels.note(10.0, 10.1)
    >>> cancels.may_hold(10.5), cancels.may_hold(12.0)
    (True, False)
    """

    def __init__(self) -> None:
        self.held: list[int] = []
        self._last, self._in_a_row = -math.inf, 0

    def note(self, began: Millis, ended: Millis) -> None:
        """One is through; executors that it has woken may have had the processor meanwhile."""
        self._in_a_row = self._in_a_row + 1 if began - self._last < GAP_MS else 1
        self._last = ended

    def may_hold(self, now: Millis) -> bool:
        """Whether one that comes now is to wait for others."""
        return self._in_a_row >= AT_ONCE_MAX and now - self._last < GAP_MS

    def take(self) -> list[int]:
        """Those that are held; they are no more."""
        taken, self.held = self.held, []
        return taken
