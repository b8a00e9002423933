"""Which functions are over in a moment, time after time.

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

FUNCTIONS_MAX = 20_000


class Pace:
    """What one executor has seen.

    Attributes
    ----------
    quick
        The names of those functions.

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
        self._owed: dict[str, int] = BoundedDict(FUNCTIONS_MAX)

    def note(self, function: str, each_ms: Millis, runs: int) -> None:
        """A function has run so often, for so long each time."""
        if each_ms >= QUICK_MS:
            self.quick.pop(function, None)
            self._owed[function] = RUNS_AFTER_SLOW
        elif function not in self.quick:
            owed = self._owed.pop(function, RUNS_AT_FIRST) - runs
            if owed > 0:
                self._owed[function] = owed
            else:
                self.quick[function] = None
