"""What stays of each call or key: little, and hardly anything that the garbage collector has to go through.

A collection stops its process for as long as it takes to look at all such objects.
"""

from __future__ import annotations

import gc
import tracemalloc
from collections.abc import Callable

import pytest

from cloudburst_runtime.anna.replica import ReplicaCore
from cloudburst_runtime.anna.shelf import Shelf
from cloudburst_runtime.anna.transactions import record_key, record_of
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Received
from cloudburst_runtime.lattices import LWW, AnyLattice, Atomic, MapLattice
from cloudburst_runtime.lattices.causal import Causal, Context, Sibling
from cloudburst_runtime.messages import Entry, Put
from cloudburst_runtime.values import encode
from cloudburst_runtime.wire import pack, unpack
from tests.levels_world import Cluster
from tests.test_atomic_writes import run

COUNT = 500
Keep = Callable[[str, AnyLattice], object]


def tracked(action: Callable[[int], object], first: int = 0) -> float:
    """How many objects the collector has to look at for each time that this was done."""

    def count() -> int:
        gc.collect()
        return sum(type(each) is not dict for each in gc.get_objects())  # since 3.14 it looks at all dicts

    before = count()
    for number in range(first, first + COUNT):
        action(number)
    return (count() - before) / COUNT


def arrived(lattice: AnyLattice) -> AnyLattice:
    put = unpack(pack(Put(1, "k", lattice)))
    assert isinstance(put, Put)
    return put.lattice


def record(number: int, keys: int = 3) -> MapLattice:
    names = tuple(f"account/{each}" for each in range(keys))
    part = Atomic(1_700_000_000_000_000, "e1", encode(number), f"c75c29ed452b4.{number}", names)
    return record_of(dict.fromkeys(names, part), LWW(0, "e1", encode(None)))


def by_a_put() -> Keep:
    replica = ReplicaCore(Config())
    return lambda key, lattice: replica.handle(Received("e1", Put(1, key, lattice)), 0.0)


def from_another_store() -> Keep:
    replica = ReplicaCore(Config())
    return lambda key, lattice: replica.absorb(key, Entry(0, lattice, {"s2": 1}))


def in_a_cache() -> Keep:
    shelf = Shelf(10**8)
    return lambda key, lattice: shelf.put(key, Entry(0, lattice))


PLAIN = LWW(1, "e1", encode(1))
PUBLISHED = Atomic(1, "e1", encode(1), "c1.1", ("k", "other"))
CAUSAL = Causal((Sibling("e1", 1, 2, encode(1)),), PLAIN, Context({"e1": 1}))


@pytest.mark.parametrize("way", [by_a_put, from_another_store, in_a_cache])
@pytest.mark.parametrize("lattice", [PLAIN, PUBLISHED, CAUSAL], ids=lambda each: type(each).__name__)
def test_what_a_plain_put_makes_at_any_level_leaves_nothing_to_the_collector(way, lattice):
    keep = way()
    assert tracked(lambda number: keep(f"k{number}", arrived(lattice))) < 0.1


@pytest.mark.parametrize("way", [by_a_put, from_another_store])
def test_a_record_leaves_it_one_object(way):
    keep = way()
    assert tracked(lambda number: keep(record_key(f"c1.{number}"), arrived(record(number)))) < 1.1


@pytest.mark.parametrize("way", [by_a_put, from_another_store])
def test_a_record_has_the_names_of_its_keys_once(way):
    keep = way()
    tracemalloc.start()
    try:
        for number in range(100):
            keep(record_key(f"c1.{number}"), arrived(record(number, keys=16)))
        nbytes, _ = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert nbytes / 100 / 16 < 400


@pytest.mark.parametrize("key", [record_key("c1.1"), "a user's"])
def test_records_of_two_attempts_that_have_met_stay_as_they_are(key):
    later = Atomic(9, "e2", encode(2), "c1.1", ("other",))
    both = record(1).merge(record_of({"other": later}, LWW(1, "e2", encode(None))))
    replica = ReplicaCore(Config())
    replica.handle(Received("e1", Put(1, key, arrived(both))), 0.0)
    assert replica.records.live[key].lattice == both


def test_an_executor_leaves_it_nothing_for_the_records_that_it_is_to_delete():
    def call(number: int) -> None:
        run(cluster, number, a=1, b=2)
        cluster.replica.discard(record_key(f"c1.{number}"))
        cluster.told.clear()

    cluster = Cluster(outputs_kept_max=1)
    for number in range(1, 1_200):  # until all that is bounded is full
        call(number)
    assert tracked(call, first=1_200) < 0.5
