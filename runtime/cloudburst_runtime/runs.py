"""How often functions ran, how often they failed, and how long they took: counted where they run.

Law: pure; counts only grow, and adding up those of several executors gives what one would have counted. Times
go into classes that are an eighth of an octave wide, so a percentile is known to 6 %, in bounded space.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import defaultdict

from cloudburst_runtime.ids import Millis
from cloudburst_runtime.messages import Runs

PERIOD_MS: Millis = 1000.0
"""While calls go on, an executor tells no more often than this what it has counted."""
PAUSE_MS: Millis = 50.0
"""And when there was no call for as long as this."""
NOTED_MAX = 512
"""So many runs of a function are noted before they are added up …"""
NOTED_TOGETHER_MAX = 8_192
"""… and so many of those that run together, however many these are."""
UNITS = 10_000
"""Of a millisecond: what is shorter than one has a class of its own."""
_FINE = 8  # classes of an octave
_in_units = float(UNITS).__mul__


def klass(run_ms: Millis) -> int:
    """The class of a duration.

    Examples
    --------
    >>> klass(0.007), klass(1.0), klass(1.05), klass(2.0)
    (32, 89, 90, 97)
    """
    units = int(run_ms * UNITS)
    if units < 2 * _FINE:
        return max(0, units)
    shift = units.bit_length() - 4
    return shift * _FINE + (units >> shift)


def middle_ms(of: int) -> Millis:
    """The middle of a class.

    Examples
    --------
    >>> middle_ms(klass(1000.0))
    996.1472
    """
    if of < 2 * _FINE:
        return of / UNITS
    return (_units_from(of) + _units_from(of + 1)) / 2 / UNITS


def _units_from(of: int) -> float:
    """Where a class begins."""
    shift = max(0, of // _FINE - 1)
    return (of - shift * _FINE) << shift


def quantile_ms(runs: Runs, share: float) -> Millis | None:
    """The run time that this share of the runs did not exceed; None if there were none.

    Examples
    --------
    >>> quantile_ms(Runs("f", 3, 0, {7: 2, 9: 1}), 0.5), quantile_ms(Runs("f"), 0.5)
    (0.0007, None)
    """
    left = share * sum(runs.classes.values())
    for of, count in sorted(runs.classes.items()):
        left -= count
        if left <= 1e-9:
            return middle_ms(of)
    return None


def add(runs: Runs, more: Runs) -> None:
    """Count all that ``more`` has counted, too."""
    runs.count += more.count
    runs.failed += more.failed
    for of, count in more.classes.items():
        runs.classes[of] = runs.classes.get(of, 0) + count


class Counter:
    """What one executor has counted and not told yet.

    Attributes
    ----------
    due
        When it is to be told; None: there is nothing to tell.

    Examples
    --------
    >>> counter = Counter()
    >>> counter.note("f", 1.0)
    >>> counter.settle(now=5000.0)
    True
    >>> counter.due, counter.take(5050.0)
    (5000.0, [Runs(name='f', count=1, failed=0, classes={89: 1})])
    """

    def __init__(self) -> None:
        self.due: Millis | None = None
        self._told = 0.0
        self._times: defaultdict[str, list[Millis]] = defaultdict(list)
        self._rounds: defaultdict[tuple[str, ...], list[Millis]] = defaultdict(list)
        self._runs: dict[str, Runs] = {}

    def note(self, name: str, run_ms: Millis) -> None:
        """A function has run for so long."""
        times = self._times[name]
        times.append(run_ms)
        if len(times) >= NOTED_MAX:
            self._add_up((name,), self._times.pop(name))

    def note_all(self, names: tuple[str, ...], run_ms: list[Millis]) -> None:
        """Each of these has, which often run together."""
        times = self._rounds[names]
        times += run_ms
        if len(times) >= NOTED_TOGETHER_MAX:
            self._add_up(names, self._rounds.pop(names))

    def note_failure(self, name: str) -> None:
        """One of its runs has failed."""
        self._of(name).failed += 1

    def settle(self, now: Millis) -> bool:
        """All that has run until now is noted; returns whether it is `due`."""
        due, latest = now + PAUSE_MS, self._told + PERIOD_MS
        self.due = due if due <= latest else max(latest, now)
        return now >= latest

    def take(self, now: Millis) -> list[Runs]:
        """What is to be told now."""
        for name in list(self._times):
            self._add_up((name,), self._times.pop(name))
        while self._rounds:
            self._add_up(*self._rounds.popitem())
        taken, self._runs = list(self._runs.values()), {}
        self.due, self._told = None, now
        return taken

    def _add_up(self, names: tuple[str, ...], times: list[Millis]) -> None:
        """Count the runs of functions that have taken turns."""
        for place, name in enumerate(names):
            _count(self._of(name), sorted(times[place :: len(names)]))

    def _of(self, name: str) -> Runs:
        return self._runs.get(name) or self._runs.setdefault(name, Runs(name))


def _count(runs: Runs, ordered_ms: list[Millis]) -> None:
    """Count runs a class at a time: most are in a few."""
    runs.count += len(ordered_ms)
    begin = 0
    while begin < len(ordered_ms):
        of = klass(ordered_ms[begin])
        end = bisect_left(ordered_ms, _units_from(of + 1), begin + 1, key=_in_units)
        runs.classes[of] = runs.classes.get(of, 0) + end - begin
        begin = end
