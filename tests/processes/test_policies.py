"""Which executor gets a call: policies, locality, GPUs."""

from __future__ import annotations

import os
import time

import pytest

import cloudburst_nb as cb
from tests.processes.watching import (
    eventually,
    runtime,
)

pytestmark = pytest.mark.usefixtures("alone")

LIMIT = 30.0


@pytest.mark.parametrize("policy", ["locality", "random", "round-robin"])
def test_every_policy_spreads_calls_over_the_executors(policy):
    with cb.up(executors=(3, 3), policy=policy) as client:
        eventually(lambda: len(client.status().executors) == 3)
        cb.put("policy/array", bytes(100_000))

        @cb.function
        def where(x=None):
            time.sleep(0.01)
            return os.getpid()

        assert len(set(cb.gather([where() for _ in range(30)], timeout=LIMIT))) == 3
        assert len(set(cb.gather([where(cb.ref("policy/array")) for _ in range(30)], timeout=LIMIT))) >= 1
        assert client.status().policy == policy


def test_locality_sends_calls_to_where_their_data_is_cached():
    with runtime(executors_min=3, locality_random_share=0.0) as client:
        eventually(lambda: len(client.status().executors) == 3)
        cb.put("local/array", bytes(1_000_000))

        @cb.function
        def where(x):
            return os.getpid()

        first = where(cb.ref("local/array")).get(LIMIT)
        assert len({where(cb.ref("local/array")).get(LIMIT) for _ in range(20)}) <= 2
        assert first in {executor.pid for executor in client.status().executors}


def test_where_a_new_key_is_cached_is_asked_only_once_a_function_has_read_it():
    with runtime(executors_min=1, executors_max=1) as client:  # another that joins would end the lease
        look = cb.function(lambda *values: len(values), name="look")

        def asks(*keys):
            assert look(*map(cb.ref, keys)).get(LIMIT) == len(keys)
            return any(key[3] == keys for key in client._shell.core.leases.held)

        look().get(LIMIT)
        for key in ("first", "new", "newer", "got"):
            cb.put(key, 1)
        cb.function(lambda cloudburst: cloudburst.get("got"), name="gets")().get(LIMIT)
        result = look()
        assert result.get(LIMIT) == 0
        assert [asks("new"), asks("new"), asks("newer", "got"), asks(result.key)] == [False, True, True, True]


def test_it_is_asked_again_once_the_store_makes_no_marks_any_more():
    with cb.up(executors=(1, 1), stores=(1, 2)) as client:
        look = cb.function(lambda *values: len(values), name="look")
        look().get(LIMIT)
        cb.put("first", 1)
        cb.put("second", 1)
        client.remove_store(client.add_store())
        cb.put("got", 1)
        cb.function(lambda cloudburst: cloudburst.get("got"), name="gets")().get(LIMIT)
        assert not client._shell.core.leases.are_unwatched(["got"])


def test_calls_whose_reference_one_executor_has_cached_are_spread_all_the_same():
    with runtime(executors_min=2, executors_max=2, locality_random_share=0.0) as client:
        eventually(lambda: len(client.status().executors) == 2)
        cb.put("local/data", 1)
        assert cb.function(lambda data: data, name="look")(cb.ref("local/data")).get(LIMIT) == 1
        where = cb.function(lambda data, later: os.getpid(), name="where")
        futures = [where(cb.ref("local/data"), cb.ref("local/later")) for _ in range(4)]
        eventually(lambda: sum(client._shell.core.load.values()) == 4)
        cb.put("local/later", 2)
        assert len(set(cb.gather(futures, timeout=LIMIT))) == 2


def test_a_gpu_function_runs_where_there_is_one():
    with cb.up(executors=1, gpus=1):
        assert cb.function(gpu=True, name="on_gpu")(lambda: 5)().get(LIMIT) == 5
