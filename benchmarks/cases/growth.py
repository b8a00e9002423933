"""How cost grows with what there is: this project in runtimes of their own, and in a whole run the peers that
have such a thing."""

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


@cases_of
def functions(effort: Effort) -> list[Case]:
    """A call among more and more registered functions."""
    sizes = FUNCTIONS_QUICK if effort.quick else FUNCTIONS
    rounds = effort.more_rounds
    points = [_point("registered functions", "noop_among_functions", size, rounds=rounds) for size in sizes]
    return [_alone(point, {"only_for": "functions"}) for point in points]


@cases_of
def keys(effort: Effort) -> list[Case]:
    """A call, a read and the memory among more and more keys."""
    sizes = KEYS_QUICK if effort.quick else KEYS
    return [case for size in sizes for case in _among_keys(size, effort)]


def _among_keys(size: int, effort: Effort) -> list[Case]:
    rounds, peers = effort.more_rounds, not effort.quick
    memory = _point("keys: memory for each", "bytes_per_key", size, unit="B", rounds=1)
    return [
        _alone(memory, {"only_for": "keys"}),
        _alone(_point("keys: a call", "noop_among_keys", size, rounds=rounds), {"only_for": "keys"}),
        _alone(_point("keys: a get", "get_among_keys", size, peers, rounds=rounds), {"only_for": "keys"}),
    ]


@cases_of
def nodes(effort: Effort) -> list[Case]:
    """DAGs of more and more nodes: to define, and to call."""
    sizes = NODES_QUICK if effort.quick else NODES
    points = [_point("DAG nodes: definition, per node", "define", size, each="node") for size in sizes]
    points += [
        _point("DAG nodes: a call, per node", "long_chain", size, not effort.quick, each="node")
        for size in sizes
    ]
    apart = [
        _point(f"DAG nodes: {name}, per node", probe, size, each="node", rounds=effort.more_rounds)
        for name, probe in (
            ("on two executors in turn", "long_chain"),
            ("forks and joins with arguments, on two executors", "ladder"),
        )
        for size in sizes
    ]
    return [
        *(_alone(point, {"only_for": "nodes"}) for point in points),
        *(_alone(point, {"only_for": "nodes", **APART}) for point in (() if effort.quick else apart)),
    ]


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
def flight(effort: Effort) -> list[Case]:
    """More and more calls that have no result yet."""
    sizes = FLIGHT_QUICK if effort.quick else FLIGHT
    name, rounds = "calls in flight, per call", effort.more_rounds
    points = [
        _point(name, "burst", size, not effort.quick and size <= PEERS_FLIGHT_MAX, each="call", rounds=rounds)
        for size in sizes
    ]
    return [_alone(point, {"only_for": "calls in flight"}) for point in points]


@cases_of
def reads(effort: Effort) -> list[Case]:
    """An atomic call that reads more and more keys."""
    name = "reads of one atomic call, per read"
    points = [_point(name, "atomic_reads", size, each="read") for size in (() if effort.quick else READS)]
    return [_alone(point, {"only_for": "atomic reads"}) for point in points]


@cases_of
def elements(effort: Effort) -> list[Case]:
    """A put that waits for the disk, into a larger and larger set."""
    name = "elements of a set on disk: a put of one more"
    points = [_point(name, "put_into_set", size) for size in (() if effort.quick else ELEMENTS)]
    return [_alone(point, {"only_for": "elements", "durable": True}) for point in points]


@cases_of
def waiting(effort: Effort) -> list[Case]:
    """More and more keys that do not exist yet: one call waits for all of them, or one for each."""
    sizes = () if effort.quick else WAITING
    points = [
        _point("keys that a call waits for, per put", "put_awaited", size, each="put") for size in sizes
    ]
    name = "calls that wait for keys: a new function and its first call"
    points += [_point(name, "new_among_waiting", size) for size in sizes]
    return [_alone(point, {"only_for": "waiting"}) for point in points]


@cases_of
def referred(effort: Effort) -> list[Case]:
    """A call that refers to a larger and larger set, when its cache does not know if that has changed."""
    name = "elements of a set that a call refers to, after a put of another key, three stores"
    points = [_point(name, "refer_to_set", size) for size in (() if effort.quick else REFERRED)]
    return [_alone(point, {"only_for": "referred", "stores": 3}) for point in points]


def _point(
    series: str, probe: str, size: int, peers: bool = False, args: tuple[Any, ...] | None = None, **more: Any
) -> Case:
    limit = {} if more.get("unit") == "B" else messages_limit("ping_pong")
    given = (size,) if args is None else args
    name = f"{series}: {size:,}"
    return Case(GROUP, name, probe, given, peers=peers, series=series, size=size, **limit, **more)


def _alone(case: Case, options: dict[str, Any]) -> Case:
    """In a runtime that no other cases use."""
    return Case(**{**vars(case), "options": options})
