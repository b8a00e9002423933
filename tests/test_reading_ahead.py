"""What an `imap` sends when: all in the end, whatever becomes of its bundles, and never too much."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudburst_nb import reading_ahead
from cloudburst_nb.reading_ahead import (
    AHEAD_BYTES_MAX,
    KNOWN_MIN,
    LENGTH_MAX,
    SPAN_MS_MAX,
    SPAN_MS_MIN,
    ReadAhead,
    Sizing,
    calls_max,
)
from cloudburst_runtime.bundles import BUNDLE_BYTES
from cloudburst_runtime.config import Config

CONFIG = Config(cores=2)
NEAR = 4


def send(ahead, count=1, nbytes=0):
    """The next piece, as (start, elements); None if there is no room."""
    piece = (rest := ahead.next_rest(count)) and rest[:2]
    if piece is None and ahead.may_draw():
        piece = ahead.drawn, list(range(ahead.drawn, ahead.drawn + count))
    if piece is not None:
        ahead.sent(piece[0], len(piece[1]), nbytes)
    return piece


def fill(ahead, **piece):
    return list(iter(lambda: send(ahead, **piece), None))


@given(st.randoms(use_true_random=False), st.integers(0, 300), st.sampled_from([0, AHEAD_BYTES_MAX // 3]))
def test_each_element_runs_once_and_is_taken_in_its_turn(random, total, nbytes):
    ahead, running, ended, taken = ReadAhead(CONFIG), {}, {}, []
    ahead.stop_at(total)
    while ahead.position < total:
        for _ in range(random.randint(1, 5)):
            if piece := send(ahead, random.randint(1, max(1, total - ahead.drawn))):
                running.update([piece])
        start = random.choice(sorted(running))  # there is one, or the caller would wait for ever
        rows = running.pop(start)
        ended[start] = done = rows[: random.randint(1, len(rows))]
        ahead.ended(start, nbytes)
        ahead.put_back(start + len(done), rows[len(done) :], [])
        while ahead.position in ended:
            taken += (done := ended.pop(ahead.position))
            ahead.taken(len(done))
    assert (taken, running, ended) == (list(range(total)), {}, {})


def test_so_many_calls_are_under_way_that_all_executors_may_have_some():
    config = Config(executors_max=100)
    assert len(fill(ReadAhead(config))) == calls_max(config) == 200


def test_large_arguments_are_sent_only_for_the_next_calls():
    ahead = ReadAhead(CONFIG)
    assert len(fill(ahead, nbytes=AHEAD_BYTES_MAX)) == NEAR
    ahead.ended(0, 0)
    ahead.taken(1)
    assert len(fill(ahead, nbytes=AHEAD_BYTES_MAX)) == 1


def go_past_the_first(ahead, nbytes):
    while sent := fill(ahead):
        for start, _ in sent:
            if start:
                ahead.ended(start, nbytes)
    return ahead.drawn


def test_others_go_on_past_a_slow_call_until_their_results_are_too_many_or_too_large():
    assert go_past_the_first(ReadAhead(CONFIG), 0) == reading_ahead.AHEAD_PIECES_MAX
    assert go_past_the_first(ReadAhead(CONFIG), AHEAD_BYTES_MAX // 10) == calls_max(CONFIG)


def test_a_rest_is_shared_out_though_later_results_take_all_room():
    ahead = ReadAhead(CONFIG)
    (_, rows), *later = fill(ahead, count=10)
    for start, _ in [(0, rows), *later]:
        ahead.ended(start, AHEAD_BYTES_MAX)
    ahead.put_back(1, rows[1:], [])
    ahead.taken(1)
    assert fill(ahead) == [(at, [at]) for at in range(1, 1 + NEAR)]


def test_a_rest_goes_in_ever_smaller_shares_however_quick_its_function_seems():
    ahead = ReadAhead(CONFIG)
    _, rows = send(ahead, 21)
    ahead.stop_at(21)
    ahead.put_back(1, rows[1:], [])
    assert [len(rows) for _, rows in fill(ahead, count=LENGTH_MAX)] == [5, 3, 3, 2, *[1] * 7]


def test_behind_a_failure_nothing_more_is_sent_but_before_it():
    ahead = ReadAhead(CONFIG)
    (_, first), _, (_, third) = (send(ahead, 3) for _ in range(3))
    ahead.stop_at(4)
    ahead.put_back(7, third[1:], [])
    ahead.put_back(1, first[1:], [])
    assert fill(ahead) == [(1, [1]), (2, [2])]


def test_a_few_quick_calls_make_no_bundle():
    sizing, rows = Sizing(), []
    for _ in range(KNOWN_MIN):
        sizing.note(1, 0.0, 0)
        rows.append(sizing.length)
    assert rows == [1] * (KNOWN_MIN - 1) + [LENGTH_MAX]


def test_bundles_are_as_long_as_their_time_or_their_results_allow():
    by_time, by_size = Sizing(), Sizing()
    by_time.note(100, 2 * SPAN_MS_MIN, BUNDLE_BYTES)
    by_size.note(100, SPAN_MS_MIN, 4 * BUNDLE_BYTES)
    assert (by_time.length, by_size.length) == (50, 25)


@pytest.mark.parametrize(
    ("done", "left", "span_ms"),
    [
        (8, 10**6, SPAN_MS_MAX),
        (8, 2_048, 32),
        (10**6, 9, SPAN_MS_MIN),
        (8, None, SPAN_MS_MIN),
        (2_048, None, 32),
    ],
)
def test_they_take_the_longer_the_more_is_left_or_else_has_been(done, left, span_ms):
    sizing = Sizing()
    sizing.note(done, float(done), 0, left)
    assert (sizing.span_ms, sizing.length) == (span_ms, span_ms)


def test_one_slow_call_makes_them_short_at_once_and_is_soon_forgotten():
    sizing = Sizing()
    sizing.note(LENGTH_MAX, 0.1, 0)
    sizing.note(1, 50_000.0, 0)
    assert sizing.length == 1
    for _ in range(16):
        sizing.note(sizing.length, 0.0, 0)
    assert sizing.length > 100
