"""The node's decisions about stores: one change of hands at a time, deaths at once, no name twice."""

from __future__ import annotations

from typing import Any
from unittest.mock import patch

import msgspec
import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from cloudburst_runtime.anna.beginning import WAIT_MS
from cloudburst_runtime.anna.census import TIMER as COUNT_TIMER
from cloudburst_runtime.anna.membership import Membership
from cloudburst_runtime.anna.owners import Owners
from cloudburst_runtime.anna.partner import TIMER as STORE_TIMER
from cloudburst_runtime.anna.replica import ReplicaCore
from cloudburst_runtime.anna.ring import PARTITIONS
from cloudburst_runtime.anna.steward import (
    LOAD_TIMER,
    REMIND_TIMER,
    SPAWN_TIMER,
    Steward,
)
from cloudburst_runtime.anna.store import StoreCore
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import PeerLost, Received, Send, SetTimer, Timer
from cloudburst_runtime.ids import GATEWAY
from cloudburst_runtime.lattices import Max
from cloudburst_runtime.messages import (
    AddStore,
    Compare,
    Depart,
    Done,
    Enlisted,
    Estate,
    Failed,
    Hello,
    Inquire,
    Members,
    Papers,
    Put,
    RemoveStore,
    Replicate,
    Reported,
    Retire,
    Ring,
    Settled,
    Status,
    StatusReply,
    StoreAdded,
    Stores,
    StoresReply,
    StoreStats,
)
from cloudburst_runtime.node import NodeCore
from cloudburst_runtime.scheduler.events import Exited, Spawn
from tests.test_growth import bytecodes

CONFIG = Config(
    replication=2,
    stores_max=4,
    stats_ms=1000.0,
    calm_ms=0.0,
    store_operations_high_per_s=100.0,
    hot_key_operations_per_s=50.0,
)

STEPS = st.lists(
    st.tuples(
        st.sampled_from(["spawn", "enlist", "join", "leave", "lose", "settle", "raise", "choose"]),
        st.integers(0, 9),
    ),
    max_size=40,
)


@given(STEPS, st.sampled_from(["", "somewhere"]))
@example([("spawn", 0), ("join", 0), ("lose", 0), ("settle", 0), ("lose", 0)], "somewhere")
def test_whatever_happens_it_ends_settled_with_the_stores_that_there_are(
    steps: list[tuple[str, int]], state_dir: str
) -> None:
    config = msgspec.structs.replace(CONFIG, state_dir=state_dir)
    members, names, epoch, dead = Membership(config), ["node"], 0, set()
    files: dict[str, None] = {}
    for what, pick in steps:
        others = [name for name in members.names if name != "node"]
        chosen = others[pick % len(others)] if others else "node"
        if what in ("spawn", "enlist"):
            members.spawn() if what == "spawn" else members.enlist("bee")
        elif what == "join" and members.spawned:
            name = next(iter(members.spawned))
            for estate in members.estates(name):
                files.pop(estate, None)
            members.join(name, 0.0)
        elif what == "leave":
            members.leave(chosen, 0.0)
        elif what == "lose" and chosen != "node":
            files.update(dict.fromkeys([chosen] if chosen in members.ring.live else []))
            members.lose(chosen, 0.0)
            dead.add(chosen)
        elif what == "raise":
            members.raise_keys({"k": 2 + pick % 3}, 0.0)
        elif what == "choose":
            members.choose("kl"[pick % 2], pick % 5, 0.0)
        elif what == "settle":
            settle_once(members)
        new = [name for name in members.spawned if name not in names]
        assert len(new) == (what in ("spawn", "enlist")) or (what == "lose" and state_dir and len(new) <= 1)
        names += new
        ring = members.ring
        if state_dir:  # no file is left behind, and nobody is waited for who is not to come
            assert all(members.heirs.get(name) in members.spawned for name in files)
            assert all(heir in members.spawned or heir in ring.live for heir in ring.heirs.values())
        assert ring.epoch >= epoch
        assert set(ring.current.names) <= set(ring.live)
        seats = [ring.current.seats.get(name, name) for name in ring.current.names]
        assert len(set(seats)) == len(seats)
        assert set(ring.afar) == set(ring.live) & set(members.afar)
        assert not dead & set(ring.live)
        epoch = ring.epoch
    for _ in range(10):
        settle_once(members)
    assert not members.ring.former
    assert members.ring.live == members.ring.current.names
    assert sorted(members.ring.live) == sorted(set(members.names) - set(members.spawned))
    assert members.due is None


def settle_once(members: Membership) -> None:
    epoch = members.ring.epoch
    for name in members.ring.live:
        if members.ring.epoch == epoch:
            members.settle(name, Settled(epoch), 0.0)


@given(st.integers(0, PARTITIONS - 1), st.booleans())
def test_every_part_that_changes_hands_has_a_source_that_had_it(part: int, dies: bool) -> None:
    before, after = ["node", "s2", "s3"], ["node", "s3", "s4"]
    live = [*after, *([] if dies else ["s2"])]
    owners = Owners(Ring(5, Members(after), 2, [Members(before)], live, born=4))
    was = Owners(Ring(4, Members(before), 2, live=before, born=3)).keep(part)
    assert set(was) & set(live) <= set(owners.sources(part))
    assert set(owners.keep(part)) <= set(owners.sources(part))
    assert owners.is_disputed(part) == (sorted(was) != sorted(owners.keep(part)))
    for name in owners.keep(part):
        assert owners.has_all(name, part) == (name in was and set(was) <= set(live))
    assert owners.is_past("s2") == dies


@pytest.mark.parametrize("estates", [{}, {"s4": Estate(sole=[*range(0, PARTITIONS, 7), "j"])}])
@pytest.mark.parametrize("dies", [False, True])
def test_a_store_compares_its_disputed_parts_with_their_other_sources(
    dies: bool, estates: dict[str, Estate]
) -> None:
    before, after = Members(["node", "s2", "s3"], {"j": 1}), Members(["node", "s3", "s4"], {"j": 1, "k": 3})
    live = [*after.names, *([] if dies else ["s2"])]
    owners = Owners(Ring(5, after, 2, [before], live, born=4, estates=estates))
    for name in live:
        own = [part for part in owners.disputed() if name in owners.keep(part)]
        expected = [(part, [each for each in owners.sources(part) if each != name]) for part in own]
        assert list(owners.to_compare(name).items()) == expected


@given(st.integers(0, PARTITIONS - 1))
def test_where_all_owners_have_died_their_heirs_are_asked(part: int) -> None:
    before, heirs = ["node", "s2", "s3"], {"s2": "s4", "s3": "s5"}
    ring = Ring(5, Members(["node"]), 2, [Members(before)], ["node"], born=5, coming=["s4", "s5"])
    was = Owners(Ring(4, Members(before), 2, live=before, born=3)).keep(part)
    alone = "node" not in was
    owners = Owners(msgspec.structs.replace(ring, heirs=heirs))
    assert owners.sources(part) == ["node", *(heirs[name] for name in was if alone)]
    assert owners.orphans("s2") == []
    assert (part in Owners(ring).orphans("s2")) == (alone and "s2" in was)


# ---------------------------------------------------------------- the steward


def test_records_are_seen_to_when_a_store_with_a_disk_is_back_or_given_up() -> None:
    """At once if it is of an earlier start, or will never be back: then nobody else does."""
    config, looks = Config(state_dir="somewhere"), []
    steward = Steward(
        config,
        StoreCore(config, ReplicaCore(config)),
        Spawn,
        known={"a": Estate("bee"), "b": Estate("bee")},
        look_again=lambda at_once, now: looks.append(at_once) or [],
    )
    steward.start(0.0)

    def comes(peer: str) -> str:
        hello = Hello(peer, "store", host="bee", papers=Papers("a"))
        [(_, enlisted)] = sent(steward.enlist(peer, hello, 1.0), Enlisted)
        steward.join(enlisted.name, 1.0)
        return str(enlisted.name)

    steward.lose(comes("c8"), 2.0)
    assert looks == [True]
    comes("c9")
    assert looks == [True, False]
    [away] = steward.membership.abroad.away
    steward.handle(Received("c1", RemoveStore(1, away)), WAIT_MS)
    assert looks == [True, False, True]


class Bench:
    def __init__(self, config: Config = CONFIG) -> None:
        self.said: list[str] = []
        self.steward = Steward(config, StoreCore(config, ReplicaCore(config)), Spawn, said=self.said)
        self.steward.start(0.0)
        self.now = 0.0

    def tell(self, peer: str, message: Any) -> list[Any]:
        self.now += 1.0
        return self.steward.handle(Received(peer, message), self.now)

    def settle(self) -> list[Any]:
        """The other stores have all that is theirs; the node's has nothing to compare with silent ones."""
        effects: list[Any] = []
        for _ in range(6):
            epoch = self.steward.membership.ring.epoch
            for name in self.steward.membership.ring.live:
                effects += self.tell(name, Settled(epoch))
        return effects

    def add(self) -> list[Any]:
        [spawn] = self.tell("c1", AddStore(int(self.now) + 10))
        return [*self.steward.join(spawn.name, self.now), *self.settle()]

    def enlist(self, peer: str = "c9") -> str:
        """A store on the host bee has a name."""
        [(to, enlisted)] = sent(
            self.steward.enlist(peer, Hello(peer, "store", host="bee"), self.now), Enlisted
        )
        assert (to, enlisted.refusal) == (peer, "")
        return str(enlisted.name)

    def rest(self, effects: list[Any], looks: int) -> list[SetTimer]:
        """Let time pass until the load is not to be looked at any more; what is set the ``looks``-th time."""
        for look in range(1, looks + 1):
            timers = [each for each in effects if type(each) is SetTimer and each.key == LOAD_TIMER]
            if not timers or look == looks:
                break
            self.now = timers[-1].due
            effects = self.steward.handle(Timer(LOAD_TIMER), self.now)
            for name, _ in sent(self.settle(), Retire):
                self.steward.lose(name, self.now)
        return timers

    def join(self, name: str) -> None:
        self.steward.join(name, self.now)
        self.settle()


def sent(effects: list[Any], kind: type) -> list[tuple[str, Any]]:
    return [(e.peer, e.message) for e in effects if type(e) is Send and isinstance(e.message, kind)]


def test_who_asks_for_a_store_is_told_when_it_has_its_share() -> None:
    bench = Bench()
    assert bench.tell("c1", AddStore(7)) == [Spawn("s2")]
    assert bench.tell("c1", AddStore(7)) == []
    effects = bench.steward.join("s2", 3.0)
    assert [peer for peer, _ in sent(effects, Ring)] == ["s2"]
    assert sent(effects, StoreAdded) == []
    assert sent(bench.settle(), StoreAdded) == [("c1", StoreAdded(7, "s2"))]
    assert bench.tell("c1", AddStore(7)) == [Send("c1", StoreAdded(7, "s2"))]


def test_who_asks_about_stores_as_the_runtime_begins_means_all_of_them() -> None:
    bench = Bench(Config(stores_min=3, stores_max=3))
    for request in (Stores(7), Replicate(8, "k", 3), RemoveStore(9, "s2")):
        assert bench.tell("c1", request) == []
    effects = bench.steward.join("s2", 3.0) + bench.settle()
    assert not sent(effects, Done)
    effects = bench.steward.join("s3", 4.0) + bench.settle()
    assert {name for name, _ in sent(effects, Inquire)} == {"s2", "s3"}
    assert sorted(done.req for _, done in sent(effects, Done)) == [8, 9]


def test_a_store_that_does_not_come_as_the_runtime_begins_is_not_waited_for_long() -> None:
    bench = Bench(Config(stores_min=3, stores_max=3))
    assert bench.tell("c1", Stores(7)) == []
    bench.steward.join("s2", 3.0)
    bench.settle()
    assert not sent(bench.tell("c1", Stores(7)), Inquire)
    bench.now = WAIT_MS
    assert sent(bench.tell("c1", Stores(7)), Inquire)


def test_a_store_that_ends_as_the_runtime_begins_is_not_waited_for() -> None:
    bench = Bench(Config(stores_min=2, stores_max=2))
    assert bench.tell("c1", Stores(7)) == []
    assert sent(bench.steward.lose("s2", 3.0), StoresReply)


def test_a_store_that_ends_before_it_has_joined_is_said_to_have() -> None:
    bench = Bench()
    bench.tell("c1", AddStore(7))
    [(peer, failed)] = sent(bench.steward.lose("s2", 3.0), Failed)
    assert (peer, failed.failure.kind) == ("c1", "RuntimeUnavailable")


def test_a_store_goes_when_nothing_is_its_own_to_keep() -> None:
    bench = Bench()
    bench.add()
    effects = bench.tell("c1", RemoveStore(8, "s2"))
    assert sent(effects, Retire) == []
    effects = bench.settle()
    assert sent(effects, Retire) == [("s2", Retire())]
    assert sent(effects, Done) == [("c1", Done(8))]
    [(_, failed)] = sent(bench.tell("c1", RemoveStore(9, "s2")), Failed)
    assert "only the node's own" in failed.failure.message


def test_a_store_that_was_to_be_there_is_replaced() -> None:
    bench = Bench(Config(stores_min=2, stores_max=2, replication=2))
    bench.steward.join("s2", 1.0)
    bench.settle()
    assert Spawn("s3") in bench.steward.lose("s2", 5.0)


def test_what_a_store_that_died_has_left_on_disk_is_taken_over_by_the_next_that_starts() -> None:
    bench = Bench(Config(stores_min=2, stores_max=2, replication=1, state_dir="somewhere"))
    bench.steward.join("s2", 1.0)
    bench.settle()
    assert Spawn("s3", ("s2",)) in bench.steward.lose("s2", 5.0)
    assert bench.steward.membership.ring.former  # the node's store has to ask s3 first
    effects = bench.steward.lose("s3", 6.0)  # it could not start: the next one is given a moment
    assert not [e for e in effects if type(e) is Spawn]
    [timer] = [e for e in effects if type(e) is SetTimer and e.key == SPAWN_TIMER]
    assert timer.due > 6.0
    spawns = bench.steward.handle(Timer(SPAWN_TIMER), timer.due)
    assert spawns == [Spawn("s4", ("s2", "s3"))]
    effects = bench.steward.join("s4", timer.due)
    [(peer, ring)] = sent(effects, Ring)
    assert (peer, ring.current.names, ring.live) == ("s4", ["node", "s4"], ["node", "s4"])
    assert ring.current.seats == {"s4": "s2"}
    assert sent(effects, Compare) == []  # the keys stay with the heir, which asks the node
    assert ring.former
    assert bench.steward.membership.ring == ring
    asked = Owners(ring).to_compare("s4")
    assert asked == {arc: ["node"] for arc in range(PARTITIONS) if Owners(ring).keep(arc) == ("s4",)}
    assert bench.said == []


@pytest.mark.parametrize("is_late", [False, True])
@pytest.mark.parametrize("replication", [1, 2])
def test_an_heir_keeps_what_the_dead_store_kept_and_no_other_key_moves(
    replication: int, is_late: bool
) -> None:
    members = Membership(Config(replication=replication, state_dir="somewhere"))
    for _ in range(2):
        members.join(members.spawn(), 0.0)
        settle_once(members)
    before = [Owners(members.ring).keep(arc) for arc in range(PARTITIONS)]
    for dead, heir in [("s2", "s4"), ("s4", "s5")]:
        members.lose(dead, 0.0)
        if is_late:
            settle_once(members)
        members.join(heir, 0.0)
        expected = [tuple(heir if name == "s2" else name for name in owners) for owners in before]
        assert list(map(Owners(members.ring).keep, range(PARTITIONS))) == expected
        settle_once(members)


@pytest.mark.parametrize(
    ("state_dir", "host", "joins"), [("here", "", True), ("here", "bee", False), ("", "", False)]
)
def test_the_first_stores_get_what_was_on_disk_in_one_handover(
    state_dir: str, host: str, joins: bool
) -> None:
    members = Membership(Config(state_dir=state_dir))
    members.join(members.spawn(), 0.0)
    members.join(members.enlist(host) if host else members.spawn(), 0.0)
    assert ("s3" in members.ring.current.names) == joins
    settle_once(members)
    members.join(members.spawn(), 0.0)
    members.join(members.spawn(), 0.0)
    assert "s5" not in members.ring.live


def test_an_heir_without_room_is_started_again_later_each_time_and_the_ring_waits() -> None:
    bench = Bench(Config(stores_min=2, stores_max=2, replication=1, state_dir="somewhere"))
    bench.steward.join("s2", 1.0)
    bench.settle()
    bench.steward.lose("s2", 5.0)
    ring, pauses = bench.steward.membership.ring, []
    for _ in range(8):
        [timer] = bench.steward.put_off("s3", 0.0)
        assert bench.steward.handle(Timer(timer.key), timer.due) == [Spawn("s3", ("s2",))]
        pauses.append(timer.due / 1_000)
    assert pauses == [1, 2, 4, 8, 16, 30, 30, 30]
    assert (bench.steward.membership.ring, len(bench.said)) == (ring, 1)
    bench.steward.lose("s3", 6.0)
    assert bench.said == []


def test_who_has_asked_for_a_store_that_finds_no_room_is_told() -> None:
    bench = Bench(Config(state_dir="somewhere"))
    bench.tell("c1", AddStore(1))
    [(_, failed)] = sent(bench.steward.put_off("s2", 1.0), Failed)
    assert "the store s2 ended, for want of room on the disk," in failed.failure.message


def test_it_is_said_that_keys_are_lost_with_a_store_and_what_stores_find_damaged() -> None:
    bench = Bench(Config(stores_min=2, stores_max=2, replication=1))
    bench.steward.join("s2", 1.0)
    bench.settle()
    bench.steward.lose("s2", 5.0)
    [line] = bench.said
    assert "the store s2 has ended" in line
    bench.tell("s3", Reported(["key 'k' is damaged"]))
    assert bench.said[1:] == ["key 'k' is damaged"]
    safe = Bench(Config(stores_min=2, stores_max=2, replication=2))
    safe.steward.join("s2", 1.0)
    safe.settle()
    safe.steward.lose("s2", 5.0)
    assert safe.said == []


def test_a_ring_is_told_again_until_all_have_answered() -> None:
    bench = Bench()
    bench.tell("c1", AddStore(7))
    effects = bench.steward.join("s2", 3.0)
    [timer] = [e for e in effects if type(e) is SetTimer and e.key == REMIND_TIMER]
    effects = bench.steward.handle(Timer(REMIND_TIMER), timer.due)
    assert [peer for peer, _ in sent(effects, Ring)] == ["s2"]
    bench.settle()
    assert bench.steward.handle(Timer(REMIND_TIMER), 9_000.0) == []


def test_who_is_to_go_is_told_again_until_it_has_ended() -> None:
    """It was told once, and stayed for ever if that was lost."""
    bench = Bench()
    bench.add()
    bench.tell("c1", RemoveStore(8, "s2"))
    [timer] = [e for e in bench.settle() if type(e) is SetTimer and e.key == REMIND_TIMER][-1:]
    for _ in range(3):
        effects = bench.steward.handle(Timer(REMIND_TIMER), timer.due)
        assert sent(effects, Retire) == [("s2", Retire())]
        [timer] = [e for e in effects if type(e) is SetTimer and e.key == REMIND_TIMER]
    bench.steward.lose("s2", timer.due)
    assert bench.steward.handle(Timer(REMIND_TIMER), timer.due + 9_000.0) == []


def test_all_stores_are_asked_what_they_have_those_that_join_meanwhile_too() -> None:
    bench = Bench()
    bench.add()
    assert [peer for peer, _ in sent(bench.tell("c1", Stores(5)), Inquire)] == ["s2"]
    [spawn] = bench.tell("c2", AddStore(9))
    effects = bench.steward.join(spawn.name, bench.now)
    assert ("s3", Inquire(5)) in sent(effects, Inquire)
    assert bench.tell("s2", StoreStats("s2", 4, 40, 0, 0.0, {}, 5)) == []
    [(peer, reply)] = sent(bench.tell("s3", StoreStats("s3", 2, 20, 0, 0.0, {}, 5)), StoresReply)
    assert peer == "c1"
    assert [(stats.name, stats.keys) for stats in reply.stores] == [("node", 0), ("s2", 4), ("s3", 2)]


def test_a_store_that_is_alone_says_nothing_to_its_own_process() -> None:
    """It did, and what it said took the way over a socket, to the process that had sent it."""
    bench = Bench()
    effects: list[Any] = []
    for req in range(500):
        effects += bench.tell("c1", Put(req, f"k{req % 7}", Max(req)))
    assert [e for e in effects if type(e) is SetTimer]
    effects += bench.steward.handle(Timer(STORE_TIMER), bench.now + 600.0)
    assert [e for e in effects if type(e) is Send and e.peer == "node"] == []
    assert [e for e in effects if type(e) is Spawn] == [Spawn("s2")]


# ---------------------------------------------------------------- stores on other hosts


def test_a_store_elsewhere_gets_a_name_joins_and_departs_by_itself() -> None:
    bench = Bench(Config(replication=2))
    assert bench.enlist() == "s2"
    [(peer, ring)] = sent(bench.steward.join("s2", 1.0), Ring)
    assert (peer, ring.afar, ring.current.names) == ("s2", ["s2"], ["node", "s2"])
    bench.settle()
    bench.tell("c1", Stores(5))
    [(_, reply)] = sent(bench.tell("s2", StoreStats("s2", 4, 40, 0, 0.0, {}, 5)), StoresReply)
    assert [(stats.name, stats.host) for stats in reply.stores] == [("node", ""), ("s2", "bee")]
    assert sent(bench.tell("s2", Depart()), Retire) == []
    assert sent(bench.settle(), Retire) == [("s2", Retire())]
    assert bench.tell("s2", Depart()) == [Send("s2", Retire())]
    assert bench.steward.lose("s2", 9.0) == []
    assert bench.steward.membership.afar == {}


def test_who_asked_for_a_name_and_is_lost_before_it_joined_is_not_waited_for() -> None:
    bench = Bench()
    assert bench.enlist("c8") == "s2"
    bench.steward.handle(PeerLost("c8", "gone"), 1.0)
    assert bench.steward.join("s2", 2.0) == []
    assert bench.enlist("c9") == "s3"
    bench.join("s3")
    bench.steward.handle(PeerLost("c9", "it has another connection now"), 3.0)
    ring = bench.steward.membership.ring
    assert (ring.live, ring.coming, ring.born) == (["node", "s3"], [], 3)
    assert Owners(ring).is_past("s2")


def test_with_the_gateway_all_stores_elsewhere_are_lost_and_no_other() -> None:
    bench = Bench()
    bench.add()
    for peer in ("c8", "c9"):
        bench.join(bench.enlist(peer))
    assert len(bench.steward.membership.ring.live) == 4
    effects = bench.steward.lose_afar(9.0)
    assert bench.steward.membership.ring.live == ["node", "s2"]
    assert [peer for peer, _ in sent(effects, Ring)][-1] == "s2"
    bench.settle()
    assert not bench.steward.membership.ring.former


def test_the_policies_leave_stores_elsewhere_alone() -> None:
    bench = Bench(Config(stores_min=2, stores_max=2, replication=2, store_operations_high_per_s=100.0))
    bench.join("s2")
    bench.join(bench.enlist())
    for name in ("node", "s2", "s3"):  # the load of one store, and of many
        bench.tell(name, StoreStats(name, 5, 50, 1, 1000.0))
    for name in ("node", "s2", "s3"):
        bench.tell(name, StoreStats(name, 5, 50, 900, 1000.0))
    assert bench.steward.membership.names == ["node", "s2", "s3"]
    assert Spawn("s4") in bench.steward.lose("s2", bench.now)
    assert [e for e in bench.steward.lose("s3", bench.now) if type(e) is Spawn] == []


def test_load_that_is_gone_dismisses_the_last_store_that_was_started_here() -> None:
    bench = Bench()
    bench.add()
    bench.join(bench.enlist())
    for name in ("node", "s2", "s3"):
        bench.tell(name, StoreStats(name, 5, 50, 1, 1000.0))
    bench.settle()
    assert bench.steward.membership.ring.live == ["node", "s3"]


def test_where_puts_are_on_disk_no_store_of_another_host_is_taken_without_a_disk() -> None:
    bench = Bench(Config(state_dir="/somewhere"))
    [(peer, enlisted)] = sent(bench.steward.enlist("c9", Hello("c9", "store"), 1.0), Enlisted)
    assert (peer, enlisted.name) == ("c9", "")
    assert "state_dir" in enlisted.refusal
    assert bench.steward.membership.names == ["node"]


def test_the_node_tells_stores_elsewhere_from_clients_and_hears_of_their_end_as_of_any() -> None:
    config = Config(executors_min=1)
    node = NodeCore(config, ReplicaCore(config), uniform=lambda: 0.5)
    assert node.handle(Received("c1", Hello("c1", "client")), 0.0) == []
    hello = Hello("c9", "store", host="bee")
    assert node.handle(Received("c9", hello), 1.0) == [Send("c9", Enlisted("s2"))]
    assert node.scheduler.clients == {"c1": None}
    assert [peer for peer, _ in sent(node.handle(Received("s2", Hello("s2", "store")), 2.0), Ring)] == ["s2"]
    effects = node.handle(Received("c1", Status(3)), 3.0)
    assert [peer for peer, _ in sent(effects, Inquire)] == ["s2"]
    [count] = [e for e in effects if type(e) is SetTimer and e.key == COUNT_TIMER]
    assert sent(node.handle(Timer(COUNT_TIMER), count.due - 1), StatusReply) == []
    [(_, status)] = sent(node.handle(Timer(COUNT_TIMER), count.due), StatusReply)  # s2 is silent
    assert (status.afar, status.keys) == ({"s2": "bee"}, 0)
    node.handle(Received("c1", Status(5)), 3_000.0)
    stats = StoreStats("s2", 7, 70, 0, 0.0, {}, 5, counts={3: 1, 9: 3})
    [(_, status)] = sent(node.handle(Received("s2", stats), 3_001.0), StatusReply)
    assert (status.keys, status.store_bytes) == (4, 40)
    node.handle(Exited(GATEWAY, "killed"), 4.0)
    [(_, status)] = sent(node.handle(Received("c1", Status(4)), 5.0), StatusReply)
    assert status.afar == {}
    assert node.steward is not None
    assert node.steward.membership.ring.live == ["node"]


@given(
    st.lists(st.dictionaries(st.sampled_from("jkl"), st.integers(1, 3)), min_size=1, max_size=3),
    st.sampled_from([2, 3]),
)
def test_the_same_stores_compare_what_new_factors_dispute(factors: list[dict[str, int]], live: int) -> None:
    now, *former = (Members(["node", "s2", "s3"], each) for each in factors)
    owners = Owners(Ring(5, now, 2, former, now.names[:live], born=3))
    assert list(owners.to_compare("s2")) == [part for part in owners.disputed() if "s2" in owners.keep(part)]


def test_a_new_factor_has_no_other_keys_owners_looked_up() -> None:
    def cost(count: int) -> int:
        names, factors = ["node", "s2"], dict.fromkeys(map(str, range(count)), 2)
        owners = Owners(
            Ring(5, Members(names, factors | {"k": 2}), 1, [Members(names, factors)], names, born=2)
        )
        return bytecodes(lambda: owners.to_compare("s2"))

    assert cost(1_000) == cost(1)


def test_a_settled_ring_has_no_key_dropped_that_is_not_here() -> None:
    names, config = ["node", "s2"], Config()
    ring = Ring(5, Members(names, dict.fromkeys(map(str, range(100)), 1)), 2, live=names, born=2)
    store = StoreCore(config, ReplicaCore(config, "s2"))
    with patch.object(store.replica, "discard", wraps=store.replica.discard) as discard:
        store.handle(Received("node", ring), 0.0)
    assert (store.owners.epoch, discard.call_count) == (5, 0)
