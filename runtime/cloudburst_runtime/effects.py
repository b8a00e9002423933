"""What a core may ask of the world, and how it is told of events.

Law: a core is a plain object with ``start`` and ``handle``; it has no clock, socket, thread, randomness,
environment or file. Time comes in as an argument, everything else as an event; what is to be done goes
out as a list of effects, which the shell (or the simulator) carries out in order.

::

    Received, PeerLost, Timer  ──►  core.handle(event, now)  ──►  Send, SetTimer, Persist, Execute, …

Events and effects that only one core knows stand beside that core (``client.core``, ``executor.core``,
``scheduler.core``); those that all of them share stand here.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Protocol, final

import msgspec

if TYPE_CHECKING:
    from .ids import Micros, Millis, PeerName
    from .messages import Failure, Message
    from .vectors import Vector


class Record(msgspec.Struct, frozen=True, gc=False):
    """The base of events and effects: made and compared in C, which a call's latency notices.

    They live for one event and are in no reference cycle, so the garbage collector need not look at them.
    """


@final
class Received(Record, frozen=True):
    """A message arrived from ``peer``."""

    peer: PeerName
    message: Message


class Told(Record, frozen=True):
    """User code has seen these changes and this stamp by another way. A function that calls others is served
    by two cores, its executor's and a client's, and is to find by each what it has seen by the other."""

    floor: Vector
    clock: Micros


class PeerLost(Record, frozen=True):
    """The connection to ``peer`` ended: it is gone, cannot be reached, or ``runs`` and wants none.

    ``cut``: so did that to its host, and nobody here knows whether it runs.
    """

    peer: PeerName
    reason: str = ""
    runs: bool = False
    cut: bool = False


class Unreached(Record, frozen=True):
    """A client cannot connect to ``peer`` for now, and what it has sent there is lost; the peer may be well.

    ``reason``: with what to do about it. ``connected``: those that it has connections to.
    """

    peer: PeerName
    reason: str
    connected: tuple[PeerName, ...] = ()


class Timer(Record, frozen=True):
    """The timer set under ``key`` is due."""

    key: str


class Send(Record, frozen=True):
    """Send ``message`` to ``peer``, connecting if need be. May be lost; never raises."""

    peer: PeerName
    message: Message


class Rouse(Record, frozen=True):
    """Send ``peer`` nothing, which it has to read."""

    peer: PeerName


class Hand(Record, frozen=True):
    """The same with values in shared memory, which stay there until the peer has read the message."""

    peer: PeerName
    message: Message


class Withdraw(Record, frozen=True):
    """``peer`` is entrusted with ``keys`` no more; None: with nothing (`anna.entrusted`).

    Say so, take what it has left until then, and then ``event`` again, unless it is None.
    """

    peer: PeerName
    event: Any
    keys: list[str] | None = None


class TakeLeft(Record, frozen=True):
    """Take what all have left until now who leave something (`anna.marks`), and then ``event`` again."""

    event: Any


class SetTimer(Record, frozen=True):
    """Wake the core at ``due`` with ``Timer(key)``; replaces an earlier timer of that key."""

    key: str
    due: Millis


class Persist(Record, frozen=True):
    """Write ``record`` (of `anna.durable.Kept`) under ``place``; None removes what is there.

    What the same event has sent is sent when that is done, and so is everything after it. ``sync=False``: it
    need not be waited for, and is done soon. ``undo`` is the core's own: what it needs to take this back.
    ``beyond``: no limit but the disk's own may refuse it, for another store has it already, or it deletes a
    value. ``spare``: what the same event has sent holds without it; such a removal is made sooner or later,
    whatever becomes of the event. ``growth`` (`anna.logs.Growth`): how a large value came about, so that it
    need not be written whole. ``again``: nothing new is written; what was persisted under the place before is
    waited for.
    """

    place: bytes
    record: Any
    sync: bool = True
    undo: Any = None
    beyond: bool = False
    spare: bool = False
    growth: Any = None
    again: bool = False


class Load(Record, frozen=True):
    """Read what is under ``places``, answer with `Loaded`, then bring ``event`` again."""

    places: list[bytes]
    event: Any


class Loaded(Record, frozen=True):
    """By place, what was read: None if nothing is there, a text for people if it is damaged."""

    found: dict[bytes, Any]


class Unwritten(Record, frozen=True):
    """What ``event`` was to persist could not be written, and what it was to send was not sent.

    Without an event: what was sent held without it.
    """

    event: Any
    persists: list[Persist]
    failure: Failure
    unsent: tuple[Send, ...] = ()
    """What the event was to send, and has not."""


class Core(Protocol):
    """Scheduler, Anna replica, cache, executor, client."""

    def start(self, now: Millis) -> list[Any]:
        """The effects that bring the core to life."""
        ...

    def handle(self, event: Any, now: Millis) -> list[Any]:
        """Take one event; return what is to be done, in order."""
        ...
