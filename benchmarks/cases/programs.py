"""Whole programs of some tenths of a second, and short calls beside another client's work.

They come last, and this project's in a runtime of their own: what they leave behind disturbs no other case.
"""

from __future__ import annotations

import math
from typing import Any

from benchmarks import programs
from benchmarks.case import Case, Effort, Row, cases_of
from benchmarks.cases.many import by_imap

GROUP, BESIDE = "Whole programs", "Beside another client"
OWN = {"only_for": "programs"}
GROWING = {"only_for": "trees", "grows": True}
"""A function that waits keeps its executor."""
TASKS, NO_ACTORS = "Ray, tasks", {"actors": False}
SHUFFLES = ((16, 4_000_000, "4 MB"), (32, 32_000, "32 KB"))
"""How many map tasks there are, and as many reduce tasks; the bytes that each of the former makes."""
SHUFFLES_QUICK = ((8, 4_000_000, "4 MB"),)
ROUNDS, ROUNDS_QUICK, ROUND_CALLS = 10, 2, 8
REFILLED, IN_FLIGHT = 80, 4
TREES = (
    ("8 calls that each make 25 calls of 2 ms", (8, 25), 0.002),
    ("calls that make two calls, three deep, and 8 of 20 ms at the end", (2, 2, 2), 0.02),
    ("calls that make two calls, six deep, and 64 of 2 ms at the end", (2,) * 6, 0.002),
)
MAP, MAP_QUICK, MAP_CALL_SECONDS = 1_500, 300, 0.002
OWN_MAP = 400
DOWNLOADS, DOWNLOAD_SECONDS, PLOT_SECONDS = 64, 0.2, 0.02
WAITS = (
    ("20,000 calls that wait for 0.5 ms", 20_000, 1, 0.0005),
    ("30,000 calls, of which a tenth wait for 5 ms", 30_000, 10, 0.005),
)
WAITING_ROUNDS, WAIT_SECONDS = 100, 0.02


@cases_of
def shuffles(effort: Effort) -> list[Case]:
    """With large parts it is the bytes that count, with small ones their number."""
    return [_shuffle(effort, *each) for each in (SHUFFLES_QUICK if effort.quick else SHUFFLES)]


def _shuffle(effort: Effort, width: int, size: int, text: str) -> Case:
    name, args = f"a shuffle of {width} × {width} parts, {text} from each map task", (width, size)
    rows = (
        Row("cloudburst", "shuffle_by_client", args, "cloudburst-nb, parts through the client", OWN),
        Row("dask", "shuffle_by_client", args, "Dask, parts through the client"),
        Row("ray", "shuffle_of_tasks", args, TASKS, NO_ACTORS),
        Row("ray", "shuffle_by_client", args, f"{TASKS}, parts through the client", NO_ACTORS),
    )
    limit = ("half_a_shuffle", args)
    return Case(GROUP, name, "shuffle", args, limit=limit, rows=rows, options=OWN, **_long(effort))


@cases_of
def uneven_rounds(effort: Effort) -> list[Case]:
    """The longest call of a round is waited for, so it matters which calls are behind it."""
    count = ROUNDS_QUICK if effort.quick else ROUNDS
    seconds = programs.lengths(count * ROUND_CALLS)
    rounds = tuple(seconds[at : at + ROUND_CALLS] for at in range(0, len(seconds), ROUND_CALLS))
    name = f"{count} rounds of {ROUND_CALLS} uneven calls"
    limit = ("computing", (sum(map(programs.least_of_two, rounds)),))
    return [Case(GROUP, name, "in_rounds", rounds, limit=limit, options=OWN)]


@cases_of
def refilled(effort: Effort) -> list[Case]:
    """As a search does, which chooses its next trial when one has ended."""
    seconds = programs.lengths(REFILLED)
    name = f"{REFILLED} uneven calls, {IN_FLIGHT} in flight: the next when one ends"
    limit = ("half_of_it", (sum(seconds),))
    args = (IN_FLIGHT, *seconds)
    rows = (Row("ray", "refilled_tasks", args, TASKS, NO_ACTORS),)
    case = Case(GROUP, name, "refilled", args, limit=limit, rows=rows, options=OWN)
    return [] if effort.quick else [case]


@cases_of
def trees(effort: Effort) -> list[Case]:
    """More calls wait for others than there are workers."""
    return [_tree(effort, *each) for each in (TREES[1:2] if effort.quick else TREES)]


def _tree(effort: Effort, name: str, widths: tuple[int, ...], seconds: float) -> Case:
    args, limit = (widths, seconds), ("half_of_it", (math.prod(widths) * seconds,))
    rows = (Row("ray", "tree_of_tasks", args, TASKS, NO_ACTORS),)
    return Case(GROUP, name, "tree", args, limit=limit, rows=rows, options=GROWING, **_long(effort))


@cases_of
def beside_server(effort: Effort) -> list[Case]:
    """The worker that waits is to be replaced, by one and not by dozens."""
    name = f"{OWN_MAP} calls of {MAP_CALL_SECONDS * 1e3:g} ms beside one that waits"
    seconds, options = (MAP_CALL_SECONDS,) * OWN_MAP, {**GROWING, "only_for": "server"}
    limit = ("half_of_it", (sum(seconds),))
    case = Case(GROUP, name, "beside_server", seconds, limit=limit, options=options, **_long(effort))
    return [] if effort.quick else [case]


@cases_of
def downloads(effort: Effort) -> list[Case]:
    """Many workers are to wait, and few of them to import."""
    name = f"{DOWNLOADS} downloads of {DOWNLOAD_SECONDS:g} s, then {PLOT_SECONDS * 1e3:g} ms with a library"
    args, options = (DOWNLOADS, DOWNLOAD_SECONDS, PLOT_SECONDS), {**GROWING, "only_for": "downloads"}
    limit = ("one_download", (DOWNLOAD_SECONDS, DOWNLOADS * PLOT_SECONDS / 2))
    case = Case(GROUP, name, "downloads", args, limit=limit, options=options, **_long(effort))
    return [] if effort.quick else [case]


@cases_of
def waits(effort: Effort) -> list[Case]:
    """Calls that are quick on average, and yet are helped by more workers than there are cores."""
    return [] if effort.quick else [_waits(effort, *each) for each in WAITS]


def _waits(effort: Effort, name: str, count: int, every: int, seconds: float) -> Case:
    limit = ("sleeping", (count // every * seconds / programs.WAITING_MAX,))
    options = {**GROWING, "only_for": "downloads"}
    args = (count, every, seconds)
    rows = by_imap("streamed_waits", *args, **options)
    return Case(GROUP, name, "waits", args, limit=limit, rows=rows, options=options, **_long(effort))


@cases_of
def waits_in_rounds(effort: Effort) -> list[Case]:
    """As a program that asks several services at a time, and goes on when all have answered."""
    name = f"{WAITING_ROUNDS} rounds of {ROUND_CALLS} calls that wait for {WAIT_SECONDS * 1e3:g} ms"
    args, options = (WAITING_ROUNDS, ROUND_CALLS, WAIT_SECONDS), {**GROWING, "only_for": "downloads"}
    limit = ("sleeping", (WAITING_ROUNDS * WAIT_SECONDS,))
    case = Case(GROUP, name, "waits_in_rounds", args, limit=limit, options=options, **_long(effort))
    return [] if effort.quick else [case]


@cases_of
def behind_own(effort: Effort) -> list[Case]:
    """As when one looks something up in the next cell."""
    name = f"a no-op behind {OWN_MAP} calls of {MAP_CALL_SECONDS * 1e3:g} ms of its own client"
    seconds = (MAP_CALL_SECONDS,) * OWN_MAP
    rows = (Row("ray", "behind_own_tasks", seconds, TASKS, NO_ACTORS),)
    return [] if effort.quick else [Case(GROUP, name, "behind_own", seconds, rows=rows, options=OWN)]


@cases_of
def beside_map(effort: Effort) -> list[Case]:
    """What counts here is the p99."""
    count = MAP_QUICK if effort.quick else MAP
    name = f"a no-op while another client maps {count:,} calls of {MAP_CALL_SECONDS * 1e3:g} ms"
    return [Case(BESIDE, name, "beside_map", (count, MAP_CALL_SECONDS), options=OWN, **_long(effort))]


def _long(effort: Effort) -> dict[str, Any]:
    """Of cases in which a sample takes some peers a second or more."""
    return {"peers": False} if effort.quick else {"rounds": effort.rounds_min}
