"""Atomic calls that wait while their blocks look up which of the keys that they are unsure of are stored.

Law: a call waits here once at most; it decides when that is sent, never what it may read.

Each call is told of all these keys (`blocks`), and tells of them again when it is back. Thousands of calls
that are made at once would carry thousands of keys each. But a lookup fetches values, which may be large and
on a disk. So calls wait until each key has had its turn, or for as long as it would take to tell them all of
these, if that is sooner (A. Karlin, M. Manasse, L. Rudolph and D. Sleator, "Competitive snoopy caching",
Algorithmica 1988). Keys that become due meanwhile count, for the calls would be told of these too.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

from cloudburst_runtime.client.blocks import Block
from cloudburst_runtime.client.calls import OwnedCall
from cloudburst_runtime.client.requests import Requests
from cloudburst_runtime.client.session import ClientSession
from cloudburst_runtime.effects import SetTimer
from cloudburst_runtime.ids import Millis
from cloudburst_runtime.vectors import Vector

Effects = list[Any]

TIMER = "lookups"

TELLING_MS = 0.001
"""About the least that it takes to tell one call of one key, and to hear of that again."""
SILENT_MS = 500.0
"""Without an answer for so long, the keys are given up: each call that joins puts the other limit off."""
TOLD_TIMES = 128
"""Calls are told of so many times ``unsure_max`` keys in all before one waits."""


@dataclass(slots=True)
class _Wait:
    """Calls by their numbers, a session that is in their blocks, and the most keys that there have been."""

    session: ClientSession
    since: Millis
    keys: int
    numbers: list[int] = field(default_factory=list)

    @property
    def silent_at(self) -> Millis:
        """By then the store has not answered for too long."""
        return max(self.since, *(block.answered_at for block in self.session.all_blocks())) + SILENT_MS

    @property
    def until(self) -> Millis:
        """That, or when they could have been told."""
        return min(self.silent_at, self.since + len(self.numbers) * self.keys * TELLING_MS)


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
        calls: Mapping[int, OwnedCall],
        requests: Requests,
        place: Callable[[OwnedCall, Millis], Effects],
    ) -> None:
        self.waiting: dict[tuple[Block, ...], _Wait] = {}
        self._unsure_max = unsure_max
        self._calls = calls
        self._requests = requests
        self._place = place
        self._told = 0
        """Of how many keys calls were told, instead of waiting for them, since the last wait began."""

    def hold(self, call: OwnedCall, floor: Vector, now: Millis) -> Effects | None:
        """An atomic call is about to be sent: None if it may be, else what is to be done meanwhile."""
        session = call.session
        if session is None or call.has_waited or self._requests.store.plain or _must_go(call):
            return None
        blocks = (*session.all_blocks(),)
        if is_first := blocks not in self.waiting:
            self._told += (keys := self._unasked(blocks))
            if self._told <= TOLD_TIMES * self._unsure_max:
                return None
            self._told, self.waiting[blocks] = 0, _Wait(session, now, keys)
        self.waiting[blocks].numbers.append(call.number)
        call.has_waited = True
        return [*self._requests.settle(session, floor, now), *self._arm()] if is_first else []

    def go_on(self, floor: Vector, now: Millis) -> Effects:
        """A lookup may have ended: make the next, or place the calls. Their floor has all that was found."""
        effects: Effects = []
        for blocks, wait in [*self.waiting.items()]:
            if now >= wait.silent_at:
                for block in blocks:
                    block.give_up()
            keys = self._unasked(blocks)
            wait.keys = max(wait.keys, keys)
            if keys and now < wait.until:
                effects += self._requests.settle(wait.session, floor, now)
                continue
            del self.waiting[blocks]
            for call in filter(None, map(self._calls.get, wait.numbers)):  # one may end later ones
                effects += self._place(call, now)
        return effects

    def on_timer(self, floor: Vector, now: Millis) -> Effects:
        """Some may have waited long enough, unless more have joined them."""
        return self.go_on(floor, now) + self._arm()

    def _unasked(self, blocks: Iterable[Block]) -> int:
        """How many keys those have yet to look up that have enough for it."""
        return sum(block.unasked_count for block in blocks if block.unasked_count > self._unsure_max)

    def _arm(self) -> Effects:
        return [SetTimer(TIMER, min(wait.until for wait in self.waiting.values()))] if self.waiting else []


def _must_go(call: OwnedCall) -> bool:
    """Whether it is urgent, has been under way, or is of a class, whose later calls would pass it."""
    return call.urgent or call.attempt > 0 or (call.plan is not None and call.plan.stateful)
