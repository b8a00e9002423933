"""What a call carries from step to step: its arguments, its session, and what has happened to it.

Law: parts of messages; none is sent by itself.
"""

from typing import TypeAlias

import msgspec

from cloudburst_runtime.ids import CallId, Micros, PeerName, TaskId
from cloudburst_runtime.lattices import LWW, AnyLattice
from cloudburst_runtime.messages.base import Failure, Wire
from cloudburst_runtime.values import Value
from cloudburst_runtime.vectors import Vector

PLACES_MIN = 8
"""From so many nodes on, a header has `Header.places`."""


class Ref(Wire):
    """An argument that is the value of a key: a position in the arguments, or a keyword.

    ``copy``: whether the call gets an object of its own; else one that other calls may get, too.
    """

    slot: int | str
    key: str
    copy: bool = True


class Inline(Wire):
    """An argument that was encoded elsewhere, such as another call's result: a slot and its value.

    ``sequel``: the call has waited for this one last, and goes before others (`client.sequels`).
    ``node``: in a DAG that is one task, whose argument it is (`client.fusing.in_one`).
    ``refs``: there, of all arguments of one function, the references that are read when it is its turn.
    """

    slot: int | str
    value: Value
    sequel: bool = False
    node: int | None = None
    refs: tuple[Ref, ...] = ()  # a list for each of very many would keep the garbage collector busy


class Args(Wire):
    """Arguments of one node: one `Value` of ``(args, kwargs)``, with a hole (None) for each reference."""

    value: Value
    refs: list[Ref] = []
    inline: list[Inline] = []


class Seen(Wire):
    """One thing that user code asked of its library, and what it was told.

    Attributes
    ----------
    kind
        ``get``, ``put``, ``delete``, ``send``, ``recv``, ``now`` or ``getid``.
    keys
        Of the store; for ``send`` whom it is for.
    lattices
        What was read, None where there was nothing; of a put, what was merged in.
    versions
        Of what was read, where they are known: for each key a vector.
    mail
        What was received: the senders and the bodies; or the one body that was sent.
    at, text
        The time that ``now`` said; the id that ``getid`` said.
    failure
        Why it was refused.
    """

    kind: str
    keys: list[str] = []
    lattices: list[AnyLattice | None] = []
    versions: list[Vector] = []
    mail: list[tuple[str, Value]] = []
    at: float = 0.0
    text: str = ""
    failure: Failure | None = None


class Witness(Wire):
    """What determined the outcome of one task, and the outcome: for a call that is recorded.

    Attributes
    ----------
    function, version
        What ran.
    inputs
        The nodes whose results it got, in the order of its arguments.
    refs
        The values of the references among its arguments, in their order.
    seen
        What it asked of its library, in order.
    value, failure
        Its outcome; the sink's value is the result's, and left out here.
    place, size
        Its place in the batch that it ran in, and how large that was.
    built
        The instance of its class, as ``__init__`` left it, if it was built for this task.
    """

    function: str
    version: int
    inputs: list[int] = []
    refs: list[AnyLattice | None] = []
    seen: list[Seen] = []
    value: Value | None = None
    failure: Failure | None = None
    place: int = 0
    size: int = 1
    built: Value | None = None

    @property
    def held(self) -> list[Value | AnyLattice]:
        """All the values in it."""
        held = [self.value, self.built, *self.refs]
        for seen in self.seen:
            held += (*seen.lattices, *[body for _, body in seen.mail])
        return [each for each in held if each is not None]


class Arrival(Wire):
    """A predecessor's result as it reached a task: whose, its size in bytes, and when (host clock, ms)."""

    source: int
    nbytes: int
    at: float


class Intake(Wire):
    """What a task got, and what that took: of tasks that others feed, that read the store, are watched, or
    had to load their function.

    Attributes
    ----------
    decode_ms
        How long its arguments took to decode, just before user code began.
    arrivals
        Its inputs, in the order of the arguments.
    hits, misses
        How many keys it read, as references or in user code, that the executor's cache had, and that had
        to be fetched.
    load_ms
        How long it took before that to load the function, or to build the instance of a class; 0 if it was
        there, or quick.
    """

    decode_ms: float = 0.0
    arrivals: list[Arrival] = []
    hits: int = 0
    misses: int = 0
    load_ms: float = 0.0


class Laps(Wire):
    """What the functions of a DAG did that ran as one task (`laps`).

    Attributes
    ----------
    course
        The nodes in the order in which they ran, the versions of their functions, and what feeds them.
    numbers
        Of each in turn: when it began and ended, how long its arguments took to decode, and the size of what
        it gave, in bytes.
    reads
        If some use the store: after each in turn, the hits and misses of all until then, as in an `Intake`.
    """

    course: bytes
    numbers: list[float]
    reads: list[tuple[int, int]] | None = None


class Step(Wire):
    """What one task did: it rides along the triggers (`trails`) and arrives with the result.

    Times are on the host's monotonic clock, in milliseconds: the task's inputs were complete; user code
    began; it ended. ``version`` is the function's. There is an intake if there is something to say of it, a
    witness if the call is recorded, and there are ``stamps`` if the runtime is traced (`shell.tracing`).
    ``figures`` are pictures (PNG) that user code has shown. With ``laps`` it stands for all steps of a DAG,
    none of which has failed, printed or shown anything: `laps.unfolded` gives them.
    """

    node: int
    executor: PeerName
    ready: float
    started: float
    ended: float
    stdout: str = ""
    stderr: str = ""
    witness: Witness | None = None
    intake: Intake | None = None
    stamps: list[float] | None = None
    version: int = 0
    figures: list[bytes] | None = None
    laps: Laps | None = None


Trail: TypeAlias = dict[int, tuple[int, bytes]]
"""The steps that led to a task (`trails`), in stretches: by the last node of each, how many there are, and
their bytes. A negative key marks a `Leg`."""


class Fix(Wire):
    """Which version of a key a call reads throughout, and the executor that keeps it.

    At ``atomic``, ``order`` says when that was written. ``wrote`` are the call's own writes of the key before
    that read, by node, if the session knows of more: they were made beside it, and are older.
    """

    version: Vector
    holder: PeerName
    order: tuple[Micros, PeerName] | None = None
    wrote: dict[int, int] | None = None


class Due(Wire):
    """What a key is to be read at least at, after another write of this transaction was read."""

    order: tuple[Micros, PeerName]
    transaction: str


class Session(Wire):
    """What a call at another level than ``lww`` knows of the store; it travels from step to step.

    Attributes
    ----------
    level
        One of `levels.LEVELS`.
    home
        The executor at which steps that may run beside others agree on versions, if there are such: one that
        most of them run on.
    seen
        Of each key that is or may become a causal value: its generation, and the writes that the session
        has read or made (`anna.sessions.packed_seen`). A write replaces these.
    fixed, wrote
        At ``dsrr``, what is read of each key after the call's own writes; and by key those: by node, how
        many.
    writes, due
        At ``atomic``, what is to be published, and what the reads so far make due.
    waits
        The most that one of ``writes`` waits for, as its place in `WAITS`.
    start, beside
        At ``dsrr``, if steps may run beside others on several executors: the changes that the client knew of
        when the attempt began, and those executors.
    committed
        What an earlier attempt has written, if that was published: ``due`` may have later writes of its keys.
    noted
        The transactions of which something was read, by their stamps and writers: all their keys are ``due``.
    seen_before
        What the caller had seen, if that is not in ``seen``: packed (`anna.sessions.packed`).
    """

    level: str
    home: PeerName = ""
    seen: dict[str, bytes] = {}
    fixed: dict[str, Fix] = {}
    wrote: dict[str, dict[int, int]] = {}
    writes: dict[str, LWW] = {}
    due: dict[str, Due] = {}
    waits: int = 0
    start: Vector = {}
    beside: list[PeerName] = []
    committed: dict[str, Due] | None = None
    noted: dict[tuple[Micros, PeerName], None] = {}
    seen_before: bytes = b""


WAITS = (False, None, True)
"""What writes wait for, the least first: not for the disk; as the runtime says; for the disk."""


class Along(Wire):
    """The ``nodes`` of a DAG that have gone with a ``source``, which was handed over ``hops`` times."""

    source: int
    hops: int
    nodes: list[int]


class Header(Wire):
    """What travels with every step of a call.

    Attributes
    ----------
    client, number, attempt
        The call, and which try of it this is (0 is the first).
    plan
        The `Plan` it runs: immutable, by number.
    schedule
        Executor of each node of the plan; with ``places``, each executor once.
    fixed
        Later nodes with fixed arguments that are not ``riding``: they wait for a `Call` besides their
        triggers. A bit for each (`as_bits`), since a list would be decoded at every step. Sources are among
        them if the client sends pinned inputs to later nodes: then nothing goes `Along`.
    clock, floor
        The caller's session: the latest stamp it has seen, and the changes of the stores that its
        reads must include. A result carries them back, so a caller reads what its calls wrote.
    output_key
        Store the sink's result under this key before it is returned.
    record
        Whether each step reports what determined its outcome.
    watched
        The client wants to hear of each task that is done: `Produced`.
    session
        What the call knows of the store; None at ``lww``.
    places
        For a large plan, a byte for each node: its executor's place in the ``schedule``. The header travels
        with every step, and names would make it long.
    along
        How the ``schedule`` was changed on the way, if it was.
    riding
        Fixed arguments of later nodes that are so few and small that they travel here: these nodes are not
        among the ``fixed`` ones.
    one_chance
        The call has a time-out of its own, or no retries: no other function is to cost it its result.
    urgent
        Its tasks go before all others of its client that wait (`executor.queue`).
    lineage
        Of a call that a function has made in a seeded runtime: what stands for its ``number`` there
        (`executor.seeding`). Else 0.
    """

    client: PeerName
    number: int
    attempt: int
    plan: int
    schedule: list[PeerName]
    fixed: bytes = b""
    clock: Micros = 0
    floor: Vector = {}
    output_key: str | None = None
    record: bool = False
    watched: bool = False
    session: Session | None = None
    places: bytes | None = None
    along: Along | None = None
    riding: dict[int, Args] | None = None
    one_chance: bool = False
    urgent: bool = False
    lineage: int = 0

    @property
    def call(self) -> CallId:
        return CallId(self.client, self.number)

    def place(self, node: int) -> PeerName:
        """The executor of a node."""
        return self.schedule[node if self.places is None else self.places[node]]

    def is_fixed(self, node: int) -> bool:
        """Whether a node is among the ``fixed`` ones."""
        return node >> 3 < len(self.fixed) and bool(self.fixed[node >> 3] >> (node & 7) & 1)

    def fixed_nodes(self) -> list[int]:
        """All that are."""
        return list(filter(self.is_fixed, range(8 * len(self.fixed))))

    def brief(self) -> "Header":
        """The same with ``places``, if the plan is large."""
        if len(self.schedule) < PLACES_MIN:
            return self
        names = {name: number for number, name in enumerate(dict.fromkeys(self.schedule))}
        if len(names) > 256:
            return self
        places = bytes(map(names.__getitem__, self.schedule))
        return msgspec.structs.replace(self, schedule=list(names), places=places)

    def task(self, node: int) -> TaskId:
        return tuple.__new__(TaskId, (self.client, self.number, self.attempt, node))

    def numbered(self, number: int) -> "Header":
        """The same header for this call. (In place of `msgspec.structs.replace`: there are many.)"""
        if number == self.number:
            return self
        return Header(
            self.client,
            number,
            self.attempt,
            self.plan,
            self.schedule,
            self.fixed,
            self.clock,
            self.floor,
            self.output_key,
            self.record,
            self.watched,
            self.session,
            self.places,
            self.along,
            self.riding,
            self.one_chance,
            self.urgent,
            self.lineage,
        )


def as_bits(nodes: list[int]) -> bytes:
    """These nodes as `Header.fixed` has them.

    Examples
    --------
    >>> header = Header("c1", 1, 0, 1, ["e1"] * 20, as_bits([9, 2]))
    >>> header.fixed_nodes(), header.is_fixed(19), as_bits([])
    ([2, 9], False, b'')
    """
    bits = bytearray(max(nodes, default=-1) // 8 + 1)
    for node in nodes:
        bits[node >> 3] |= 1 << (node & 7)
    return bytes(bits)
