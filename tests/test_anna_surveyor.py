"""What several stores answer together: which keys there are, and how many."""

from __future__ import annotations

from typing import Any
from unittest.mock import MagicMock

import pytest

from cloudburst_runtime.anna.census import Census
from cloudburst_runtime.anna.replica import ReplicaCore
from cloudburst_runtime.anna.store import StoreCore
from cloudburst_runtime.effects import Received, Send
from cloudburst_runtime.lattices import Max
from cloudburst_runtime.messages import (
    Entry,
    Fates,
    History,
    Keys,
    KeysReply,
    Members,
    Ring,
    Status,
    StoreStats,
)
from tests.test_anna_store import CONFIG, Bench, sent

# ---------------------------------------------------------------- lists


def test_all_keys_are_those_of_all_stores() -> None:
    bench = Bench("s2")
    bench.store.replica.absorb("a", Entry(0, Max(1), {"s2": 1}))
    [ask] = bench.tell("c1", Keys(5))
    assert ask.peer == "s2"
    theirs = KeysReply(ask.message.req, ["a", "b"], ["max"] * 2, [8, 8], [[], ["e1"]], [2, 3], [1, 1])
    [reply] = bench.tell("s2", theirs)
    assert reply == Send("c1", KeysReply(5, ["a", "b"], ["max"] * 2, [8, 8], [[], ["e1"]], [2, 3], [2, 1]))
    assert isinstance(bench.tell("s2", Keys(6))[0].message, KeysReply)


@pytest.mark.parametrize("replication", [1, 2])
@pytest.mark.parametrize("of_all", [True, False], ids=["keys", "history"])
def test_keys_and_versions_wait_for_an_heir_if_it_alone_may_have_some(of_all: bool, replication: int) -> None:
    """Else they would be missing until it has read the file of the store that died."""
    bench = Bench("s2", replication=replication)
    question = Keys(5) if of_all else History(5, bench.key(*["s2", "node"][:replication]))
    after_death = {"former": [["node", "s2"]], "heirs": {"s2": "s3"}}
    bench.ring(["node"], **after_death, live=["node"], coming=["s3"])
    answers = bench.tell("c1", question)
    assert [each.peer for each in answers] == ([] if replication == 1 else ["c1"])
    asked = sent(bench.ring(["node"], **after_death, live=["node", "s3"]), type(question))
    assert [peer for peer, _ in asked] == (["s3"] if replication == 1 else [])


def test_the_first_keys_are_the_first_of_all_stores() -> None:
    bench = Bench("s2")
    for key in ("e", "c", "a", "f"):
        bench.store.replica.absorb(key, Entry(0, Max(1), {"s2": 1}))
    assert bench.tell("s2", Keys(4, limit=3))[0].message.keys == ["a", "c", "e"]
    [ask] = bench.tell("c1", Keys(5, limit=3))
    assert ask.message.limit == 3
    theirs = KeysReply(ask.message.req, ["b", "c", "d"], ["max"] * 3, [8] * 3, [[]] * 3, [1] * 3, [1] * 3)
    [reply] = bench.tell("s2", theirs)
    assert (reply.message.keys, reply.message.replicas) == (["a", "b", "c"], [1, 1, 2])


def test_who_wants_only_the_names_of_keys_gets_nothing_else_and_no_store_sorts_them() -> None:
    bench = Bench("s2")
    for key in ("c", "a"):
        bench.store.replica.absorb(key, Entry(0, Max(1), {"s2": 1}))
    [ask] = bench.tell("c1", Keys(5, bare=True))
    assert ask.message.bare
    [reply] = bench.tell("s2", KeysReply(ask.message.req, ["b", "c"], [], [], [], [], []))
    assert reply == Send("c1", KeysReply(5, ["c", "a", "b"], [], [], [], [], []))


# ---------------------------------------------------------------- deletions that some store lacks

NAMES = ["node", "s2", "s3"]
RINGS = {
    "handover": Ring(1, Members(NAMES), 2, [Members(NAMES[:2])], live=NAMES, born=3),
    "three copies": Ring(1, Members(NAMES), 3, live=NAMES, born=3),
    "a factor": Ring(1, Members(NAMES, {"k": 3}), 2, live=NAMES, born=3),
}
THERE, DELETED = Entry(0, Max(1), {"s9": 1}), Entry(5, None, {"s9": 2})
AGAIN, DELETED_AGAIN = Entry(5, Max(2), {"s9": 3}), Entry(9, None, {"s9": 4})


def stores_with(ring: Ring, entries: tuple[Entry | None, ...]) -> dict[str, StoreCore]:
    """Each has the key "a", and its entry under "k"."""
    stores = {name: StoreCore(CONFIG, ReplicaCore(CONFIG, name)) for name in NAMES}
    for store, entry in zip(stores.values(), entries, strict=True):
        store.handle(Received("node", ring), 0.0)
        store.replica.absorb("a", THERE)
        if entry is not None:
            store.replica.absorb("k", entry)
    return stores


def said(stores: dict[str, StoreCore], asked: str, question: Keys) -> list[Any]:
    """All messages that follow from a client's question, its answer last."""
    under_way: list[tuple[str, str, Any]] = [("c1", asked, question)]
    for sender, name, message in under_way:
        if name in stores:
            effects = stores[name].handle(Received(sender, message), 1.0)
            under_way += [(name, each.peer, each.message) for each in effects if type(each) is Send]
    assert [name for _, name, _ in under_way].index("c1") == len(under_way) - 1
    return [message for _, _, message in under_way]


@pytest.mark.parametrize("ring", RINGS)
@pytest.mark.parametrize(
    ("entries", "keys"),
    [
        ((THERE, DELETED, DELETED), ["a"]),
        ((THERE, None, None), ["a", "k"]),
        ((THERE, DELETED, AGAIN), ["a", "k"]),
        ((THERE, AGAIN, DELETED_AGAIN), ["a"]),
    ],
    ids=["deleted", "not handed over", "put again", "deleted again"],
)
def test_a_key_is_listed_by_the_latest_that_any_store_knows(
    ring: str, entries: tuple[Entry | None, ...], keys: list[str]
) -> None:
    stores = stores_with(RINGS[ring], entries)
    for asked in NAMES:
        assert sorted(said(stores, asked, Keys(7, bare=True))[-1].keys) == keys
        whole = said(stores, asked, Keys(8))[-1]
        assert (whole.req, whole.keys, whole.lattices) == (8, keys, ["max"] * len(keys))


def test_nobody_is_asked_twice_where_both_owners_have_each_deletion() -> None:
    stores = stores_with(Ring(1, Members(NAMES), 2, live=NAMES, born=3), (THERE, THERE, None))
    assert Fates not in map(type, said(stores, "node", Keys(7)))


def test_a_store_that_has_not_heard_of_the_end_of_a_handover_brings_no_deleted_key_back() -> None:
    stores = stores_with(RINGS["handover"], (DELETED, THERE, DELETED))
    stores["node"].handle(Received("node", Ring(2, Members(NAMES), 2, live=NAMES, born=3)), 0.0)
    assert said(stores, "node", Keys(7, bare=True))[-1].keys == ["a"]


def test_a_list_begins_anew_if_the_ring_changes_before_the_second_answers() -> None:
    bench = Bench("s2", "s3", replication=3)
    for peer, ask in sent(bench.tell("c1", Keys(5, bare=True)), Keys):
        effects = bench.tell(peer, KeysReply(ask.req, ["k"], [], [], [], [], []))
    assert [peer for peer, _ in sent(effects, Fates)] == ["s2", "s3"]
    again = bench.ring(["node", "s2"], [NAMES], live=["node", "s2"])
    assert [peer for peer, _ in sent(again, Keys)] == ["s2"]


# ---------------------------------------------------------------- counts


def test_keys_are_counted_by_their_first_owner_and_in_a_handover_by_whoever_has_them() -> None:
    bench = Bench()
    for number in range(100):
        bench.store.replica.absorb(f"k{number}", THERE)
    bench.ring(["node", "s2"], [["node"]])
    assert sum(bench.store.counts().values()) == 100
    bench.ring(["node", "s2"])
    assert bench.store.owners is not None
    first = [number for number in range(100) if bench.store.owners.of(f"k{number}")[0] == "node"]
    assert sum(bench.store.counts().values()) == len(first) < 100


def test_each_arc_counts_once_and_by_what_was_said_under_the_last_ring() -> None:
    membership, counted = MagicMock(ring=RINGS["handover"]), []
    census = Census(membership, Bench().store, lambda event, now: counted.append(census.keys) or [])

    def says(name: str, counts: dict[int, int]) -> None:
        census.note(StoreStats(name, sum(counts.values()), 0, 0, 0.0, req=1, counts=counts), 0.0)

    census.ask(("c2", 1), 0.0)  # who wants the stores is answered of the same words, and first
    census.count(Received("c1", Status(1)), 0.0)
    says("s3", {})
    assert [each.peer for each in census.ask_again()] == ["s2", "s2", "s3"]
    says("s3", {7: 2, 8: 3})
    says("s2", {7: 5, 8: 1})
    assert counted == [5 + 3]
