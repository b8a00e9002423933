"""The last executors are kept for the calls that functions wait for.

Law: this file looks at executors and changes none; it says which functions one of them is not to be given.

Calls of a function that waits for its own calls would take all executors in the end, and leave none for what
they wait for. So the last few are not given an *outermost* function: one that waits for calls, while no other
waits for it in turn.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import TYPE_CHECKING

from cloudburst_runtime.ids import Millis

if TYPE_CHECKING:
    from cloudburst_runtime.scheduler.pool import Executor

ONE_IN = 8
"""Of so many executors that there may be, one is kept; no more than the cores."""
RESERVE_MS = 3_000.0
"""None is kept if for so long no function was seen to wait for calls: they may wait for each other."""
NAMES_MAX = 10_000
"""Of so many functions it is remembered that they call or are called."""


class Reserve:
    """Those of one runtime.

    Parameters
    ----------
    maximum
        How many executors there may be.
    cores
        How many of them can compute at once.
    """

    def __init__(self, maximum: int, cores: int) -> None:
        self._maximum = maximum
        self._size = min(cores, maximum // ONE_IN)
        self._callers: set[str] = set()
        self._called: set[str] = set()
        """The functions that were seen to wait for calls, and those of these calls."""
        self._until: Millis = 0.0

    def renew(self, now: Millis) -> None:
        """A function waits for calls, or load begins."""
        self._until = now + RESERVE_MS

    def note_calls(self, caller: str, called: list[str]) -> None:
        """A function is seen to wait for calls of these."""
        if len(self._callers) + len(self._called) > NAMES_MAX:
            self._callers, self._called = set(), set()
        self._callers.add(caller)
        self._called.update(called)

    def withheld_from(self, free: Executor, executors: Collection[Executor], now: Millis) -> set[str]:
        """The outermost functions, if this executor is among the last without them."""
        if now >= self._until:
            return set()
        outermost = self._callers - self._called
        if not outermost or _takes(free, outermost):
            return set()
        taken = sum(_takes(executor, outermost) for executor in executors)
        return outermost if taken >= self._maximum - self._size else set()


def _takes(executor: Executor, functions: set[str]) -> bool:
    return executor.regular or not functions.isdisjoint(executor.functions)
