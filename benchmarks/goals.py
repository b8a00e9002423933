"""The goals that this project has set itself, and what a run says of each.

Law: a goal is a figure that can be read off a result, and what it should not be above (rates: not below). A
goal whose case was not measured is left out.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from benchmarks.cases.arrays import AROUND, UNMAPPED
from benchmarks.cases.calls import BESIDE_ZMQ
from benchmarks.cases.chains import HOP, ON_TWO
from benchmarks.cases.levels import LATENCY, label
from benchmarks.cases.store import GET_FIRST, HELD, PUT_READ, REWRITTEN
from benchmarks.chosen import OURS, Result, by_name, ours, row
from benchmarks.table import figure_text

RATIO = "×"
AWAITED = "cloudburst-nb, await"


class Goal(NamedTuple):
    """One figure, its unit (`RATIO` or one of `table`'s), and the most or least that it should be."""

    text: str
    figure: Callable[[Result], float | None]
    wanted: float
    unit: str = RATIO
    least: bool = False

    def met(self, value: float) -> bool:
        """Whether a figure is what was wanted."""
        return value >= self.wanted if self.least else value <= self.wanted


def to_limit(name: str, label: str = "") -> Callable[[Result], float | None]:
    """A row's ratio to the machine's limit."""
    return lambda result: _ratio(row(result, name, label), "to_limit")


def ahead(name: str, label: str = "") -> Callable[[Result], float | None]:
    """How many times faster than a peer this project is; than the best one, if none is named."""

    def figure(result: Result) -> float | None:
        mine = ours(by_name(result, name))
        if not label:
            ratio = _ratio(mine, "to_best_peer")
            return 1 / ratio if ratio else None
        theirs = row(result, name, label)
        return theirs["p50"] / mine["p50"] if mine and theirs else None

    return figure


def median(name: str, label: str = "") -> Callable[[Result], float | None]:
    """A row's median."""
    return lambda result: (found := row(result, name, label)) and float(found["p50"])


def rate(name: str) -> Callable[[Result], float | None]:
    """Operations a second."""
    return lambda result: (found := row(result, name)) and 1 / float(found["p50"])


def tail(name: str) -> Callable[[Result], float | None]:
    """The p99 as a multiple of the limit's own."""

    def figure(result: Result) -> float | None:
        case = by_name(result, name)
        limit = next((each for each in case["rows"] if each["role"] == "limit"), None) if case else None
        mine = ours(case)
        return mine["p99"] / limit["p99"] if mine and limit else None

    return figure


def beyond(name: str, around: str) -> Callable[[Result], float | None]:
    """The time above the limit's. That is a small difference of two noisy figures, so it is taken for no less
    than what another case has measured ``around`` the work."""

    def figure(result: Result) -> float | None:
        mine = row(result, name)
        limit = row(result, name, role="limit")
        least = median(around)(result) or 0.0
        return max(least, mine["p50"] - limit["p50"]) if mine and limit else None

    return figure


def growth(series: str) -> Callable[[Result], float | None]:
    """The dearest point of a curve as a multiple of the first, without the machine's drift."""

    def figure(result: Result) -> float | None:
        points = _points(result, series)
        return max((_multiple(point, points[0], "to_first") for point in points), default=None)

    return figure


def last_step(beginning: str) -> Callable[[Result], float | None]:
    """Of the curves whose names begin so, the steepest end: the last point as a multiple of the one before.

    The first point would not do: it has all that a call costs besides.
    """

    def figure(result: Result) -> float | None:
        names = {case["series"] for case in result["cases"] if case["series"].startswith(beginning)}
        curves = [points for name in names if len(points := _points(result, name)) > 1]
        return max((_multiple(each[-1], each[-2], "to_previous") for each in curves), default=None)

    return figure


def _points(result: Result, series: str) -> list[dict[str, Any]]:
    rows = [ours(case) for case in result["cases"] if case["series"] == series]
    return [each for each in rows if each and _ratio(each, "to_limit")]


def _multiple(point: dict[str, Any], other: dict[str, Any], paired: str) -> float:
    """Turn by turn where the points were measured so; else each is divided by its limit."""
    return _ratio(point, paired) or float(point["to_limit"]["p50"] / other["to_limit"]["p50"])


def per_key(result: Result) -> float | None:
    """Memory for each small key, where there are most."""
    sizes = [case for case in result["cases"] if case["series"] == "keys: memory for each"]
    mine = ours(sizes[-1]) if sizes else None
    return float(mine["p50"]) if mine else None


def most_wake_ups(result: Result) -> float | None:
    """Of the thread that wakes most. Where a run has only the sum, all count as one thread's."""
    mine = row(result, "wake-ups at rest, of the thread with most") or row(result, "wake-ups at rest")
    return float(mine["p50"]) if mine else None


def at_level(level: str, figure: str) -> Callable[[Result], float | None]:
    """A percentile of random DAGs at a level, as a multiple of the same at ``lww``: the median round by
    round, and the p99, for which a round has too few, over all."""

    def ratio(result: Result) -> float | None:
        plain, other = row(result, LATENCY), row(result, LATENCY, label(level))
        paired = _ratio(other, "to_ours") if figure == "p50" else None
        return paired or (other[figure] / plain[figure] if plain and other else None)

    return ratio


def _ratio(found: dict[str, Any] | None, name: str) -> float | None:
    return float(found[name]["p50"]) if found and found.get(name) else None


NOOP, COUNTER = "no-op call", "shared counter, one increment"
BURST = ("2,000 calls at once", "500 calls at once")
GOALS = (
    Goal("no-op call, to a ping-pong", to_limit(NOOP), 2.0),
    Goal("its p99, to the ping-pong's", tail(NOOP), 5.0),
    Goal("to a ping-pong of pyzmq", to_limit(BESIDE_ZMQ), 1.0),
    Goal("with `await`", to_limit(NOOP, AWAITED), 3.5),
    Goal("ahead of ProcessPoolExecutor", ahead(NOOP, "ProcessPoolExecutor"), 5.0, least=True),
    Goal("ahead of Ray's actors", ahead(NOOP, "Ray"), 15.0, least=True),
    Goal("ahead of Dask", ahead(NOOP, "Dask distributed"), 100.0, least=True),
    Goal(
        "square(increment(x)) on two executors, to a ring of three",
        to_limit("square(increment(x))", ON_TWO),
        2.0,
    ),
    Goal(HOP, median(HOP), 45e-6, "s"),
    Goal(
        "10-way fan-out and fan-in, to ten messages in two pieces", to_limit("10 at once and their sum"), 2.5
    ),
    Goal("the same spread over two executors", to_limit("10 at once and their sum", ON_TWO), 2.5),
    *(Goal(f"{name}", rate(name), 30_000.0, "/s", least=True) for name in BURST),
    Goal("durable puts, 100 writers", rate("put, 100 writers at once, on disk"), 20_000.0, "/s", least=True),
    *(Goal(f"{name}, ahead of the best peer", ahead(name), 5.0, least=True) for name in BURST),
    Goal("10 × 8 MB, hot, beyond the time in one process", beyond("10 × 8 MB, hot", AROUND), 0.25e-3, "s"),
    Goal("10 × 8 MB, cold, to one process on newly mapped memory", to_limit("10 × 8 MB, cold"), 1.5),
    Goal("the same of cold arrays whose memory is new to the executor", to_limit(UNMAPPED), 1.5),
    Goal("get inside a function, 8 B", median("get inside a function, 8 B"), 3e-6, "s"),
    Goal("get inside a function, 8 MB", median("get inside a function, 8 MB"), 8e-6, "s"),
    Goal("put from the client, 8 B, to a ping-pong", to_limit("put from the client, 8 B"), 2.0),
    Goal("the same of a key that a function reads", to_limit(PUT_READ), 2.0),
    Goal("get from the client, 8 B, to a ping-pong", to_limit("get from the client, 8 B"), 1.5),
    Goal("the same of another key each time", to_limit("get of 1,000 keys in turn, 8 B"), 1.5),
    Goal("put from the client, 8 MB, to a copy", to_limit("put from the client, 8 MB"), 1.6),
    Goal(
        "the same under a new key, to a copy into new memory",
        to_limit("put of a new key each time, 8 MB"),
        1.6,
    ),
    Goal("get from the client, 8 MB", median("get from the client, 8 MB"), 0.1e-3, "s"),
    Goal("the first get of what a function has put", median(GET_FIRST), 0.1e-3, "s"),
    Goal("shared counter, to a ping-pong", to_limit(COUNTER), 2.5),
    Goal("random DAGs at dsc, to lww", at_level("dsc", "p50"), 1.3),
    Goal("their p99, to that of lww", at_level("dsc", "p99"), 2.0),
    Goal("random DAGs at dsrr, to lww", at_level("dsrr", "p50"), 1.15),
    Goal("import", median("import"), 0.15, "s"),
    Goal("up, to the first result", median("up, to the first result"), 0.25, "s"),
    Goal("down", median("down"), 0.15, "s"),
    Goal(
        "memory at rest, two executors, besides the client", median("memory, besides the client"), 60e6, "B"
    ),
    Goal("memory at rest, two executors, in all", median("memory, with the client"), 60e6, "B"),
    Goal("processor at rest", median("processor at rest"), 0.002, "core"),
    Goal("wake-ups at rest, of any one thread", most_wake_ups, 1.0, "/s"),
    Goal("a call among more functions, to the first", growth("registered functions"), 1.3),
    Goal("a call among more keys, to the first", growth("keys: a call"), 1.3),
    Goal("a call among more in flight, per call, to the first", growth("calls in flight, per call"), 1.3),
    Goal("a call among the most in flight, to one among a tenth", last_step("calls in flight"), 1.3),
    Goal("a node of the largest DAGs, to one of those a tenth the size", last_step("DAG nodes"), 1.3),
    Goal("memory for each small key", per_key, 500.0, "B"),
    Goal("the same of one with eight versions", median(REWRITTEN), 500.0, "B"),
    Goal("the same of one that a function has read", median(HELD), 500.0, "B"),
)
"""In the order of the cases."""


def verdicts(result: Result) -> Iterator[tuple[str, str, str, bool]]:
    """For each goal that was measured: its text, the figure, what was wanted, and whether that is met."""
    for goal in GOALS:
        value = goal.figure(result)
        if value is not None:
            bound = "≥" if goal.least else "≤"
            wanted = f"{bound} {_shown(goal.wanted, goal.unit)}"
            yield goal.text, _shown(value, goal.unit), wanted, goal.met(value)


def in_plain_python(result: Result) -> dict[str, str]:
    """What the goals' figures would be if `benchmarks.bare` were this project, by the text of the goal."""
    cases = [{**case, "rows": list(_as_if_ours(case["rows"]))} for case in result["cases"]]
    instead = {**result, "cases": cases}
    found = {goal: goal.figure(instead) for goal in GOALS}
    return {goal.text: _shown(value, goal.unit) for goal, value in found.items() if value is not None}


def _as_if_ours(rows: list[dict[str, Any]]) -> Iterator[dict[str, Any]]:
    """The rows of a case with plain Python in this project's place, also in that of two executors in turn."""
    for each in rows:
        if each["role"] == "bare":
            yield from ({**each, "role": "ours", "label": label} for label in (OURS, ON_TWO))
        elif each["role"] != "ours":
            yield each


def _shown(value: float, unit: str) -> str:
    return (
        f"{value:.3g} ×"
        if unit == RATIO
        else f"{value:,.0f} /s"
        if unit == "/s" and value >= 100
        else figure_text(value, unit)
    )
