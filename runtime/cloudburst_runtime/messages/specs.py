"""What is registered, and where it may run: functions, DAGs, plans and leases.

Law: parts of messages; none is sent by itself.
"""

from typing import Literal, TypeAlias

import msgspec

from cloudburst_runtime.ids import PeerName
from cloudburst_runtime.messages.base import Failure, Wire
from cloudburst_runtime.shared import Shared
from cloudburst_runtime.values import Value


class Context(Wire):
    """Where a function was registered: executors put themselves there before they run it."""

    cwd: str = ""
    sys_path: list[str] = []
    environ: dict[str, str] = {}
    roots: list[str] = []
    """The folders that count as beside the notebook."""


LibraryUse: TypeAlias = Literal["nothing", "store", "all"]


class FunctionSpec(Wire):
    """A registered function.

    Attributes
    ----------
    payload
        The cloudpickled callable, or for a class ``(class, args, kwargs)``; as `cloudburst_runtime.payload`.
    kind
        ``"function"`` or ``"class"``.
    library, library_init
        Whether a request, and whether a class's ``__init__``, gets the user library as first argument.
    retries, timeout
        How often a call is run again when its executor was lost; the seconds that it may run, or None.
    cells
        The texts of the notebook's cells that the code comes from, by file name, for tracebacks.
    made
        A digest of all that it is made of, equal for what does the same; empty if that is not known.
    asks
        Whether functions that it calls in place get the user library.
    python
        The only minor version of Python that can run it, as of `config.PYTHON`; empty: any.
    library_use
        If it or its ``__init__`` takes the library, what it may ask of that at most.
    libraries
        The packages that it names, but for Python's own and those that no executor is without.
    shared
        Where the payload lies instead; only in a `Pin` (`shell.payloads`).
    """

    name: str
    version: int
    payload: bytes
    source: str = ""
    kind: str = "function"
    library: bool = False
    retries: int = 1
    timeout: float | None = None
    batching: bool = False
    gpu: bool = False
    context: Context = msgspec.field(default_factory=Context)
    signature: str = ""
    library_init: bool = False
    cells: dict[str, str] = {}
    made: str = ""
    asks: bool = False
    python: str = ""
    library_use: LibraryUse = "all"
    libraries: list[str] = []
    shared: Shared | None = None

    @property
    def is_lost(self) -> bool:
        """Whether the payload lies where this process cannot reach it."""
        return self.shared is not None and self.shared.held is None

    @property
    def may_ask(self) -> LibraryUse:
        """What its calls may ask of the library, in whatever way they come by it."""
        if self.asks:
            return "all"
        return self.library_use if self.library or self.library_init else "nothing"

    def pickled(self) -> bytes | memoryview:
        """The payload, wherever it lies."""
        return self.payload if self.shared is None else self.shared.views()[0]


class DagNode(Wire):
    """One node of a DAG: the function of that name.

    ``invalid``: None for an ordinary node, which runs once, when all its predecessors are done. A list
    makes it a MULTIEXEC node: it runs once per trigger, and a result in the list (of encoded values) is
    dropped and the next trigger awaited.
    """

    function: str
    invalid: list[Value] | None = None
    gpu: bool = False
    batching: bool = False


class DagSpec(Wire):
    """A DAG as defined: nodes, edges by index in the order of definition, groups to be colocated."""

    name: str
    nodes: list[DagNode]
    edges: list[tuple[int, int]] = []
    colocated: list[str] = []


class Plan(Wire):
    """A DAG with its function versions fixed: what a call runs. Immutable, named by its number.

    ``fusible``: its functions may run as one task, for none waits for another (`scheduler.dag.fused`).
    ``colocatable``: they might, but that its branches use the store.
    ``stateful``: one of them is a class, whose instances see in which order calls come.
    """

    number: int
    target: str
    nodes: list[DagNode]
    versions: list[int]
    edges: list[tuple[int, int]]
    retries: int = 1
    fusible: bool = False
    colocatable: bool = False
    stateful: bool = False

    def overran(self, node: int, seconds: float) -> Failure:
        """What a node's function fails with that has run for longer than this."""
        name = self.nodes[node].function
        who = f"the call of {name!r}" if len(self.nodes) == 1 else f"{name!r}, a step of {self.target!r},"
        return Failure("CallTimeout", f"{who} took longer than its timeout of {seconds:g} s")

    def functions(self) -> list[tuple[str, int]]:
        """The name and the version of each node's function."""
        return list(zip((node.function for node in self.nodes), self.versions, strict=True))


class Copies(Wire):
    """The executors that are known to have loaded a version of a function, which takes ``load_ms``."""

    function: str
    version: int
    load_ms: float
    executors: list[PeerName]


class Lease(Wire):
    """A placement that a client may use until it is revoked: for each node the executors it may run on.

    Of those that have equally much to do, the first is taken.

    ``serial`` grows from lease to lease: a `Revoke` says up to which serial its plans' leases are void, so
    that a lease which arrives after its own revocation is known to be void.
    """

    plan: Plan
    placement: list[list[PeerName]]
    policy: str = "locality"
    serial: int = 0
    copies: list[Copies] = []
