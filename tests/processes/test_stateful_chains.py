"""Short chains whose functions use the store: as one task they read, write and tell the same."""

from __future__ import annotations

import itertools
import time
from functools import partial

import pytest

import cloudburst_nb as cb
from cloudburst_nb import starting
from cloudburst_runtime.config import Config
from cloudburst_runtime.executor.catalog import APART_SHARE
from cloudburst_runtime.laps import unfolded
from cloudburst_runtime.messages import Intake
from tests.processes.test_short_dags import LIMIT, as_one_task

FUSE_MS = 100.0
"""On a slow machine, to wait for the store takes longer than a DAG may by default."""


@pytest.fixture(autouse=True)
def patient(alone, monkeypatch):
    monkeypatch.setattr(starting, "Config", partial(Config, fuse_ms=FUSE_MS))
    cb.up(executors=2)


@pytest.mark.parametrize("level", [None, "sk", "mk", "dsrr", "dsc"])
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
