"""Which functions wait for calls of which, and so how deep calls nest below each.

Law: this file knows names, and no executors. The *height* of a function is how many executors a call of it
needs besides its own: 1 if what it calls makes no calls, and so on. That of a recursion cannot be known.

What a function did once, it need not do again. So a pair counts for some seconds after it was last heard of;
seconds in which functions begin to wait, for amid long waits nothing is heard of what is still in use.
All count again when a program may have begun anew: its lower levels would be heard of too late.
"""

from __future__ import annotations

import math
from collections.abc import Iterable

from cloudburst_runtime.ids import Millis

COUNTS_MS = 3_000.0
STEP_MS = 600.0
"""Of the time between two waits that begin, so much counts at most."""
PAIRS_MAX = 10_000
"""Of so many pairs of functions it is remembered that one waits for the other."""


class Nesting:
    """That of one runtime.

    Attributes
    ----------
    callers, called
        The functions that have ever waited for calls, and those of these calls.

    Examples
    --------
    >>> nesting = Nesting()
    >>> nesting.note("root", ["middle"])
    >>> nesting.note("middle", ["leaf"])
    >>> nesting.heights()
    {'root': 2, 'middle': 1}
    """

    def __init__(self) -> None:
        self.callers: set[str] = set()
        self.called: set[str] = set()
        self._counts_until: dict[tuple[str, str], Millis] = {}
        self._heights: dict[str, int] = {}
        self._hold_until = -math.inf
        self._age = self._aged_at = 0.0

    def age(self, now: Millis) -> None:
        """A function begins to wait."""
        self._age += min(now - self._aged_at, STEP_MS)
        self._aged_at = now

    def note(self, caller: str, called: Iterable[str]) -> None:
        """A function waits for calls of these."""
        if max(len(self._counts_until), len(self.callers)) >= PAIRS_MAX:
            self.callers, self.called, self._counts_until = set(), set(), {}
        if caller not in self.callers:
            self.callers.add(caller)
            self._hold_until = self._age
        for name in called:
            until = self._counts_until.get((caller, name))
            if until is None:
                self.called.add(name)
                self._hold_until = self._age
            elif until <= self._age:
                self.revive()
            self._counts_until[caller, name] = self._age + COUNTS_MS

    def revive(self) -> None:
        """All pairs count again."""
        self._counts_until = dict.fromkeys(self._counts_until, self._age + COUNTS_MS)
        self._hold_until = self._age

    def heights(self) -> dict[str, int]:
        """Of the callers that have one. One that nobody has waited for always has: 1 at least."""
        if self._age >= self._hold_until:
            pairs = {pair: until for pair, until in self._counts_until.items() if self._age < until}
            self._heights = dict.fromkeys(self.callers - self.called, 1) | _heights(pairs)
            self._hold_until = min(pairs.values(), default=math.inf)
        return self._heights


def _heights(pairs: Iterable[tuple[str, str]]) -> dict[str, int]:
    """From the leaves up (A. B. Kahn, "Topological sorting of large networks", CACM 1962)."""
    above: dict[str, list[str]] = {}
    unknown: dict[str, int] = {}
    for caller, called in pairs:
        above.setdefault(called, []).append(caller)
        unknown[caller] = unknown.get(caller, 0) + 1
    heights: dict[str, int] = {}
    done = [name for name in above if name not in unknown]
    for name in done:  # it grows meanwhile, in the order of the heights
        for caller in above.get(name, ()):
            unknown[caller] -= 1
            if not unknown[caller]:
                heights[caller] = heights.get(name, 0) + 1
                done.append(caller)
    return heights
