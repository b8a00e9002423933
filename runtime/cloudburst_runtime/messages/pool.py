"""About the executors: what they are to have, how busy they are, and who takes work from whom.

Law: the tasks themselves move by the messages of `calls`.
"""

from typing import TypeAlias

from cloudburst_runtime.ids import PeerName, TaskId
from cloudburst_runtime.messages.base import Wire
from cloudburst_runtime.messages.scheduling import Runs
from cloudburst_runtime.messages.specs import FunctionSpec, Plan
from cloudburst_runtime.vectors import Vector


class Pin(Wire, tag=80):
    """Keep these functions and plans at hand; also the answer to `Fetch`.

    ``missing``: what was fetched and is no longer kept, as ``name@version`` or ``#plan``.
    """

    functions: list[FunctionSpec] = []
    plans: list[Plan] = []
    missing: list[str] = []


class Unpin(Wire, tag=81):
    """Functions of these names and versions may be forgotten once no call uses them; no call needs these
    plans any more."""

    functions: list[tuple[str, int]]
    plans: list[int] = []


class Fetch(Wire, tag=82):
    """Executor → scheduler: send me these."""

    functions: list[tuple[str, int]] = []
    plans: list[int] = []


A_DAG = ""
"""Stands for the functions of a DAG while its call waits for a lease, and only its name is known."""


class Load(Wire, tag=83):
    """Executor → scheduler: so many tasks wait behind the one that runs; ``functions`` are theirs.

    ``worth`` is how many more executors they would keep busy; ``computing`` says that this executor uses
    the processor rather than waits for something, so that more of its kind only help up to the cores.
    ``calling``: the function that runs has made calls that have not ended. ``asking``: though it computes, it
    may do no more than ask again and again whether another function has done something. ``load_ms``: how long
    another executor has to load what waits, or else what runs, if that is long. ``places``: for how many more
    there is memory, if all that waits is what runs here and that waits for no other function, or comes in
    rounds. ``runs``: how many runs they take, a batch being one; 0: one each. ``along``: the functions that
    would go `Along` with them. ``served``: those of ``functions`` that have their turns here, though they do
    not run just now. ``called``: the functions whose calls the one that runs waits for, or `A_DAG`.
    ``counts``: how many of the next tasks are of each of ``functions``; empty: each may have all that are
    ``queued``. ``computed``, of one that is free again: the function of the last call that it took over, if
    that computed more than slept. ``needs``: what may take another executor long to load, by those of
    ``functions`` that have any (`executor.needs`). ``cleared``: such functions that were seen to sleep, or to
    load quickly after all. ``ran``, looked at if it is ``calling``: how many runs have ended there.
    ``paced``: how many of these tasks another would soon be done with; 0: not known.
    ``loading``: it computes to import or build something. ``slept``: as ``computed``, if it did not.
    ``in_rounds``: the tasks have not waited for long, but others have before (`executor.rounds`).
    """

    queued: int
    running: str = ""
    functions: list[str] = []
    worth: int = 0
    computing: bool = False
    calling: bool = False
    asking: bool = False
    load_ms: float = 0.0
    places: int | None = None
    runs: int = 0
    along: list[str] = []
    served: list[str] = []
    called: list[str] = []
    counts: list[int] = []
    computed: str = ""
    needs: dict[str, list[str]] = {}
    cleared: list[str] = []
    ran: int = 0
    paced: int = 0
    loading: bool = False
    slept: str = ""
    in_rounds: bool = False


class Cleared(Wire, tag=181):
    """Executor → scheduler: as `Load.cleared`, of one in which nothing waits."""

    functions: list[str]


class WantCopies(Wire, tag=175):
    """Executor → scheduler: calls keep waiting here for these functions, which take ``load_ms`` to load.

    So many (``count``) more executors that had them would help. ``along``: all that these are to be sent
    calls of: also the quick functions of their DAG. ``floor``, ``record``: as in the `Header` of one of the
    calls that wait. ``computing``, ``places``: as of `Load`.
    """

    functions: list[tuple[str, int]]
    load_ms: float
    count: int = 1
    along: list[str] = []
    floor: Vector = {}
    record: bool = False
    computing: bool = False
    places: int | None = None


class Build(Wire, tag=176):
    """Scheduler → executor: load these if there is nothing to do; leave if that takes ``patience_ms``."""

    wanted: WantCopies
    patience_ms: float


class Built(Wire, tag=177):
    """The answer: it has these now; no function, if it has refused or ``failed``."""

    functions: list[tuple[str, int]] = []
    failed: bool = False


class Unread(Wire, tag=90):
    """This executor reads nothing, and its client knows nobody else who has time for what waits there.

    ``load`` is what it would say itself.
    """

    executor: PeerName
    load: Load


class Peek(Wire, tag=104):
    """Client → node → supervisor: what does the slate of this executor say, which reads nothing?

    ``at``: the client's time, which comes back. ``first``: the lowest number of its calls under way.
    ``serial``: of the last `Reclaim` that it has sent there, which is noted on the slate.
    """

    executor: PeerName
    client: PeerName
    at: float
    first: int
    serial: int = 0


class Begun(Wire):
    """Number and attempt of one client's calls of which an executor has begun something.

    That is all of the last ``span_ms``. ``unsent``: the outcomes of still earlier ones may lie there.
    ``beside``: those that are in a chunk with another call, which has run for ``amid_ms``.
    """

    attempts: list[tuple[int, int]]
    span_ms: float
    unsent: bool = False
    beside: tuple[tuple[int, int], ...] = ()
    amid_ms: float = 0.0


class Peeked(Wire, tag=105):
    """The answer, by the same way back; ``running`` as of `Exited`. None: the slate cannot be read."""

    executor: PeerName
    client: PeerName
    at: float
    running: tuple[TaskId, ...] | None
    begun: Begun | None


class Idle(Wire, tag=84):
    """Executor → scheduler: nothing to do for as long as the configuration says."""


class Doing(Wire, tag=88):
    """Executor → scheduler: it is in a long call of this function, or (empty) in none any more; for show."""

    running: str = ""


class Ran(Wire, tag=89):
    """Executor → scheduler: which functions have run since the last time; for show."""

    runs: list[Runs] = []


class Shed(Wire, tag=85):
    """Scheduler → executor: hand waiting tasks over to these executors, one or a batch each, in turn;
    ``but`` none of these functions, and of those that have needs only the ``granted`` ones: others may
    have come since the report."""

    to: list[PeerName]
    but: list[str] = []
    granted: list[str] = []


class Summon(Wire, tag=180):
    """Client of a function → executor: if these wait behind a caller, hand them over ``to`` its own."""

    to: PeerName
    tasks: list[TaskId]


STOLEN_MAX = 64
"""A thief gets its tasks from among the first so many that wait behind a slow one."""


class Backlog(Wire, tag=155):
    """Executor → scheduler: so many tasks wait behind slow ones, and others may have those of these
    functions and clients. It will say when it is `Free`. ``slow``: the versions of those that take long to
    load. ``short``: they wait behind short ones instead, but take long together (`executor.stretches`)."""

    queued: int
    functions: list[str]
    clients: list[PeerName]
    slow: dict[str, int] = {}
    short: bool = False


class WhenFree(Wire, tag=156):
    """Scheduler → executor: there is a backlog elsewhere; say `Free` once, now or later."""


class Free(Wire, tag=157):
    """Executor → scheduler: nothing runs here, and nothing is ready. These ``clients`` are connected.

    ``loaded``: the versions of the last functions that took long to load here, and of others that have run.
    """

    clients: list[PeerName]
    loaded: dict[str, int] = {}


class Steal(Wire, tag=158):
    """Scheduler → executor: hand over some tasks of these functions and clients, and tell the `Backlog`.

    Other clients could not hear from the thief where their calls are (`Moved`). ``loaded``: as of `Free`.
    """

    thief: PeerName
    functions: list[str]
    clients: list[PeerName]
    loaded: dict[str, int] = {}


class Retire(Wire, tag=86):
    """Scheduler → executor: leave, once nothing is left to do."""


class Overdue(Wire, tag=182):
    """Supervisor → node → their clients: these tasks run on, though they had only so many seconds.

    A DAG that runs as one task is named by the node whose function is late.
    """

    tasks: list[TaskId]
    seconds: float


class ExecutorLost(Wire, tag=87):
    """Scheduler → all: this executor is gone. ``retired``: it left with nothing to do. ``heir``: the executor
    that looks after what it may have left in the store. ``running``: as of `Exited`."""

    name: PeerName
    reason: str = ""
    retired: bool = False
    heir: PeerName = ""
    running: tuple[TaskId, ...] | None = None


class Inherit(Wire, tag=93):
    """Scheduler → executor: for the ``number``-th time a store with a disk of its own is back, or given up.
    There may be records of atomic calls that nobody sees to; ``at_once``: of a runtime that has ended, or
    held up by the store that is given up."""

    number: int
    at_once: bool


class Inherited(Wire, tag=94):
    """Executor → scheduler: it sees to them."""

    number: int


OfPool: TypeAlias = (
    Pin
    | Unpin
    | Fetch
    | Load
    | Cleared
    | WantCopies
    | Build
    | Built
    | Unread
    | Peek
    | Peeked
    | Overdue
    | Idle
    | Doing
    | Ran
    | Shed
    | Summon
    | Backlog
    | WhenFree
    | Free
    | Steal
    | Retire
    | ExecutorLost
    | Inherit
    | Inherited
)
