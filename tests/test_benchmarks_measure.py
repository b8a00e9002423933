"""The benchmarks' arithmetic, and the loop that takes the time."""

from __future__ import annotations

import pytest

from benchmarks import measure
from tests.benchmarking import FakeClock


def test_percentiles_are_nearest_ranks() -> None:
    ordered = [float(number) for number in range(1, 101)]
    assert [measure.percentile(ordered, share) for share in (0.5, 0.95, 0.99, 1.0)] == [50, 95, 99, 100]
    assert measure.percentile([7.0], 0.5) == measure.percentile([7.0], 0.99) == 7.0
    with pytest.raises(ValueError, match="no sample"):
        measure.percentile([], 0.5)


def test_the_spread_is_that_of_the_rounds_medians_not_of_the_samples() -> None:
    figures = measure.figures([[1.0, 2.0, 90.0], [4.0, 4.0, 4.0]])
    assert (figures.low, figures.high, figures.samples) == (2.0, 4.0, 6)


def test_a_ratio_is_taken_within_rounds_so_that_drift_cancels() -> None:
    slow_then_fast = [[4.0], [40.0], [8.0]]
    limit = [[2.0], [20.0], [2.0]]
    assert measure.ratio(slow_then_fast, limit) == measure.Ratio(2.0, 2.0, 4.0)
    assert measure.ratio([[1.0]], [[0.0]]) is None
    assert measure.ratio([[4.0], [9.0]], [[2.0]]) == measure.Ratio(2.0, 2.0, 2.0)


def test_a_block_ends_by_count_and_by_time_but_has_a_sample() -> None:
    calls: list[int] = []
    probe = measure.timed(lambda: calls.append(1))
    assert len(probe(7, 1e6)) == len(calls) == 7
    assert len(probe(1_000_000, 0.0)) == 1


def test_a_sample_is_of_one_operation_and_excludes_what_comes_before(monkeypatch: pytest.MonkeyPatch) -> None:
    clock = FakeClock()
    monkeypatch.setattr(measure.time, "perf_counter", clock)
    probe = measure.timed(lambda: clock.pass_(10.0), before=lambda: clock.pass_(100.0), each=5)
    assert probe(3, 1e6) == [2.0, 2.0, 2.0]


def test_a_wrong_result_is_no_result() -> None:
    probe = measure.timed(lambda: 41, expect=42)
    with pytest.raises(ValueError, match="41, not 42"):
        probe(3, 1.0)
