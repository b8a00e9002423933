"""What is remembered of calls that are over."""

from __future__ import annotations

import threading
import tracemalloc
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudburst_nb.journal import NEW_MAX, RECENT_MAX, TARGETS_MAX, Calls, Journal
from cloudburst_runtime.messages import Arrival, Failure, Intake, Result, Step

GOOD = Result(1, 0, None, [])
LIMIT = 10.0


def test_failures_are_counted_and_cancelled_calls_are_none() -> None:
    journal = Journal()
    journal.note("f", [], 0.0, 2.0, GOOD)
    journal.note("f", [], 0.0, 9.0, Result(2, 0, None, [], Failure("user", "no")))
    journal.note("f", [], 0.0, 9.0, Result(3, 0, None, [], Failure("CallCancelled", "no")))
    assert journal.of("f") == Calls(3, 1, 2.0, 2.0)
    assert journal.of("g") == Calls(0, 0, None, None)


@given(st.lists(st.floats(0, 1e6), min_size=1, max_size=300))
def test_percentiles_are_measured_values_that_so_many_do_not_exceed(spent: list[float]) -> None:
    journal = Journal()
    for each in spent:
        journal.note("f", [], 0.0, each, GOOD)
    found = journal.of("f")
    for share, value in ((0.5, found.p50_ms), (0.99, found.p99_ms)):
        assert value in spent
        assert sum(each <= value for each in spent) >= share * len(spent)
        assert sum(each < value for each in spent) < share * len(spent)


def test_the_steps_of_a_large_dag_take_little_memory_and_come_back_as_they_were() -> None:
    def steps(at: float) -> list[Step]:
        intakes = [Intake(at / 2, [Arrival(node, 5, at + node)]) for node in range(100)]
        return [Step(node, "e1", at + 1, at + 2, at + 3, intake=each) for node, each in enumerate(intakes)]

    journal, names = Journal(), [f"f{node}" for node in range(100)]
    tracemalloc.start()
    try:
        for number in range(100):
            journal.note("dag", names, 0.0, 1.0, Result(number, 0, None, steps(number + 0.1)))
        journal.settle()
        taken = tracemalloc.get_traced_memory()[0]
    finally:
        tracemalloc.stop()
    assert taken / (100 * 100) < 200
    assert journal.recent("dag")[-1].steps == steps(99.1)


def test_it_is_bounded() -> None:
    journal = Journal()
    for index in range(RECENT_MAX + 10):
        journal.note("f", [], 0.0, float(index), GOOD)
    assert journal.of("f").calls == RECENT_MAX + 10
    assert len(journal._records["f"].recent) == RECENT_MAX
    for index in range(TARGETS_MAX):
        journal.note(f"g{index}", [], 0.0, 1.0, GOOD)
    journal.settle()
    assert len(journal._records) == TARGETS_MAX
    assert journal.of("f").calls == 0


def test_a_function_that_is_in_use_is_not_forgotten_for_many_that_were_called_once() -> None:
    journal = Journal()
    for index in range(TARGETS_MAX + 10):
        journal.note("f", [], 0.0, 1.0, GOOD)
        journal.note(f"g{index}", [], 0.0, 1.0, GOOD)
    assert (journal.of("f").calls, journal.of("g0").calls) == (TARGETS_MAX + 10, 0)


def test_nothing_that_a_call_showed_is_kept() -> None:
    journal = Journal()
    for node in range(2):
        steps = [Step(each, "e1", 0, 0, 1, figures=[b"PNG"]) for each in range(node + 1)]
        journal.note("f", ["a", "b"], 0.0, 1.0, Result(1, 0, None, steps))
    assert [step.figures for call in journal.recent("f") for step in call.steps] == [None] * 3


class Slow(Journal):
    """Another thread is entering a call, until it is told to go on."""

    def __init__(self) -> None:
        super().__init__()
        self.begun, self.on = threading.Event(), threading.Event()
        self.note("f", [], 0.0, 1.0, GOOD)
        threading.Thread(target=self.settle, daemon=True).start()
        assert self.begun.wait(LIMIT)

    def _record(self, target: str) -> Any:
        self.begun.set()
        assert self.on.wait(LIMIT)
        return super()._record(target)


@pytest.mark.parametrize("failure", [None, Failure("user", "no")])
def test_who_notes_a_call_does_not_wait_for_a_thread_that_enters_others(failure: Failure | None) -> None:
    """It has the client's lock, which a finalizer in that thread may need."""
    journal = Slow()
    for _ in range(NEW_MAX):
        journal.note("f", [], 0.0, 1.0, Result(2, 0, None, [], failure))
    assert not journal.on.is_set()
    journal.on.set()
    assert journal.counts() == {"f": NEW_MAX + 1}


def test_who_asks_is_told_of_calls_that_another_thread_is_entering() -> None:
    journal = Slow()
    threading.Timer(0.05, journal.on.set).start()
    assert journal.counts() == {"f": 1}
