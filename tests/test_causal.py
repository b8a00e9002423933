"""Causal values: what replaces what, what stays beside it, and what the original's lattice got wrong."""

from __future__ import annotations

from functools import reduce
from itertools import permutations

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudburst_runtime.anna.capacity import Capacity
from cloudburst_runtime.anna.dots import Dots
from cloudburst_runtime.errors import LatticeMismatch
from cloudburst_runtime.lattices import LWW, Causal, Custom, Max, below, join
from cloudburst_runtime.lattices.causal import EMPTY, Context, draft, is_draft, numbered
from cloudburst_runtime.lattices.compound import newest
from cloudburst_runtime.lattices.laws import check_all, exact
from cloudburst_runtime.lattices.wrap import delta, is_causal_draft, reveal, siblings
from cloudburst_runtime.values import encode
from tests.test_lattices import STRATEGIES


def write(value: object, writer: str, number: int, stamp: int, seen: Context = EMPTY) -> Causal:
    return numbered(draft(stamp, writer, encode(value)), writer, number, seen)


def merged(*parts: Causal | LWW) -> Causal:
    whole: Causal | LWW = parts[0]
    for part in parts[1:]:
        whole = join(whole, part, "k")
    assert isinstance(whole, Causal)
    return whole


def test_a_write_replaces_what_its_writer_had_seen_and_nothing_else():
    first, other = write("a", "e1", 1, 5), write("b", "e2", 1, 6)
    both = merged(first, other)
    assert siblings(both) == ["b", "a"]
    assert reveal(both) == "b"
    later = write("c", "e3", 1, 9, first.seen)
    assert siblings(merged(both, later)) == ["c", "b"]
    assert siblings(merged(later, first)) == ["c"]


def test_two_writes_of_one_writer_are_siblings_if_the_second_had_not_seen_the_first():
    assert siblings(merged(write("a", "e1", 1, 5), write("b", "e1", 2, 6))) == ["b", "a"]


def test_what_was_replaced_does_not_come_back():
    first = write("a", "e1", 1, 5)
    second = write("b", "e1", 2, 6, first.seen)
    assert siblings(merged(second, first, first)) == ["b"]
    assert first <= merged(first, second)
    assert not second <= first


def test_the_original_s_lattice_of_siblings_under_one_clock_is_not_associative_and_this_one_is():
    """A = {a1: x}, B = {b1: y}, C = {a2: z}: the original has (A+B)+C = {x, y, z} and A+(B+C) = {y, z}."""
    a, b = write("x", "a", 1, 1), write("y", "b", 1, 2)
    blind, aware = write("z", "a", 2, 3), write("z", "a", 2, 3, write("x", "a", 1, 1).seen)
    for c, expected in ((blind, {"x", "y", "z"}), (aware, {"y", "z"})):
        check_all(a, b, c)
        for first, second, third in permutations((a, b, c)):
            assert set(siblings(merged(merged(first, second), third))) == expected
            assert set(siblings(merged(first, merged(second, third)))) == expected


def test_a_plain_write_meets_siblings_and_the_latest_is_shown():
    plain, sibling = LWW(5, "c1", encode("plain")), write("sibling", "e1", 1, 4)
    both = merged(plain, sibling)
    assert siblings(both) == ["plain", "sibling"]
    assert exact(both) == exact(merged(sibling, plain))
    assert below(plain, both)
    assert not below(both, plain)
    assert siblings(merged(both, LWW(9, "c1", encode("later")))) == ["later", "sibling"]


def test_a_causal_write_replaces_the_plain_one_that_it_had_seen():
    plain = LWW(5, "c1", encode("plain"))
    seen = Causal(plain=plain).seen
    after = merged(plain, write("after", "e1", 1, 9, seen))
    assert siblings(after) == ["after"]
    assert siblings(merged(after, plain, LWW(4, "c9", encode("late")))) == ["after"]
    assert siblings(merged(after, LWW(6, "c2", encode("unseen")))) == ["after", "unseen"]


def test_other_types_still_do_not_meet():
    with pytest.raises(LatticeMismatch, match="holds a 'max' lattice, and a 'causal'"):
        join(Max(1), write("a", "e1", 1, 5), "k")
    with pytest.raises(LatticeMismatch, match="'k' holds a 'mine' lattice, and a 'yours'"):
        join(Custom("mine", EMPTY_CAUSAL), Custom("yours", EMPTY_CAUSAL), "k")


EMPTY_CAUSAL = Causal()


def test_too_many_siblings_lose_the_oldest_and_that_converges():
    parts = [write(number, f"e{number}", 1, number) for number in range(1, 6)]
    whole = merged(*parts)
    assert siblings(whole.bounded(3)) == [5, 4, 3]
    assert whole.bounded(5) is whole
    assert below(whole, whole.bounded(3))
    assert siblings(merged(whole.bounded(3), *parts)) == [5, 4, 3]


@given(STRATEGIES["causal"], STRATEGIES["causal"], st.integers(1, 4))
def test_what_a_write_brought_to_a_value_that_is_then_bounded_is_all_that_changed(value, part, siblings_max):
    whole = value.merge(part)
    bounded = whole.bounded(siblings_max)
    brought = whole.brought(part, bounded)
    assert exact(value.merge(brought)) == exact(bounded)
    assert exact(brought.merge(value)) == exact(bounded)


def test_a_draft_has_no_number():
    made = delta("a", "causal", "e1", 5)
    assert isinstance(made, Causal)
    assert is_draft(made)
    assert is_causal_draft(made)
    assert newest(made) == 5
    assert not is_causal_draft(write("a", "e1", 1, 5))
    assert not is_causal_draft(delta("a", None, "e1", 5))


def test_nothing_is_shown_where_all_was_replaced():
    assert reveal(Causal()) is None
    assert siblings(Causal()) == []


@given(STRATEGIES["causal"], STRATEGIES["causal"], st.sampled_from("abc"), st.integers(1, 5), st.data())
def test_a_merge_with_one_write_keeps_what_the_definition_says(value, earlier, writer, number, data):
    """Mostly its writer has seen the value, for which there is a short way."""
    seen = data.draw(st.sampled_from([value.seen, value.context, earlier.seen]))
    part = write("new", writer, number, 99, seen)
    mine, theirs = ({(one.writer, one.number) for one in each.siblings} for each in (value, part))
    kept = {dot for dot in mine if not part.context.has(*dot)} | (mine & theirs)
    kept |= {dot for dot in theirs if not value.context.has(*dot)}
    plain = value.plain if value.plain is not None and value.upto > seen.plain else None
    for whole in (value.merge(part), part.merge(value)):
        assert [(one.writer, one.number) for one in whole.siblings] == sorted(kept)
        assert (whole.plain, whole.context) == (plain, value.context.joined(part.context))


@given(STRATEGIES["causal"])
def test_what_is_shown_of_a_value_is_its_latest_write(value):
    assert value.reveal() is next(iter(value.values), None)
    assert value.newest == max((one.stamp for one in (*value.siblings, value.plain) if one), default=0)


dots = st.lists(st.tuples(st.sampled_from("abc"), st.integers(1, 9)), max_size=12)


@given(dots, dots)
def test_a_context_is_the_set_of_its_dots(left, right):
    def made(some):
        context = EMPTY
        for writer, number in some:
            context = context.plus(writer, number)
        return context

    one, other = made(left), made(right)
    assert one == made(reversed(left))
    assert one.joined(other) == made(left + right)
    assert (one <= other) is (set(left) <= set(right))
    for writer in "abc":
        for number in range(1, 10):
            assert one.has(writer, number) is ((writer, number) in left)


@given(STRATEGIES["causal"], st.sampled_from("abc"), st.integers(1, 5))
def test_one_dot_more_leaves_all_else_that_a_context_has(value, writer, number):
    dot = Context({writer: 1}) if number == 1 else Context(beyond={writer: [number]})
    assert value.seen.plus(writer, number) == value.seen.joined(dot)


def test_a_context_without_gaps_takes_one_number_per_writer():
    context = EMPTY
    for number in range(1, 1000):
        context = context.plus("e1", number)
    assert context == Context({"e1": 999})
    assert context.nbytes == 26


def test_a_writer_numbers_its_writes_per_key_and_generation():
    dots = Dots("e1", Capacity(4, bytes_max=0))
    assert [dots.next("a", 0), dots.next("a", 0), dots.next("b", 0)] == [("e1", 1), ("e1", 2), ("e1", 1)]
    assert (dots.next("a", 7), dots.generation("a"), dots.generation("x")) == (("e1", 1), 7, 0)
    dots.abandon("b")
    dots.abandon("unknown")
    assert (dots.next("b", 0), dots.next("a", 7)) == (("e1~1", 1), ("e1", 2))


def test_a_dot_is_given_out_once_though_tallies_are_dropped():
    dots = Dots("e1", Capacity(4, bytes_max=0))
    given = [(key, dots.next(key, 0)) for _ in range(3) for key in "abcdef"]
    assert len(set(given)) == len(given)


DOTS = st.lists(st.tuples(st.sampled_from("ab"), st.integers(1, 12)), max_size=20)


def context_of(dots):
    return reduce(lambda context, dot: context.plus(*dot), dots, Context())


@given(mine=DOTS, theirs=DOTS)
def test_a_context_with_many_runs_is_the_set_of_its_dots_and_travels(mine, theirs):
    one, other = context_of(mine), context_of(theirs)
    assert {(writer, n) for writer in "ab" for n in range(1, 14) if one.has(writer, n)} == set(mine)
    assert (one <= other) == (set(mine) <= set(theirs))
    assert (one == other) == (set(mine) == set(theirs))
    assert one.joined(other) == context_of(sorted({*mine, *theirs}))
    assert msgspec.msgpack.decode(msgspec.msgpack.encode(one), type=Context) == one


def test_a_context_that_was_stored_with_each_number_by_itself_is_read():
    stored = msgspec.convert([{"a": 1}, {"a": [3, 4, 5]}, (0, "")], Context)
    assert [stored.has("a", number) for number in range(1, 7)] == [True, False, True, True, True, False]
    assert stored.plus("a", 6) == Context({"a": 1}, {"a": [(3, 6)]})
    assert stored.plus("a", 2) == Context({"a": 5})


def test_a_write_beside_others_does_not_look_at_all_who_ever_wrote():
    looks = []

    class Name(str):
        def __hash__(self):
            looks.append(self)
            return super().__hash__()

    aged = Context({Name(f"c{number:04}"): 1 for number in range(1000)})
    looks.clear()
    merged = aged.joined(Context(beyond={"c0007": [2], "e1": [5]}))
    assert len(looks) < 10
    assert merged == Context({**aged.upto, "c0007": 2}, {"e1": [5]})
