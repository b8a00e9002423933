"""A call on its way: between its client and executors, and among these.

Law: the client that has made a call owns it; what the call carries is in `headers`.
"""

from typing import TypeAlias

from cloudburst_runtime.ids import Micros, PeerName
from cloudburst_runtime.messages.base import Failure, Wire
from cloudburst_runtime.messages.headers import Args, Due, Header, Intake, Session, Step, Trail
from cloudburst_runtime.messages.keys import Entry
from cloudburst_runtime.values import Value
from cloudburst_runtime.vectors import Vector


class Call(Wire, tag=60):
    """Client → executor: the fixed arguments of one node, and for a source the word to start."""

    header: Header
    node: int
    args: Args


class Calls(Wire, tag=77):
    """Client → executor: several `Call` whose headers differ in the number alone; this is the first one.

    With ``plans`` they differ in that as well, with ``keys`` in the output key; then each has one node.
    ``left``: about how many more calls of their map are to come here.
    """

    header: Header
    numbers: list[int]
    nodes: list[int]
    args: list[Args]
    plans: list[int] = []
    keys: list[str | None] = []
    left: int = 0


class Trigger(Wire, tag=61):
    """Executor → executor: ``source`` is done; its value feeds ``target``.

    ``failure`` instead of a value only goes to MULTIEXEC nodes, which can do without one input.
    ``asked``: 0 the first time; else it was sent before, and is sent again to answer that question (`Probe`).
    ``hops``: it follows a MULTIEXEC task, behind the `Handover` of this number; 0: it comes from its source.
    """

    header: Header
    source: int
    target: int
    value: Value | None
    trail: Trail
    failure: Failure | None = None
    asked: int = 0
    hops: int = 0


class Input(Wire):
    """What a node gave that feeds another."""

    source: int
    value: Value | None
    trail: Trail


class Triggers(Wire, tag=79):
    """Executor → executor: several `Trigger` of one task, with one header."""

    header: Header
    target: int
    inputs: list[Input]


class Result(Wire, tag=62):
    """Executor → client: the call's outcome, a value or a failure.

    ``published``: the attempt whose writes and value these are, if it is another one. ``given``: the DAG was
    run as one task, which took long; this is what its nodes gave so far, and the others are yet to run.
    ``trail``: the steps before ``steps``.
    """

    number: int
    attempt: int
    value: Value | None
    steps: list[Step]
    failure: Failure | None = None
    clock: Micros = 0
    floor: Vector = {}
    session: Session | None = None
    published: int | None = None
    given: dict[int, Value] | None = None
    trail: Trail | None = None


class Results(Wire, tag=78):
    """Executor → client: several `Result`, in the order in which they came to be."""

    results: list[Result]


class Returns(Wire, tag=95):
    """Executor → client: the same in columns (`columns`), of first attempts of functions that have
    returned a short pickle each, have printed and shown nothing, and have nothing to tell their sessions.
    The times and versions are those of a `Step`."""

    executor: PeerName
    versions: list[int]
    clock: Micros
    floor: Vector
    numbers: list[int]
    pickles: list[bytes]
    ready: list[float]
    started: list[float]
    ended: list[float]
    intakes: list[Intake | None]


class Cancel(Wire, tag=63):
    """Client → executors of a schedule: drop this attempt, interrupt it if it runs.

    ``nodes``: how many its plan has; 0 if that is not known. ``lull_ms``: further ones are to be expected
    for so long, and what waits behind it should not begin.
    """

    client: PeerName
    number: int
    attempt: int
    nodes: int = 0
    lull_ms: float = 0.0


class Reclaim(Wire, tag=173):
    """Client → executor: drop those of these attempts that have not begun, and begin them no more.

    ``serial``: grows from one to the next on which the client may take calls; of others it is 0.
    """

    attempts: list[Cancel]
    serial: int = 0


class Reclaimed(Wire, tag=174):
    """Executor → client: these of them were here, or have just been brought, and will not begin."""

    executor: PeerName
    attempts: list[Cancel]


class Moved(Wire, tag=64):
    """Executor → client: a waiting task went to another executor, by its handover number ``hops``.

    Both executors say so: C code may take the interpreter from the first between its two messages. The second
    says that the task has ``arrived``. The nodes ``along`` went with it.
    """

    number: int
    attempt: int
    node: int
    executor: PeerName
    hops: int = 1
    arrived: bool = False
    along: list[int] = []


class Crowded(Wire, tag=154):
    """Executor → client: calls of this plan wait here for those of other clients; prefer another one."""

    executor: PeerName
    plan: int


class Gone(Wire, tag=65):
    """Executor → client: this task was finished here, and its outcome is no longer kept."""

    number: int
    attempt: int
    node: int


class Running(Wire, tag=66):
    """Executor → client: a long task's state, and what it said of its progress or printed.

    ``waits``: it does not run, but waits for inputs or for something that does not exist yet. ``done``: the
    nodes that have run for it. A client tells its future of a `Leg` in this form, as if its task waited.
    """

    number: int
    attempt: int
    node: int
    executor: PeerName
    fraction: float = 0.0
    text: str = ""
    stdout: str = ""
    stderr: str = ""
    waits: bool = False
    done: list[int] = []


class Handover(Wire, tag=67):
    """Executor → executor: a ready task with its inputs, to be run there instead. Those that a MULTIEXEC node
    gets later follow it.

    ``hops`` counts the handovers of this task, so that one that comes back is told from a repetition.
    ``used`` are the inputs that a MULTIEXEC node has tried; the header has what those tries have seen, and
    ``failure`` is the latest of a try or an input.
    """

    header: Header
    node: int
    args: Args | None
    inputs: list[Trigger]
    trail: Trail
    hops: int = 1
    used: list[int] = []
    failure: Failure | None = None


class Handovers(Wire, tag=159):
    """Executor → executor: tasks that make a batch. One by one, the first would begin without the others."""

    tasks: list[Handover]


class Convoy(Wire, tag=183):
    """Executor → executor: several `Handover` of calls of one node each, whose headers differ in the number
    alone; this is that of any. ``left``: how many tasks go on waiting where these come from."""

    header: Header
    numbers: list[int]
    args: list[Args]
    hops: int
    left: int = 0


class ConvoyMoved(Wire, tag=184):
    """Executor → client: a `Moved` for each of these calls, which are first attempts."""

    numbers: list[int]
    executor: PeerName
    hops: int
    arrived: bool = False


class Probe(Wire, tag=69):
    """Client → executor: how is this task? Finished: its outcome is sent again, or `Gone` if it is no
    longer kept. Not heard of: `Unknown`. Alive: no answer. ``hops`` counts the handovers that the client
    knows of: a later one than the executor knows has not arrived. Who has made that very handover sends the
    question behind it.

    ``asked``: the number of the question. The client's first one is 2; 1 stands for a message that came twice
    though nobody had asked. A task answers each question once, however many paths lead to it.

    ``source``: the question comes from this node, which has fed the task and kept nothing of what it gave: if
    that has not arrived, it is `Gone`.
    """

    header: Header
    node: int
    hops: int = 0
    asked: int = 1
    source: int | None = None


class Unknown(Wire, tag=70):
    """Executor → client: this task never arrived here."""

    number: int
    attempt: int
    node: int


class Produced(Wire, tag=71):
    """Executor → client that watches its call: a task that feeds others is done, and what it gave."""

    number: int
    attempt: int
    node: int
    executor: PeerName
    step: Step
    value: Value | None
    failure: Failure | None = None


class Leg(Wire, tag=91):
    """Executor → client: the trail up to this node's step, which its triggers go on without (`trails`).

    No ``trail``: it was asked for again, and is no longer kept.
    """

    number: int
    attempt: int
    node: int
    trail: Trail | None


class AskLeg(Wire, tag=92):
    """Client → executor: the result has come, and this node's `Leg` has not. ``hops``: as in `Probe`."""

    client: PeerName
    number: int
    attempt: int
    node: int
    hops: int = 0


class Mail(Wire, tag=68):
    """A direct message between functions, to the task whose id is ``to``.

    ``floor``: the changes that its sender has made or seen; who has received it finds them.
    """

    to: str
    sender: str
    body: Value
    clock: Micros = 0
    floor: Vector = {}


class Recall(Wire, tag=72):
    """Executor → executor: send me what this call reads of a key, after its own writes ``wrote``.

    ``fix``: if it is not fixed yet, do so now, with all changes up to ``floor``; with ``wait``, once the key
    exists. ``session``: at ``atomic``, what the key is due for the asker. ``start`` is that of the call's
    `Session`, ``beside`` those of its executors at which the key is to be claimed. ``plain``: with the values
    in the answer, as in `Get`. ``has``: the version of a value that I have at hand, which need not be sent.
    """

    req: int
    sender: PeerName
    client: PeerName
    number: int
    attempt: int
    key: str
    wrote: dict[int, int] = {}
    fix: bool = False
    floor: Vector = {}
    wait: bool = False
    session: Session | None = None
    start: Vector = {}
    beside: list[PeerName] = []
    plain: bool = False
    has: Vector = {}


class Recalled(Wire, tag=73):
    """The entry that was asked for; None: it is no longer kept, or does not go with what was read.

    ``due``: what keys are to be read at least at by who wants to read it. ``lost``: what it would have to be
    ended with an executor. ``same``: it is not sent, for it is the one that the asker has.
    """

    req: int
    entry: Entry | None
    due: dict[str, Due] = {}
    lost: bool = False
    same: bool = False


class Claim(Wire, tag=152):
    """A call's home → executor: have you read this key for the attempt, as it was when that began?

    From now on, ask me. ``plain`` as in `Recall`.
    """

    req: int
    sender: PeerName
    client: PeerName
    number: int
    attempt: int
    key: str
    plain: bool = False


class Claimed(Wire, tag=153):
    """What was read there, and is kept; None: nothing.

    ``forgotten``: the attempt is over there, so it is no longer known whether something was read.
    """

    req: int
    entry: Entry | None
    forgotten: bool = False


class Release(Wire, tag=74):
    """The executor of calls' last steps → others: these attempts are over, keep nothing for them.

    An attempt is its client, its call's number, and which try it is.
    """

    attempts: list[tuple[PeerName, int, int]]


class Kept(Wire, tag=75):
    """Executor → client: I keep something for this attempt, or a race of it is to begin here. If it is not
    under way, cancel it.

    It is asked again until it is answered; a client that never answers is gone.
    """

    number: int
    attempt: int
    executor: PeerName


class AskCallsEnded(Wire, tag=160):
    """Executor → client: what is kept for these calls takes much room. Which of them have ended?

    ``moves``: it is where their tasks went, and not the records of atomic calls; the answer says the same.
    """

    executor: PeerName
    numbers: list[int]
    moves: bool = False


class CallsEnded(Wire, tag=161):
    """Client → executor: these calls have ended, and will have no other attempt."""

    client: PeerName
    numbers: list[int]
    moves: bool = False


class UnderWay(Wire, tag=141):
    """Client → executor: yes, this attempt is under way."""

    client: PeerName
    number: int
    attempt: int


class Astray(Wire, tag=76):
    """Executor → client: this attempt cannot see what its level promises; begin another one.

    ``free``: it has published nothing. ``lost``: what it would have to see ended with an executor. ``due``:
    what keys are to be read at least at by the next one, so that it does not come upon the same.
    """

    number: int
    attempt: int
    executor: PeerName
    why: str
    free: bool = False
    lost: bool = False
    due: dict[str, Due] = {}


OfCalls: TypeAlias = (
    Call
    | Calls
    | Trigger
    | Triggers
    | Result
    | Results
    | Returns
    | Cancel
    | Reclaim
    | Reclaimed
    | Moved
    | Crowded
    | Gone
    | Running
    | Handover
    | Handovers
    | Convoy
    | ConvoyMoved
    | Probe
    | Unknown
    | Produced
    | Leg
    | AskLeg
    | Mail
    | Recall
    | Recalled
    | Claim
    | Claimed
    | Release
    | Kept
    | AskCallsEnded
    | CallsEnded
    | UnderWay
    | Astray
)
