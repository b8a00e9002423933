"""A caller that only waits leaves its processor to those that work for its call, where that is faster.

The kernel wakes a process on a processor that is free. On some virtual machines one that has slept for a
moment takes 100 µs and more to come back, and a call that outlasts its caller's look (`spinning`) pays that
for each of its messages. If all take turns on the caller's processor (`seats`), that one never sleeps:
handoff scheduling (D. Black, "Scheduling support for concurrency and parallelism in the Mach operating
system", IEEE Computer, 1990). On other machines several processors are faster, as one process tidies up while
the next one works. So a client that makes one call after the other, and waits for each, tries both ways, and
keeps to the one in which it gets through more of them.

Law: decides from times that it is told, and owns no clock.
"""

from __future__ import annotations

from math import log

from cloudburst_runtime.ids import Millis

SETTLING, JUDGED = 4, 12
"""A *round* has so many calls in which processes move and caches fill, and so many that count."""

ROUNDS_APART = 2
"""Before a trial of one processor, which has to beat the last of them: the first after a change is slow."""

SHARE_MAX = 0.95
"""So much of its time it may take."""

LOSS_MAX, GAIN_MAX = 4 * log(2), 12 * log(2)
"""It has lost amid a round by what four calls lose that take twice as long; what it has gained before counts
as far as that of twelve that take half as long."""

LEAD_MAX = 6
"""The way that leads has two to the power of its lead rounds between trials."""

WON, LOST = 2, 1
"""What a trial adds to the lead of one processor, or takes: to begin late loses some that it would win."""

CHANGE_MIN = log(1.5)
"""Calls that take so much more or less time than at the last trial are others: its loss is forgotten."""

CYCLE_MS_MIN, CYCLE_MS_MAX = 0.15, 6.0
"""Calls that follow each other faster, in either way, are mostly answered within a look, and then are faster
still on several processors; of slower ones there is little to gain."""

PAUSE_MS = 25.0
"""So long a time between two calls is a pause, and does not count."""

PROMPT_MS, LATE_MAX = 0.05, 3
"""Who begins to wait later than that for more calls of a round computes meanwhile: it needs its processor."""


class Handoff:
    """Decides whether a client shares its processor.

    The two ways are compared by the logarithms of the times from one call to the next: these have all that
    the caller does besides, and a single long one counts little.

    Attributes
    ----------
    together
        Whether it does.
    waited_at
        To be set whenever the client begins to wait.

    Examples
    --------
    >>> handoff, now, shared = Handoff(), 0.0, 0
    >>> for number in range(1, 2001):
    ...     shared += handoff.note(number, made=now, sent=now + 0.02)
    ...     handoff.waited_at = now + 0.03
    ...     now += 0.3 if handoff.together else 0.5
    >>> shared
    1840
    """

    def __init__(self) -> None:
        self.together = False
        self.waited_at: Millis = 0.0
        self._next = 0
        self._made: Millis = 0.0
        self._sent: Millis = 0.0
        self._calls, self._late, self._sum = -SETTLING, 0, 0.0  # of this round
        self._before = 0.0  # the mean of the last round apart
        self._to_beat = 0.0  # the mean of the round before the last trial
        self._gain = 0.0  # over that, since then
        self._lead = 0  # of one processor; of several if it is negative
        self._rounds = ROUNDS_APART  # until the other way is tried

    def note(self, number: int, made: Millis, sent: Millis) -> bool:
        """The call of this number is the only one, and runs a function at a time; returns `together`."""
        cycle, lag, follows = made - self._made, self.waited_at - self._sent, number == self._next
        self._next, self._made, self._sent = number + 1, made, sent
        if follows and 0 < cycle < PAUSE_MS:
            self._calls += 1
            if self._calls > 0:
                time = log(cycle)
                self._sum += time
                self._late += not 0 <= lag < PROMPT_MS
                if self.together:
                    self._judge_together(time)
                elif self._calls >= JUDGED:
                    self._judge_apart(self._sum / JUDGED)
        return self.together

    def part(self) -> None:
        """One processor has lost: by its times, or as there is work for several, which may have to wait until
        the kernel has spread it."""
        self._lead = max(-LEAD_MAX, self._lead - LOST)
        self._begin(False, max(ROUNDS_APART, 1 << max(0, -self._lead)))

    def _judge_apart(self, mean: float) -> None:
        both, self._before = (self._before, mean), mean
        may_gain = self._late <= LATE_MAX and min(both) > log(CYCLE_MS_MIN) and mean < log(CYCLE_MS_MAX)
        has_changed = all(abs(each - self._to_beat) > CHANGE_MIN for each in both)
        if may_gain and (self._rounds <= 1 or has_changed):
            if has_changed:
                self._lead = max(self._lead, 0)
            self._to_beat, self._gain = mean, 0.0
            self._begin(True, 1 << max(0, self._lead))
        else:
            self._begin(False, self._rounds - 1)

    def _judge_together(self, time: float) -> None:
        self._gain = min(GAIN_MAX, self._gain + self._to_beat + log(SHARE_MAX) - time)
        if self._calls < JUDGED:
            if self._gain < -LOSS_MAX:
                self.part()
        elif self._gain < 0 or self._sum < JUDGED * log(CYCLE_MS_MIN):
            self.part()
        elif self._rounds > 1:
            self._begin(True, self._rounds - 1)
        else:
            self._lead = min(LEAD_MAX, self._lead + WON)
            self._begin(False, ROUNDS_APART)

    def _begin(self, together: bool, rounds: int) -> None:
        """Begin a round, the first of so many."""
        self.together, self._rounds = together, rounds
        self._calls, self._late, self._sum = -SETTLING, 0, 0.0
