"""What only the scheduler is told and asks for: the life of executor processes."""

from __future__ import annotations

from typing import TypeAlias

from cloudburst_runtime.effects import PeerLost, Persist, Received, Record, Send, SetTimer, Timer, Unwritten
from cloudburst_runtime.ids import PeerName, TaskId
from cloudburst_runtime.messages import Overdue, Peek, Peeked

NO_ROOM = "it found no room on the disk"
"""Why a store has `Exited` that could not begin, and has left no file."""


class Exited(Record, frozen=True):
    """The supervisor saw the process of executor ``name`` end, why, and what it was running, if known."""

    name: PeerName
    reason: str
    running: tuple[TaskId, ...] | None = None


class Spawn(Record, frozen=True):
    """Start an executor or store process under this name; it says `Hello` when it is ready.

    A store takes over first what the stores in ``estates``, which have died, have left on disk.
    """

    name: PeerName
    estates: tuple[PeerName, ...] = ()


class Kill(Record, frozen=True):
    """End that executor's process, if it still runs; with ``amid``, only if it is still at just these."""

    name: PeerName
    reason: str
    amid: tuple[TaskId, ...] = ()


class Stop(Record, frozen=True):
    """End the runtime, after what was sent before this has left."""


Event: TypeAlias = Received | PeerLost | Timer | Exited | Peeked | Overdue | Unwritten
Effect: TypeAlias = Send | SetTimer | Persist | Spawn | Kill | Peek | Stop
