"""What a client knows of a call that it owns, and the events and effects of the client core."""

from __future__ import annotations

from collections.abc import Mapping
from types import MappingProxyType
from typing import TYPE_CHECKING, Any, TypeAlias

import msgspec

from cloudburst_runtime.anna.sessions import SeenByKey
from cloudburst_runtime.client.legs import Legs
from cloudburst_runtime.client.parts import Pick
from cloudburst_runtime.client.pasts import NO_PAST, Past
from cloudburst_runtime.client.session import ClientSession
from cloudburst_runtime.client.warmth import Warmths
from cloudburst_runtime.effects import Record
from cloudburst_runtime.ids import Millis, PeerName
from cloudburst_runtime.levels import CAUSAL
from cloudburst_runtime.messages import (
    Args,
    Due,
    Failure,
    Header,
    Lease,
    Message,
    Plan,
    Produced,
    Result,
    Running,
    Standstill,
    Step,
    Trail,
)
from cloudburst_runtime.scheduler.dag import Topology
from cloudburst_runtime.values import Numbers, Value, encode_numbers

if TYPE_CHECKING:
    from cloudburst_runtime.client.colocating import Colocating
    from cloudburst_runtime.client.fusing import Fusing

_NOTHING: Any = MappingProxyType({})
"""What most calls have of much: nobody can change it, so it need not be made for each."""

LeaseKey: TypeAlias = tuple[str, str, str | None, tuple[str, ...]]
"""(kind, target, continuation, keys referred to): what a lease was asked for, as in `Place`."""


class Held(msgspec.Struct, eq=False):
    """A lease in use, with what is looked up in its plan on every call."""

    lease: Lease
    topology: Topology
    simple: bool
    """One node: the common call."""
    multiexec: bool
    """Some node takes the first valid of its inputs, so that others may still run when the call is done."""
    names: dict[str, int]
    """Nodes by function name; the first, if a continuation has it again."""
    executors: list[PeerName]
    """All that some node may run on."""
    differences: list[int] = []
    """By how much the loads of these were above the least when ``schedule`` was made, which is used again."""
    schedule: list[PeerName] = []
    beside: list[int] | None = None
    """The nodes that may run beside others; None: nobody has asked yet."""
    fusing: Fusing | None = None
    """Decides which calls are sent as one task, if some may be."""
    colocating: Colocating | None = None
    """Decides which calls have all their steps on one executor, if some may."""
    nearest: list[PeerName] | None = None
    """Of one node under the policy ``locality``: where it may run."""
    last: list[Step] = []
    """What was done for the call that ended last."""
    brief: int = 0
    """How many calls in a row were over in a moment; not counted any further than it matters."""
    short: int = 0
    """How many were so short that an executor may run more than one before it tells of them; as far."""
    was_late: bool = False
    """Whether one of those that were counted was far from short."""
    warmths: Warmths | None = None
    """If some of its functions take long to load: who has which."""
    granted: list[list[PeerName]] = []
    """The placement as the scheduler gave it: a client may have an order of its own."""
    alike: int = 0
    """How many leases in a row for calls with references were as this one, which calls without go by."""
    unasked: int = 0
    """How many more calls with references go by this one before it is asked again where these are."""

    @classmethod
    def of(cls, lease: Lease) -> Held:
        """Look up once what each call needs."""
        nodes = lease.plan.nodes
        names = {node.function: index for index, node in reversed(list(enumerate(nodes)))}
        multiexec = any(node.invalid is not None for node in nodes)
        executors = list(dict.fromkeys(name for places in lease.placement for name in places))
        simple = len(nodes) == 1
        nearest = lease.placement[0] if simple and lease.policy == "locality" else None
        return cls(lease, Topology.of(lease.plan), simple, multiexec, names, executors, nearest=nearest)

    def for_all(self) -> list[PeerName]:
        """The executors that may run every node, by the references of the first source that they hold."""
        placement = self.lease.placement
        return [
            name for name in placement[self.topology.sources[0]] if all(name in some for some in placement)
        ]

    def mind(self, warmths: Warmths | None) -> None:
        """Go by what is known of who has loaded its functions."""
        self.warmths = warmths
        if self.fusing is not None and self.fusing.fused is not self:
            self.fusing.fused.mind(warmths)

    def put_last(self, executor: PeerName) -> None:
        """Wherever this one is the first choice, let it be the last; those before it may lack a model."""
        fused = [] if self.fusing is None else self.fusing.fused.lease.placement
        together = [] if self.colocating is None else [self.colocating.places]
        for places in (*self.lease.placement, *fused, *together):
            if places[0] == executor or (self.warmths is not None and executor in places):
                places.sort(key=executor.__eq__)
        self.differences = []


class OwnedCall(msgspec.Struct, eq=False, gc=False):
    """A call from submission to outcome. It is in no reference cycle; there may be many, so the garbage
    collector does not look at them.

    Attributes
    ----------
    number
        The client's own count; with the client's name it is the call's identity.
    kind, target, continuation
        ``"function"`` or ``"dag"``, its name, and a DAG that the result is fed into.
    args
        Fixed arguments by node name; None stands for the only source.
    numbers
        The same as they were given, if all are numbers and for nodes by name: until `spell_out`, which a DAG
        that is sent as one task does without (`fusing`).
    depends
        Calls of this client whose results are arguments here: number → where each goes, or an item of it.
    arrived
        Until it is submitted, a list for each of these, which has the result if that has come meanwhile.
    retries
        None: as the plan says.
    timeout
        Seconds from its submission, by `set_timeout`. Those of its functions are for their executors.
    held, header
        The lease of the present attempt, and what travels with it; no header while none is under way.
    level, session
        Its consistency level, and the client's session that it belongs to, if any.
    record
        Whether its steps report what determined their outcomes.
    moved
        The nodes of the present attempt that were handed over, and how often.
    senders
        Of those that are not known to have arrived, who has sent them.
    due
        What keys are to be read at least at, because earlier attempts went astray where they were not.
    watched
        Whether to hear of each task that is done.
    pinned
        Results of an earlier call, by function name, which stand in for these functions and for all that
        only they need: the call begins at what follows.
    plain
        Whether it is like most calls (`is_plain`).
    common
        Whether it has all its arguments, and says nothing else but its level, time-out and output key: it may
        go with others. So the core may hear of it late; its maker gives it its ``past`` and its ``deadline``.
    asked
        The number of the latest question after it (`Probe`); 1 if there was none.
    args_by_node
        Its arguments as they were, while it is sent as one task (`fusing`).
    behind, seen
        The steps that led to the pinned results, if these are what an earlier attempt gave; and what that has
        seen of keys with siblings.
    legs
        What has come of the present attempt's trail ahead of the result, if anything.
    plan
        What it runs, whatever is registered later. None until that is known, and of a plain call that was
        sent at once: then its lease says it.
    retried, spared
        How often an attempt failed that counts as a retry, and how often one that had probably not begun.
    turn
        Grows from one call that is sent to the next, also if it is made again; 0: it has begun out of turn.
    came
        Grows from one task that was handed over to the next.
    sent_at
        When the present attempt was sent; of a plain call of one node it may be an earlier time, at ``lww``.
    relays
        MULTIEXEC nodes of the present attempt, and the executors that their tasks have left, in this order:
        late inputs still go to the first, and are sent after the task.
    passes
        How many calls may go before others, of this one and those that wait for it (`sequels`).
    windowed, was_set_back
        Whether it counts in a window, or waits for room there; and came there from an executor (`windows`).
    has_waited
        Whether it has waited for `lookups`.
    past
        What came before it in its session (`pasts`).
    urgent
        Whether it goes before the others of its client; no longer once it may have killed an executor.
    caller
        The function that has made it, if one has; its executor may run another by now.
    lineage
        As of its `Header`.
    """

    number: int
    kind: str
    target: str
    args: dict[str | None, Args]
    plain: bool = False
    common: bool = False
    continuation: str | None = None
    refs: tuple[str, ...] = ()
    depends: dict[int, list[tuple[Args, int | str | Pick]]] = _NOTHING
    output_key: str | None = None
    retries: int | None = None
    timeout: float | None = None
    submitted: Millis = 0.0
    held: Held | None = None
    header: Header | None = None
    attempt: int = 0
    probe_at: Millis = 0.0
    probe_after: Millis = 0.0
    deadline: Millis | None = None
    moved: Mapping[int, int] = _NOTHING
    level: str = "lww"
    restarts: int = 0
    session: ClientSession | None = None
    due: dict[str, Due] = _NOTHING
    record: bool = False
    watched: bool = False
    pinned: Mapping[str, Value] = _NOTHING
    asked: int = 1
    args_by_node: dict[str | None, Args] | None = None
    behind: Trail | None = None
    plan: Plan | None = None
    retried: int = 0
    spared: int = 0
    turn: int = 0
    came: int = 0
    sent_at: Millis = 0.0
    relays: tuple[tuple[int, PeerName], ...] = ()
    arrived: list[list[Result]] | None = None
    numbers: Mapping[str, Numbers] = _NOTHING
    legs: Legs | None = None
    passes: int = 0
    senders: Mapping[int, PeerName] = _NOTHING
    windowed: bool = False
    past: Past = NO_PAST
    seen: SeenByKey = _NOTHING
    urgent: bool = False
    caller: str = ""
    was_set_back: bool = False
    has_waited: bool = False
    lineage: int = 0

    def take_past(self) -> None:
        """It is made now: note what a causal session has seen."""
        if self.session is not None and self.level in CAUSAL:
            self.past = self.session.past()

    def set_timeout(self, seconds: float) -> None:
        """It may take so long, from when it was ``submitted``."""
        self.timeout, self.deadline = seconds, self.submitted + seconds * 1000

    def descend(self, lineage: int) -> None:
        """It has a ``lineage``, and so a header that no other call shares."""
        self.lineage, self.plain, self.common = lineage, False, False
        self.spell_out()

    def spell_out(self) -> None:
        """Have all fixed arguments in ``args``."""
        if self.numbers:
            self.args = {name: Args(encode_numbers(given)) for name, given in self.numbers.items()}
            self.numbers = _NOTHING

    @property
    def lease_key(self) -> LeaseKey:
        if self.plan is not None:
            return plan_key(self.plan)
        return (self.kind, self.target, self.continuation, self.refs)

    @property
    def has_one_chance(self) -> bool:
        """Whether it fails if its result is lost or held up; ``retries`` must have been filled in."""
        return not self.retries or self.timeout is not None

    @property
    def awaits_legs(self) -> bool:
        """Whether its result has come, and waits for legs."""
        return self.legs is not None and self.legs.result is not None

    @property
    def is_ready(self) -> bool:
        """Whether the present attempt waits for nothing but its turn."""
        held, header = self.held, self.header
        assert held is not None
        assert header is not None
        if held.multiexec or len(set(header.schedule)) > 1 or any(n.batching for n in held.lease.plan.nodes):
            return False
        return not (self.refs or self.stores_first)

    @property
    def stores_first(self) -> bool:
        """Whether something may have to be in the store before its result leaves."""
        return self.output_key is not None or self.level == "atomic"

    @property
    def involved(self) -> list[PeerName]:
        """Who may run or keep something for the present attempt: also its home, and where a race has been."""
        assert self.header is not None
        session = self.header.session
        home = [session.home] if session is not None and session.home else []
        return [*self.header.schedule, *home, *(executor for _, executor in self.relays)]

    def needs(self, executor: PeerName) -> bool:
        """Whether the attempt that is under way cannot do without this executor."""
        if self.header is None:
            return False
        if self.relays and any(executor == relay for _, relay in self.relays):
            return True
        return executor in self.header.schedule


def plan_key(plan: Plan) -> LeaseKey:
    """What asks for a lease on this very plan, whatever has become of the function or DAG."""
    return ("plan", str(plan.number), None, ())


def failed(call: OwnedCall, failure: Failure) -> Result:
    """The outcome of a call that has failed where its client is."""
    return Result(call.number, call.attempt, None, [], failure)


def pass_on_past(ended: OwnedCall, result: Result, waiting: list[OwnedCall]) -> None:
    """What a call was given, saw and wrote comes before those of its session that wait for it.

    Not before others, which would not know of it either had it ended before they were made: they carry it on.
    """
    for session, given in ended.past.carried.items():
        _pass_on(session, given, waiting)
    if ended.session is not None:
        past = ended.past if result.session is None else ended.past.after(result.session.seen)
        _pass_on(ended.session, past.given, waiting)


def _pass_on(session: ClientSession, given: SeenByKey, waiting: list[OwnedCall]) -> None:
    later: dict[tuple[Past, bool], Past] = {}
    for call in waiting if given else ():
        past, hears = call.past, call.session is not None and call.session.hears_of(session)
        if (past, hears) not in later:
            later[past, hears] = past.after(given) if hears else past.carrying(session, given)
        call.past = later[past, hears]


def is_plain(call: OwnedCall) -> bool:
    """Whether what travels with a call is its arguments for the only source, and perhaps its session and its
    output key.

    At ``atomic`` it is not: there is something to publish before its result leaves.

    Examples
    --------
    >>> is_plain(OwnedCall(1, "function", "f", {None: Args(Value(b""))}))
    True
    >>> is_plain(OwnedCall(1, "function", "f", {None: Args(Value(b""))}, urgent=True))
    False
    """
    return _is_bare(call) and len(call.args) == 1 and None in call.args


def is_common(call: OwnedCall) -> bool:
    """As `OwnedCall.common`. That of a DAG may give arguments to functions by name.

    Examples
    --------
    >>> is_common(OwnedCall(1, "dag", "pipe", {"f": Args(Value(b""))}, timeout=1.0))
    True
    """
    is_whole = call.retries is None and not call.depends
    return is_whole and (_is_bare(call) if call.kind == "dag" else is_plain(call))


def _is_bare(call: OwnedCall) -> bool:
    return (
        call.level != "atomic"
        and call.continuation is None
        and not (call.watched or call.pinned or call.urgent)
    )


# ---------------------------------------------------------------- events


class Submit(Record, frozen=True):
    """Run this call."""

    call: OwnedCall


class SubmitAll(Record, frozen=True):
    """Run these calls, in this order: common ones of one level, session and past; all with a time-out,
    or none. ``left``: how many more of their map are to come."""

    calls: list[OwnedCall]
    left: int = 0


class SendNow(Record, frozen=True):
    """Somebody waits, so whatever was let wait for company is to leave."""


class CancelCall(Record, frozen=True):
    """The caller no longer wants this call."""

    number: int


class CancelAll(Record, frozen=True):
    """The same of several: executors hear of all at once, and so do not begin one after another."""

    numbers: list[int]


class KeepResult(Record, frozen=True):
    """This call is to end with its value in the store (`keyed`)."""

    number: int


class Ask(Record, frozen=True):
    """Send a request to the node; `Answered` follows. ``message.req`` is a number from ``next_req``."""

    message: Any


class Store(Record, frozen=True):
    """A store operation (``read`` keys, ``write`` key lattice, ``delete`` key); `Answered` follows.

    ``session``: None if the client is in none.
    """

    op: int
    kind: str
    arguments: tuple[Any, ...]
    session: ClientSession | None = None


class Forget(Record, frozen=True):
    """Nobody waits for the answer of this request or operation any more."""

    req: int


# ---------------------------------------------------------------- effects


class Resolve(Record, frozen=True):
    """The call has its outcome: once for each call, by this or by `ResolveAll`."""

    number: int
    result: Result


class ResolveAll(Record, frozen=True):
    """The same of several calls, each of which its result names."""

    results: list[Result]


class Answered(Record, frozen=True):
    """The answer to `Ask` or `Store`: a message, a list of lattices, or a `Failure`."""

    req: int
    answer: Message | list[Any] | Failure | None


class Observed(Record, frozen=True):
    """News of a call that runs."""

    number: int
    running: Running | Produced


class Stuck(Record, frozen=True):
    """Calls wait for each other, and none can go on."""

    standstill: Standstill


class Dispatched(Record, frozen=True):
    """Calls are with these executors, and any of them may answer: be connected to them."""

    schedule: list[PeerName]
