"""What only waits in an executor does not count towards its ``memory_limit``.

Law: the values of tasks that pile up, and messages that their receiver has yet to take, are *parked*: moved
to shared memory that no other process knows of. Nobody waits for that, and each is what it was.

An executor reads all that it is sent, and does not wait for a client: a notebook may be in C code for long.
What waits is no function's doing, and without this a long map would end the process.
"""

from __future__ import annotations

import mmap
import weakref
from collections.abc import Callable, Iterator
from typing import Any

from cloudburst_runtime.effects import Received
from cloudburst_runtime.ids import PeerName
from cloudburst_runtime.messages import (
    Args,
    Call,
    Calls,
    Convoy,
    Handover,
    Handovers,
    Hello,
    Result,
    Trigger,
    Triggers,
)
from cloudburst_runtime.shell.connection import Connection
from cloudburst_runtime.shell.transport import Hub
from cloudburst_runtime.values import Value

BLOCK_BYTES = 1 << 20
"""About so much is mapped at a time, and given back when nothing in it waits any more."""
PARKED_BYTES_MIN = 1_024
"""To know where less lies would take nearly as much."""
PILE_MIN = 4
"""Fewer are no pile, however large they are."""


class Lot:
    """Memory that does not count, filled from front to back.

    Examples
    --------
    >>> parked = Lot().park(b"waits" * 1_000)
    >>> bytes(parked[:5]), type(parked.obj)
    (b'waits', <class 'mmap.mmap'>)
    """

    def __init__(self) -> None:
        self._block: Callable[[], mmap.mmap | None] = lambda: None
        self._filled = 0

    def park(self, data: bytes | memoryview) -> Any:
        """A read-only view of a copy; the same bytes if they are few, do not count, or cannot be parked."""
        block, nbytes = self._block(), len(data)
        if nbytes < PARKED_BYTES_MIN or (type(data) is memoryview and type(data.obj) is mmap.mmap):
            return data
        if block is None or self._filled + nbytes > len(block):
            try:
                block = mmap.mmap(-1, BLOCK_BYTES + -BLOCK_BYTES % nbytes)  # the next are like it
            except OSError:
                return data
            self._block, self._filled = weakref.ref(block), 0
        begin, self._filled = self._filled, self._filled + nbytes
        block[begin : self._filled] = data
        return memoryview(block)[begin : self._filled].toreadonly()


class ParkingHub(Hub):
    """That of an executor with a limit.

    Parameters
    ----------
    piled_max
        So many bytes may wait unparked, of tasks and for each peer, if all are like the last.
    count_tasks
        How many the executor has.
    """

    def __init__(self, directory: str, hello: Hello, piled_max: int, count_tasks: Callable[[], int]) -> None:
        super().__init__(directory, hello)
        self._piled_max = piled_max
        self._count_tasks = count_tasks
        self._coming, self._going = Lot(), Lot()

    def collect(self, ready: list[tuple[int, int]]) -> list[Any]:
        """As of `Hub`."""
        events = super().collect(ready)
        count = self._count_tasks()
        for event in events if count >= PILE_MIN else ():
            for parts in _by_task(event.message) if type(event) is Received else ():
                self._park(parts, count, self._coming)
        return events

    def hand(self, peer: PeerName, message: Any) -> None:
        """As of `Hub`, which keeps the message, and so the pickles of its values."""
        super().hand(peer, message)
        if (connection := self.peers.get(peer)) is not None:
            for parts in _by_task(message):
                self._park(parts, len(connection.handed), self._going)

    def _flush_later(self, connection: Connection) -> None:
        out = connection.out
        for at in (-2, -1) if len(out) >= PILE_MIN else ():  # a long message is two pieces
            if self._is_pile(len(out), len(out[at])):
                out[at] = self._going.park(out[at])
        super()._flush_later(connection)

    def _park(self, parts: list[Any], count: int, lot: Lot) -> None:
        """The values of one task, if so many like it are too much."""
        parts = [part for part in parts if part.value is not None]
        nbytes = sum(len(piece) for part in parts for piece in _pieces(part.value))
        if nbytes >= PARKED_BYTES_MIN and self._is_pile(count, nbytes):
            for part in parts:
                data, *buffers = map(lot.park, _pieces(part.value))
                part.value = Value(data, buffers, part.value.shared)

    def _is_pile(self, count: int, nbytes: int) -> bool:
        return count >= PILE_MIN and count * nbytes > self._piled_max


def _pieces(value: Value) -> list[Any]:
    """What of it takes the memory of this process."""
    return [value.data, *value.buffers]


def _by_task(message: Any) -> Iterator[list[Any]]:
    """The parts of a message that have a ``value``."""
    kind = type(message)
    if kind is Trigger or kind is Result:
        yield [message]
    elif kind is Triggers:
        yield message.inputs
    elif kind is Call:
        yield _of_args(message.args)
    elif kind is Calls or kind is Convoy:
        yield from map(_of_args, message.args)
    elif kind is Handover or kind is Handovers:
        for task in message.tasks if kind is Handovers else [message]:
            yield _of_args(task.args) + task.inputs


def _of_args(args: Args | None) -> list[Any]:
    return [] if args is None else [args, *args.inline]
