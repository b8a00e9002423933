"""Who is lent large values, and who gets copies."""

import pytest

from cloudburst_runtime.executor.loans import COPIES_MAX, LENT_BYTES_MIN, Borrowers, Writers

LARGE = 16 * LENT_BYTES_MIN


def test_what_is_small_is_copied():
    assert [Borrowers().may_borrow("f", LENT_BYTES_MIN - less) for less in (0, 1)] == [True, False]


@pytest.mark.parametrize(("written", "may"), [(0, True), (LARGE // 16, True), (LARGE // 16 + 1, False)])
def test_who_has_written_to_much_gets_copies_from_then_on(written, may):
    borrowers = Borrowers()
    borrowers.note_returned("f", LARGE, written)
    borrowers.note_returned("f", LARGE, 0)
    assert [borrowers.may_borrow(name, LARGE) for name in "fg"] == [may, True]


def test_so_does_who_has_kept_an_array():
    borrowers = Borrowers()
    borrowers.note_kept("f")
    assert [borrowers.may_borrow(name, LARGE) for name in "fg"] == [False, True]


@pytest.mark.parametrize(
    ("written", "copies"),
    [([LARGE // 2], 0), ([LARGE // 2 + 1], 1), ([LARGE] * 9, COPIES_MAX), ([LARGE, LARGE, 0, LARGE], 1)],
)
def test_who_has_changed_most_of_a_stored_value_gets_copies_of_such_for_a_while(written, copies):
    writers = Writers()
    for each in written:
        writers.note_returned("f", LARGE, each)
    assert not writers.take_copy("g", LARGE)
    assert not writers.take_copy("f", 2 * LARGE)
    assert [writers.take_copy("f", LARGE + 1) for _ in range(copies + 2)] == [True] * copies + [False] * 2
