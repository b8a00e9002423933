"""What may take long to load is brought to as many executors as there are cores, unless its calls sleep.

Law: this file looks at executors and changes none; it says which functions a further one is not to be given.

In ``fit(download(url))`` the downloads bring thirty executors, and each is free now and then while fits wait.
Were it given one, all would import the libraries of ``fit``, on a few cores, and keep them in memory. So a
function with *needs* (`executor.needs`) has few *holders*. There its calls are measured (`executor.trials`).
"""

from __future__ import annotations

import math
from collections.abc import Collection
from typing import TYPE_CHECKING

from cloudburst_runtime.config import Config
from cloudburst_runtime.ids import Millis
from cloudburst_runtime.scheduler.nesting import Nesting
from cloudburst_runtime.scheduler.spares import JOINING_MS

if TYPE_CHECKING:
    from cloudburst_runtime.scheduler.pool import Executor

PATIENCE_MS = 1_000.0
"""Who has been busy with other functions for so long is no holder any more: those may never end."""


class Rations:
    """Those of one pool."""

    def __init__(self, config: Config, nesting: Nesting) -> None:
        self._config = config
        self._nesting = nesting
        self._cleared_until: dict[str, Millis] = {}

    def clear(self, functions: list[str], now: Millis) -> bool:
        """These sleep, or load quickly, so any executor may have them; return whether that is news."""
        is_news = not all(self._is_free(name, now) for name in functions)
        if functions:
            still = {name: until for name, until in self._cleared_until.items() if until > now}
            self._cleared_until = still | dict.fromkeys(functions, now + self._config.executor_idle_ms)
        return is_news

    def rationed(self, loaded: Executor, now: Millis) -> list[str]:
        """The functions that wait in it and are to have few holders."""
        if loaded.called or loaded.calling or loaded.asking:
            return []  # they may be waited for
        return [name for name in loaded.needs if name in loaded.waiting and not self._is_free(name, now)]

    def full(self, loaded: Executor, ready: Collection[Executor], now: Millis) -> set[str]:
        """Those of them that have holders enough."""
        return {name for name in self.rationed(loaded, now) if self._is_full(name, ready, now)}

    def staying(self, loaded: Executor, free: Executor, ready: Collection[Executor], now: Millis) -> set[str]:
        """Those that are not to go to this one. It gets the needs of one function at a time: else the first
        few would be the holders of all, and run them one after the other. Nor does it get more of what it
        runs for long: that may yet be cleared."""
        if free.regular or not loaded.needs:
            return set()
        rationed = self.rationed(loaded, now)
        new = [name for name in rationed if name not in free.functions]
        lacking = {name: needs for name in new if (needs := set(loaded.needs[name]) - free.equipped)}
        wanted = (name for name in lacking if loaded.left[name] and not self._is_full(name, ready, now))
        got = lacking.get(next(wanted, ""), set())
        running = {free.doing}.intersection(rationed)
        return running | {name for name, needs in lacking.items() if not needs <= got}

    def _is_free(self, function: str, now: Millis) -> bool:
        return function in self._nesting.callers or self._cleared_until.get(function, now) > now

    def _is_full(self, function: str, ready: Collection[Executor], now: Millis) -> bool:
        return sum(self._holds(each, function, now) for each in ready) >= self._config.cores

    def _holds(self, executor: Executor, function: str, now: Millis) -> bool:
        """A regular one does only while it runs the function: as a rule it has a queue of other calls."""
        busy_with = executor.running or executor.doing
        if busy_with == function:
            return executor.waited_at is None
        if executor.regular or function not in executor.functions:
            return False
        if not busy_with and executor.avoided_until is None:
            return True
        given_ms = now - executor.given_rations.get(function, -math.inf)
        if busy_with in executor.given_rations:  # with the same libraries, which it may still be importing
            return given_ms < JOINING_MS and not self._is_free(busy_with, now)
        return given_ms < PATIENCE_MS
