"""What the node makes of load, and of what users ask for: more stores, and more replicas of a key."""

from __future__ import annotations

from typing import Any

import msgspec

from cloudburst_runtime.anna.durable import Factor, factor_place, pack
from cloudburst_runtime.anna.membership import Membership
from cloudburst_runtime.anna.recovery import recover
from cloudburst_runtime.anna.steward import (
    FACTORS_MAX,
    LOAD_TIMER,
)
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Persist, Received, Send, SetTimer, Timer, Unwritten
from cloudburst_runtime.messages import (
    AddStore,
    Done,
    Failed,
    Failure,
    RemoveStore,
    Replicate,
    Ring,
    StoreStats,
)
from cloudburst_runtime.scheduler.events import Spawn
from tests.test_anna_membership import CONFIG, Bench, sent, settle_once


def test_load_adds_a_store_and_silence_removes_it() -> None:
    bench = Bench()
    effects = bench.tell("node", StoreStats("node", 5, 50, 500, 1000.0))
    assert [e for e in effects if type(e) is Spawn] == [Spawn("s2")]
    bench.steward.join("s2", bench.now)
    bench.settle()
    bench.tell("node", StoreStats("node", 5, 50, 80, 1000.0))
    bench.tell("s2", StoreStats("s2", 5, 50, 80, 1000.0))
    assert bench.steward.membership.names == ["node", "s2"]
    bench.steward.handle(Timer(LOAD_TIMER), bench.now + 60_000.0)
    bench.settle()
    assert bench.steward.membership.ring.live == ["node"]


def test_silence_removes_one_store_after_the_other() -> None:
    bench = Bench()
    bench.add()
    bench.add()
    effects: list[Any] = []
    for name in bench.steward.membership.ring.live:
        effects += bench.tell(name, StoreStats(name, 5, 50, 60, 1000.0))
    assert not bench.rest(effects, 8), "nothing is left to be looked at"
    assert bench.steward.membership.names == ["node"]


def test_a_store_that_was_never_asked_for_anything_does_not_keep_others_from_starting() -> None:
    bench = Bench()
    bench.tell("node", StoreStats("node", 1, 10, 500, 1000.0))
    bench.steward.join("s2", bench.now)
    bench.settle()
    bench.tell("node", StoreStats("node", 1, 10, 500, 1000.0))
    assert bench.steward.membership.names == ["node", "s2"]
    bench.now += 10_000.0
    effects = bench.tell("node", StoreStats("node", 1, 10, 500, 1000.0, {"k": 400}))
    assert [e for e in effects if type(e) is Spawn] == [Spawn("s3")]
    bench.settle()


def test_a_hot_key_is_raised_and_lowered() -> None:
    bench = Bench()
    bench.add()
    bench.add()
    names = bench.steward.membership.ring.live
    assert len(names) == 3
    for name in names:
        bench.tell(name, StoreStats(name, 5, 50, 60, 1000.0, {"k": 50}))
    bench.settle()
    assert bench.steward.membership.ring.current.factors == {"k": 3}
    for name in names:
        bench.tell(name, StoreStats(name, 5, 50, 60, 1000.0))
    bench.settle()
    assert bench.steward.membership.ring.current.factors == {}


def test_what_is_not_needed_for_a_moment_stays_and_goes_when_it_was_not_for_long() -> None:
    bench = Bench(msgspec.structs.replace(CONFIG, calm_ms=10_000.0))
    bench.add()
    bench.add()
    names = bench.steward.membership.ring.live
    for rate in (60, 1, 60, 1):
        bench.now += 4_000.0
        for name in names:
            bench.tell(name, StoreStats(name, 5, 50, rate, 1000.0, {"k": rate}))
        bench.settle()
        assert bench.steward.membership.ring.live == names
        assert bench.steward.membership.ring.current.factors == {"k": 3}
    began, effects = bench.now, [SetTimer(LOAD_TIMER, bench.now)]
    assert not bench.rest(effects, 20), "nothing is left to be looked at"
    assert bench.steward.membership.ring.live == ["node"]
    assert bench.steward.membership.ring.current.factors == {}
    assert bench.now >= began + 10_000.0


def test_a_key_is_kept_by_as_many_as_a_user_says() -> None:
    bench = Bench()
    bench.add()
    bench.add()
    assert len(bench.steward.membership.ring.live) == 3
    effects = bench.tell("c1", Replicate(50, "k", 3))
    assert sent(effects, Ring)[0][1].current.factors == {"k": 3}
    assert sent(effects, Done) == []
    assert bench.tell("c1", Replicate(50, "k", 3)) == []
    assert sent(bench.settle(), Done) == [("c1", Done(50))]
    for copies, factors in ((1, {"k": 1}), (2, {}), (0, {})):
        bench.tell("c1", Replicate(60 + copies, "k", copies))
        bench.settle()
        assert bench.steward.membership.ring.current.factors == factors


def test_what_a_user_says_of_a_key_waits_for_stores_and_outlasts_them() -> None:
    bench = Bench()
    assert bench.tell("c1", Replicate(5, "k", 3)) == [Send("c1", Done(5))]
    bench.add()
    assert bench.steward.membership.ring.current.factors == {"k": 3}
    bench.steward.lose("s2", bench.now)
    bench.settle()
    bench.add()
    assert bench.steward.membership.ring.current.factors == {"k": 3}


def test_a_hot_key_is_never_kept_by_fewer_than_a_user_says() -> None:
    members = Membership(CONFIG, {"k": 4, "l": 1})
    for _ in range(3):
        members.join(members.spawn(), 0.0)
        settle_once(members)
    members.raise_keys({"k": 3, "l": 3}, 0.0)
    assert members.ring.current.factors == {"k": 4, "l": 3}


def test_a_factor_is_written_before_it_is_told_and_taken_back_if_it_cannot_be() -> None:
    bench = Bench(Config(state_dir="somewhere", stores_max=1))
    asked = Received("c1", Replicate(5, "k", 3))
    persist, done = bench.steward.handle(asked, 1.0)
    assert persist == Persist(factor_place("k"), Factor("k", 3), undo=0)
    assert done == Send("c1", Done(5))
    found = recover([(persist.place, pack(persist.place, persist.record))])
    assert found.factors == {"k": 3}
    full = Failure("StorageFull", "no room")
    [refused] = bench.steward.handle(Unwritten(asked, [persist], full), 2.0)
    assert refused == Send("c1", Failed(5, full))
    assert bench.steward.membership.chosen == {}


def test_a_factor_that_cannot_be_is_refused() -> None:
    bench = Bench()
    for key, copies, why in (("", 2, "key"), ("k", -1, "-1 stores cannot keep")):
        [(_, failed)] = sent(bench.tell("c1", Replicate(100 + copies, key, copies)), Failed)
        assert failed.failure.kind == "InvalidName"
        assert why in failed.failure.message
    bench.steward.membership.chosen.update({f"k{n}": 3 for n in range(FACTORS_MAX)})
    [(_, failed)] = sent(bench.tell("c1", Replicate(9, "one more", 3)), Failed)
    assert "10,000 keys have" in failed.failure.message
    assert sent(bench.tell("c1", Replicate(10, "k7", 4)), Failed) == []


def test_as_many_stores_as_users_asked_for_stay_under_any_load() -> None:
    bench = Bench(Config(stores_min=2, stores_max=2, store_operations_high_per_s=100.0))
    bench.join("s2")

    def load(operations: int) -> list[Any]:
        live = bench.steward.membership.ring.live
        effects = [bench.tell(name, StoreStats(name, 5, 50, operations, 1000.0)) for name in live]
        return [*(effect for each in effects for effect in each if type(effect) is Spawn), *bench.settle()]

    bench.add()
    for operations in (1, 900):
        load(operations)
        assert bench.steward.membership.names == ["node", "s2", "s3"]
    assert Spawn("s4") in bench.steward.lose("s3", bench.now)
    bench.join("s4")
    for name in ("s2", "s4"):
        bench.tell("c1", RemoveStore(int(bench.now) + 10, name))
        bench.settle()
    for operations in (1, 900):
        assert Spawn("s5") not in load(operations)
    assert bench.steward.membership.names == ["node"]


def test_a_store_that_is_removed_while_it_is_added_is_one_less_and_no_more() -> None:
    """Else the node would look for ever for a load that lets it be without any store."""
    bench = Bench(Config())
    bench.tell("c1", AddStore(7))
    bench.steward.join("s2", bench.now)
    [(_, failed)] = sent(bench.tell("c2", RemoveStore(8, "s2")), Failed)
    assert "was removed" in failed.failure.message
    bench.tell("c3", RemoveStore(9, "s2"))
    assert sent(bench.settle(), Done) == [("c2", Done(8)), ("c3", Done(9))]
    bench.steward.lose("s2", bench.now)
    assert bench.rest(bench.tell("node", StoreStats("node", 5, 50, 0, 1000.0)), looks=2) == []


def test_a_store_that_never_came_is_not_replaced_its_asker_was_told() -> None:
    bench = Bench(Config())
    bench.tell("c1", AddStore(7))
    assert [type(effect) for effect in bench.steward.lose("s2", 3.0)] == [Send]
    assert bench.steward.membership.missing == 0
