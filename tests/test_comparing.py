"""Two records of one notebook, cell by cell: what is compared with what. Nothing runs here."""

from __future__ import annotations

from pathlib import Path

import numpy as np
import pytest

from cloudburst_nb.records.comparing import TAG, compare, first_divergence
from cloudburst_nb.records.difference import Tolerance
from cloudburst_nb.records.folder import Files
from cloudburst_nb.records.format import Called, Cell, Head, Kept, KeptFailure, KeptStep, Shown
from cloudburst_nb.records.record import Record
from cloudburst_runtime.values import encode


def record(*sources: str) -> Record:
    """Of cells that each show their source."""
    cells = [
        Cell(number, source, source, outputs=[Shown("text", source)])
        for number, source in enumerate(sources, 1)
    ]
    return Record(Files(Path("nowhere")), Head(), cells=cells)


@pytest.mark.parametrize(
    ("then", "now", "states"),
    [
        ("abc", "abc", ["same", "same", "same"]),
        ("abc", "axbc", ["same", "new", "same", "same"]),
        ("abc", "bc", ["missing", "same", "same"]),
        ("abc", "axc", ["same", "different", "same"]),
        ("abc", "a", ["same", "missing", "missing"]),
        ("", "a", ["new"]),
    ],
)
def test_a_cell_more_or_less_does_not_shift_the_others(then: str, now: str, states: list[str]) -> None:
    report = compare(record(*then), record(*now))
    assert [row.state for row in report.rows] == states
    assert report.ok == (then == now)


TIMED = "{}\nCPU times: user {} ms, sys: 0 ns, total: {} ms\nWall time: {} s\n"
TIMEIT = "{} μs ± {} ns per loop (mean ± std. dev. of 7 runs, {},000 loops each)\n"


def test_how_long_a_timed_cell_took_is_no_result() -> None:
    then = record(TIMED.format("loss 0.5", 3.4, 3.4, 1), TIMEIT.format(40.9, 9, 10))
    now = record(TIMED.format("loss 0.7", 2, 2.25, 3), TIMEIT.format(1.23, 45, 100))
    then.cells[0].source = now.cells[0].source = "%%time\nfit()"
    then.cells[1].source = now.cells[1].source = "%timeit fit()"
    fitted, timed = compare(then, now).rows
    assert (fitted.state, len(fitted.details)) == ("different", 1)
    assert "0.5" in fitted.details[0]
    assert "CPU" not in fitted.details[0]
    assert timed.state == "same"


def calls(*messages: str) -> Record:
    """Of two cells, the first of them tagged, with a call in each that fails with its message."""
    found = record("clock().get()", "score().get()")
    found.cells[0].tags = [TAG]
    for index, message in enumerate(messages):
        found.cells[index].count = index + 1
        step = KeptStep(0, "e1", 0.0, 0.0, 0.0, "f", 1, failure=KeptFailure("ValueError", message))
        call = Called(
            index,
            1,
            index,
            "function",
            "f",
            0.0,
            0.0,
            [],
            [("f", 1, None, False)],
            cell=index + 1,
            steps=[step],
        )
        found.calls.append(call)
    return found


def test_a_call_of_a_cell_that_may_differ_does_not_explain_a_difference() -> None:
    found = first_divergence(calls("noon", "3"), calls("midnight", "4"))
    assert found is not None
    assert (found.call, found.what) == (1, "ValueError: 3 → ValueError: 4")
    assert first_divergence(calls("noon", "3"), calls("midnight", "3")) is None


def returning(*values: object) -> Record:
    """With a call for each of two values, which returns it."""
    found = calls("", "")
    found.cells[0].tags = []
    for call, value in zip(found.calls, map(encode, values), strict=True):
        parts = [value.data, *map(bytes, value.buffers)]
        call.value = Kept(str(hash(tuple(parts))), [*parts])
    return found


def test_a_long_array_within_the_tolerance_does_not_explain_a_difference() -> None:
    then, far = np.zeros(1000), np.zeros(1000)
    far[700] = 1.0
    found = first_divergence(returning(then, then), returning(then + 1e-9, far), Tolerance(absolute=1e-6))
    assert found is not None
    assert (found.call, found.details) == (
        1,
        ("[700]: 0.0 → 1.0 (1 of 1,000 elements differ, by at most 1)",),
    )
