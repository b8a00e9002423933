"""Answers that leave together: those to requests of one peer that have come together.

Law: only answers wait, and only for the next event of their own peer; all is done in the order in which the
core has said it. To send an answer takes a system call and may wake the peer, which is half as much work as
the request was; so they wait, but not for long, and the peer goes on with the first while others are made.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from itertools import zip_longest
from typing import Any

from cloudburst_runtime.effects import Core, Send
from cloudburst_runtime.ids import Millis, PeerName

WAIT_MS = 0.3
"""No further event is taken while an answer has waited so long; one that has begun may take longer."""


def coalesced(core: Core, events: list[Any], clock: Callable[[], Millis]) -> Iterator[list[Any]]:
    """Let a core take events, each of which names its peer; yield its effects, in order, in pieces.

    A piece is to be carried out before the next is asked for. It has answers to one peer, or the effects of
    one event.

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
    answers: list[Any] = []
    since = now = clock()
    for event, following in zip_longest(events, events[1:]):
        effects = core.handle(event, now)
        now = clock()
        if not _only_answer(effects, event.peer):
            yield answers
            yield effects
        elif following is None or following.peer != event.peer or now - since >= WAIT_MS:
            yield answers + effects
        else:
            answers += effects
            continue
        answers = []
        since = now = clock()


def _only_answer(effects: list[Any], peer: PeerName) -> bool:
    return all(type(effect) is Send and effect.peer == peer for effect in effects)
