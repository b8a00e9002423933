"""Executors that are left from other load: few of them join in with what computes, or loads.

Law: this file looks at executors and changes none.

After a hundred downloads thirty are idle. Were each given a call of the function that comes next, all would
import its libraries at once, on a few cores, and keep them in memory.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import TYPE_CHECKING

from cloudburst_runtime.ids import Millis

if TYPE_CHECKING:
    from cloudburst_runtime.scheduler.pool import Executor

NEW_MS = 1_000.0
"""So long after its start one that was given nothing yet counts as started for what waits."""
JOINING_MS = 5_000.0
"""So long one that has not been free since it joined may be importing; after that it may be a server."""


def is_spare(free: Executor, loaded: Executor, now: Millis) -> bool:
    """Whether it came for something else than what waits in the other."""
    if free.regular or not free.functions.keys().isdisjoint(loaded.waiting):
        return False
    return bool(free.functions) or now - free.began >= NEW_MS


def may_join(loaded: Executor, ready: Collection[Executor], cores: int, now: Millis) -> bool:
    """Whether one more of those is of use for what waits in this one."""
    if loaded.called or loaded.calling or loaded.asking or loaded.building:
        return True  # it may be waited for
    if loaded.worth and not loaded.computing:
        lately = sum(now - each.joined_at < max(loaded.load_ms, NEW_MS) for each in ready)
        return loaded.places is None or lately < loaded.places
    if sum(each.joining and now - each.joined_at < JOINING_MS for each in ready) >= cores:
        return False
    own = {"", loaded.running, *loaded.waiting}
    able = [each for each in ready if (each.running or each.doing) in own]
    return any(_takers(function, loaded, able) < cores for function in loaded.waiting)


def _takers(function: str, loaded: Executor, able: list[Executor]) -> int:
    """Regular ones count only for what is seen to compute: other calls may be quick ones, or sleep."""
    if loaded.computing and function == loaded.running:
        return sum(each.regular or function in each.functions for each in able)
    return sum(function in each.functions for each in able if each is not loaded and not each.regular)
