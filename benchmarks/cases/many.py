"""Many calls at once."""

from __future__ import annotations

from typing import Any

from benchmarks.case import Case, Effort, Row, cases_of, messages_limit

GROUP = "Throughput"
COUNT, COUNT_QUICK = 2_000, 500
CLIENTS = 4
BY_IMAP = "cloudburst-nb, imap"
WEB = 500
FILES, FILE_BYTES = 500, 50_000
OURS_ALONE = (
    ("map over {:,} references", "mapped_keys", "element"),
    ("map over {:,} references that no executor has read", "mapped_new_keys", "element"),
    ("{:,} calls of a chain of two", "chains", "call"),
    ("{:,} calls of a chain of two, with arguments by name", "chains_by_name", "call"),
    ("{:,} calls of a chain of two, with time-outs of each call and function", "timed_chains", "call"),
    ("{:,} calls of a chain of two, with a new output key each", "chains_into_keys", "call"),
    ("{:,} calls of a chain of two, with a reference each", "chains_on_keys", "call"),
    ("{:,} calls of a chain of two, each given a future", "chains_on_futures", "pair"),
    ("{:,} calls of a chain of two that reads a key", "stateful_chains", "call"),
    ("{:,} calls that count a word each", "words", "call"),
    ("{:,} calls that overwrite a key each, round after round", "overwrites", "call"),
    ("map over {:,} elements in a session at dsc", "mapped_in_session", "element"),
    ("{:,} calls of a session that refer to one new set", "sharing_in_session", "call"),
)
EVEN = {
    "2,000 like calls of 0.3 ms": (2_000, 0.0003),
    "1,000 like calls of 2 ms": (1_000, 0.002),
    "6,000 calls, every other one of 0.2 ms": (3_000, 0.0002, 0.0),
}
UNEVEN = {
    "one call of 40 ms and twenty of 2 ms": (0.04, *[0.002] * 20),
    "sixteen calls, every other one of 10 ms": (0.01, 0.0) * 8,
    "forty calls of 2 ms": (0.002,) * 40,
}


@cases_of
def many(effort: Effort) -> list[Case]:
    """Two thousand calls from one client, from four, and by ``map``."""
    count = COUNT_QUICK if effort.quick else COUNT
    limit = messages_limit("flood", count)
    return [
        Case(GROUP, f"{count:,} calls at once", "burst", (count,), each="call", **limit),
        Case(
            GROUP,
            f"{count:,} calls from {CLIENTS} client processes",
            "from_clients",
            (CLIENTS, count),
            peers=not effort.quick,  # each would start four clients more
            each="call",
            **limit,
        ),
        Case(
            GROUP,
            f"map over {count:,} elements",
            "mapped",
            (count,),
            rows=by_imap("streamed", count),
            each="element",
            **limit,
        ),
        *(
            Case(
                GROUP,
                name.format(count),
                probe,
                (count,),
                peers=False,
                each=each,
                **limit,
                **_own(probe, count),
            )
            for name, probe, each in OURS_ALONE[: 1 if effort.quick else None]
        ),
    ]


def by_imap(probe: str, *args: Any, **options: Any) -> tuple[Row]:
    """The row of values without futures, which is what the chunks of a pool give."""
    return (Row("cloudburst", probe, args, BY_IMAP, options),)


def _own(probe: str, count: int) -> dict[str, Any]:
    """A runtime of its own for what leaves more keys behind with each sample; `imap` beside a map."""
    if probe == "mapped_keys":
        return {"rows": by_imap(probe, count, True)}
    if probe == "mapped_new_keys":
        options = {"only_for": "new keys"}
        return {"options": options, "rows": by_imap(probe, count, True, **options)}
    return {"options": {"only_for": "output keys"}} if probe == "chains_into_keys" else {}


@cases_of
def web(effort: Effort) -> list[Case]:
    """Calls of several functions, of which some wait for the futures of others."""
    name = f"{WEB} times add(increment(x), square(x)) by futures"
    limit = messages_limit("flood", 3 * WEB)
    return [] if effort.quick else [Case(GROUP, name, "web", (WEB,), each="call", **limit)]


@cases_of
def files(effort: Effort) -> list[Case]:
    """Arguments that are too small for shared memory, and too large to go many in a message."""
    name, limit = f"map over {FILES} files of {FILE_BYTES // 1_000} KB", ("copy", (FILE_BYTES,))
    rows = by_imap("streamed_files", FILES, FILE_BYTES)
    case = Case(GROUP, name, "mapped_files", (FILES, FILE_BYTES), rows=rows, each="element", limit=limit)
    return [] if effort.quick else [case]


@cases_of
def objects(effort: Effort) -> list[Case]:
    """Their class has to travel, too: a pool's chunk has it once."""
    name, rows = f"map over {COUNT:,} objects of a notebook's dataclass", by_imap("streamed_items", COUNT)
    case = Case(
        GROUP, name, "mapped_items", (COUNT,), rows=rows, each="element", **messages_limit("flood", COUNT)
    )
    return [] if effort.quick else [case]


@cases_of
def uneven(effort: Effort) -> list[Case]:
    """The same amount of computing, in calls of which nobody knows beforehand how long each takes."""
    return [
        Case("Sharing the load", name, "uneven", seconds, limit=("half_of_it", (sum(seconds),)))
        for name, seconds in UNEVEN.items()
        if not effort.quick
    ]


@cases_of
def even(effort: Effort) -> list[Case]:
    """Calls that are neither tiny nor long: between two, the caches of a processor grow cold."""
    return [
        Case(
            "Sharing the load",
            name,
            "even",
            (count, *seconds),
            limit=("half_of_it", (count * sum(seconds),)),
            rows=by_imap("streamed_even", count, *seconds),
            rounds=effort.rounds_min,
        )
        for name, (count, *seconds) in EVEN.items()
        if not effort.quick
    ]
