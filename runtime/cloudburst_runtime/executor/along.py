"""The steps that go along when the source of a DAG's call is handed over.

Law: only nodes go along that hear of the call by way of this source alone, so nobody has to be told but the
client. They are chosen at its first handover, and are wherever it is from then on.

Else a helper would run the quick sources of many calls, and send all that they give back to the executor
that has too much to do, where it piles up.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable

from msgspec.structs import replace

from cloudburst_runtime.executor.tasks import Task
from cloudburst_runtime.ids import PeerName
from cloudburst_runtime.messages import Along, Header, Moved

IsLight = Callable[[str, int, Task], bool]
"""Whether that version of a function is known to be quickly loaded where this task runs, and to need nothing
more."""


def chosen(task: Task, is_light: IsLight) -> list[int]:
    """The nodes that would go with a queued task: of those that were to run here, what may run anywhere."""
    header, known, source = task.header, task.known, task.id.node
    if known is None or not task.opens or known.races:
        return []
    if header.is_fixed(source):  # pinned inputs have gone to later nodes
        return []
    if task.hops:
        return [] if header.along is None else header.along.nodes
    if header.session is not None and header.session.home:  # it names who agrees on versions
        return []
    plan, here = known.plan, header.place(source)
    return [
        index
        for index in _dominated(task)
        if header.place(index) == here and not ((node := plan.nodes[index]).gpu or node.batching)
        if is_light(node.function, plan.versions[index], task)
    ]


def names_of(tasks: Iterable[Task], is_light: IsLight) -> list[str]:
    """The names of what would go with queued tasks."""
    names: dict[str, None] = {}
    for source in (task for task in tasks if task.opens):
        assert source.known is not None
        names.update((source.known.plan.nodes[node].function, None) for node in chosen(source, is_light))
    return list(names)


def _dominated(source: Task) -> list[int]:
    """The nodes to which every way from the client leads through this one."""
    assert source.known is not None
    topology, found = source.known.topology, [source.id.node]
    inputs: dict[int, int] = {}
    for node in found:  # it grows meanwhile
        for target in topology.succs[node]:
            inputs[target] = inputs.get(target, 0) + 1
            if inputs[target] == len(topology.preds[target]) and not source.header.is_fixed(target):
                found.append(target)
    return found[1:]


def moved(header: Header, along: Along | None, place: PeerName) -> Header:
    """The header of a call whose source, and what goes along, is at this executor now.

    Examples
    --------
    >>> moved(Header("c1", 1, 0, 1, ["e1", "e2", "e1"]), Along(0, 1, [2]), "e3").schedule
    ['e3', 'e2', 'e3']
    """
    if along is None:
        return header
    schedule = list(map(header.place, range(len(header.places or header.schedule))))
    for node in (along.source, *along.nodes):
        schedule[node] = place
    return replace(header, schedule=schedule, places=None, along=along).brief()


def reports(header: Header, own: Moved) -> list[Moved]:
    """What either executor tells the client of a task that is handed over.

    That includes where its source has gone: the word of that may be late, and the client would ask for the
    steps after this one in the wrong place.
    """
    along = header.along
    if along is None:
        return [own]
    if along.source == own.node:
        return [replace(own, along=along.nodes)]
    place = header.place(along.source)
    source = Moved(own.number, own.attempt, along.source, place, along.hops, arrived=True, along=along.nodes)
    return [source, own]
