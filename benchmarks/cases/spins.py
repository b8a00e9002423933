"""What it gains and costs that waits look before they sleep: only callers, as by default; nobody; all."""

from __future__ import annotations

from typing import Any

from benchmarks.case import Case, Effort, Row, cases_of
from benchmarks.cases.chains import APART, HOP, HOPS, WIDTH

GROUP = "Looking before sleeping"
SPINS = {"cloudburst-nb, spin_us=0": 0, "cloudburst-nb, spin_us=300": 300}
PAUSES_US = (0, 50, 100, 250, 1000)
COMPOSED = {
    f"{WIDTH} at once and their sum": ("fan", (WIDTH,), {}),
    "square(increment(x)) on two executors": ("square_increment", (), APART),
    HOP: ("further_hop", HOPS, APART),
}
"""By name: the probe, its arguments, and the options of its runtime."""


def calls_with(pause_us: int) -> str:
    """What calls with so much work between them are called."""
    return f"a no-op after {pause_us:,} µs of other work" if pause_us else "one no-op after the other"


def of_time(name: str) -> str:
    """The case of how long such calls take."""
    return f"{name}: time"


def of_processors(name: str) -> str:
    """The case of how much processor time they take, in all processes."""
    return f"{name}: processor time"


@cases_of
def spins(effort: Effort) -> list[Case]:
    """No-ops at several paces, and the compositions that wake processes most."""

    def case(name: str, probe: str, args: tuple[Any, ...], options: dict[str, Any]) -> Case:
        rows = tuple(
            Row("cloudburst", probe, args, label, {**options, "spin_us": spin})
            for label, spin in SPINS.items()
        )
        return Case(
            GROUP, name, probe, args, rows=rows, peers=False, options=options, rounds=effort.more_rounds
        )

    if effort.quick:
        return []
    paced = [
        case(named(calls_with(pause)), probe, (pause / 1e6,), {})
        for pause in PAUSES_US
        for named, probe in ((of_time, "noop_after"), (of_processors, "processor_time_after"))
    ]
    return [*paced, *(case(of_time(name), *what) for name, what in COMPOSED.items())]
