"""Sets and maps that are read again are not decoded again, and no reader can tell."""

from __future__ import annotations

import datetime
import math
from typing import Any

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudburst_runtime.lattices import lub
from cloudburst_runtime.lattices.basic import rank
from cloudburst_runtime.lattices.reread import ITEM_BYTES_MAX, WHOLE_BYTES_MAX
from cloudburst_runtime.lattices.wrap import delta, reveal
from cloudburst_runtime.messages import Put
from cloudburst_runtime.values import as_bytes
from cloudburst_runtime.wire import pack, unpack

WORDS = sorted(f"word {n}" for n in range(100))
COUNTS = dict.fromkeys(WORDS, 1)
KINDS = [("set", set(WORDS)), ("ordered-set", WORDS), ("map", COUNTS), ("map[counter]", COUNTS)]


def sent(lattice: Any) -> Any:
    """The same, never read before."""
    return unpack(pack(Put(1, "k", lattice))).lattice


@pytest.mark.parametrize(("kind", "value"), KINDS)
def test_each_reader_has_its_own_in_the_same_order(kind: str, value: Any) -> None:
    lattice, reads = delta(value, kind, "c1", 1), []
    packed = pack(lattice)
    for _ in range(4):
        found = reveal(lattice)
        assert found == value
        reads.append(list(found))
        found.clear()
    assert reads == [reads[0]] * 4
    assert [read[0] is reads[-1][0] for read in reads] == [False, True, True, True]
    assert pack(lattice) == packed
    more = delta({"new": 1} if isinstance(value, dict) else ["new"], kind, "c1", 2)
    assert "new" in reveal(lub(lattice, more))


@pytest.mark.parametrize("item", [[1], {1}, ([1],), bytearray(1), "x" * 200 * ITEM_BYTES_MAX], ids=type)
def test_what_can_be_changed_or_is_long_is_not_shared(item: object) -> None:
    lattice = delta(COUNTS | {"odd": item}, "map", "c1", 1)
    items = [reveal(lattice)["odd"] for _ in range(4)]
    assert len(set(map(id, items))) == 4


@pytest.mark.parametrize("item", [("kept", 1), ["kept", 1], {"kept": 1}], ids=type)
def test_plain_records_are_decoded_once_and_copied_for_each_reader(item: Any) -> None:
    lattice = delta(COUNTS | {"record": item}, "map", "c1", 1)
    words = []
    for stamp, name in enumerate(["new", "new", "new", "newer", "newer"], 2):
        found = reveal(lattice)
        assert (type(found), found["record"]) == (dict, item)
        words.append(next(iter(found["record"])))
        if not isinstance(item, tuple):
            found["record"].clear()
        lattice = lub(lattice, delta({name: stamp}, "map", "c1", stamp))
    assert [word is words[-1] for word in words] == [False, True, True, True, True]


@pytest.mark.parametrize("item", [([],), [[]], {0: []}], ids=type)
def test_nothing_is_shared_of_what_lies_deeper(item: Any) -> None:
    lattice = delta(COUNTS | {"record": item}, "map", "c1", 1)
    for _ in range(4):
        found = reveal(lattice)["record"]
        assert found == item
        found[0].append(1)


@pytest.mark.parametrize("odd", [{1}, [[1]], datetime.date.max, np.ones(2)], ids=type)
def test_one_entry_that_cannot_be_kept_leaves_the_others_kept(odd: object) -> None:
    lattice, firsts = delta(COUNTS | {"z": odd}, "map[lww]", "c1", 1), []
    for stamp, value in enumerate([odd, odd, odd, 7, odd, 8], 2):
        lattice = lub(lattice, delta({"z": value}, "map[lww]", "c1", stamp))
        for _ in range(2):
            found = reveal(lattice)
            assert repr(found) == repr(reveal(sent(lattice)))
        firsts.append(min(found))
    assert all(first is firsts[0] for first in firsts)


@pytest.mark.parametrize("item", [np.float64(0.5), ((1, "a"), frozenset({2})), "x" * 1_000], ids=type)
def test_what_nobody_can_change_is_shared(item: object) -> None:
    lattice = delta(dict.fromkeys(WORDS, item), "map[lww]", "c1", 1)
    items = [reveal(lattice)[WORDS[0]] for _ in range(3)]
    assert items == [item] * 3
    assert items[1] is items[2]


@pytest.mark.parametrize("kind", ["map[set]", "map[ordered-set]", "map[map[counter]]"])
@given(steps=st.lists(st.tuples(st.integers(0, 70), st.lists(st.integers(0, 99), max_size=20)), max_size=6))
def test_collections_in_a_map_are_each_readers_own_and_in_the_order_of_a_first_read(
    kind: str, steps: Any
) -> None:
    def of(parts: Any, stamp: int) -> Any:
        made = {name: dict.fromkeys(items, 1) if "counter" in kind else items for name, items in parts}
        return delta(made, kind, "c1", stamp)

    lattice = of([(name, list(range(0, 8 * name, 8))[:5]) for name in range(64)], 1)
    for stamp, step in enumerate(steps, 2):
        lattice = lub(lattice, of([step], stamp))
        for _ in range(3):
            found = reveal(lattice)
            assert repr(found) == repr(reveal(sent(lattice)))
            for each in found.values():
                each.clear()


ATOMS = st.none() | st.booleans() | st.integers() | st.floats() | st.text("as", max_size=1) | st.just(b"a")
PARTS = st.sampled_from([0, 1.5, math.nan, frozenset({1}), frozenset({2}), frozenset({1, 2})])


@given(
    st.lists(ATOMS | st.tuples(ATOMS, ATOMS))
    | st.lists(st.tuples(st.integers(0, 1), PARTS))
    | st.lists(PARTS)
)
def test_an_ordered_set_is_in_the_order_of_ranks_whatever_python_says_of_its_elements(
    items: list[Any],
) -> None:
    ranks = list(map(rank, reveal(delta(items, "ordered-set", "c1", 1))))
    assert ranks == sorted(ranks)


@pytest.mark.parametrize("kind", ["map[lww]", "ordered-set"])
@pytest.mark.parametrize("is_text", [True, False])
def test_long_items_are_kept_if_they_are_texts_and_not_if_they_are_many_numbers(
    kind: str, is_text: bool
) -> None:
    items = [(word, "x" * 1_000 if is_text else tuple(range(300, 600))) for word in WORDS]
    lattice = delta(dict(enumerate(items)) if "map" in kind else items, kind, "c1", 1)
    reads = [reveal(lattice)[0] for _ in range(3)]
    assert (reads[2], reads[1] is reads[2]) == (items[0], is_text)


def test_long_texts_are_not_kept_if_they_are_too_much_in_all() -> None:
    length = ITEM_BYTES_MAX // 2
    lattice = delta(dict.fromkeys(range(WHOLE_BYTES_MAX // length), "x" * length), "map[lww]", "c1", 1)
    reads = [reveal(lattice)[0] for _ in range(3)]
    assert reads[1] is not reads[2]


def test_a_short_value_that_has_its_parts_very_often_is_not_looked_through() -> None:
    item: tuple[Any, ...] = ()
    for _ in range(40):
        item = (item, item)
    lattice = delta(COUNTS | {"deep": item}, "map[lww]", "c1", 1)
    assert [len(reveal(lattice)["deep"]) for _ in range(3)] == [2] * 3


def test_who_asks_for_bytes_gets_bytes() -> None:
    lattice = delta(COUNTS, "map", "c1", 1)
    for _ in range(3):
        assert type(reveal(lattice)[WORDS[0]]) is int
        assert type(reveal(lattice, as_bytes)[WORDS[0]]) is bytes


ODD = st.sampled_from(
    [None, True, 1.0, 2.5, math.nan, 2**70, b"", (1, 2), (1.0, 2), (math.nan,), frozenset({1})]
)
NAMES = st.lists(st.integers(-5, 600) | st.text(max_size=2) | ODD, min_size=1, max_size=3)


@pytest.mark.parametrize("kind", [kind for kind, _ in KINDS])
@given(size=st.sampled_from([250, 500]), steps=st.lists(st.tuples(NAMES, st.integers(1, 3)), max_size=8))
def test_any_version_after_any_other_is_read_as_if_it_were_the_first(
    kind: str, size: int, steps: Any
) -> None:
    def of(names: Any, stamp: int) -> Any:
        return delta(dict.fromkeys(names, stamp) if "map" in kind else list(names), kind, "c1", stamp)

    def told(lattice: Any) -> object:
        found = reveal(lattice)
        return sorted(map(repr, found)) if kind == "set" and "nan" in repr(found) else repr(found)

    versions = [of(range(size), 1)]
    assert told(versions[0]) == told(versions[0])
    for stamp, (names, back) in enumerate(steps, 2):
        versions.append(lub(versions[-back:][0], of(names, stamp)))
        assert told(versions[-1]) == told(sent(versions[-1]))


@pytest.mark.parametrize("kind", [kind for kind, _ in KINDS])
def test_what_was_there_is_not_decoded_again_however_the_layers_are_merged(kind: str) -> None:
    def of(numbers: Any) -> Any:
        words = [f"word {n}" for n in numbers]
        return delta(dict.fromkeys(words, 1) if "map" in kind else words, kind, "c1", 1)

    lattice = of(range(300))
    reveal(lattice)
    first = min(reveal(lattice))
    for number in range(300, 600):
        lattice = lub(lattice, of([number]))
        assert min(reveal(lattice)) is first


def test_what_can_be_changed_is_not_shared_if_it_comes_later() -> None:
    lattice = delta(COUNTS, "map", "c1", 1)
    assert reveal(lattice) == reveal(lattice)
    lattice = lub(lattice, delta({"odd": [1]}, "map", "c1", 2))
    assert reveal(lattice)["odd"] is not reveal(lattice)["odd"]


def test_two_versions_that_are_read_in_turn_are_both_kept() -> None:
    older = delta(COUNTS, "map", "c1", 1)
    reveal(older)
    newer = lub(older, delta({"zebra": 1}, "map", "c1", 2))
    firsts = [min(reveal(each)) for each in (newer, older) * 3]
    assert firsts[-1] is firsts[-3]
    assert firsts[-2] is firsts[-4]
