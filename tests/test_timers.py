"""Of a timer only the time that was set last counts, also for when its process wakes up."""

from math import inf

from hypothesis import given
from hypothesis import strategies as st

from cloudburst_runtime.shell.timers import Timers


def test_a_timer_that_was_put_off_again_and_again_wakes_once_in_vain():
    timers, wake_ups = Timers(), []
    for due in range(1, 1001):
        timers.set("tea", due)
    while timers.earliest < inf:
        wake_ups.append((timers.earliest, list(timers.take(timers.earliest))))
    assert wake_ups == [(1, []), (1000, ["tea"])]


def test_a_timer_that_comes_back_to_a_late_time_again_and_again_leaves_nothing_behind():
    """As that of a client's deadlines does, beside one call that may take a day."""
    timers = Timers()
    for now in range(1000):
        timers.set("deadline", now)
        for key in timers.take(now):
            timers.set(key, 10**8)
    assert len(timers._heap) < 100
    assert (timers.earliest, list(timers.take(10**8)), timers.earliest) == (10**8, ["deadline"], inf)


@given(st.lists(st.tuples(st.sampled_from("abc"), st.integers(0, 9)) | st.integers(0, 9)))
def test_those_go_off_that_are_due_and_the_next_wake_up_is_for_one_that_is_set(steps):
    timers, model = Timers(), {}
    for step in steps:
        if isinstance(step, tuple):
            timers.set(*step)
            model.update([step])
            assert timers.earliest <= min(model.values())
        else:
            over = sorted((due, key) for key, due in model.items() if due <= step)
            assert list(timers.take(step)) == [key for _, key in over]
            model = {key: due for key, due in model.items() if due > step}
            assert timers.earliest == min(model.values(), default=inf)
