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
from cloudburst_runtime.messages import Call, Calls, Convoy, Handover, Handovers, Hello, Trigger, Triggers
from cloudburst_runtime.shell.connection import Connection
from cloudburst_runtime.shell.transport import Hub
from cloudburst_runtime.values import Value, in_buffers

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
    >>> bytes(Lot().park(memoryview(b"waits")))
    b'waits'
    """

    def __init__(self) -> None:
        self._block: Callable[[], mmap.mmap | None] = lambda: None
        self._filled = 0

    def park(self, data: memoryview) -> memoryview:
        """A read-only copy of some bytes; the same ones, if the system has no such memory."""
        block, nbytes = self._block(), len(data)
        if block is None or self._filled + nbytes > len(block):
            try:
                block = mmap.mmap(-1, BLOCK_BYTES + -BLOCK_BYTES % max(1, nbytes))  # the next are like it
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
        if (count := self._count_tasks()) >= PILE_MIN:
            for event in events:
                for part in _parts(event.message) if type(event) is Received else ():
                    value = part.value
                    if value is not None and value.shared is None and self._piles(count, value.nbytes):
                        value = in_buffers(value)
                        part.value = Value(value.data, list(map(self._coming.park, value.buffers)))
        return events

    def _flush_later(self, connection: Connection) -> None:
        out = connection.out
        if self._piles(len(out), len(out[-1])):
            out[-1] = self._going.park(out[-1])
        super()._flush_later(connection)

    def _piles(self, count: int, nbytes: int) -> bool:
        return count >= PILE_MIN and nbytes >= PARKED_BYTES_MIN and count * nbytes > self._piled_max


def _parts(message: Any) -> Iterator[Any]:
    """Those with a ``value`` that a task is to get."""
    kind = type(message)
    if kind is Trigger:
        yield message
    elif kind is Handovers:
        for each in message.tasks:
            yield from _parts(each)
    elif kind is Triggers or kind is Handover:
        yield from message.inputs
    if kind in (Call, Handover, Calls, Convoy) and message.args:
        for args in message.args if type(message.args) is list else [message.args]:
            yield args
            yield from args.inline
