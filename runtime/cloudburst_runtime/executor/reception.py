"""The messages that bring an executor its tasks, and those that ask after them.

Law: a task begins once, however often it is heard of. Whoever brings one that was here already, or asks, is
told what became of it (`past`), once to each question.
"""

from __future__ import annotations

from collections.abc import Callable
from operator import attrgetter
from typing import Any

from msgspec.structs import replace

from cloudburst_runtime.effects import Send, SetTimer
from cloudburst_runtime.executor import along, convoys
from cloudburst_runtime.executor.catalog import Catalog, Ready
from cloudburst_runtime.executor.load import LoadWatch
from cloudburst_runtime.executor.operations import Operations
from cloudburst_runtime.executor.outgoing import Outputs, carried, has_writes, probes_behind, sending
from cloudburst_runtime.executor.past import Past
from cloudburst_runtime.executor.runner import Runner
from cloudburst_runtime.executor.tasks import Task, is_prompt, may_be_plain, sole_recipient
from cloudburst_runtime.executor.waiting import Waiting
from cloudburst_runtime.ids import HybridClock, Millis, PeerName, TaskId
from cloudburst_runtime.messages import (
    Args,
    Call,
    Calls,
    Cancel,
    Convoy,
    ConvoyMoved,
    Gone,
    Handover,
    Handovers,
    Header,
    Moved,
    Probe,
    Reclaimed,
    Trigger,
    Triggers,
    Unknown,
)
from cloudburst_runtime.values import is_lost

Effects = list[Any]

TIMER = "arrival"
ARRIVAL_MS = 100.0
"""How long a task that was handed over may take to be read after a question about it."""

_value = attrgetter("value")


class Reception:
    """Where the tasks of one executor begin.

    Parameters
    ----------
    name
        The executor's name.
    clock
        Stamps its writes, and so follows what its tasks have seen.
    tasks
        The executor's tasks: new ones are added here.
    past
        What became of those that are not here any more.
    catalog, operations, load
        Plans and functions; the store, at each task's level; whether this executor helps others.
    waiting, runner
        Take a new task: one that has yet to wait for something, and one that has all that it needs.
    deliver
        Sends what a finished task gave once more, to whom it may concern.
    """

    def __init__(
        self,
        name: PeerName,
        clock: HybridClock,
        tasks: dict[TaskId, Task],
        past: Past,
        catalog: Catalog,
        operations: Operations,
        load: LoadWatch,
        waiting: Waiting,
        runner: Runner,
        deliver: Callable[[Outputs, Millis], Effects],
    ) -> None:
        self._name = name
        self._clock = clock
        self._tasks = tasks
        self._past = past
        self._catalog = catalog
        self._operations = operations
        self._load = load
        self._waiting = waiting
        self._runner = runner
        self._deliver = deliver
        self._early: list[Probe] = []
        """Questions about tasks that were handed over to this executor and may be about to arrive."""

    def on_call(self, message: Call, now: Millis) -> Effects:
        """A client calls one function, or starts a node of a DAG."""
        header, args = message.header, message.args
        ready = self._catalog.ready(header.plan)
        if ready is not None and may_be_plain(header):
            task = self._begin_plain(header, header.number, args, ready, now)
            if task is not None:
                return self._runner.start(task, now)
        return self._begin(header, message.node, args, now)

    def on_calls(self, message: Calls, now: Millis) -> Effects:
        """Calls whose headers differ in number, and perhaps plan and output key; or nodes of one call."""
        header, numbers, begun = message.header, message.numbers, []
        plans, are_plain = message.plans or [header.plan] * len(numbers), may_be_plain(header)
        keys = message.keys or [header.output_key] * len(numbers)
        ready = self._catalog.ready(header.plan) if are_plain else None
        self._runner.note_elsewhere(header.client, message.left, now)
        effects: Effects = []
        for number, plan, key, node, args in zip(
            numbers, plans, keys, message.nodes, message.args, strict=True
        ):
            if plan != header.plan:
                header, ready = replace(header, plan=plan), self._catalog.ready(plan) if are_plain else None
            if key != header.output_key:
                header = replace(header, output_key=key)
            if ready is not None:
                task = self._begin_plain(header, number, args, ready, now)
            else:
                task = (
                    None if header.urgent else self._begin_step(header.numbered(number), node, args, [], now)
                )
            if task is not None and not (args.inline and task.is_sequel):
                begun.append(task)
                continue
            effects += self._runner.add_all(begun, now)
            if task is None:
                effects += self._begin(header.numbered(number), node, args, now)
            else:
                effects += self._runner.add(task, now)
            begun = []
        return effects + self._runner.add_all(begun, now)

    def _begin_plain(self, header: Header, number: int, args: Args, ready: Ready, now: Millis) -> Task | None:
        """The task of a plain call, if it is new here and all that it needs is at hand; else None."""
        client, clock, floor = header.client, header.clock, header.floor
        task_id = tuple.__new__(TaskId, (client, number, 0, 0))
        if task_id in self._tasks or self._past.reply(task_id) is not None:
            return None
        if clock > self._clock.last:
            self._clock.observe(clock)
        known, node, function = ready.known, ready.node, ready.function
        task = Task(
            task_id,
            header,
            "queued",
            args,
            True,
            known,
            node,
            node.batching,
            True,
            client if header.output_key is None else "",
            function,
            now,
            clock,
            floor,
            floor,
        )
        if header.session is not None:
            self._operations.levels.ready(task)
        if args.refs and not self._operations.resolve(task, args.refs):
            return None
        self._tasks[task_id] = task
        return task

    def _begin_step(
        self, header: Header, index: int, args: Args | None, inputs: list[Trigger], now: Millis
    ) -> Task | None:
        """The task of a step that is no plain call, if it is new here and needs nothing but what has just
        come: arguments, or one input, or both. Else None. ``index``: of its node."""
        ready = self._catalog.step(header.plan, index, len(inputs))
        if ready is None or not is_prompt(header) or (args is not None and args.refs):
            return None
        task_id = tuple.__new__(TaskId, (header.client, header.number, 0, index))
        if task_id in self._tasks or self._past.reply(task_id) is not None:
            return None
        clock, floor, known, node = header.clock, header.floor, ready.known, ready.node
        if clock > self._clock.last:
            self._clock.observe(clock)
        task = self._tasks[task_id] = Task(
            task_id,
            header,
            "queued",
            args,
            not inputs,
            known,
            node,
            node.batching,
            False,
            sole_recipient(known, header, index, self._name),
            ready.function,
            now,
            clock,
            floor,
            floor,
            {inputs[0].source: inputs[0]} if inputs else {},
            {inputs[0].source: now} if inputs else {},
            inputs,
        )
        if header.session is not None:
            self._operations.levels.ready(task)
        return task

    def _begin(self, header: Header, node: int, args: Args, now: Millis) -> Effects:
        """The client's word to start a task, with its fixed arguments."""
        task = self._begin_step(header, node, args, [], now)
        if task is not None:
            return self._runner.start(task, now)
        task_id = header.task(node)
        task = self._tasks.get(task_id)
        if task is None:
            answer = self._answer(task_id, header, 0, now)
            if answer is not None:
                return answer
            task = self._new_task(task_id, header)
        elif task.started:
            return []
        task.started = True
        task.args = args
        return self._waiting.advance(task, now)

    def on_trigger(self, message: Trigger, now: Millis) -> Effects:
        """A function of a DAG has run: here is what it gives to the next one."""
        header = message.header
        if any(map(is_lost, carried(message))) if has_writes(header) else is_lost(message.value):
            return [Send(header.client, Unknown(header.number, header.attempt, message.target))]
        # one that is sent again may be of a task that was done and forgotten: `_answer` knows
        if message.failure is None and not (
            message.asked or (header.fixed and header.is_fixed(message.target))
        ):
            args = None if header.riding is None else header.riding.get(message.target)
            task = self._begin_step(header, message.target, args, [message], now)
            if task is not None:
                return self._runner.start(task, now)
        task_id = header.task(message.target)
        task = self._tasks.get(task_id)
        if task is None:
            if self._is_ahead(message, task_id):
                return []
            answer = self._answer(task_id, header, message.asked, now)
            if answer is not None:
                return answer + self._send_after(message, task_id)
            task = self._new_task(task_id, header)
            task.may_be_over = self._past.may_be_over(task_id)
        if message.source in task.triggers:
            return []
        self._take_input(task, message, now)
        return self._waiting.advance(task, now)

    def _is_ahead(self, message: Trigger, task_id: TaskId) -> bool:
        """Whether an input is here before the task that it follows, which alone knows if it was tried.

        Both come the same way, so the task was lost. If it comes after all, a probe brings the input again.
        """
        hops, past = message.hops, self._past
        return hops > 0 and (past.reply(task_id) is None or past.is_due_back(task_id, hops))

    def _send_after(self, message: Trigger, task_id: TaskId) -> Effects:
        """A MULTIEXEC node's task goes elsewhere with the inputs that there are: the others follow it."""
        away, known = self._past.moved.get(task_id), self._catalog.plan(message.header.plan)
        if away is None or known is None or message.target not in known.races:
            return []
        return [sending(away.place, replace(message, hops=away.hops))] if away.place else []

    def on_triggers(self, message: Triggers, now: Millis) -> Effects:
        """Several inputs of one task, which one executor sends at once."""
        header, target = message.header, message.target
        first, *rest = [
            Trigger(header, each.source, target, each.value, each.trail) for each in message.inputs
        ]
        effects = self.on_trigger(first, now)
        task = self._tasks.get(header.task(target))
        if task is None or has_writes(header) or any(map(is_lost, map(_value, rest))):
            return effects + [effect for trigger in rest for effect in self.on_trigger(trigger, now)]
        new = [trigger for trigger in rest if trigger.source not in task.triggers]
        for trigger in new:
            self._take_input(task, trigger, now)
        return effects + self._waiting.advance(task, now) if new else effects

    def on_handover(self, message: Handover, now: Millis) -> Effects:
        """Another executor hands over a task that had waited there."""
        task_id = message.header.task(message.node)
        if any(map(is_lost, carried(message))):
            return [Send(task_id.client, Unknown(task_id.number, task_id.attempt, task_id.node))]
        task = self._tasks.get(task_id)
        if task is None:
            self._past.come_back(task_id, message.hops)
            answer = self._answer(task_id, message.header, 0, now)
            if answer is not None:
                return answer
            task = self._new_task(task_id, message.header)
        elif task.started:
            return []
        task.started = True
        task.args = message.args
        task.hops, task.trail = message.hops, message.trail
        for trigger in message.inputs:
            if trigger.source not in task.triggers:  # else it was sent again to where the client had heard of
                self._take_input(task, trigger, now, trigger.source not in message.used)
        if message.used:
            task.last_failure = message.failure
            self._operations.levels.begin(task, message.header.session)
            self._go_on_from(task, message.header)
        self._load.helps()
        effects = self._waiting.advance(task, now)
        moved = Moved(*task_id[1:], self._name, task.hops, arrived=True)
        return [*(Send(task_id.client, each) for each in along.reports(task.header, moved)), *effects]

    def on_handovers(self, message: Handovers, now: Millis) -> Effects:
        """The same of a batch."""
        return self._runner.together((self.on_handover(each, now) for each in message.tasks), now)

    def on_convoy(self, message: Convoy, now: Millis) -> Effects:
        """The same of plain calls. Those that need more than is at hand, or were here, go the long way."""
        header, hops, past = message.header, message.hops, self._past
        ready, begun, others = self._catalog.ready(header.plan), [], []
        for number, args in zip(message.numbers, message.args, strict=True):
            task = None
            if ready is not None and (header.client, number, 0) not in past.reclaimed:
                past.come_back(tuple.__new__(TaskId, (header.client, number, 0, 0)), hops)
                task = self._begin_plain(header, number, args, ready, now)
            if task is None:
                others.append(convoys.one_of(message, number, args))
            else:
                task.hops = hops
                begun.append(task)
        effects: Effects = []
        self._runner.note_elsewhere(header.client, message.left, now)
        if begun:
            self._load.helps()
            moved = ConvoyMoved([task.id.number for task in begun], self._name, hops, arrived=True)
            effects = [Send(header.client, moved), *self._runner.add_all(begun, now)]
        return effects + self.on_handovers(Handovers(others), now) if others else effects

    def _new_task(self, task_id: TaskId, header: Header) -> Task:
        task = Task(task_id, header, clock=header.clock, floor=header.floor, told=header.floor)
        task.triggers, task.unused, task.arrived = {}, [], {}
        if header.riding is not None:
            task.args = header.riding.get(task_id.node)
        if header.clock > self._clock.last:
            self._clock.observe(header.clock)
        self._tasks[task_id] = task
        return task

    def _take_input(self, task: Task, trigger: Trigger, now: Millis, unused: bool = True) -> None:
        task.triggers[trigger.source] = trigger
        task.arrived[trigger.source] = now
        if trigger.failure is not None:
            task.last_failure = trigger.failure
        elif unused:
            task.unused.append(trigger)
        self._go_on_from(task, trigger.header)

    def _go_on_from(self, task: Task, header: Header) -> None:
        """Raise a task's floor and clock to those of a step before it, or of its own tries elsewhere."""
        if header is task.header:  # then the task began with what it says
            return
        task.hear(header.floor)
        self._clock.observe(header.clock)

    # ------------------------------------------------------------ they are asked after

    def on_probe(self, message: Probe, now: Millis) -> Effects:
        """A client, or an executor on its behalf, asks what became of a task."""
        header, node = message.header, message.node
        task_id = header.task(node)
        task = self._tasks.get(task_id)
        if task is None:
            away = self._past.moved.get(task_id)
            if away is not None and away.place and away.hops == message.hops:
                return [
                    Send(away.place, replace(message, header=along.moved(header, away.along, away.place)))
                ]
            if not self._past.is_due_back(task_id, message.hops):
                answer = self._answer(task_id, header, message.asked, now)
                if answer is not None:
                    return answer
                if message.hops:
                    return self._let_arrive(message, now)
        elif message.source is not None and message.source not in task.triggers:
            return [Send(task_id.client, Gone(task_id.number, task_id.attempt, message.source))]
        elif self._lacks_handover(message):
            return self._let_arrive(message, now)
        elif task.started or (task.triggers and not header.is_fixed(node)):
            return []
        return [Send(task_id.client, Unknown(task_id.number, task_id.attempt, node))]

    def _lacks_handover(self, probe: Probe) -> bool:
        """Whether a task waits here only because its client has sent pinned inputs to where it was to go."""
        task = self._tasks.get(probe.header.task(probe.node)) if probe.hops else None
        return task is not None and task.state == "waiting" and not task.started

    def _let_arrive(self, message: Probe, now: Millis) -> Effects:
        """Where nothing was read for long, the question may be read before the task, though it came later."""
        self._early.append(message)
        return [SetTimer(TIMER, now + ARRIVAL_MS)] if len(self._early) == 1 else []

    def on_timer(self, now: Millis) -> Effects:
        """What has not arrived by now was lost."""
        early, self._early = self._early, []
        effects: Effects = []
        for probe in early:
            header = probe.header
            if self._lacks_handover(probe):
                effects.append(Send(header.client, Unknown(header.number, header.attempt, probe.node)))
            else:
                effects += self.on_probe(replace(probe, hops=0), now)
        return effects

    def _answer(self, task_id: TaskId, header: Header, asked: int, now: Millis) -> Effects | None:
        """Say what became of a task that was here, once to each question; None if it is new and wanted.

        ``asked``: as in `Trigger`. Where nothing is kept of what the task gave, since that was large or long
        ago, those that it fed are asked: mostly it has arrived.
        """
        past, question = self._past, asked or 1
        reply = past.reply(task_id, question)
        if reply is None and not (asked and past.may_be_done(task_id)):
            if task_id[:3] in past.reclaimed:
                return [Send(task_id.client, Reclaimed(self._name, [Cancel(*task_id[:3])]))]
            return None
        if reply is None or past.has_dropped(task_id):
            known = self._catalog.plan(header.plan)
            reply = probes_behind(header, task_id.node, known, question)
        return self._deliver(reply, now) if past.answers(task_id, question) else []
