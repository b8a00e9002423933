"""How cost grows with what there is: this project in runtimes of their own, and in a whole run the peers that
have such a thing.

Law: the points of a curve stand together, from small to large, and are measured in turn
(`benchmarks.curves`). So each has a runtime of its own, unless it leaves nothing there: no function, no key,
and no choice of processors (`shell/handoff.py`) that a point with longer calls would be left with.
"""

from __future__ import annotations

from typing import Any

from benchmarks.case import Case, Effort, cases_of, messages_limit
from benchmarks.cases.chains import APART

GROUP = "Growth"
FUNCTIONS, FUNCTIONS_QUICK = (1, 10, 100, 1_000, 10_000), (1, 100, 1_000)
KEYS, KEYS_QUICK = (1_000, 10_000, 100_000, 1_000_000), (1_000, 10_000)
NODES, NODES_QUICK = (1, 10, 100, 1_000), (1, 10, 100)
EXECUTORS, EXECUTORS_QUICK = (1, 2, 4, 8, 16), (1, 4, 16)
FLIGHT, FLIGHT_QUICK = (1, 10, 100, 1_000, 10_000, 100_000), (1, 10, 100, 1_000, 10_000)
READS = (10, 100, 1_000, 10_000)
ELEMENTS = (10, 1_000, 10_000, 100_000, 1_000_000)
WAITING = (10, 100, 1_000, 10_000)
REFERRED = (10, 1_000, 100_000)
PEERS_FLIGHT_MAX = 1_000
"""With all of them, some peers would take minutes for one sample."""
TURNS = 3
"""In a round of the curves of single calls; those with longer samples, or without a goal, have fewer."""


@cases_of
def functions(effort: Effort) -> list[Case]:
    """A call among more and more registered functions."""
    sizes, often = FUNCTIONS_QUICK if effort.quick else FUNCTIONS, _often(effort)
    points = [_point("registered functions", "noop_among_functions", size, **often) for size in sizes]
    return [_own(point, "functions") for point in points]


@cases_of
def keys(effort: Effort) -> list[Case]:
    """The memory, a call and a read among more and more keys."""
    sizes, often = KEYS_QUICK if effort.quick else KEYS, _often(effort)
    points = [
        *(_point("keys: memory for each", "bytes_per_key", size, unit="B", rounds=1) for size in sizes),
        *(_point("keys: a call", "noop_among_keys", size, **often) for size in sizes),
        *(_point("keys: a get", "get_among_keys", size, not effort.quick, **often) for size in sizes),
    ]
    return [_own(point, "keys") for point in points]


@cases_of
def nodes(effort: Effort) -> list[Case]:
    """DAGs of more and more nodes: to define, and to call. A quick run has no time for a runtime each."""
    sizes = NODES_QUICK if effort.quick else NODES
    kinds = ("definition", "define", False), ("a call", "long_chain", not effort.quick)
    points = [
        _point(f"DAG nodes: {name}, per node", probe, size, peers, each="node", turns=2)
        for name, probe, peers in kinds
        for size in sizes
    ]
    if effort.quick:
        return [_alone(point, {"only_for": "nodes"}) for point in points]
    apart = [
        _point(f"DAG nodes: {name}, per node", probe, size, each="node", rounds=effort.more_rounds, turns=2)
        for name, probe in (
            ("on two executors in turn", "spread_chain"),
            ("forks and joins with arguments, on two executors", "ladder"),
        )
        for size in sizes
    ]
    return [*(_own(point, "nodes") for point in points), *(_own(point, "nodes", **APART) for point in apart)]


@cases_of
def executors(effort: Effort) -> list[Case]:
    """More and more executors."""
    sizes = EXECUTORS_QUICK if effort.quick else EXECUTORS
    points = [
        _point("executors", "noop", size, not effort.quick, args=(), peer_options={"workers": size})
        for size in sizes
    ]
    return [_alone(point, {"executors": point.size}) for point in points]


@cases_of
def crowds(effort: Effort) -> list[Case]:
    """Many calls at once, on more and more executors."""
    points = [
        _point(f"executors: {name}, per call", probe, size, args=args, each="call", turns=2)
        for name, probe, args in (
            ("2,000 no-ops at once", "burst", (2_000,)),
            ("200 chains into batches of 5 ms", "batched", (200, 0.005)),
        )
        for size in EXECUTORS
    ]
    return [] if effort.quick else [_own(point, "crowd", executors=point.size) for point in points]


@cases_of
def flight(effort: Effort) -> list[Case]:
    """More and more calls that have no result yet."""
    sizes = FLIGHT_QUICK if effort.quick else FLIGHT
    name, often = "calls in flight, per call", _often(effort)
    points = [
        _point(name, "burst", size, not effort.quick and size <= PEERS_FLIGHT_MAX, each="call", **often)
        for size in sizes
    ]
    return [_alone(point, {"only_for": "calls in flight"}) for point in points]


@cases_of
def reads(effort: Effort) -> list[Case]:
    """An atomic call that reads more and more keys."""
    name = "reads of one atomic call, per read"
    sizes = () if effort.quick else READS
    return [_own(_point(name, "atomic_reads", size, each="read", turns=2), "atomic reads") for size in sizes]


@cases_of
def elements(effort: Effort) -> list[Case]:
    """A put that waits for the disk, into a larger and larger set."""
    name = "elements of a set on disk: a put of one more"
    points = [_point(name, "put_into_set", size, turns=2) for size in (() if effort.quick else ELEMENTS)]
    return [_own(point, "elements", durable=True) for point in points]


@cases_of
def waiting(effort: Effort) -> list[Case]:
    """More and more keys that do not exist yet: one call waits for all of them, or one for each."""
    sizes = () if effort.quick else WAITING
    name = "keys that a call waits for, per put"
    points = [_point(name, "put_awaited", size, each="put", turns=1) for size in sizes]
    name = "calls that wait for keys: a new function and its first call"
    points += [_point(name, "new_among_waiting", size, turns=2) for size in sizes]
    return [_own(point, "waiting") for point in points]


@cases_of
def referred(effort: Effort) -> list[Case]:
    """A call that refers to a larger and larger set, when its cache does not know if that has changed."""
    name = "elements of a set that a call refers to, after a put of another key, three stores"
    points = [_point(name, "refer_to_set", size, turns=2) for size in (() if effort.quick else REFERRED)]
    return [_own(point, "referred", stores=3) for point in points]


def _point(
    series: str, probe: str, size: int, peers: bool = False, args: tuple[Any, ...] | None = None, **more: Any
) -> Case:
    limit = {} if more.get("unit") == "B" else messages_limit("ping_pong")
    given = (size,) if args is None else args
    name = f"{series}: {size:,}"
    return Case(GROUP, name, probe, given, peers=peers, series=series, size=size, **limit, **more)


def _often(effort: Effort) -> dict[str, Any]:
    """For a curve whose points differ from block to block by more than its goal allows."""
    return {"rounds": effort.more_rounds, "turns": TURNS}


def _own(point: Case, kind: str, **options: Any) -> Case:
    """In a runtime that only the points of this kind and size use."""
    return _alone(point, {"only_for": f"{kind} {point.size}", **options})


def _alone(case: Case, options: dict[str, Any]) -> Case:
    """In a runtime that no other cases use."""
    return Case(**{**vars(case), "options": options})
