"""What only the scheduler is told and asks for: the life of executor processes."""

from __future__ import annotations

from typing import NamedTuple, TypeAlias

from cloudburst_runtime.effects import PeerLost, Persist, Received, Send, SetTimer, Timer, Unwritten
from cloudburst_runtime.ids import Millis, PeerName, TaskId


class Exited(NamedTuple):
    """The supervisor saw the process of executor ``name`` end, why, and what it was running, if known."""

    name: PeerName
    reason: str
    running: tuple[TaskId, ...] | None = None


class Spawn(NamedTuple):
    """Start an executor or store process under this name; it says `Hello` when it is ready.

    A store takes over first what the stores in ``estates``, which have died, have left on disk.
    """

    name: PeerName
    estates: tuple[PeerName, ...] = ()


class Kill(NamedTuple):
    """End that executor's process, if it still runs; with ``amid``, only if it is still at just these."""

    name: PeerName
    reason: str
    amid: tuple[TaskId, ...] = ()


class Peek(NamedTuple):
    """Find out what that executor runs, which ``client`` has found silent ``at`` a time of its own."""

    name: PeerName
    client: PeerName
    at: Millis


class Peeked(NamedTuple):
    """What it runs, if that is known; and whether it may not have sent all that it has run before."""

    name: PeerName
    client: PeerName
    at: Millis
    running: tuple[TaskId, ...] | None
    unsent: bool = False


class Stop(NamedTuple):
    """End the runtime, after what was sent before this has left. (As an empty tuple it is falsy.)"""


Event: TypeAlias = Received | PeerLost | Timer | Exited | Peeked | Unwritten
Effect: TypeAlias = Send | SetTimer | Persist | Spawn | Kill | Peek | Stop
