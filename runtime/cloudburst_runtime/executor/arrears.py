"""Reclaims that an executor has yet to read, though their clients may have taken the calls already.

Law: it is in arrears from when its slate names a `Reclaim` that it has not read until it has, the client is
gone, or it has waited `PATIENCE_MS` for that client.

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

LOOK_MS = 10.0
"""How often who waits asks whether there are any left."""

GAP_MS_MAX = 100.0
"""No more counts of the time between two looks: C code has come in between, and nothing was read."""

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
        self._waited_ms: dict[PeerName, float] = {}
        self._looked_at: Millis = 0.0

    def note(self, client: PeerName, serial: int) -> None:
        """A `Reclaim` was read and obeyed, or is waited for no longer."""
        if serial > self._read.get(client, 0):
            self._read[client] = serial

    def are_left(self, now: Millis) -> bool:
        """Whether one is still to be waited for; who is told so asks again, until none is."""
        gap_ms, self._looked_at = min(now - self._looked_at, GAP_MS_MAX), now
        before, self._waited_ms = self._waited_ms, {}
        for client, serial in self.announced().items():
            if serial > self._read.get(client, 0) and client in self._peers():
                waited_ms = before[client] + gap_ms if client in before else 0.0
                if waited_ms < PATIENCE_MS:
                    self._waited_ms[client] = waited_ms
                else:
                    self.note(client, serial)
        return bool(self._waited_ms)
