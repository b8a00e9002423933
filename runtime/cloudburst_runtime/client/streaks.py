"""Calls that are cancelled one after the other, as by a loop over their futures.

Law: each cancel leaves at once; it only says that more are to be expected. Else an executor begins its next
call just before that is cancelled too, and so on through its queue. It is never asked to wait for longer
than the streak has lasted, so a few cancels hold nothing up (`executor.lulls`).
"""

from __future__ import annotations

from math import inf

from cloudburst_runtime.ids import Millis

GAP_MS = 0.5
"""A streak lasts while its cancels are no further apart on average. Who cancels something for each result
that comes is slower, and wants the other calls to run."""

LULL_MS_MAX = 50.0


class Streak:
    """The cancels of one client.

    Examples
    --------
    >>> streak = Streak()
    >>> [*map(streak.lull_ms, (9, 8, 7, 6), (100.0, 100.125, 100.25, 105.0))]
    [0.0, 0.125, 0.25, 0.0]
    """

    def __init__(self) -> None:
        self._began: Millis = -inf
        self._ends: Millis = -inf
        self._open = 0

    def lull_ms(self, open_calls: int, now: Millis) -> Millis:
        """One more is cancelled; how long its executors are to wait for the next.

        ``open_calls`` are fewer each time, unless it goes on making calls: then it wants them to run.
        """
        if now > self._ends or open_calls >= self._open:
            self._began = self._ends = now
        self._open = open_calls
        self._ends = min(self._ends + GAP_MS, now + LULL_MS_MAX)
        return min(now - self._began, self._ends - now)
