"""How many calls of one DAG are under way at a time; the others wait here, in their order.

Law: as many may be under way as keep all executors busy and fill their batches. More may only while what the
steps hand to each other is small, for a quick source would pile it up before a slow step. Only one
that a function would run itself passes the others, whatever the width (`inlining`).

Nobody knows its size before a call has ended. So a window begins narrow, and doubles with each result, as in
the slow start of TCP (V. Jacobson, "Congestion avoidance and control", SIGCOMM 1988, section 1).

A call waits for the keys that it refers to without occupying anybody, and perhaps for ever. So only calls
with the same references share a window: none is held back by another that waits for something else. And as
the keys of a later step may be put only when the first steps of all calls have run, such a window widens
while nothing ends.

Functions that are suspended may fill a window, and wait for a call in it that no scheduler knows of. So while
there are any, one more is let in now and then: once that waits in an executor, `inlining` sees to the rest.

Where one input in some hundreds crashes its executor, each crash would have all the rest of a map sent again.
So calls that have only waited there, and not in their first attempt, may be *set back* into a window,
whatever they refer to. That is narrow again then, and one wider with each result, or twice as wide while
nothing ends: what a loss sends again is in proportion to the calls that have ended since the last.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable, Iterator
from typing import Any, TypeAlias

from cloudburst_runtime.client.calls import OwnedCall
from cloudburst_runtime.config import Config
from cloudburst_runtime.ids import Millis
from cloudburst_runtime.laps import unfolded
from cloudburst_runtime.messages import Step

TIMER = "windows"

PATIENCE = 10
"""Where a call has succeeded, its keys were there: so many times as long nothing has to end then."""

_Key: TypeAlias = tuple[int, tuple[str, ...]]
"""A plan, and the keys that calls of it refer to."""


class _Window:
    """How many calls may be under way, how many are, those that wait, by number, and from when on those under
    way may be waiting for keys. ``was_lost``: whether calls were set back into it."""

    __slots__ = ("stalls_at", "under_way", "waiting", "was_lost", "width")

    def __init__(self, width: int, stalls_at: Millis) -> None:
        self.width = width
        self.stalls_at = stalls_at
        self.under_way = 0
        self.was_lost = False
        self.waiting: OrderedDict[int, OwnedCall] = OrderedDict()


class Windows:
    """Those of one client.

    Parameters
    ----------
    config
        For ``window_min``, ``window_bytes_max``, ``resend_ms`` and the number of executors.

    Attributes
    ----------
    width_min
        No window is narrower.
    open
        The windows that calls are under way in, or wait for.
    """

    def __init__(self, config: Config) -> None:
        self.width_min = max(config.window_min, 2 * config.executors_max)
        self._bytes_max = config.window_bytes_max
        self._stall_ms = config.resend_ms
        self.open: dict[_Key, _Window] = {}
        self._roomy: dict[_Key, None] = {}

    def admit(self, call: OwnedCall, now: Millis) -> bool:
        """Whether a call may begin, which then counts until it has `ended`; else it waits.

        An urgent one may, and does not count.
        """
        if call.urgent:
            return True
        window = self._of(_key_of(call), now)
        call.windowed = True
        if window.under_way >= window.width:
            window.waiting[call.number] = call
            return False
        window.under_way += 1
        return True

    def _of(self, key: _Key, now: Millis) -> _Window:
        if key not in self.open:
            self.open[key] = _Window(self.width_min, now + self._stall_ms)
        return self.open[key]

    def set_back(self, calls: list[OwnedCall], now: Millis) -> None:
        """These were under way, in a window or not, and are `due` again before those that have not been."""
        for call in reversed(calls):
            if call.windowed:
                self.ended(call, [], now)
            call.was_set_back = True
            window = self._of(key := _key_of(call), now)
            window.width, window.was_lost = self.width_min, True
            window.stalls_at = max(window.stalls_at, now + self._stall_ms)
            call.windowed, window.waiting[call.number] = True, call
            window.waiting.move_to_end(call.number, last=False)
            self._roomy[key] = None

    def ended(self, call: OwnedCall, steps: list[Step], now: Millis) -> bool:
        """A call that was to `admit` is over, with these steps if it succeeded; whether others are `due`."""
        window = self.open[key := _key_of(call)]
        if window.waiting.pop(call.number, None) is None:
            window.under_way -= 1
        if steps:
            window.stalls_at = now + PATIENCE * self._stall_ms
        if not window.waiting:
            if not window.under_way:
                del self.open[key]
            return False
        if steps:
            fit = self._bytes_max // max(1, _handed_on(steps))
            wider = window.width + 1 if window.was_lost else 2 * window.width
            window.width = max(self.width_min, min(wider, fit))
        self._roomy[key] = None
        return True

    def widen(self, now: Millis, has_suspended: bool) -> None:
        """Now and then: double the windows whose calls may be waiting for keys, or for those set back; and
        let one more into each if functions of this client are suspended."""
        for key, window in self.open.items():
            if window.waiting and (key[1] or window.was_lost) and now >= window.stalls_at:
                window.width = 2 * max(window.width, window.under_way)
                self._roomy[key] = None
            elif window.waiting and has_suspended:
                self.let_pass(next(iter(window.waiting.values())))

    def let_pass(self, call: OwnedCall) -> bool:
        """If a call waits here, make it `due` before the others; whether it did."""
        window = self.open.get(key := _key_of(call))
        if window is None or call.number not in window.waiting:
            return False
        window.waiting.move_to_end(call.number, last=False)
        window.width = max(window.width, window.under_way + 1)
        self._roomy[key] = None
        return True

    def let_in(self, place: Callable[[OwnedCall, Millis], list[Any]], now: Millis) -> list[Any]:
        """Place the calls that are `due`."""
        return [effect for call in self.due() for effect in place(call, now)]

    def due(self) -> Iterator[OwnedCall]:
        """The calls that there is room for now; each is to be placed before the next one is drawn."""
        while self._roomy:
            key, _ = self._roomy.popitem()
            while (window := self.open.get(key)) and window.waiting and window.under_way < window.width:
                _, call = window.waiting.popitem(last=False)
                call.windowed = call.was_set_back  # others are to `admit` again
                window.under_way += call.windowed
                if not (window.waiting or window.under_way):
                    del self.open[key]
                yield call


def _key_of(call: OwnedCall) -> _Key:
    assert call.plan is not None
    return call.plan.number, () if call.was_set_back else call.refs


def _handed_on(steps: list[Step]) -> int:
    """How many bytes the steps of a call have got from each other."""
    return sum(arrival.nbytes for step in unfolded(steps) if step.intake for arrival in step.intake.arrivals)
