"""Calls end at their deadlines, and those that ended before cost neither memory nor wake-ups."""

import tracemalloc
from math import inf

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudburst_runtime.client.calls import SubmitAll
from cloudburst_runtime.effects import SetTimer, Timer
from cloudburst_runtime.shell.timers import Timers
from tests.client_bench import Bench, outcomes, plain_calls
from tests.together_bench import sent, shapes


class Timed(Bench):
    """A client with a lease, whose deadlines go off as they do in a loop."""

    def __init__(self):
        super().__init__()
        self.timers, self.wake_ups, self.late = Timers(), 0, {}
        self.running(0)
        self.result(0)

    def take(self, event):
        effects = super().take(event)
        for effect in effects:
            if isinstance(effect, SetTimer) and effect.key == "deadline":
                self.timers.set(effect.key, effect.due)
        return effects

    def sleep(self, until):
        while self.timers.earliest < until:
            self.now = self.timers.earliest
            self.wake_ups += 1
            for key in self.timers.take(self.now):
                self.late |= {number: self.now for number, _ in outcomes(self.take(Timer(key)))}
        self.now = until

    def call_in_turn(self, numbers):
        for number in numbers:
            self.submit(number, timeout=3600.0)
            self.result(number)
            self.sleep(self.now + 1)


def test_calls_that_have_ended_wake_their_client_once():
    client = Timed()
    client.call_in_turn(range(1, 1000))
    client.sleep(inf)
    assert (client.wake_ups, client.late) == (1, {})


def test_they_take_no_memory_while_an_earlier_one_goes_on():
    client = Timed()
    client.submit(1, timeout=60.0)
    tracemalloc.start()
    try:
        client.call_in_turn(range(2, 10_000))
        kept = tracemalloc.take_snapshot().filter_traces([tracemalloc.Filter(True, "*cloudburst_runtime*")])
    finally:
        tracemalloc.stop()
    assert sum(trace.size for trace in kept.traces) < 50_000
    client.sleep(inf)
    assert client.late == {1: 60_000.0}


@given(st.lists(st.tuples(st.integers(1, 9), st.booleans(), st.integers(0, 3))))
def test_each_call_without_a_result_ends_at_its_very_deadline(calls):
    client, expected = Timed(), {}
    for number, (timeout, is_answered, pause) in enumerate(calls, 1):
        client.submit(number, timeout=timeout)
        if is_answered:
            client.result(number)
        else:
            expected[number] = client.now + timeout * 1000
        client.sleep(client.now + pause * 1000)
    client.sleep(inf)
    assert client.late == expected


def volley(*timeouts):
    calls = plain_calls(*range(1, len(timeouts) + 1))
    for call, timeout in zip(calls, timeouts, strict=True):
        call.common = True
        call.set_timeout(timeout)
    return calls


def test_calls_with_time_outs_leave_in_one_message_and_each_ends_at_its_own_deadline():
    client = Timed()
    effects = client.take(SubmitAll(volley(3.0, 1.0, 2.0)))
    assert shapes(effects) == [("e1", "Calls", [1, 2, 3])]
    assert sent(effects)[0][1].header.one_chance
    client.result(3)
    client.sleep(inf)
    assert client.late == {1: 3_000.0, 2: 1_000.0}


@pytest.mark.parametrize("is_leased", [True, False])
def test_the_time_runs_while_a_call_waits_for_company(is_leased):
    client, calls = Timed(), volley(1.0, 1.0)
    for call in calls:
        call.target = "f" if is_leased else "slow"
    client.sleep(400.0)
    client.take(SubmitAll(calls))
    client.sleep(inf)
    assert client.late == {1: 1_000.0, 2: 1_000.0}
