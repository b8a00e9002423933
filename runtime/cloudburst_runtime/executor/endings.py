"""What comes of a task: its result, or its failure, for the client or for the steps that follow.

Law: a task ends once. What it gives is kept for a repetition, and goes out after all that is to be in the
store by then: what it wrote under an output key, or at ``atomic`` all that its call wrote. With the call's
last step, nothing is kept for the attempt any more, here and elsewhere; but where a race may have outrun
other steps, not before the client has cancelled those.

A trail that has grown long goes to the client, after the triggers, which go on without it.

A failure ends the whole call, unless each of the steps that follow can do without this input.
"""

from __future__ import annotations

from collections.abc import Callable
from operator import attrgetter
from typing import Any

from msgspec.structs import replace

from cloudburst_runtime.anna import sessions
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Hand, Send
from cloudburst_runtime.executor.departures import OUTCOME_BYTES_MAX, in_one
from cloudburst_runtime.executor.operations import Operations
from cloudburst_runtime.executor.outgoing import (
    Outputs,
    conclude,
    keepers,
    last_result,
    link_trigger,
    outputs,
    plain_result,
    returns,
    said_bytes,
    sending,
    step_of,
)
from cloudburst_runtime.executor.past import DROPPED, Past
from cloudburst_runtime.executor.releases import Releases
from cloudburst_runtime.executor.storing import Storing
from cloudburst_runtime.executor.tasks import Finished, Outcome, Task
from cloudburst_runtime.ids import HybridClock, Millis, PeerName, TaskId
from cloudburst_runtime.laps import unfolded
from cloudburst_runtime.lattices import LWW
from cloudburst_runtime.lattices.causal import draft
from cloudburst_runtime.levels import CAUSAL
from cloudburst_runtime.messages import AskLeg, Failure, Leg, Result, Trigger
from cloudburst_runtime.trails import after_leg, size_of
from cloudburst_runtime.unanswered import BYTES_PER_MS
from cloudburst_runtime.values import Value
from cloudburst_runtime.vectors import joined

Effects = list[Any]
Stored = Callable[[Value | Failure, Millis], Effects]
"""Gets the value of a call once all is stored that it is to store, or why that cannot be."""

PACKED_BYTES_MAX = 4_096
"""A message with a larger value is kept as it is: to copy that takes longer than packing saves."""

STORING_BYTES_MAX, STORING_WAIT_MS = 16 << 20, 1_000.0
"""While more is on its way to one store for tasks that have run, one that would add to it waits, as a put
does: for so long at most, since the store may be away. And no longer than a slow link takes for what it adds,
since other calls wait behind it."""

_id = attrgetter("id")


class Endings:
    """How the tasks of one executor end.

    Parameters
    ----------
    config
        For ``output_kept_bytes_max`` and ``trail_bytes_max``.
    name, clock
        As of the executor's core.
    tasks
        The executor's tasks: one that has ended is none of them any more.
    past, operations, releases
        The executor's: what is kept of a task, the store, and the word that an attempt is over.
    deliver
        Sends outputs to others, and gives those for this executor to itself.
    """

    def __init__(
        self,
        config: Config,
        name: PeerName,
        clock: HybridClock,
        tasks: dict[TaskId, Task],
        past: Past,
        operations: Operations,
        releases: Releases,
        deliver: Callable[[Outputs, Millis], Effects],
    ) -> None:
        share = 1 / 8 / max(1, config.outputs_kept_max)
        self._output_kept_bytes_max = config.within_memory_limit(config.output_kept_bytes_max, share)
        self._storing_bytes_max = config.within_memory_limit(STORING_BYTES_MAX, 1 / 16)
        self._packed_bytes_max = min(PACKED_BYTES_MAX, self._output_kept_bytes_max)
        self._trail_bytes_max = config.trail_bytes_max
        self._name = name
        self._clock = clock
        self._tasks = tasks
        self._past = past
        self._operations = operations
        self._releases = releases
        self._deliver = deliver
        self._storing = Storing(operations.cache.store_of)
        self._offered = TaskId("", 0, 0, 0)
        """The last task whose output the shell was to leave."""
        operations.cache.on_reroute = self._storing.recount

    # ------------------------------------------------------------ a value

    def give(self, task: Task, outcome: Outcome) -> Effects:
        """What a task gives that is `Task.prompt_for` somebody, before all else that its end takes."""
        if task.cancelled:
            return []
        clock, floor = self._clock.last, joined(task.floor, self._operations.cache.floor)
        peer, value = task.prompt_for, outcome.value
        given: Result | Trigger
        if task.plain:
            given = plain_result(task, outcome, self._name, clock, floor)
        elif outcome.failure is not None:
            return []
        elif peer != task.header.client:
            self._operations.snapshots.hand_on(task)
            given = task.given = link_trigger(task, outcome, self._name, clock, floor)
            return [sending(peer, given), *self._cut_trail(task, [given])]
        else:
            conclude(task, step_of(task, outcome, self._name, None))
            given = last_result(task, value, None, clock, floor)
        task.given = given
        return [sending(peer, given)]

    def after_giving(self, task: Task, outcome: Outcome, now: Millis) -> Effects:
        """The rest of the end of a task that has given what it gave."""
        task_id, given = task.id, task.given
        assert given is not None
        del self._tasks[task_id]
        if task.cancelled:
            return []
        if self._says_much(given):
            self._past.finish(task_id, None)
        elif outcome.given is None and _is_bare(outcome.value, self._packed_bytes_max):
            self._past.keep_packed(task_id, given)
        else:
            is_kept = self._is_kept(outcome.value, outcome.given)
            self._past.finish(task_id, [(task.prompt_for, given)] if is_kept else None)
        if task.plain or task.session is None:  # for a step that is all of its call nothing is kept
            return []
        return self._let_go(task, type(given) is Result, now)

    def plain(self, tasks: list[Task], outcomes: list[Outcome]) -> Effects:
        """The common case, without detours: plain tasks with nothing left to store give a result."""
        name, clock, seen = self._name, self._clock.last, self._operations.cache.floor
        limit = self._output_kept_bytes_max
        if len(tasks) > 1 and (
            row := returns(tasks, outcomes, name, clock, seen, min(limit, OUTCOME_BYTES_MAX))
        ):
            ended = dict.fromkeys(map(_id, tasks), row)
            for task_id in ended:
                del self._tasks[task_id]
            self._past.give(ended)
            return [Send(tasks[0].id.client, row)]
        effects: Effects = []
        kept: dict[TaskId, Result | Finished] = {}
        for task, outcome in zip(tasks, outcomes, strict=True):
            task_id = task.id
            del self._tasks[task_id]
            if task.cancelled:
                continue
            value = outcome.value
            common = (
                value is not None and not value.buffers and value.shared is None and len(value.data) <= limit
            )
            result = plain_result(task, outcome, name, clock, joined(task.floor, seen))
            effects.append(Send(task_id.client, result) if common else sending(task_id.client, result))
            is_kept = (common or self._is_kept(value, outcome.given)) and not self._says_much(result)
            kept[task_id] = result if is_kept else DROPPED
        self._past.give(kept)
        return effects

    def are_simple(self, tasks: list[Task], outcomes: list[Outcome]) -> bool:
        """Whether all have given something small, are wanted, and have seen nothing that makes a session."""
        bytes_max = min(self._output_kept_bytes_max, OUTCOME_BYTES_MAX)
        for task, outcome in zip(tasks, outcomes, strict=True):
            value = outcome.value
            if value is None or not _is_bare(value, bytes_max) or task.cancelled or task.session is not None:
                return False
        return True

    def siblings(self, tasks: list[Task], outcomes: list[Outcome], now: Millis) -> Effects:
        """A row of steps that `are_simple` feeds one task: as each would, but in one message."""
        name, clock, seen = self._name, self._clock.last, self._operations.cache.floor
        peer, inputs, legs = tasks[0].recipients[0], [], []
        for task, outcome in zip(tasks, outcomes, strict=True):
            del self._tasks[task.id]
            trigger = link_trigger(task, outcome, name, clock, joined(task.floor, seen))
            inputs.append(trigger)
            legs += self._cut_trail(task, [trigger])
            self._past.finish(task.id, None if peer == name else [(peer, trigger)])  # see `_is_with_others`
        return self._deliver([(peer, in_one(inputs))], now) + legs

    def succeed(self, task: Task, value: Value, now: Millis) -> Effects:
        """A task gave a value: store what is to be stored first, and send it."""
        if task.targets:
            return self._end(task, value, None, task.targets, now)

        def stored(result: Value | Failure, later: Millis) -> Effects:
            if isinstance(result, Failure):
                return self.fail(task, result, later)
            return self._end(task, result, None, (), later)

        return self._store(task, value, stored, now)

    def whole(self, task: Task, outcome: Outcome, now: Millis) -> Effects:
        """A DAG has run as one task: that ends as a plain one, when what is to be stored first is."""

        def end(last: Outcome, later: Millis) -> Effects:
            return [] if task.cancelled else self.plain([task], [last]) + self._let_go(task, True, later)

        def stored(result: Value | Failure, later: Millis) -> Effects:
            if isinstance(result, Failure):
                steps = unfolded(outcome.steps or [])
                return end(replace(outcome, value=None, failure=result, steps=steps), later)
            return end(replace(outcome, value=result), later)

        return end(outcome, now) if outcome.value is None else self._store(task, outcome.value, stored, now)

    def wait_ms(self, tasks: list[Task], outcomes: list[Outcome]) -> Millis:
        """How long at most the shell is to wait until these `may_end`, which have run."""
        if self._storing.nbytes <= self._storing_bytes_max:
            return 0.0
        nbytes = sum(
            _stored_bytes(task, outcome.value)
            for task, outcome in zip(tasks, outcomes, strict=True)
            if outcome.value is not None and not self.may_end(task)
        )
        return min(STORING_WAIT_MS, nbytes // BYTES_PER_MS)

    def may_end(self, task: Task) -> bool:
        """Whether the shell need not wait to say that a task has run."""
        if self._storing.nbytes <= self._storing_bytes_max or task.cancelled or task.targets:
            return True
        return self._storing.ahead_of(task) <= self._storing_bytes_max

    def _store(self, task: Task, value: Value, then: Stored, now: Millis) -> Effects:
        if self._operations.levels.level(task) == "atomic":
            return self._publish(task, value, then, now)
        if task.header.output_key is not None:
            return self._store_output(task, value, then, now)
        return then(value, now)

    def _publish(self, task: Task, value: Value, then: Stored, now: Millis) -> Effects:
        """The call is over: its writes are published, all or none, and then its result."""
        assert task.session is not None
        nbytes = _stored_bytes(task, value)
        if task.header.output_key is not None:
            task.session.writes[task.header.output_key] = LWW(self._clock.tick(now), self._name, value)
        if not task.session.writes:
            return then(value, now)
        task.state = "storing"
        number = self._storing.begin(task, nbytes)

        def published(result: Value | Failure, attempt: int, later: Millis) -> Effects:
            self._storing.end(number)
            if not isinstance(result, Failure) and attempt != task.id.attempt:
                task.published = attempt
            return then(result, later)

        return self._operations.publishing.publish(task, value, published, now)

    # ------------------------------------------------------------ an output key

    def output_to_leave(self, task: Task, outcome: Outcome, now: Millis) -> LWW | None:
        """What the shell may leave under the output key (`anna.own`), before it says that a task has run.

        In a row, nothing after one that it could not leave: few such are remembered until they are put.
        """
        value, before = outcome.value, self._tasks.get(self._offered)
        if before is not None and before.state == "running" and before.header.output_key is not None:
            return None
        if value is None or value.shared is not None or outcome.invalid:
            return None
        if task.cancelled or task.targets or task.session is not None:
            return None
        self._offered, task.output = task.id, LWW(self._clock.tick(now), self._name, value)
        return task.output

    def output_left(self, task: Task) -> None:
        """It has done so: the task goes on as one of a call without such a key."""
        self._operations.left(task)
        task.header = replace(task.header, output_key=None)
        task.hurry(self._name)

    def _store_output(self, task: Task, value: Value, then: Stored, now: Millis) -> Effects:
        """Write the result under the call's output key first: who has the result finds the write."""
        key, task.state = task.header.output_key, "storing"
        assert key is not None
        number = self._storing.begin(task, value.nbytes)

        def stored(result: Any, later: Millis) -> Effects:
            self._storing.end(number)
            if task.cancelled:
                return []
            if isinstance(result, Failure):
                return then(result, later)
            levels.wrote(task, key, result)
            return then(value, later)

        levels = self._operations.levels
        op = self._operations.begin(stored)
        made = draft if levels.level(task) in CAUSAL else LWW
        lattice = task.output or made(self._clock.tick(now), self._name, value)
        written = self._operations.cache.write(op, key, lattice, now, terms=levels.terms(task, key, lattice))
        return self._operations.pass_on(written, now)

    # ------------------------------------------------------------ a failure

    def fail(self, task: Task, failure: Failure, now: Millis) -> Effects:
        """A task failed: so does its call, unless what follows can do without this input."""
        return self._end(task, None, failure, task.targets if task.feeds_only_races else (), now)

    # ------------------------------------------------------------ the end

    def _end(
        self, task: Task, value: Value | None, failure: Failure | None, targets: tuple[int, ...], now: Millis
    ) -> Effects:
        """The task is done: send what it gave, and keep that for a repetition."""
        self._tasks.pop(task.id, None)
        if task.session is None:  # it may fail before its inputs are there
            self._operations.levels.begin(task, task.header.session)
        if targets:
            self._operations.snapshots.hand_on(task)
        floor = joined(task.floor, self._operations.cache.floor)
        sent = outputs(task, value, failure, targets, self._clock.last, floor)
        leg = self._cut_trail(task, [each for _, each in sent if type(each) is Trigger]) if targets else []
        saw_much = not targets and self._saw_much(task)
        is_kept = self._is_kept(value) and not (
            saw_much or self._is_with_others(task, targets, sent) or self._takes_much_along(task, targets)
        )
        self._past.finish(task.id, sent if is_kept and not self._says_much(sent[-1][1]) else None)
        effects = [Hand(*sent[0])] if saw_much else self._deliver(sent, now) + leg
        if task.is_race and _lacks_inputs(task):
            self._past.outran(task.id, task.hops)
            effects += [Send(*question) for question in self._past.ask_ended(self._name)]
        return effects + self._let_go(task, not targets, now)

    def _let_go(self, task: Task, is_last: bool, now: Millis) -> Effects:
        """After the last step nothing is kept for an attempt, here and elsewhere; the rest is watched."""
        kept_by = keepers(task) if is_last and not _may_outrun(task) else []
        effects = self._releases.add(task.id[:3], kept_by, now) if kept_by else []
        return effects + self._operations.snapshots.watch(now)

    def _cut_trail(self, task: Task, triggers: list[Trigger]) -> Effects:
        """If the trail of a task's triggers is long, they go on without it; returns what sends it instead."""
        trail = triggers[0].trail
        size = size_of(trail)
        if size <= self._trail_bytes_max:
            return []
        client, number, attempt, node = task.id
        for trigger in triggers:
            trigger.trail = after_leg(node)
        if size <= self._output_kept_bytes_max:
            self._past.legs[task.id] = trail
        return [Send(client, Leg(number, attempt, node, trail))]

    def on_ask_leg(self, message: AskLeg, now: Millis) -> Effects:
        """A client lacks a leg. If that is still on its way, this answer comes behind it."""
        task_id = TaskId(message.client, message.number, message.attempt, message.node)
        return [Send(message.client, self._past.leg(task_id, message.hops))]

    def _is_with_others(self, task: Task, targets: tuple[int, ...], sent: Outputs) -> bool:
        """Whether to leave it to the tasks that this one feeds to say what became of it: they are here, and
        have it."""
        if not targets:
            return False
        assert task.known is not None
        races = task.known.races  # an input of a MULTIEXEC task may have to follow it elsewhere
        return all(peer == self._name for peer, _ in sent) and races.isdisjoint(targets)

    def _takes_much_along(self, task: Task, targets: tuple[int, ...]) -> bool:
        """Whether the writes that go with a task's triggers are too large to be kept for a repetition."""
        if task.session is None or not task.session.writes or not targets:
            return False
        return sum(value.nbytes for value in sessions.written(task.session)) > self._output_kept_bytes_max

    def _saw_much(self, task: Task) -> bool:
        """Whether what a recorded task has read and written is too large to be kept for a repetition."""
        witness = None if task.step is None else task.step.witness
        return witness is not None and sum(each.nbytes for each in witness.held) > self._output_kept_bytes_max

    def _says_much(self, sent: Any) -> bool:
        """Whether the failure in a result or trigger, and what a result's steps have printed and shown, are
        too large to be kept for a repetition."""
        nbytes = said_bytes(sent.failure, sent.steps if type(sent) is Result else ())
        return nbytes > self._output_kept_bytes_max

    def _is_kept(self, value: Value | None, given: dict[int, Value] | None = None) -> bool:
        """Whether it is kept for a repetition: unless it is large, or user code could still change it."""
        limit = self._output_kept_bytes_max
        if given is not None:
            return sum(each.nbytes for each in given.values()) <= limit
        if value is None or (not value.buffers and value.shared is None):
            return value is None or len(value.data) <= limit
        return value.nbytes <= limit and not value.is_live


def _stored_bytes(task: Task, value: Value) -> int:
    """What a task that stores gives the store: its value is in an atomic call's record, too."""
    return value.nbytes + sum(each.nbytes for each in sessions.written(task.session))


def _may_outrun(last: Task) -> bool:
    """Whether other steps may still read when this one has ended its call."""
    known = last.known
    if known is None or not known.races:
        return False
    return known.races != {last.id.node} or _lacks_inputs(last)


def _lacks_inputs(task: Task) -> bool:
    assert task.known is not None
    return len(task.triggers) < len(task.known.topology.preds[task.id.node])


def _is_bare(value: Value | None, bytes_max: int) -> bool:
    """Whether it is a short pickle and no more. (Shared memory stays only while somebody has it.)"""
    return value is None or (not value.buffers and value.shared is None and len(value.data) <= bytes_max)
