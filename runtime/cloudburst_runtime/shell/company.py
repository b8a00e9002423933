"""Calls that are submitted one after the other while executors are busy: the core hears of them together.

Law: a call waits here only if the core lets such calls wait for company (`client.gathering`), or if it goes
on with a *stream* that began so. It waits until there are enough, somebody waits or looks for results, or an
alarm goes off. Calls reach the core in the order in which each thread submits them, but for those that wait
for others' results: the core hears of these at once, and sends them when those results are there.

To tell the core of a call, and to carry out what it says, takes longer than the call's own share of both. And
executors that keep up with a stream have nothing to do each time that the client looks: calls that went
to them one by one would take a message and a wake-up each, as long as ten calls in company.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator
from contextlib import suppress
from itertools import groupby

from cloudburst_runtime.client.calls import OwnedCall, SubmitAll
from cloudburst_runtime.client.dispatch import REMINDER_MS, TOGETHER_MAX
from cloudburst_runtime.client.gathering import Gathered
from cloudburst_runtime.ids import Millis

STREAM_MIN = 8
"""So many calls that have left together are a stream, if the next one follows at once."""
GROWTH_MAX = 3
"""In a stream up to so many times as many leave together, after so many times as long: before the alarm."""


class Company:
    """What one client's threads have submitted and its core has not heard of.

    Parameters
    ----------
    waiting
        The calls that the core lets wait.
    together_ms
        How long calls wait for others, as long as there are more to come.
    remind
        Sets the alarm, where the core has not.
    is_one_task
        Whether the call of a DAG is: others gain nothing by waiting, and may be long.

    Attributes
    ----------
    calls
        Those that wait here.
    streams_until
        A call that is made before then goes on with a stream.
    """

    def __init__(
        self,
        waiting: Gathered,
        together_ms: Millis,
        remind: Callable[[Millis], None],
        is_one_task: Callable[[OwnedCall], bool],
    ) -> None:
        self._is_one_task = is_one_task
        self._waiting = waiting
        self._together_ms = together_ms
        self._remind = remind
        self.calls: deque[OwnedCall] = deque()
        self.streams_until = self._due = 0.0
        self._growth = 1
        self._passed = 0
        """Calls that were made among those that wait here, and wait for results."""

    def takes(self, call: OwnedCall) -> bool:
        """Let a call wait here, while others do or in a stream; False: it is to be submitted."""
        if not call.common or call.record or (call.kind == "dag" and not self._is_one_task(call)):
            self._passed += bool(call.depends)
            return False
        calls, now = self.calls, call.submitted
        if not calls:
            self._growth = min(self._growth + 1, GROWTH_MAX) if now < self.streams_until else 1
            self._due = now + self._growth * self._together_ms
            self.streams_until, self._passed = 0.0, 0
        calls.append(call)
        try:  # only now: another thread may send the others at any moment, and then their alarm is over
            is_first = calls[0] is call
        except IndexError:
            return True
        if is_first and not self._waiting.count:
            self._remind(now + REMINDER_MS)
        return True

    def is_due(self, now: Millis) -> bool:
        """Whether those that wait are to leave, now that one more does."""
        return now > self._due or len(self.calls) >= self._growth * TOGETHER_MAX

    def note_left(self, count: int, now: Millis) -> None:
        """So many that were due have left, and whoever submits them goes on."""
        if count + self._passed >= STREAM_MIN:
            self.streams_until = now + self._together_ms

    def leave(self, leaving: list[OwnedCall]) -> Iterator[SubmitAll]:
        """What the core is to hear, of all that wait; ``leaving`` gets them, and no signal comes between."""
        with suppress(IndexError):  # there are no more
            leaving.extend(iter(self.calls.popleft, None))
        for _, alike in groupby(leaving, _submitted_with):
            yield SubmitAll(list(alike))


def _submitted_with(call: OwnedCall) -> tuple[object, ...]:
    return call.level, call.session, call.past, call.timeout is None
