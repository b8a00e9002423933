"""Which calls a function that waits may have its own executor run, when there is no other to be had.

Law: only calls that it waits for, and those whose results these need; and only for a moment after the
scheduler has said that the pool is `Exhausted`, or after the last such call.

So what runs on top of a function is always deeper in the tree of calls than that function, and the deepest of
all can go on (as in D. Wagner and B. Calder, "Leapfrogging", PPoPP 1993). How it is run: `executor.inlining`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from itertools import islice

from cloudburst_runtime.client.calls import OwnedCall
from cloudburst_runtime.effects import Record, Send
from cloudburst_runtime.ids import Millis, PeerName, TaskId
from cloudburst_runtime.messages import Exhausted, Standstill, Summon

LASTS_MS = 1_000.0

NEXT_MAX = 64
"""So many of the calls that a function waits for are looked at."""

LOOK_MS_MIN, LOOK_MS_MAX = 0.5, 100.0
"""A function that finds none to run looks again after so long, and then twice as long each time."""


class Permit:
    """For how long a client's function may; ``keep_at_home`` is told until when its calls stay with it.

    Attributes
    ----------
    suspended
        How many functions wait by this client below what runs.
    """

    def __init__(self, keep_at_home: Callable[[Millis], None]) -> None:
        self._keep_at_home = keep_at_home
        self._until: Millis = 0.0
        self.suspended = 0

    def holds(self, now: Millis) -> bool:
        """Whether a function that waits may run its calls itself."""
        return now < self._until

    def suspend(self) -> None:
        """A function may have a call run on top of it, until it is to `resume`."""
        self.suspended += 1

    def resume(self) -> None:
        """It goes on."""
        self.suspended -= 1

    def note_inlined(self, now: Millis) -> None:
        """It has run one: the next ones need not go to another caller first."""
        self._until = now + LASTS_MS
        self._keep_at_home(self._until)

    def on_exhausted(self, message: Exhausted | Standstill, now: Millis) -> list[Send]:
        """There is no other executor to be had."""
        self._until = now + LASTS_MS
        return []


class Wanted:
    """The calls that one wait needs, each after those whose results it needs.

    Parameters
    ----------
    calls
        The client's unfinished calls, by number.
    numbers
        Of those that are waited for.

    Examples
    --------
    >>> calls = {number: OwnedCall(number, "function", "f", {}) for number in (1, 2, 3)}
    >>> calls[3].depends = {1: []}
    >>> [call.number for call in Wanted(calls, [3, 7]).next()]
    [1, 3]
    """

    def __init__(self, calls: Mapping[int, OwnedCall], numbers: Iterable[int]) -> None:
        self._calls = calls
        self._rest = _in_order(calls, numbers)
        self._next: list[OwnedCall] = []

    def next(self) -> list[OwnedCall]:
        """The first ones that are unfinished."""
        self._next = [call for call in self._next if call.number in self._calls]
        self._next += islice(self._rest, NEXT_MAX - len(self._next))
        return self._next


def _in_order(calls: Mapping[int, OwnedCall], numbers: Iterable[int]) -> Iterator[OwnedCall]:
    seen: set[int] = set()
    for last in numbers:
        stack = [(last, False)]  # no recursion: a chain of futures may be long
        while stack:
            number, is_due = stack.pop()
            call = calls.get(number)
            if call is not None and is_due:
                yield call
            elif call is not None and number not in seen:
                seen.add(number)
                stack += [(number, True), *((each, False) for each in reversed(call.depends))]


class Missed(Record, frozen=True):
    """An event of the client core: of these, which are `Wanted` next, none is ready in its own executor."""

    calls: list[OwnedCall]


def tasks_of(calls: Iterable[OwnedCall]) -> Iterator[tuple[PeerName, TaskId]]:
    """Those of the attempts that are under way, with their executors as far as the client knows."""
    for call in calls:
        if (header := call.header) is not None:
            for node, place in enumerate(header.schedule):
                yield place, header.task(node)


def summons(calls: Iterable[OwnedCall], own: PeerName) -> list[Send]:
    """Ask for what waits of them in other executors than ``own``."""
    by_place: dict[PeerName, list[TaskId]] = {}
    for place, task in tasks_of(calls):
        by_place.setdefault(place, []).append(task)
    return [Send(place, Summon(own, tasks)) for place, tasks in by_place.items() if place != own]
