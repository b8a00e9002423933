"""Where the processes that work for one client sleep while they share its processor (`handoff`).

Law: a seat is one word, which a client writes and others read whole: the number of a processor, and until
when that holds. So it ends also if the client says nothing more. A process is bound to it only while it
sleeps (`processors.staying`): user code has all processors, as ever, but for a finalizer that cuts into that
sleep, or the handler of a signal that `interrupts` does not stand before.
"""

from __future__ import annotations

from cloudburst_runtime.ids import Millis

NONE = 0

PROCESSORS_MAX = 1 << 16

STEP_MS = 8
"""A seat holds until the next but one multiple of this: longer than a call, and is seldom written anew."""


def seat(processor: int, now: Millis) -> int:
    """The word for a processor from a time on (`clock.now_ms`); `NONE` for `processors.NOWHERE`.

    Examples
    --------
    >>> read(seat(3, now=1001.0), now=1002.0)
    (3, 14.0)
    """
    until = (int(now) // STEP_MS + 2) * STEP_MS
    return until * PROCESSORS_MAX + processor if processor >= 0 else NONE


def read(word: int, now: Millis) -> tuple[int, Millis]:
    """Its processor, and for how much longer it holds; that is negative if it is over."""
    until, processor = divmod(word, PROCESSORS_MAX)
    return processor, until - now
