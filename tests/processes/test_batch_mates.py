"""The first request of a batch asks the store for all: none of the others is the worse for that."""

from __future__ import annotations

import contextlib
import time

import pytest

import cloudburst_nb as cb
from tests.processes.watching import eventually, runtime

LIMIT = 20.0


@pytest.fixture(scope="module", autouse=True)
def client():
    with runtime(executors_min=1, executors_max=1) as made:
        yield made


@contextlib.contextmanager
def held_up(client, gate, count):
    """The only executor is busy until so many calls wait there."""

    @cb.function
    def hold(cloudburst, gate):
        while cloudburst.get(gate) is None:
            time.sleep(0.01)

    eventually(hold(gate).running)
    yield
    eventually(lambda: client.status().executors[0].queued >= count)
    cb.put(gate, True)


@pytest.mark.parametrize("asks", ["get", "recv"])
def test_a_batch_goes_on_for_the_others_when_its_first_request_is_cancelled(client, asks):
    @cb.function(batching=True)
    def patient(cloudburst, gates):
        cloudburst.progress(0.5, f"{len(gates)} at once")
        while cloudburst.get(gates[0]) is None:
            time.sleep(0.01)
        began = time.monotonic()
        cloudburst.recv(0.05) if asks == "recv" else cloudburst.get("never read before")
        return [asks != "recv" or time.monotonic() - began > 0.04] * len(gates)

    with held_up(client, f"before/{asks}", 10):
        futures = patient.map([asks] * 10)
    eventually(lambda: {future.progress for future in futures} == {(0.5, "10 at once")})
    assert futures[0].cancel()
    cb.put(asks, True)
    assert cb.gather(futures[1:], timeout=LIMIT) == [True] * 9


def test_what_follows_a_batch_replaces_the_siblings_which_that_has_read(client):
    @cb.function(batching=True)
    def look_up(cloudburst, keys):
        return [(key, cloudburst.get(key), len(keys)) for key in keys]

    @cb.function
    def count_on(cloudburst, key, value, size):
        cloudburst.put(key, value + 1, lattice="causal")
        return size

    dag, keys = cb.dag("counting-on", look_up >> count_on), [f"siblings/{number}" for number in range(5)]
    for key in keys:
        cb.put(key, 0, lattice="causal")
    with held_up(client, "before/siblings", 5):
        futures = [dag(key) for key in keys]
    assert cb.gather(futures, timeout=LIMIT) == [5] * 5
    assert [cb.get(key, siblings=True) for key in keys] == [[1]] * 5
