"""A read at ``atomic`` costs the same however much was read before it; bytecodes are counted."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from cloudburst_runtime.lattices import LWW, AnyLattice
from cloudburst_runtime.messages import Put
from cloudburst_runtime.values import encode
from tests.blocks_world import Desk, part
from tests.levels_world import Cluster
from tests.test_growth import EXTRA, bytecodes

COUNTED = 20
Written = dict[str, AnyLattice]


def plain(keys: list[str]) -> Written:
    return dict.fromkeys(keys, LWW(1, "e9", encode(1)))


def in_pairs(keys: list[str]) -> Written:
    return {key: part(1 + number, key, f"beside {key}") for number, key in enumerate(keys)}


def together(keys: list[str]) -> Written:
    return dict.fromkeys(keys, part(1, *keys))


def a_call(written: Written) -> Callable[[list[str]], object]:
    cluster = Cluster()
    for key, lattice in written.items():
        cluster.tell("c9", "node", Put(1, key, lattice))
    cluster.start("atomic")
    return lambda keys: cluster.replies[cluster.ask("e1", "read", keys)]


def a_block(written: Written) -> Callable[[list[str]], object]:
    desk = Desk()
    for key, lattice in written.items():
        desk.others(Put(1, key, lattice))
    return lambda keys: desk.answers[desk.store("read", keys)]


@pytest.mark.parametrize("reader", [a_call, a_block])
@pytest.mark.parametrize("write", [plain, in_pairs, together])
def test_a_read_costs_the_same_after_hundreds(reader, write):
    def cost(before: int) -> int:
        keys = [f"k{number}" for number in range(before + COUNTED)]
        written = write(keys)
        read = reader(written)
        assert read(keys[:before]) == [written[key] for key in keys[:before]]
        return bytecodes(lambda: [read([key]) for key in keys[before:]])

    assert cost(400) <= cost(10) * EXTRA


def test_a_key_costs_the_same_among_hundreds_that_a_call_reads_at_once():
    def cost(count: int) -> float:
        keys = [f"k{number}" for number in range(count)]
        read = a_call(in_pairs(keys))
        return bytecodes(lambda: read(keys)) / count

    assert cost(400) <= cost(20) * EXTRA
