"""Whether a function that has `needs` may go to many executors after all: whether it is *cleared*.

Law: it is if its calls sleep, if it has loaded all and that was quick, or if it is stuck in being built.
This file looks at tasks and changes none.

Where tasks wait, the measurements of `load` tell. A long call that is alone is measured for this: its like
may wait elsewhere.
"""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING, Any

from cloudburst_runtime.effects import SetTimer
from cloudburst_runtime.executor.functions import functions_of
from cloudburst_runtime.executor.needs import Needs
from cloudburst_runtime.executor.pace import FUNCTIONS_MAX
from cloudburst_runtime.executor.tasks import BeginMeasure, Measure, Measured, Task
from cloudburst_runtime.ids import Millis

if TYPE_CHECKING:
    from cloudburst_runtime.executor.runner import Runner

TIMER = "trial"

SPAN_MS_MIN, SPAN_SHARE = 50.0, 0.25
"""A call that is alone is measured over so long, or over this share of its time so far."""
SETTLED_MS = 200.0
"""A call that has loaded nothing for so long has what it needs."""
STUCK_MS = 5_000.0
"""An instance that sleeps when it has been built for so long may wait for its like."""
MARGIN_SHARE = 0.1
"""For so much more of the time than the process has computed, calls have to have run to count as asleep."""


class Trials:
    """Those of one executor; with more than ``share_max`` of a processor it computes.

    Attributes
    ----------
    has_asked
        Whether the next `Measured` is for a call that is alone.
    """

    def __init__(self, needs: Needs, share_max: float) -> None:
        self._needs, self._share_max = needs, share_max
        self.has_asked = False
        self._watched: Millis | None = None
        """When the long call began that is measured by the timer."""
        self.begin(0.0)

    def begin(self, now: Millis) -> None:
        """What the process computes is counted from now."""
        self._since = now
        self._functions: dict[str, list[str]] = {}
        self._ran_ms: dict[str, Millis] = defaultdict(float)
        """By needs: of many short functions that take turns, none has much of the time."""

    def ran(self, task: Task, began: Millis, now: Millis) -> None:
        """It has run, or still does."""
        if len(self._functions) < FUNCTIONS_MAX and (functions := self._needs.of_tasks([task])):
            self._functions.update(functions)
            for need in set().union(*functions.values()):
                self._ran_ms[need] += now - max(began, self._since)

    def watch(self, runner: Runner, now: Millis) -> list[Any]:
        """A call runs for long."""
        if self._watched == runner.since or not self._needs.of_tasks(runner.running):
            return []
        self._watched = runner.since
        if runner.queue.count:
            return [_timer(runner, now)]
        self.begin(now)
        return [BeginMeasure(), _timer(runner, now)]

    def on_timer(self, runner: Runner, now: Millis) -> list[Any]:
        """Have it measured, unless it has ended or is cleared."""
        if not runner.running or self._watched != runner.since:
            return []
        self.has_asked = not runner.queue.count and now - self._since >= SPAN_MS_MIN / 2
        return [_timer(runner, now), *[Measure()] * self.has_asked]

    def cleared(self, event: Measured, runner: Runner, now: Millis) -> list[str]:
        """The functions that a measurement clears; the next one begins."""
        cleared: list[str] = []
        if runner.running:
            self.ran(runner.running[0], runner.since, now)
            is_settled = min(event.loaded_ago_ms, now - runner.since) >= SETTLED_MS
            cleared = self._asleep(event, now) or (self._light(runner.running[0]) if is_settled else [])
            if event.loading and event.share < MARGIN_SHARE and now - runner.since >= STUCK_MS:
                cleared = list(self._functions)
        if cleared and self.has_asked:
            self._watched = None
        self.has_asked = False
        self.begin(now)
        return cleared

    def _asleep(self, event: Measured, now: Millis) -> list[str]:
        """A wait amid loading does not count: the first import of the day waits for the disk."""
        if event.share > self._share_max:
            return []
        span_ms = now - self._since
        least_ms = (event.share + MARGIN_SHARE) * span_ms + max(0.0, span_ms - event.loaded_ago_ms)
        return [name for name, its in self._functions.items() if all(self._ran_ms[n] > least_ms for n in its)]

    def _light(self, running: Task) -> list[str]:
        suspected = (each for each in functions_of(running) if each.name in self._functions)
        return [each.name for each in suspected if self._needs.were_quick(each)]


def _timer(runner: Runner, now: Millis) -> SetTimer:
    return SetTimer(TIMER, now + max(SPAN_MS_MIN, SPAN_SHARE * (now - runner.since)))
