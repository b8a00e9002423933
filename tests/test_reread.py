"""Sets and maps that are read again are not decoded again, and no reader can tell."""

from __future__ import annotations

import math
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudburst_runtime.lattices import lub
from cloudburst_runtime.lattices.reread import ITEM_BYTES_MAX
from cloudburst_runtime.lattices.wrap import delta, reveal
from cloudburst_runtime.messages import Put
from cloudburst_runtime.values import as_bytes
from cloudburst_runtime.wire import pack, unpack

WORDS = sorted(f"word {n}" for n in range(100))
COUNTS = dict.fromkeys(WORDS, 1)
KINDS = [("set", set(WORDS)), ("ordered-set", WORDS), ("map", COUNTS), ("map[counter]", COUNTS)]


@pytest.mark.parametrize(("kind", "value"), KINDS)
def test_each_reader_has_its_own_in_the_same_order(kind: str, value: Any) -> None:
    lattice, reads = delta(value, kind, "c1", 1), []
    sent = pack(lattice)
    for _ in range(4):
        found = reveal(lattice)
        assert found == value
        reads.append(list(found))
        found.clear()
    assert reads == [reads[0]] * 4
    assert [read[0] is reads[-1][0] for read in reads] == [False, True, True, True]
    assert pack(lattice) == sent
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
        assert told(versions[-1]) == told(unpack(pack(Put(1, "k", versions[-1]))).lattice)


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
