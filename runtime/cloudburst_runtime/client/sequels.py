"""Which calls that have waited for a result go before others at their executor: *sequels*.

Law: this changes the order of calls and nothing else. A call has a bounded number of sequels, so that those
which they pass have their turn.

Of ``[process(load(i)) for i in …]`` all loads are queued before the first has ended. In order of arrival,
all that they give would be in memory at once, and nothing would be done until near the end. To go depth first
takes no more space for each worker than one process needs (R. Blumofe and C. Leiserson, "Space-efficient
scheduling of multithreaded computations", SIAM J. Computing 1998), and is what the steps of a DAG do.
"""

from __future__ import annotations

from collections.abc import Mapping

from cloudburst_runtime.client.calls import OwnedCall
from cloudburst_runtime.ids import PeerName
from cloudburst_runtime.messages import Result

SLOW_MS = 1.0
LARGE_BYTES = 1 << 17
"""Calls that are quicker and give less have no sequels: they are done sooner side by side, in rows."""

DEPTH_MAX = 16
"""After so many sequels of sequels, the next call waits for its turn."""
WIDTH_MAX = 16
"""A result that more calls wait for begins new work, and is in memory but once."""


def note(ended: OwnedCall, result: Result, waiting: list[OwnedCall], load: Mapping[PeerName, int]) -> None:
    """A call has given what these wait for; ``load``: how many tasks of their client each executor has."""
    if len(waiting) > WIDTH_MAX or not (ended.depth or _is_weighty(result)):
        return
    if max(load.values(), default=0) < 2:  # there is nothing to pass
        return
    for call in waiting:
        if call.args.keys() == {None}:  # else a part of a DAG would go ahead, and wait for the rest
            call.depth = max(call.depth, ended.depth % (DEPTH_MAX + 1) + 1)


def is_sequel(call: OwnedCall) -> bool:
    """Whether it goes before other calls. One that is made again does not: it may kill its executor, and is
    to be known then."""
    return 0 < call.depth <= DEPTH_MAX and not call.attempt


def _is_weighty(result: Result) -> bool:
    steps, value = result.steps, result.value
    is_slow = bool(steps) and steps[-1].ended - steps[0].started >= SLOW_MS
    return is_slow or (value is not None and value.nbytes >= LARGE_BYTES)
