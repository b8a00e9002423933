"""A run that makes data faster than it is recorded waits for its recorder."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import cloudburst_nb as cb
from cloudburst_nb.records import pacing
from cloudburst_nb.records.folder import Log
from cloudburst_nb.records.record import read

pytestmark = pytest.mark.processes


@pytest.fixture(autouse=True)
def running(alone: None) -> Iterator[None]:
    with cb.up(executors=2):
        yield


class Gate(threading.Event):
    """Until it is set, nothing is written. Counts how often a run is to keep the recorder's pace."""

    paced = 0


HEAVY = np.ones(100_000)


@pytest.fixture
def gate(monkeypatch: pytest.MonkeyPatch) -> Gate:
    """Each `HEAVY` value is a lot of its own."""
    gate, append, keep = Gate(), Log.append, pacing.Pace.keep

    def appended(log: Log, entries: Any) -> None:
        assert gate.wait(60), "the run has waited for the writer"
        append(log, entries)

    def kept(pace: pacing.Pace, timeout: float | None) -> None:
        gate.paced += 1
        keep(pace, timeout)

    monkeypatch.setattr(pacing, "LOT_BYTES", HEAVY.nbytes)
    monkeypatch.setattr(pacing, "STILL_S", 100.0)
    monkeypatch.setattr(Log, "append", appended)
    monkeypatch.setattr(pacing.Pace, "keep", kept)
    return gate


@pytest.mark.parametrize("how", ["put", "argument", "result", "reference"])
def test_a_run_does_not_get_far_ahead_of_its_record(gate: Gate, tmp_path: Path, how: str) -> None:
    cb.put("set", set(range(5_000)))  # heavy as objects, not as bytes
    call, made = cb.function(lambda given, length: np.random.rand(length), name="drawn"), []
    act = {
        "put": lambda: cb.put("heavy", HEAVY),
        "argument": lambda: call(HEAVY + len(made), 1).get(60),
        "result": lambda: call(0, len(HEAVY)).get(60),
        "reference": lambda: call(cb.ref("set"), 1).get(60),
    }[how]
    with cb.record(tmp_path / "r"):
        threading.Timer(0.3, gate.set).start()
        for _ in range(20):
            act()
            made.append(gate.is_set())
    assert made.count(False) <= 6 <= gate.paced


def test_but_it_goes_on_while_the_writer_stands_still(
    gate: Gate, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(pacing, "STILL_S", 0.01)
    length = cb.function(lambda given: len(given), name="length")
    with cb.record(tmp_path / "r"):
        for number in range(10):
            length(HEAVY + number).get(60)
        gate.set()
    assert len(read(tmp_path / "r").calls) == 10


@pytest.mark.parametrize("lattice", ["lww", "causal"])
def test_and_an_array_that_is_read_again_takes_no_more_room(gate: Gate, tmp_path: Path, lattice: str) -> None:
    cb.put("heavy", HEAVY, lattice)
    with cb.record(tmp_path / "r"):
        for _ in range(10):
            cb.get("heavy")
        gate.set()
    assert gate.paced == 1


def test_and_a_time_out_ends_the_wait(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(pacing, "LOT_BYTES", 1)
    pace = pacing.Pace(threading.Event)
    for _ in range(2):
        pace.count(())
        pace.keep(0.01)
    assert pace.is_due, "whoever comes next waits"
