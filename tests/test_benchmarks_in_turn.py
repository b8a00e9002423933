"""What the benchmarks compare is measured in turn: on a made-up host that changes its speed."""

from __future__ import annotations

import dataclasses
import itertools
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

import pytest

from benchmarks import curves, goals, measure, picture, report, run
from benchmarks.__main__ import chosen
from benchmarks.case import FULL, QUICK, Case, Effort
from benchmarks.cases.levels import LATENCY, LEVELS
from benchmarks.contender import Contender
from benchmarks.ours import Cloudburst
from benchmarks.station import answer
from benchmarks.stations import StationError
from tests.benchmarking import TINY, FakeClock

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


def test_what_comes_right_after_a_rest_is_not_kept(monkeypatch: pytest.MonkeyPatch) -> None:
    clock = FakeClock()
    monkeypatch.setattr(measure.time, "perf_counter", clock)
    probe = measure.timed(lambda: clock.pass_(1.0 if clock.now < 4 else 2.0))
    assert measure.rehearsed(probe, 5.0)(100, 5.0) == [2.0] * 3


# ---------------------------------------------------------------- levels


def test_probes_abreast_have_the_same_moments_and_each_is_sometimes_first(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    clock, order = FakeClock(), []
    monkeypatch.setattr(measure.time, "perf_counter", clock)

    def probe(name: str, seconds: float) -> measure.Probe:
        return measure.timed(lambda: order.append(name) or clock.pass_(seconds))

    samples = measure.abreast({"a": probe("a", 1.0), "b": probe("b", 3.0)})(1_000, 40.0)
    assert samples == [{"a": 1.0, "b": 3.0}] * 20
    assert {"".join(order[at : at + 2]) for at in range(0, len(order), 2)} == {"ab", "ba"}


def test_each_dag_is_run_at_all_levels_and_all_have_all_rounds(monkeypatch: pytest.MonkeyPatch) -> None:
    clock, ran, ours, probes = FakeClock(), [], Cloudburst(), {}

    def drawing(level: str) -> Callable[[], Any]:
        def get() -> None:
            ran.append(level)
            clock.pass_((1 + (level == "dsrr") / 8) * (1 + (len(ran) - 1) // len(LEVELS) % 7))

        return lambda: SimpleNamespace(get=get)

    def block(probe: str, args: tuple[Any, ...], count: int, seconds: float) -> Any:
        return answer(ours, probes, {"probe": probe, "args": args, "count": count, "seconds": 1e6})["samples"]

    host = Host(float)
    monkeypatch.setattr(measure.time, "perf_counter", clock)
    monkeypatch.setattr(ours, "drawing", drawing)
    monkeypatch.setattr(host, "block", block)
    result = measured(host, chosen(QUICK, LATENCY), dataclasses.replace(TINY, row_seconds=0.0))
    assert all(set(ran[at : at + len(LEVELS)]) == set(LEVELS) for at in range(0, len(ran), len(LEVELS)))
    assert {row["samples"] for row in result["cases"][0]["rows"]} == {TINY.rounds * TINY.count}
    assert [goals.at_level(level, "p50")(result) for level in ("dsrr", "dsc")] == [1.125, 1.0]


def test_levels_are_compared_round_by_round() -> None:
    [case] = chosen(QUICK, LATENCY)
    plain, dsrr, *_ = run.entries(case, [])
    rounds = [(plain, [[1.0], [2.0], [4.0]]), (dsrr, [[1.125], [1.5], [4.5]])]
    assert goals.at_level("dsrr", "p50")({"cases": [run.describe(case, rounds, {})]}) == 1.125
