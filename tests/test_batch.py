"""Which messages leave in one piece, and in which order."""

from __future__ import annotations

from itertools import combinations

from hypothesis import given
from hypothesis import strategies as st

from cloudburst_runtime.shell.batch import Batch

MESSAGES = st.lists(st.tuples(st.sampled_from("abcd"), st.booleans()), max_size=30)


def pieces_of(messages: list[tuple[str, bool]]) -> list[tuple[str, list[bytes]]]:
    """Each message is the byte that says its place."""
    batch: Batch[str] = Batch()
    for place, (peer, is_update) in enumerate(messages):
        batch.add(peer, bytes([place]), is_update)
    return batch.pieces


@given(MESSAGES)
def test_all_leave_once_in_order_and_no_answer_before_an_earlier_update(
    messages: list[tuple[str, bool]],
) -> None:
    sent = [(data[0], peer) for peer, piece in pieces_of(messages) for data in piece]
    assert sorted(sent) == [(place, peer) for place, (peer, _) in enumerate(messages)]
    for (first, peer), (second, other) in combinations(sent, 2):
        if first > second:
            assert peer != other
            assert messages[first][1] or not messages[second][1]


@given(st.text("abcd", max_size=30))
def test_without_updates_each_peer_gets_one_piece(peers: str) -> None:
    assert [peer for peer, _ in pieces_of([(peer, False) for peer in peers])] == list(dict.fromkeys(peers))


def test_many_puts_of_keys_that_others_hold_take_few_pieces() -> None:
    put = [("e1", True), ("c2", True), ("c1", False)]
    assert [peer for peer, _ in pieces_of([("c1", False), *put * 50])] == ["c1", "e1", "c2", "c1"]
