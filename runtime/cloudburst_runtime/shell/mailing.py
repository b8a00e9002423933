"""A function that sends a message waits for it to leave: if it is long, or if much else has not left yet.

Law: a receiver that does not read holds a sender up once, until it has read again; it may be in C code, or be
stopped. One that reads now and then sets the sender's pace only when that is `BEHIND_BYTES_MAX` ahead.

Else a quick sender would keep all that it has sent, and the rest of a long message would lie here for as long
as the sender's next step keeps the interpreter.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from weakref import WeakValueDictionary

from cloudburst_runtime.ids import Millis, PeerName
from cloudburst_runtime.shell.clock import now_ms
from cloudburst_runtime.shell.connection import LARGE_BYTES
from cloudburst_runtime.shell.transport import Hub

BEHIND_BYTES_MAX = 32 << 20
"""As if all that waits were like the last message: to add it up would take too long."""
HEAD_BYTES = 256
"""What a message that waits takes besides its value."""
STALLED_MS, BUSY_MS = 50.0, 2.0
"""For so long a receiver may read nothing: of a sender that is so far ahead, and of one long message."""


class Mailing:
    """That of one executor."""

    def __init__(self, hub: Hub) -> None:
        self._hub = hub
        self._waited_at: WeakValueDictionary[PeerName, memoryview] = WeakValueDictionary()

    def see_off(
        self, peer: PeerName, nbytes: int, wait: Callable[[Callable[[], bool], Millis], bool]
    ) -> None:
        """A message with a value of so many bytes was sent.

        ``wait`` serves the sockets until a condition or a deadline; True: it holds, or after a cancel.
        """
        most, patience_ms = BEHIND_BYTES_MAX // (nbytes + HEAD_BYTES), STALLED_MS
        if len(self._unsent(peer)) <= most:
            if nbytes < LARGE_BYTES:
                return
            most, patience_ms = 0, BUSY_MS
        while (head := self._next_for(peer)) is not None and head is not self._waited_at.get(peer):
            self._waited_at[peer] = head  # each piece that is sent leaves another in its place
            if wait(lambda: len(self._unsent(peer)) <= most, now_ms() + patience_ms):
                return

    def _unsent(self, peer: PeerName) -> Sequence[memoryview]:
        connection = self._hub.peers.get(peer)
        return () if connection is None else connection.out

    def _next_for(self, peer: PeerName) -> memoryview | None:
        try:
            return self._unsent(peer)[0]
        except IndexError:  # also if another thread has sent it just now
            return None
