"""Sets and maps that are read again are not decoded again, and no reader can tell."""

from __future__ import annotations

from typing import Any

import pytest

from cloudburst_runtime.lattices import lub
from cloudburst_runtime.lattices.reread import ITEM_BYTES_MAX
from cloudburst_runtime.lattices.wrap import delta, reveal
from cloudburst_runtime.values import as_bytes
from cloudburst_runtime.wire import pack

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


def test_who_asks_for_bytes_gets_bytes() -> None:
    lattice = delta(COUNTS, "map", "c1", 1)
    for _ in range(3):
        assert type(reveal(lattice)[WORDS[0]]) is int
        assert type(reveal(lattice, as_bytes)[WORDS[0]]) is bytes
