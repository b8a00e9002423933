"""A whole DAG as one task: its functions run one after the other, where the task is.

Law: each function runs as it would as a task of its own, with the same arguments, random numbers and steps;
only the messages between them are spared. Whether that is worth it the client decides, from what earlier
calls took. It may be wrong about this one: so once the functions have taken long, what there is goes back to
the client, which has the others run apart: side by side, and where there is room.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from cloudburst_runtime.executor.tasks import Known, Outcome, Task
from cloudburst_runtime.ids import Millis, PeerName, TaskId
from cloudburst_runtime.laps import course_of, times_of, unfolded
from cloudburst_runtime.messages import Args, DagNode, FunctionSpec, Laps, Step, Trail, Trigger
from cloudburst_runtime.values import Value

_NO_TRAIL: Trail = {}
_NONE: list[Any] = []
"""Of the many that have none: one of each, which nobody changes."""


class Fused(FunctionSpec):
    """A DAG as a function: that of the only node of a `dag.fused` plan. It never travels.

    Attributes
    ----------
    whole
        The plan that it stands for.
    members
        The functions of that plan's nodes.
    executor
        Where this is.
    apart_ms
        After so long those that are left run apart.
    course
        As `Laps` have it.
    writes
        Whether one of them was seen to print by descriptor, as C code does: then each is looked after.
    """

    whole: Known | None = None
    members: tuple[FunctionSpec, ...] = ()
    executor: PeerName = ""
    apart_ms: float = 0.0
    course: bytes = b""
    writes: bool = False

    @classmethod
    def of(cls, whole: Known, members: list[FunctionSpec], executor: PeerName, apart_ms: float) -> Fused:
        """That of a plan, with the functions of its nodes."""
        plan, topology = whole.plan, whole.topology
        course = course_of((node, members[node].version, topology.preds[node]) for node in topology.order)
        return cls(
            plan.target,
            -plan.number,
            b"",
            whole=whole,
            members=tuple(members),
            executor=executor,
            apart_ms=apart_ms,
            course=course,
        )


class Walk:
    """Takes one task through its DAG. At each function it stands for the task that this would be by itself.

    Parameters
    ----------
    task
        Its function is a `Fused` one; its arguments are those of the nodes, each in the slot of its number.

    Attributes
    ----------
    whole
        That task.
    function, node, args
        Of the function whose turn it is, as a `Task` has them.
    inputs
        What came of those that feed it.
    gave
        What came of it: to be set before the next one.

    Examples
    --------
    >>> walk = Walk(task)                        # doctest: +SKIP
    >>> for member in walk:                      # doctest: +SKIP
    ...     member.gave = run(member)
    >>> outcome = walk.outcome()                 # doctest: +SKIP
    """

    plain = False
    """What it gives is for the functions that follow."""
    resolved = None
    """A call with references among its arguments is not run so."""

    function: FunctionSpec
    node: DagNode
    args: Args | None
    inputs: list[Outcome]
    gave: Outcome

    def __init__(self, task: Task) -> None:
        assert isinstance(task.function, Fused)
        assert task.function.whole is not None
        self.whole = task
        self.known = task.function.whole
        self._fused = task.function
        self._number = 0
        self._numbers: list[float] = []
        self._quiet = True
        self._outcomes: dict[int, Outcome] = {}
        self._frontier: dict[int, Value] | None = None

    def __iter__(self) -> Iterator[Walk]:
        """Itself at each function, after those that feed it."""
        task, fused, given, numbers = self.whole, self._fused, self._outcomes, self._numbers
        order, preds, nodes = self.known.topology.order, self.known.topology.preds, self.known.plan.nodes
        members, apart_ms, spent_ms = fused.members, fused.apart_ms, 0.0
        assert task.args is not None
        fixed = {inline.slot: Args(inline.value, _NONE, _NONE) for inline in task.args.inline}
        for number in order:
            if spent_ms > apart_ms:
                self._frontier = self._needed()
                return
            self._number = task.doing = number
            self.function, self.node, self.args = members[number], nodes[number], fixed.get(number)
            sources = preds[number]
            self.inputs = [given[source] for source in sources] if sources else _NONE
            yield self
            gave = given[number] = self.gave
            value, started, ended = gave.value, gave.started, gave.ended
            numbers += (started, ended, gave.decode_ms, 0 if value is None else value.nbytes)
            if gave.stdout or gave.stderr or gave.figures:
                self._quiet = False
            if value is None:
                return
            spent_ms += ended - started

    @property
    def targets(self) -> tuple[int, ...]:
        """The nodes that this function's outcome goes to."""
        return self.known.topology.succs[self._number]

    def member(self) -> Task:
        """The function whose turn it is, as a task of its own."""
        header, (client, number, attempt, _) = self.whole.header, self.whole.id
        return Task(
            TaskId(client, number, attempt, self._number),
            header,
            "running",
            self.args,
            True,
            self.known,
            self.node,
            function=self.function,
            inputs=[
                Trigger(header, source, self._number, self._outcomes[source].value, _NO_TRAIL)
                for source in self.known.topology.preds[self._number]
            ],
        )

    def outcome(self, stdout: str = "", stderr: str = "") -> Outcome:
        """What came of the whole; what was printed besides counts for the last function."""
        fused, last, started = self._fused, self.gave, self._numbers[0]
        laps = Laps(fused.course, self._numbers)
        steps = [Step(self._number, fused.executor, self.whole.ready_at, started, last.ended, laps=laps)]
        value = None if self._frontier is not None else last.value
        if value is None or stdout or stderr or not self._quiet:
            steps = unfolded(steps)
            for step in steps:
                gave = self._outcomes[step.node]
                step.stdout, step.stderr, step.figures = gave.stdout, gave.stderr, gave.figures
            steps[-1].stdout += stdout
            steps[-1].stderr += stderr
        return Outcome(value, last.failure, started, last.ended, steps=steps, given=self._frontier)

    def _needed(self) -> dict[int, Value]:
        """What the nodes that are left need of those that have run."""
        succs, given = self.known.topology.succs, self._outcomes
        return {
            number: each.value
            for number, each in given.items()
            if each.value is not None and any(target not in given for target in succs[number])
        }


def runs(task: Task, outcome: Outcome) -> list[tuple[str, bool, Millis]]:
    """The functions that ran for a task, as they are counted: which, whether it failed, how long it took."""
    fused = task.function
    assert isinstance(fused, Fused)
    assert fused.whole is not None
    assert outcome.steps is not None
    failed = -1 if outcome.failure is None else outcome.steps[-1].node
    ran = zip(fused.whole.topology.order, times_of(outcome.steps), strict=False)
    return [(fused.members[node].name, node == failed, took_ms) for node, took_ms in ran]
