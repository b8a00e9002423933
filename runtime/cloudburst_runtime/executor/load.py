"""What an executor tells the node about how much it has to do: pressure, calm, idleness, and leaving.

Law: this file looks at the runner and at the tasks and changes neither. Pressure is reported when tasks
wait for long, and whether more executors would help; idleness when there was nothing to do for long.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Callable
from itertools import islice
from typing import TYPE_CHECKING, Any

from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Send, SetTimer
from cloudburst_runtime.executor import along
from cloudburst_runtime.executor.bounded import BoundedDict
from cloudburst_runtime.executor.flow import Flow
from cloudburst_runtime.executor.functions import Ahead, function_names, name_of, name_of_first, one_of_each
from cloudburst_runtime.executor.loading import Loading
from cloudburst_runtime.executor.pace import FUNCTIONS_MAX, QUICK_MS
from cloudburst_runtime.executor.rounds import Rounds, Tallied, Tally
from cloudburst_runtime.executor.tasks import BeginMeasure, Leave, Measure, Measured, Task
from cloudburst_runtime.executor.trials import Trials
from cloudburst_runtime.ids import NODE, Millis, PeerName, TaskId
from cloudburst_runtime.messages import A_DAG, Cleared, Doing, Idle, Load, Retire

if TYPE_CHECKING:
    from cloudburst_runtime.executor.runner import Runner

Effects = list[Any]

COMPUTING_SHARE = 0.5
"""An executor that uses more of a processor than this computes rather than waits."""

BRISK_SHARE = 0.25
"""The same of a long queue of quick calls: each further executor adds to what these cost."""

TINY_MS = 0.1
"""Calls that take less, on average, have no time to wait for anything."""

LOADS_MIN = 3.0
"""A new executor pays only for a queue that will last so many times as long as it has to load."""

LOADING_MS = 500.0
"""On a crowded host so long may pass between two modules of one import."""

ASKING_MS = 500.0
"""A function that has asked for something again and again for so long may do nothing else."""

POLLS_MIN = 10.0
POLLED_KEYS_MAX = 64
"""One that does so as often in a millisecond, of no more keys, and writes nothing, is *busy waiting*:
whom it waits for may be in the queue."""

ROOM = 4
"""It may also be a tight loop that looks at a flag. So it counts as waiting only if there is memory for so
many times all the executors that there may be."""

AHEAD_MAX = 1_000
"""Of so many tasks that wait the functions are told: the first ones go elsewhere first."""

MANY = 64
"""So many runs are a long queue, and a large share for one helper (`scheduler.shedding`)."""

PACED_MIN = 32
"""`Load.paced` is no less: each share costs giver, helper and node about a millisecond together."""

GATHERING_MS = 1.0
"""Tasks that are held up by a long run are reported with those that come within this time."""

PERIOD_SHARE = 0.2
"""Reports that stay alike are this share apart of the time for which they have."""

HELD_UP_TIMER = "held up"
PRESSURE_TIMER = "pressure"
MEASURE_TIMER = "measure"
IDLE_TIMER = "idle"


def _is_loading_alone(event: Measured) -> bool:
    """Whether a function is being loaded that waits for no other: say, a model, from the disk or a network.

    Each further executor would have to load it as well, and keep it in memory. So that counts as computing.
    """
    return event.loading and not (event.calling or event.looking)


def _may_await(event: Measured, load: Load) -> bool:
    """Whether what runs may be waiting for some of the tasks behind it."""
    return event.calling and not (event.called and {A_DAG, *load.functions}.isdisjoint(event.called))


def _told(cleared: list[str]) -> Effects:
    return [Send(NODE, Cleared(cleared))] if cleared else []


def _since(since: Millis | None, does: bool, runner: Runner, now: Millis) -> Millis | None:
    """Since when what runs has done something each time that it was looked at, given whether it does now."""
    if not does:
        return None
    return now if since is None or since < runner.since else since


def _is_long(since: Millis | None, now: Millis) -> bool:
    return since is not None and now - since >= ASKING_MS


class LoadWatch:
    """Watches one executor.

    Parameters
    ----------
    config
        For ``pressure_after_ms``, ``drain_ms`` and ``executor_idle_ms``.
    tasks
        All tasks that the executor has, waiting ones included.
    """

    def __init__(self, config: Config, tasks: dict[TaskId, Task], is_light: along.IsLight) -> None:
        self.has_unsent: Callable[[], bool] = lambda: False
        """Whether a peer has yet to take messages that would end with this process."""
        self._is_light = is_light
        self._config = config
        self._tasks = tasks
        self._last_busy: Millis = 0.0
        self._idle_due: Millis = 0.0
        self._pressure_armed = False
        self._pressed = False
        self._is_held_up = False
        """Whether tasks have come to wait behind a long run, and it has not been measured since."""
        self._retiring = False
        self._said_doing = ""
        self._when_free = Load(0)
        """What was `Computed` since the node was last told that this executor is free."""
        self.rounds = Rounds(config)
        self._asks_since: Millis | None = None
        self._polls_since: Millis | None = None
        self._flow = Flow()
        self._is_brisk = False
        """Whether what is being measured is a long queue of quick calls."""
        self._drains_until: Millis = 0.0
        """Until then, what waits counts as quick."""
        self._asked_for = 0
        """How many executors it was worth at the last report."""
        self._alike: tuple[Any, ...] = ()
        self._alike_since: Millis = 0.0
        """What the reports have had in common since then."""
        self._pause_ms = 0.0
        """How much later than usual the next one is due."""
        self.loading = Loading(config, is_light)
        self.trials = Trials(self.loading.needs, COMPUTING_SHARE)
        self.callers: dict[str, None] = BoundedDict(FUNCTIONS_MAX)
        """The functions that were seen to wait for calls of their own."""
        self.ran_at: dict[str, Millis] = BoundedDict(FUNCTIONS_MAX)
        """When each function last ran here, other than as a quick one."""

    def start(self, now: Millis) -> Effects:
        """Begin: the idle timer runs from now."""
        self._last_busy = now
        return self._arm_idle(now + self._config.executor_idle_ms)

    # ------------------------------------------------------------ pressure

    def waits(self, since: Millis, now: Millis) -> Effects:
        """A ready task has to wait for the one that has run ``since`` then."""
        if self._pressure_armed:
            return self._look_soon(now) if self._pause_ms else []
        self._pressure_armed = True
        period = self._config.pressure_after_ms
        timers = [SetTimer(MEASURE_TIMER, now + period / 2), SetTimer(PRESSURE_TIMER, now + period)]
        if now - since >= period:
            return [SetTimer(HELD_UP_TIMER, now + GATHERING_MS), *timers]
        return timers + self.rounds.waits(now + GATHERING_MS, now)

    def on_held_up(self, runner: Runner, now: Millis) -> Effects:
        """What has run for long will hardly end soon: executors that are free may have what waits at once.

        Whether new ones are worth it is told when that has been measured.
        """
        is_over = now - runner.since < self._config.pressure_after_ms
        if is_over or self._is_done_sooner(runner, ahead := _ahead(runner), now):
            return []
        self._is_held_up = True
        return [Send(NODE, self._press(runner, ahead, ahead.counts))]

    def on_measure(self, runner: Runner, now: Millis) -> Effects:
        """Tasks may soon have waited for long: what counts is what is used meanwhile, not what was before.

        User code may have held this timer up, so the next one is set anew.
        """
        self.trials.begin(now)
        self._flow.look(runner.ran_count, now)
        return [BeginMeasure(), SetTimer(PRESSURE_TIMER, now + self._config.pressure_after_ms / 2)]

    def on_pressure(self, runner: Runner, now: Millis) -> Effects:
        """Tasks waited for as long as that: find out whether more executors would help."""
        self._pressure_armed = self._is_brisk = False
        flow = self._flow
        flow.look(runner.ran_count, now)
        if not runner.queue:
            return [Measure()] if self._pressed and self._is_held(runner, now) else self._calm(runner, now)
        self._pressure_armed = True
        period = self._config.pressure_after_ms
        due = runner.queue.waiting_since + period
        if now < due:
            return [SetTimer(PRESSURE_TIMER, due), *self.rounds.waits(now, now)]
        effects: Effects = [SetTimer(PRESSURE_TIMER, now + period)]
        # Quick calls are not helped by more executors than there are cores, unless they mostly wait.
        # A batch counts as one call: its requests are all sent to one executor.
        quick_ms = QUICK_MS / len(runner.running) if runner.running[0].batching else QUICK_MS
        is_brisk = flow.ran * quick_ms > flow.span_ms and len(runner.queue) > MANY
        if now - runner.since >= period or (runner.mean_run_ms >= quick_ms and not is_brisk):
            return [*effects, Measure()]
        if not is_brisk:
            return effects
        self._is_brisk = flow.each_ms >= TINY_MS and not runner.running[0].batching
        return [*effects, Measure()] if self._is_brisk else effects + self._calm(runner, now)

    def on_measured(self, event: Measured, runner: Runner, now: Millis) -> Effects:
        """It is known whether this executor computes: report what waits.

        The next measurement is due when as much time has passed again: this one may have taken long, while
        others had the processors, and what is used within the next few milliseconds says nothing.
        """
        if event.load_ms and runner.running:
            self.loading.loaded(runner.running[0], event.load_ms)
        is_trial, cleared = self.trials.has_asked, self.trials.cleared(event, runner, now)
        if is_trial:
            return _told(cleared)
        if event.calling and runner.running:
            self.callers[name_of_first(runner.running)] = None
        self._asks_since = _since(self._asks_since, event.looking or event.calling, runner, now)
        keys = event.keys + max((len(task.met) for task in runner.running), default=0)
        polls = event.polls >= POLLS_MIN and keys <= POLLED_KEYS_MAX
        self._polls_since = _since(self._polls_since, polls, runner, now)
        if not runner.queue:
            return self._calm(runner, now, event.calling and event.share <= COMPUTING_SHARE)
        is_brisk, self._is_brisk = self._is_brisk, False
        if is_brisk and not self._may_be_helped(event, runner):
            return _told(cleared) + self._calm(runner, now)
        report = self._report(event, cleared, runner, now)
        return [SetTimer(PRESSURE_TIMER, now + self._config.pressure_after_ms + self._pause_ms), *report]

    def _may_be_helped(self, event: Measured, runner: Runner) -> bool:
        """Whether a long queue of quick calls is worth a report: for new executors, or those that help."""
        if event.share > BRISK_SHARE or name_of_first(runner.running) in self.callers:
            return False
        return self._pressed or not self._ends_too_soon(runner)

    def _ends_too_soon(self, runner: Runner) -> bool:
        """Whether a queue that flows is too short for what a new executor has to load for it."""
        first = runner.running[0]
        load_ms = max(self.loading.until_helped([first]), self.loading.first_call_ms(first))
        return self._flow.time_for(len(runner.queue)) < LOADS_MIN * load_ms

    def needs_of_queue(self, runner: Runner) -> dict[str, list[str]]:
        """Those of the functions of the next tasks."""
        return self.loading.needs.of_tasks(islice(runner.queue, AHEAD_MAX))

    def on_rounds(self, runner: Runner, now: Millis) -> Effects:
        """Tasks wait, not for long yet, but as others have before."""
        return [Tally()] if self.rounds.is_due(now) else self._report_round(runner, now)

    def on_tallied(self, event: Tallied, runner: Runner, now: Millis) -> Effects:
        """It is known what the last rounds have used, or the calls of what takes long to load."""
        if not event.for_rounds:
            return self.loading.on_tallied(event, COMPUTING_SHARE)
        self.rounds.judge(event, COMPUTING_SHARE, now)
        return self._report_round(runner, now)

    def _report_round(self, runner: Runner, now: Millis) -> Effects:
        """One more is asked for at a time: how many the next round has is not known.

        A whole round waits for what that imports: so not before as much time was lost for want of it.
        """
        is_blocked = name_of_first(runner.running) in self.rounds.blocked
        if not is_blocked or self._is_done_sooner(runner, ahead := _ahead(runner), now):
            return []
        if self.rounds.lost_ms < min(map(self.loading.first_call_ms, ahead.kinds)):
            return []
        self.rounds.lost_ms = 0.0
        load = self._press(runner, ahead, ahead.counts)
        load.worth, load.places, load.in_rounds = 1, self.rounds.places, True
        load.cleared = list(self.loading.needs.of_tasks(runner.running))
        return [Send(NODE, load)]

    def _press(self, runner: Runner, ahead: Ahead, counts: Counter[str]) -> Load:
        """What waits, of these functions, is about to be reported; that is worth no new executor yet."""
        self._pressed = True
        load = Load(len(runner.queue), name_of_first(runner.running), list(counts))
        load.along = along.names_of(ahead.kinds, self._is_light)
        load.counts = list(counts.values()) if len(counts) > 1 else []
        load.load_ms = self.loading.until_helped(ahead.kinds)
        load.needs = self.loading.needs.of_tasks(ahead.kinds)
        return load

    def _report(self, event: Measured, cleared: list[str], runner: Runner, now: Millis) -> Effects:
        ahead = _ahead(runner)
        counts = ahead.counts
        if event.calling and set(event.called).isdisjoint(counts):
            counts = Ahead(runner.queue).counts  # its calls may be the last ones
        period_ms = self._config.pressure_after_ms
        is_overdue = now - runner.since >= max(period_ms, 2 * runner.mean_run_ms)
        if not (event.calling or (event.looking and is_overdue)) and self._is_done_sooner(runner, ahead, now):
            return self._calm(runner, now)
        is_alike = list(counts) == [name_of_first(runner.running)] and not event.calling
        is_steady = is_alike and not (is_overdue or runner.running[0].batching)
        own_ms = self._flow.own_ms if is_steady and not self.loading.until_helped(ahead.kinds) else 0.0
        if ahead.tasks[-1].hops and 0 < len(runner.queue) * own_ms <= period_ms:  # a helper, nearly done
            return _told(cleared) + self._calm(runner, now)
        was_held_up, self._is_held_up = self._is_held_up, False
        load = self._press(runner, ahead, counts)
        load.calling, load.asking = event.calling, _is_long(self._asks_since, now)
        load.called, load.cleared, load.ran = list(event.called), cleared, runner.ran_count
        is_small = event.places is None or event.places >= ROOM * self._config.executors_max
        waits_busily = is_small and _is_long(self._polls_since, now)
        load.computing = (event.share > COMPUTING_SHARE and not waits_busily) or _is_loading_alone(event)
        load.loading = event.share > COMPUTING_SHARE and event.loaded_ago_ms < LOADING_MS
        load.runs, load.served = self._runs(runner, ahead), self._served(load.functions, ahead, now)
        load.worth = self._worth(runner, load.runs, now)
        load.paced = max(PACED_MIN, int(period_ms / 2 / own_ms)) if own_ms else 0
        flows = is_steady and self._flow.each_ms > 0
        if load.runs > MANY and now < self._drains_until and not load.paced:
            load.computing = True
        elif load.runs > MANY and load.running not in load.functions:  # its waiting says nothing of them
            load.worth = self._asked_for = min(load.worth, 2 * self._asked_for or 1)
        elif was_held_up and load.running not in load.functions and not _may_await(event, load):
            load.worth = min(load.worth, 1)  # others are about to tell whether these compute
        if flows or (is_alike and not event.looking):
            load.places = event.places
            if not (load.computing or load.load_ms):  # so new ones come a few at a time
                load.load_ms = self.loading.first_call_ms(runner.running[0])
        if flows and self._ends_too_soon(runner):
            load.worth = 0
        self._pace(load, now)
        return [Send(NODE, load)]

    def _served(self, names: list[str], ahead: Ahead, now: Millis) -> list[str]:
        """Those of these that have run lately, or have only just come to wait, as in a graph of calls."""
        since, lately = now - self._config.pressure_after_ms, now - self._config.computing_growth_ms
        served = {name for name in names if self.ran_at.get(name, lately) > lately}
        if not served.issuperset(ahead.counts):
            old = one_of_each([task for task in ahead.tasks if task.ready_at <= since])
            served |= ahead.counts.keys() - function_names(old)
        return [name for name in names if name in served]

    def _pace(self, load: Load, now: Millis) -> None:
        """The longer the node has done nothing about reports like this one, the later is the next.

        Behind functions that wait, a queue may last for hours; and the node goes through all executors for
        each report. It is to hear again long before it takes this executor for free. But calls that compute
        may begin to wait at any moment, which only a measurement shows, and then more executors help.
        """
        size = load.queued.bit_length()
        alike = (load.running, load.functions, load.calling, load.asking, size)
        if load.computing or alike != self._alike:
            self._alike, self._alike_since = alike, now
        period_ms = min(now - self._alike_since, self._config.avoid_busy_ms) * PERIOD_SHARE
        self._pause_ms = max(0.0, period_ms - self._config.pressure_after_ms)

    def _look_soon(self, now: Millis) -> Effects:
        """Tasks have come or gone: the next report is not like the last ones."""
        was_late, self._alike, self._pause_ms = self._pause_ms, (), 0.0
        return [SetTimer(PRESSURE_TIMER, now + self._config.pressure_after_ms)] if was_late else []

    def note_shed(self, places: list[PeerName], now: Millis) -> Effects:
        """Tasks go to these executors. A large share is given only to who has run the last one quickly."""
        self._flow.note_shed(len(places))
        if max(Counter(places).values(), default=0) >= MANY:
            self._drains_until = now + self._config.drain_ms
        return self._look_soon(now)

    def _is_done_sooner(self, runner: Runner, ahead: Ahead, now: Millis) -> bool:
        """Whether nothing waits but what is better done here than after another executor has loaded it.

        A helper reckons with shorter loads, too: where its tasks came from, more is known of how many wait.
        """
        if not ahead.tasks:
            return True
        load_ms = self.loading.until_helped(ahead.kinds)
        if ahead.tasks[-1].hops:
            load_ms = max(load_ms, min(map(self.loading.first_call_ms, ahead.kinds)))
        return now - runner.since + len(runner.queue) * runner.mean_run_ms < load_ms

    def _runs(self, runner: Runner, ahead: Ahead) -> int:
        """How many runs what waits will take, a batch being one, if the rest is like the next tasks."""
        if not any(task.batching for task in ahead.kinds):
            return len(runner.queue)
        batched = Counter(name_of(task) for task in ahead.tasks if task.is_batchable)
        saved = sum(count - math.ceil(count / runner.moved_batch_max) for count in batched.values())
        return len(runner.queue) - saved * len(runner.queue) // len(ahead.tasks)

    def _worth(self, runner: Runner, runs: int, now: Millis) -> int:
        """How many more executors what waits here is worth: of short calls, one runs many."""
        if now - runner.since >= self._config.pressure_after_ms:
            return runs
        each_ms = self._flow.each_ms or runner.mean_run_ms
        return min(runs, math.ceil(len(runner.queue) * each_ms / self._config.drain_ms))

    def _calm(self, runner: Runner, now: Millis, calling: bool = False) -> Effects:
        """It needs no more help: its tasks went elsewhere, one of them runs, or they are soon done here.

        If what runs does so for long, this executor is not free, whatever its queue says: the tasks that
        it gave away would come back to it, and go round for ever among executors that all are blocked.
        """
        self._asked_for, self._alike, self._pause_ms, self._is_held_up = 0, (), 0.0, False
        if not self._pressed:
            return []
        if not self._is_held(runner, now):
            return self._free_again()
        load_ms = self.loading.until_helped(runner.running)
        running, ran = name_of_first(runner.running), runner.ran_count
        return [Send(NODE, Load(0, running, calling=calling, load_ms=load_ms, ran=ran))]

    def _is_held(self, runner: Runner, now: Millis) -> bool:
        return bool(runner.running) and now - runner.since >= self._config.pressure_after_ms

    def _free_again(self) -> Effects:
        if not self._pressed:
            return []
        self._pressed, load, self._when_free = False, self._when_free, Load(0)
        return [Send(NODE, load)]

    def on_computed(self, surplus_ms: Millis, runner: Runner) -> Effects:
        """More executors would help with calls like the one that ends, if it slept more than it computed."""
        if self._pressed:  # else it has said already that it is free
            name = name_of_first(runner.running)
            self._when_free = Load(0, computed=name) if surplus_ms > 0 else Load(0, slept=name)
        return []

    def helps(self) -> None:
        """It takes tasks over from another: the node is told when it is free again, for there may be more."""
        self._pressed = True

    def doing(self, runner: Runner) -> Effects:
        """A call runs for long: tell the node which, for whoever asks what executors do."""
        return self._say_doing(name_of_first(runner.running))

    def _say_doing(self, name: str) -> Effects:
        if name == self._said_doing:
            return []
        self._said_doing = name
        return [Send(NODE, Doing(name))]

    # ------------------------------------------------------------ idleness

    def at_rest(self, now: Millis) -> Effects:
        """Nothing runs, and nothing is ready."""
        self._last_busy = now
        if self._retiring and not self._tasks:
            return [Leave()]
        effects = self._free_again()
        if self._said_doing:
            effects += self._say_doing("")
        due = now + self._config.executor_idle_ms
        if self._idle_due <= due:
            return effects
        return effects + self._arm_idle(due)

    def on_idle(self, now: Millis) -> Effects:
        """Say that there was nothing to do for long; again after twice as long, should that be lost."""
        period = self._config.executor_idle_ms
        if self._tasks or self.has_unsent():
            return self._arm_idle(now + period)
        due = self._last_busy + period
        if now < due:
            return self._arm_idle(due)
        return [Send(NODE, Idle()), *self._arm_idle(now + (now - self._last_busy))]

    def _arm_idle(self, due: Millis) -> Effects:
        self._idle_due = due
        return [SetTimer(IDLE_TIMER, due)]

    def on_retire(self, message: Retire, now: Millis) -> Effects:
        """The node says to leave: at once, or when nothing is left to do."""
        self._retiring = True
        return [] if self._tasks else [Leave()]


def _ahead(runner: Runner) -> Ahead:
    return Ahead(islice(runner.queue, AHEAD_MAX))
