"""A function that sends a message waits until that has left, for as long as its receiver reads.

Law: one that does not read holds a sender up once, for `STALLED_MS`; it may be in C code, or be stopped.

Else a quick sender would keep all that it has sent, and the rest of a long message would lie here for as long
as the sender's next step keeps the interpreter.
"""

from __future__ import annotations

from collections.abc import Callable
from weakref import WeakValueDictionary

from cloudburst_runtime.ids import Millis, PeerName
from cloudburst_runtime.shell.clock import now_ms
from cloudburst_runtime.shell.transport import Hub

STALLED_MS = 50.0


class Mailing:
    """That of one executor."""

    def __init__(self, hub: Hub) -> None:
        self._hub = hub
        self._waited_at: WeakValueDictionary[PeerName, memoryview] = WeakValueDictionary()

    def see_off(self, peer: PeerName, wait: Callable[[Callable[[], bool], Millis], bool]) -> None:
        """``wait`` serves the sockets until a condition or a deadline; True: it holds, or after a cancel."""
        while (head := self._next_for(peer)) is not None and head is not self._waited_at.get(peer):
            self._waited_at[peer] = head  # each piece that is sent leaves another in its place
            if wait(lambda: self._next_for(peer) is None, now_ms() + STALLED_MS):
                return

    def _next_for(self, peer: PeerName) -> memoryview | None:
        connection = self._hub.peers.get(peer)
        try:
            return None if connection is None or not connection.out else connection.out[0]
        except IndexError:  # another thread has sent it just now
            return None
