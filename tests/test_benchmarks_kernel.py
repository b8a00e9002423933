"""The benchmarks' cases of the notebook, in one real kernel."""

from __future__ import annotations

import tempfile
from collections.abc import Iterator

import pytest

from benchmarks.kernel import Kernel
from benchmarks.our_notebook import SHOWN
from benchmarks.stations import Station, StationError, descendants
from tests.processes.watching import eventually

pytestmark = pytest.mark.processes


@pytest.fixture(scope="module")
def kernel() -> Iterator[Kernel]:
    with tempfile.TemporaryDirectory() as home:
        made = Kernel("cloudburst", {}, home)
        yield made
        made.close()


def samples(kernel: Kernel, probe: str, *args: object) -> list[float]:
    return list(kernel.answer({"probe": probe, "args": args, "count": 1, "seconds": 0.01})["samples"])


def test_cells_and_displays_are_timed(kernel: Kernel) -> None:
    assert samples(kernel, "edited_cell")[0] > 0
    assert samples(kernel, "displayed_chain", 3)[0] > 0


def test_what_is_shown_is_shown_once_and_stays_watched(kernel: Kernel) -> None:
    for shown in SHOWN:
        assert samples(kernel, "resting_beside", shown, 0.01)[0] > 0
        assert samples(kernel, "noop_beside", shown, 0.01)[0] > 0
    kernel._execute("from cloudburst_nb.widgets.showing import displays")
    kernel._execute("for each in displays._shown: each.watched_until = 0")
    samples(kernel, "noop")
    watched = "sum(each.watched_until > 0 for each in displays._shown)"
    eventually(lambda: kernel._execute("", watched) == 3)


def test_a_peer_lives_in_a_kernel_too_which_survives_an_error_and_ends_with_its_station() -> None:
    station = Station("futures", {"in_kernel": True})
    try:
        with pytest.raises(StationError, match="TypeError"):
            station.block("noop", ("too much",), 1, 0.01)
        assert station.block("noop", (), 1, 0.01)
        family = descendants(station._process.pid)
        assert any("ipykernel_launcher" in each.cmdline() for each in family)
    finally:
        station.close()
    assert not any(each.is_running() for each in family)


def test_a_kernel_that_ends_is_not_waited_for() -> None:
    with tempfile.TemporaryDirectory() as home:
        doomed = Kernel("futures", {}, home)
        with pytest.raises(StationError, match="has ended"):
            doomed._execute("import os; contender.stop(); os._exit(1)")
        with pytest.raises(StationError, match="has ended"):
            doomed.close()
