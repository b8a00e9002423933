"""What the supervisor makes of the dials of executors."""

from __future__ import annotations

from math import inf
from types import SimpleNamespace

import pytest

from cloudburst_runtime.config import GRACE_MS
from cloudburst_runtime.executor.limits import Limits
from cloudburst_runtime.ids import TaskId
from cloudburst_runtime.launch.watchdog import (
    LEAD_MS,
    NEEDED_GRACE_MS,
    OVERRAN,
    SLEEP_MS_MAX,
    Watchdog,
)
from cloudburst_runtime.messages import Kill, Overdue
from cloudburst_runtime.shell import stopwatch

TASK, INNER = (
    SimpleNamespace(id=TaskId("c1", number, 0, 0), is_race=False, feeds_only_races=False) for number in (1, 2)
)


class Watched:
    """An executor's stopwatch, and the watchdog."""

    def __init__(self, monkeypatch):
        self.now, self.woken = 0.0, []
        monkeypatch.setattr(stopwatch, "now_ms", lambda: self.now)
        self.dial, self.dog = stopwatch.Dial(), Watchdog()
        monkeypatch.setattr(stopwatch, "os", SimpleNamespace(kill=lambda *_: self.woken.append(self.now)))
        self.watch = stopwatch.Stopwatch(Limits({}, None), self.dial, lambda event: None)

    def start(self, now, seconds, task=TASK):
        self.now = now
        self.watch.start([task], seconds, now)

    def stop(self):
        self.watch.stop(TASK, self.now)

    def look(self, now):
        return self.dog.look({"e1": self.dial}, now), self.dog.due


@pytest.fixture
def watched(monkeypatch):
    return Watched(monkeypatch)


def test_an_import_may_end_first_and_that_is_nothing_to_the_next_run(watched):
    watched.start(0.0, 1.0)
    watched.look(2_000.0)
    watched.dial.show_respite(30_000.0)
    assert watched.look(9_000.0) == ([], 9_000.0 + GRACE_MS)
    watched.dial.show_respite(10_000.0)
    assert watched.look(11_000.0) == ([], 10_000.0 + GRACE_MS)
    assert watched.look(10_000.0 + GRACE_MS)[0] == [Kill("e1", OVERRAN)]
    watched.stop()
    assert not watched.dial.respite_until()


def test_clients_are_told_once_and_the_executor_is_ended_later(watched):
    watched.start(0.0, 5.0)
    told_at = 5_000.0 + LEAD_MS
    assert watched.look(told_at - 1) == ([], told_at)
    assert watched.look(told_at) == ([Overdue([TASK.id], 5.0)], told_at + GRACE_MS)
    assert watched.look(told_at + 1) == ([], told_at + GRACE_MS)
    assert watched.look(told_at + GRACE_MS) == ([Kill("e1", OVERRAN)], inf)


@pytest.mark.parametrize("races", [False, True])
def test_it_is_ended_much_later_if_another_call_would_pay_for_that(watched, races):
    watched.dial.stack(0 if races else 1)
    racer = SimpleNamespace(is_race=True)
    watched.start(0.0, 5.0, racer if races else TASK)
    assert watched.look(6_000.0) == ([Overdue([] if races else [TASK.id], 5.0)], 6_000 + NEEDED_GRACE_MS)
    assert watched.look(6_000 + NEEDED_GRACE_MS)[0] == [Kill("e1", OVERRAN)]


def test_each_run_has_its_grace_however_late_it_is_found(watched):
    """All processes may have been stopped."""
    for began in (0.0, 60_000.0):
        watched.start(began, 5.0)
        assert watched.look(began + 60_000)[0] == [Overdue([TASK.id], 5.0)]
        watched.stop()
    assert watched.look(180_000.0) == ([], inf)


def test_it_is_woken_once_a_second_at_most_and_looks_by_itself_between(watched):
    assert watched.look(0.0) == ([], inf)
    for now in range(0, 2_500, 100):
        watched.start(now, 5.0)
        watched.stop()
        assert watched.look(now) == ([], now + LEAD_MS)
    assert watched.woken == [0, 1_000, 2_000]
    assert watched.look(3_000.0) == ([], inf)


def test_of_nested_runs_the_first_to_be_late_is_watched(watched):
    watched.start(0.0, 5.0)
    for seconds, due in ((2.0, 2_000.0), (9.0, 5_000.0)):
        watched.start(0.0, seconds, INNER)
        assert watched.look(1_000.0) == ([], due + LEAD_MS)
        watched.stop()
    assert watched.look(6_000.0)[0] == [Overdue([TASK.id], 5.0)]


def test_a_limit_may_be_of_any_length(watched):
    watched.start(0.0, 1e300)
    assert watched.look(1_000.0) == ([], 1_000 + SLEEP_MS_MAX)
