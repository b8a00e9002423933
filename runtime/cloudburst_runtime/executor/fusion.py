"""A whole DAG as one task: its functions run one after the other, where the task is.

Law: each function runs as it would as a task of its own, with the same arguments, random numbers and steps;
only the messages between them are spared. Whether that is worth it the client decides, from what earlier
calls took. It may be wrong about this one: so once the functions have taken long, what there is goes back to
the client, which has the others run apart: side by side, and where there is room. But not if it has read at
``dsrr`` or ``atomic``, for only this task has those versions, nor if its functions have used the store in a
session. It goes back in any case before a function whose references are missing or slow: those at ``lww``.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from copy import copy

from msgspec import field
from msgspec.structs import replace

from cloudburst_runtime.executor.tasks import Known, Outcome, Task
from cloudburst_runtime.ids import PeerName
from cloudburst_runtime.laps import NUMBERS, course_of, times_of, unfolded
from cloudburst_runtime.lattices import AnyLattice
from cloudburst_runtime.levels import REPEATABLE
from cloudburst_runtime.messages import Args, Failure, FunctionSpec, Intake, Laps, Step, Trail, Trigger
from cloudburst_runtime.runs import Counter
from cloudburst_runtime.scheduler.dag import uses_store
from cloudburst_runtime.values import Numbers, Value, decode, encode, encode_numbers

_NO_TRAIL: Trail = {}
"""Of the many that have none: one, which nobody changes."""

Turn = tuple[int, tuple[str, int], tuple[int, ...]]
"""A node, the name and version of its function, and the nodes that feed it."""

Read = Callable[[Task, list[str]], list[AnyLattice | None] | None]
"""What a task finds under keys now; None: that cannot be told."""


class Fused(FunctionSpec):
    """A DAG as a function: that of the only node of a `dag.fused` plan. It never travels.

    Attributes
    ----------
    whole
        The plan that it stands for.
    members
        The functions of that plan's nodes.
    turns, names
        The nodes in the order in which they run, and what their functions are called.
    spent
        By node, those whose results nobody needs after it.
    executor
        Where this is.
    apart_ms
        After so long those that are left run apart.
    course
        As `Laps` have it.
    uses_store
        Whether some read or write keys, which they do as the whole task.
    is_timed
        Whether some have a time-out: each is held to its own (`limits`).
    writes
        Whether one of them was seen to print by descriptor, as C code does: then each is looked after.
    """

    whole: Known | None = None
    members: tuple[FunctionSpec, ...] = ()
    turns: tuple[Turn, ...] = ()
    names: tuple[str, ...] = ()
    spent: dict[int, list[int]] = field(default_factory=dict)
    executor: PeerName = ""
    apart_ms: float = 0.0
    course: bytes = b""
    uses_store: bool = False
    is_timed: bool = False
    writes: bool = False

    @classmethod
    def of(cls, whole: Known, members: list[FunctionSpec], executor: PeerName, apart_ms: float) -> Fused:
        """That of a plan, with the functions of its nodes."""
        plan, topology = whole.plan, whole.topology
        turns = tuple(
            (node, (members[node].name, members[node].version), topology.preds[node])
            for node in topology.order
        )
        spent: dict[int, list[int]] = {}
        for source, last in {source: node for node, _, sources in turns for source in sources}.items():
            spent.setdefault(last, []).append(source)
        return cls(
            plan.target,
            -plan.number,
            b"",
            whole=whole,
            members=tuple(members),
            turns=turns,
            names=tuple(name for _, (name, _), _ in turns),
            spent=spent,
            executor=executor,
            apart_ms=apart_ms,
            course=course_of((node, version, sources) for node, (_, version), sources in turns),
            uses_store=any(map(uses_store, members)),
            is_timed=any(each.timeout is not None for each in members),
        )

    def before(self, node: int) -> list[int]:
        """The nodes that have run when it is the turn of this one."""
        order = [each for each, _, _ in self.turns]
        return order[: order.index(node)]


class Walk:
    """Takes one task through its DAG, and keeps what its functions give.

    Parameters
    ----------
    task
        Its function is a `Fused` one; its arguments are those of the nodes, as `client.fusing` packs them.
    read
        For the references of those whose turn comes.

    Attributes
    ----------
    whole, known
        That task, and the plan of its DAG.
    fixed, numbers
        By node, the arguments that it is given: encoded, or as they are.
    holed
        Those of the former in which something is to be filled in.
    values, bare
        What each has given: encoded, or as it is if that is a number, which nobody can change. The
        former may be large, and go once they are spent.
    laps
        As `Laps.numbers`. Each turn is to add to them and to one of the above, directly or by `take`.
    failure
        Why the last one gave nothing.

    Examples
    --------
    >>> walk = Walk(task, read)                  # doctest: +SKIP
    >>> for _ in walk:                           # doctest: +SKIP
    ...     walk.take(run(walk.member()))
    >>> outcome = walk.outcome()                 # doctest: +SKIP
    """

    def __init__(self, task: Task, read: Read) -> None:
        assert isinstance(task.function, Fused)
        assert task.function.whole is not None
        assert task.args is not None
        self.whole = task
        self.known = task.function.whole
        self._fused = task.function
        self.fixed: dict[int | str, Value] = {}
        self.holed: dict[int, Args] = {}
        self._read, self._refers = read, False
        for inline in task.args.inline:
            if inline.node is not None:
                self._holed(inline.node).inline.append(inline)
                continue
            self.fixed[inline.slot] = inline.value
            if inline.refs:
                self._holed(int(inline.slot)).refs, self._refers = [*inline.refs], True
        if task.args.refs:
            self._holed(self._fused.turns[0][0]).refs = task.args.refs
        self.numbers: dict[int, Numbers] = decode(task.args.value)
        self.values: dict[int, Value] = {}
        self.bare: dict[int, float | None] = {}
        self.laps: list[float] = []
        self.failure: Failure | None = None
        self._shown: dict[int, Outcome] = {}
        self._reads: list[tuple[int, int]] | None = [] if self._fused.uses_store or self._refers else None

    def _holed(self, node: int) -> Args:
        return self.holed.setdefault(node, Args(self.fixed[node]))

    def __iter__(self) -> Iterator[Turn]:
        """Each function after those that feed it."""
        task, laps, values, left_ms = self.whole, self.laps, self.values, self._fused.apart_ms
        lap, reads = 0, self._reads
        for turn in self._resolved_turns() if self._refers else self._fused.turns:
            task.doing = turn[0]
            yield turn
            left_ms -= laps[lap + 1] - laps[lap]
            if reads is not None:
                reads.append((task.hits, task.misses))
            if self.failure is not None or (left_ms < 0.0 and not self._stays_whole()):
                return
            if values:
                for source in self._fused.spent.get(task.doing, ()):
                    values.pop(source, None)
            lap += NUMBERS

    def _resolved_turns(self) -> Iterator[Turn]:
        """The turns, each with its references read, as long as these exist. To read and decode them may take
        far longer than the functions do, so that counts as well."""
        task, laps = self.whole, self.laps
        for turn in self._fused.turns:
            args = self.holed.get(turn[0])
            if args is not None and args.refs and (laps or task.resolved is None):
                if laps and laps[1 - NUMBERS] - (laps[0] - laps[2]) > self._fused.apart_ms:
                    return
                found = self._read(task, [ref.key for ref in args.refs]) or [None] * len(args.refs)
                task.resolved = {
                    ref.slot: each for ref, each in zip(args.refs, found, strict=True) if each is not None
                }
                if len(task.resolved) < len(args.refs):
                    return
            yield turn

    def _stays_whole(self) -> bool:
        """Whether its session has something that the functions which are left could not be told."""
        session = self.whole.session
        if session is None or not (self.whole.met or session.writes):
            return False
        return self._fused.uses_store or session.level in REPEATABLE

    def value_of(self, node: int) -> Value:
        """What a node has given."""
        return encode(self.bare[node]) if node in self.bare else self.values[node]

    def take(self, outcome: Outcome) -> None:
        """What came of the function whose turn it is, with what it has printed and shown."""
        value = outcome.value
        self.laps += (outcome.started, outcome.ended, outcome.decode_ms, 0 if value is None else value.nbytes)
        if value is not None:
            self.values[self.whole.doing] = value
        self.note(outcome)

    def note(self, outcome: Outcome) -> None:
        """The same, but for its value and its lap."""
        self.failure = outcome.failure
        if outcome.stdout or outcome.stderr or outcome.figures:
            self._shown[self.whole.doing] = outcome

    def member(self) -> Task:
        """The function whose turn it is, as a task of its own."""
        header, node, known = self.whole.header, self.whole.doing, self.known
        args = self.holed.get(node) or Args(
            self.fixed.get(node) or encode_numbers(self.numbers.get(node, ()))
        )
        return Task(
            self.whole.id._replace(node=node),
            header,
            "running",
            args,
            True,
            known,
            known.plan.nodes[node],
            function=self._fused.members[node],
            resolved=self.whole.resolved if args.refs else None,
            inputs=[
                Trigger(header, source, node, self.value_of(source), _NO_TRAIL)
                for source in known.topology.preds[node]
            ],
        )

    def outcome(self, stdout: str = "", stderr: str = "") -> Outcome:
        """What came of the whole; what was printed besides counts for the last function."""
        if not self.laps:
            return Outcome(None, None, self.whole.ready_at, self.whole.ready_at, steps=[], given={})
        fused, started, ended = self._fused, self.laps[0], self.laps[1 - NUMBERS]
        laps = Laps(fused.course, self.laps, self._reads)
        steps = [Step(self.whole.doing, fused.executor, self.whole.ready_at, started, ended, laps=laps)]
        if self.whole.resolved:
            steps[0].intake = Intake(hits=self.whole.hits, misses=self.whole.misses)
        sink = self.known.topology.sink
        value = self.value_of(sink) if self.whole.doing == sink and self.failure is None else None
        if value is None or stdout or stderr or self._shown:
            steps = unfolded(steps)
            for step in steps:
                if (shown := self._shown.get(step.node)) is not None:
                    step.stdout, step.stderr, step.figures = shown.stdout, shown.stderr, shown.figures
            steps[-1].stdout += stdout
            steps[-1].stderr += stderr
        given = self._needed() if value is None and self.failure is None else None
        return Outcome(value, self.failure, started, ended, steps=steps, given=given)

    def cut_short(self, node: int, last: Outcome) -> Outcome:
        """What came of the whole if this failure is that of a node whose function has begun. It changes
        nothing, and is for any thread: that function may run on, and even the next ones."""
        turns, cut = len(self._fused.before(node)), copy(self)
        cut.whole = replace(self.whole, doing=node)
        cut.laps, cut._shown = self.laps[: turns * NUMBERS], self._shown.copy()
        if self._reads is not None:
            cut._reads = [*self._reads[:turns], (self.whole.hits, self.whole.misses)]
        cut.take(last)
        return cut.outcome()

    def _needed(self) -> dict[int, Value]:
        """What the nodes that are left need of those that have run."""
        succs = self.known.topology.succs
        ran = {node for node, _, _ in self._fused.turns[: len(self.laps) // NUMBERS]}
        return {node: self.value_of(node) for node in sorted(ran) if not ran.issuperset(succs[node])}


def count(fused: Fused, outcome: Outcome, counter: Counter) -> None:
    """Note the functions that have run; if one has failed, it is the last."""
    assert outcome.steps is not None
    times = times_of(outcome.steps)
    names = fused.names[: len(times)]
    counter.note_all(names, times)
    if outcome.failure is not None:
        counter.note_failure(names[-1])
