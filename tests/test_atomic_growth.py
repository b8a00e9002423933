"""A read at ``atomic`` costs the same however much was read before it; bytecodes are counted."""

from __future__ import annotations

import zlib
from collections.abc import Callable
from unittest.mock import patch

import pytest

from cloudburst_runtime.lattices import LWW, AnyLattice, Atomic
from cloudburst_runtime.lattices.atomic import packed
from cloudburst_runtime.messages import Put, Recall
from cloudburst_runtime.values import encode
from cloudburst_runtime.wire import pack
from tests.blocks_world import Desk, part
from tests.levels_world import DIAMOND, Cluster
from tests.test_growth import EXTRA, bytecodes

COUNTED = 20
Written = dict[str, AnyLattice]


def plain(keys: list[str]) -> Written:
    return dict.fromkeys(keys, LWW(1, "e9", encode(1)))


def in_pairs(keys: list[str]) -> Written:
    return {key: part(1 + number, key, f"beside {key}") for number, key in enumerate(keys)}


def together(keys: list[str]) -> Written:
    return dict.fromkeys(keys, Atomic(1, "e9", encode(1), "t1", packed(tuple(keys))))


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


@pytest.mark.parametrize("reader", [a_call, a_block])
def test_the_keys_of_a_transaction_are_opened_for_its_first_read_alone(reader):
    keys = [f"k{number}" for number in range(100)]
    read = reader(together(keys))
    with patch("zlib.decompress", wraps=zlib.decompress) as opened:
        read(keys[:1])
        first = opened.call_count
        read(keys[1:])
    assert opened.call_count == first > 0


def test_what_a_parallel_step_asks_its_home_is_as_short_after_hundreds_of_reads():
    cluster, sizes = Cluster(), []
    for key, lattice in in_pairs([f"k{number}" for number in range(100, 400)]).items():
        cluster.tell("c9", "node", Put(1, key, lattice))
    cluster.start("atomic", DIAMOND)
    cluster.end("e1")
    cluster.held = lambda sender, receiver, message: (
        type(message) is Recall and sizes.append(len(pack(message)))
    )
    for number in range(100, 400):
        assert cluster.get("e2", f"k{number}") == number - 99
    assert len(sizes) == 300
    assert max(sizes) <= sizes[0] + 2, "for the number of the request"


def test_a_key_costs_the_same_among_hundreds_that_a_call_reads_at_once():
    def cost(count: int) -> float:
        keys = [f"k{number}" for number in range(count)]
        read = a_call(in_pairs(keys))
        return bytecodes(lambda: read(keys)) / count

    assert cost(400) <= cost(20) * EXTRA
