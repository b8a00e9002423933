"""How processes greet each other, and what the node and its supervisor say of them.

Law: a connection begins with `Hello`.
"""

from typing import TypeAlias

from cloudburst_runtime.ids import PeerName, TaskId
from cloudburst_runtime.messages.base import Wire


class Papers(Wire):
    """Who a store on another host is, as its ``state_dir`` says.

    Attributes
    ----------
    identity
        Its own, given once.
    runtime
        The identity of the runtime that it is of; empty: it has been of none.
    start
        During which start of that runtime it joined last.
    """

    identity: str
    runtime: str = ""
    start: str = ""


class Hello(Wire, tag=1):
    """The first message on every connection. ``papers``: of a store on another host that has a disk."""

    name: PeerName
    role: str
    pid: int = 0
    gpus: int = 0
    host: str = ""
    papers: Papers | None = None


class Spawn(Wire, tag=100):
    """Node → supervisor: fork an executor or store of this name; a store takes over what ``estates`` left."""

    name: PeerName
    estates: list[PeerName] = []


class Reported(Wire, tag=143):
    """Store → node: what it has found damaged on disk, a line for people each."""

    lines: list[str]


class Kill(Wire, tag=101):
    """Node → supervisor: end this executor at once; with ``amid``, only if it still runs just these."""

    name: PeerName
    reason: str = ""
    amid: tuple[TaskId, ...] = ()


class Exited(Wire, tag=102):
    """Supervisor → node: this executor's process ended, and why. ``running``: the task, row or batch that
    may have killed it; empty if it was running nothing, None if that is not known."""

    name: PeerName
    reason: str
    running: tuple[TaskId, ...] | None = None


class Stop(Wire, tag=103):
    """Node → supervisor: end everything."""


OfProcesses: TypeAlias = Hello | Spawn | Reported | Kill | Exited | Stop
