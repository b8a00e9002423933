"""The benchmarks' whole programs compute what they should, whoever runs them."""

from __future__ import annotations

import dataclasses
import itertools
import threading
import time
from types import SimpleNamespace

import pytest

from benchmarks import clients, programs, report, run
from benchmarks.__main__ import chosen
from benchmarks.case import FULL, Case
from tests.benchmarking import TINY

SMALL = {
    "shuffle": (3, 8_000),
    "in_rounds": ((0.001, 0.0), (0.0, 0.002)),
    "refilled": (2, 0.001, 0.0, 0.002, 0.0, 0.0),
    "tree": ((2, 2), 0.001),
    "beside_server": (0.001, 0.001),
    "downloads": (2, 0.001, 0.001),
    "waits": (20, 2, 0.001),
    "waits_in_rounds": (2, 2, 0.001),
    "behind_own": (0.001, 0.001),
    "beside_map": (10, 0.001),
}


def _small(case: Case, args: tuple[object, ...]) -> Case:
    rows = tuple(dataclasses.replace(row, args=args) for row in case.rows)
    return dataclasses.replace(case, args=args, rows=rows, rounds=1)


@pytest.mark.processes
def test_whole_programs_run_against_a_real_runtime_and_a_pool() -> None:
    kinds = {case.probe: case for case in chosen(FULL, "Whole programs") + chosen(FULL, "Beside another")}
    wanted = [_small(case, SMALL[probe]) for probe, case in kinds.items()]
    result = run.Bench(TINY, ["futures"], lambda line: None).run(wanted)
    assert [case["notes"] for case in result["cases"]] == [{}] * len(SMALL)
    roles = [" ".join(row["role"] for row in case["rows"]) for case in result["cases"]]
    assert roles == [
        "limit ours ours peer",
        *["limit ours peer"] * 2,
        *["limit ours"] * 2,
        "limit ours peer",
        "limit ours ours peer",
        "limit ours peer",
        "ours peer",
        "ours",
    ]
    page = report.page(result)
    assert report.PROGRAMS_NOTE in page
    assert report.BESIDE_NOTE in page


@pytest.mark.processes
def test_code_travels_to_a_real_runtime_and_a_pool_that_cannot_take_it_is_left_out() -> None:
    wanted = [
        dataclasses.replace(case, args=(case.args[0], 2), rounds=1) for case in chosen(FULL, "Code that")
    ]
    result = run.Bench(TINY, ["futures"], lambda line: None).run(wanted)
    assert [([row["role"] for row in case["rows"]], case["notes"]) for case in result["cases"]] == [
        (["ours"], {})
    ] * 5
    assert report.CODE_NOTE in report.page(result)


@pytest.mark.processes
def test_a_stored_data_set_is_summed_also_without_shared_memory_and_after_a_restart() -> None:
    wanted = []
    for case in chosen(FULL, "A stored data set"):
        options = {**case.options, "full": 16 << 20} if "full" in case.options else case.options
        args, limit = (3, 200_000, *case.args[2:]), ("half_of_sums", (3, 200_000))
        wanted.append(dataclasses.replace(case, args=args, limit=limit, options=options, rounds=1))
    result = run.Bench(TINY, [], lambda line: None).run(wanted)
    assert [([row["role"] for row in case["rows"]], case["notes"]) for case in result["cases"]] == [
        (["limit", "ours"], {})
    ] * 5


def test_a_shuffle_sorts_all_numbers_of_all_map_tasks() -> None:
    outputs = [programs.split(seed, 800, 3) for seed in range(3)]
    numbers = sorted(number for output in outputs for part in output for number in part)
    ranges = [[number for number in numbers if int(number * 3) == index] for index in range(3)]
    expected = [(len(each), each[0], each[len(each) // 2], each[-1]) for each in ranges]
    assert len(numbers) == 300
    assert programs.shuffled(3, 800) == [programs.merge_at(index, *outputs) for index in range(3)] == expected


def test_the_next_call_is_made_when_one_has_ended() -> None:
    flying: list[float] = []
    counts: list[int] = []

    def take() -> float:
        counts.append(len(flying))
        return flying.pop()

    programs.refilling(flying.append, take, 3, [1.0, 2.0, 3.0, 4.0, 5.0])(1, 60.0)
    assert counts == [3, 3, 3, 2, 1]


def test_short_calls_beside_a_map_wait_for_no_other_and_are_bounded(monkeypatch: pytest.MonkeyPatch) -> None:
    made, over = itertools.count(1), threading.Event()

    def short(count: int, seconds: float) -> list[float]:
        if next(made) == 5:
            over.set()
        return [float(over.wait(60))]

    monkeypatch.setattr(clients, "SHORT_CALLS_MAX", 5)
    monkeypatch.setattr(clients, "together", lambda *_: over.wait(60) and time.sleep(0.05))
    probe = clients.amid_map(SimpleNamespace(address=lambda: "here"), "x", [None], short, [0.0])
    assert probe is not None
    assert probe(1, 0.0) == [1.0] * 5
