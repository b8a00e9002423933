"""A whole DAG as one task: its functions run one after the other, where the task is.

Law: each function runs as it would as a task of its own, with the same arguments, random numbers and steps;
only the messages between them are spared. Whether that is worth it the client decides, from what earlier
calls took. It may be wrong about this one: so once the functions have taken long, what there is goes back to
the client, which has the others run apart: side by side, and where there is room.
"""

from __future__ import annotations

from collections.abc import Iterator

from cloudburst_runtime.executor.tasks import Known, Outcome, Task
from cloudburst_runtime.ids import Millis, PeerName, TaskId
from cloudburst_runtime.messages import (
    Args,
    Arrival,
    DagNode,
    FunctionSpec,
    Input,
    Intake,
    Step,
    Trail,
    Trigger,
)
from cloudburst_runtime.values import Value

_NO_TRAIL: Trail = {}
"""Of the many that have none: one, which nobody changes."""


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
    writes
        Whether one of them was seen to print by descriptor, as C code does: then each is looked after.
    """

    whole: Known | None = None
    members: tuple[FunctionSpec, ...] = ()
    executor: PeerName = ""
    apart_ms: float = 0.0
    writes: bool = False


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
    function, node, args, inputs
        Of the function whose turn it is, as a `Task` has them.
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
    inputs: list[Input]
    gave: Outcome

    def __init__(self, task: Task) -> None:
        assert isinstance(task.function, Fused)
        assert task.function.whole is not None
        self.whole = task
        self.known = task.function.whole
        self._fused = task.function
        self._number = 0
        self._steps: list[Step] = []
        self._given: dict[int, Input] = {}
        self._frontier: dict[int, Value] | None = None

    def __iter__(self) -> Iterator[Walk]:
        """Itself at each function, after those that feed it."""
        task, fused, given, steps = self.whole, self._fused, self._given, self._steps
        order, preds, nodes = self.known.topology.order, self.known.topology.preds, self.known.plan.nodes
        members, executor, left, spent_ms = fused.members, fused.executor, len(order), 0.0
        assert task.args is not None
        fixed = {inline.slot: inline.value for inline in task.args.inline}
        arrived: dict[int, Arrival] = {}
        for number in order:
            value, sources = fixed.get(number), preds[number]
            self._number = task.doing = number
            function = self.function = members[number]
            self.node = nodes[number]
            self.args = None if value is None else Args(value)
            self.inputs, arrivals, ready_at = [], [], task.ready_at
            for source in sources:
                self.inputs.append(given[source])
                arrivals.append(arrival := arrived[source])
                if arrival.at > ready_at:
                    ready_at = arrival.at
            yield self
            gave = self.gave
            value, started, ended = gave.value, gave.started, gave.ended
            steps.append(
                Step(
                    number,
                    executor,
                    ready_at,
                    started,
                    ended,
                    gave.stdout,
                    gave.stderr,
                    None,
                    Intake(gave.decode_ms, arrivals) if sources else None,
                    None,
                    function.version,
                    gave.figures,
                )
            )
            left -= 1
            if value is None or not left:
                return
            given[number] = Input(number, value, _NO_TRAIL)
            arrived[number] = Arrival(number, value.nbytes, ended)
            spent_ms += ended - started
            if spent_ms > fused.apart_ms:
                self._frontier = self._needed()
                return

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
                Trigger(header, each.source, self._number, each.value, _NO_TRAIL) for each in self.inputs
            ],
        )

    def outcome(self, stdout: str = "", stderr: str = "") -> Outcome:
        """What came of the whole; what was printed besides counts for the last function."""
        steps, last = self._steps, self.gave
        if stdout or stderr:
            steps[-1].stdout += stdout
            steps[-1].stderr += stderr
        value = None if self._frontier is not None else last.value
        return Outcome(value, last.failure, steps[0].started, last.ended, steps=steps, given=self._frontier)

    def _needed(self) -> dict[int, Value]:
        """What the nodes that are left need of those that have run."""
        succs, given = self.known.topology.succs, self._given
        return {
            number: each.value
            for number, each in given.items()
            if each.value is not None and any(target not in given for target in succs[number])
        }


def runs(task: Task, outcome: Outcome) -> list[tuple[str, bool, Millis]]:
    """The functions that ran for a task, as they are counted: which, whether it failed, how long it took."""
    fused, steps = task.function, outcome.steps
    assert isinstance(fused, Fused)
    assert steps is not None
    failed = None if outcome.failure is None else steps[-1]
    return [(fused.members[step.node].name, step is failed, step.ended - step.started) for step in steps]
