"""Where a call's time goes, stage by stage: stamps that processes take if the runtime is started to.

Law: nothing in here runs otherwise. What is traced is what stands in front of the core, of the hub's `wait`
and of the sandbox, and it is put there once, at start-up: a call that is not traced meets no test of whether
it is.

::

    client    begun ── submitted ── dispatched             woken ── read ── resolved ── resumed
                                         request │             │ reply
    executor                                   woken ── … ── ended

An executor's stamps travel in the `Step` of its task; the client keeps its own. Both are of the host's
monotonic clock, so a client on another host has no stages.

The stages of a DAG are added up along its *critical path*: back from the last step, by way of the input that
was made last. Where one executor has run all steps, none overlap, and all count.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable, Iterable, Iterator
from typing import TYPE_CHECKING, Any

from cloudburst_runtime.client.calls import OwnedCall, Submit, SubmitAll
from cloudburst_runtime.effects import Core, Hand, Received, Send
from cloudburst_runtime.executor.tasks import Gave, Outcome, Ran, Task
from cloudburst_runtime.ids import Millis, TaskId
from cloudburst_runtime.laps import unfolded
from cloudburst_runtime.messages import Call, Calls, Result, Results, Step, Trigger, Triggers
from cloudburst_runtime.shell.clock import now_ms

if TYPE_CHECKING:
    from cloudburst_runtime.shell.client import ClientShell
    from cloudburst_runtime.shell.executor import ExecutorProcess
    from cloudburst_runtime.shell.transport import Hub

STAGES = {
    "encode": "client: the arguments are encoded, the call and its future are made",
    "place": "client: the core picks an executor from the lease",
    "request": "the message is encoded and sent, and the executor wakes up",
    "receive": "executor: the message is read and decoded",
    "accept": "executor: the core makes a task of it",
    "turn": "executor: the task waits for its turn",
    "prepare": "executor: the function is found, the arguments are decoded",
    "run": "executor: user code",
    "pack": "executor: the result is encoded, what was printed is collected",
    "end": "executor: the core ends the task and words the result",
    "reply": "the message is encoded and sent, and the client wakes up",
    "read": "client: the message is read and decoded",
    "resolve": "client: the core ends the call",
    "resume": "client: the future has its result, and the thread that waits for it goes on",
}
"""The stages of one call, in their order, and what happens in each."""

_PACKED = list(STAGES).index("pack") + 1
DAG_STAGES = {
    **dict(list(STAGES.items())[:_PACKED]),
    "between": "executor: from one function to the next, within a DAG that runs as one task",
    "hop": "a step is ended, its trigger is encoded and sent, and the next executor wakes up",
    **dict(list(STAGES.items())[_PACKED:]),
}
"""Those of a call of several steps."""

UNKNOWN = 0.0
"""In place of a stamp that was not taken: its stage is a part of the next one."""

TRACES_MAX = 20_000
"""So many calls' stamps a client keeps, and tasks' an executor."""

Stamps = list[Millis]


def stages(mine: Stamps, steps: list[Step]) -> dict[str, float]:
    """The seconds that each stage of a call took; empty if it was not traced.

    Examples
    --------
    >>> step = Step(0, "e1", 0.0, 8.0, 9.0, stamps=[4.0, 5.0, 6.0, 7.0, 10.0, 11.0])
    >>> took = stages([1.0, 2.0, 3.0, 12.0, 13.0, 14.0, 15.0], [step])
    >>> list(took) == list(STAGES), set(took.values())
    (True, {0.001})
    """
    if len(mine) < 6:
        return {}
    if steps[0].laps is not None:
        stamps, steps = steps[0].stamps or [], unfolded(steps)
        _stamp_whole(steps, stamps[:4], stamps[4:])
    names = list(STAGES if len(steps) == 1 else DAG_STAGES)
    took, reached = dict.fromkeys(names if len(mine) > 6 else names[:-1], 0.0), mine[0]
    for name, end in _ends(mine, _critical_path(steps)):
        if end > reached:  # else it is `UNKNOWN`, or went on beside an earlier stage
            took[name] += (end - reached) / 1000.0
            reached = end
    return took


def _stamp_whole(steps: list[Step], begun: Stamps, ended: Stamps) -> None:
    """Give the steps of a DAG that ran as one task the stamps of that task."""
    steps[0].stamps = begun
    steps[-1].stamps = [*(steps[-1].stamps or [UNKNOWN] * 4), *ended]


def _ends(mine: Stamps, path: list[Step]) -> Iterator[tuple[str, Millis]]:
    """Each stage that a call went through, and when it was over."""
    yield from zip(("encode", "place"), mine[1:], strict=False)
    for step in path:
        stamps, first = step.stamps or [], step is path[0]
        yield from zip(("request" if first else "hop", "receive", "accept", "turn"), stamps, strict=False)
        yield "prepare" if first or any(stamps[:4]) else "between", step.started
        yield "run", step.ended
        yield from zip(("pack", "end"), stamps[4:], strict=False)
    yield from zip(("reply", "read", "resolve", "resume"), mine[3:], strict=False)


def _critical_path(steps: list[Step]) -> list[Step]:
    """The steps that a call has waited for, one after the other."""
    if len({step.executor for step in steps}) == 1:
        return sorted(steps, key=lambda step: step.started)
    by_node, path = {step.node: step for step in steps}, [steps[-1]]
    while (intake := path[-1].intake) is not None:
        ran = [arrival for arrival in intake.arrivals if arrival.source in by_node]  # others were pinned
        if not ran:
            break
        last = max(ran, key=lambda arrival: by_node[arrival.source].ended)
        path.append(by_node[last.source])
    return path[::-1]


class _Traced:
    """A core behind which stamps are taken, and the hub's `wait`."""

    def __init__(self, core: Core, hub: Hub) -> None:
        self.core = core
        self.kept: OrderedDict[Any, Stamps] = OrderedDict()
        self.woken = 0.0
        wait, catch = hub.wait, hub.catch

        def waited(timeout_ms: float | None, eager: bool = False) -> list[tuple[int, int]]:
            ready = wait(timeout_ms, eager)
            self.woken = now_ms()
            return ready

        def caught() -> list[tuple[int, int]]:
            ready = catch()
            self.woken = now_ms()
            return ready

        hub.wait = waited  # type: ignore[method-assign]
        hub.catch = caught  # type: ignore[method-assign]

    def start(self, now: Millis) -> list[Any]:
        return self.core.start(now)

    def handle(self, event: Any, now: Millis) -> list[Any]:
        raise NotImplementedError

    def keep(self, key: Any, stamps: Stamps) -> None:
        self.kept[key] = stamps
        if len(self.kept) > TRACES_MAX:
            self.kept.popitem(last=False)  # a dict would look for its first key past all that it has lost


class ClientTrace(_Traced):
    """Takes the stamps of one client's calls.

    Attributes
    ----------
    kept
        By the call's number: begun, submitted, dispatched, woken, read, resolved, resumed. The last is
        missing if nobody waited for just this call.
    """

    def __init__(self, shell: ClientShell) -> None:
        super().__init__(shell.core, shell.hub)
        self._resolved: Stamps | None = None
        self._new_number, self._wait = shell.new_number, shell.wait
        shell.new_number = self._begin  # type: ignore[method-assign]
        shell.wait = self._waited  # type: ignore[method-assign]
        shell.loop.core = self

    def stages(self, number: int, steps: list[Step]) -> dict[str, float]:
        """The stages of a call, as `stages`."""
        return stages(self.kept.get(number, []), steps)

    def _begin(self) -> int:
        begun = now_ms()
        number = self._new_number()
        self.keep(number, [begun])
        return number

    def _waited(self, done: Callable[[], bool], timeout: float | None = None, of: Iterable[Any] = ()) -> bool:
        outcome = self._wait(done, timeout, of)
        stamps, self._resolved = self._resolved, None
        if stamps is not None:
            stamps.append(now_ms())
        return outcome

    def handle(self, event: Any, now: Millis) -> list[Any]:
        """Take one event."""
        if type(event) is Submit or type(event) is SubmitAll:
            traced = self._submitted(event.calls if isinstance(event, SubmitAll) else [event.call])
        elif type(event) is Received and type(event.message) in (Result, Results):
            traced = self._arrived(_results_in(event.message))
        else:
            return self.core.handle(event, now)
        effects = self.core.handle(event, now)
        done = now_ms()
        for stamps in traced:
            stamps.append(done)
        return effects

    def _submitted(self, calls: list[OwnedCall]) -> list[Stamps]:
        traced = [self.kept.get(call.number, []) for call in calls]
        for stamps in traced:
            stamps.append(now_ms())
        return traced

    def _arrived(self, results: list[Result]) -> list[Stamps]:
        """Of the calls that end now; a repetition is none of them."""
        traced = [self.kept.get(result.number, []) for result in results if result.given is None]
        traced = [stamps for stamps in traced if len(stamps) == 3]
        for stamps in traced:
            self._resolved = stamps
            stamps += [self.woken, now_ms()]
        return traced


class ExecutorTrace(_Traced):
    """Takes the stamps of one executor's tasks: woken, read, accepted, running, ran, ended."""

    def __init__(self, process: ExecutorProcess) -> None:
        super().__init__(process.core, process.hub)
        self._run = process.sandbox.run
        process.sandbox.run = self._ran  # type: ignore[method-assign]
        process.loop.core = self

    def _ran(self, tasks: list[Task]) -> list[Outcome]:
        running = now_ms()
        outcomes = self._run(tasks)
        ran = now_ms()
        for task, outcome in zip(tasks, outcomes, strict=True):
            begun = [*self.kept.pop(task.id, [UNKNOWN] * 3), running]  # this executor may have fed it
            task.stamps = [*begun, ran]
            if outcome.steps:
                _stamp_whole(outcome.steps, begun, [ran])
        return outcomes

    def handle(self, event: Any, now: Millis) -> list[Any]:
        """Take one event."""
        read = now_ms()
        effects = self.core.handle(event, now)
        if type(event) is Gave or type(event) is Ran:
            self._tell(effects)
        elif type(event) is Received:
            for task_id in _tasks(event.message):
                self.keep(task_id, [self.woken, read, now_ms()])
        return effects

    def _tell(self, effects: list[Any]) -> None:
        """Let the results that are sent now say when they were worded."""
        ended = now_ms()
        for effect in effects:
            for result in _results_in(effect.message) if type(effect) in (Send, Hand) else ():
                if result.steps and (stamps := result.steps[-1].stamps):
                    stamps.append(ended)


def _results_in(message: Any) -> list[Result]:
    if isinstance(message, Results):
        return message.results
    return [message] if isinstance(message, Result) else []


def _tasks(message: Any) -> list[TaskId]:
    """The tasks that a message begins or feeds."""
    if isinstance(message, Call):
        return [message.header.task(message.node)]
    if isinstance(message, Calls):
        pairs = zip(message.numbers, message.nodes, strict=True)
        return [message.header.numbered(number).task(node) for number, node in pairs]
    return [message.header.task(message.target)] if isinstance(message, Trigger | Triggers) else []
