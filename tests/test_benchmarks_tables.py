"""From samples to figures, the table, the page and its picture."""

from __future__ import annotations

import json
import os
import re
from pathlib import Path
from typing import Any

import pytest

from benchmarks import report, run, table
from benchmarks.case import Case
from benchmarks.cases.stages import GROUP as STAGES
from benchmarks.picture import bars, colours_of, curves
from tests.benchmarking import entry, result_of

# ---------------------------------------------------------------- describing


def described() -> dict[str, Any]:
    measured = [
        (entry("limit", "limit, two cores"), [[10e-6], [20e-6]]),
        (entry("beside", "limit, one core"), [[5e-6], [5e-6]]),
        (entry("ours", "cloudburst-nb"), [[20e-6, 20e-6], [40e-6, 40e-6]]),
        (entry("peer", "slow"), [[1e-3], [1e-3]]),
        (entry("peer", "fast"), [[80e-6], [160e-6]]),
    ]
    case = Case("Calls", "no-op call", each="call", series="chain length", size=1)
    return run.describe(case, measured, {"broken": "it | did\nnot answer"})


def test_figures_come_with_ratios_to_limit_and_best_peer() -> None:
    rows = {row["label"]: row for row in described()["rows"]}
    ours = rows["cloudburst-nb"]
    assert ours["to_limit"] == pytest.approx({"p50": 2.0, "low": 2.0, "high": 2.0})
    assert ours["to_beside"]["p50"] == pytest.approx(6.0)
    assert ours["to_best_peer"]["p50"] == pytest.approx(0.25)
    assert described()["best_peer"] == "fast"


def test_a_result_is_json_and_says_nothing_of_whose_machine_it_was() -> None:
    result = result_of(described())
    assert json.loads(json.dumps(result)) == result
    assert os.uname().nodename not in json.dumps(result["machine"]).split('"')


def test_the_table_has_every_row_its_ratios_and_who_was_missing() -> None:
    text = table.table(result_of(described()))
    assert re.search(
        r"cloudburst-nb +20\.0 µs +40\.0 µs +40\.0 µs +20\.0 µs … 40\.0 µs +2\.00 +6\.00 +0\.25", text
    )
    assert "gone did not take part: gone is not installed" in text
    assert "50,000 a second by cloudburst-nb" in text
    assert "broken: it | did" in text


@pytest.mark.parametrize(
    ("value", "unit", "text"),
    [
        (0.0, "s", "0.00 ns"),
        (9.996e-7, "s", "1.00 µs"),
        (0.99999, "s", "1.00 s"),
        (512.0, "B", "512 B"),
        (0.0, "core", "0.000 %"),
        (688.2, "/s", "688 /s"),
    ],
)
def test_figures_have_their_units(value: float, unit: str, text: str) -> None:
    assert table.figure_text(value, unit) == text


# ---------------------------------------------------------------- the page


def grown(size: int, p50: float, limit: float, *peers: float) -> dict[str, Any]:
    case = Case("Growth", f"keys: {size}", series="keys", size=size)
    rows = [(entry("limit", "limit"), [[limit]] * 3), (entry("ours", "us"), [[0.9 * p50], [p50], [2 * p50]])]
    return run.describe(case, rows + [(entry("peer", "them"), [[peer]] * 3) for peer in peers], {})


def test_growth_is_told_without_the_machines_drift() -> None:
    page = report.page(result_of(grown(1_000, 10e-6, 5e-6), grown(10_000, 30e-6, 10e-6)))
    assert "| 1,000 | 10.0 µs | 20.0 µs | 20.0 µs | 9.00 µs … 20.0 µs | 2.00 | 1.00 |\n" in page
    assert "| 10,000 | 30.0 µs | 60.0 µs | 60.0 µs | 27.0 µs … 60.0 µs | 3.00 | 1.50 |\n" in page


def test_growth_has_the_best_peer_where_there_is_one() -> None:
    page = report.page(result_of(grown(1_000, 10e-6, 5e-6, 40e-6), grown(10_000, 30e-6, 10e-6)))
    assert "| 2.00 | 1.00 | them | 0.25 |\n" in page
    assert "| 3.00 | 1.50 |  |  |\n" in page


def test_a_point_that_failed_has_its_note_in_the_page() -> None:
    failed = run.describe(Case("Growth", "x", series="keys", size=7), [], {"us": "no answer"})
    page = report.page(result_of(grown(1, 1e-6, 1e-6), failed))
    assert "| 7 |  |  |  |  |  |  |\n" in page
    assert "7: no answer" in page


def test_page_and_picture_are_written_from_the_figures_alone(tmp_path: Path) -> None:
    figures = tmp_path / "bench.json"
    figures.write_text(json.dumps(result_of(described(), grown(1, 1e-6, 1e-6))))
    report.main([str(figures), "--docs", str(tmp_path / "docs")])
    page = (tmp_path / "docs" / "benchmarks.md").read_text()
    assert "| cloudburst-nb | 20.0 µs |" in page
    assert "*did not take part: gone is not installed*" in page
    assert "it \\| did not answer" in page
    assert (tmp_path / "docs" / "images" / "benchmarks.png").read_bytes().startswith(b"\x89PNG")
    report.main([str(tmp_path / "docs" / report.FIGURES), "--docs", str(tmp_path / "again")])
    assert (tmp_path / "again" / "benchmarks.md").read_text() == page


def test_a_peer_that_seems_to_take_less_than_no_time_is_not_the_best() -> None:
    noisy, plain = (entry("peer", "noisy"), [[-5e-4]]), (entry("peer", "plain"), [[5e-4]])
    assert run.best_peer([noisy, plain]) == plain


def test_the_picture_takes_points_and_bars_from_the_cases() -> None:
    result = result_of(described())
    assert curves(result, "chain length", ("peer",)) == {"slow": [(1, 1e-3)], "fast": [(1, 80e-6)]}
    assert bars(result, "no-op")[1][0] == ("limit, two cores", 10e-6)
    assert bars(result, "of which there is none") == ("of which there is none", [])
    staged = {**described(), "group": STAGES, "name": "a stage of a no-op"}
    assert bars(result_of(staged, described()), "no-op") == bars(result, "no-op")
    colours = colours_of(result)
    assert len({colours["slow"], colours["fast"], colours["cloudburst-nb"]}) == 3
