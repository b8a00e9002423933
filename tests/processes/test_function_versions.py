"""Versions of a function: which one a call runs."""

from __future__ import annotations

import gc
import os
import time

import pytest

import cloudburst_nb as cb
from cloudburst_nb import runtimes
from cloudburst_nb.errors import FunctionNotFound
from tests.packing import cell
from tests.processes.watching import eventually

pytestmark = pytest.mark.usefixtures("client")

LIMIT = 20.0


@cb.function
def from_elsewhere():
    return True


def test_a_registered_again_function_is_used_from_the_next_call_on():
    def make(n):
        def answer():
            return n

        return cb.function(answer)

    for n in range(1, 6):
        made = make(n)
        assert cb.gather([made() for _ in range(6)], timeout=LIMIT) == [n] * 6
        assert made.version == n
    assert cb.get_function("answer")().get(LIMIT) == 5


def test_executors_keep_nothing_of_versions_that_were_replaced():
    class Captured:
        pass

    def make():
        captured = Captured()

        def count():
            gc.collect()
            return captured and sum(type(each).__name__ == "Captured" for each in gc.get_objects())

        return cb.function(count)

    counts = [cb.gather([made() for _ in range(6)], timeout=LIMIT) for made in (make() for _ in range(12))]
    assert max(counts[-1]) <= 2  # its own, and the one before until something else is loaded


def test_nor_of_their_classes_that_an_annotation_has_named():
    text = """
        import gc
        from typing import Optional
        class Named: pass
        def count(given: Optional[Named] = None):
            gc.collect()
            return sum(isinstance(each, type) and each.__name__ == "Named" for each in gc.get_objects())
        """
    for _ in range(12):
        counts = cb.gather(cb.function(cell(text)["count"]).map([None] * 6), timeout=LIMIT)
    assert max(counts) <= 2


def test_a_call_in_flight_finishes_on_the_old_version():
    def old(cloudburst):
        cloudburst.put("calls/old-runs", 1)
        while cloudburst.get("calls/go") is None:
            time.sleep(0.005)
        return "old"

    def new(cloudburst):
        return "new"

    in_flight = cb.function(old, name="swapped")()
    eventually(lambda: cb.get("calls/old-runs", None))
    swapped = cb.function(new, name="swapped")
    assert swapped.version == 2
    assert [swapped().get(LIMIT) for _ in range(4)] == ["new"] * 4
    cb.put("calls/go", 1)
    assert in_flight.get(LIMIT) == "old"


def test_calls_that_wait_run_on_the_old_version_however_often_it_is_replaced():
    def make(version):
        def edited():
            time.sleep(0.2)
            return version

        return edited

    first = cb.function(make(0))
    first().get(LIMIT)
    waiting = [first() for _ in range(30)]
    for version in range(1, 12):
        cb.function(make(version))
    assert cb.gather(waiting, timeout=LIMIT) == [0] * len(waiting)
    assert cb.get_function("edited")().get(LIMIT) == 11


@pytest.mark.filterwarnings("ignore::cloudburst_nb.packaging.CapturedLargeValue")
def test_so_do_those_of_a_large_function_of_which_few_versions_are_kept():
    def make(version):
        weights = bytes([version]) * 3_000_000
        return cb.function(lambda x: weights[x], name="large")

    gate = cb.function(lambda x: x, name="gate")(cb.ref("calls/gate"))
    first = make(0)
    waiting = [first(gate) for _ in range(6)]
    for version in range(1, 25):
        make(version)
    cb.put("calls/gate", 0)
    assert cb.gather(waiting, timeout=LIMIT) == [0] * len(waiting)


def test_a_call_begins_where_its_function_was_registered_wherever_the_last_one_went():
    @cb.function
    def leave():
        os.chdir("/")

    @cb.function
    def where():
        return os.getcwd()

    cb.gather([leave() for _ in range(6)], timeout=LIMIT)
    assert set(cb.gather([where() for _ in range(6)], timeout=LIMIT)) == {os.getcwd()}


def test_a_function_whose_directory_is_gone_runs_nowhere_else(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    place = cb.function(os.getcwd, name="place")
    monkeypatch.undo()
    tmp_path.rmdir()
    assert all(from_elsewhere().get(LIMIT) for _ in range(6))
    for _ in range(6):  # on each executor, and again
        with pytest.raises(FileNotFoundError, match=r"the notebook's directory .* is gone"):
            place().get(LIMIT)


def test_a_function_is_found_by_name_with_its_source():
    @cb.function
    def findable(x):
        return x + 1

    found = cb.get_function("findable")
    assert found(1).get(LIMIT) == 2
    assert "return x + 1" in found.source
    assert "findable" in cb.functions()
    with pytest.raises(FunctionNotFound, match="did you mean 'findable'"):
        cb.get_function("findabel")


def test_a_function_that_another_process_registered_runs_locally_too(client, monkeypatch):
    @cb.function
    class Power:
        def __init__(self, exponent):
            self.exponent = exponent

        def run(self, x):
            return x**self.exponent

    assert Power.bind(3)(2).get(LIMIT) == 8
    monkeypatch.delitem(runtimes.state.known, "Power")
    found = client.get_function("Power")
    assert found.raw is None
    assert found.local(2) == found(2).get(LIMIT) == 8


def test_what_another_process_registered_finds_the_library_for_what_it_calls(client, monkeypatch):
    @cb.function
    def read(cloudburst, key):
        return cloudburst.get(key)

    @cb.function
    def indirectly(key):
        return read(key)

    cb.put("calls/found", 5)
    assert indirectly("calls/found").get(LIMIT) == 5
    monkeypatch.delitem(runtimes.state.known, "indirectly")
    assert client.get_function("indirectly").local("calls/found") == 5
