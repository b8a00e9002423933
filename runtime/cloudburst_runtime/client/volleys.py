"""Calls that begin together, as they are submitted or get their last argument at once; and that end so.

Law: the calls keep their order, and each goes by a lease that it could have gone by alone. Nothing is sent
here, but a volley has to be: its calls are given their leases and retries, and a DAG is made one task.

To find a lease and an executor for each call, and to send it, takes longer than to run a short one.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterator, Mapping
from itertools import groupby
from operator import attrgetter
from typing import TypeAlias

from cloudburst_runtime.client.calls import Held, OwnedCall
from cloudburst_runtime.client.leases import Leases
from cloudburst_runtime.client.starts import make_one_task, may_go_together
from cloudburst_runtime.ids import PeerName

Volley: TypeAlias = tuple[list[OwnedCall], list[Held]]
"""Calls that are ready for `Dispatcher.send_all`, and their leases; without any, each goes by itself."""
Load: TypeAlias = Mapping[PeerName, int]
LeasedAs: TypeAlias = Callable[[OwnedCall], Hashable]
"""What is the same for the calls that go by one lease."""

_target, _plan = attrgetter("kind", "target"), attrgetter("plan.number")
_options = attrgetter("plain", "retries", "refs", "level", "session", "past", "record")


def _shape(call: OwnedCall) -> Hashable:
    """Calls that have this in common may share a header and a lease."""
    return _options(call), call.timeout is None


def of_submitted(calls: list[OwnedCall], leases: Leases, load: Load) -> list[Volley]:
    """Those of a `SubmitAll`; ``load``: how many tasks each executor has."""
    return _volleys(calls, _target, leases, load)


def of_unblocked(calls: list[OwnedCall], leases: Leases, load: Load) -> Iterator[Volley]:
    """Calls that know their plans, and have waited for nothing but their arguments."""
    for _, group in groupby(calls, _shape):
        alike = list(group)
        if len(alike) > 1 and alike[0].plain and alike[0].retries is None:
            yield from _volleys(alike, _plan, leases, load)
        else:
            yield alike, []


def of_leased(calls: list[OwnedCall], held: Held, fewest: int) -> Iterator[Volley]:
    """Calls that have waited for this lease, as those of a new function's first map do."""
    for (is_fresh, _), group in groupby(calls, lambda call: (call.common and not call.attempt, _shape(call))):
        alike = list(group)
        if is_fresh and held.simple and alike[0].plain and 0 < fewest <= len(alike):
            yield alike, [_prepare(alike, held)]
        else:
            yield alike, []


def _volleys(calls: list[OwnedCall], leased_as: LeasedAs, leases: Leases, load: Load) -> list[Volley]:
    """One of all the calls if their functions mix, else one of each stretch that goes by one lease."""
    keys = list(map(leased_as, calls))
    if keys.count(keys[0]) == len(keys):
        held = _lease(calls, leases, load)
        return [(calls, [] if held is None else [_prepare(calls, held)])]
    groups: dict[Hashable, list[OwnedCall]] = {key: [] for key in dict.fromkeys(keys)}
    for key, call in zip(keys, calls, strict=True):
        groups[key].append(call)
    found = [held for group in groups.values() if (held := _lease(group, leases, load)) is not None]
    if len(found) == len(groups) and _may_mix(found):
        return [(calls, list(map(_prepare, groups.values(), found)))]
    return [
        each
        for _, some in groupby(calls, leased_as)
        for each in _volleys(list(some), leased_as, leases, load)
    ]


def _lease(calls: list[OwnedCall], leases: Leases, load: Load) -> Held | None:
    """The one that these may go by together, if it is held."""
    held = leases.held.get(leases.key_of(calls[0], load, len(calls)))
    return held if held is not None and may_go_together(calls, held) else None


def _may_mix(leases: list[Held]) -> bool:
    """Whether calls on these may be dealt out like those of one function: short, on the same executors."""
    leases = [held if held.fusing is None else held.fusing.fused for held in leases]
    places = sorted(leases[0].nearest or ())
    return bool(places) and all(
        held.short and held.warmths is None and sorted(held.nearest or ()) == places for held in leases
    )


def _prepare(calls: list[OwnedCall], held: Held) -> Held:
    """Make each call one task on a lease; returns that."""
    retries = held.lease.plan.retries
    if held.fusing is not None:
        for call in calls:
            make_one_task(call, held)
        held = held.fusing.fused
    for call in calls:
        call.held, call.retries = held, retries
    return held


def lasts_of(calls: list[OwnedCall | None], executor: PeerName) -> list[int]:
    """Where in a row each lease has its last call, if the others have nothing else to tell: all are plain
    first attempts of one session, under way at this executor. Else nothing."""
    session, schedule = calls[0] and calls[0].session, [executor]
    lasts: dict[Held, int] = {}
    for place, call in enumerate(calls):
        if call is None or call.attempt or not call.plain or call.session is not session:
            return []
        held, header = call.held, call.header
        if held is None or held.warmths is not None or header is None or header.schedule != schedule:
            return []
        lasts[held] = place
    return sorted(lasts.values())
