"""A few executors are kept for the calls that functions wait for.

Law: this file looks at executors and changes none; it says which functions one of them is not to be given.

Calls of a function that waits for its own calls would take all executors in the end, and leave none for what
they wait for. So the last few are not given an *outermost* function: one that waits for calls, while no other
waits for it in turn. If all that there are run callers already, the next few are kept instead: then short
callers get on where they are, and no more are needed.

But such calls may also wait for each other, as workers do that meet at a barrier and ask a third function
whether all are there. So if all of them can run with one executor to spare, and yet some have waited for
seconds, these get executors: one at a time, since each that is taken slows what they call.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import TYPE_CHECKING

from cloudburst_runtime.ids import Millis, PeerName
from cloudburst_runtime.messages import A_DAG

if TYPE_CHECKING:
    from cloudburst_runtime.scheduler.pool import Executor

ONE_IN = 8
"""Of so many executors that there may be, one is kept; no more than the cores."""
RESERVE_MS = 3_000.0
"""None is kept if for so long no function was seen to wait for calls: they may wait for each other."""
PATIENCE_MS = 2_000.0
"""So long outermost calls wait though there is room for all, until one more gets a kept executor."""
PAUSE_MS = 2_000.0
"""Outermost calls that wait after none has for so long are a new load. Reports of one are closer together."""
UNSEEN_MS = 1_000.0
"""A call that waits may go unseen for so long, on its way from one busy executor to another."""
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
        self._known: set[str] = set()
        """The callers of which all functions were told once: no DAG had yet to be placed."""
        self._until: Millis = 0.0
        self._fit_since: Millis = 0.0
        """Since when outermost calls wait, and there is room for all of them."""
        self._waited_at: Millis = 0.0
        """When one was last seen to wait."""
        self._reported_at: Millis = 0.0
        """The same, also while no executor is kept."""
        self._is_overdue = False

    def renew(self, now: Millis) -> None:
        """A function waits for calls, or load begins."""
        self._until = now + RESERVE_MS

    def note_waiting(self, functions: list[str], now: Millis) -> None:
        """Calls of these wait. Other load says nothing of outermost ones, so theirs begins by itself."""
        if any(name in self._callers and name not in self._called for name in functions):
            if now - self._reported_at > PAUSE_MS:
                self.renew(now)
            self._reported_at = now

    def note_calls(self, caller: str, called: list[str]) -> None:
        """A function is seen to wait for calls of these."""
        if len(self._callers) + len(self._called) > NAMES_MAX:
            self._callers, self._called, self._known = set(), set(), set()
        self._callers.add(caller)
        self._called.update(called)
        if called and A_DAG not in called:
            self._known.add(caller)

    def look(self, executors: Collection[Executor], now: Millis) -> None:
        """See whether there is room for all outermost calls: before anything is given to anyone."""
        outermost = self._outermost(now)
        if not outermost:
            self._fit_since, self._is_overdue = now, False
            return
        waiting = sum(count for e in executors for name, count in e.waiting.items() if name in outermost)
        running = sum((e.running or e.doing) in outermost or self._is_held(e) for e in executors)
        lasts = any(e.doing in outermost for e in executors)  # short ones are not seen, nor do they meet
        if not lasts or running + waiting >= self._maximum or now - self._waited_at > UNSEEN_MS:
            self._fit_since = now
        if waiting:
            self._waited_at = now
        self._is_overdue = waiting > 0 and now - self._fit_since >= PATIENCE_MS

    def withheld_from(self, free: Executor, executors: Collection[Executor], now: Millis) -> set[str]:
        """The outermost functions, if this executor is kept."""
        outermost = self._outermost(now)
        if not outermost or _takes(free, outermost):
            return set()
        taken = sum(_takes(executor, outermost) for executor in executors)
        if taken >= self._maximum - self._size:
            return outermost
        serving = self._serving(executors, now)
        behind = (name for e in executors if e.stalled is not None for name in e.waiting)
        is_next = len(serving) < self._size and not self._called.isdisjoint(behind)
        return outermost if is_next or free.name in serving else set()

    def unused(self, ready: Collection[Executor], now: Millis) -> int:
        """How many may leave a core to what waits, as they are kept from all of it."""
        waiting = {name for executor in ready for name in executor.waiting}
        return len(self._serving(ready, now)) if waiting <= self._outermost(now) else 0

    def _serving(self, executors: Collection[Executor], now: Millis) -> list[PeerName]:
        """The first ones that were brought what functions wait for, and no outermost one: they stay so."""
        outermost = self._outermost(now)
        brought = [e for e in executors if outermost and not self._called.isdisjoint(e.functions)]
        return [e.name for e in brought if not (e.retiring or _takes(e, outermost))][: self._size]

    def is_kept_from(self, function: str, now: Millis) -> bool:
        """Whether some executors are not given this function."""
        return self._size > 0 and function in self._outermost(now)

    def unreported(self, loaded: Executor, free: Executor, now: Millis) -> set[str]:
        """The outermost functions that this executor would get without anybody knowing, should their calls
        come to wait in the loaded one before it hands some over: as the later steps of DAGs do."""
        outermost = self._outermost(now) if self._size else set()
        return set() if _takes(free, outermost) else outermost - loaded.waiting.keys()

    def staying(self, loaded: Executor, withheld: set[str]) -> list[str]:
        """Which of these functions it is not to hand over: all, unless what it runs might wait for them."""
        return [] if A_DAG in loaded.called and loaded.running not in self._known else sorted(withheld)

    def passed_over_at(self, free: Executor, executors: Collection[Executor], now: Millis) -> set[str] | None:
        """If this executor is to have an overdue call, the other functions that wait; else None.

        Those would go first, and there may always be some.
        """
        outermost = self._outermost(now)
        if not self._is_overdue or free.doing in outermost:
            return None
        lost = sum(_takes(executor, outermost) or self._is_held(executor) for executor in executors)
        if lost >= self._maximum - 1 and self.withheld_from(free, executors, now):
            return None
        return {name for executor in executors for name in executor.waiting} - outermost

    def give_up(self, now: Millis) -> None:
        """A kept executor gets an overdue call: the next one has to wait as long."""
        self._fit_since, self._is_overdue = now, False

    def is_starved(self, executors: Collection[Executor]) -> bool:
        """Whether a caller runs, and all that waits anywhere is of functions that callers are known to wait
        for, and that run nowhere. One executor more is all theirs, and nothing else would take it."""
        waiting = {name for executor in executors for name in executor.waiting}
        running = {name for executor in executors for name in (executor.running, executor.doing)}
        return bool(waiting and running & self._callers) and waiting <= self._called - running

    def _is_held(self, executor: Executor) -> bool:
        """Whether it is in a long call that no function waits for: that may never end."""
        return bool(executor.doing) and executor.doing not in self._called

    def _outermost(self, now: Millis) -> set[str]:
        return self._callers - self._called if now < self._until else set()


def _takes(executor: Executor, functions: set[str]) -> bool:
    return executor.regular or not functions.isdisjoint(executor.functions)
