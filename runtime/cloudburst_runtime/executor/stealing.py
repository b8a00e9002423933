"""Work stealing, an executor's side: it says what waits behind slow runs, and when it has nothing to do.

Law: this only chooses tasks to hand over, so nothing is repeated: an offer that is lost leaves them
where they are. While quick calls run nobody is told anything, for a theft takes longer than they do; unless
they are so many as to make one of the `stretches`.

Calls are dealt out before it is known how long each takes. Who is done first takes half of what another has
left (D. Hendler and N. Shavit, "Non-blocking steal-half work queues", PODC 2002); `scheduler.stealing` brings
the two together. That is a matter of milliseconds and changes no placement, unlike the reports of `load`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from itertools import islice
from typing import TYPE_CHECKING, Any

from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Send, SetTimer
from cloudburst_runtime.executor import stretches
from cloudburst_runtime.executor.functions import function_names, kind_of, one_of_each
from cloudburst_runtime.executor.load import LoadWatch
from cloudburst_runtime.executor.outgoing import copied_bytes
from cloudburst_runtime.executor.pace import QUICK_MS
from cloudburst_runtime.executor.stretches import HEAVY_BYTES, may_move
from cloudburst_runtime.executor.tasks import Task
from cloudburst_runtime.ids import NODE, Millis, PeerName, TaskId, is_client
from cloudburst_runtime.messages import STOLEN_MAX, Backlog, Free, Steal

if TYPE_CHECKING:
    from cloudburst_runtime.executor.runner import Runner

Effects = list[Any]

TIMER = "backlog"

OFFER_MS = 100.0
"""A backlog that was told longer ago is told again before anything goes. C code may have kept this executor
from reading since: then the thief is free no more, and cancels lie unread of calls that were made elsewhere
(`client.relief`)."""

ASKED_SHARE = 0.3
"""Once a thief has come, this share of ``stretch_ms`` is enough for a stretch."""

SHORT_RUNS_MIN = 4
"""After so many short runs in a row, the time between two calls is no reason for a theft."""


class Stealing:
    """That of one executor.

    Parameters
    ----------
    config
        For ``steal_after_ms`` and ``stretch_ms``. Policies that do not look at the load have no stealing.
    tasks
        All tasks that the executor has, the latest last.
    load
        Knows which functions take long to load: those go only to who has them.
    peers
        Those that there are connections with.

    Attributes
    ----------
    is_asked
        Whether the scheduler wants to know when there is nothing to do.
    is_at_task
        Tells `Sandbox.at_task`; the shell sets it.
    """

    def __init__(
        self,
        config: Config,
        tasks: dict[TaskId, Task],
        load: LoadWatch,
        peers: Callable[[], Iterable[PeerName]],
    ) -> None:
        self._is_on = config.policy == "locality" and config.executors_max > 1
        self._after_ms = config.steal_after_ms
        self._short_ms = config.short_run_ms
        self._stretch_ms = config.stretch_ms
        self._tasks = tasks
        self._load = load
        self._peers = peers
        self._armed = False
        self._told: Backlog | None = None
        self._holds_until: Millis = 0.0
        self._stretch_holds_until: Millis = 0.0
        self._quiet_for: PeerName = ""
        self._quiet_until: Millis = 0.0
        self.is_asked = False
        self.is_at_task: Callable[[], bool] = lambda: True

    # ------------------------------------------------------------ with too much to do

    def waits(self, runner: Runner, now: Millis, is_late: bool = False) -> Effects:
        """Tasks wait behind what runs; ``is_late``: that may be slow, though it has been quick."""
        if self._quiet_until and not runner.queue.is_in_order_for(self._quiet_for):
            self._speak_up()
        if self._armed or now < self._holds_until or not self._is_on:
            return []
        if not (is_late or self._is_slow(runner, now)):
            return []
        self._armed = True
        return [SetTimer(TIMER, max(now, runner.since + self._after_ms, self._quiet_end(runner)))]

    def flows(self, runner: Runner, now: Millis) -> Effects:
        """A run begins, and more wait. If these are a stretch, that is told at once: a timer would have to
        take the interpreter from them."""
        count, worth_ms = runner.queue.count, self._stretch_ms
        if not (self._is_on and stretches.is_likely(count, runner.mean_run_ms, worth_ms)):
            return []
        if now < max(self._stretch_holds_until, self._holds_until, self._quiet_until):
            return []
        is_likely = stretches.is_likely(count, stretches.next_ms(runner.queue, runner.expected_ms), worth_ms)
        return self._tell_stretch(runner, now) if is_likely else []

    def note_elsewhere(self, client: PeerName, count: int, now: Millis) -> None:
        """What comes to wait is a piece of a queue with so many more. For a while these keep others busy, and
        the piece would only be halved again and again: it is not offered, unless more waits than that."""
        if count > STOLEN_MAX:
            self._quiet_for, self._quiet_until = client, now + OFFER_MS
        elif self._quiet_until:
            self._speak_up()

    def _quiet_end(self, runner: Runner) -> Millis:
        return min(self._quiet_until, runner.since + OFFER_MS)

    def _speak_up(self) -> None:
        self._quiet_until, self._armed = 0.0, False

    def on_timer(self, runner: Runner, now: Millis) -> Effects:
        """Tell the scheduler, if they still do."""
        self._armed = False
        if now < self._quiet_end(runner):
            return self.waits(runner, now)
        if self._only_lags(runner, now):
            return self._look_again(now)
        backlog = self._backlog(runner, now)
        return self._tell(backlog, now) if backlog.functions else []

    def on_steal(self, message: Steal, runner: Runner, now: Millis) -> tuple[list[Task], Effects]:
        """Take a thief's share out of the queue, and tell what is left.

        Behind a slow run that is half, and all that are soon done; else a stretch, if there is one.
        """
        only_lags = self._only_lags(runner, now)
        movable = [] if only_lags else self._movable(runner, now)
        if not movable and (stretch := self._stretch(message, runner)):
            holds = now <= max(self._holds_until, self._stretch_holds_until)
            stolen = _take(runner, set(map(id, stretch))) if holds else []
            return stolen, self._tell_stretch(runner, now)
        if only_lags:
            return [], self._tell(Backlog(runner.queue.count, [], []), now) + self._look_again(now)
        if now > self._holds_until:
            return [], self._tell(self._backlog(runner, now), now)
        tasks = self._allowed(movable, message)
        kept = [task for task in tasks if task.opens or not runner.is_quick(task)][1::2]
        stolen = _take(runner, set(map(id, tasks)).difference(map(id, kept)))
        left = self._backlog(runner, now)
        is_in_vain = not stolen and left == self._told  # the same offer would bring the same thief back
        return stolen, self._tell(Backlog(left.queued, [], []) if is_in_vain else left, now)

    def _allowed(self, tasks: list[Task], message: Steal) -> list[Task]:
        """Those that the thief may run, and has loaded if that takes long."""
        functions = set(message.functions)
        kinds = {
            kind_of(task)
            for task in one_of_each(tasks)
            if functions.issuperset(function_names([task]))
            if self._load.loading.slow_among([task]).items() <= message.loaded.items()
        }
        return [task for task in tasks if task.id.client in message.clients and kind_of(task) in kinds]

    def _stretch(self, message: Steal, runner: Runner) -> list[Task]:
        worth_ms = ASKED_SHARE * self._stretch_ms
        return self._allowed(stretches.share(runner.queue, runner.expected_ms, worth_ms), message)

    def _only_lags(self, runner: Runner, now: Millis) -> bool:
        """Whether a run seems slow though no call of it is: it waits for a processor, or for the thread that
        serves thieves. Each theft would add to that, until short calls do nothing but move."""
        if runner.short_count < SHORT_RUNS_MIN or not (runner.queue.count and runner.running):
            return False
        first = runner.running[0]
        return now < runner.since + OFFER_MS and not (first.batching or first.builds or self.is_at_task())

    def _look_again(self, now: Millis) -> Effects:
        self._armed = True
        return [SetTimer(TIMER, now + self._after_ms)]

    def _backlog(self, runner: Runner, now: Millis) -> Backlog:
        return self._backlog_of(self._movable(runner, now), runner)

    def _backlog_of(self, tasks: list[Task], runner: Runner) -> Backlog:
        clients, slow = sorted({task.id.client for task in tasks}), self._load.loading.slow_among(tasks)
        return Backlog(runner.queue.count, function_names(one_of_each(tasks)), clients, slow)

    def _tell(self, backlog: Backlog, now: Millis) -> Effects:
        self._told, self.is_asked = backlog, True
        self._holds_until = now + OFFER_MS if backlog.functions else 0.0
        return [Send(NODE, backlog)]

    def _tell_stretch(self, runner: Runner, now: Millis) -> Effects:
        """Unlike another offer, it does not put off that of what comes to wait behind a slow run."""
        self._holds_until, self._stretch_holds_until, self.is_asked = 0.0, now + OFFER_MS, True
        backlog = self._backlog_of(list(filter(may_move, islice(runner.queue, STOLEN_MAX))), runner)
        backlog.short = 0 < stretches.next_ms(runner.queue, runner.expected_ms) < self._short_ms
        return [Send(NODE, backlog)]

    def _is_slow(self, runner: Runner, now: Millis) -> bool:
        running = runner.running
        if not running:
            return False
        return not runner.is_quick(running[0]) or (len(running) == 1 and now >= runner.since + self._after_ms)

    def _movable(self, runner: Runner, now: Millis) -> list[Task]:
        """Those of the next tasks that would be done sooner elsewhere; not of a great many where runs are
        mostly quick, which go as a stretch."""
        are_quick = runner.mean_run_ms < QUICK_MS
        if not self._is_slow(runner, now) or (runner.queue.count > STOLEN_MAX and are_quick):
            return []
        return [
            task
            for task in islice(runner.queue, STOLEN_MAX)
            if may_move(task) and copied_bytes(task) <= HEAVY_BYTES
        ]

    # ------------------------------------------------------------ with too little

    def on_ask(self, runner: Runner) -> Effects:
        """Somebody has a backlog. What was just stolen may not run yet, while its references are fetched."""
        self.is_asked = True
        latest = next(reversed(self._tasks.values()), None)
        return [] if runner.running or (latest is not None and _is_arriving(latest)) else self.at_rest()

    def at_rest(self) -> Effects:
        """Nothing runs, and nothing is ready."""
        self._holds_until = self._stretch_holds_until = 0.0
        self.is_asked = False
        return [Send(NODE, Free(list(filter(is_client, self._peers())), self._load.loading.latest()))]


def _take(runner: Runner, ids: set[int]) -> list[Task]:
    return runner.queue.take(len(ids), lambda task: id(task) in ids)


def _is_arriving(task: Task) -> bool:
    """Whether it was handed over and has not run since. Should it never run, pressure relieves others."""
    return task.hops > 0 and task.step is None
