"""What need not wait for a timer does not. Here those timers are set to hours, so no time is measured."""

from __future__ import annotations

import os
import time

import pytest

import cloudburst_nb as cb
from cloudburst_runtime.shell import background
from tests.processes.watching import eventually, runtime

pytestmark = pytest.mark.usefixtures("alone")

LIMIT = 30.0
HOURS_MS = 1e7


@pytest.fixture
def unattended(monkeypatch):
    """No background thread steps in by itself."""
    monkeypatch.setattr(background, "AWAY_MS", HOURS_MS)


def are_ready(client, count):
    return sum(bool(executor.pid) for executor in client.status().executors) == count


@pytest.mark.parametrize("policy", ["locality", "round-robin", "random"])
def test_what_a_function_calls_does_not_wait_behind_it(policy):
    with runtime(executors_min=2, executors_max=2, policy=policy, pressure_after_ms=HOURS_MS) as client:
        eventually(lambda: are_ready(client, 2))
        client.function(lambda _: os.getpid(), name="inner")

        @client.function
        def outer():
            import cloudburst_nb

            return os.getpid(), cloudburst_nb.gather(cloudburst_nb.get_function("inner").map(range(6)))

        own, others = outer().get(LIMIT)
        assert own not in others


def test_who_asks_whether_a_call_is_done_reads_its_result(unattended):
    with cb.up(executors=1):
        slow = cb.function(lambda seconds: time.sleep(seconds), name="slow")
        slow(0).get(LIMIT)
        eventually(slow(0.01).done)
