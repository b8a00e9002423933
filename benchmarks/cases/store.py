"""The store: put and get, from the client and inside a function."""

from __future__ import annotations

from typing import Any

from benchmarks.case import Case, Effort, cases_of, messages_limit
from benchmarks.cases.arrays import size_text
from benchmarks.work import KINDS

GROUP = "Store"
SIZES = (8, 1_000, 64_000, 1_000_000, 8_000_000, 64_000_000)
SIZES_QUICK = (8, 64_000, 8_000_000, 64_000_000)
KEYS = 1_000
WORDS = 5_000
WRITERS = 100
WRITTEN, WRITTEN_QUICK = 20_000, 5_000
BYTES_MAX_SMALL = 100_000
PUT_READ = "put of a key that a function reads, 8 B"
GET_FIRST = "first get of what a function has put, 8 MB"
REWRITTEN = "memory of a small key that was written eight times"
HELD = "memory of a small key that a function has read"
USED, USED_QUICK = 50_000, 3_000
USES = {REWRITTEN: (8, False), HELD: (1, True)}
"""How often each key is written, and whether a function reads it."""
WAYS = (
    ("put from the client", "put"),
    ("get from the client", "get"),
    ("put inside a function", "put_inside"),
    ("get inside a function", "get_inside"),
)


@cases_of
def store(effort: Effort) -> list[Case]:
    """Small values are compared with a message, large ones to put with one copy of their bytes."""
    return [
        Case(
            GROUP,
            f"{name}, {size_text(size)}",
            probe,
            (size,),
            series=name,
            size=size,
            rounds=effort.more_rounds if (probe, size) == ("put", 8_000_000) else 0,
            **_limit(probe, size),
        )
        for name, probe in WAYS
        for size in (SIZES_QUICK if effort.quick else SIZES)
    ]


@cases_of
def in_turn(effort: Effort) -> list[Case]:
    """A read of what the client has not read just before, and a write of what it has not written."""
    name = f"get of {KEYS:,} keys in turn, 8 B"
    return [
        Case(GROUP, name, "get_among_keys", (KEYS,), **messages_limit("ping_pong")),
        Case(GROUP, "put of a new key each time, 8 B", "put_new", **messages_limit("ping_pong")),
    ]


@cases_of
def shared(effort: Effort) -> list[Case]:
    """Keys that a function uses, too."""
    limit = messages_limit("ping_pong")
    return [
        Case(GROUP, PUT_READ, "put_read", (8,), peers=False, **limit),
        Case(GROUP, GET_FIRST, "get_first", (8_000_000,), peers=False, **limit),
    ]


@cases_of
def new_memory(effort: Effort) -> list[Case]:
    """Arrays that all stay, so that no memory is used again: the limit is NumPy's copy into a new array."""
    size = 8_000_000
    name, own = f"put of a new key each time, {size_text(size)}", {"only_for": "new memory"}
    return [Case(GROUP, name, "put_kept", (size,), ("copy_kept", (size,)), peers=False, options=own)]


@cases_of
def used_keys(effort: Effort) -> list[Case]:
    """The memory of a key that is more than written once."""
    count = USED_QUICK if effort.quick else USED
    return [
        Case(
            GROUP,
            name,
            "bytes_per_used_key",
            (count, *use),
            peers=False,
            unit="B",
            options={"only_for": name},
            rounds=1,
        )
        for name, use in USES.items()
    ]


@cases_of
def other_data(effort: Effort) -> list[Case]:
    """What pickle by itself has no buffer for."""
    size = 8_000_000
    return [
        Case(
            GROUP, f"put and get of {kind}, {size_text(size)}", "put_and_get", (kind, size), ("copy", (size,))
        )
        for kind in (() if effort.quick else KINDS)
    ]


@cases_of
def counts(effort: Effort) -> list[Case]:
    """A map of counters, as of words: the store does nothing else while it merges one."""
    ways = (("put", "put_counts"), ("get", "get_counts"), ("get, after each addition,", "get_counts_again"))
    return [
        Case(GROUP, f"{way} of a map of {WORDS:,} counters", probe, (WORDS,), each="counter")
        for way, probe in (() if effort.quick else ways)
    ]


@cases_of
def additions(effort: Effort) -> list[Case]:
    """A function adds to a key that nobody reads meanwhile."""
    limit = messages_limit("ping_pong")
    return [
        Case(GROUP, f"put into a {kind} inside a function", "added_inside", (kind,), peers=False, **limit)
        for kind in (() if effort.quick else ("counter", "max", "map"))
    ]


@cases_of
def writers(effort: Effort) -> list[Case]:
    """Many small puts at once, in memory and on disk: there, those that wait are written together."""
    puts = WRITTEN_QUICK if effort.quick else WRITTEN
    return [
        Case(
            GROUP,
            f"put, {WRITERS} writers at once, {where}",
            "puts_in_flight",
            (WRITERS, puts),
            peers=False,
            each="put",
            options={"durable": where == "on disk", "only_for": f"writers {where}"},
            **messages_limit("flood", puts),
        )
        for where in ("in memory", "on disk")
    ]


def _limit(probe: str, size: int) -> dict[str, Any]:
    if probe == "get_inside":
        return {"limit": ("look_up", (size,))}
    if probe.startswith("put") and size > BYTES_MAX_SMALL:
        return {"limit": ("copy", (size,))}
    return messages_limit("ping_pong")
