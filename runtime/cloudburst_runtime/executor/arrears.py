"""Reclaims that an executor has yet to read, though their clients may have taken the calls already.

Law: it is in arrears from when its slate names a `Reclaim` that it has not read until it has, the client is
gone, or `PATIENCE_MS` have passed.

A `Reclaim` may be behind more calls than a socket takes, which their client sends only as there is room. So
to find nothing to read says little. But before a client takes calls it has the slate read (`client.relief`),
and the supervisor notes there which `Reclaim` was its last.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping

from cloudburst_runtime.executor.bounded import BoundedDict
from cloudburst_runtime.ids import Millis, PeerName

PATIENCE_MS = 2_000.0
"""C code may keep a client from sending the rest, and others' calls wait meanwhile."""

CLIENTS_MAX = 32
"""So many clients' last `Reclaim` is known of."""


class Arrears:
    """Those of one executor, which is connected to these ``peers``.

    Attributes
    ----------
    announced
        Set by the shell: by client, the ``serial`` that the slate has.

    Examples
    --------
    >>> arrears = Arrears(lambda: ["c1"])
    >>> arrears.announced = lambda: {"c1": 2}
    >>> arrears.note("c1", 1)
    >>> arrears.are_left(now=0.0)
    True
    >>> arrears.note("c1", 2)
    >>> arrears.are_left(now=1.0)
    False
    """

    def __init__(self, peers: Callable[[], Iterable[PeerName]]) -> None:
        self.announced: Callable[[], Mapping[PeerName, int]] = dict
        self._peers = peers
        self._read: BoundedDict[PeerName, int] = BoundedDict(4 * CLIENTS_MAX)
        self._since: Millis | None = None

    def note(self, client: PeerName, serial: int) -> None:
        """A `Reclaim` was read and obeyed."""
        if serial > self._read.get(client, 0):
            self._read[client], self._since = serial, None

    def are_left(self, now: Millis) -> bool:
        """Whether one is still to be waited for."""
        unread = {
            client: serial
            for client, serial in self.announced().items()
            if serial > self._read.get(client, 0) and client in self._peers()
        }
        since = now if self._since is None else self._since
        if unread and now - since < PATIENCE_MS:
            self._since = since
            return True
        self._read.update(unread)
        self._since = None
        return False
