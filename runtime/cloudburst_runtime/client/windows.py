"""How many calls of one DAG are under way at a time; the others wait here, in their order.

Law: as many may be under way as keep all executors busy and fill their batches. More may only while what the
steps hand to each other is small, for a quick source would pile it up before a slow step.

Nobody knows its size before a call has ended. So a window begins narrow, and doubles with each result, as in
the slow start of TCP (V. Jacobson, "Congestion avoidance and control", SIGCOMM 1988, section 1).

A call waits for the keys that it refers to without occupying anybody, and perhaps for ever. So only calls
with the same references share a window: none is held back by another that waits for something else.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Iterator
from typing import TypeAlias

from cloudburst_runtime.client.calls import OwnedCall
from cloudburst_runtime.config import Config
from cloudburst_runtime.messages import Step

TIMER = "windows"

_Key: TypeAlias = tuple[int, tuple[str, ...]]
"""A plan, and the keys that calls of it refer to."""


class _Window:
    """How many calls may be under way, how many are, and those that wait, by number."""

    __slots__ = ("under_way", "waiting", "width")

    def __init__(self, width: int) -> None:
        self.width = width
        self.under_way = 0
        self.waiting: OrderedDict[int, OwnedCall] = OrderedDict()


class Windows:
    """Those of one client.

    Parameters
    ----------
    config
        For ``window_min``, ``window_bytes_max`` and the number of executors.

    Attributes
    ----------
    open
        The windows that calls are under way in, or wait for.
    """

    def __init__(self, config: Config) -> None:
        self._width_min = max(config.window_min, 2 * config.executors_max)
        self._bytes_max = config.window_bytes_max
        self.open: dict[_Key, _Window] = {}
        self._roomy: dict[_Key, None] = {}

    def admit(self, call: OwnedCall) -> bool:
        """Whether a call may begin, which then counts until it has `ended`; else it waits."""
        window = self.open.get(key := _key_of(call))
        if window is None:
            window = self.open[key] = _Window(self._width_min)
        call.windowed = True
        if window.under_way >= window.width:
            window.waiting[call.number] = call
            return False
        window.under_way += 1
        return True

    def ended(self, call: OwnedCall, steps: list[Step]) -> bool:
        """A call that was to `admit` is over, with these steps if it succeeded; whether others are `due`."""
        window = self.open[key := _key_of(call)]
        if window.waiting.pop(call.number, None) is None:
            window.under_way -= 1
        if not window.waiting:
            if not window.under_way:
                del self.open[key]
            return False
        if steps:
            fit = self._bytes_max // max(1, _handed_on(steps))
            window.width = max(self._width_min, min(2 * window.width, fit))
        self._roomy[key] = None
        return True

    def due(self) -> Iterator[OwnedCall]:
        """The calls that there is room for now; each is to be placed before the next one is drawn."""
        while self._roomy:
            key, _ = self._roomy.popitem()
            while (window := self.open.get(key)) and window.waiting and window.under_way < window.width:
                _, call = window.waiting.popitem(last=False)
                call.windowed = False
                if not (window.waiting or window.under_way):
                    del self.open[key]
                yield call


def _key_of(call: OwnedCall) -> _Key:
    assert call.plan is not None
    return call.plan.number, call.refs


def _handed_on(steps: list[Step]) -> int:
    """How many bytes the steps of a call have got from each other."""
    return sum(arrival.nbytes for step in steps if step.intake for arrival in step.intake.arrivals)
