"""How fast a queue that lasts gets shorter.

Law: it is counted between two looks, for one stall upsets a moving average of runs but not their number.
"""

from __future__ import annotations

from cloudburst_runtime.ids import Millis

RUNS_MIN = 8
"""So many runs tell how long the next ones take."""
GROWTH_MAX = 1.1
"""Of `Flow.own_ms`, from one look to the next: runs that have really become long show within seconds."""


class Flow:
    """That of one executor.

    Attributes
    ----------
    ran, span_ms
        How many runs have ended between the last two looks, and how far apart these were.
    each_ms
        How long one of them took; 0 if they were too few to tell.
    own_ms
        The same, but it grows only slowly while runs go to helpers: to hand these over takes time, too.

    Examples
    --------
    >>> flow = Flow()
    >>> flow.note_shed(300)
    >>> flow.look(ran_count=100, now=50.0)
    >>> flow.each_ms, flow.time_for(8_000)
    (0.5, 1000.0)
    """

    def __init__(self) -> None:
        self.ran = self._ran_count = self._gone = self._shed = 0
        self.span_ms = self.each_ms = self.own_ms = self._looked_at = 0.0

    def look(self, ran_count: int, now: Millis) -> None:
        """So many runs have ended since the executor began."""
        self.ran, self.span_ms = ran_count - self._ran_count, now - self._looked_at
        self.each_ms = self.span_ms / self.ran if self.ran >= RUNS_MIN else 0.0
        grown_ms = GROWTH_MAX * self.own_ms
        is_held_back = self._shed and 0 < grown_ms < (self.each_ms or self.span_ms / RUNS_MIN)
        self.own_ms = grown_ms if is_held_back else self.each_ms
        self._gone, self._shed = self.ran + self._shed, 0
        self._ran_count, self._looked_at = ran_count, now

    def note_shed(self, count: int) -> None:
        """So many runs went to helpers."""
        self._shed += count

    def time_for(self, count: int) -> Millis:
        """How long it takes, with the helpers that there are, until so many are gone."""
        return count * self.span_ms / max(1, self._gone)
