"""One store among several, by events and effects."""

from __future__ import annotations

from typing import Any

import pytest

from cloudburst_runtime.anna.replica import ReplicaCore
from cloudburst_runtime.anna.sources import Sources
from cloudburst_runtime.anna.store import StoreCore
from cloudburst_runtime.anna.transactions import record_key
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import PeerLost, Received, Send, SetTimer, Timer
from cloudburst_runtime.lattices import LWW, Counter, Max, Mixed, SetLattice
from cloudburst_runtime.messages import (
    OVERTAKEN,
    TAKEN,
    Compare,
    Compared,
    Delete,
    Elsewhere,
    Entry,
    Failed,
    Get,
    GetReply,
    Gossip,
    Heard,
    History,
    HistoryReply,
    Members,
    Pull,
    Pulled,
    Put,
    PutReply,
    Resync,
    Ring,
    Settled,
    Told,
    Update,
    Want,
    Wanted,
)
from cloudburst_runtime.values import encode

CONFIG = Config(resend_ms=1000.0, anti_entropy_ms=10_000.0, stats_ms=2000.0)


class Bench:
    """The node's store in a ring of some stores, two of which keep each key."""

    def __init__(self, *names: str, replication: int = 2) -> None:
        self.store = StoreCore(CONFIG, ReplicaCore(CONFIG))
        self.names = ["node", *names]
        self.epoch, self.replication, self.now = 0, replication, 0.0
        if names:
            self.ring(self.names)

    def ring(self, names: list[str], former: list[list[str]] | None = None, **more: Any) -> list[Any]:
        self.epoch += 1
        more.setdefault("live", list(dict.fromkeys([*names, *(n for each in former or [] for n in each)])))
        ring = Ring(
            self.epoch,
            Members(names, more.pop("factors", {}), together=more.pop("together", [])),
            self.replication,
            [Members(each) for each in former or []],
            born=9,
            **more,
        )
        return self.tell("node", ring)

    def tell(self, peer: str, message: Any) -> list[Any]:
        self.now += 1.0
        effects = self.store.handle(Received(peer, message), self.now)
        self.store.validate()
        return [effect for effect in effects if type(effect) is not SetTimer]

    def key(self, *owners: str) -> str:
        """A key that these stores keep."""
        assert self.store.owners is not None
        of = self.store.owners.of
        return next(key for n in range(10_000) if sorted(of(key := f"k{n}")) == sorted(owners))

    def told(self, number: int, seq: int) -> Told:
        return Told(self.epoch, number, seq)


def sent(effects: list[Any], kind: type) -> list[Any]:
    return [(each.peer, each.message) for each in effects if isinstance(each.message, kind)]


# ---------------------------------------------------------------- one store


def test_one_store_answers_at_once_and_is_never_woken() -> None:
    store = StoreCore(CONFIG, ReplicaCore(CONFIG))
    assert store.start(0.0) == []
    effects = store.handle(Received("c1", Put(1, "k", Max(3))), 1.0)
    assert effects == [Send("c1", PutReply(1, 0, 1))]
    effects = store.handle(Received("c1", Get(2, ["k"])), 2.0)
    assert effects == [Send("c1", GetReply(2, [Entry(0, Max(3), {"node": 1})], 1))]


# ---------------------------------------------------------------- who serves


def test_a_cache_that_begins_learns_that_there_are_several_stores() -> None:
    """A client trusts what it holds while there is one."""
    bench = Bench("s2")
    [effect] = bench.tell("c1", Resync(1))
    assert (effect.peer, effect.message.epoch) == ("c1", bench.epoch)


def test_who_does_not_keep_a_key_says_who_does() -> None:
    bench = Bench("s2", "s3")
    [effect] = bench.tell("c1", Put(1, bench.key("s2", "s3"), Max(1)))
    assert isinstance(effect.message, Elsewhere)
    assert effect.message.ring.epoch == 1
    mine, other = bench.key("node", "s2"), bench.key("s2", "s3")
    [effect] = bench.tell("c1", Get(2, [mine, other]))
    assert isinstance(effect.message, Elsewhere)


def test_a_new_store_waits_for_the_ring() -> None:
    store = StoreCore(CONFIG, ReplicaCore(CONFIG, "s2"))
    assert store.handle(Received("c1", Get(1, ["k"])), 0.0) == []
    ring = Ring(1, Members(["node", "s2"]), 2, live=["node", "s2"], born=2)
    effects = store.handle(Received("node", ring), 1.0)
    assert [effect.peer for effect in effects if type(effect) is Send] == ["c1", "node"]


# ---------------------------------------------------------------- writes


def test_a_write_is_acknowledged_when_a_second_store_has_it() -> None:
    bench = Bench("s2")
    [gossip] = bench.tell("c1", Put(1, "k", Max(7)))
    assert gossip.peer == "s2"
    assert gossip.message.entries == [Entry(0, Max(7), {"node": 1})]
    assert bench.tell("s2", Heard(0, bench.told(0, 0))) == []
    [reply] = bench.tell("s2", Heard(1, bench.told(0, 0)))
    assert reply == Send("c1", PutReply(1, 0, 1))


def test_a_store_on_another_host_is_content_with_a_second_such_that_has_a_disk() -> None:
    bench = Bench(replication=3)
    bench.store = StoreCore(CONFIG, ReplicaCore(CONFIG, "s2"))
    bench.ring(["node", "s2", "s3"], afar=["s2", "s3"])
    bench.tell("c1", Put(1, "k", Max(7)))
    assert sent(bench.tell("s3", Heard(1, bench.told(0, 0))), PutReply)


def test_but_not_if_both_may_end_together() -> None:
    bench = Bench(replication=3)
    bench.store = StoreCore(CONFIG, ReplicaCore(CONFIG, "s2"))
    bench.ring(["node", "s2", "s3"], afar=["s2", "s3"], together=["s2", "s3"])
    assert not sent(bench.tell("c1", Put(1, "k", Max(7))), PutReply)
    assert not sent(bench.tell("s3", Heard(1, bench.told(0, 0))), PutReply)
    assert sent(bench.tell("node", Heard(1, bench.told(0, 0))), PutReply)


def test_a_repetition_is_not_acknowledged_earlier() -> None:
    bench = Bench("s2")
    bench.tell("c1", Put(1, "k", Max(7)))
    assert bench.tell("c1", Put(1, "k", Max(7))) == []
    assert sent(bench.tell("s2", Heard(1, bench.told(0, 0))), PutReply) == [
        ("c1", PutReply(1, 0, 1)),
        ("c1", PutReply(1, 0, 1)),
    ]


def test_that_a_key_is_taken_is_not_said_before_a_second_store_has_it() -> None:
    bench = Bench("s2")
    bench.tell("c1", Put(1, "k", Max(7), once=True))
    assert bench.tell("c1", Put(1, "k", Max(7), once=True)) == []
    acknowledged, taken = bench.tell("s2", Heard(1, bench.told(0, 0)))
    assert acknowledged == Send("c1", PutReply(1, 0, 1))
    assert taken.message.failure.kind == TAKEN


def test_whether_a_key_is_taken_is_asked_of_its_other_owners_if_it_may_have_been_put_before() -> None:
    """Two of three owners are enough for an acknowledgement."""
    bench = Bench("s2", "s3", replication=3)
    assert sent(bench.tell("e1", Put(1, "new", Max(7), once=True)), Pull) == []
    pulls = dict(sent(bench.tell("e1", Put(2, "k", Max(7), once=True, attempt=1)), Pull))
    assert sorted(pulls) == ["s2", "s3"]
    bench.tell("s2", Pulled(pulls["s2"].req, [None], bench.told(0, 0)))
    assert bench.store.replica.entry("k") is None
    bench.tell("s3", Pulled(pulls["s3"].req, [Entry(0, Max(1), {"s3": 1})], bench.told(0, 1)))
    assert bench.store.replica.entry("k").lattice == Max(1)


def test_a_store_that_is_pulled_sends_only_the_values_that_the_other_lacks() -> None:
    bench, keys = Bench("s2"), ["same", "older", "never", "unknown"]
    for req, key in enumerate(["same", "older", "older", "never"]):
        bench.tell("c1", Put(req, key, Max(req)))
    has = {key: Entry(0, None, {"node": 2, "s2": 7}) for key in ("same", "older", "unknown")}
    [(_, pulled)] = sent(bench.tell("s2", Pull(1, keys, has=has)), Pulled)
    assert [entry and entry.lattice for entry in pulled.entries] == [None, Max(2), Max(3), None]
    assert (pulled.heads, pulled.entries[0].version) == (["same"], {"node": 1})


def pulling() -> tuple[Bench, Pulled]:
    """It has "k", and has asked s2 for that on behalf of a reader; with the answer that there is no more."""
    bench, head = Bench("s2"), Entry(0, None, {"s2": 1})
    bench.tell("s2", Gossip(bench.told(1, 1), ["k"], [Entry(0, Max(7), {"s2": 1})]))
    [(_, pull)] = sent(bench.tell("e1", Get(1, ["k"], floor={"s2": 5})), Pull)
    assert pull.has == {"k": head}
    return bench, Pulled(pull.req, [head], bench.told(1, 5), heads=["k"])


def test_a_store_that_has_all_there_is_serves_its_own() -> None:
    bench, answer = pulling()
    [(_, reply)] = sent(bench.tell("s2", answer), GetReply)
    assert reply.entries[0].lattice == Max(7)


def test_a_store_that_has_lost_what_it_said_it_had_pulls_the_whole() -> None:
    bench, answer = pulling()
    bench.store.replica.discard("k")
    for _ in range(2):  # the first answer may come twice
        assert bench.tell("s2", answer) == [Send("s2", Pull(answer.req, ["k"], plain=True))]
    whole = Pulled(answer.req, [Entry(0, Max(7), {"s2": 1})], answer.told)
    [(_, reply)] = sent(bench.tell("s2", whole), GetReply)
    assert reply.entries[0].lattice == Max(7)


def test_who_was_pulled_for_an_attempt_takes_the_put_of_no_earlier_one() -> None:
    bench = Bench("s2")
    assert bench.tell("s2", Pull(1, ["k"], epoch=bench.epoch + 1, attempt=1)) == []
    [(_, pulled)] = sent(bench.ring(bench.names), Pulled)
    assert pulled.entries == [None]
    [(_, refused)] = sent(bench.tell("e1", Put(1, "k", Max(7), once=True)), Failed)
    assert (refused.failure.kind, bench.store.replica.entry("k")) == (OVERTAKEN, None)


def test_an_attempt_that_is_fenced_off_is_told_of_a_record_that_is_there() -> None:
    """It may be its own, and the later attempt may end before it has published that."""
    bench = Bench("s2")
    bench.tell("e1", Put(1, "k", Max(7), once=True))
    bench.tell("s2", Heard(1, bench.told(0, 0)))
    bench.tell("s2", Pull(1, ["k"], attempt=1))
    [(_, refused)] = sent(bench.tell("e1", Put(1, "k", Max(7), once=True)), Failed)
    assert refused.failure.kind == TAKEN


@pytest.mark.parametrize("there", [False, True])
def test_a_write_from_a_record_stays_out_if_its_writer_alone_has_heard_of_a_deletion(there: bool) -> None:
    bench = Bench("s2")
    if there:
        bench.tell("s2", Gossip(bench.told(1, 1), ["k"], [Entry(0, Max(1), {"s2": 1})]))
    before = bench.store.replica.entry("k")
    [(_, reply)] = sent(bench.tell("e1", Put(1, "k", Max(7), generation=60, made=50)), PutReply)
    assert (reply.generation, bench.store.replica.entry("k")) == (60, before)


def test_who_puts_what_another_store_has_told_already_learns_which_change_includes_it() -> None:
    """A third owner may not have heard of that yet."""
    bench = Bench("s2", "s3", replication=3)
    bench.tell("s2", Gossip(bench.told(1, 25), ["k"], [Entry(0, Max(9), {"s2": 25})]))
    asked = bench.tell("c1", Put(1, "k", Max(7)))  # both others may know of a deletion
    assert sent(asked, PutReply) == []
    pulled = Pulled(dict(sent(asked, Pull))["s2"].req, [Entry(0, Max(9), {"s2": 25})], bench.told(1, 25))
    assert bench.tell("s2", pulled) == [Send("c1", PutReply(1, 0, 1, version={"s2": 25}))]


def test_all_ask_the_same_owner_about_a_record_and_different_ones_about_other_keys() -> None:
    caches = [Sources(f"e{number}") for number in range(9)]
    for cache in caches:
        cache.adopt(Ring(1, Members(["node", "s2", "s3"]), replication=3))
    assert len({cache.store_of(record_key("c1.1")) for cache in caches}) == 1
    assert len({cache.store_of("k") for cache in caches}) == 3


def test_later_changes_do_not_hold_an_acknowledgement_back() -> None:
    bench = Bench("s2")
    for number in range(1, 9):
        bench.tell("c1", Put(number, "k", Max(number)))
    effects = bench.tell("s2", Heard(1, bench.told(0, 0)))
    assert [message.req for _, message in sent(effects, PutReply)] == [1]
    [(_, gossip)] = sent(effects, Gossip)  # what had gathered meanwhile, in one message
    assert gossip.entries[0].lattice == Max(8)


def test_nothing_is_shown_that_one_crash_could_take_back() -> None:
    bench = Bench("s2")
    bench.tell("e1", Resync(1))
    bench.tell("e1", Get(1, ["k"], watch=True))
    assert sent(bench.tell("c1", Put(1, "k", Max(7))), Update) == []
    assert bench.tell("c2", Get(1, ["k"])) == []
    effects = bench.tell("s2", Heard(1, bench.told(0, 0)))
    assert [type(effect.message) for effect in effects] == [Update, PutReply, GetReply]


def test_the_last_store_acknowledges_alone() -> None:
    bench = Bench("s2")
    bench.tell("c1", Put(1, "k", Max(7)))
    effects = bench.ring(["node"], [["node", "s2"]], live=["node"])
    assert sent(effects, PutReply) == [("c1", PutReply(1, 0, 1))]


def test_a_write_that_a_deletion_overtook_is_put_again() -> None:
    """The other store has deleted the key: it says so with its acknowledgement."""
    bench = Bench("s2")
    bench.tell("c1", Put(1, "k", Max(7)))
    newer = Entry(50, None, {"s2": 9})
    effects = bench.tell("s2", Heard(1, bench.told(0, 0), ["k"], [newer]))
    assert sent(effects, PutReply) == [("c1", PutReply(1, 50, 1))]


def test_gossip_of_an_old_generation_is_answered_with_the_new_one() -> None:
    bench = Bench("s2")
    bench.tell("c1", Delete(1, "k", 50))
    effects = bench.tell("s2", Gossip(bench.told(1, 1), ["k"], [Entry(0, Max(7), {"s2": 1})]))
    [(_, heard)] = sent(effects, Heard)
    assert (heard.number, heard.keys) == (1, ["k"])
    assert heard.entries[0].generation == 50


def test_a_message_of_the_stream_is_merged_in_its_turn_only() -> None:
    bench = Bench("s2")
    second = Gossip(bench.told(2, 2), ["j"], [Entry(0, Max(2), {"s2": 2})])
    [(_, heard)] = sent(bench.tell("s2", second), Heard)
    assert (heard.number, bench.store.key_count) == (0, 0)
    bench.tell("s2", Gossip(bench.told(1, 1), ["k"], [Entry(0, Max(1), {"s2": 1})]))
    [(_, heard)] = sent(bench.tell("s2", second), Heard)
    assert (heard.number, bench.store.key_count) == (2, 2)


def test_gossip_by_a_ring_that_is_not_known_yet_waits_for_it() -> None:
    """Else it would be acknowledged, and dropped by a ring in between in which others keep the key."""
    bench = Bench("s2", replication=1)
    key = bench.key("node")
    gossip = Gossip(Told(bench.epoch + 2, 1, 1), [key], [Entry(0, Max(1), {"s2": 1})])
    assert bench.tell("s2", gossip) == []
    assert sent(bench.ring(["s2"], live=["node", "s2"]), Heard) == []
    [(_, heard)] = sent(bench.ring(["node", "s2"], former=[["s2"]]), Heard)
    assert (heard.number, bench.store.key_count) == (1, 1)


@pytest.mark.parametrize("first", [0, 1])
def test_two_types_that_met_in_two_stores_end_as_the_same_one(first: int) -> None:
    entries = [Entry(0, Counter({"w": (1, 0)}), {"s2": 1}), Entry(0, SetLattice({b"x": None}), {"s3": 1})]
    replica = ReplicaCore(CONFIG)
    for entry in (entries[first], entries[1 - first]):
        replica.absorb("k", entry)
    both = Mixed({"counter": Counter({"w": (1, 0)}), "set": SetLattice({b"x": None})})
    assert replica.entry("k") == Entry(0, both, {"s2": 1, "s3": 1})


def test_an_addition_waits_for_what_it_depends_on_and_a_plain_value_does_not() -> None:
    bench, first = Bench("s2", "s3", replication=3), SetLattice({b"a": None})
    assert sent(bench.tell("e1", Put(1, "plain", LWW(7, "e1", encode(1)), deps={"s2": 5})), Pull) == []
    [(store, pull)] = sent(bench.tell("e1", Put(2, "set", SetLattice({b"b": None}), deps={"s2": 5})), Pull)
    assert (store, bench.store.replica.entry("set")) == ("s2", None)
    bench.tell("s2", Pulled(pull.req, [Entry(0, first, {"s2": 4})], bench.told(0, 5)))
    assert bench.store.replica.entry("set").lattice == SetLattice({b"a": None, b"b": None})
    assert sent(bench.tell("e1", Put(3, "set", SetLattice({b"c": None}), deps={"s2": 5})), Pull) == []


def test_an_addition_waits_for_a_store_that_may_keep_its_key_by_a_ring_that_is_not_known_yet() -> None:
    bench = Bench("s2", "s3")
    pulls = sent(bench.tell("e1", Put(1, bench.key("node", "s2"), Max(7), deps={"s3": 5})), Pull)
    assert [store for store, _ in pulls] == ["s3"]


def test_other_stores_are_told_nothing_again_while_it_is_on_its_way() -> None:
    bench, busy = Bench(), {"s2"}
    bench.store = StoreCore(CONFIG, ReplicaCore(CONFIG), busy.__contains__)
    bench.names = ["node", "s2"]
    bench.ring(bench.names)
    assert sent(bench.tell("c1", Put(1, "k", Max(7))), Gossip)
    for again in (False, True):
        bench.now += 2 * CONFIG.resend_ms
        effects = bench.store.handle(Timer("store"), bench.now)
        assert any(isinstance(each, Send) and type(each.message) is Gossip for each in effects) == again
        busy.clear()


# ---------------------------------------------------------------- reads


def test_a_read_waits_for_what_its_session_has_seen() -> None:
    bench = Bench("s2")
    [pull] = bench.tell("c1", Get(1, ["k"], floor={"s2": 5}))
    assert pull == Send("s2", Pull(1, ["k"]))
    effects = bench.tell("s2", Pulled(1, [Entry(0, Max(9), {"s2": 5})], bench.told(0, 6)))
    [(_, reply)] = sent(effects, GetReply)
    assert reply.entries == [Entry(0, Max(9), {"s2": 5})]
    assert reply.known == {"s2": 6}
    [(_, reply)] = sent(bench.tell("c1", Get(2, ["k"], floor={"s2": 6})), GetReply)
    assert reply.entries[0].lattice == Max(9)


def test_a_promise_by_a_ring_that_is_not_known_yet_says_nothing() -> None:
    bench = Bench("s2")
    bench.tell("s2", Heard(0, Told(bench.epoch + 1, 0, 9)))
    [effect] = bench.tell("c1", Get(1, ["k"], floor={"s2": 5}))
    assert isinstance(effect.message, Pull)


def test_a_store_that_is_gone_is_not_asked_and_one_to_come_is() -> None:
    bench = Bench("s2")
    [reply] = bench.tell("c1", Get(1, ["k"], floor={"s7": 5}))
    assert isinstance(reply.message, GetReply)
    [pull] = bench.tell("c1", Get(2, ["k"], floor={"s12": 5}))
    assert pull.peer == "s12"
    assert bench.store.handle(PeerLost("s12"), 5.0) == []
    effects = bench.ring(["node", "s2"])
    assert sent(effects, Pull) == [("s12", Pull(2, ["k"]))]


# ---------------------------------------------------------------- changes of the ring


def test_a_part_that_changed_hands_is_compared_before_it_is_served() -> None:
    bench = Bench()
    effects = bench.ring(["node", "s2"], [["s2"]])
    assert sent(effects, Settled) == []
    compares = sent(effects, Compare)
    assert sum(len(message.parts) for _, message in compares) == 1024
    [pull] = bench.tell("c1", Get(1, ["k"]))
    assert pull.peer == "s2"
    bench.tell("s2", Pulled(1, [None], bench.told(0, 0)))
    settled = []
    for _, message in compares:
        settled += sent(bench.tell("s2", Compared(bench.epoch, message.parts, [])), Settled)
    assert settled == [("node", Settled(bench.epoch))]
    [reply] = bench.tell("c1", Get(2, ["k"]))
    assert isinstance(reply.message, GetReply)


def test_what_differs_is_fetched_and_asked_for_until_there_is_no_more() -> None:
    bench = Bench()
    compares = sent(bench.ring(["node", "s2"], [["s2"]]), Compare)
    part = compares[0][1].parts[0]
    [want] = bench.tell("s2", Compared(bench.epoch, [], [part]))
    assert want.message == Want(bench.epoch, part, [])
    again = bench.tell("s2", Wanted(bench.epoch, part, ["k"], [Entry(0, Max(1), {"s2": 1})], more=True))
    assert sent(again, Want)[0][1].part == part
    assert sent(bench.tell("s2", Wanted(bench.epoch, part, [], [])), Want) == []
    assert bench.store.key_count == 1


def test_a_new_owner_hears_of_deleted_keys_though_nothing_else_is_there() -> None:
    """Else an old write, or a counter's total of then, would revive them."""
    bench, new = Bench("s2"), Bench()
    key = bench.key("node", "s2")
    bench.tell("c1", Put(1, key, Max(7)))
    bench.tell("c1", Delete(2, key, 60))
    bench.ring(["node", "s2", "s3"], [["node", "s2"]])
    new.epoch = bench.epoch - 1
    asked = [message for _, message in sent(new.ring(["node", "s2"], [["s2"]]), Compare)]
    answers = [each for message in asked for each in sent(bench.tell("s3", message), Compared)]
    [part] = [part for _, answer in answers for part in answer.differing]
    [(_, wanted)] = sent(bench.tell("s3", Want(bench.epoch, part, [])), Wanted)
    assert (wanted.keys, wanted.entries[0].generation) == ([key], 60)


def test_who_keeps_a_key_no_longer_drops_it_once_the_ring_is_settled() -> None:
    bench = Bench("s2", "s3")
    key = bench.key("node", "s2")
    bench.tell("c1", Put(1, key, Max(7)))
    bench.ring(["s2", "s3"], [["node", "s2", "s3"]])
    bench.ring(["s2", "s3"], live=["s2", "s3"])
    assert bench.store.key_count == 1  # the others have not acknowledged it
    bench.tell("s2", Heard(3, bench.told(0, 0)))
    bench.tell("s3", Heard(2, bench.told(0, 0)))
    assert bench.store.key_count == 0
    assert sent(bench.tell("c1", Get(2, [key])), Elsewhere)


def test_a_reader_that_waits_for_a_key_is_sent_to_its_new_store() -> None:
    bench = Bench("s2", "s3")
    key = bench.key("node", "s2")
    assert bench.tell("c1", Get(1, [key], wait=True)) == []
    effects = bench.ring(["s2", "s3"], [["node", "s2", "s3"]])
    assert [peer for peer, _ in sent(effects, Elsewhere)] == ["c1"]


def test_a_raised_key_is_kept_by_more() -> None:
    bench = Bench("s2", "s3")
    key = bench.key("s2", "s3")
    effects = bench.ring(["node", "s2", "s3"], [["node", "s2", "s3"]], factors={key: 3})
    asked = [message.parts for _, message in sent(effects, Compare)]
    assert asked == [[key]]
    assert sent(bench.tell("c1", Get(1, [key])), Pull)


# ---------------------------------------------------------------- two types under one new key


def test_two_types_that_two_stores_took_at_once_are_both_kept() -> None:
    bench = Bench("s2")
    bench.tell("c1", Put(1, "k", Max(3)))
    theirs = Entry(0, SetLattice({b"a": None}), {"s2": 1})
    effects = bench.tell("s2", Gossip(bench.told(1, 1), ["k"], [theirs]))
    [(peer, heard)] = sent(effects, Heard)
    assert (peer, heard.number) == ("s2", 1)
    effects = bench.tell("s2", Heard(1, bench.told(1, 1)))
    assert [(peer, reply.req) for peer, reply in sent(effects, PutReply)] == [("c1", 1)]
    both = Mixed({"max": Max(3), "set": SetLattice({b"a": None})})
    [(_, reply)] = sent(bench.tell("c1", Get(2, ["k"])), GetReply)
    assert reply.entries == [Entry(0, both, {"node": 1, "s2": 1})]
    [(_, failed)] = sent(bench.tell("c1", Put(3, "k", Max(9))), Failed)
    assert failed.failure.kind == "LatticeMismatch"
    assert "'max' and 'set'" in failed.failure.message
    [(_, again)] = sent(bench.tell("c1", Put(1, "k", Max(3))), PutReply)
    assert again.req == 1


def test_who_wrote_what_is_known_wherever_it_is_kept() -> None:
    ours, theirs = Bench("s2"), Bench("s2")
    [(_, gossip)] = sent(ours.tell("c1", Put(1, "k", Max(3), stamp=77)), Gossip)
    assert gossip.origins == {"k": (77, "c1")}
    gossip.entries[0].version = {"s2": 1}
    theirs.tell("s2", gossip)
    [(_, reply)] = sent(theirs.tell("s2", History(2, "k")), HistoryReply)
    assert [(version.stamp, version.writer) for version in reply.versions] == [(77, "c1")]
