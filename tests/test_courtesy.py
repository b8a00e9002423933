"""Letting the last executor of a DAG go first: when, and how often where that takes long."""

from __future__ import annotations

import pytest

from cloudburst_runtime.effects import Received
from cloudburst_runtime.executor.tasks import Outcome
from cloudburst_runtime.messages import Failure, Pin
from cloudburst_runtime.shell.courtesy import Courtesy, Turns
from cloudburst_runtime.values import encode
from tests.executor_bench import CHAIN, SINGLE, Bench
from tests.executor_bench import plan as plan_of

STEP_US = 50.0
LONG = plan_of(9, ["f", "g", "h"], [(0, 1), (1, 2)])


def share_lost(away_us: float) -> tuple[float, int]:
    """Of 100,000 steps: the share of the time that an executor is away, and how often it is."""
    now, times = 1.0, 0

    def give_way() -> None:
        nonlocal now, times
        now, times = now + away_us, times + 1

    courtesy = Courtesy(lambda: now, give_way)
    for _ in range(100_000):
        now += STEP_US
        courtesy.step_aside()
    return times * away_us / now, times


def test_who_is_back_soon_steps_aside_each_time() -> None:
    assert share_lost(STEP_US)[1] == 100_000


def test_beside_a_process_that_computes_little_time_is_lost() -> None:
    share, times = share_lost(3000.0)
    assert share < 0.02
    assert times > 10, "it finds out when that one is done"


@pytest.mark.parametrize(
    ("plan", "failure", "waiting", "handed_on"),
    [
        (CHAIN, None, 0, True),
        (CHAIN, None, 1, False),
        (CHAIN, Failure("user", "no"), 0, False),
        (LONG.number, None, 0, False),
        (SINGLE, None, 0, False),
    ],
)
def test_an_executor_steps_aside_if_the_last_step_is_all_there_is_to_do(
    plan: int, failure: Failure | None, waiting: int, handed_on: bool
) -> None:
    bench = Bench()
    bench.core.handle(Received("node", Pin(functions=[], plans=[LONG])), 0.0)
    for number in range(1, 2 + waiting):
        bench.call(number, plan, ["e1", "e2", "e1"])
    [task] = bench.core.running
    outcome = Outcome(None if failure else encode(1), failure, 0.0, 0.0)
    assert bench.core.feeds_last(task, outcome) == handed_on
    task.cancelled = True
    assert not bench.core.feeds_last(task, outcome)


def turns_given(look_ms, between_ms):
    """How often a function gives way in a thousand looks for mail."""
    now, given = 1.0, []
    turns = Turns(lambda: now, lambda: given.append(now))
    for _ in range(1_000):
        began, now = now, now + look_ms
        turns.in_vain(began)
        now += between_ms
    return len(given)


def test_who_only_asks_for_mail_gives_way_but_not_at_each_look():
    assert 50 < turns_given(look_ms=0.008, between_ms=0.002) <= 100


def test_who_does_something_in_between_keeps_the_processor_however_long_a_look_takes():
    assert turns_given(look_ms=0.008, between_ms=0.02) == turns_given(look_ms=1.0, between_ms=0.02) == 0
