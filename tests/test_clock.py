"""Stamps: they never go back, run ahead no longer than they must, and are behind nobody for good."""

from __future__ import annotations

import tempfile
import time
from collections.abc import Callable
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudburst_runtime.ids import HybridClock
from cloudburst_runtime.shell.clock import (
    UPTIME,
    HostClock,
    RemoteClock,
    RuntimeClock,
    make_clock,
    now_ms,
    wall_us,
)
from cloudburst_runtime.shell.spinning import clock_us

OFFSETS = st.integers(-(10**15), 10**15)
EVENTS = st.lists(
    st.tuples(st.just("tick"), st.integers(-1_000, 100_000)) | st.tuples(st.just("observe"), OFFSETS),
    max_size=60,
)


@given(OFFSETS, EVENTS)
def test_stamps_increase_whatever_is_observed_and_run_ahead_by_no_more_than_that(
    offset: int, events: list[tuple[str, int]]
) -> None:
    """Time may be told late or go back; a stamp is at most the latest time, or follows what was observed."""
    clock = HybridClock(offset)
    now, last = 0.0, 0
    known = most = 0
    for kind, number in events:
        if kind == "observe":
            clock.observe(number)
            known = max(known, number)
            most = max(most, number)
            continue
        now += number
        wall = offset + int(now * 1000)
        stamp = clock.tick(now)
        assert stamp > last
        assert stamp > known
        assert stamp >= wall
        assert stamp <= max(wall, most + 1)
        last = most = stamp


@given(OFFSETS, st.integers(0, 10**9), st.integers(1, 50))
def test_who_has_run_ahead_waits_for_the_time(offset: int, ahead: int, ticks: int) -> None:
    clock = HybridClock(offset)
    clock.observe(offset + ahead)
    for _ in range(ticks):
        clock.tick(0.0)
    caught_up = (ahead + ticks) // 1000 + 1.0
    assert clock.tick(caught_up) == max(clock.last, offset + int(caught_up * 1000))
    later = max(caught_up, -offset // 1000 + 2.0)
    assert clock.tick(later + 1) == offset + int((later + 1) * 1000)


def test_of_two_processes_the_later_write_has_the_later_stamp_after_the_machine_has_slept(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Meanwhile the wall clock goes on, and the monotonic one does not."""
    ns = {time.CLOCK_REALTIME: 10**18, UPTIME: 10**9}

    def after(seconds: int, clock: Callable[[], HostClock], now: float) -> int:
        ns.update({which: then + seconds * 10**9 for which, then in ns.items()})
        return clock().tick(now)

    monkeypatch.setattr(time, "clock_gettime_ns", lambda which: ns[which])
    old = HostClock()
    assert after(1, lambda: old, 1.0) < after(3_600, HostClock, 2.0) < after(1, lambda: old, 3.0)


@given(st.lists(st.tuples(st.integers(0, 10**18), OFFSETS), max_size=20))
def test_whatever_its_clocks_show_a_host_s_stamps_are_those_of_any_hybrid_clock(
    events: list[tuple[int, int]],
) -> None:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(time, "clock_gettime_ns", lambda which: 0)
        host, last = HostClock(), 0
        for wall_ns, observed in events:
            patch.setattr(time, "clock_gettime_ns", lambda which, wall_ns=wall_ns: wall_ns)
            host.observe(observed)
            last = max(last + 1, observed + 1, wall_ns // 1000)
            assert host.tick(0.0) == last


def test_timers_and_looks_do_not_go_by_clocks_that_a_test_has_frozen(monkeypatch: pytest.MonkeyPatch) -> None:
    """As freezegun does, at the time of day: what was due by that lay decades ahead afterwards."""
    before = time.monotonic() * 1000
    with monkeypatch.context() as frozen:
        for name in ("monotonic", "perf_counter"):
            frozen.setattr(time, name, lambda: 1.6e9)
        times = [now_ms(), clock_us() / 1000]
    assert before <= times[0] <= times[1] <= time.monotonic() * 1000


def test_a_stamp_is_the_time_of_day_in_microseconds() -> None:
    assert time.time_ns() // 1000 <= HostClock().tick(0.0) <= time.time_ns() // 1000


@given(st.lists(st.tuples(st.integers(0, 2), st.integers(-(10**12), 10**12)), max_size=20))
def test_of_a_runtime_s_processes_the_later_write_has_the_later_stamp_however_the_wall_clock_is_set(
    events: list[tuple[int, int]],
) -> None:
    us = {time.CLOCK_REALTIME: 10**15, UPTIME: 10**6}
    with tempfile.TemporaryDirectory() as directory, pytest.MonkeyPatch.context() as patch:
        patch.setattr(time, "clock_gettime_ns", lambda which: us[which] * 1000)
        make_clock(directory)
        old, last = [RuntimeClock(directory), RuntimeClock(directory)], wall_us()
        for writer, step in events:
            us[UPTIME] += 5
            us[time.CLOCK_REALTIME] += 5 + step
            old[0].reach(wall_us())
            stamp = [*old, RuntimeClock(directory)][writer].tick(0.0)
            assert stamp == max(last + 5, us[time.CLOCK_REALTIME])
            last = stamp


DELAYS = st.integers(0, 10**7)


@given(st.lists(st.tuples(st.just(0) | st.integers(-(10**12), 10**12), DELAYS, DELAYS), min_size=1))
def test_another_host_is_off_by_no_more_than_a_message_s_way_and_no_later_answer_makes_that_worse(
    asks: list[tuple[int, int, int]],
) -> None:
    us, origin = {time.CLOCK_REALTIME: 10**15, UPTIME: 10**6}, 10**15 - 10**6
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(time, "clock_gettime_ns", lambda which: us[which] * 1000)
        clock = RemoteClock()
        for number, (step, there, back) in enumerate(asks):
            origin += step
            asked, before = us[UPTIME], clock.read() - us[UPTIME] - origin
            us[UPTIME] += there + back
            us[time.CLOCK_REALTIME] -= step
            (clock.follow if number else clock.begin)(origin + asked + there, asked)
            off = clock.read() - us[UPTIME] - origin
            assert -back <= off <= there
            assert abs(off) <= abs(before) or (number, off) == (0, -back)


def test_a_runtime_s_clock_goes_on_without_its_file(tmp_path: Path) -> None:
    assert RuntimeClock(str(tmp_path)).tick(0.0) == pytest.approx(wall_us(), abs=60e6)
    make_clock(str(tmp_path))
    clock = RuntimeClock(str(tmp_path))
    clock.reach(ahead := 2 * wall_us())
    clock.close()
    assert clock.tick(0.0) >= ahead
