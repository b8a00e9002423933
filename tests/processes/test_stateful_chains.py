"""Short chains whose functions use the store: as one task they read, write and tell the same."""

from __future__ import annotations

import itertools
import time
from functools import partial

import numpy as np
import pytest

import cloudburst_nb as cb
from cloudburst_nb import starting
from cloudburst_runtime.config import Config
from cloudburst_runtime.errors import LatticeMismatch
from cloudburst_runtime.executor.catalog import APART_SHARE
from cloudburst_runtime.laps import unfolded
from cloudburst_runtime.messages import Intake
from tests.processes.test_short_dags import LIMIT, as_one_task
from tests.processes.watching import eventually

FUSE_MS = 100.0
"""On a slow machine, to wait for the store takes longer than a DAG may by default."""


@pytest.fixture(autouse=True)
def patient(alone, monkeypatch):
    monkeypatch.setattr(starting, "Config", partial(Config, fuse_ms=FUSE_MS))
    cb.up(executors=2)


@pytest.mark.parametrize("level", [None, "sk", "mk", "dsrr", "dsc", "atomic"])
def test_each_step_finds_what_was_written_before_and_has_its_own_reads(level):
    @cb.function
    def writes(cloudburst, key):
        cloudburst.put(key, key)
        return key

    @cb.function
    def reads(cloudburst, key):
        return [cloudburst.get(key) for _ in range(3)], cloudburst.consistency

    dag = cb.dag("stateful", writes >> reads >> cb.function(lambda *given: given, name="last"))
    keys = map(str, itertools.count())
    future = as_one_task(lambda: dag(next(keys), consistency=level))
    [key, *again], told = future.get()
    assert (again, told, cb.get(key)) == ([key, key], level or "lww", key)
    intakes = [step.intake or Intake() for step in unfolded(future._result.steps)]
    assert [intake.hits + intake.misses for intake in intakes] == [0, 3, 0]


@pytest.mark.parametrize("level", [None, "dsrr", "dsc"])
def test_each_step_writes_once_though_the_chain_takes_long_after_all(level):
    def counts(cloudburst, key, seconds):
        cloudburst.put(key, 1, lattice="counter")
        time.sleep(seconds)
        return key, 0

    first, second = (cb.function(counts, name=name) for name in ("first", "second"))
    last = cb.function(lambda cloudburst, key, _: cloudburst.get(key), name="last")
    dag = cb.dag("counting", first >> second >> last)
    as_one_task(lambda: dag("warm", 0, consistency=level))
    future = dag("count", 1.5 * APART_SHARE * FUSE_MS / 1000, consistency=level)
    assert future.get(LIMIT) == 2
    assert (future._result.steps[0].laps is None) == (level is None), "only without a session it goes apart"


@pytest.mark.parametrize("seconds", [0, 1.5 * APART_SHARE * FUSE_MS / 1000])
def test_at_atomic_all_steps_writes_are_published_or_none(seconds):
    @cb.function
    def debits(cloudburst, amount, seconds):
        cloudburst.put("debit", amount)
        time.sleep(seconds)
        return amount

    credits = cb.function(lambda cloudburst, amount: cloudburst.put("credit", 6 // amount), name="credits")
    dag = cb.dag("books", debits >> credits)
    for amount in (3, 0):
        as_one_task(lambda: dag(1, 0, consistency="atomic"))
        with cb.session("atomic"):
            failure = dag(amount, seconds).exception(LIMIT)
            assert isinstance(failure, ZeroDivisionError) == (amount == 0)
            assert [cb.get("debit"), cb.get("credit")] == ([3, 2] if amount else [1, 6])


@pytest.mark.parametrize("in_place", [False, True])
def test_a_later_step_s_reference_has_what_an_earlier_step_wrote(in_place):
    writes = (
        (lambda value: cb.put("k", value))
        if in_place
        else (lambda cloudburst, value: cloudburst.put("k", value))
    )
    dag = cb.dag("referring", cb.function(writes, name="writes") >> cb.function(lambda k, _: k, name="reads"))
    cb.put("k", "before")
    as_one_task(lambda: dag(writes=[0], reads=[cb.ref("k")]))
    for value in range(1, 20):
        assert dag(writes=[value], reads=[cb.ref("k")]).get(LIMIT) == value


def test_a_later_step_waits_for_its_key_by_itself_and_the_earlier_one_runs_once():
    counts = cb.function(lambda cloudburst, key: cloudburst.put(key, 1, lattice="counter"), name="counts")
    dag = cb.dag("waiting", counts >> cb.function(lambda k, _: k, name="reads"))
    cb.put("there", 1)
    as_one_task(lambda: dag(counts=["warm"], reads=[cb.ref("there")]))
    future = dag(counts=["count"], reads=[cb.ref("later")], retries=0, output_key="out")
    eventually(lambda: cb.get("count", 0) == 1)
    assert (future.done(), cb.get("out", None)) == (False, None)
    cb.put("later", 2)
    assert (future.get(LIMIT), cb.get("out"), cb.get("count")) == (2, 2, 1)


@pytest.mark.parametrize("size", [1, 100_000, 2_000_000])
@pytest.mark.parametrize("level", [None, "dsc", "atomic"])
def test_who_has_a_result_finds_it_under_its_output_key(level, size):
    same = cb.function(lambda x: x, name="same")
    dag = cb.dag("keyed", cb.function(lambda fill: np.full(size, fill, np.uint8), name="makes") >> same)
    as_one_task(lambda: dag(0, output_key="warm", consistency=level))
    for fill, key in enumerate(["same", "same", "same", "same", "new1", "new2", "new3", "same"]):
        dag(fill, output_key=key, consistency=level).get(LIMIT)
        found = same(cb.ref(key)).get(LIMIT) if fill % 4 == 3 else cb.get(key)
        assert np.array_equal(found, np.full(size, fill))


def test_one_whose_output_key_refuses_the_result_still_tells_what_its_functions_did():
    def says(word):
        print(word)
        return word + "!"

    first, second = (cb.function(says, name=name) for name in ("first", "second"))
    dag = cb.dag("refused", first >> second)
    quiet = cb.dag("quiet", cb.function(lambda: 1, name="one") >> cb.function(lambda x: x, name="same"))
    cb.put("taken", {1})
    as_one_task(lambda: quiet(output_key="free"))
    for _ in range(Config().fuse_after):
        dag("warm").get(LIMIT)
    loud, silent = dag("hello", output_key="taken"), quiet(output_key="taken")
    assert [type(each.exception(LIMIT)) for each in (loud, silent)] == [LatticeMismatch] * 2
    assert (loud.stdout, loud.node_states) == ("hello\nhello!\n", {"first": "done", "second": "failed"})
    assert silent.node_states == {"one": "done", "same": "failed"}


@pytest.mark.parametrize("level", [None, "dsrr", "dsc", "atomic"])
def test_a_class_that_is_built_from_the_store_is_a_step_like_others(level):
    @cb.function
    class Model:
        def __init__(self, cloudburst):
            self.factor, self.put = cloudburst.get("factor"), cloudburst.put

        def run(self, x):
            self.put("last", x)
            return self.factor * x

    cb.put("factor", 3)
    dag, numbers = cb.dag("served", cb.function(abs) >> Model), itertools.count()
    assert as_one_task(lambda: dag(next(numbers), consistency=level)).get() == 3 * cb.get("last")
    burst = [dag(x, consistency=level) for x in range(100)]  # the other executor builds it amid one task
    assert [each.get(LIMIT) for each in burst] == [3 * x for x in range(100)]
