"""Everything that changes a task's state in an executor starts here; sockets and user code do not.

::

    Call, Trigger, Handover ──► waiting ──(plan, inputs, references, function)──► queued
    queued ──Execute──► running ──Ran──► Trigger or Result sent, kept for a repetition
                                     └─► storing, where an output key is to be acknowledged first

This file routes events. Tasks begin at the `reception`. Until one is ready it is `waiting`'s, with the
`catalog` of plans and functions; the `runner` has it while it is queued and runs; `operations` are what it
and its user code ask of the store; `endings` say what comes of it; `past` answers for it once it is not here
any more; `outgoing` words the messages about it, and `load` tells the node how much there is to do.

Tasks are told apart by `TaskId`, so that a message that arrives twice acts once: a repetition about a
finished task has its outcome sent again. A task in the queue can be handed over to another executor
(`Shed`, `Steal`: see `handing`); the place that it went to is remembered, and whoever asks here is told.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from operator import attrgetter
from typing import Any

from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import PeerLost, Received, Send, Timer, Told
from cloudburst_runtime.executor import (
    agreement,
    atomic,
    building,
    catalog,
    inlining,
    kept,
    leftovers,
    limits,
    load,
    orders,
    recalls,
    reception,
    releases,
    rounds,
    runner,
    stealing,
    trials,
    waiting,
)
from cloudburst_runtime.executor.arrears import Arrears
from cloudburst_runtime.executor.building import Building
from cloudburst_runtime.executor.catalog import Catalog, FunctionKey
from cloudburst_runtime.executor.crowding import HOLDS_UP_MS, Crowding
from cloudburst_runtime.executor.departures import Departures, after_row
from cloudburst_runtime.executor.endings import Endings
from cloudburst_runtime.executor.handing import Handing
from cloudburst_runtime.executor.limits import Limits
from cloudburst_runtime.executor.load import LoadWatch
from cloudburst_runtime.executor.lulls import Lull
from cloudburst_runtime.executor.operations import Operations
from cloudburst_runtime.executor.orders import Orders
from cloudburst_runtime.executor.outgoing import (
    Outputs,
    conclude,
    news,
    sending,
    step_of,
)
from cloudburst_runtime.executor.past import Past
from cloudburst_runtime.executor.reception import Reception
from cloudburst_runtime.executor.reclaiming import unbegun
from cloudburst_runtime.executor.releases import Releases
from cloudburst_runtime.executor.rounds import Tallied
from cloudburst_runtime.executor.runner import Runner
from cloudburst_runtime.executor.stealing import Stealing
from cloudburst_runtime.executor.tasks import (
    Computed,
    Constructed,
    Gave,
    Interrupt,
    Leave,
    Measured,
    Op,
    Outcome,
    Ran,
    StillRunning,
    Suspend,
    TakenBack,
    Task,
    UsedClient,
)
from cloudburst_runtime.executor.waiting import Waiting
from cloudburst_runtime.executor.witness import witness
from cloudburst_runtime.ids import NODE, HybridClock, Millis, PeerName, TaskId, is_store
from cloudburst_runtime.messages import (
    AskLeg,
    Build,
    Call,
    Calls,
    CallsEnded,
    Cancel,
    Claim,
    Claimed,
    Convoy,
    ExecutorLost,
    Handover,
    Handovers,
    Inherit,
    KeysReply,
    Mail,
    Message,
    Pin,
    Probe,
    Recall,
    Recalled,
    Reclaim,
    Reclaimed,
    Release,
    Retire,
    Shed,
    Steal,
    Summon,
    Trigger,
    Triggers,
    UnderWay,
    Unpin,
    WhenFree,
)
from cloudburst_runtime.unanswered import at_rest

Effects = list[Any]
_is_plain, _output_key = attrgetter("plain"), attrgetter("header.output_key")


class ExecutorCore:
    """Runs tasks one at a time, in the order of its `queue`.

    Parameters
    ----------
    config
        The runtime's configuration.
    name
        This executor's peer name, such as ``"e3"``.
    clock
        Stamps this executor's writes.
    is_amid
        Whether something is just under way to or from a peer.
    peers
        Those that there are connections with.
    can_reach
        Whether there is one with a peer, or can be: user code may have taken all descriptors.
    """

    def __init__(
        self,
        config: Config,
        name: PeerName,
        clock: HybridClock,
        is_amid: Callable[[PeerName], bool] = at_rest,
        peers: Callable[[], Iterable[PeerName]] = list,
        can_reach: Callable[[PeerName], bool] = lambda peer: True,
    ) -> None:
        self._peers = peers
        self.config = config
        self.name = name
        self.clock = clock
        self.tasks: dict[TaskId, Task] = {}
        self.past = Past(config.outputs_kept_max)
        self.upcoming: Callable[[], Sequence[list[Task]]] = list
        """Set by the shell: what it was told to `Execute` and has not begun, for it reads first."""
        self._own: deque[Message] = deque()
        """Messages to itself that `_deliver` has yet to take."""
        self._delivers = False
        """Whether it is taking them."""
        self.load = LoadWatch(config, self.tasks, self._is_light)
        self.stealing = Stealing(config, self.tasks, self.load, peers)
        self.runner = Runner(name, config, self.load, self.stealing)
        self.lull = Lull(self.runner)
        self.arrears = Arrears(peers)
        self.crowding = Crowding(name)
        self.departures = Departures()
        self.operations = Operations(config, name, clock, self.runner, is_amid)
        self.releases = Releases(name, lambda attempt: self.operations.snapshots.release(attempt))
        self.cache = self.operations.cache
        self.catalog = Catalog(config, name)
        self.building = Building(config, self.tasks, self.catalog, self.load, self.runner)
        self.endings = Endings(
            config,
            name,
            clock,
            self.tasks,
            self.past,
            self.operations,
            self.releases,
            deliver=self._deliver,
        )
        self.limits = Limits(self.tasks, self._on_outcome)
        self.waiting = Waiting(
            name,
            config,
            self.tasks,
            self.catalog,
            self.operations,
            self.runner,
            fail=self.endings.fail,
        )
        self.reception = Reception(
            name,
            clock,
            self.tasks,
            self.past,
            self.catalog,
            self.operations,
            self.load,
            self.waiting,
            self.runner,
            deliver=self._deliver_again,
        )
        self.handing = Handing(
            config,
            name,
            self.tasks,
            self.past,
            self.runner,
            self.waiting,
            self.load,
            self.stealing,
            self._is_light,
            can_reach,
            seen=lambda: (self.clock.last, self.cache.floor),
        )
        self.orders = Orders(self.handing.obey, self.arrears.are_left)
        snapshots = self.operations.snapshots
        self._handlers: dict[type, Callable[[Any, Millis], Effects]] = {
            Call: self.reception.on_call,
            Calls: self.reception.on_calls,
            Trigger: self.reception.on_trigger,
            Triggers: self.reception.on_triggers,
            Handover: self.reception.on_handover,
            Handovers: self.reception.on_handovers,
            Convoy: self.reception.on_convoy,
            Cancel: self._on_cancel,
            Reclaim: self._on_reclaim,
            Probe: self.reception.on_probe,
            AskLeg: self.endings.on_ask_leg,
            Mail: self.operations.on_mail,
            Recall: snapshots.holder.on_recall,
            Recalled: snapshots.on_recalled,
            Claim: snapshots.holder.on_claim,
            Claimed: snapshots.claims.on_claimed,
            Release: self._on_release,
            UnderWay: self._on_under_way,
            CallsEnded: self._on_calls_ended,
            Pin: self.waiting.on_pin,
            Unpin: self.catalog.on_unpin,
            ExecutorLost: self._on_executor_lost,
            Inherit: self.operations.leftovers.on_inherit,
            KeysReply: self._on_keys,
            Shed: self.orders.on_order,
            Steal: self.orders.on_order,
            Summon: self.orders.on_order,
            WhenFree: lambda message, now: self.stealing.on_ask(self.runner),
            Retire: self.load.on_retire,
            Build: self.building.on_build,
        }
        self._timers: dict[str, Callable[[Millis], Effects]] = {
            load.PRESSURE_TIMER: lambda now: self.load.on_pressure(self.runner, now),
            load.HELD_UP_TIMER: lambda now: self.load.on_held_up(self.runner, now),
            load.MEASURE_TIMER: lambda now: self.load.on_measure(self.runner, now),
            rounds.TIMER: lambda now: self.load.on_rounds(self.runner, now),
            trials.TIMER: lambda now: self.load.trials.on_timer(self.runner, now),
            load.IDLE_TIMER: self.load.on_idle,
            catalog.TIMER: self.waiting.on_fetch_timer,
            waiting.TIMER: self._on_waiting_timer,
            waiting.AHEAD_TIMER: self.waiting.on_ahead_timer,
            waiting.JOINS_TIMER: self.waiting.on_joins,
            recalls.TIMER: snapshots.recalls.on_timer,
            kept.TIMER: self._on_kept_timer,
            agreement.TIMER: snapshots.claims.on_timer,
            building.TIMER: self.building.on_timer,
            runner.TIMER: self.runner.on_timer,
            stealing.TIMER: lambda now: self.stealing.on_timer(self.runner, now),
            orders.TIMER: self.orders.look,
            reception.TIMER: self.reception.on_timer,
            limits.TIMER: self.limits.on_timer,
            releases.TIMER: self.releases.on_timer,
            atomic.TIMER: self.operations.publishing.on_timer,
            leftovers.TIMER: self.operations.leftovers.on_timer,
        }

    # ------------------------------------------------------------ the core's face

    @property
    def running(self) -> list[Task]:
        """The task that runs, or the tasks of the batch or row that does."""
        return self.runner.running

    def mail_id(self, task: Task) -> str:
        """Where direct messages to this task are sent."""
        return self.operations.mail_id(task)

    def to_wake(self, task: Task) -> PeerName | None:
        """Who is worth waking for what this task is about to give, if anybody; it changes nothing.

        Where more tasks wait, the processor is better spent on those.
        """
        return task.prompt_for if task.prompt_for and not self.runner.queue.count else None

    def feeds_last(self, task: Task, outcome: Outcome) -> bool:
        """Whether another executor will end the call at once with this outcome, and no task waits here."""
        if not task.prompt_for or task.known is None or task.targets != (task.known.topology.sink,):
            return False
        return outcome.failure is None and not (task.cancelled or self.runner.queue.count)

    def dropped(self) -> list[FunctionKey]:
        """The functions that no call needs any more, each once: they may be unloaded."""
        return self.catalog.take_dropped(task.header.plan for task in self.tasks.values())

    def start(self, now: Millis) -> Effects:
        """Begin: the idle timer runs from now."""
        return self.load.start(now)

    def handle(self, event: Any, now: Millis) -> Effects:
        """Take one event, return the effects in order."""
        kind = type(event)
        if kind is Received:
            handler = self._handlers.get(type(event.message))
            return self._to_cache(event, now) if handler is None else handler(event.message, now)
        if kind is Gave:
            self.runner.gave_at = now
            return self.endings.give(event.task, event.outcome)
        if kind is Ran:
            return self._on_ran(event, now)
        if kind is Op:
            return self.operations.on_op(event, now)
        if kind is Timer:
            timer = self._timers.get(event.key)
            return self._to_cache(event, now) if timer is None else timer(now)
        if kind is TakenBack:
            return self._on_taken_back(event, now)
        if kind is Measured:
            return self.load.on_measured(event, self.runner, now)
        if kind is StillRunning:
            return self._on_still_running(event, now)
        if kind is PeerLost:
            return self._on_peer_lost(event.peer, now)
        if kind is Told:
            self.clock.observe(event.clock)
            for task in self.running:
                task.hear(event.floor)
            return []
        if kind is UsedClient:
            self.runner.chunks.note_client(event.task)
            return []
        if kind is Computed:
            return self.load.on_computed(event.surplus_ms, self.runner)
        if kind is Tallied:
            return self.load.on_tallied(event, self.runner, now)
        if kind is Suspend:
            return self._on_suspend(event.wanted, now)
        if kind is Constructed:
            return self.building.on_constructed(event, now)
        raise TypeError(f"the executor core knows no event {event!r}")

    def _to_cache(self, event: Any, now: Millis) -> Effects:
        return self.operations.pass_on(self.cache.handle(event, now), now)

    def validate(self) -> None:
        """Assert what must hold between events."""
        queue = self.runner.queue
        for task in queue:
            assert self.tasks.get(task.id) is task, task
        queued = sum(task.state == "queued" for task in self.tasks.values())
        assert queued == len(queue), (queued, len(queue))
        self.runner.validate()
        self.departures.validate(bool(self.runner.running))

    # ------------------------------------------------------------ tasks run

    def _on_still_running(self, event: StillRunning, now: Millis) -> Effects:
        for task in self.running:
            task.printed = (event.stdout, event.stderr)
        effects: Effects = [news(task, self.name) for task in self.running if not task.builds]
        effects += self.load.doing(self.runner) + self.load.trials.watch(self.runner, now)
        return effects + self.stealing.waits(self.runner, now) if self.runner.queue.count else effects

    def _on_suspend(self, wanted: Iterable[TaskId], now: Millis) -> Effects:
        effects: Effects = []
        if self.waiting.ahead.windows:  # else only the first are drawn, as a rule
            wanted = list(wanted)
            effects = self.waiting.hurry(wanted, now)
        chosen = inlining.chosen(wanted, self.tasks, self.runner)
        return effects + self.runner.inline(chosen, now) if chosen else effects

    # ------------------------------------------------------------ tasks go

    def _is_light(self, name: str, version: int, source: Task) -> bool:
        """A function that has yet to run here may be a model, which each helper would load. And one that
        waits for calls might take an executor that is kept for these (`scheduler.reserve`)."""
        function = self.catalog.functions.get((name, version))
        if function is None or function.gpu or function.batching or name in self.load.callers:
            return False
        return self.load.loading.is_light(function, source)

    def _on_calls_ended(self, message: CallsEnded, now: Millis) -> Effects:
        if message.moves:
            self.past.on_ended(message)
            return []
        return self.operations.publishing.on_ended(message, now)

    def _on_cancel(self, message: Cancel, now: Millis) -> Effects:
        self.past.cancel(message)
        attempt, tasks = (message.client, message.number, message.attempt), self.tasks
        if 0 < message.nodes < len(tasks):
            found = [tasks.get(TaskId(*attempt, node)) for node in range(message.nodes)]
            dropped = self._drop([task for task in found if task is not None], now)
        else:
            dropped = self._drop([task for task in tasks.values() if task.id[:3] == attempt], now)
        self.lull.note(message, now)
        return dropped + self.operations.snapshots.release(attempt)

    def _on_reclaim(self, message: Reclaim, now: Millis) -> Effects:
        given, effects = [], []
        for each in message.attempts:
            if (tasks := unbegun(each, self.tasks, self.past, self.upcoming())) is not None:
                effects += self._drop(tasks, now)
                self.past.reclaimed[each.client, each.number, each.attempt] = True
                given += [each] if tasks else []
        client = message.attempts[0].client
        self.arrears.note(client, message.serial)
        return [*effects, Send(client, Reclaimed(self.name, given))]

    def _on_under_way(self, message: UnderWay, now: Millis) -> Effects:
        keeping = self.operations.snapshots.keeping
        return keeping.on_under_way(message, now) + self.waiting.on_under_way(message, now)

    def _on_release(self, message: Release, now: Millis) -> Effects:
        snapshots = self.operations.snapshots
        return [effect for attempt in message.attempts for effect in snapshots.release(attempt)]

    def _on_waiting_timer(self, now: Millis) -> Effects:
        orphans = self.waiting.orphans(list(self._peers()), self.config.unanswered_max)
        return self._drop(orphans, now) + self.waiting.on_wanted(now)

    def _on_kept_timer(self, now: Millis) -> Effects:
        """What a client wants that never answers is cancelled, as if it had said so itself."""
        snapshots = self.operations.snapshots
        unwanted = snapshots.keeping.unwanted()
        cancelled = [self._on_cancel(Cancel(*attempt), now) for attempt in unwanted]
        return [*(effect for effects in cancelled for effect in effects), *snapshots.on_wanted_timer(now)]

    def _on_peer_lost(self, peer: PeerName, now: Millis) -> Effects:
        """A client that is gone wants nothing any more; an executor has nothing any more."""
        if peer == NODE:
            return [Leave()]
        self.past.lose_peer(peer)
        self.releases.lose(peer)
        dropped = self._drop([task for task in self.tasks.values() if task.id.client == peer], now)
        snapshots = self.operations.snapshots
        effects = [*dropped, *snapshots.release_all(peer), *snapshots.lose(peer, now)]
        return effects + self._to_cache(PeerLost(peer), now) if is_store(peer) else effects

    def _on_executor_lost(self, message: ExecutorLost, now: Millis) -> Effects:
        self.past.lose_executor(message.name)
        return self.operations.leftovers.inherit(now) if message.heir == self.name else []

    def _on_keys(self, message: KeysReply, now: Millis) -> Effects:
        return self.operations.conclude(message.req, message.keys, now)

    def _drop(self, tasks: list[Task], now: Millis) -> Effects:
        """Nobody wants these tasks any more. One that runs is told once: it may be cleaning up."""
        effects: Effects = []
        tasks = [task for task in tasks if not (task.cancelled and task.state == "running")]
        for task in tasks:
            task.cancelled = True
        self.runner.queue.leave(sum(task.state == "queued" for task in tasks))
        for task in tasks:
            if task.state == "running":
                effects.append(Interrupt(task))
                continue
            del self.tasks[task.id]
            if task.reading:
                effects += self.waiting.leave(task, now)
        return effects

    # ------------------------------------------------------------ tasks end

    def _on_taken_back(self, event: TakenBack, now: Millis) -> Effects:
        """A row has ended early: with what has run until now, and perhaps the task that runs on."""
        effects = self.runner.take_back(event.left, now)
        for task in event.left:
            if task.cancelled:
                del self.tasks[task.id]
        if event.tasks:
            effects += self._on_ran(Ran(event.tasks, event.outcomes), now)
        if event.left and not event.left[0].plain:
            effects += self.stealing.waits(self.runner, now, is_late=True)
        return effects if self.runner.running else effects + self.runner.run_next(now)

    def _on_ran(self, event: Ran, now: Millis) -> Effects:
        tasks, outcomes = event.tasks, event.outcomes
        if outcomes[0].load_ms:
            self.load.loading.loaded(tasks[0], outcomes[0].load_ms)
            self.runner.since += outcomes[0].load_ms  # which the next run will not take
        asks: Effects | None = None
        if self.load.loading.load_ms:
            asks = self.load.loading.ran(tasks[0], outcomes[0], self.runner, now, self.load.callers)
            outcomes = self.building.recorded(tasks[0], outcomes) if tasks[0].header.record else outcomes
        self.runner.ended(tasks, outcomes, now)
        if self.runner.suspended:
            self.runner.resume()
        if tasks[0].batching:
            self.operations.levels.share(tasks)
        effects: Effects = []
        if tasks[0].given is not None:
            effects = self.endings.after_giving(tasks[0], outcomes[0], now)
        elif all(map(_is_plain, tasks)) and not any(map(_output_key, tasks)):
            effects = self.endings.plain(tasks, outcomes)
        elif (
            len(tasks) > 1
            and not (tasks[0].batching or tasks[0].plain)
            and self.endings.are_simple(tasks, outcomes)
        ):
            effects = self.endings.siblings(tasks, outcomes, now)
        else:
            for task, outcome in zip(tasks, outcomes, strict=True):
                effects += self._on_outcome(task, outcome, tasks, now)
        if len(tasks) > 1:
            effects = after_row(effects)
        if not self.runner.running:  # an outcome may have fed a task of this very executor, and started it
            effects += self.runner.run_next(now)
        if self.waiting.ahead.windows:  # a call more would show in each run
            effects += self.waiting.read_on(now)
        effects = self.departures.after_run(effects)
        run_ms = outcomes[0].ended - outcomes[0].started
        if run_ms >= HOLDS_UP_MS or self.crowding.holder:
            effects += self.crowding.ran(tasks[0], run_ms, self.load.loading.may_move(tasks[0]), now)
        return effects + asks if asks else effects

    def _on_outcome(self, task: Task, outcome: Outcome, batch: list[Task], now: Millis) -> Effects:
        if task.cancelled:
            if self.tasks.get(task.id) is task:  # one that was late may go on under its name (`limits`)
                del self.tasks[task.id]
            return []
        if outcome.steps is not None:
            return self.endings.whole(task, outcome, now)
        seen = witness(task, outcome, batch) if task.header.record else None
        conclude(task, step_of(task, outcome, self.name, seen))
        if outcome.invalid or (outcome.failure is not None and task.is_race):
            return self.waiting.next_try(task, outcome.failure, now)
        if outcome.failure is not None:
            return self.endings.fail(task, outcome.failure, now)
        assert outcome.value is not None
        return self.endings.succeed(task, outcome.value, now)

    def _deliver_again(self, sent: Outputs, now: Millis) -> Effects:
        """A repetition that overtook an input which waits to leave would find its task missing."""
        return self.departures.release() + self._deliver(sent, now)

    def _deliver(self, sent: Outputs, now: Millis) -> Effects:
        """Send what is for others, and take what is for this executor, one by one: each may lead to the next,
        along a DAG of any length."""
        effects = [sending(peer, message) for peer, message in sent if peer != self.name]
        self._own += [message for peer, message in sent if peer == self.name]
        if self._delivers:
            return effects
        self._delivers = True
        if len(self._own) > 1:  # the steps that one feeds may make a row
            effects += self.runner.together(self._take_own(now), now)
        while self._own:
            message = self._own.popleft()
            effects += self._handlers[type(message)](message, now)
        self._delivers = False
        return effects

    def _take_own(self, now: Millis) -> Iterator[Effects]:
        for _ in range(len(self._own)):
            message = self._own.popleft()
            yield self._handlers[type(message)](message, now)
