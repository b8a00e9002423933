"""Looking again for some microseconds before sleeping: what keeps short calls short.

A process that slept comes back to a processor that slept too, and to caches that are cold: a call that takes
30 µs while both its ends are awake takes 130 µs if they sleep between messages. So a caller who waits for
an answer looks for a moment whether it has come, and sleeps then. Executors and stores that wait for work do
so only if the runtime was asked to (`Config.spins_for_work`): each look that finds something keeps their core
busy, for as long as calls follow each other closely.

No wait looks for longer than `Config.spin_us`, which is about what it costs a processor to fall asleep and be
woken; so a look that finds something costs no more than the sleep that it saves (A. Karlin et al., "Empirical
studies of competitive spinning for a shared-memory multiprocessor", SOSP 1991). A process at rest does not
spin, and one that mostly looks in vain soon looks only now and then, or a little later if the functions that
it waits for take no time (`Tries.excuse`). For a long DAG it sleeps at once (`Spin.sit_out`): while its
processor is taken, the kernel puts the executors on one other, and they stay there.

Where both ends look, one finds more if the other is awake as well. Two that have given up would hardly ever
try again at the same time; so all processes of a host try at the same beats of its clock (`Tries`).

It matters as much where the two ends are. The kernel wakes a process on the processor of the one that woke
it if the others sleep; on virtual machines also a processor that only rests counts as taken away. The two
then take turns there, with caches that are cold each time. So whoever has looked in vain sleeps where it is,
for a while (`processors.staying`), and of two that take turns one moves (`roaming`).

Where two processes share memory, a look is at that first of all (`lines`), and at the sockets now and then.
While one message comes shortly after the other, the look is not even ended between them (`Spin.catch`).

Law: `Patience` and `Tries` decide, from times that they are told, and own no clock; `Spin` looks.
"""

from __future__ import annotations

import os
import time
from collections.abc import Callable
from typing import Any

from cloudburst_runtime.shell.lines import Lines
from cloudburst_runtime.shell.roaming import TURNS_MAX, Roaming
from cloudburst_runtime.steady import MONOTONIC

Poll = Callable[[float], list[Any]]

LOSS_US_MAX = 1_000.0
"""How much time may be lost to others who want the processor before a process looks no more for a while."""

GAIN_US = 100.0
"""What a look that was worth it gives back."""

REST_MS_MIN, REST_MS_MAX = 32.0, 250.0
"""The while: twice as long after each time that nothing came of it …"""

REST_SHARE = 0.9
"""… and shorter by so much with each look that was worth it."""

MISSES_MAX = 12
"""So many more looks in vain than good ones, and a process gives up …"""

SKIPPED_WAITS = 24
"""… for so many waits, which bounds what each of them loses …"""

BEAT_US = 16_000.0
"""… and then until the next beat, of which there is one each so long."""

LOOKS_PER_BEAT = 4
"""So often it looks then, unless it finds something: the first calls after a sleep are slow."""

EXCUSES_MAX, EXCUSES_GAINED = 64, 4
"""So many looks in vain are excused, and so many again for each that was worth it: some answers are late
whoever is awake."""

SITS_OUT_LOOKS = 4
"""An answer that is expected after the time of so many looks is not looked for. A chain of five is sooner,
and gains nothing by a second processor."""

BREAK_US_MIN = 30.0
"""Two looks that lie this far apart: another process wanted this processor, and had it meanwhile."""

BREAKS_MAX = 8
"""After so many a look is over: where system calls are slow, each of its rounds seems one."""

BREAK_US_MAX = 300.0
"""After such a break nobody looks on, and it was a loss: somebody else has much to do, and keeps on."""

STAY_S = 0.05
"""How long a sleep after a look is on the same processor; after that the kernel may find a better one."""

POWER_S = 30.0
"""How often to ask whether this machine lives on its battery."""


class Patience:
    """Decides whether to count on a processor that others may want. Times are in microseconds.

    Examples
    --------
    >>> patience = Patience()
    >>> patience.may_look(1000.0)
    True
    >>> for _ in range(13):
    ...     patience.lost(80.0, now=9000.0)
    >>> patience.may_look(9080.0), patience.may_look(9000.0 + REST_MS_MIN * 1000)
    (False, True)
    """

    __slots__ = ("_loss_us", "_rest_ms", "_rests_until")

    def __init__(self) -> None:
        self._loss_us = 0.0
        self._rest_ms = REST_MS_MIN
        self._rests_until = 0.0

    def may_look(self, now: float) -> bool:
        """Whether the wait that begins now is to look first."""
        return now >= self._rests_until

    def found(self) -> None:
        """A look was worth it."""
        self._loss_us = max(0.0, self._loss_us - GAIN_US)
        self._rest_ms = max(REST_MS_MIN, self._rest_ms * REST_SHARE)

    def lost(self, spent_us: float, now: float) -> None:
        """So long was lost, as others wanted the processor."""
        self._loss_us += spent_us
        if self._loss_us > LOSS_US_MAX:
            self._loss_us = 0.0
            self._rests_until = now + self._rest_ms * 1000
            self._rest_ms = min(2 * self._rest_ms, REST_MS_MAX)


class Tries:
    """Decides whether a wait looks, from what looks have found. Times are in microseconds.

    Examples
    --------
    >>> tries = Tries()
    >>> for _ in range(MISSES_MAX):
    ...     tries.missed()
    >>> any(tries.may_look(now=BEAT_US + 100.0) for _ in range(100)), tries.may_look(now=2 * BEAT_US)
    (False, True)
    """

    __slots__ = ("_excuses", "_misses", "_rests_until", "_skips")

    def __init__(self) -> None:
        self._misses = 0
        self._excuses = EXCUSES_MAX
        self._skips = 0
        self._rests_until = 0.0

    def may_look(self, now: float) -> bool:
        """Whether the wait that begins now is to look first; to be asked once for each."""
        if self._skips:
            self._skips -= 1
            self._rests_until = (now // BEAT_US + 1) * BEAT_US
        return now >= self._rests_until

    def found(self) -> None:
        """A look was worth it."""
        if self._excuses < EXCUSES_MAX:
            self._excuses += EXCUSES_GAINED
        if self._misses:
            self._misses -= 1

    @property
    def may_excuse(self) -> bool:
        """Whether there are looks in vain to `excuse`, and not too many were."""
        return self._misses > 0 and self._excuses > 0

    def excuse(self) -> None:
        """Those so far say nothing of the next."""
        self._excuses -= 1
        self._misses = self._skips = 0
        self._rests_until = 0.0

    def missed(self) -> None:
        """Nothing came in time."""
        self._misses += 1
        if self._misses >= MISSES_MAX:
            self._misses -= LOOKS_PER_BEAT
            self._skips = SKIPPED_WAITS


def clock_us() -> float:
    """A clock for short times, the same in all processes of a host."""
    return time.clock_gettime(MONOTONIC) * 1e6


class Spin:
    """Looks at descriptors for as long as its patience lasts.

    Parameters
    ----------
    poll
        Says which descriptors are ready, after at most so many seconds; -1: without end.
    limit_us
        How long a wait looks at most, but for the time that others have of the processor meanwhile.
    allowed
        Whether this machine has processor time to spare; asked at most twice a minute.
    roaming
        Is told whether looks ended in turns.
    stay
        Polls, and is woken on the processor on which it fell asleep.
    clock
        The time in microseconds.
    give_way
        Lets whoever else needs this processor have it.
    lines
        Memory to look at, too.

    Attributes
    ----------
    tries
        Decides whether a wait looks.
    has_room
        Whether the last look had its processor to itself while the answer was made. One that is there at once
        may have been made on this very processor.
    """

    def __init__(
        self,
        poll: Poll,
        limit_us: float,
        allowed: Callable[[], bool],
        roaming: Roaming,
        stay: Callable[[Poll, float], list[Any]],
        clock: Callable[[], float] = clock_us,
        give_way: Callable[[], None] = os.sched_yield,
        lines: Lines | None = None,
    ) -> None:
        self._poll = poll
        self._limit_us = limit_us
        self._patience = Patience()
        self.tries = Tries()
        self._allowed = allowed
        self._roaming = roaming
        self._stay = stay
        self._clock = clock
        self._give_way = give_way
        self._lines = Lines() if lines is None else lines
        self._ask_at = 0.0
        self._answer = False
        self._passing = self.has_room = self._sits_out = False
        self._spent_us = 0.0
        self._found: tuple[float, int, float, float, float] | None = None

    def sit_out(self, expected_us: float) -> None:
        """Have the next wait sleep at once, if its answer is expected long after a look would be over."""
        self._sits_out = expected_us > SITS_OUT_LOOKS * self._limit_us

    def catch(self) -> list[Any]:
        """What comes within a look, if the last one was worth it and nobody else wanted this processor; else
        nothing, and `wait` is to go on with what is left of the look.

        Most messages of short calls come here, so it does without all that `wait` does to learn and to
        sleep: others still find this process looking when it returns.
        """
        if not self._passing or self._sits_out:
            return []
        lines, poll = self._lines, self._poll
        if lines.open is not lines.near:
            lines.begin()
        watch, give_way, clock = lines.watch, self._give_way, self._clock
        now = clock()
        end = now + self._limit_us
        spent_us = 0.0
        while now < end:
            ready = poll(0)
            if ready or watch():
                lines.add_found(ready)
                self.tries.found()
                self.has_room = spent_us > 0.0
                return ready
            give_way()
            last, now = now, clock()
            if now - last <= BREAK_US_MIN:
                spent_us += now - last
            elif now - last > BREAK_US_MAX:  # perhaps another thread has the interpreter each time
                self._passing = False
                break
        self._spent_us = spent_us
        return []

    def wait(self, timeout_s: float) -> list[Any]:
        """Look, and then sleep: as ``poll(timeout_s)``, but with a time-out of 0 it looks all the same."""
        if self._found is not None:  # what there is to learn of it did not hold up the message
            self._learn(*self._found)
            self._found = None
        spent_us, self._spent_us = self._spent_us, 0.0
        if 0 < timeout_s * 1e6 < self._limit_us:
            ready = self._lines.end()
            return ready + self._poll(0 if ready else timeout_s)
        now = self._clock()
        looks = self._may_look(now)
        if looks:
            ready = self._look(now, spent_us)
            if ready or not timeout_s:
                return ready
        else:
            self._passing = False
            if self._lines.open and (ready := self._lines.end()):  # a look that another wait is amid
                return ready + self._poll(0)
        return self._sleep(timeout_s) if looks and not self._roaming.turns else self._poll(timeout_s)

    def _may_look(self, now: float) -> bool:
        if self._sits_out:
            self._sits_out = False
            return False
        if now >= self._ask_at:
            self._ask_at = now + POWER_S * 1e6
            self._answer = self._allowed()
        if self._answer and self._patience.may_look(now):
            return self.tries.may_look(now)
        self.has_room = False
        return False

    def _look(self, now: float, spent_us: float) -> list[Any]:
        self._lines.begin()
        return self._look_around(now - spent_us, now) + self._lines.end()

    def _look_around(self, began: float, now: float) -> list[Any]:
        poll, clock, give_way, watch = self._poll, self._clock, self._give_way, self._lines.watch
        end = began + self._limit_us
        given_us = break_us = 0.0
        looks = breaks = 0
        while True:
            ready = poll(0)
            looks += 1
            if ready or watch():
                self._found = (began, looks, break_us, given_us, now)
                return ready
            if break_us > BREAK_US_MAX or breaks == BREAKS_MAX or now - given_us >= end:
                break
            last = now
            give_way()  # should the one that is waited for need this very processor
            now = clock()
            break_us = now - last
            if BREAK_US_MIN < break_us <= BREAK_US_MAX:  # it has had it: that was not lost
                given_us += break_us
                breaks += 1
        self._learn(began, looks, break_us, given_us, now, False)
        return ready

    def _learn(
        self, began: float, looks: int, break_us: float, given_us: float, now: float, found: bool = True
    ) -> None:
        """What a look came to: so many looks, the last break between two, and what others had of the time."""
        in_turn = looks == 2 and break_us > BREAK_US_MIN
        self._passing = found and break_us <= BREAK_US_MIN
        self.has_room = looks > 1 and not given_us and break_us <= BREAK_US_MIN
        if break_us > BREAK_US_MAX or (in_turn and self._roaming.turns >= TURNS_MAX):
            self._patience.lost(now - began - (0.0 if in_turn else given_us), now)
        elif found:
            self._patience.found()
            self.tries.found()
        else:
            self.tries.missed()
        self._roaming.note(in_turn, now)

    def _sleep(self, timeout_s: float) -> list[Any]:
        """On this processor first."""
        ready = self._stay(self._poll, STAY_S if timeout_s < 0 else min(timeout_s, STAY_S))
        if ready or 0 < timeout_s <= STAY_S:
            return ready
        return self._poll(timeout_s if timeout_s < 0 else timeout_s - STAY_S)
