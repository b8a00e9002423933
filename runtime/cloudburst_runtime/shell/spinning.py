"""Looking again for some microseconds before sleeping: what keeps short calls short.

A process that slept comes back to a processor that slept too, and to caches that are cold: a call that takes
40 µs while both its ends are awake takes 110 µs if they sleep between messages. So whoever waits for
messages looks for a moment whether one has come, usually for up to `Config.spin_us`, and sleeps then. A
process at rest does not spin, and one that mostly looks in vain soon looks only now and then.

It matters as much where the two ends are. The kernel wakes a process on the processor of the one that woke
it if the others sleep; on virtual machines also a processor that only rests counts as taken away. The two
then take turns there, with caches that are cold each time. So whoever has looked in vain sleeps where it is,
for a while (`processors.staying`), and of two that take turns one moves.

A look that ends just before the message comes is worse than none: it was in vain, and now both ends sleep, so
that the next message comes later still, and so on. But who sleeps again and again for no longer than falling
asleep and waking up take can know that: it looks further then (`Rhythm`), until that is in vain, too.

Where two processes share memory, a look is at that first of all (`lines`), and at the sockets now and then.
While one message comes shortly after the other, the look is not even ended between them (`Spin.catch`).

Law: `Patience`, `Rhythm` and `Roaming` decide, from times that they are told, and own no clock; `Spin` looks.
"""

from __future__ import annotations

import os
import time
from collections.abc import Callable
from typing import Any

from cloudburst_runtime.shell.lines import Lines

Poll = Callable[[float], list[Any]]

LOSS_US_MAX = 1_000.0
"""How much time may be lost to looks in vain before a process looks no more for a while."""

GAIN_US = 100.0
"""What a look that was worth it gives back."""

REST_MS_MIN, REST_MS_MAX = 32.0, 250.0
"""The while: twice as long after each time that nothing came of it …"""

REST_SHARE = 0.9
"""… and shorter by so much with each look that was worth it."""

SHORT_SHARE = 6.0
"""A wait that was over within so many usual looks, though it slept, was short …"""

FAR_SHARE = 3.0
"""… and would have been shorter still without the sleep; so after some of them a look is so much longer."""

SHORT_WAITS_MIN, SHORT_WAITS_MAX = 3, 64
"""After how many in a row; twice as many each time that the longer look was in vain."""

BREAK_US_MIN = 30.0
"""Two looks that lie this far apart: another process wanted this processor, and had it meanwhile."""

BREAK_US_MAX = 300.0
"""After such a break nobody looks on, and it was a loss: somebody else has much to do, and keeps on."""

CLIENT_TURNS_MAX, EXECUTOR_TURNS_MAX = 3, 6
"""So many waits in a row that ended with the first break: two processes take turns on one processor, and one
leaves it. Of a client and an executor the client does; a store stays, as it serves all."""

TURNS_MAX = 64
"""So many, and to leave does not seem to help: then to sleep is as good."""

MOVE_US_MIN, MOVE_US_MAX = 2_000.0, 16_000.0
"""How long to stay on a processor at least, as a move may take milliseconds: twice as long after each …"""

MOVE_SHARE = 0.9
"""… and shorter by so much with each look that nobody broke."""

STAY_S = 0.05
"""How long a sleep after a look is on the same processor; after that the kernel may find a better one."""

POWER_S = 30.0
"""How often to ask whether this machine lives on its battery."""


class Patience:
    """Decides whether a wait looks before it sleeps. Times are in microseconds.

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
        """A look that took so long was in vain."""
        self._loss_us += spent_us
        if self._loss_us > LOSS_US_MAX:
            self._loss_us = 0.0
            self._rests_until = now + self._rest_ms * 1000
            self._rest_ms = min(2 * self._rest_ms, REST_MS_MAX)


class Rhythm:
    """Knows whether messages come shortly one after the other.

    Parameters
    ----------
    usual_us
        How long a look is usually.

    Attributes
    ----------
    quick
        Whether they do: then the next look is longer, and it is worth it whatever the last ones were.
    look_us
        How long that is.

    Examples
    --------
    >>> rhythm = Rhythm(100.0)
    >>> for _ in range(3):
    ...     rhythm.slept(170.0)
    >>> rhythm.quick
    True
    >>> rhythm.lost()
    >>> rhythm.quick
    False
    """

    __slots__ = ("_needed", "_short", "_usual_us", "look_us", "quick")

    def __init__(self, usual_us: float) -> None:
        self.look_us = self._usual_us = usual_us
        self._needed = SHORT_WAITS_MIN
        self._short = 0
        self.quick = False

    def slept(self, waited_us: float) -> None:
        """A message came to a wait that slept, after so long in all."""
        self._short = self._short + 1 if waited_us <= SHORT_SHARE * self._usual_us else 0
        if self._short >= self._needed:
            self.quick = True
            self.look_us = FAR_SHARE * self._usual_us

    def found(self) -> None:
        """A look was worth it."""
        if self._needed > SHORT_WAITS_MIN:
            self._needed -= 1

    def lost(self) -> None:
        """A look was in vain."""
        if self.quick:
            self.quick = False
            self.look_us = self._usual_us
            self._short = 0
            self._needed = min(2 * self._needed, SHORT_WAITS_MAX)


def clock_us() -> float:
    """A clock for short times."""
    return time.perf_counter() * 1e6


class Roaming:
    """Decides whether a process leaves its processor, from whether its looks ended in turns.

    Parameters
    ----------
    turns_max
        After how many in a row; 0: never.
    move
        Goes to another processor.

    Attributes
    ----------
    turns
        How many there have been in a row.

    Examples
    --------
    >>> roaming = Roaming(2, lambda: print("off"))
    >>> for now in (10.0, 20.0):
    ...     roaming.note(True, now)
    off
    >>> roaming.note(False, 30.0)
    >>> roaming.turns
    0
    """

    __slots__ = ("_move", "_move_us", "_moves_at", "_turns_max", "turns")

    def __init__(self, turns_max: int, move: Callable[[], None]) -> None:
        self._turns_max = turns_max
        self._move = move
        self._moves_at = 0.0
        self._move_us = MOVE_US_MIN
        self.turns = 0

    def note(self, in_turn: bool, now: float) -> None:
        """A look is over, at so many microseconds."""
        if not in_turn:
            self.turns = 0
            self._move_us = max(MOVE_US_MIN, self._move_us * MOVE_SHARE)
            return
        self.turns += 1
        if self.turns >= self._turns_max > 0 and now >= self._moves_at:
            self._move_us = min(2 * self._move_us, MOVE_US_MAX)
            self._moves_at = now + self._move_us
            self._move()


class Spin:
    """Looks at descriptors for as long as its patience lasts.

    Parameters
    ----------
    poll
        Says which descriptors are ready, after at most so many seconds; -1: without end.
    limit_us
        How long a look is, usually.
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
        self._rhythm = Rhythm(limit_us)
        self._patience = Patience()
        self._allowed = allowed
        self._roaming = roaming
        self._stay = stay
        self._clock = clock
        self._give_way = give_way
        self._lines = Lines() if lines is None else lines
        self._ask_at = 0.0
        self._answer = False
        self._passing = False
        self._found: tuple[float, int, float, float, float] | None = None

    def catch(self) -> list[Any]:
        """What comes within a usual look, if the last look was worth it and nobody else wanted this
        processor; else nothing, and `wait` is to go on.

        Most messages of short calls come here, so it does without all that `wait` does to learn and to
        sleep: others still find this process looking when it returns.
        """
        if not self._passing:
            return []
        lines, poll = self._lines, self._poll
        if lines.open is not lines.near:
            lines.begin()
        watch, give_way, clock = lines.watch, self._give_way, self._clock
        now = clock()
        end = now + self._limit_us
        while now < end:
            ready = poll(0)
            if ready or watch():
                lines.add_found(ready)
                return ready
            give_way()
            last, now = now, clock()
            if now - last > BREAK_US_MAX:  # perhaps another thread has the interpreter each time
                self._passing = False
                break
        return []

    def wait(self, timeout_s: float) -> list[Any]:
        """Look, and then sleep: as ``poll(timeout_s)``, but with a time-out of 0 it looks all the same."""
        if self._found is not None:  # what there is to learn of it did not hold up the message
            self._learn(*self._found)
            self._found = None
        if 0 < timeout_s * 1e6 < self._rhythm.look_us:
            return self._lines.end() or self._poll(timeout_s)
        began = self._clock()
        looks = self._may_look(began)
        if looks:
            ready = self._look(began)
            if ready or not timeout_s:
                return ready
        elif self._lines.open and (ready := self._lines.end()):  # a look that another wait is amid
            return ready
        ready = self._sleep(timeout_s) if looks and not self._roaming.turns else self._poll(timeout_s)
        if ready and timeout_s:
            self._rhythm.slept(self._clock() - began)
        return ready

    def _may_look(self, now: float) -> bool:
        if now >= self._ask_at:
            self._ask_at = now + POWER_S * 1e6
            self._answer = self._allowed()
        return self._answer and (self._rhythm.quick or self._patience.may_look(now))

    def _look(self, began: float) -> list[Any]:
        self._lines.begin()
        return self._look_around(began) + self._lines.end()

    def _look_around(self, began: float) -> list[Any]:
        poll, clock, give_way, watch = self._poll, self._clock, self._give_way, self._lines.watch
        end = began + self._rhythm.look_us
        now = began
        given_us = break_us = 0.0
        looks = 0
        while True:
            ready = poll(0)
            looks += 1
            if ready or watch():
                self._found = (began, looks, break_us, given_us, now)
                return ready
            if break_us > BREAK_US_MAX or now - given_us >= end:
                break
            last = now
            give_way()  # should the one that is waited for need this very processor
            now = clock()
            break_us = now - last
            if BREAK_US_MIN < break_us <= BREAK_US_MAX:  # it has had it: that was not lost
                given_us += break_us
        self._learn(began, looks, break_us, given_us, now, False)
        return ready

    def _learn(
        self, began: float, looks: int, break_us: float, given_us: float, now: float, found: bool = True
    ) -> None:
        """What a look came to: so many looks, the last break between two, and what others had of the time."""
        in_turn = looks == 2 and break_us > BREAK_US_MIN
        if found and break_us <= BREAK_US_MAX and not (in_turn and self._roaming.turns >= TURNS_MAX):
            self._patience.found()
            self._rhythm.found()
            self._passing = break_us <= BREAK_US_MIN
        else:
            self._passing = False
            self._patience.lost(now - began - (0.0 if in_turn else given_us), now)
            self._rhythm.lost()
        self._roaming.note(in_turn, now)

    def _sleep(self, timeout_s: float) -> list[Any]:
        """On this processor first."""
        ready = self._stay(self._poll, STAY_S if timeout_s < 0 else min(timeout_s, STAY_S))
        if ready or 0 < timeout_s <= STAY_S:
            return ready
        return self._poll(timeout_s if timeout_s < 0 else timeout_s - STAY_S)
