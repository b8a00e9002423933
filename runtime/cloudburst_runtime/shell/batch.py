"""Messages that wait, so that those for one peer leave in one piece: a system call, and a wake-up, for all.

Law: pure. Each peer gets its messages in order. And nothing but another update overtakes an update, whomever
it is for: who holds a key is told of a change before its writer is, who may go and tell others to look.
"""

from __future__ import annotations

from typing import Generic, TypeVar

Peer = TypeVar("Peer")


class Batch(Generic[Peer]):
    """What is sent at one time.

    Attributes
    ----------
    pieces
        To whom, and which messages; in the order in which they are to leave.

    Examples
    --------
    >>> batch = Batch()
    >>> for peer, data in [("c1", b"value"), ("e1", b"update"), ("c1", b"done"), ("e1", b"update")]:
    ...     batch.add(peer, data, is_update=data == b"update")
    >>> batch.pieces
    [('c1', [b'value']), ('e1', [b'update', b'update']), ('c1', [b'done'])]
    """

    __slots__ = ("_last", "_last_update", "pieces")

    def __init__(self) -> None:
        self.pieces: list[tuple[Peer, list[bytes]]] = []
        self._last: dict[Peer, int] = {}
        """Where each peer's last piece is among them …"""
        self._last_update = 0
        """… and the last one that has an update."""

    def add(self, peer: Peer, data: bytes, is_update: bool) -> None:
        """One more message."""
        place = self._last.get(peer)
        if place is None or (place < self._last_update and not is_update):
            place = self._last[peer] = len(self.pieces)
            self.pieces.append((peer, [data]))
        else:
            self.pieces[place][1].append(data)
        if is_update and place > self._last_update:
            self._last_update = place
