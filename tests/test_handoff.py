"""When a client shares its processor, on machines that are made up; and where a hub sleeps then."""

from __future__ import annotations

import os
import random
from collections.abc import Callable

import pytest

from cloudburst_runtime.ids import NODE
from cloudburst_runtime.messages import Done
from cloudburst_runtime.shell import lines, processors, seats
from cloudburst_runtime.shell.clock import now_ms
from cloudburst_runtime.shell.handoff import JUDGED, ROUNDS_APART, SETTLING, Handoff
from tests.test_lines import acquainted

ROUND = SETTLING + JUDGED
HOUR_MS = 3_600_000.0


class Caller:
    """Makes one call after the other; each takes a given time apart, and another one together."""

    def __init__(self, noise: Callable[[], float] = lambda: 1.0) -> None:
        self.handoff, self.noise = Handoff(), noise
        self.now, self.number = 1.0, 0

    def calls(self, count: int, apart_ms: float, together_ms: float, lag_ms: float = 0.01) -> list[bool]:
        """Which of them were made together."""
        shared = []
        for _ in range(count):
            self.number += 1
            shared.append(self.handoff.note(self.number, self.now, self.now + 0.02))
            self.handoff.waited_at = self.now + 0.02 + lag_ms
            self.now += (together_ms if shared[-1] else apart_ms) * self.noise()
        return shared


def noisy(seed: int) -> Callable[[], float]:
    """Calls differ by a third, and one in fifty takes ten times as long."""
    luck = random.Random(seed)
    return lambda: luck.lognormvariate(0.0, 0.3) * (10 if luck.random() < 0.02 else 1)


@pytest.mark.parametrize("seed", range(10))
@pytest.mark.parametrize(
    ("together_ms", "least", "most"), [(0.25, 0.9, 1.0), (0.6, 0.0, 0.1), (1.0, 0.0, 0.02)]
)
def test_most_calls_are_made_in_the_faster_way(seed, together_ms, least, most):
    shared = Caller(noisy(seed)).calls(10_000, 0.5, together_ms)
    assert least < sum(shared) / len(shared) < most


def test_a_trial_that_is_plainly_lost_ends_after_a_few_calls():
    assert sum(Caller().calls(4 * ROUND, 0.5, 4.0)) == SETTLING + 2


@pytest.mark.parametrize(
    ("apart_ms", "lag_ms"),
    [(0.08, 0.01), (10.0, 0.01), (100.0, 0.01), (1.0, 0.5), (1.0, -HOUR_MS)],
    ids=["answered within a look", "slow", "pauses", "computes meanwhile", "never waits"],
)
def test_nothing_is_tried_where_nothing_is_to_be_gained(apart_ms, lag_ms):
    assert not any(Caller().calls(1000, apart_ms, apart_ms / 2, lag_ms))


def test_calls_that_one_processor_shows_to_be_short_are_left_to_the_look():
    assert sum(Caller().calls(10_000, 0.2, 0.12)) < 300


def test_calls_with_others_between_them_do_not_count():
    caller = Caller()
    for _ in range(1000):
        assert caller.calls(1, 0.5, 0.25) == [False]
        caller.number += 8


def test_a_pause_changes_nothing():
    caller = Caller()
    assert caller.calls(500, 0.5, 0.25)[-1]
    caller.now += HOUR_MS
    assert all(caller.calls(ROUND, 0.5, 0.25))


def test_a_processor_that_has_become_slow_is_soon_left():
    caller = Caller()
    assert caller.calls(2500, 0.5, 0.25)[-1]
    assert not all(caller.calls(ROUND, 0.5, 2.0))


def test_other_calls_are_tried_at_once_however_often_the_last_ones_have_lost():
    caller = Caller()
    assert not any(caller.calls(3000, 0.2, 0.3)[-100:])
    assert any(caller.calls((ROUNDS_APART + 1) * ROUND, 2.0, 1.0))


def test_who_makes_several_calls_at_once_after_every_few_shares_ever_more_seldom():
    caller, partings = Caller(), 0
    for _ in range(1000):
        if caller.calls(5, 0.5, 0.25)[-1]:
            caller.handoff.part()
            partings += 1
        caller.number += 8
    assert 0 < partings < 10


def test_no_seat_is_taken_on_a_processor_that_nobody_can_name():
    assert seats.seat(processors.NOWHERE, 1000.0) == seats.NONE
    assert seats.read(seats.NONE, 1000.0)[1] < 0


# ---------------------------------------------------------------- hubs


@pytest.fixture
def pair(tmp_path, monkeypatch):
    """A hub that follows a client's, that one, and the processors that sleeps were bound to."""
    if not lines.POSSIBLE:
        pytest.skip("there are no lines on these processors")
    bound = []
    monkeypatch.setattr(os, "sched_setaffinity", lambda pid, some: bound.append(some))
    with acquainted(tmp_path) as (follower, client):
        for hub in (follower, client):
            hub.spin_for(80)
        follower.follow("c1")
        yield follower, client, bound


def test_both_ends_sleep_on_the_seat_and_are_free_when_they_wake(pair):
    follower, client, bound = pair
    every = os.sched_getaffinity(0)
    client.name_seat(seats.seat(max(every), now_ms() + HOUR_MS))
    for hub in (follower, client):
        assert hub.catch() == hub.wait(1.0, eager=True) == []
    assert bound == [{max(every)}, every] * 2


@pytest.mark.parametrize("why", ["over", "taken back", "not followed", "not allowed", "no sleep"])
def test_nobody_is_bound_without_a_seat_that_holds(pair, why):
    follower, client, bound = pair
    processor = max(os.sched_getaffinity(0)) + (why == "not allowed")
    client.name_seat(seats.seat(processor, now_ms() + (-100 if why == "over" else HOUR_MS)))
    if why == "taken back":
        client.name_seat(seats.NONE)
    if why == "not followed":
        follower.follow("")
    follower.wait(0.0 if why == "no sleep" else 1.0)
    assert bound == []


def test_a_sleep_without_a_time_out_ends_with_its_seat(pair, monkeypatch):
    follower, client, bound = pair
    monkeypatch.setattr("cloudburst_runtime.shell.poller.now_ms", lambda: 1000.0)
    client.name_seat(seats.seat(max(os.sched_getaffinity(0)), 1000.0))
    assert follower.wait(None) == []
    assert len(bound) == 2


def test_what_was_put_in_memory_during_a_look_is_found_on_a_seat(pair):
    follower, client, _ = pair
    follower._poller.lines.begin()
    client.send(NODE, Done(7))
    client.name_seat(seats.seat(max(os.sched_getaffinity(0)), now_ms() + HOUR_MS))
    assert [event.message for event in follower.collect(follower.wait(10_000.0, eager=True))] == [Done(7)]


def test_the_seat_of_a_client_that_is_gone_is_left(pair):
    follower, client, bound = pair
    client.name_seat(seats.seat(max(os.sched_getaffinity(0)), now_ms() + HOUR_MS))
    follower.drop(follower.peers["c1"], "it is gone")
    follower.wait(1.0)
    assert bound == []
