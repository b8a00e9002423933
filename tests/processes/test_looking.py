"""Who looks for messages before it sleeps, in a real runtime."""

from __future__ import annotations

import itertools
import os
import signal
import time

import pytest

import cloudburst_nb as cb
from cloudburst_runtime.shell import courtesy, processors, spinning
from tests.processes.watching import eventually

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


class Noticed:
    """Says when it is encoded."""

    def __init__(self, happened):
        self.happened = happened

    def __reduce__(self):
        self.happened.append("encoded")
        return int, ()


@pytest.mark.parametrize(
    ("has_room", "dozes_ms", "woken"), [(True, 0, True), (False, 0, False), (True, 1e9, False)]
)
def test_after_a_pause_an_executor_is_woken_before_the_arguments_are_encoded(
    alone, monkeypatch, has_room, dozes_ms, woken
):
    monkeypatch.setattr("cloudburst_runtime.shell.loop.DOZES_MS", dozes_ms)
    with cb.up(executors=1) as client:
        same, other = cb.function(lambda x: x, name="same"), cb.function(lambda x: x, name="other")
        dag, hub, happened = cb.dag("both", same >> other), client._shell.hub, []
        announce = hub.announce
        monkeypatch.setattr(client._shell.core, "to_wake", lambda kind, target: "e1")
        monkeypatch.setattr(hub, "announce", lambda peer: happened.append("woken") or announce(peer))
        for call in (
            same,
            dag,
            lambda given: dag(same=given),
            lambda given: dag(given, timeout=60),
        ):
            assert call(0).get(timeout=60) == 0
            happened.clear()
            hub.spin.has_room = has_room
            assert call(Noticed(happened)).get(timeout=60) == 0
            assert happened == ["woken"] * woken + ["encoded"] + ["woken"] * (has_room and call is same)


@pytest.mark.parametrize(
    ("has_room", "dozes_ms", "woken"), [(True, 0, True), (False, 0, False), (True, 1e9, False)]
)
def test_after_a_pause_the_store_is_woken_before_it_is_asked(alone, monkeypatch, has_room, dozes_ms, woken):
    monkeypatch.setattr("cloudburst_runtime.shell.loop.DOZES_MS", dozes_ms)
    with cb.up(executors=1) as client:
        hub, rung = client._shell.hub, []
        announce = hub.announce
        monkeypatch.setattr(hub, "announce", lambda peer: rung.append(peer) or announce(peer))
        for operation, *arguments in ((cb.put, "key", 1), (cb.get, "key"), (cb.delete, "key")):
            rung.clear()
            hub.spin.has_room = has_room
            operation(*arguments)
            assert rung == ["node"] * woken


@pytest.mark.parametrize(("brief", "misses"), [(True, 0), (False, 5)])
def test_looks_in_vain_do_not_count_where_functions_take_no_time(alone, monkeypatch, brief, misses):
    with cb.up(executors=1) as client:
        same, shell = cb.function(lambda x: x, name="same"), client._shell
        same(0).get(timeout=60)
        monkeypatch.setattr(shell.core, "was_brief", lambda kind, target: brief)
        shell.hub.spin.tries._misses = 5
        shell.begin("function", "same")
        assert shell.hub.spin.tries._misses == misses


def steps_aside_so_far(*given):
    """How often this process has stepped aside since it was first asked, and what it was given."""
    if not hasattr(courtesy, "taken"):
        courtesy.taken = []
        courtesy.Courtesy.step_aside = lambda self: courtesy.taken.append(1)
    return sum(given) + len(courtesy.taken)


def test_an_executor_steps_aside_for_the_last_one_of_a_dag(alone):
    with cb.up(executors=(2, 2), policy="round-robin"):
        first, second = (cb.function(steps_aside_so_far, name=name) for name in ("first", "second"))
        assert [first().get(timeout=60) for _ in range(10)] == [0] * 10
        both = cb.dag("both", first >> second)
        eventually(lambda: both().get(timeout=60) > 0)


def chain_on_one_processor(functions):
    """So its executors take turns."""
    where, pids = cb.function(os.getpid, name="pid"), set()
    eventually(lambda: pids.add(where().get(timeout=60)) or len(pids) == 2)
    for pid in pids:
        os.sched_setaffinity(pid, {min(os.sched_getaffinity(0))})
    names = [cb.function(each, name=f"link{at}", retries=3).name for at, each in enumerate(functions)]
    return cb.dag("chain", functions=names, edges=list(itertools.pairwise(names))), pids


def test_chains_that_take_turns_are_right_also_after_a_kill(alone):
    with cb.up(executors=(2, 2), policy="round-robin"):
        chain, pids = chain_on_one_processor([lambda x: x + 1] * 20)
        for number in range(300):
            futures = [chain(number + more) for more in range(1 + number % 3)]
            if number == 200:
                os.kill(min(pids), signal.SIGKILL)
            for more, future in enumerate(futures):
                assert future.get(timeout=60) == number + more + 20
                assert len(future.timings["nodes"]) == 20


def test_a_late_step_of_such_a_chain_is_cancelled(alone):
    def last(seconds):
        if seconds:
            print("asleep")
            time.sleep(seconds)
        return seconds

    with cb.up(executors=(2, 2), policy="round-robin"):
        chain, pids = chain_on_one_processor([*[lambda x: x] * 11, last])
        for _ in range(3):
            assert [chain(0).get(timeout=60) for _ in range(50)] == [0] * 50
            future = chain(600)
            eventually(lambda future=future: not future._is_done() and future.stdout)
            future.cancel()
            with pytest.raises(cb.errors.CallCancelled):
                future.get(timeout=60)
        assert {cb.function(os.getpid, name="pid")().get(timeout=60) for _ in range(20)} <= pids
