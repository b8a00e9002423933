"""The few figures that the README shows, between its two markers.

Law: a line whose case was not measured is left out; the text around the markers is nobody's business here.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

from benchmarks.cases import chains, many
from benchmarks.cases.store import PUT_READ
from benchmarks.chosen import ours, row
from benchmarks.table import figure_text

BEGIN, END = "<!-- figures of `make bench`: begin -->", "<!-- figures of `make bench`: end -->"

LIMIT = "limit"
PROCESSES, RAY, REDIS = "ProcessPoolExecutor", "Ray", "Redis"
COMPILED = {"Ray's compiled graph": chains.COMPILED}
APART = {"this project on two executors": chains.ON_TWO}
LINES: tuple[tuple[str, tuple[str, ...], dict[str, str]], ...] = (
    (
        "one call, `.get()`",
        ("no-op call",),
        {"bare ping-pong of two processes": LIMIT, PROCESSES: "", RAY: "", **COMPILED},
    ),
    (
        "`square(increment(x))`, on one executor",
        ("square(increment(x))",),
        {**APART, "bare ring of three": LIMIT, PROCESSES: "", RAY: "", **COMPILED},
    ),
    (
        "ten at once and their sum, on one executor",
        ("10 at once and their sum",),
        {**APART, PROCESSES: "", RAY: "", **COMPILED},
    ),
    ("many calls at once", ("2,000 calls at once", "500 calls at once"), {PROCESSES: "", RAY: ""}),
    (
        "map",
        ("map over 2,000 elements", "map over 500 elements"),
        {"this project by `imap`": many.BY_IMAP, "ProcessPoolExecutor in chunks": PROCESSES},
    ),
    (
        "`put` of 8 bytes, a new key each time; the store is not waited for",
        ("put of a new key each time, 8 B",),
        {REDIS: ""},
    ),
    ("`put` to the same key again", ("put from the client, 8 B",), {REDIS: "", RAY: ""}),
    ("`put` of a key that a function reads", (PUT_READ,), {"bare ping-pong": LIMIT}),
    ("`get` of 8 bytes, another key each time", ("get of 1,000 keys in turn, 8 B",), {REDIS: ""}),
    ("`get` of the same key again", ("get from the client, 8 B",), {REDIS: "", RAY: ""}),
    (
        "`put` of an array of 8 MB",
        ("put from the client, 8 MB",),
        {"one copy into two places in turn": LIMIT, REDIS: "", RAY: ""},
    ),
    ("ten such arrays summed by a function", ("10 × 8 MB, hot",), {"in one process": LIMIT, RAY: ""}),
    ("such an array to a function and back", ("8 MB there and back",), {PROCESSES: "", RAY: ""}),
    ("import", ("import",), {PROCESSES: "", RAY: ""}),
    ("from `up()` to the first result", ("up, to the first result",), {PROCESSES: "", RAY: ""}),
    (
        "two executors at rest: memory, besides the client",
        ("memory, besides the client",),
        {PROCESSES: "", RAY: ""},
    ),
    ("two executors at rest: processor", ("processor at rest",), {PROCESSES: "", RAY: ""}),
)
"""What is said, the cases it may come from, and whom it is beside: a peer, or by name the limit or a row."""


def update(result: dict[str, Any], readme: Path) -> None:
    """Put the figures of a run between the markers of a README.

    Raises
    ------
    ValueError
        If it has no such markers.
    """
    before, begin, rest = readme.read_text().partition(BEGIN)
    _, end, after = rest.partition(END)
    if not begin or not end:
        raise ValueError(f"{readme} has no place for the figures: {BEGIN} … {END}")
    readme.write_text(before + BEGIN + "\n" + "\n".join(digest(result)) + "\n" + END + after)


def digest(result: dict[str, Any]) -> Iterator[str]:
    """The lines of the table."""
    kind = "a quick run" if result["quick"] else "one run"
    yield f"| p50, {kind} on {result['machine']['cores']} cores | this project | in the same run |"
    yield "|---|---|---|"
    for text, names, others in LINES:
        case = next((each for each in result["cases"] if each["name"] in names), None)
        mine = ours(case)
        if case is None or mine is None:
            continue
        beside = [(name, _other(result, case["name"], name, what)) for name, what in others.items()]
        shown = "; ".join(f"{name} {_figure(found, case)}" for name, found in beside if found)
        yield f"| {_text(text, case)} | {_figure(mine, case)} | {shown} |"


def _other(result: dict[str, Any], case: str, name: str, what: str) -> dict[str, Any] | None:
    return row(result, case, role=LIMIT) if what == LIMIT else row(result, case, what or name)


def _text(text: str, case: dict[str, Any]) -> str:
    return str(case["name"]) if case["each"] else text


def _figure(found: dict[str, Any], case: dict[str, Any]) -> str:
    """A rate where a sample is one of many, else the median."""
    if case["each"]:
        return f"{1 / found['p50']:,.0f} a second"
    return figure_text(found["p50"], case["unit"])
