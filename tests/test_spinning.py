"""Looking before sleeping: how long, how often, and that it ends."""

from __future__ import annotations

import os
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudburst_runtime.shell import processors
from cloudburst_runtime.shell.processors import on_battery
from cloudburst_runtime.shell.roaming import CLIENT_TURNS_MAX, MOVE_US_MIN, TURNS_MAX, Roaming
from cloudburst_runtime.shell.spinning import (
    BEAT_US,
    BREAK_US_MAX,
    EXCUSES_MAX,
    LOSS_US_MAX,
    MISSES_MAX,
    POWER_S,
    REST_MS_MAX,
    REST_MS_MIN,
    SKIPPED_WAITS,
    STAY_S,
    Patience,
    Poll,
    Spin,
    Tries,
)

LIMIT_US = 80.0
LOOK_US = 2.0
READY = [(7, 1)]


class Machine:
    """A clock, and descriptors that get ready at a given time; each look takes two microseconds."""

    def __init__(self, ready_at: float = float("inf")) -> None:
        self.now = 1.0
        self.ready_at = ready_at
        self.looks = 0
        self.break_us: list[float] = []
        """What others have of the processor after each of the next looks."""
        self.slept: list[float] = []
        self.stayed: list[float] = []
        self.moves = 0

    def poll(self, timeout_s: float) -> list[tuple[int, int]]:
        if timeout_s:
            self.slept.append(timeout_s)
            until = float("inf") if timeout_s < 0 else self.now + timeout_s * 1e6
            self.now = max(self.now, min(until, self.ready_at))
        else:
            self.looks += 1
            self.now += LOOK_US
        return READY if self.now >= self.ready_at else []

    def clock(self) -> float:
        return self.now

    def give_way(self) -> None:
        self.now += self.break_us.pop(0) if self.break_us else 0.0

    def move(self) -> None:
        self.moves += 1

    def stay(self, poll: Poll, timeout_s: float) -> list[Any]:
        self.stayed.append(timeout_s)
        return poll(timeout_s)

    def spin(self, turns_max: int = 0, allowed: Callable[[], bool] = lambda: True) -> Spin:
        roaming = Roaming(turns_max, self.move)
        return Spin(self.poll, LIMIT_US, allowed, roaming, self.stay, self.clock, self.give_way)


def test_what_comes_within_the_look_is_found_without_sleeping() -> None:
    machine = Machine(ready_at=60.0)
    assert machine.spin().wait(-1) == READY
    assert machine.slept == []
    assert machine.now < 65.0


@pytest.mark.parametrize(("expected_us", "sleeps"), [(0.0, 0), (2 * LIMIT_US, 0), (10 * LIMIT_US, 1)])
def test_only_the_wait_for_a_late_answer_sleeps_at_once(expected_us: float, sleeps: int) -> None:
    machine = Machine()
    spin = machine.spin()
    for wait in range(6):
        machine.ready_at = machine.now + 15.0
        if wait == 3:
            spin.sit_out(100 * LIMIT_US)  # of a call that nobody has waited for
            spin.sit_out(expected_us)
        assert (spin.catch() or spin.wait(-1)) == READY
        assert len(machine.slept) == (sleeps if wait >= 3 else 0)


def test_after_a_look_that_was_worth_it_the_next_message_is_caught_in_passing() -> None:
    machine = Machine(ready_at=60.0)
    spin = machine.spin()
    assert spin.catch() == []
    assert machine.looks == 0
    assert spin.wait(-1) == READY
    machine.ready_at = machine.now + 15.0
    assert (spin.catch() or spin.wait(-1)) == READY  # what there is to learn of a look is learnt at the next
    machine.ready_at = machine.now + 15.0
    assert spin.catch() == READY
    machine.ready_at = machine.now + 5000.0
    assert spin.catch() == []
    assert spin.wait(-1) == READY
    assert spin.catch() == []
    assert machine.slept == [STAY_S]


def test_nothing_is_caught_in_passing_where_others_want_the_processor() -> None:
    machine = Machine()
    spin = machine.spin()
    for _ in range(3):
        machine.break_us = [100.0]
        machine.ready_at = machine.now + 50.0
        assert spin.catch() == []
        assert spin.wait(-1) == READY


def test_a_look_in_passing_ends_when_others_have_much_to_do() -> None:
    """Else a time-out would be as late as all its breaks take together."""
    machine = Machine(ready_at=60.0)
    spin = machine.spin()
    for _ in range(2):
        assert spin.wait(-1) == READY
        machine.ready_at = machine.now + 15.0
    assert spin.catch() == READY
    machine.ready_at = float("inf")
    machine.break_us = [5000.0] * 5
    assert spin.catch() == []
    assert len(machine.break_us) == 4
    assert spin.catch() == []
    assert len(machine.break_us) == 4


def test_a_process_sleeps_when_the_look_is_over() -> None:
    machine = Machine(ready_at=5000.0)
    assert machine.spin().wait(-1) == READY
    assert machine.slept == [STAY_S]


def test_without_a_time_out_it_looks_and_does_not_sleep() -> None:
    machine = Machine(ready_at=5000.0)
    assert machine.spin().wait(0) == []
    assert machine.slept == []
    assert LIMIT_US <= machine.now < LIMIT_US + 10


def test_a_wait_shorter_than_a_look_does_without() -> None:
    machine = Machine()
    assert machine.spin().wait(20e-6) == []
    assert machine.slept == [20e-6]


def test_a_machine_without_time_to_spare_sleeps_at_once_and_is_asked_again_later() -> None:
    machine = Machine(ready_at=40.0)
    asked: list[float] = []

    def allowed() -> bool:
        asked.append(machine.now)
        return len(asked) > 1

    spin = machine.spin(allowed=allowed)
    assert spin.wait(-1) == READY
    assert machine.slept == [-1]
    machine.ready_at = machine.now + 40.0
    assert spin.wait(-1) == READY
    assert machine.slept == [-1, -1]
    machine.now += POWER_S * 1e6
    machine.ready_at = machine.now + 40.0
    assert spin.wait(-1) == READY
    assert machine.slept == [-1, -1]
    assert len(asked) == 2


def test_what_came_while_another_process_had_the_processor_was_worth_the_look() -> None:
    machine = Machine()
    spin = machine.spin()
    for _ in range(1000):  # it gives way after two looks, and has an answer each second time
        machine.break_us = [0.0, 100.0] * 2
        machine.ready_at = machine.now + 150.0
        assert spin.wait(-1) == READY
    assert machine.slept == []


def test_what_others_have_of_the_processor_is_not_lost() -> None:
    machine = Machine()
    machine.break_us = [0.0, 150.0, 150.0]
    assert machine.spin().wait(0) == []
    assert machine.now > 300.0 + LIMIT_US


def test_who_meets_a_process_that_does_not_give_way_stops_looking_and_soon_looks_no_more() -> None:
    machine = Machine()
    spin = machine.spin()
    machine.break_us = [BREAK_US_MAX + LOSS_US_MAX]
    assert spin.wait(0) == []
    assert machine.looks == 2
    assert spin.wait(0) == []
    assert machine.looks == 3


def in_turn(machine: Machine, spin: Spin) -> None:
    """One wait that is over after its first break, as the other one has run here and answered."""
    machine.break_us = [60.0]
    machine.ready_at = machine.now + 50.0
    assert spin.wait(-1) == READY


def test_of_two_that_take_turns_on_a_processor_one_leaves_it_but_ever_more_rarely() -> None:
    machine = Machine()
    spin = machine.spin(turns_max=CLIENT_TURNS_MAX)
    for _ in range(CLIENT_TURNS_MAX - 1):
        in_turn(machine, spin)
    assert machine.moves == 0
    for _ in range(TURNS_MAX - CLIENT_TURNS_MAX):
        in_turn(machine, spin)
    assert machine.moves == 1
    machine.now += 10 * MOVE_US_MIN
    in_turn(machine, spin)
    machine.now += 2 * MOVE_US_MIN
    in_turn(machine, spin)
    assert machine.moves == 2


def test_two_that_take_turns_for_long_sleep_as_that_is_as_good() -> None:
    machine = Machine()
    spin = machine.spin()
    for _ in range(TURNS_MAX + int(LOSS_US_MAX / 60.0) + 2):
        in_turn(machine, spin)
    assert machine.slept


def test_a_sleep_after_a_look_is_on_the_same_processor_for_a_while() -> None:
    machine = Machine(ready_at=5000.0)
    spin = machine.spin()
    assert spin.wait(-1) == READY
    assert spin.wait(0.001) == READY
    machine.ready_at = machine.now + 1e6
    assert spin.wait(0.01) == []
    assert spin.wait(-1) == READY
    assert machine.stayed == machine.slept[:-1] == [STAY_S, 0.01, STAY_S]
    assert machine.slept[-1] == -1


def test_a_thread_that_stayed_may_go_anywhere_again() -> None:
    before = os.sched_getaffinity(0)
    during = processors.staying(lambda seconds: [os.sched_getaffinity(0), seconds], 0.5)
    assert during[1] == 0.5
    assert len(during[0]) == 1
    with pytest.raises(KeyboardInterrupt):
        processors.staying(interrupted, -1)
    assert os.sched_getaffinity(0) == before


@pytest.mark.parametrize("function", [processors.leave, lambda: processors.staying(lambda seconds: [], 0)])
def test_so_it_may_after_an_interrupt_that_came_as_it_was_bound(
    monkeypatch: pytest.MonkeyPatch, function: Callable[[], object]
) -> None:
    before = os.sched_getaffinity(0)
    bind = os.sched_setaffinity

    def interrupted_bind(pid: int, mask: set[int]) -> None:
        bind(pid, mask)
        raise KeyboardInterrupt

    with monkeypatch.context() as patched:
        patched.setattr(os, "sched_setaffinity", interrupted_bind)
        with pytest.raises(KeyboardInterrupt):
            function()
    processors.free()
    assert os.sched_getaffinity(0) == before


@pytest.mark.parametrize("function", [processors.leave, lambda: processors.staying(lambda seconds: [], 0)])
def test_so_it_may_after_a_signal_handler_that_waited_just_before_it_was_bound(
    monkeypatch: pytest.MonkeyPatch, function: Callable[[], object]
) -> None:
    before = os.sched_getaffinity(0)
    bind = os.sched_setaffinity

    def bind_after_handler(pid: int, mask: set[int]) -> None:
        monkeypatch.undo()
        processors.free()  # as a wait amid a wait does
        bind(pid, mask)

    monkeypatch.setattr(os, "sched_setaffinity", bind_after_handler)
    try:
        function()
        assert os.sched_getaffinity(0) == before
    finally:
        bind(0, before)


def interrupted(_: float) -> list[Any]:
    raise KeyboardInterrupt


def test_leaving_a_processor_leaves_the_choice_of_processors_as_it_was() -> None:
    before = os.sched_getaffinity(0)
    processors.leave()
    assert os.sched_getaffinity(0) == before


def test_looks_in_vain_become_rare_and_good_ones_do_not() -> None:
    machine = Machine()
    spin = machine.spin()
    for _ in range(10_000):
        spin.wait(0)
        machine.now += 1000.0
    looked_us = machine.now - 1.0 - 10_000 * 1000.0
    assert looked_us < 0.02 * machine.now

    machine = Machine()
    spin = machine.spin()
    for _ in range(1000):
        machine.ready_at = machine.now + 50.0
        assert spin.wait(-1) == READY
    assert machine.slept == []


@given(st.lists(st.tuples(st.booleans(), st.floats(1.0, 5000.0)), max_size=300))
def test_what_is_lost_between_two_rests_is_bounded(looks: list[tuple[bool, float]]) -> None:
    patience, now, lost, found, rests = Patience(), 0.0, 0.0, 0, 0
    for good, took in looks:
        now += took
        if not patience.may_look(now):
            continue
        if good:
            patience.found()
            found += 1
            continue
        lost += took
        patience.lost(took, now)
        if not patience.may_look(now):
            rests += 1
            assert patience.may_look(now + REST_MS_MAX * 1000)
            assert not patience.may_look(now + REST_MS_MIN * 1000 - 1)
    if not found:  # nothing was gained: all that is lost was paid for with rests
        assert lost <= (rests + 1) * LOSS_US_MAX + rests * 5000.0


def answered_after(machine: Machine, spin: Spin, us: float) -> float:
    """One wait for what comes after so long, as a loop makes it; for how long it has looked."""
    looks = machine.looks
    machine.ready_at = machine.now + us
    assert (spin.catch() or spin.wait(-1)) == READY
    return (machine.looks - looks) * LOOK_US


@given(st.lists(st.sampled_from([10.0, 70.0, 100.0, 250.0, 5000.0]) | st.floats(0.0, 1000.0), max_size=200))
def test_no_wait_looks_for_longer_than_the_limit(pauses: list[float]) -> None:
    machine = Machine()
    spin = machine.spin()
    for pause in pauses:
        assert answered_after(machine, spin, pause) <= LIMIT_US + 2 * LOOK_US


@given(st.floats(0.0, 2 * BREAK_US_MAX), st.sampled_from([0.0, 0.001, -1.0]))
def test_a_look_ends_however_often_others_break_it(break_us: float, timeout_s: float) -> None:
    """Where system calls are slow, each round of a look seems such a break."""
    machine = Machine(ready_at=1e6)
    machine.break_us = [break_us] * 1000
    machine.spin().wait(timeout_s)
    assert (1000 - len(machine.break_us)) * min(break_us, 10.0) <= LIMIT_US + 10.0


def test_nothing_is_caught_in_passing_once_the_machine_lives_on_its_battery() -> None:
    machine, plugged = Machine(), [True]
    spin = machine.spin(allowed=lambda: plugged[0])
    for _ in range(3):
        answered_after(machine, spin, 40.0)
    plugged[0] = False
    machine.now += POWER_S * 1e6
    answered_after(machine, spin, 5000.0)
    assert [answered_after(machine, spin, pause) for pause in (40.0, 5000.0, 40.0)] == [0.0] * 3


@pytest.mark.parametrize("pause", [100.0, 250.0, 1000.0, 5000.0])
def test_messages_that_come_later_than_a_look_lasts_do_not_keep_a_processor_busy(pause: float) -> None:
    machine = Machine()
    spin = machine.spin()
    looked_us = sum(answered_after(machine, spin, pause) for _ in range(5000))
    assert looked_us < 0.025 * machine.now
    assert looked_us < 5000 * LIMIT_US / 6


def test_looks_without_a_time_out_are_rationed_too() -> None:
    machine = Machine()
    spin = machine.spin()
    for _ in range(1000):
        assert spin.wait(0) == []
    assert machine.now < MISSES_MAX * (LIMIT_US + 2 * LOOK_US) + 1000 * LOOK_US


@given(st.floats(0.0, 1e12), st.floats(50.0, 5000.0))
def test_who_gave_up_tries_again_at_a_beat_whenever_that_was(now: float, pause: float) -> None:
    tries, skipped = Tries(), 0
    for _ in range(MISSES_MAX):
        tries.missed()
    while not tries.may_look(now):
        now += pause
        skipped += 1
    assert skipped >= SKIPPED_WAITS
    assert now % BEAT_US <= pause + 0.001


def test_who_had_given_up_looks_again_soon_after_messages_come_quickly() -> None:
    machine = Machine()
    spin = machine.spin()
    for _ in range(5000):
        answered_after(machine, spin, 250.0)
    quick_from = machine.now
    while machine.now < quick_from + SKIPPED_WAITS * 50.0 + BEAT_US:
        answered_after(machine, spin, 40.0)
    machine.slept.clear()
    for _ in range(1000):
        answered_after(machine, spin, 40.0)
    assert machine.slept == []


def test_a_look_in_vain_now_and_then_does_not_end_the_looking() -> None:
    machine = Machine()
    spin = machine.spin()
    for _ in range(500):
        for pause in (40.0, 40.0, 250.0):
            assert answered_after(machine, spin, pause) >= 40.0


def test_who_had_given_up_looks_again_at_once_if_that_said_nothing_of_the_next() -> None:
    machine = Machine()
    spin = machine.spin()
    assert not spin.tries.may_excuse
    for _ in range(MISSES_MAX + 1):
        machine.looks = 0
        spin.wait(0)
    assert spin.tries.may_excuse
    assert machine.looks == 1
    spin.tries.excuse()
    spin.wait(0)
    assert machine.looks > 10


def test_excuses_end_where_nothing_comes_of_them_and_begin_again_with_a_look_that_was_worth_it() -> None:
    """A function that takes no time may be given so much that no look lasts long enough."""
    tries, looks = Tries(), 0
    for call in range(10_000):
        if tries.may_excuse:
            tries.excuse()
        if tries.may_look(call * 400.0):
            tries.missed()
            looks += 1
    assert EXCUSES_MAX < looks < 1_200
    tries.found()
    assert tries.may_excuse


def test_there_is_room_while_others_have_processors_of_their_own() -> None:
    machine = Machine()
    spin = machine.spin()
    for breaks, has_room in (([], True), ([100.0], False), ([], True)):
        for _ in range(3):
            machine.break_us, machine.ready_at = list(breaks), machine.now + 50.0
            assert spin.wait(-1) == READY
        assert spin.has_room == has_room


def test_an_answer_that_is_there_at_once_may_have_been_made_on_this_processor() -> None:
    """The kernel lets who is woken go first: to wake it sooner would only make one more turn."""
    machine = Machine()
    spin = machine.spin()
    for after_us, has_room in ((20.0, True), (0.0, False), (20.0, True)):
        for _ in range(3):
            machine.ready_at = machine.now + after_us
            assert (spin.catch() or spin.wait(-1)) == READY
        assert spin.has_room == has_room


def test_there_is_no_room_on_a_machine_without_time_to_spare() -> None:
    machine = Machine()
    spin = machine.spin(allowed=lambda: machine.now < POWER_S * 1e6)
    spin.wait(0)
    assert spin.has_room
    machine.now += 2 * POWER_S * 1e6
    spin.wait(0)
    assert not spin.has_room


@pytest.mark.parametrize("name", ["BAT0", "CMB0", "macsmc-battery"])
def test_a_battery_is_noticed(tmp_path: Path, name: str) -> None:
    assert not on_battery(tmp_path)
    (tmp_path / name).mkdir()
    (tmp_path / name / "type").write_text("Battery\n")
    assert not on_battery(tmp_path)  # it says nothing
    status = tmp_path / name / "status"
    status.write_text("Charging\n")
    assert not on_battery(tmp_path)
    status.write_text("Discharging\n")
    assert on_battery(tmp_path)
    (tmp_path / name / "scope").write_text("Device\n")  # that of a mouse
    assert not on_battery(tmp_path)
