"""Letting the last executor of a DAG go first; and whom a function waits for by asking for mail (`Turns`).

Where no other processor is free, the kernel wakes the executor of the next step on that of the one before.
It would wait there until this one has put its own task away, which nobody waits for, and which takes a third
as long as a short step. So this one steps aside. If the next one is elsewhere, that takes a microsecond.
Only before the last step: who has stepped aside still has its task to put away when the next one comes.

Law: who steps aside may be gone for as long as the kernel lets others compute; so what is lost that way is
rationed, as for looks (`spinning.Patience`).
"""

from __future__ import annotations

import os
from collections.abc import Callable

from cloudburst_runtime.ids import Millis
from cloudburst_runtime.shell.clock import now_ms
from cloudburst_runtime.shell.spinning import BREAK_US_MAX, Patience, clock_us

BETWEEN_MS = 0.01
"""A function that asks again within this time does nothing else."""

TURN_MS = 0.1
"""So long it keeps its processor: one that runs on another would have answered by then."""


class Courtesy:
    """Gives this processor away for a moment, as long as it comes back soon.

    Parameters
    ----------
    clock
        The time in microseconds.
    give_way
        Lets whoever else needs this processor have it.
    """

    def __init__(
        self,
        clock: Callable[[], float] = clock_us,
        give_way: Callable[[], None] = os.sched_yield,
    ) -> None:
        self._clock = clock
        self._give_way = give_way
        self._patience = Patience()

    def step_aside(self) -> None:
        """Another process has just been given something to do."""
        began = self._clock()
        if not self._patience.may_look(began):
            return
        self._give_way()
        now = self._clock()
        if now - began > BREAK_US_MAX:
            self._patience.lost(now - began, now)
        else:
            self._patience.found()


class Turns:
    """Has functions take turns that wait by ``while not recv(): pass``.

    Of more than there are processors, the kernel leaves each its own for milliseconds, while the one that has
    mail waits for it. This is not rationed: who does nothing loses nothing.

    Parameters
    ----------
    clock
        The time in milliseconds.
    give_way
        As for `Courtesy`.
    """

    def __init__(
        self, clock: Callable[[], Millis] = now_ms, give_way: Callable[[], None] = os.sched_yield
    ) -> None:
        self._clock = clock
        self._give_way = give_way
        self._since: Millis = 0.0
        self._ended: Millis = 0.0

    def in_vain(self, began: Millis) -> None:
        """The look for mail that began then has found none."""
        is_at_once, self._ended = began <= self._ended + BETWEEN_MS, self._clock()
        if not is_at_once:
            self._since = self._ended
        elif self._ended > self._since + TURN_MS:
            self._give_way()
            self._since = self._ended = self._clock()
