"""When a process dies or a disk refuses, what waited goes on at once: not only after a second's patience."""

from __future__ import annotations

from itertools import count
from typing import Any

import pytest

from cloudburst_runtime.anna.cache import CacheCore
from cloudburst_runtime.anna.outbox import TIMER
from cloudburst_runtime.anna.replica import ReplicaCore
from cloudburst_runtime.anna.store import StoreCore
from cloudburst_runtime.client.requests import Requests
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import PeerLost, Received, Send, SetTimer, Timer
from cloudburst_runtime.ids import HybridClock
from cloudburst_runtime.lattices import Max
from cloudburst_runtime.messages import (
    Elsewhere,
    ExecutorLost,
    Get,
    Heard,
    History,
    Members,
    Moved,
    Put,
    Ring,
)
from tests.test_relief import Waits
from tests.test_silence import Client, places

CONFIG = Config(resend_ms=1000.0)
RING = Ring(1, Members(["node", "s2"]), 1, live=["node", "s2"], born=2)


def key_of_s2(cache: CacheCore) -> str:
    cache.handle(Received("node", RING), 0.0)
    return next(key for number in count() if cache.store_of(key := f"k{number}") == "s2")


def requests(effects: list[Any]) -> list[Send]:
    return [each for each in effects if type(each) is Send and type(each.message) in (Get, Put)]


@pytest.mark.parametrize("writes", [False, True])
def test_who_learns_of_an_only_owners_death_before_the_node_asks_again_soon(writes: bool) -> None:
    """And ever more seldom, should the node go on saying so."""
    cache = CacheCore(CONFIG, "c1", HybridClock(0), False, count(1).__next__)
    key = key_of_s2(cache)
    _ = cache.write(7, key, Max(1), 0.0) if writes else cache.read(7, [key], {}, 0.0)
    effects, now, asked = cache.handle(PeerLost("s2", "it has died"), 0.0), 0.0, []
    while now < 500.0:
        [request] = requests(effects)
        assert request.peer == "node"
        asked.append(now)
        effects += cache.handle(Received("node", Elsewhere(request.message.req, RING)), now)
        now = min((each.due for each in effects if type(each) is SetTimer), default=CONFIG.resend_ms)
        effects = cache.handle(Timer(TIMER), now)
    assert asked[:4] == [0.0, 2.0, 6.0, 14.0]
    assert len(asked) < 10


def test_a_question_about_versions_goes_to_another_store_when_its_own_dies() -> None:
    client = Requests(CONFIG, "c1", HybridClock(0))
    question = History(client.next_req(), key_of_s2(client.store))
    assert client.ask(question, 0.0).peer == "s2"
    assert client.handle(PeerLost("s3", "it has died"), 1.0) == []
    assert client.handle(PeerLost("s2", "it has died"), 1.0) == [Send("node", question)]


@pytest.mark.parametrize("retired", [False, True])
def test_a_task_that_was_handed_to_a_dead_executor_waits_for_no_second_word(retired: bool) -> None:
    """One that has retired may have run it."""
    client = Client()
    Waits(client).end(1, 3, 5)
    client.executors, client.serial = ["e2"], 2
    client.tell(Received("node", ExecutorLost("e1", "it was killed", retired=retired)))
    client.tell(Received("e2", Moved(6, 0, 0, "e1", 1)))
    [timer] = client.core.handle(PeerLost("e1", "it does not accept connections"), 7.0)
    assert (timer.due == 7.0) is not retired
    assert places(client.tell(Timer(timer.key))) == ["e2"]


@pytest.mark.parametrize("is_heard_meanwhile", [False, True])
def test_gossip_that_was_not_sent_is_sent_though_the_other_store_has_yet_to_read(
    is_heard_meanwhile: bool,
) -> None:
    """Else all that follows waits behind the gap. What is only late is not sent again then."""
    store = StoreCore(CONFIG, ReplicaCore(CONFIG), is_amid=lambda peer: True)
    store.handle(Received("node", Ring(1, RING.current, 2, live=RING.live, born=2)), 0.0)
    for req, key in enumerate("ab", 1):
        store.handle(Received("c1", Put(req, key, Max(1))), 0.0)
    store.exchange.hasten(1.0)
    if is_heard_meanwhile:
        store.handle(Received("s2", Heard(1, store.exchange.told("s2"))), 1.0)
    assert [send.message.keys for send in store.exchange.overdue(1.0)][-1:] == [["b"]]
    assert store.exchange.overdue(10_000.0) == []
