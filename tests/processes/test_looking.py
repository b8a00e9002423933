"""Who looks for messages before it sleeps, in a real runtime."""

from __future__ import annotations

import os
import signal

import pytest

import cloudburst_nb as cb
from cloudburst_runtime.shell import processors, spinning

pytestmark = pytest.mark.skipif(not processors.to_spare(), reason="nobody looks on one core or on a battery")


def waits_so_far():
    """How often this process has begun a wait that may look, since it was first asked."""
    if not hasattr(spinning, "begun"):
        catch, spinning.begun = spinning.Spin.catch, []
        spinning.Spin.catch = lambda spin: spinning.begun.append(1) or catch(spin)
    return len(spinning.begun)


@pytest.mark.parametrize(("spin_us", "looks"), [(None, False), (0, False), (300, True)])
def test_an_executor_looks_for_its_next_call_only_if_that_was_asked_for(alone, spin_us, looks):
    with cb.up(executors=1, spin_us=spin_us):
        count = cb.function(waits_so_far)
        counts = [count().get() for _ in range(20)]
        assert (counts[-1] > 0) == looks


@pytest.mark.parametrize(("spin_us", "looks"), [(None, True), (0, False)])
def test_a_function_looks_for_the_answer_of_the_store_as_callers_do(alone, spin_us, looks):
    def read(cloudburst):
        waits_so_far()
        for number in range(20):
            cloudburst.get(f"nobody's {number}")
        return waits_so_far()

    with cb.up(executors=1, spin_us=spin_us):
        assert (cb.function(read)().get() > 0) == looks


def test_calls_hops_and_writes_are_right_where_all_look_also_after_a_kill(alone):
    """Only so do messages go to executors and stores by way of shared memory."""

    def bump(cloudburst, number):
        cloudburst.put(f"seen{number}", number)
        return number

    def read(cloudburst, number):
        return cloudburst.get(f"seen{number}"), os.getpid()

    with cb.up(executors=(2, 2), policy="round-robin", spin_us=300):
        both = cb.dag("both", cb.function(bump, retries=3) >> cb.function(read, retries=3))
        for number in range(600):
            seen, pid = both(number).get(timeout=60)
            assert seen == cb.get(f"seen{number}") == number
            if number == 300:
                os.kill(pid, signal.SIGKILL)
