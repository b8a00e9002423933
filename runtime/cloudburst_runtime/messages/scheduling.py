"""Between a client and the scheduler.

Law: no call goes this way.
"""

from typing import TypeAlias

from cloudburst_runtime.ids import PeerName
from cloudburst_runtime.messages.base import Failure, Wire
from cloudburst_runtime.messages.specs import DagSpec, FunctionSpec, Lease


class Register(Wire, tag=10):
    """Register a function; an equal name makes a new version."""

    req: int
    function: FunctionSpec


class Registered(Wire, tag=11):
    req: int
    version: int


class DefineDag(Wire, tag=12):
    req: int
    dag: DagSpec
    replace: bool = True


class DeleteDag(Wire, tag=13):
    req: int
    name: str


class Done(Wire, tag=14):
    """A request was carried out, and there is nothing to say."""

    req: int


class Failed(Wire, tag=15):
    """A request was not carried out."""

    req: int
    failure: Failure


class Place(Wire, tag=16):
    """Ask for a lease on a function or DAG, with a continuation, for calls with these references.

    Of the kind ``"plan"`` the target is the number of a plan: calls end with what they began with.
    """

    req: int
    target: str
    kind: str = "function"
    continuation: str | None = None
    refs: list[str] = []


class Awaits(Wire, tag=178):
    """The function ``caller`` waits for calls of what a `Place` would name so (`client.awaiting`)."""

    caller: str
    kind: str
    target: str
    continuation: str | None = None


class Placed(Wire, tag=17):
    req: int
    lease: Lease


class Revoke(Wire, tag=18):
    """These plans' leases with a serial up to ``through`` are void; ask again before the next call.

    The client acknowledges; if there are executors ``leaving``, only once none of its unfinished calls
    needs one of them.
    """

    req: int
    plans: list[int]
    through: int = 0
    leaving: list[PeerName] = []


class Revoked(Wire, tag=19):
    req: int


class AskPlansDone(Wire, tag=171):
    """Node → client: these plans are outdated, and take room. Which does no call need?

    Leases on those with a serial up to ``through`` are void: their `Revoke` may not have come yet.
    """

    plans: list[int]
    through: int


class PlansDone(Wire, tag=172):
    """Client → node: no call needs these plans, and none will."""

    plans: list[int]


class Describe(Wire, tag=20):
    """Ask for a function or its kept versions (with the source, without the payload), for one version with
    its payload, for how often it ran, for a DAG, or for the names of all."""

    req: int
    what: str
    name: str = ""
    version: int = 0


class Runs(Wire):
    """How often a function ran, of that failed, and how often it took how long, by class of `runs.klass`."""

    name: str
    count: int = 0
    failed: int = 0
    classes: dict[int, int] = {}


class Description(Wire, tag=21):
    req: int
    names: list[str] = []
    function: FunctionSpec | None = None
    dag: DagSpec | None = None
    versions: list[FunctionSpec] = []
    runs: Runs | None = None


class Status(Wire, tag=22):
    req: int


class ExecutorStatus(Wire):
    name: PeerName
    pid: int
    host: str
    gpus: int
    queued: int
    running: str
    pinned: list[str]


class StatusReply(Wire, tag=23):
    """``afar``: the stores on other hosts, and which; ``starting``: how many executors are on their way."""

    req: int
    name: str
    executors: list[ExecutorStatus]
    functions: dict[str, int]
    dags: list[str]
    keys: int
    store_bytes: int
    clients: list[PeerName]
    policy: str = "locality"
    state_dir: str = ""
    damage: list[str] = []
    afar: dict[PeerName, str] = {}
    starting: int = 0


class Standstill(Wire, tag=25):
    """Scheduler → client: there may be no more executors than these, and all of them run functions that wait
    for calls, which wait for an executor."""

    executors: int
    running: list[str]
    waiting: list[str]


class Exhausted(Wire, tag=179):
    """Scheduler → client: tasks wait, there may be no more executors, and all run functions that wait for
    calls. These may run what they wait for themselves (`client.inlining`)."""


class Shutdown(Wire, tag=24):
    """Stop the runtime: all its processes end."""

    req: int


class Unwanted(Wire, tag=26):
    """These executors go on with what their client has cancelled, and have not even read that."""

    executors: list[PeerName]


OfScheduling: TypeAlias = (
    Register
    | Registered
    | DefineDag
    | DeleteDag
    | Done
    | Failed
    | Place
    | Awaits
    | Placed
    | Revoke
    | Revoked
    | AskPlansDone
    | PlansDone
    | Describe
    | Description
    | Status
    | StatusReply
    | Standstill
    | Exhausted
    | Shutdown
    | Unwanted
)
