"""Leaving a processor on which two processes take turns, while another one sleeps (see `spinning`).

Law: decides from times that it is told, and owns no clock.
"""

from __future__ import annotations

from collections.abc import Callable

CLIENT_TURNS_MAX, EXECUTOR_TURNS_MAX = 3, 6
"""So many waits in a row that ended with the first break of their look: two processes take turns on one
processor, and one leaves it. Of a client and an executor the client does; a store stays, as it serves all."""

TURNS_MAX = 64
"""So many, and to leave does not seem to help: then to sleep is as good."""

MOVE_US_MIN, MOVE_US_MAX = 2_000.0, 16_000.0
"""How long to stay on a processor at least, as a move may take milliseconds: twice as long after each …"""

MOVE_SHARE = 0.9
"""… and shorter by so much with each look that nobody broke."""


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
