"""What an executor knows of one task: its inputs, where it stands, and what became of it."""

from __future__ import annotations

from collections.abc import Iterable
from math import inf
from types import MappingProxyType
from typing import Any, Literal, TypeAlias

import msgspec

from cloudburst_runtime.effects import Record
from cloudburst_runtime.ids import Micros, Millis, PeerName, TaskId
from cloudburst_runtime.lattices import LWW, AnyLattice
from cloudburst_runtime.messages import (
    Along,
    Args,
    DagNode,
    Entry,
    Failure,
    FunctionSpec,
    Header,
    Mail,
    Message,
    Plan,
    Result,
    Seen,
    Session,
    Step,
    Trail,
    Trigger,
)
from cloudburst_runtime.scheduler.dag import Topology
from cloudburst_runtime.values import Value
from cloudburst_runtime.vectors import Vector, joined

State = Literal["waiting", "queued", "running", "storing"]

Resolved = dict[int | str, AnyLattice]
LET_GO: Resolved = {}
"""What a task has in place of values that are to be read again when it runs (`holdings`)."""

_NO_ITEMS: Any = ()
_NO_ENTRIES: Any = MappingProxyType({})
"""What most tasks have of much: nobody can change it, so it need not be made for each."""

Attempt: TypeAlias = tuple[PeerName, int, int]
"""The first three of a `TaskId`: a client, the number of its call, and which try of it."""


class Known(Record, frozen=True):
    """A plan and its topology, computed once.

    Attributes
    ----------
    single
        Whether it has one node, which is an ordinary one.
    links
        For each node, whether it is an ordinary one whose outcome is the call's, or is for one other task
        that gets no other.
    races
        The MULTIEXEC nodes.
    joins
        For each node, the only one that it feeds, if that needs others too and both are ordinary; else None.
        Nodes with the same are *siblings*.
    batching_depth
        The least depth of a node that batches; 0 if none does.
    """

    plan: Plan
    topology: Topology
    single: bool
    links: tuple[bool, ...]
    races: frozenset[int]
    joins: tuple[int | None, ...]
    batching_depth: int

    @classmethod
    def of(cls, plan: Plan) -> Known:
        """Look at a plan."""
        topology, nodes = Topology.of(plan), plan.nodes
        links = tuple(
            node.invalid is None
            and len(after) < 2
            and all(len(topology.preds[target]) == 1 and nodes[target].invalid is None for target in after)
            for node, after in zip(nodes, topology.succs, strict=True)
        )
        races = frozenset(index for index, node in enumerate(nodes) if node.invalid is not None)
        joins = tuple(
            after[0] if len(after) == 1 and not links[index] and races.isdisjoint((index, *after)) else None
            for index, after in enumerate(topology.succs)
        )
        batching = (depth for node, depth in zip(nodes, topology.depth, strict=True) if node.batching)
        return cls(
            plan, topology, len(nodes) == 1 and not races, links, races, joins, min(batching, default=0)
        )


class Task(msgspec.Struct, eq=False, gc=False):
    """One node of one attempt of a call, from the first message about it to its outcome. It is in no
    reference cycle; there may be many, so the garbage collector does not look at them. The `reception`
    gives its fields by position, up to ``inputs``: by name it would take longer.

    Attributes
    ----------
    triggers
        Inputs that arrived, by source node. A MULTIEXEC node takes them one at a time instead, from
        ``unused``.
    arrived
        When each of them did.
    hits, misses
        Keys read for it that the cache had, and that had to be fetched.
    resolved
        Values of the references among the arguments, by slot; None until the store has answered; or `LET_GO`.
    reading
        The store operation that brings the references; 0 if none is under way.
    hops
        How often the task was handed over.
    """

    id: TaskId
    header: Header
    """Of a plain task perhaps that of another call, which came with it: whose this is says the `id`."""
    state: State = "waiting"
    args: Args | None = None
    started: bool = False
    """Whether the client's `Call` has arrived (fixed arguments, or the word to start)."""
    known: Known | None = None
    node: DagNode | None = None
    batching: bool = False
    """Whether its DAG or its function says that waiting requests become one call."""
    plain: bool = False
    """Whether it is all of a call that `may_be_plain`: nothing comes of it but a result for the client,
    which may have to be under an output key first."""
    prompt_for: PeerName = ""
    """Who is sent what it gives, if it does, before all else that its end takes (`Gave`); empty: nobody."""
    function: FunctionSpec | None = None
    ready_at: Millis = 0.0
    clock: Micros = 0
    floor: Vector = {}
    told: Vector = {}
    """The changes that whoever called it knew of: its floor, as long as it wrote nothing."""
    triggers: dict[int, Trigger] = _NO_ENTRIES
    arrived: dict[int, Millis] = _NO_ENTRIES
    inputs: list[Trigger] = _NO_ITEMS
    unused: list[Trigger] = _NO_ITEMS
    resolved: Resolved | None = None
    resolved_before: Resolved | None = None
    """Those of the last try of a MULTIEXEC task: they stand in for keys that have been deleted since."""
    reading: int = 0
    trail: Trail | None = None
    """What led to its outcome, as far as that is known, without ``step``."""
    step: Step | None = None
    """What it did itself, once it has run."""
    met: dict[str, Vector] = {}
    """By key, the changes that it has read or written there."""
    last_failure: Failure | None = None
    mailbox: list[Mail] = []
    cancelled: bool = False
    interrupted: bool = False
    """Whether its user code has been told so."""
    may_be_over: bool = False
    """Whether its call may have ended long before its first input came, until its client says otherwise."""
    hops: int = 0
    progress: tuple[float, str] = (0.0, "")
    printed: tuple[str, str] = ("", "")
    session: Session | None = None
    """What its call knows of the store, at another level than ``lww``; the task's own, to be changed. None
    until its inputs are there."""
    own: dict[str, Entry] | None = None
    """What it has read by itself, where that is its own business until it ends (`agreement`)."""
    before_try: dict[str, LWW] | None = None
    """Of a MULTIEXEC task, the writes that waited in its session when its latest try began."""
    published: int | None = None
    """The attempt whose writes were published, if it was another one."""
    doing: int = -1
    """Of a whole DAG, the node whose function runs."""
    seen: list[Seen] = []
    """Of a call that is recorded: what user code has asked of its library."""
    built: Value | None = None
    """Of a call that is recorded: the instance that was built for it."""
    output: LWW | None = None
    """What it is to write under its call's output key, once that has a stamp."""
    given: Result | Trigger | None = None
    """What has been sent of it already, while it still counts as running (`Gave`)."""
    hits: int = 0
    misses: int = 0
    stamps: list[Millis] | None = None
    """For its step, if the runtime is traced (`shell.tracing`)."""
    builds: list[FunctionSpec] = _NO_ITEMS
    """Of a task that is of no call: the functions that it is to load (`building`)."""
    is_let_through: bool = False
    """Whether its references were fetched into the cache, or need not wait for that (`ahead`)."""

    def hear(self, floor: Vector) -> None:
        """Somebody whom it goes on from knew of these changes."""
        self.floor, self.told = joined(self.floor, floor), joined(self.told, floor)

    def take_mail(self) -> list[tuple[str, Value]]:
        """Sender and body of what has arrived; from now on it goes on from these senders.

        Not sooner, for then another thread would raise its floor while user code does.
        """
        arrived = list(self.mailbox)
        del self.mailbox[: len(arrived)]
        for mail in arrived:
            self.hear(mail.floor)
        return [(mail.sender, mail.body) for mail in arrived]

    def hurry(self, executor: PeerName) -> None:
        """Note whether it is plain, and who hears first of what it gives here. Its plan must be known."""
        assert self.known is not None
        self.plain = self.known.single and may_be_plain(self.header)
        if is_prompt(self.header):
            self.prompt_for = sole_recipient(self.known, self.header, self.id.node, executor)

    def batches_with(self, other: Task) -> bool:
        """Whether another one may be in the batch that begins with this one."""
        is_alike = other.function is self.function and other.header.record == self.header.record
        return is_alike and other.is_batchable

    @property
    def is_race(self) -> bool:
        """Whether it is known to be of a MULTIEXEC node."""
        return self.node is not None and self.node.invalid is not None

    @property
    def opens(self) -> bool:
        """Whether this one, which is ready, is a source that other steps follow."""
        return not (self.plain or self.triggers) and bool(self.targets)

    @property
    def is_sequel(self) -> bool:
        """Whether it goes before calls that came earlier. A batching function would have no batches then."""
        if self.header.urgent:
            return True
        if self.args is None or not self.args.inline:
            return False
        return self.args.inline[-1].sequel and not (self.id.attempt or self.batching)

    @property
    def is_batchable(self) -> bool:
        """Whether it may be one of a batch. What a call at another level than ``lww`` sees is its own."""
        return self.batching and self.session is None

    @property
    def targets(self) -> tuple[int, ...]:
        """The nodes that its outcome goes to; none for the sink. Its plan must be known."""
        assert self.known is not None
        return self.known.topology.succs[self.id.node]

    @property
    def feeds_only_races(self) -> bool:
        """Whether something is known to follow it, all of which may do without its value."""
        races = None if self.known is None else self.known.races
        return bool(races and self.targets and races.issuperset(self.targets))

    @property
    def recipients(self) -> list[PeerName]:
        """Who gets its outcome: the executors of its `targets`, or its client."""
        targets = self.targets
        return [self.header.place(target) for target in targets] if targets else [self.id.client]


def may_be_plain(header: Header) -> bool:
    """Whether the steps of a call have nothing to tell, and nothing to store but under an output key.

    Not those of one that is made again: perhaps it kills its executor, and is to be known then.
    """
    return (
        header.attempt == 0
        and (header.session is None or header.session.level != "atomic")
        and not (header.record or header.watched)
    )


def is_prompt(header: Header) -> bool:
    """Whether they have nothing to store or to tell at all, before they hand on what they give."""
    return header.output_key is None and may_be_plain(header)


def sole_recipient(known: Known, header: Header, node: int, executor: PeerName) -> PeerName:
    """Who gets what this node of a call that `is_prompt` gives, if that is one other process; else empty."""
    if not known.links[node]:
        return ""
    after = known.topology.succs[node]  # of a link: one at most
    peer = header.place(after[0]) if after else header.client
    return "" if peer == executor else peer


class Sessionless:
    """A task as it would be without its session. In all else it is that task, which may be cancelled."""

    def __init__(self, task: Task) -> None:
        vars(self).update(_task=task, session=None, own=None, met={})

    def __getattr__(self, name: str) -> Any:
        return getattr(self._task, name)

    def __setattr__(self, name: str, value: object) -> None:
        if name in vars(self):
            vars(self)[name] = value
        else:
            setattr(self._task, name, value)


class Outcome(Record, frozen=True):
    """What running one task gave: a value or a failure, and when it ran (milliseconds, host clock).

    ``decode_ms`` is how long its arguments took to decode, just before.
    """

    value: Value | None
    failure: Failure | None
    started: float
    ended: float
    stdout: str = ""
    stderr: str = ""
    invalid: bool = False
    """A MULTIEXEC node's result that its list of invalid results names."""
    decode_ms: float = 0.0
    figures: list[bytes] | None = None
    """The pictures that it has shown."""
    steps: list[Step] | None = None
    """Of a DAG that ran as one task, what its functions did."""
    given: dict[int, Value] | None = None
    """Of one that took long: what its nodes gave so far."""
    load_ms: float = 0.0
    """How long it took before that to load the function, if that was worth a word."""


class Finished(Record, frozen=True):
    """A task that ended here: what was sent, to be sent again; None if it was too large to keep."""

    outputs: list[tuple[PeerName, Message]] | None


class Away(msgspec.Struct, frozen=True):
    """Where a task went (empty: nowhere that can be asked), how many handovers that made, and with what."""

    place: PeerName
    hops: int
    along: Along | None = None


# ---------------------------------------------------------------- events of the executor core


class Gave(Record, frozen=True):
    """The sandbox has run a task that is `Task.prompt_for` somebody, who hears first; `Ran` will follow."""

    task: Task
    outcome: Outcome


class Ran(Record, frozen=True):
    """The sandbox has run these tasks: one, a batch, or some of a row."""

    tasks: list[Task]
    outcomes: list[Outcome]


class Constructed(Record, frozen=True):
    """The sandbox has loaded what the task that runs `Task.builds`, or has failed to."""

    outcome: Outcome


class TakenBack(Record, frozen=True):
    """Of the row that runs, these have run, with these outcomes, and those ``left`` will not begin."""

    tasks: list[Task]
    outcomes: list[Outcome]
    left: list[Task]


class Suspend(Record, frozen=True):
    """What runs waits for these, and would run one itself (`inlining`): `Nest` or `TooDeep` may follow."""

    wanted: Iterable[TaskId]


class Op(Record, frozen=True):
    """User code in ``task`` asks for an operation; the core answers with `Reply` of the same number.

    ``kind`` is one of ``read`` (keys), ``write`` (key, lattice), ``delete`` (key), ``send`` (to, value),
    ``progress`` (fraction, text).
    """

    task: Task
    number: int
    kind: str
    arguments: tuple[Any, ...]


class Measured(Record, frozen=True):
    """The answer to `Measure`: the share of a processor that was used since the last one or `BeginMeasure`,
    0 to 1 or more; whether the function that runs has made calls that have not ended; whether it has
    looked since the last one for what others may do, such as a key or a message; and whether it is still
    being loaded, as while the ``__init__`` of a class runs. ``places``: how many more such processes there is
    memory for; None: nobody knows. ``load_ms``: how long it took to load what runs, if it was loaded for
    this run and that was long. ``polls``: how often since the last one it has read a key or looked for mail,
    for each millisecond that it has computed; 0 if it has also written something. ``keys``: how many
    different ones of those it has read by a client. ``called``: as of `Load`. ``loaded_ago_ms``: since
    anything was last loaded or imported."""

    share: float
    calling: bool = False
    looking: bool = False
    loading: bool = False
    places: int | None = None
    load_ms: float = 0.0
    polls: float = 0.0
    keys: int = 0
    called: tuple[str, ...] = ()
    loaded_ago_ms: float = inf


class UsedClient(Record, frozen=True):
    """A client in this process has written, or was answered, while that task ran."""

    task: Task


class Computed(Record, frozen=True):
    """What runs was taken over, and is about to end: so much more has it computed than slept."""

    surplus_ms: Millis


class StillRunning(Record, frozen=True):
    """User code has been running for a while: what it has printed so far."""

    stdout: str
    stderr: str


# ---------------------------------------------------------------- effects of the executor core


class Execute(Record, frozen=True):
    """Run these tasks in the sandbox: one call, one batched call, or a *row* of short ones, one by one."""

    tasks: list[Task]
    is_chunk: bool = False


class Nest(Record, frozen=True):
    """Run this task, or this batch, on top of what runs."""

    tasks: list[Task]


class TooDeep(Record, frozen=True):
    """In place of `Nest`: so many runs are suspended already. The wait of what runs is to fail."""

    depth: int


class TakeBack(Record, frozen=True):
    """A row takes longer than was to be expected: give back what of it has not begun. `TakenBack` follows."""


class Interrupt(Record, frozen=True):
    """Stop the user code of this task, which runs now or is suspended."""

    task: Task


class Reply(Record, frozen=True):
    """The answer to an `Op`: a result, or a failure."""

    number: int
    result: Any


class Measure(Record, frozen=True):
    """Say how much of a processor this process uses: `Measured`."""


class BeginMeasure(Record, frozen=True):
    """The next `Measure` is about what is used from now on."""


class Leave(Record, frozen=True):
    """End this process: it was retired and has nothing left to do."""


LEFT_OUT = Failure("CallCancelled", "the call was cancelled")
"""The outcome of a task that nobody waits for."""


def wanted_of(batch: list[Task]) -> list[Task]:
    """The requests that a batching function is called with; all if none is wanted, for then it is
    interrupted before it begins, as a single task is."""
    return [task for task in batch if not task.cancelled] or batch
