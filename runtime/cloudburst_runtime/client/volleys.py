"""Calls that begin together, as they are submitted or get their last argument at once; and that end so.

Law: pure but for the leases that are looked up. The calls keep their order, and each goes by a lease that it
could have gone by alone.

To find a lease and an executor for each call, and to send it, takes longer than to run a short one.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterator, Mapping
from itertools import count, groupby
from operator import attrgetter
from typing import NamedTuple, TypeAlias

from cloudburst_runtime.client.calls import Held, OwnedCall
from cloudburst_runtime.client.leases import Leases
from cloudburst_runtime.client.starts import make_one_task, may_go_together
from cloudburst_runtime.ids import PeerName

Load: TypeAlias = Mapping[PeerName, int]
Called: TypeAlias = Callable[[OwnedCall], Hashable]
"""What is the same for the calls that go by one lease."""

_target, _plan, _held = attrgetter("kind", "target"), attrgetter("plan.number"), attrgetter("held")
_shape = attrgetter("plain", "timeout", "retries", "refs", "level", "session", "past", "record")


class Volley(NamedTuple):
    """Calls that are ready for `Dispatcher.send_all`, and their leases; without any, each goes by itself."""

    calls: list[OwnedCall]
    leases: list[Held]


def of_submitted(calls: list[OwnedCall], leases: Leases, load: Load) -> Iterator[Volley]:
    """Those of a `SubmitAll`; ``load``: how many tasks each executor has."""
    return _volleys(calls, _target, leases, load)


def of_unblocked(calls: list[OwnedCall], leases: Leases, load: Load) -> Iterator[Volley]:
    """Calls that know their plans, and have waited for nothing but their arguments."""
    for _, group in groupby(calls, _shape):
        alike = list(group)
        if len(alike) > 1 and alike[0].plain and alike[0].timeout is alike[0].retries is None:
            yield from _volleys(alike, _plan, leases, load)
        else:
            yield Volley(alike, [])


def _volleys(calls: list[OwnedCall], called: Called, leases: Leases, load: Load) -> Iterator[Volley]:
    """One of all the calls if their functions mix, else one of each stretch that goes by one lease."""
    groups = _grouped(calls, called)
    found = [leases.held.get(leases.key_of(group[0], load, len(calls))) for group in groups]
    usable = [
        held for held, group in zip(found, groups, strict=True) if held and may_go_together(group, held)
    ]
    if len(usable) == len(groups) and (len(groups) == 1 or _mix(usable)):
        yield Volley(calls, list(map(_prepare, groups, usable)))
    elif len(groups) == 1:
        yield Volley(calls, [])
    else:
        for _, stretch in groupby(calls, called):
            yield from _volleys(list(stretch), called, leases, load)


def _grouped(calls: list[OwnedCall], called: Called) -> list[list[OwnedCall]]:
    keys = list(map(called, calls))
    if keys.count(keys[0]) == len(keys):
        return [calls]
    groups: dict[Hashable, list[OwnedCall]] = {key: [] for key in dict.fromkeys(keys)}
    for key, call in zip(keys, calls, strict=True):
        groups[key].append(call)
    return list(groups.values())


def _mix(leases: list[Held]) -> bool:
    """Whether calls on these may be dealt out like those of one function: short, on the same executors."""
    places = sorted(leases[0].nearest or ())
    return bool(places) and all(
        held.short and held.warmth is None and sorted(held.nearest or ()) == places for held in leases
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
    for call in calls:
        if call is None or call.attempt or not call.plain or call.session is not session:
            return []
        if call.header is None or call.header.schedule != schedule:
            return []
    lasts = dict(zip(map(_held, calls), count(), strict=False))
    return [] if any(held.warmth is not None for held in lasts) else sorted(lasts.values())
