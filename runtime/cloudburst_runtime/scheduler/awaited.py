"""Calls that functions wait for get no executor each, if they compute.

Law: this file looks at executors and changes none; it says how many of those asked for would not help.

A function that waits for its calls is blocked, but that says nothing of these calls. If they compute, a few
executors do them sooner than many: each has to be forked, and to connect to every caller. What they do is not
known before some have run. So their executors are started a few at a time, each when another is ready: forks
take a core, too, and come no later for that. The others are not started once such calls keep the cores busy.

That holds only while queues move: a call that computes may only look whether another one has begun.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from cloudburst_runtime.ids import Millis

if TYPE_CHECKING:
    from cloudburst_runtime.scheduler.pool import Executor

AHEAD = 2
"""So many more than the cores are on their way at a time."""
PER_CORE = 2
"""So many that compute keep a core busy: each may also sleep for half of the time."""
COMPUTED_MS = 1_000.0
"""An executor that has computed such a call so lately is taken to be at the next one."""
STILL_MS = 300.0
"""If no queue of such calls has moved for so long, all get what they are worth."""
PASSED_OVER_MS = 10_000.0
"""So does one that has not for so long, while others have."""


def worth(ready: Sequence[Executor], now: Millis) -> int:
    """How many executors the awaited calls are worth that wait behind callers, also between two calls."""
    awaited, callers = functions(ready), {e.running for e in ready if e.calling}
    queues = [
        e for e in ready if e.running in callers and not e.computing and now - e.moved_at < PASSED_OVER_MS
    ]
    return sum(_worth(executor, awaited) for executor in queues)


def room(ready: Sequence[Executor], cores: int, now: Millis) -> int | None:
    """For how many more that compute awaited calls there is a core; None if none is seen to get on."""
    awaited = functions(ready)
    busy = [e for e in ready if e.computed and e.computed in awaited and now - e.computed_at < COMPUTED_MS]
    queues = [e for e in ready if e.queued and not awaited.isdisjoint(e.waiting)]
    if not busy or all(now - executor.moved_at >= STILL_MS for executor in busy + queues):
        return None
    return max(0, PER_CORE * cores - len(busy))


def functions(ready: Sequence[Executor]) -> set[str]:
    """Those whose calls are waited for."""
    return {name for executor in ready if executor.calling for name in executor.called}


def _worth(executor: Executor, awaited: set[str]) -> int:
    others = sum(count for name, count in executor.waiting.items() if name not in awaited)
    return max(0, min(executor.worth, executor.runs, executor.queued) - others)
