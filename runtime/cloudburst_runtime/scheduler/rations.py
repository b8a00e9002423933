"""What may take long to load is brought to as many executors as there are cores, unless its calls sleep.

Law: this file looks at executors and changes none; it says which functions a further one is not to be given.

In ``fit(download(url))`` the downloads bring thirty executors, and each is free now and then while fits wait.
Were it given one, all would import the libraries of ``fit``, on a few cores, and keep them in memory. So a
function with *needs* (`executor.needs`) has few *takers*. Its calls queue up there, and so are measured.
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
"""Who has been busy with other functions for so long is no taker any more: those may never end."""


class Rations:
    """Those of one pool."""

    def __init__(self, config: Config, nesting: Nesting) -> None:
        self._config = config
        self._nesting = nesting
        self._asleep_until: dict[str, Millis] = {}

    def note_asleep(self, needs: list[str], now: Millis) -> None:
        """Calls with these sleep: as many executors are of use as there are calls."""
        if needs:
            still = {need: until for need, until in self._asleep_until.items() if until > now}
            self._asleep_until = still | dict.fromkeys(needs, now + self._config.executor_idle_ms)

    def rationed(self, loaded: Executor, now: Millis) -> dict[str, set[str]]:
        """The functions that wait in it and are to have few takers, each with the needs that it is for."""
        if loaded.called or loaded.calling or loaded.asking:
            return {}  # they may be waited for
        return {
            function: awake
            for function, needs in loaded.needs.items()
            if function in loaded.waiting and function not in self._nesting.callers
            if (awake := {need for need in needs if self._asleep_until.get(need, now) <= now})
        }

    def staying(
        self, loaded: Executor, free: Executor | None, ready: Collection[Executor], now: Millis
    ) -> set[str]:
        """Those of them that are not to go to this executor; None: to a new one."""
        return {
            function
            for function, needs in self.rationed(loaded, now).items()
            if free is None or not (free.regular or function in free.functions or needs <= free.equipped)
            if sum(_is_taker(each, function, now) for each in ready) >= self._config.cores
        }


def _is_taker(executor: Executor, function: str, now: Millis) -> bool:
    """A regular one is only while it runs the function: as a rule it has a queue of other calls."""
    busy_with = executor.running or executor.doing
    if busy_with == function:
        return executor.waited_at is None
    if executor.regular or function not in executor.functions:
        return False
    if not busy_with and executor.avoided_until is None:
        return True
    may_load = busy_with in executor.given_rations
    return now - executor.given_rations.get(function, -math.inf) < (JOINING_MS if may_load else PATIENCE_MS)
