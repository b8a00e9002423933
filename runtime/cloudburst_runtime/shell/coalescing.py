"""Answers that leave together: those to requests of one peer that have come together.

Law: only messages wait, in their order, and only for the next event of the same peer. To send one takes a
system call and may wake the peer, which is half as much work as the request was; so they wait, but not for
long, and the peer goes on with the first ones while the others are made.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from itertools import zip_longest
from typing import Any

from cloudburst_runtime.effects import Core, Send
from cloudburst_runtime.ids import Millis

WAIT_MS = 0.3
"""No further event is taken while something has waited so long."""

_MESSAGES = frozenset((Send,))


def coalesced(core: Core, events: list[Any], clock: Callable[[], Millis]) -> Iterator[list[Any]]:
    """Let a core take events, each of which names its peer; yield its effects, in order, in pieces.

    A piece is to be carried out before the next is asked for. Only its last event has led to anything but
    messages.

    Examples
    --------
    >>> from cloudburst_runtime.anna.replica import ReplicaCore
    >>> from cloudburst_runtime.config import Config
    >>> from cloudburst_runtime.effects import Received
    >>> from cloudburst_runtime.messages import Get
    >>> events = [Received(peer, Get(req, ["k"])) for req, peer in enumerate(["c1", "c1", "c2"])]
    >>> [[send.peer for send in piece] for piece in coalesced(ReplicaCore(Config()), events, lambda: 0.0)]
    [['c1', 'c1'], ['c2']]
    """
    piece: list[Any] = []
    since = now = clock()
    for event, following in zip_longest(events, events[1:]):
        effects = core.handle(event, now)
        piece += effects
        now = clock()
        goes_on = following is not None and following.peer == event.peer and now - since < WAIT_MS
        if not (goes_on and _MESSAGES.issuperset(map(type, effects))):
            yield piece
            piece = []
            since = now = clock()
