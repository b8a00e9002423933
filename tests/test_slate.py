"""A slate says what runs, and all that has begun for as long as it says."""

from math import inf

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudburst_runtime.executor.arrears import CLIENTS_MAX
from cloudburst_runtime.ids import TaskId
from cloudburst_runtime.messages import Begun
from cloudburst_runtime.shell import slate as slates
from cloudburst_runtime.shell.slate import BYTES, Slate


def tasks(*numbers, client="c1"):
    return [TaskId(client, number, 0, 0) for number in numbers]


def test_a_slate_names_all_or_nothing():
    slate = Slate()
    slate.write(tasks(*range(BYTES)))
    slate.strike(1)
    slate.mark()
    assert slate.running() is None
    assert slate.begun("c1", 0).unsent, "nothing is to be concluded from what it lacks"
    slate.unmark()
    assert slate.running() == ()


def test_what_is_to_run_next_has_begun_but_is_not_what_runs():
    slate = Slate()
    slate.write(tasks(1))
    slate.mark()
    slate.write(tasks(2))
    assert (slate.running(), slate.begun("c1", 0)) == (tuple(tasks(1)), Begun([(1, 0), (2, 0)], inf))


def test_a_client_hears_of_its_own_calls_from_some_number_on_and_of_each_once():
    slate = Slate()
    slate.write([*tasks(1, 2, 2, 3), *tasks(4, client="c2")])
    assert slate.begun("c1", 2).attempts == [(2, 0), (3, 0)]


@pytest.mark.parametrize("count", [0, 1, 3])
def test_what_is_taken_back_of_a_row_has_not_begun(count):
    slate, left = Slate(), [1, 2, 3][: 3 - count]
    slate.write(tasks(1, 2, 3))
    slate.mark()
    slate.strike(count)
    slate.write(tasks(4))
    assert slate.running() == tuple(tasks(*left))
    assert slate.begun("c1", 0).attempts == [(number, 0) for number in (*left, 4)]


@given(
    st.lists(st.lists(st.sampled_from([0xC1, 0xC1C0, 0xC1C0C0C0, 0xC0C0C0C1, 10]), min_size=3, max_size=3))
)
def test_no_numbers_look_like_the_end_of_a_line(rows):
    slate = Slate()
    for row in rows:
        slate.write([TaskId("c1", *row)])
        slate.mark()
        assert slate.running() == (TaskId("c1", *row),)
    assert set(slate.begun("c1", 0).attempts) == {(number, attempt) for number, attempt, _ in rows}


def test_one_that_was_scribbled_on_says_nothing():
    slate = Slate()
    slate.write(tasks(1))
    slate.mark()
    slate._memory[slate._line] = 0xFF
    assert (slate.running(), slate.begun("c1", 0)) == (None, None)


@given(st.lists(st.tuples(st.integers(1, 9), st.booleans()), min_size=1, max_size=40))
def test_what_has_gone_from_it_is_older_than_it_says_and_was_sent_unless_it_says_so(runs):
    """``runs``: how many tasks each has, and whether the outcomes of all before it were sent."""
    began, unsent = {}, []
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(slates, "BYTES", 100)
        slate = Slate()
        for now, (count, are_sent) in enumerate(runs):
            patch.setattr(slates, "now_ms", lambda now=now: 10.0 * now)
            numbers = range(len(began), len(began) + count)
            began |= dict.fromkeys(numbers, 10.0 * now)
            unsent = [*numbers] if are_sent else [*unsent, *numbers]
            slate.write(tasks(*numbers))
            slate.mark(not are_sent)
            word = slate.begun("c1", 0)
            gone = began.keys() - {number for number, _ in word.attempts}
            assert all(began[number] < 10.0 * now - word.span_ms for number in gone)
            assert word.unsent or gone.isdisjoint(unsent)
            assert slate.running() in (tuple(tasks(*numbers)), None)


def test_it_has_the_last_reclaim_of_the_clients_that_have_asked_last():
    slate = Slate()
    assert slate.announced() == {}
    for serial, number in enumerate([0, *range(CLIENTS_MAX), 0, 99], 1):
        slate.announce(f"c{number}", serial)
    announced = slate.announced()
    assert (len(announced), announced["c0"], "c1" in announced) == (CLIENTS_MAX, CLIENTS_MAX + 2, False)


def test_it_says_which_calls_of_a_chunk_are_beside_the_one_that_runs_and_for_how_long(monkeypatch):
    monkeypatch.setattr(slates, "now_ms", lambda: 700.0)
    slate, attempts = Slate(), [(number, 0) for number in (1, 2, 3, 4)]
    slate.write(tasks(1))
    slate.write(tasks(2, 3, 4))
    slate.mark()
    slate.enter(3, 100.0)
    assert slate.begun("c1", 0) == Begun(attempts, inf, beside=((2, 0), (4, 0)), amid_ms=600.0)
    assert slate.begun("c2", 0).beside == ()
    slate.leave()
    assert slate.begun("c1", 0) == Begun(attempts, inf)
