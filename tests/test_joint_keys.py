"""Counters, sets, maxima and maps that several add to: nobody waits for the store, and nobody can tell."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudburst_runtime.anna.entrusted import Entrusted, lasting
from cloudburst_runtime.anna.own import ENTRIES_MAX, MAP_BYTES_MAX
from cloudburst_runtime.anna.replica import ReplicaCore
from cloudburst_runtime.anna.withdrawals import Withdrawals
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import PeerLost, Received, Withdraw
from cloudburst_runtime.lattices import Counter, Grow, MapLattice
from cloudburst_runtime.lattices.compound import COUNTED_MIN
from cloudburst_runtime.lattices.wrap import delta
from cloudburst_runtime.messages import Delete, Failed, Get, History, Put
from tests.test_entrusted import Bench

WRITERS = ("e1", "e2", "e3")
ADDITIONS = {
    "counter": (lambda n: 1, 12),
    "grow": (lambda n: 2, 24),
    "set": (lambda n: {n}, set(range(12))),
    "map[counter]": (lambda n: {n % 2: 1}, {0: 6, 1: 6}),
    "map[set]": (lambda n: {n % 2: {n // 6}}, {0: {0, 1}, 1: {0, 1}}),
    "max": (lambda n: n % 7, 6),
    "min": (lambda n: -(n % 7), -6),
    "bool": (lambda n: n == 6, True),
    "clock": (lambda n: {"a": n % 7}, {"a": 6}),
    "map[max]": (lambda n: {n % 2: n % 7}, {0: 6, 1: 5}),
}


def joint(kind: str = "counter") -> tuple[Bench, list[bool]]:
    """Three have added in turn, twelve times in all; and whether each time the store was not asked."""
    bench, make = Bench(), ADDITIONS[kind][0]
    return bench, [bench.put(WRITERS[n % 3], make(n), kind) for n in range(12)]


@pytest.mark.parametrize("kind", ADDITIONS)
def test_who_has_added_to_what_was_there_goes_on_without_the_store(kind: str) -> None:
    bench, left = joint(kind)
    assert left == [False] * 4 + [True] * 8
    assert bench.get("c1") == ADDITIONS[kind][1]
    assert [bench.read_alone(name) for name in WRITERS] == [None] * 3


def test_so_does_who_adds_what_a_set_has_already() -> None:
    bench = Bench()
    assert [bench.put(WRITERS[n % 2], {1}, "set") for n in range(5)] == [False] * 3 + [True] * 2


@pytest.mark.parametrize("who", ["e1", "c1"])
@pytest.mark.parametrize(
    "message",
    [
        Get(9, ["k"], watch=True),
        Get(9, ["k", "other"]),
        Delete(9, "k", 50),
        Put(9, "k", Grow({"c1": 1})),
        Put(9, "k", Counter({"c1": (1, 0)}), generation=7),
    ],
    ids=["held", "read with another", "deleted", "another type", "a later generation"],
)
def test_all_else_ends_it_for_all(who: str, message: Get) -> None:
    bench, _ = joint()
    bench.ask(who, message)
    assert bench.withdrawn == dict.fromkeys(WRITERS, 1)
    assert [bench.leave(name, "k", delta(1, "counter", name, 99)) for name in WRITERS] == [None] * 3


def test_a_request_comes_again_once_however_many_have_added() -> None:
    bench, _ = joint()
    asked = Received("c1", Get(9, ["k"], watch=True))
    assert bench.store.handle(asked, 0.0) == [
        Withdraw("e2", None),
        Withdraw("e3", None),
        Withdraw("e1", asked),
    ]


def test_while_one_of_them_holds_the_key_the_others_wait_for_the_store() -> None:
    bench, _ = joint()
    bench.get("e1", watch=True)
    assert [bench.put(name, 1, "counter") for name in WRITERS * 2] == [False] * 6


def test_one_who_goes_on_alone_and_reads_has_the_key_to_himself_again() -> None:
    bench, _ = joint()
    bench.carry_out("e3", bench.cache("e3").read(99, ["k"], {}, 0.0))
    assert [bench.put("e3", 1, "counter") for _ in range(3)][-1]
    assert bench.store.entrusted.is_sole("k")


def test_who_has_a_set_to_himself_keeps_it_though_he_adds_what_is_there() -> None:
    bench = Bench()
    for number in range(3):
        bench.put("e1", {number}, "set")
    [reply] = bench.ask("e1", Put(99, "k", delta({1}, "set", "e1", 99)))
    assert (reply.entrusted, reply.jointly, bench.withdrawn) == (1, False, {})


def test_a_key_that_was_one_writers_is_joint_once_he_has_made_a_map_of_it() -> None:
    bench = Bench()
    for number in range(3):
        bench.put("e1", number)
    bench.carry_out("e1", bench.cache("e1").delete(99, "k", 1.0))
    left = [bench.put(name, {0: 1}, "map[counter]") for name in ("e1", "e1", "e2", "e1", "e2")]
    assert left == [False, False, False, True, True]
    assert bench.withdrawn == {"e1": 1}
    assert bench.get("c1") == {0: 5}


def test_the_others_go_on_when_one_is_gone_or_has_lost_the_trust() -> None:
    bench, _ = joint()
    bench.get("c1")
    bench.store.handle(PeerLost("e1"), 0.0)
    assert bench.put("e2", 1, "counter")
    bench.ask("c1", Get(9, ["k"], watch=True))
    assert bench.withdrawn == {"e2": 1, "e3": 1}
    assert bench.get("c1") == 13


def test_what_does_not_fit_into_a_map_is_refused_and_not_left() -> None:
    bench, _ = joint("map[counter]")
    assert bench.leave("e1", "k", delta({0: {1}}, "map[set]", "e1", 1)) is None
    [refusal] = bench.ask("e1", Put(99, "k", delta({0: {1}}, "map[set]", "e1", 1)))
    assert isinstance(refusal, Failed)


def test_nothing_is_left_for_a_map_with_values_of_several_types() -> None:
    bench, _ = joint("map[counter]")
    bench.put("c1", {"other": {1}}, "map[set]")
    assert [bench.put(name, {0: 1}, "map[counter]") for name in WRITERS * 2] == [False] * 6


def test_a_great_many_additions_to_a_map_are_put() -> None:
    bench, _ = joint("map[counter]")
    sizes = (ENTRIES_MAX, ENTRIES_MAX + 1, 1)
    assert [bench.put("e1", dict.fromkeys(range(n), 1), "map[counter]") for n in sizes] == [True, False, True]


def test_plain_values_are_left_for_a_map() -> None:
    bench = Bench()
    left = [bench.put(WRITERS[n % 3], {n % 20: -n}, "map") for n in range(40)]
    assert left == [False] * 4 + [True] * 36
    assert bench.get("c1") == {n: -20 - n for n in range(20)}


def test_who_adds_to_an_ordered_set_waits_for_the_store() -> None:
    bench = Bench()
    assert not any(bench.put("e1", [n], "ordered-set") for n in range(9))


def test_large_plain_values_in_a_map_are_put() -> None:
    bench = Bench()
    for n in range(2):
        bench.put("e1", {n: n}, "map")
    assert [bench.put("e1", {0: bytes(n)}, "map") for n in (9, MAP_BYTES_MAX, 9)] == [True, False, True]


@pytest.mark.parametrize("kind", ADDITIONS)
def test_lasting_drops_no_write_that_counts(kind: str) -> None:
    bench, (make, whole) = Bench(), ADDITIONS[kind]
    assert [bench.put("e1", make(n), kind) for n in range(12)] == [False] * 2 + [True] * 10
    bench.left["e1"] = lasting(bench.left["e1"], versions_max=1)
    assert bench.get("c1") == whole


def test_it_ends_when_values_have_to_leave_memory() -> None:
    """Else whoever asks the store next waits until it has read and written them for each that was left."""
    bench = Bench()
    bench.store = ReplicaCore(Config(memory_bytes_max=20_000, cold_bytes_min=1))
    bench.store.entrusted = Entrusted()
    bench.put("c1", "x" * 12_000, key="other")
    assert [bench.put("e1", {n: {"y" * 2_000}}, "map[set]") for n in range(4)] == [False, False, True, True]
    bench.get("c1")
    assert bench.withdrawn == {"e1": 1}
    assert [bench.put("e1", {0: {n}}, "map[set]") for n in range(3)] == [False] * 3


def test_an_empty_map_says_nothing_of_what_may_be_left() -> None:
    bench, _ = joint("map[counter]")
    bench.put("c1", {}, "map")
    assert bench.leave("c1", "k", delta({0: 5}, "map[max]", "c1", 1)) is None
    assert bench.leave("c1", "k", delta({0: {0: 5}}, "map[map[max]]", "c1", 1)) is None


def test_no_addition_to_a_map_stands_for_an_earlier_one() -> None:
    puts = [Put(req, "k", MapLattice({bytes([req]): Counter({"e1": (1, 0)})})) for req in range(9)]
    assert lasting(puts, versions_max=2) == puts


@pytest.mark.parametrize(("known", "met"), [(10**6, False), (0, True)])
def test_an_addition_meets_the_one_before_unless_its_writer_may_have_heard_of_that(
    known: int, met: bool
) -> None:
    bench, _ = joint()
    bench.get("c1")
    own = bench.cache("e2").own
    left = own.write(
        "k", delta(1, "counter", "e2", 99), Withdrawals(), lambda: {"node": known, "clock": known}
    )
    bench.left["e2"].append(left.put)
    [history] = bench.ask("c1", History(1, "k"))
    assert bool(history.versions[0].met) == met


@given(st.lists(st.lists(st.sampled_from([Counter(), Grow()]), max_size=2), max_size=4), st.booleans())
def test_a_large_map_knows_the_type_of_its_values_from_the_one_before(parts: list, asked: bool) -> None:
    whole = MapLattice({b"%d" % n: Counter() for n in range(COUNTED_MIN + 1)})
    for number, values in enumerate(parts):
        if asked:
            assert whole.sole_type == MapLattice(dict(whole.entries)).sole_type
        whole = whole.merge(MapLattice({b"%d/%d" % (number, n): each for n, each in enumerate(values)}))
    assert whole.sole_type == MapLattice(dict(whole.entries)).sole_type
