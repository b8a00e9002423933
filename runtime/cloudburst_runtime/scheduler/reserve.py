"""A few executors are kept for the calls that functions wait for.

Law: this file looks at executors and changes none; it says which functions one of them is not to be given.

Calls of a function that waits for its own calls would take all executors in the end, and leave none for what
they wait for. So the last few are not given such a *caller*, a few more no caller of callers, and so on by
their heights (`nesting`): what is lowest can always run (like the structured buffer pools of K. D. Günther,
"Prevention of deadlocks in packet-switched data transport systems", IEEE Trans. Communications 1981). If all
that there are run callers already, the next few are kept: then short callers get on, and no more are needed.

But such calls may also wait for each other, as workers do that meet at a barrier and ask a third function
whether all are there. So if all of them can run with one executor to spare, and yet some have waited for
seconds, these get executors: one at a time, since each that is taken slows what they call.
"""

from __future__ import annotations

import math
from collections.abc import Collection
from typing import TYPE_CHECKING

from cloudburst_runtime.ids import Millis, PeerName
from cloudburst_runtime.messages import A_DAG
from cloudburst_runtime.scheduler.nesting import PAIRS_MAX, Nesting

if TYPE_CHECKING:
    from cloudburst_runtime.scheduler.pool import Executor

ONE_IN = 8
"""Of so many executors that there may be, one is kept; no more than the cores."""
RESERVE_MS = 3_000.0
"""None is kept if for so long no function was seen to wait for calls: they may wait for each other."""
CROWDED_MS = 20_000.0
"""The same in a load that has had more callers than fit. Such ones seldom meet; they work, and then call."""
PATIENCE_MS = 2_000.0
"""So long callers wait though there is room for all, until one more gets a kept executor."""
PAUSE_MS = 2_000.0
"""Callers that wait after none has for so long are a new load. Reports of one are closer together."""
UNSEEN_MS = 1_000.0
"""A call that waits may go unseen for so long, on its way from one busy executor to another."""
STEP_MAX = 2
"""So many more are kept for each further height, up to half of all."""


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
        self.nesting = Nesting()
        self._known: set[str] = set()
        """The callers of which all functions were told once: no DAG had yet to be placed."""
        self._renewed_at: Millis = -math.inf
        self._lasts_ms = RESERVE_MS
        self._fit_since: Millis = 0.0
        """Since when callers wait, and there is room for all of them."""
        self._waited_at: Millis = 0.0
        """When one was last seen to wait."""
        self._reported_at: Millis = 0.0
        """The same, also while no executor is kept."""
        self._is_overdue = False

    def begin(self, now: Millis) -> None:
        """A load begins."""
        self._renewed_at, self._lasts_ms = now, RESERVE_MS

    def renew(self, now: Millis) -> None:
        """A function waits for calls."""
        self._renewed_at = now

    def note_waiting(self, functions: list[str], now: Millis) -> None:
        """Calls of these wait. Other load says nothing of callers, so theirs begins by itself."""
        if not self.nesting.callers.isdisjoint(functions):
            if now - self._reported_at > PAUSE_MS:
                self.begin(now)
                self.nesting.revive()
            self._reported_at = now

    def note_wanted(self, functions: list[str], now: Millis) -> None:
        """A copy is to be sent calls of these. So their calls come and go, and do not wait for each other."""
        if not self.nesting.callers.isdisjoint(functions):
            self.renew(now)

    def note_calls(self, caller: str, called: list[str]) -> None:
        """A function is seen to wait for calls of these, one at least."""
        if len(self._known) > PAIRS_MAX:
            self._known.clear()
        self.nesting.note(caller, set(called) - {A_DAG})
        if A_DAG not in called:
            self._known.add(caller)

    def look(self, executors: Collection[Executor], now: Millis) -> None:
        """See whether there is room for all callers: before anything is given to anyone."""
        if now - self._reported_at > PAUSE_MS:  # a machine that stood still has old reports, and goes by them
            self.note_waiting([name for executor in executors for name in executor.waiting], now)
        heights = self._heights(now)
        if not heights:
            self._fit_since, self._is_overdue = now, False
            return
        callers = set(heights)
        if sum(_count_calls(callers, executor) for executor in executors) > self._maximum:
            self._lasts_ms = CROWDED_MS
        waiting = sum(count for e in executors for name, count in e.waiting.items() if name in heights)
        running = sum((e.running or e.doing) in heights or self._is_held(e) for e in executors)
        lasts = any(e.doing in heights for e in executors)  # short ones are not seen, nor do they meet
        if not lasts or running + waiting >= self._maximum or now - self._waited_at > UNSEEN_MS:
            self._fit_since = now
        if waiting:
            self._waited_at = now
        self._is_overdue = waiting > 0 and now - self._fit_since >= PATIENCE_MS

    def withheld_from(self, free: Executor, executors: Collection[Executor], now: Millis) -> set[str]:
        """The callers that this executor is kept from.

        A height may be learnt when its executors are taken. Then one is given up for it: else nothing would
        go on, and nobody be told.
        """
        heights = self._heights(now)
        if not heights or free.regular or not self._size:
            return set()
        tops, own = [_top(executor, heights) for executor in executors], _top(free, heights)
        full = (height for height in set(heights.values()) if height > own and self._is_full(height, tops))
        lowest = 1 if not own and self._is_for_leaves(free, executors, now) else min(full, default=math.inf)
        needed = self.nesting.called if len(executors) >= self._maximum else ()
        return {
            f for f, height in heights.items() if height >= lowest and (height in tops or f not in needed)
        }

    def room_for(self, functions: list[str], executors: Collection[Executor], now: Millis) -> int:
        """How many more executors may have all of these."""
        heights = self._heights(now)
        tops = [_top(executor, heights) for executor in executors]
        return min((self._room(heights[f], tops) for f in functions if f in heights), default=self._maximum)

    def _room(self, height: int, tops: list[float]) -> int:
        kept = self._size + (height - 1) * min(self._size, STEP_MAX)
        return self._maximum - min(kept, self._maximum // 2) - sum(top >= height for top in tops)

    def _is_full(self, height: int, tops: list[float]) -> bool:
        return self._room(height, tops) <= 0

    def _is_for_leaves(self, free: Executor, executors: Collection[Executor], now: Millis) -> bool:
        """Whether it is among the `_serving`, or is to be: for calls that lie behind a stalled run."""
        serving = self._serving(executors, now)
        behind = {name for e in executors if e.stalled is not None for name in e.waiting}
        leaves = (behind & self.nesting.called).difference(self._heights(now))
        return free.name in serving or (len(serving) < self._size and bool(leaves))

    def unused(self, ready: Collection[Executor], now: Millis) -> int:
        """How many may leave a core to what waits, as they are kept from all of it."""
        waiting = {name for executor in ready for name in executor.waiting}
        return len(self._serving(ready, now)) if waiting <= self._heights(now).keys() else 0

    def _serving(self, executors: Collection[Executor], now: Millis) -> list[PeerName]:
        """The first ones that were brought what functions wait for, and no caller: they stay so."""
        heights = self._heights(now)
        brought = [e for e in executors if heights and not self.nesting.called.isdisjoint(e.functions)]
        return [e.name for e in brought if not (e.retiring or _top(e, heights))][: self._size]

    def is_kept_from(self, function: str, now: Millis) -> bool:
        """Whether some executors are not given this function."""
        return self._size > 0 and function in self._heights(now)

    def unreported(self, loaded: Executor, free: Executor, now: Millis) -> set[str]:
        """The callers that this executor would get without anybody knowing, should their calls
        come to wait in the loaded one before it hands some over: as the later steps of DAGs do."""
        heights = self._heights(now) if self._size else {}
        top = _top(free, heights)
        return {name for name, height in heights.items() if height > top and name not in loaded.waiting}

    def staying(self, loaded: Executor, withheld: set[str]) -> list[str]:
        """Which of these functions it is not to hand over: all, unless what it runs might wait for them."""
        return [] if A_DAG in loaded.called and loaded.running not in self._known else sorted(withheld)

    def passed_over_at(self, free: Executor, executors: Collection[Executor], now: Millis) -> set[str] | None:
        """If this executor is to have an overdue call, the other functions that wait; else None.

        Those would go first, and there may always be some.
        """
        heights = self._heights(now)
        if not self._is_overdue or free.doing in heights:
            return None
        lost = sum(_top(executor, heights) > 0 or self._is_held(executor) for executor in executors)
        if lost >= self._maximum - 1 and self.withheld_from(free, executors, now):
            return None
        return {name for executor in executors for name in executor.waiting} - heights.keys()

    def give_up(self, now: Millis) -> None:
        """A kept executor gets an overdue call: the next one has to wait as long."""
        self._fit_since, self._is_overdue = now, False

    def is_starved(self, executors: Collection[Executor]) -> bool:
        """Whether a caller runs, and all that waits anywhere is of functions that callers are known to wait
        for, and that run nowhere. One executor more is all theirs, and nothing else would take it."""
        waiting = {name for executor in executors for name in executor.waiting}
        running = {name for executor in executors for name in (executor.running, executor.doing)}
        return bool(waiting and running & self.nesting.callers) and waiting <= self.nesting.called - running

    def _is_held(self, executor: Executor) -> bool:
        """Whether it is in a long call that no function waits for: that may never end."""
        return bool(executor.doing) and executor.doing not in self.nesting.called

    def _heights(self, now: Millis) -> dict[str, int]:
        """Of the callers, while executors are kept from them."""
        return self.nesting.heights() if now < self._renewed_at + self._lasts_ms else {}


def _count_calls(functions: set[str], executor: Executor) -> int:
    """About how many run or wait in it; not those that it was told to hand over, which another may have."""
    is_running = (executor.running or executor.doing) in functions
    return is_running + executor.queued - executor.queued_but(functions)


def _top(executor: Executor, heights: dict[str, int]) -> float:
    """The greatest height among the functions that it takes."""
    if executor.regular:
        return math.inf
    return max((heights.get(name, 0) for name in executor.functions), default=0)
