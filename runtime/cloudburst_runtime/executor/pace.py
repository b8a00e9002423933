"""Which functions are over in a moment, time after time, and which calls are short enough for rows.

Law: a guess from the latest runs, on which only speed depends. While any other function runs, an executor
sees to it that nothing is held up meanwhile, which would cost a quick one a good part of its time.
"""

from __future__ import annotations

from cloudburst_runtime.executor.bounded import BoundedDict
from cloudburst_runtime.ids import Millis

QUICK_MS = 1.0
"""A run that takes less is quick."""

RUNS_AT_FIRST, RUNS_AFTER_SLOW = 3, 16
"""After so many quick runs in a row, so is their function."""

SURPRISE_MS_MAX = 250.0
"""One that has been quick before may be slow with some arguments only. It owes as many for each millisecond
of a slow run, up to these: to watch them takes a small share of the time that this one has held others up."""

FUNCTIONS_MAX = 20_000
PLANS_MAX = 1_000

RECENT_MAX = 128
"""How many short runs of one plan count at most."""


class Pace:
    """What one executor has seen.

    Attributes
    ----------
    quick
        The names of those functions.
    took_ms
        By function, what the run took that was noted last; of a batch, all of it.

    Examples
    --------
    >>> pace = Pace()
    >>> pace.note("f", 0.01, runs=3)
    >>> "f" in pace.quick
    True
    >>> pace.note("f", 5.0, runs=1)
    >>> pace.note("f", 0.01, runs=3)
    >>> "f" in pace.quick
    False
    """

    def __init__(self) -> None:
        self.quick: dict[str, None] = BoundedDict(FUNCTIONS_MAX)
        self.took_ms: dict[str, Millis] = BoundedDict(FUNCTIONS_MAX)
        self._owed: dict[str, int] = BoundedDict(FUNCTIONS_MAX)
        self._ever_quick: dict[str, None] = BoundedDict(FUNCTIONS_MAX)

    def note(self, function: str, each_ms: Millis, runs: int, as_batch: bool = False) -> None:
        """A function has run so often, for so long each time."""
        self.took_ms[function] = each_ms * runs if as_batch else each_ms
        if each_ms >= QUICK_MS:
            self.quick.pop(function, None)
            times = int(min(each_ms, SURPRISE_MS_MAX)) if function in self._ever_quick else 1
            self._owed[function] = max(times * RUNS_AFTER_SLOW, self._owed.get(function, 0))
        elif function not in self.quick:
            owed = self._owed.pop(function, RUNS_AT_FIRST) - runs
            if owed > 0:
                self._owed[function] = owed
            else:
                self.quick[function] = self._ever_quick[function] = None


class ShortRuns:
    """Of each plan of one node, the runs since the last one that took ``short_ms``.

    Attributes
    ----------
    each_ms
        By plan, how long a call takes; of those that have had ``runs_min`` such runs.

    Examples
    --------
    >>> short = ShortRuns(short_ms=0.3, runs_min=8)
    >>> short.note(plan=1, busy_ms=1.0, runs=8)
    >>> short.note(plan=2, busy_ms=1.0, runs=7)
    >>> short.each_ms
    {1: 0.125}
    >>> short.note(plan=1, busy_ms=1.0, runs=1)
    >>> short.each_ms
    {}
    """

    def __init__(self, short_ms: Millis, runs_min: int) -> None:
        self.each_ms: dict[int, Millis] = {}
        self._short_ms = short_ms
        self._runs_min = runs_min
        self._sums: dict[int, list[float]] = BoundedDict(PLANS_MAX, self._forget)
        """By plan: how many runs, and how long they took together. Changed in place: that takes no call."""

    def note(self, plan: int, busy_ms: Millis, runs: int) -> None:
        """Calls of a plan have run, for so long together."""
        if busy_ms >= self._short_ms * runs:
            if self._sums.pop(plan, None):
                self._forget([plan])
            return
        sums = self._sums.get(plan) or self._sums.setdefault(plan, [0, 0.0])
        count, spent_ms = sums[0] + runs, sums[1] + busy_ms
        if count >= self._runs_min:
            self.each_ms[plan] = spent_ms / count
        if count > RECENT_MAX:  # what the last ones took counts most
            count, spent_ms = count / 2, spent_ms / 2
        sums[:] = count, spent_ms

    def clear(self) -> None:
        """Begin anew."""
        self._sums.clear()
        self.each_ms.clear()

    def _forget(self, plans: list[int]) -> None:
        for plan in plans:
            self.each_ms.pop(plan, None)
