"""What an executor says about a task: results, triggers, handovers, probes, news.

Law: pure functions from a task to messages and whom they are for. The session (``clock``, ``floor``) that
goes out with an outcome is what its step has seen of the store, so that whoever goes on sees no less.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TypeAlias

from cloudburst_runtime.anna import sessions
from cloudburst_runtime.effects import Hand, Send
from cloudburst_runtime.executor.fusion import Fused
from cloudburst_runtime.executor.tasks import Known, Outcome, Task
from cloudburst_runtime.ids import Micros, PeerName
from cloudburst_runtime.levels import REPEATABLE
from cloudburst_runtime.messages import (
    Arrival,
    Failure,
    Gone,
    Handover,
    Handovers,
    Header,
    Intake,
    Message,
    Probe,
    Produced,
    Result,
    Returns,
    Running,
    Session,
    Step,
    Trail,
    Trigger,
    Witness,
)
from cloudburst_runtime.trails import grown, merged, nodes_of
from cloudburst_runtime.values import Value
from cloudburst_runtime.vectors import Vector, joined

Outputs: TypeAlias = list[tuple[PeerName, Message]]
"""Messages, and whom each is for; that may be this very executor."""


# ---------------------------------------------------------------- outcomes


def outputs(
    task: Task,
    value: Value | None,
    failure: Failure | None,
    targets: tuple[int, ...],
    clock: Micros,
    floor: Vector,
) -> Outputs:
    """An outcome: an input for each target, or without targets the result of the call."""
    if not targets:
        return [(task.id.client, last_result(task, value, failure, clock, floor))]
    header = _onward(task.header, clock, floor, task.session)
    node, trail = task.id.node, _trail(task)
    sent = _produced(task, value, failure) if header.watched else []
    for target in targets:
        trigger = Trigger(header, node, target, value, trail, failure)
        sent.append((header.place(target), trigger))
    return sent


def last_result(
    task: Task, value: Value | None, failure: Failure | None, clock: Micros, floor: Vector
) -> Result:
    """The result of the call that ends with this task."""
    number, attempt = task.id.number, task.id.attempt
    steps, session = [] if task.step is None else [task.step], _told(task.session)
    return Result(
        number, attempt, value, steps, failure, clock, floor, session, task.published, None, task.trail
    )


def sending(peer: PeerName, message: Message) -> Send | Hand:
    """What sends an output, or a task with its inputs."""
    if type(message) is Result or (type(message) is Trigger and not has_writes(message.header)):
        shares = message.value is not None and message.value.shared is not None
    elif type(message) is Trigger or type(message) is Handover or type(message) is Handovers:
        shares = any(value.shared is not None for value in carried(message))
    else:
        shares = False
    return Hand(peer, message) if shares else Send(peer, message)


def has_writes(header: Header) -> bool:
    """Whether writes that wait to be published go along with it."""
    return header.session is not None and bool(header.session.writes)


def carried(message: Trigger | Handover | Handovers) -> list[Value]:
    """The values in a message that nobody but executors holds: inputs, and writes that wait.

    Of a trigger without such writes it is its value, at which each hop looks itself: in a sixth of the time.
    """
    if isinstance(message, Handovers):
        return [value for each in message.tasks for value in carried(each)]
    values = sessions.written(message.header.session)
    if isinstance(message, Handover):
        return values + [value for each in message.inputs for value in carried(each)]
    return values if message.value is None else [*values, message.value]


def plain_result(task: Task, outcome: Outcome, executor: PeerName, clock: Micros, floor: Vector) -> Result:
    """What comes of a `Task.plain` task, the only node of a first attempt: as of others, without detours."""
    assert task.function is not None
    number = task.id.number
    if outcome.steps is not None:
        value, steps, failure, given = outcome.value, outcome.steps, outcome.failure, outcome.given
        session = _told(task.session)
        return Result(number, 0, value, steps, failure, clock, floor, session, task.published, given)
    session = None if task.header.session is None else _told(task.session)
    told = task.hits or task.misses or outcome.load_ms  # as in `step_of`
    intake = _intake(task, outcome) if told else None
    version, printed, errors = task.function.version, outcome.stdout, outcome.stderr
    started, ended, shown = outcome.started, outcome.ended, outcome.figures
    step = Step(
        0, executor, task.ready_at, started, ended, printed, errors, None, intake, task.stamps, version, shown
    )
    return Result(number, 0, outcome.value, [step], outcome.failure, clock, floor, session)


def returns(
    tasks: list[Task],
    outcomes: list[Outcome],
    executor: PeerName,
    clock: Micros,
    floor: Vector,
    bytes_max: int,
) -> Returns | None:
    """What comes of a row of `Task.plain` tasks, if that is the same for all but for times, and for values
    of up to so many bytes. Of a session they tell nothing but the floor."""
    client, known = tasks[0].id.client, None
    row = Returns(executor, [], clock, floor, [], [], [], [], [], [])
    for task, outcome in zip(tasks, outcomes, strict=True):
        value = outcome.value
        if value is None or value.buffers or value.shared is not None or len(value.data) > bytes_max:
            return None
        if outcome.stdout or outcome.stderr or outcome.figures or outcome.steps or outcome.load_ms:
            return None
        if task.cancelled or task.id.client != client:
            return None
        if task.header.session is not None and _has_to_tell(task.session):
            return None
        if task.floor is not known:
            known = task.floor
            row.floor = joined(known, row.floor)
        assert task.function is not None
        row.versions.append(task.function.version)
        row.numbers.append(task.id.number)
        row.pickles.append(value.data)
        row.ready.append(task.ready_at)
        row.started.append(outcome.started)
        row.ended.append(outcome.ended)
        row.intakes.append(_intake(task, outcome) if task.hits or task.misses else None)
    return row


def link_trigger(task: Task, outcome: Outcome, executor: PeerName, clock: Micros, floor: Vector) -> Trigger:
    """What a task gives that feeds one other, and is not watched: as of others, without detours."""
    known, header, inputs = task.known, task.header, task.inputs
    assert known is not None
    step = step_of(task, outcome, executor, None)
    if len(inputs) == 1:  # `conclude` and `_trail` in one
        source = inputs[0].source
        trail = grown(inputs[0].trail, step, source if known.links[source] else None)
    else:
        conclude(task, step)
        trail = _trail(task)
    target = known.topology.succs[step.node][0]
    return Trigger(_onward(header, clock, floor, task.session), step.node, target, outcome.value, trail)


def _produced(task: Task, value: Value | None, failure: Failure | None) -> Outputs:
    """To whoever watches: before the triggers, so that it is mostly there before the result is."""
    own = task.step
    if own is None:  # it failed before it ran
        return []
    number, attempt, node = task.id.number, task.id.attempt, task.id.node
    return [(task.id.client, Produced(number, attempt, node, own.executor, own, value, failure))]


def _told(session: Session | None) -> Session | None:
    """What a client gets back of a session: what its own next writes replace, what the call wrote, and at
    ``atomic`` what its reads and writes make due."""
    if session is None or not _has_to_tell(session):
        return None
    return Session(
        session.level, "", session.seen, {}, session.wrote, due=session.due, committed=session.committed
    )


def _has_to_tell(session: Session | None) -> bool:
    return session is not None and bool(session.seen or session.wrote or session.due)


def keepers(task: Task) -> list[PeerName]:
    """All executors that may keep something for the task's attempt."""
    session = task.session
    if session is None or session.level not in REPEATABLE:
        return []
    names = dict.fromkeys(task.header.schedule)
    for fix in session.fixed.values():
        names[fix.holder] = None
    if session.home:
        names[session.home] = None
    return list(names)


def _onward(header: Header, clock: Micros, floor: Vector, session: Session | None) -> Header:
    if clock == header.clock and floor == header.floor and session is None:
        return header
    return Header(
        header.client,
        header.number,
        header.attempt,
        header.plan,
        header.schedule,
        header.fixed,
        clock,
        floor,
        header.output_key,
        header.record,
        header.watched,
        session,
        header.places,
        header.along,
        header.riding,
        header.one_chance,
        header.urgent,
        header.lineage,
    )


def step_of(task: Task, outcome: Outcome, executor: PeerName, witness: Witness | None) -> Step:
    """What a task did, now that it has run."""
    told = task.inputs or task.hits or task.misses or task.header.watched or outcome.load_ms
    return Step(
        task.id.node,
        executor,
        task.ready_at,
        outcome.started,
        outcome.ended,
        outcome.stdout,
        outcome.stderr,
        witness,
        _intake(task, outcome) if told else None,
        task.stamps,
        0 if task.function is None else task.function.version,
        outcome.figures,
    )


def _intake(task: Task, outcome: Outcome) -> Intake:
    arrivals = []
    for trigger in task.inputs:
        source, value = trigger.source, trigger.value
        arrivals.append(Arrival(source, 0 if value is None else value.nbytes, task.arrived[source]))
    return Intake(outcome.decode_ms, arrivals, task.hits, task.misses, outcome.load_ms)


def conclude(task: Task, step: Step) -> None:
    """A task has run, and this is what it did. What led to it is what led to its inputs."""
    inputs, before = task.inputs, task.trail
    if inputs:
        task.trail = inputs[0].trail if len(inputs) == 1 and not before else _met(before, inputs)
    task.step = step


def _met(before: Trail | None, inputs: list[Trigger]) -> Trail:
    return merged([before or {}, *(trigger.trail for trigger in inputs)])


def _trail(task: Task) -> Trail:
    """What led to this task's outcome: for those that follow."""
    trail, step, inputs = task.trail or {}, task.step, task.inputs
    if step is None:  # it failed before it ran
        return trail
    in_chain = len(inputs) == 1 and task.known is not None and task.known.links[inputs[0].source]
    return grown(trail, step, inputs[0].source if in_chain else None)


# ---------------------------------------------------------------- on the way


def handover(task: Task, clock: Micros, floor: Vector) -> Handover:
    """A queued task, for another executor. A MULTIEXEC one goes on from its tries, as a next step would."""
    header = task.header.numbered(task.id.number)
    unused = {trigger.source for trigger in task.unused}
    used = [source for source in task.triggers if task.is_race and source not in unused]
    if used:
        header = _onward(header, clock, joined(task.floor, floor), task.session)
    inputs, hops = list(task.triggers.values()), task.hops + 1
    return Handover(header, task.id.node, task.args, inputs, _trail(task), hops, used, task.last_failure)


def copied_bytes(task: Task) -> int:
    """How many bytes of values would go through a socket with a task."""
    values = [trigger.value for trigger in task.triggers.values()]
    if task.args is not None:
        values += [task.args.value, *(inline.value for inline in task.args.inline)]
    return sum(value.nbytes for value in values if value is not None and value.shared is None)


def said_bytes(failure: Failure | None, runs: Iterable[Step | Outcome]) -> int:
    """How large a failure is, with what some runs have printed and shown."""
    nbytes = 0
    if failure is not None:
        nbytes = len(failure.message) + len(failure.traceback)
        nbytes += 0 if failure.exception is None else failure.exception.nbytes
    for run in runs:
        if run.stdout or run.stderr or run.figures:
            nbytes += len(run.stdout) + len(run.stderr) + sum(map(len, run.figures or ()))
    return nbytes


def probes_behind(header: Header, node: int, known: Known | None, asked: int) -> Outputs:
    """Ask after the tasks that were fed by one of which nothing is kept, rather than run it again."""
    targets = () if known is None else known.topology.succs[node]
    if not targets:
        return [(header.client, Gone(header.number, header.attempt, node))]
    return [(header.place(target), Probe(header, target, 0, asked, node)) for target in targets]


def news(task: Task, executor: PeerName) -> Send:
    """How far a task is, for its caller; who does not want it answers with a `Cancel`."""
    number, attempt = task.id.number, task.id.attempt
    node = task.id.node if task.doing < 0 else task.doing
    waits = task.state == "waiting"
    ran = nodes_of(merged(trigger.trail for trigger in task.triggers.values()))
    done = sorted(ran - {source for source, trigger in task.triggers.items() if trigger.failure is not None})
    if task.doing >= 0 and type(task.function) is Fused:
        done = task.function.before(node)
    return Send(
        task.id.client, Running(number, attempt, node, executor, *task.progress, *task.printed, waits, done)
    )
