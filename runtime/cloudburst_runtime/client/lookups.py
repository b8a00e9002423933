"""Atomic calls that wait while their block looks up which of the keys that it is unsure of are stored.

Law: a call waits only while a lookup is under way, and no longer than it takes to look up once what was
unsure when the waiting began. It decides when a call is sent, never what that may read.

Each call is told of all these keys (`blocks`), and tells of them again when it is back. Thousands of calls
that are made at once would carry thousands of keys each. A lookup costs about as much as one such call, or
more, for it fetches values that nobody may want: so the first few calls do not wait for one.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, NamedTuple

from cloudburst_runtime.client.blocks import Block
from cloudburst_runtime.client.calls import OwnedCall
from cloudburst_runtime.client.requests import Requests
from cloudburst_runtime.client.session import ClientSession
from cloudburst_runtime.ids import Millis
from cloudburst_runtime.vectors import Vector

Effects = list[Any]


class _Waiting(NamedTuple):
    """The calls that wait for a block, by number, and a session that is in it."""

    session: ClientSession
    numbers: list[int]


class Lookups:
    """Those of one client. Calls are kept by their numbers alone, so one that ends leaves nothing large.

    Parameters
    ----------
    unsure_max
        As in `Config`.
    calls
        The client's unfinished calls, by number.
    requests
        Looks keys up.
    place
        Sends a call where its lease says.
    """

    def __init__(
        self,
        unsure_max: int,
        calls: dict[int, OwnedCall],
        requests: Requests,
        place: Callable[[OwnedCall, Millis], Effects],
    ) -> None:
        self.waiting: dict[Block, _Waiting] = {}
        self._unsure_max = unsure_max
        self._calls = calls
        self._requests = requests
        self._place = place

    def hold(self, call: OwnedCall, floor: Vector, now: Millis) -> Effects | None:
        """An atomic call is about to be sent: None if it may be, else what is to be done meanwhile."""
        session = call.session
        if session is None or call.attempt or self._requests.store.plain:
            return None
        for block in session.all_blocks():
            if block in self.waiting:
                self.waiting[block].numbers.append(call.number)
                return []
            if block.begins_review(self._unsure_max):
                self.waiting[block] = _Waiting(session, [call.number])
                return self._requests.settle(session, floor, now)
        return None

    def go_on(self, floor: Vector, now: Millis) -> Effects:
        """A lookup may have ended: make the next, or place the calls. Their floor has all that was found."""
        effects: Effects = []
        for block, waiting in [*self.waiting.items()]:
            if block.is_under_review(self._unsure_max):
                effects += self._requests.settle(waiting.session, floor, now)
                continue
            del self.waiting[block]
            for call in filter(None, map(self._calls.get, waiting.numbers)):  # one may end later ones
                effects += self._place(call, now)
        return effects
