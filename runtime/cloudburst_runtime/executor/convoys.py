"""Calls of one function that are handed over together: a *convoy*.

Law: pure. A `Convoy` means what a `Handover` of each call would, and a `ConvoyMoved` a `Moved` of each; but
its calls have another place in the `queue`, and those of them that have all they need may pass the others.

To hand a call over by itself takes three messages, and several times as long as all else that is done for it.
The pool grows only after a map was dealt out, so most calls of a long one are handed over.
"""

from __future__ import annotations

from collections.abc import Iterator

from cloudburst_runtime.executor.outgoing import copied_bytes
from cloudburst_runtime.executor.tasks import Task
from cloudburst_runtime.ids import PeerName
from cloudburst_runtime.messages import Args, Convoy, Handover

BYTES_MAX = 256 << 10
"""How large the arguments of one become: none of its calls begins before all are read."""


def grouped(runs: list[list[Task]], places: list[PeerName]) -> Iterator[tuple[PeerName, list[list[Task]]]]:
    """Runs and where each goes, in their order; together, those in a row that could be a convoy."""
    group: list[list[Task]] = []
    goal, size = "", 0
    for run, place in zip(runs, places, strict=False):
        more = copied_bytes(run[0])
        if group and not (place == goal and size + more <= BYTES_MAX and _are_alike(group[0][0], run[0])):
            yield goal, group
            group, size = [], 0
        group.append(run)
        goal, size = place, size + more
    if group:
        yield goal, group


def _are_alike(first: Task, task: Task) -> bool:
    if not (first.plain and task.plain) or task.hops != first.hops or task.batching:
        return False
    if first.is_sequel or task.is_sequel:
        return False
    return task.header is first.header or task.header.numbered(first.header.number) == first.header


def convoy(tasks: list[Task], left: int) -> Convoy:
    """Queued tasks of one group, for another executor."""
    args = [task.args for task in tasks if task.args is not None]
    assert len(args) == len(tasks)
    return Convoy(tasks[0].header, [task.id.number for task in tasks], args, tasks[0].hops + 1, left)


def one_of(message: Convoy, number: int, args: Args) -> Handover:
    """One of its calls by itself."""
    return Handover(message.header.numbered(number), 0, args, [], {}, message.hops)
