"""Several stores, and what happens at one of them while a request waits: nothing that is there is lost."""

from __future__ import annotations

from msgspec.structs import replace

from cloudburst_runtime.anna.partner import TIMER
from cloudburst_runtime.anna.replica import ReplicaCore
from cloudburst_runtime.anna.results import result_key
from cloudburst_runtime.anna.steward import Steward
from cloudburst_runtime.anna.store import StoreCore
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Received, Send, Timer
from cloudburst_runtime.lattices import Counter
from cloudburst_runtime.lattices.wrap import reveal
from cloudburst_runtime.messages import (
    Delete,
    Entry,
    Get,
    GetVersion,
    Gossip,
    Heard,
    History,
    Members,
    Put,
    PutReply,
    Ring,
    Told,
    VersionReply,
    Wanted,
)
from cloudburst_runtime.scheduler.events import Spawn
from tests.test_logs import element
from tests.test_refusals import HANDING_OVER, SETTLED, Pair


def test_a_write_is_not_acknowledged_because_a_new_owner_is_to_be_told_of_a_later_one() -> None:
    store = StoreCore(Config(), ReplicaCore(Config()))
    store.handle(Received("node", SETTLED), 0.0)
    for req in (1, 2):
        store.handle(Received("c1", Put(req, "k", element({req}))), 0.0)
    others = Members(["node", "s3"])
    effects = store.handle(Received("node", Ring(2, others, 2, live=others.names, born=3)), 0.0)
    sent = [effect.message for effect in effects if type(effect) is Send]
    assert not [each for each in sent if type(each) is PutReply]
    [gossip] = [each for each in sent if type(each) is Gossip]
    effects = store.handle(Received("s3", Heard(gossip.told.number, Told(2, 0, 0))), 0.0)
    assert [effect.message.req for effect in effects if type(effect) is Send] == [1, 2]


def test_a_value_that_was_loaded_for_a_message_stays_until_all_of_that_is_merged() -> None:
    config = Config(state_dir="somewhere", memory_bytes_max=2_000)
    pair = Pair(lost=(Gossip,), config=config)
    pair.take("s2", Received("c2", Put(1, "k", element({"ours" * 1_000}))))
    for req, key in enumerate("jk"):
        pair.take("node", Received("c1", Put(req, key, element({"theirs"}))))
    node = pair.replicas["node"]
    pair.take("s2", Received("node", Gossip(Told(1, 1, 2), ["j", "k"], [node.entry("j"), node.entry("k")])))
    pair.rest()
    pair.take("s2", Received("c3", Get(9, ["k"])))
    assert reveal(pair.answers[-1].entries[0].lattice) == {"ours" * 1_000, "theirs"}
    assert pair.replicas["s2"].records.warm_bytes < 10_000


def test_a_version_may_come_and_leave_memory_while_others_are_asked_for_it() -> None:
    pair = Pair(lost=(Gossip, GetVersion), config=Config(state_dir="somewhere", memory_bytes_max=2_000))
    pair.take("s2", Received("c2", Put(1, "k", element("x" * 3_000, "lww", 7))))
    pair.take("node", Received("c1", GetVersion(5, "k", 7)))
    pair.lost = (GetVersion,)
    pair.now += 60_000.0
    pair.take("s2", Timer(TIMER))
    pair.rest()
    [found] = [each for each in pair.answers if type(each) is VersionReply]
    assert reveal(found.entry.lattice) == "x" * 3_000


def test_a_deletion_that_reaches_a_second_store_late_does_not_end_what_was_put_since() -> None:
    pair = Pair()
    deletion = Received("c1", Delete(1, "k", 30))
    pair.take("node", deletion)
    pair.take("node", Received("c1", Put(2, "k", element(1, "lww", 40), 30)))
    pair.take("s2", deletion)
    assert (pair.answers[-1].outdated, pair.answers[-1].generation) == (True, 30)
    assert [replica.key_count for replica in pair.replicas.values()] == [1, 1]
    pair.take("s2", Received("c1", Delete(3, "k", 50, generation=30)))
    assert [replica.key_count for replica in pair.replicas.values()] == [0, 0]


def test_a_read_that_a_message_wakes_pushes_nothing_out_that_was_loaded_for_the_rest_of_it() -> None:
    pair = Pair(config=Config(state_dir="somewhere", memory_bytes_max=3_000))
    pair.take("node", Received("c1", Put(1, "old", element({"a" * 5_000}))))
    pair.take("s2", Received("c2", Get(1, ["new"], wait=True)))
    pair.lost += (Gossip,)
    for req, key in enumerate([*"fghi", "new", "old"], 2):  # the last two gather
        pair.take("node", Received("c1", Put(req, key, element({"b"}))))
    pair.rest()
    pair.take("s2", Received("c2", Get(9, ["old"])))
    assert reveal(pair.answers[-1].entries[0].lattice) == {"a" * 5_000, "b"}


def test_each_of_many_puts_that_have_waited_finds_a_value_that_leaves_memory_after_each() -> None:
    pair = Pair(None, config=Config(state_dir="somewhere", memory_bytes_max=1_000))
    for req, value in enumerate(["a" * 5_000, *range(30)]):
        pair.take("s2", Received("c1", Put(req, "k", element({value}))))
    for name in pair.journals:
        pair.take(name, Received("node", SETTLED))
    assert [type(each) for each in pair.answers] == [PutReply] * 31


def test_what_was_added_before_another_stores_deletion_is_not_told_as_new_after_it() -> None:
    pair, others = Pair(), {f"w{number}": (0, 0) for number in range(9)}

    def put(store: str, req: int, generation: int, totals: dict[str, tuple[int, int]]) -> None:
        pair.take(store, Received("c1", Put(req, "n", Counter(dict(totals)), generation)))

    put("node", 1, 0, {**others, "c1": (1_000, 0)})
    pair.lost += (Gossip,)
    put("node", 2, 0, {"c1": (1_001, 0)})
    pair.take("s2", Received("c2", Delete(3, "n", 20)))
    put("s2", 4, 20, others)
    pair.lost, pair.now = pair.lost[:-1], 1_500.0
    pair.take("s2", Timer(TIMER))
    pair.lost += (Gossip,)
    put("node", 5, 20, {"c3": (1, 0)})
    pair.rest()
    assert [reveal(replica.entry("n").lattice) for replica in pair.replicas.values()] == [1, 1]


def test_a_store_that_keeps_a_key_no_more_acknowledges_once_two_of_its_owners_have_the_write() -> None:
    store = StoreCore(Config(), ReplicaCore(Config()))
    store.handle(Received("node", SETTLED), 0.0)
    store.handle(Received("c1", Put(1, "k", element({"a"}))), 0.0)
    ring = Ring(2, Members(["s3", "s4"]), 2, [SETTLED.current], ["node", "s2", "s3", "s4"], born=4)
    store.handle(Received("node", ring), 0.0)
    answers = [store.handle(Received(name, Heard(1, Told(2, 0, 0))), 0.0) for name in ("s3", "s4")]
    assert [[type(each.message) for each in effects if type(each) is Send] for effects in answers] == [
        [],
        [PutReply],
    ]


def test_who_remembers_an_old_deletion_does_not_end_what_others_have_put_since() -> None:
    pair = Pair(config=Config(state_dir="somewhere", tombstones_max=2))
    for req, key in enumerate("kabc"):
        pair.take("node", Received("c1", Delete(req, key, 100 + req)))
    pair.take("s2", Received("c2", Put(1, "k", element({"a"}))))
    assert pair.answers[-1].generation == 100  # it is to be put again


def test_deleted_results_are_forgotten_among_the_keys_of_users_that_are_not() -> None:
    pair = Pair(config=Config(state_dir="somewhere", tombstones_max=10))
    for req, key in enumerate([*"abc", *(result_key("c1", number) for number in range(200))]):
        pair.take("node", Received("c1", Delete(req, key, 100 + req)))
    for replica in pair.replicas.values():
        assert set("abc") < set(replica.records.deleted)
        assert len(replica.records.deleted) < 20


def test_all_stores_begin_unknown_keys_after_what_the_first_had_forgotten() -> None:
    config = Config(tombstones_max=1)
    steward = Steward(config, StoreCore(config, ReplicaCore(config)), Spawn)
    for req, key in enumerate("ka"):
        steward.handle(Received("c1", Delete(req, key, 100 + req)), 0.0)
    ring = steward.join(steward.membership.spawn(), 0.0)[0].message
    other = StoreCore(config, ReplicaCore(config, "s2"))
    other.handle(Received("node", ring), 0.0)
    assert [store.replica.records.generation("k") for store in (steward.store, other)] == [100, 100]


def test_results_that_are_handed_over_do_not_push_out_later_ones() -> None:
    pair = Pair(HANDING_OVER, config=Config(state_dir="somewhere", results_max=2))
    for stamp in (30, 40):
        pair.take("node", Received("c1", Put(stamp, result_key("c1", stamp), element(1, "lww", stamp))))
    old = Entry(0, element(1, "lww", 10), {"s2": 99})
    pair.take("node", Received("s2", Wanted(2, 0, [result_key("c1", 10)], [old])))
    assert sorted(pair.replicas["node"].records.live) == [result_key("c1", 30), result_key("c1", 40)]


def test_the_generation_in_which_unknown_keys_begin_is_no_deletion_of_any() -> None:
    pair = Pair(replace(SETTLED, forgotten=100), lost=(Gossip,))
    pair.replicas["s2"].absorb("old", Entry(0, element(1, "lww", 10), {"s3": 1}))
    pair.take("node", Received("c1", History(1, "old")))
    assert len(pair.answers[-1].versions) == 1
    pair.take("node", Received("c1", Put(2, "late", element(1, "lww", 50), 100, made=50)))
    assert "late" in pair.replicas["node"].records.live


def test_results_that_several_stores_forget_say_nothing_of_other_keys_after_a_restart() -> None:
    pair = Pair(config=Config(state_dir="somewhere", tombstones_max=1))
    for number in range(5):
        pair.take("node", Received("c1", Delete(number, result_key("c1", number), 100)))
    assert (
        len(pair.replicas["node"].records.deleted),
        pair.replicas["node"].records.deletions.forgotten,
    ) == (1, 0)
