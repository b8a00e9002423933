"""Calls that wait so that the core hears of several at once."""

from __future__ import annotations

import threading
from typing import Any

import pytest

from cloudburst_runtime.client.calls import OwnedCall
from cloudburst_runtime.client.dispatch import REMINDER_MS, TOGETHER_MAX
from cloudburst_runtime.client.gathering import Gathered
from cloudburst_runtime.client.pasts import Past
from cloudburst_runtime.client.session import ClientSession
from cloudburst_runtime.messages import Args, Header
from cloudburst_runtime.shell.company import STREAM_MIN, Company
from cloudburst_runtime.values import encode

ARGS = Args(encode(((), {})))


def call(number: int, target: str = "f", at: float = 0.0, **options: Any) -> OwnedCall:
    return OwnedCall(number, "function", target, {None: ARGS}, True, True, submitted=at, **options)


class Bench:
    """A client whose core lets a call wait."""

    def __init__(self) -> None:
        self.waiting = Gathered()
        self.heard: list[list[int]] = []
        self.alarms: list[float] = []
        self.company = Company(self.waiting, 0.3, self.alarms.append, lambda call: call.target != "long")
        self.wait()

    def wait(self) -> None:
        self.waiting.add("e1", Header("c1", 0, 0, 1, ["e1"]), 0, ARGS)

    def leave(self) -> None:
        self.heard += [[call.number for call in event.calls] for event in self.company.leave([])]


@pytest.mark.parametrize(
    "own",
    [
        call(1, record=True),
        OwnedCall(1, "dag", "f", {None: ARGS}, True),
        OwnedCall(1, "dag", "long", {None: ARGS}, True, True),
    ],
)
def test_a_call_that_is_not_like_the_others_does_not_wait(own: OwnedCall) -> None:
    assert not Bench().company.takes(own)


def test_those_with_a_time_out_of_whatever_length_are_apart_from_those_without() -> None:
    bench = Bench()
    for number, timeout in enumerate([None, 1.0, 2.0, None, None]):
        assert bench.company.takes(call(number, timeout=timeout))
    bench.leave()
    assert bench.heard == [[0], [1, 2], [3, 4]]


def test_the_core_hears_together_only_of_those_with_one_level_session_and_past() -> None:
    bench, one, other, later = Bench(), ClientSession("sk"), ClientSession("sk"), Past({}, {})
    made: list[dict[str, Any]] = [{}, {"session": one}, {"session": one}, {"session": other}]
    made += [{"session": other, "past": later}, {}, {"level": "sk"}, {"level": "sk"}, {"level": "dsc"}]
    for number, options in enumerate(made):
        assert bench.company.takes(call(number, **options))
    bench.leave()
    assert bench.heard == [[0], [1, 2], [3], [4], [5], [6, 7], [8]]


def test_the_core_hears_of_them_at_once_and_in_their_order() -> None:
    bench = Bench()
    for number, target in enumerate("ffgff"):
        assert bench.company.takes(call(number, target))
    assert bench.heard == []
    assert bench.company.calls
    bench.leave()
    assert bench.heard == [[0, 1, 2, 3, 4]]
    assert not bench.company.calls
    bench.leave()
    assert len(bench.heard) == 1


def test_calls_that_pass_them_to_wait_for_results_count_for_a_stream() -> None:
    for depends, is_stream in (({}, False), ({1: [(ARGS, 0)]}, True)):
        company = Bench().company
        company.takes(call(1))
        for number in range(2, STREAM_MIN + 1):
            assert not company.takes(OwnedCall(number, "function", "g", {None: ARGS}, True, depends=depends))
        company.note_left(1, 5.0)
        assert (company.streams_until > 5.0) is is_stream


def test_they_leave_when_they_are_many_or_have_waited_long() -> None:
    bench = Bench()
    for number in range(TOGETHER_MAX):
        assert not bench.company.is_due(0.0)
        bench.company.takes(call(number))
    assert bench.company.is_due(0.0)
    bench.leave()
    bench.company.takes(call(100, at=1.0))
    bench.company.takes(call(101, at=1.2))
    assert not bench.company.is_due(1.2)
    assert bench.company.is_due(1.4)


def test_one_that_comes_as_the_others_leave_has_an_alarm_of_its_own() -> None:
    """Theirs was set when the first of them began to wait, and is over when they have left."""
    bench = Bench()
    assert bench.company.takes(call(1))
    assert bench.alarms == []
    bench.waiting.take()
    bench.leave()
    assert bench.company.takes(call(2, at=5.0))
    assert bench.company.takes(call(3, at=5.1))
    assert bench.alarms == [5.0 + REMINDER_MS]


def fill(bench: Bench, begin: float, apart: float = 0.001) -> float:
    """Make calls until they are due, and let them leave; returns when that was."""
    now = begin
    while bench.company.takes(call(1, at=now)) and not bench.company.is_due(now):
        now += apart
    bench.waiting.take()
    bench.leave()
    bench.company.note_left(len(bench.heard[-1]), now)
    return now


def test_of_a_stream_more_and_more_leave_together_and_after_a_pause_few_again() -> None:
    bench, now = Bench(), 0.0
    for pause in (0.0, 0.1, 0.1, 0.1, 0.4):
        now = fill(bench, now + pause)
    assert [len(numbers) // TOGETHER_MAX for numbers in bench.heard] == [1, 2, 3, 3, 1]


def test_no_call_of_a_stream_waits_for_its_alarm_while_others_follow() -> None:
    bench, now = Bench(), 0.0
    for _ in range(5):
        began, now = now, fill(bench, now, apart=0.03)
        assert now < began + REMINDER_MS
    assert len(bench.heard[-1]) > 2 * len(bench.heard[0])


def test_calls_that_come_slowly_are_no_stream() -> None:
    bench = Bench()
    now = fill(bench, 0.0, apart=0.1)
    assert len(bench.heard[0]) < STREAM_MIN
    assert bench.company.streams_until < now


def test_each_call_is_heard_of_once_though_several_threads_submit() -> None:
    bench, sessions = Bench(), (None, ClientSession("sk"))

    def submit(first: int) -> None:
        for number in range(first, first + 5_000):
            bench.company.takes(call(number, session=sessions[number % 2]))
            if not number % 7:
                bench.leave()

    threads = [threading.Thread(target=submit, args=(start,)) for start in range(0, 20_000, 5_000)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    bench.leave()
    heard = [number for numbers in bench.heard for number in numbers]
    assert sorted(heard) == list(range(20_000))
    assert all(len({number % 2 for number in numbers}) == 1 for numbers in bench.heard)
