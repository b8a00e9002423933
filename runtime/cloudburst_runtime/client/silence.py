"""Executors that take no messages: new calls go elsewhere, and who works for nobody is ended.

Law: decided from whether a peer has read what it was sent, which others know (`has_read`), on other hosts
only after a moment. Until then the doubt stays, and whoever was told to stop is avoided.

An executor that is busy still reads, and lets others have what waits there. But C code may hold the
interpreter for minutes, even after its call was cancelled: meanwhile the executor does nothing, and what
waits there has to be made again elsewhere (`relief`). So after a cancel, and when an answer is late, this
checks an executor before more calls go there. If it goes on with what was cancelled, and had no other call
of this client that it may run instead, the scheduler is asked to end it: else the next calls would wait, and
the processor worked for nothing. Those that wait there already are made again; so it stays if one of them
must not be.

What it finds counts as load. So the policies that do not look at that, ``random`` and ``round-robin``, go on
as ever, but for the calls that are made again for nothing, as by `relief`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any

from cloudburst_runtime.effects import Send, SetTimer
from cloudburst_runtime.ids import NODE, Millis, PeerName
from cloudburst_runtime.messages import Cancel, Probe, Reclaim, Unwanted

SILENT_LOAD = 1_000_000
"""How many tasks a silent executor seems to have."""

TIMER = "silence"
PATIENCE_MS = 2_000.0
"""How long an executor may go on with what was cancelled, before it is ended."""

MOMENT_MS = 50.0
"""How long one that runs Python may take to read what makes it doubted."""

READ_AT_ONCE = (Cancel, Probe, Reclaim)
"""Whoever is sent these is doubted, and so is who is roused."""


class Silence:
    """Which executors are doubted, and which of them were found to be silent.

    Parameters
    ----------
    load
        How many tasks each executor has. A silent one has more here.
    has_read
        Whether a peer has taken all that it was sent; None: that is not known yet.

    Examples
    --------
    >>> load, read = {"e1": 0, "e2": 3}, []
    >>> silence = Silence(load, read.__contains__)
    >>> silence.doubt(["e1"], now=0.0)
    >>> silence.look()
    >>> load["e1"] > load["e2"], silence.silent()
    (True, ['e1'])
    >>> read.append("e1")
    >>> silence.look()
    >>> load, silence.doubted
    ({'e1': 0, 'e2': 3}, {})
    """

    def __init__(self, load: dict[PeerName, int], has_read: Callable[[PeerName], bool | None]) -> None:
        self.doubted: dict[PeerName, int] = {}
        """By executor, what its silence adds to the load."""
        self._doubted_at: dict[PeerName, Millis] = {}
        """When each was sent the first of what it has yet to read."""
        self._unwanted: dict[PeerName, Millis] = {}
        """Those that may do what was cancelled, and until when they may go on with that."""
        self._turns: dict[PeerName, int] = {}
        """Of these, the turn of the first call that was cancelled; 0: they had no other."""
        self._load = load
        self._has_read = has_read

    def doubt(self, peers: Iterable[PeerName], now: Millis) -> None:
        """These are about to be sent something that they should read at once."""
        for peer in peers:
            if peer not in self._load:  # one that is lost has none
                continue
            if peer not in self.doubted or self._has_read(peer):
                self._unwanted.pop(peer, None)  # it has read the cancel: this may wait for another call
                self._doubted_at[peer] = now
            self.doubted.setdefault(peer, 0)

    def cancelled(self, peers: Iterable[PeerName], turn: int, now: Millis) -> list[Any]:
        """These were told that an attempt, sent in this turn, is not wanted any more."""
        self.doubt(peers, now)
        there = [peer for peer in peers if peer in self._load]
        new = [peer for peer in there if peer not in self._unwanted]
        self._unwanted.update(dict.fromkeys(new, now + PATIENCE_MS))
        for peer in there:
            first = 0 if self._load[peer] == self.doubted[peer] else turn
            self._turns[peer] = first if peer in new else min(first, self._turns[peer])
        return [SetTimer(TIMER, min(self._unwanted.values()))] if new else []

    def on_timer(self, is_needed: Callable[[PeerName, int], bool], now: Millis) -> list[Any]:
        """Some have had their time: those that have not even read the cancel are to end.

        They are looked at again, for what speaks against it may pass: that one is needed, or other clients.
        """
        self.look()
        due = [peer for peer, until in self._unwanted.items() if until <= now]
        self._unwanted.update(dict.fromkeys(due, now + PATIENCE_MS))
        ended = [peer for peer in due if self._is_silent(peer) and not is_needed(peer, self._turns[peer])]
        effects: list[Any] = [Send(NODE, Unwanted(ended))] if ended else []
        return [*effects, SetTimer(TIMER, min(self._unwanted.values()))] if self._unwanted else effects

    def silent(self) -> list[PeerName]:
        """Those that have not read what came, as of now."""
        self.look()
        return [peer for peer in self.doubted if self._is_silent(peer)]

    def hasty_load(self, peer: PeerName, now: Millis) -> int:
        """What its silence adds to the load, if it was sent something to read only a moment ago; else 0."""
        return self.doubted[peer] if peer in self.doubted and now - self._doubted_at[peer] < MOMENT_MS else 0

    def _is_silent(self, peer: PeerName) -> bool:
        return self._has_read(peer) is False

    def look(self) -> None:
        """Before calls are dealt out: who has read what came is doubted no more."""
        for peer, added in list(self.doubted.items()):
            read = self._has_read(peer)
            if read is None and peer not in self._unwanted:
                continue
            now = 0 if read else SILENT_LOAD
            self._load[peer] += now - added
            if now:
                self.doubted[peer] = now
            else:
                del self.doubted[peer]
                self._unwanted.pop(peer, None)

    def forget(self, peer: PeerName) -> None:
        """An executor is lost, and its load with it."""
        self.doubted.pop(peer, None)
        self._doubted_at.pop(peer, None)
        self._unwanted.pop(peer, None)
        self._load.pop(peer, None)
