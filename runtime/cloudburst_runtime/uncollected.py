"""Making many objects without Python's going through all that there are, again and again.

Law: afterwards garbage is collected as before, also in a process that was forked meanwhile.

Python does that whenever there are a quarter more; for nested lists and dicts it takes several times as long
as to unpickle them. The young ones are still looked at: put off until they have left the processor's caches,
that made a list of tuples take half as long again. From 3.12 on, Python collects only while Python code runs,
as that of a ``__setstate__``: mere data gain nothing there.
"""

from __future__ import annotations

import gc
import os
from collections.abc import Callable
from typing import TypeVar

T = TypeVar("T")

NEVER = 999_999_937
"""As the threshold of the oldest generation; one that no user has chosen."""
YOUNG_MAX = 10_000
"""Who lets more objects be made between two collections has seen to it himself."""

_usual = gc.get_threshold()[2]
_aged = 0
"""How often objects had joined the oldest generation when the last pause began."""


def uncollected(make: Callable[[], T]) -> T:
    """What ``make`` gives. Of several threads the first ends the pause: else it might never end.

    Examples
    --------
    >>> uncollected(list)
    []
    """
    global _usual, _aged
    young, middle, old = gc.get_threshold()
    if old in (0, NEVER) or young > YOUNG_MAX:  # 0: this Python has no such generation
        return make()
    aged = gc.get_count()[2]
    if aged > old and aged != _aged:  # else none is due, or Python has just found it not worth while
        _catch_up(young)
    _usual, _aged = old, gc.get_count()[2]
    try:
        gc.set_threshold(young, middle, NEVER)
        return make()
    finally:
        try:
            _resume()
        except BaseException:  # an interrupt
            _resume()
            raise


def _catch_up(young: int) -> list[set[None]]:
    """Make so many objects that Python collects what is due by its own rules. A process that does little but
    unpickle would keep all values with cycles in them."""
    return [set() for _ in range(young + 2)]


def _resume() -> None:
    """What user code has set meanwhile stays."""
    young, middle, old = gc.get_threshold()
    if old == NEVER:
        gc.set_threshold(young, middle, _usual)


os.register_at_fork(after_in_child=_resume)
