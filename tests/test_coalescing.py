"""Which answers of a store leave together, and that none waits for more than its own peer's next requests."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudburst_runtime.anna.replica import ReplicaCore
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Received, Record, Send, SetTimer
from cloudburst_runtime.ids import NODE
from cloudburst_runtime.lattices import Max
from cloudburst_runtime.messages import Done, Hello, Put
from cloudburst_runtime.shell import coalescing
from cloudburst_runtime.shell.clock import now_ms
from cloudburst_runtime.shell.coalescing import WAIT_MS, coalesced
from cloudburst_runtime.shell.connection import Connection
from cloudburst_runtime.shell.loop import Loop
from cloudburst_runtime.shell.transport import Hub


class Asked(Record, frozen=True):
    """A request that takes so many ms, and may lead to more than its answer."""

    peer: str
    req: int
    takes: float = 0.0
    more: tuple[Any, ...] = ()


class Store:
    """A core that answers, and whose clock goes on only while it works."""

    def __init__(self) -> None:
        self.now = 0.0
        self.taken: list[Asked] = []

    def start(self, now: float) -> list[Any]:
        return []

    def handle(self, event: Asked, now: float) -> list[Any]:
        assert now == self.now
        self.now += event.takes
        self.taken.append(event)
        return effects_of(event)


def effects_of(event: Asked) -> list[Any]:
    return [*event.more, Send(event.peer, Done(event.req))]


def pieces(events: list[Asked]) -> list[list[Asked]]:
    """For each piece, the events whose effects it is."""
    store, found = Store(), []
    for piece in filter(None, coalesced(store, events, lambda: store.now)):
        answered = [events[each.message.req] for each in piece if type(each) is Send and each.peer != "e1"]
        assert piece == [effect for event in answered for effect in effects_of(event)]
        assert sum(event.takes for event in store.taken[answered[0].req : -1]) < WAIT_MS
        assert {event.peer for event in store.taken[answered[0].req :]} == {answered[0].peer}
        found.append(answered)
        store.now += 1.0  # to send takes time, too
    return found


def test_what_one_peer_has_asked_is_answered_in_pieces_of_bounded_work() -> None:
    events = [Asked("c1", req, 0.4 * WAIT_MS) for req in range(8)]
    assert [len(piece) for piece in pieces(events)] == [3, 3, 2]


MORE = [(), (), (SetTimer("later", 1.0),), (Send("e1", Done(0)),)]


@given(st.lists(st.tuples(st.sampled_from("ab"), st.sampled_from([0.0, 0.125, 5.0]), st.sampled_from(MORE))))
def test_only_answers_wait_briefly_and_for_their_own_peer(drawn: list[tuple[str, float, Any]]) -> None:
    """What others are told of a change goes with no earlier answer: the writer's would overtake it."""
    events = [Asked(peer, req, takes, more) for req, (peer, takes, more) in enumerate(drawn)]
    found = pieces(events)
    assert [event for piece in found for event in piece] == events
    assert all(len(piece) == 1 for piece in found if any(event.more for event in piece))


def test_a_store_acknowledges_many_puts_with_one_system_call(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(coalescing, "WAIT_MS", float("inf"))
    replica = ReplicaCore(Config())
    loop = Loop(replica, Hub(str(tmp_path), Hello(NODE, NODE)), {}, coalesces=True)
    loop.hub.listen()
    client = Hub(str(tmp_path), Hello("c1", "client"))
    client.begin_batch()
    for req in range(50):
        client.send(NODE, Put(req, f"k{req}", Max(req)))
    client.end_batch()
    sent, send = [], Connection.send

    def counted(self: Connection, data: bytes, near: bool = True) -> bool:
        sent.append(data)
        return send(self, data, near)

    monkeypatch.setattr(Connection, "send", counted)
    assert loop.wait(lambda: replica.key_count == 50, now_ms() + 30_000.0)
    answers = [each for each in client.collect(client.wait(30_000.0)) if isinstance(each, Received)]
    client.close()
    loop.close()
    assert len(sent) == 1
    assert [getattr(each.message, "req", None) for each in answers] == list(range(50))
