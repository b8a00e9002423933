"""Which calls that have waited for a result go before others at their executor: *sequels*.

Law: a call has a bounded number of sequels, so that those which they pass have their turn. An executor tells
the client before it begins one out of turn, so that it is still known there what runs.

Of ``[process(load(i)) for i in …]`` all loads are queued before the first has ended. In order of arrival,
all that they give would be in memory at once, and nothing would be done until near the end. To go depth first
takes no more space for each worker than one process needs (R. Blumofe and C. Leiserson, "Space-efficient
scheduling of multithreaded computations", SIAM J. Computing 1998), and is what the steps of a DAG do.

An *urgent* call is told of in the same way, of whatever kind it is and however many there are.
"""

from __future__ import annotations

from collections.abc import Mapping

from cloudburst_runtime.client.calls import OwnedCall
from cloudburst_runtime.ids import PeerName
from cloudburst_runtime.messages import Result

SLOW_MS = 1.0
LARGE_BYTES = 1 << 17
"""Calls that are quicker and give less have no sequels: they are done sooner side by side, in rows."""

SEQUELS_MAX = 16
"""So many has a call that waited for its turn, with theirs. A result that more calls wait for begins new
work, and is in memory but once."""


def note(ended: OwnedCall, result: Result, waiting: list[OwnedCall], load: Mapping[PeerName, int]) -> None:
    """A call has given what these wait for; ``load``: how many tasks of their client each executor has."""
    may_be_passed = ended.deadline is None  # else the time of those like it would run out meanwhile
    if not (ended.passes or (may_be_passed and _is_weighty(result))):
        return
    if max(load.values(), default=0) < 2:  # there is nothing to pass
        return
    left = ended.passes - 1 if ended.passes else SEQUELS_MAX
    for call in filter(_is_single, waiting):
        call.passes = max(call.passes, left // len(waiting))


def is_sequel(call: OwnedCall) -> bool:
    """Whether it may go before other calls: not when made again, as it may kill executors, unless urgent."""
    return call.urgent or (call.passes > 0 and not call.attempt)


def _is_single(call: OwnedCall) -> bool:
    return call.kind == "function" and call.continuation is None


def _is_weighty(result: Result) -> bool:
    steps, value = result.steps, result.value
    is_slow = bool(steps) and steps[-1].ended - steps[0].started >= SLOW_MS
    return is_slow or (value is not None and value.nbytes >= LARGE_BYTES)
