"""Atomic calls that wait while their blocks look up which of the keys that they are unsure of are stored.

Law: a call waits here once at most; it decides when that is sent, never what it may read.

Each call is told of all these keys (`blocks`), and tells of them again when it is back. Thousands of calls
that are made at once would carry thousands of keys each. But a lookup fetches values, which may be large and
on a disk. So calls wait until each key has had its turn, or for as long as it would take to tell them all of
these, if that is sooner: which costs at most twice the better of the two (A. Karlin, M. Manasse, L. Rudolph
and D. Sleator, "Competitive snoopy caching", Algorithmica 1988).
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

from cloudburst_runtime.client.blocks import DOUBTED_MAX, Block
from cloudburst_runtime.client.calls import OwnedCall
from cloudburst_runtime.client.requests import Requests
from cloudburst_runtime.client.session import ClientSession
from cloudburst_runtime.effects import SetTimer
from cloudburst_runtime.ids import Millis
from cloudburst_runtime.vectors import Vector

Effects = list[Any]

TIMER = "lookups"

TELLING_MS = 0.005
"""About what it takes to tell one call of one key, and to hear of that again."""
TOLD_TIMES = 128
"""Calls are told of so many times ``unsure_max`` keys in all before one waits."""


@dataclass(slots=True)
class _Wait:
    """Calls by their numbers, a session that is in their blocks, and how many more lookups they wait for."""

    session: ClientSession
    lookups: int
    until: Millis
    numbers: list[int] = field(default_factory=list)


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
        """Keys, to calls that went with many, since the last wait began."""
        self._waited = 0
        """The highest number of a call that has waited."""

    def hold(self, call: OwnedCall, floor: Vector, now: Millis) -> Effects | None:
        """An atomic call is about to be sent: None if it may be, else what is to be done meanwhile."""
        session = call.session
        if session is None or call.number <= self._waited or self._requests.store.plain or _must_go(call):
            return None
        blocks = (*session.all_blocks(),)
        count, is_first = self._unsure(blocks), blocks not in self.waiting
        if is_first:
            self._told += count
            if not count or self._told <= TOLD_TIMES * self._unsure_max:
                return None
            self._told, self.waiting[blocks] = 0, _Wait(session, math.ceil(count / DOUBTED_MAX), now)
        wait = self.waiting[blocks]
        wait.numbers.append(call.number)
        wait.until += count * TELLING_MS
        return [*self._look_up(blocks, floor, now), *self._arm()] if is_first else []

    def go_on(self, floor: Vector, now: Millis) -> Effects:
        """A lookup may have ended: make the next, or place the calls. Their floor has all that was found."""
        effects: Effects = []
        for blocks, wait in [*self.waiting.items()]:
            is_through = not (wait.lookups or any(block.doubts for block in blocks))
            if is_through or now >= wait.until or not self._unsure(blocks):
                effects += self._release(self.waiting.pop(blocks), now)
            else:
                effects += self._look_up(blocks, floor, now)
        return effects

    def on_timer(self, floor: Vector, now: Millis) -> Effects:
        """Some may have waited long enough, unless more have joined them."""
        return self.go_on(floor, now) + self._arm()

    def _unsure(self, blocks: Iterable[Block]) -> int:
        """How many keys those are unsure of that have enough to look them up."""
        return sum(block.unsure_count for block in blocks if block.unsure_count > self._unsure_max)

    def _look_up(self, blocks: tuple[Block, ...], floor: Vector, now: Millis) -> Effects:
        if any(block.doubts for block in blocks):
            return []
        wait = self.waiting[blocks]
        wait.lookups -= 1
        return self._requests.settle(wait.session, floor, now)

    def _release(self, wait: _Wait, now: Millis) -> Effects:
        self._waited = max(self._waited, *wait.numbers)
        left = filter(None, map(self._calls.get, wait.numbers))  # one may end later ones
        return [effect for call in left for effect in self._place(call, now)]

    def _arm(self) -> Effects:
        return [SetTimer(TIMER, min(wait.until for wait in self.waiting.values()))] if self.waiting else []


def _must_go(call: OwnedCall) -> bool:
    """Whether it is urgent, has been under way, or is of an instance, whose later calls would pass it."""
    return call.urgent or call.attempt > 0 or (call.plan is not None and call.plan.stateful)
