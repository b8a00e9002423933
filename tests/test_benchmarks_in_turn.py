"""What the benchmarks compare is measured in turn: on a made-up host that changes its speed."""

from __future__ import annotations

import dataclasses
import itertools
from collections.abc import Callable
from typing import Any

import pytest

from benchmarks import curves, goals, picture, report, run
from benchmarks.__main__ import chosen
from benchmarks.case import FULL, QUICK, Case, Effort
from benchmarks.contender import Contender
from benchmarks.stations import StationError
from tests.test_benchmarks import TINY

SERIES = "registered functions"
Cost = Callable[[int], float]


class Host:
    """All sources of a run; from some block on, all but the limit take twice as long."""

    took = 0.0

    def __init__(self, cost: Cost, slow_from: int = 10**6) -> None:
        self.asked: list[Any] = []
        self._cost, self._slow_from = cost, slow_from

    def block(self, probe: str, args: tuple[Any, ...], count: int, seconds: float) -> list[float]:
        self.asked.append(args[0])
        if probe == "ping_pong":
            return [1.0]
        return [self._cost(args[0]) * (1 + (len(self.asked) > self._slow_from))]

    def rest(self) -> None: ...

    def wake(self) -> None: ...

    def close(self) -> None: ...


@pytest.fixture(autouse=True)
def _nothing_to_settle(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Contender, "settle_seconds", 0.0)


def measured(host: Host, cases: list[Case], effort: Effort = TINY) -> dict[str, Any]:
    bench = run.Bench(effort, ["futures"], lambda _: None)
    bench._open = lambda entry: host  # type: ignore[method-assign]
    return bench.run(cases)


def test_a_round_has_one_limit_then_all_points_up_and_down_then_the_peers() -> None:
    host = Host(float)
    points = [
        Case("g", f"{size}", "p", (size,), ("ping_pong", (0,)), series="s", size=size, turns=3)
        for size in (1, 2)
    ]
    result = measured(host, points)
    assert host.asked == [*(0, 1, 2, 2, 1, 1, 2, 1, 2), *(0, 2, 1, 1, 2, 2, 1, 1, 2)]
    assert [[row["samples"] for row in case["rows"]] for case in result["cases"]] == [[2, 6, 2]] * 2


@pytest.mark.parametrize("slow_from", range(3, 22, 3))
@pytest.mark.parametrize("dearest", [1.0, 1.5])
def test_growth_is_told_from_a_host_that_slows_down(slow_from: int, dearest: float) -> None:
    result = measured(Host(lambda size: dearest if size == 1_000 else 1.0, slow_from), chosen(QUICK, SERIES))
    assert goals.growth(SERIES)(result) == goals.last_step(SERIES)(result) == dearest
    assert picture.multiples(result, SERIES) == [(1, 1.0), (100, 1.0), (1_000, dearest)]
    shown = [line for line in report.page(result).splitlines() if line.startswith("| 1,000 |")]
    assert [line.split("|")[-2] for line in shown] == [f" {dearest:.2f} "]


def test_a_point_that_fails_has_the_note_and_the_others_are_compared() -> None:
    def cost(size: int) -> float:
        if size == 100:
            raise StationError("no answer")
        return float(size)

    result = measured(Host(cost), chosen(QUICK, SERIES))
    assert [case["notes"] for case in result["cases"]] == [{}, {"cloudburst-nb": "no answer"}, {}]
    assert goals.last_step(SERIES)(result) == 1_000


def test_a_slow_point_has_the_time_of_all_its_turns() -> None:
    host = Host(float)
    host.took = TINY.row_seconds / 2
    measured(host, chosen(QUICK, f"{SERIES}: 100"), dataclasses.replace(TINY, row_seconds=host.took))
    assert host.asked.count(100) == 3


@pytest.mark.parametrize("effort", [QUICK, FULL], ids=["quick", "full"])
def test_every_curve_is_measured_at_one_time_and_what_fills_a_runtime_has_its_own(effort: Effort) -> None:
    groups = curves.together(chosen(effort, "Growth"))
    apart = {points[0].series for points in groups if len(points) == 1}
    assert apart == {"keys: memory for each", "executors"}
    for points in groups:
        if points[0].probe.endswith(("among_functions", "among_keys", "among_waiting")):
            assert all(one.options != other.options for one, other in itertools.combinations(points, 2))
