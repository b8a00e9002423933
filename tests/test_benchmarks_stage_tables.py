"""The stages of awaited and slow no-ops, and of gets and puts that ask the store."""

from __future__ import annotations

import gzip
import json
import tracemalloc
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from benchmarks import key_memory, latency_page, run, store_stages
from benchmarks.__main__ import chosen
from benchmarks.case import FULL, Case
from benchmarks.cases.stages import GROUP, OPERATIONS, key_title, noop_title, operation_title
from benchmarks.cases.store import HELD, USES
from benchmarks.chosen import row
from benchmarks.measure import Operation
from benchmarks.noop_stages import AWAITED, SLOWEST, USUAL, Kept, part
from cloudburst_runtime.shell.tracing import STAGES
from tests.benchmarking import TINY, entry, result_of


def case(name: str, us: float) -> dict[str, Any]:
    return run.describe(Case(GROUP, name), [(entry("ours", "cloudburst-nb"), [[us * 1e-6]])], {})


def page(*cases: dict[str, Any]) -> str:
    return latency_page.page(result_of(*(case(name, 5) for name in STAGES), *cases))


def test_the_slowest_hundredth_has_means_and_resume_has_what_no_stamp_has() -> None:
    kept = Kept(1_000, 600.0)
    for number in range(200):  # fewer than it has room for
        stages = {"request": 41.0 if number == 7 else 1.0, "reply": {50: 21.0, 60: 5.0}.get(number, 1.0)}
        kept.note(sum(stages.values()) + 2.0, SimpleNamespace(timings={"stages": {**stages, "resume": 0.5}}))
    names = ("request", "reply", "resume")
    assert [kept.medians(USUAL)[part(USUAL, name)] for name in names] == [1.0, 1.0, 2.0]
    assert [kept.slowest()[part(SLOWEST, name)] for name in names] == [21.0, 11.0, 2.0]


@pytest.mark.parametrize(("count", "seconds"), [(1, 600.0), (1_000, -1.0)])
def test_a_block_of_noops_ends_by_count_and_by_time_but_has_a_call(count: int, seconds: float) -> None:
    kept = Kept(count, seconds)
    assert kept.wants_more()
    kept.note(1.0, None)
    assert not kept.wants_more()


def test_an_operation_that_does_without_the_store_has_no_stages() -> None:
    ends = memoryview(bytearray(8 * len(store_stages.STAGES))).cast("d")
    with pytest.raises(ValueError, match="not asked"):
        store_stages.stages_of(Operation(lambda: None), ends, 1, 1.0)


def test_the_page_says_which_stages_have_the_excess_of_the_slowest_calls() -> None:
    other = {(SLOWEST, "reply"): 45, (SLOWEST, "request"): 25, (SLOWEST, "end"): 6, (AWAITED, "reply"): 7}
    measured = [
        case(noop_title(column, name), other.get((column, name), 5))
        for column in (USUAL, AWAITED, SLOWEST)
        for name in STAGES
    ]
    made = page(*measured)
    assert "| **reply** | 5.00 µs | 7.00 µs | 45.0 µs | 40.0 µs |" in made
    assert "| the sum | 70.0 µs | 72.0 µs | 131 µs | 61.0 µs |" in made
    assert "most is in **reply** (40.0 µs), **request** (20.0 µs), **end** (1.00 µs)." in made
    assert "## The stages of awaited" not in page(*measured[:-1])


def test_the_page_has_a_column_for_each_operation_whose_stages_were_all_measured() -> None:
    first, second, _ = OPERATIONS
    measured = [case(operation_title(each, name), 10) for each in OPERATIONS for name in store_stages.STAGES]
    made = page(*measured[:-1])
    assert f"| stage | {first} | {second} |\n" in made
    assert "| the sum of the medians | 90.0 µs | 90.0 µs |" in made
    assert "## The stages of a get" not in page()


def test_the_page_has_the_parts_of_a_key_in_bytes() -> None:
    measured = [case(key_title(use, name), 10e6) for use in USES for name in key_memory.PARTS]
    made = page(*measured[1:])
    assert f"| part | {HELD} |\n" in made
    assert "| the sum | 80 B |" in made
    assert "## What the memory of a key" not in page()


def test_the_parts_of_a_key_are_what_the_allocator_has_given_out(monkeypatch: pytest.MonkeyPatch) -> None:
    keys, given, size = 1_000, [], key_memory._size

    def noting(*args: Any) -> int:
        given.append(tracemalloc.get_traced_memory()[0])
        return size(*args)

    key_memory.parts_of(1, 2, True)  # whatever is made once
    monkeypatch.setattr(key_memory, "_size", noting)
    tracemalloc.start()
    try:
        parts = key_memory.parts_of(keys, 2, True)
    finally:
        tracemalloc.stop()
    assert all(parts.values())
    assert 0.9 < sum(parts.values()) * keys / given[0] < 1.02


def test_the_published_figures_make_the_tables_that_the_reasons_point_to() -> None:
    figures = (Path(__file__).parents[1] / "docs" / "figures.json.gz").read_bytes()
    made = latency_page.page(json.loads(gzip.decompress(figures)))
    assert "## The stages of awaited and slow no-ops" in made
    assert "## The stages of a get or put that asks the store" in made
    assert "## What the memory of a key is made of" in made


def test_the_operations_are_those_of_the_goals() -> None:
    timed = {(each.probe, *each.args) for each in chosen(FULL, "Store: ")}
    assert set(OPERATIONS.values()) <= timed


@pytest.mark.processes
def test_all_stages_are_taken_of_a_real_runtime_and_only_a_put_is_told() -> None:
    wanted = [each for each in chosen(FULL, GROUP) if each.probe in ("noop_stage", "operation_stage")]
    result = run.Bench(TINY, [], lambda line: None).run(wanted)
    assert not any(each["notes"] for each in result["cases"])

    def took(name: str) -> float:
        found = row(result, name)
        assert found is not None
        return float(found["p50"])

    for column in (USUAL, AWAITED, SLOWEST):
        assert all(took(noop_title(column, name)) > 0 for name in ("encode", "run", "resume"))
    for each in OPERATIONS:
        assert all(took(operation_title(each, name)) > 0 for name in ("ask", "serve", "read", "resolve"))
    assert [took(operation_title(each, "tell")) > 0 for each in OPERATIONS] == [False, True, False]
