"""Earlier versions that are kept as bytes: nobody can tell, but by the memory that they take."""

from __future__ import annotations

import itertools
import tracemalloc
from random import Random

import msgspec
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from cloudburst_runtime.anna import durable
from cloudburst_runtime.anna.inherit import begin_anew
from cloudburst_runtime.anna.packed import Packed
from cloudburst_runtime.anna.records import Records
from cloudburst_runtime.anna.recovery import recover
from cloudburst_runtime.anna.replica import ReplicaCore
from cloudburst_runtime.anna.stored import Cold, Stored
from cloudburst_runtime.config import Config
from cloudburst_runtime.lattices import LWW, AnyLattice, Max
from cloudburst_runtime.messages import Earlier, Entry, Met
from cloudburst_runtime.shared import Shared
from cloudburst_runtime.values import Value, encode
from tests.test_lattices import TRIPLES

PUT = LWW(7, "c1", encode("value"))
PLAIN = Stored(PUT, 3, 5, None, 7, "c1", PUT.nbytes, since=4)
BUFFERED = LWW(7, "c1", Value(b"stream", [memoryview(b"buffer")]))


def fields(versions: list[Stored]) -> list[Stored]:
    """They as they are compared: no writes that met may be a tuple or a list."""
    return [msgspec.structs.replace(version, met=list(version.met)) for version in versions]


def comes_back(version: Stored) -> Stored:
    past = Packed(keys_min=0, large_bytes=1 << 16)
    past["k"] = [version]
    past.pack("k")
    return past["k"][0]


@settings(max_examples=200)
@given(st.one_of(TRIPLES))
def test_a_version_of_any_lattice_comes_back(triple: tuple[AnyLattice, ...]) -> None:
    version = Stored(triple[0], 3, 5, None, 7, "c1", triple[0].nbytes)
    back = comes_back(version)
    assert back is not version
    assert fields([back]) == fields([version])


@pytest.mark.parametrize(
    "changes",
    [
        {},
        {"others": {"s2": 1}},
        {"deps": {"s2": 1}},
        {"met": [Met("over", 6, "c2", 8, Max(1))]},
        {"stamp": 8},
        {"nbytes": 9},
        {"writer": "c2"},
        {"lattice": BUFFERED, "nbytes": BUFFERED.nbytes},
    ],
    ids=lambda changes: next(iter(changes), "nothing"),
)
def test_a_plain_put_comes_back_with_all_that_is_special_about_it(changes: dict[str, object]) -> None:
    version = msgspec.structs.replace(PLAIN, **changes)
    back = comes_back(version)
    assert back is not version
    assert fields([back]) == fields([version])


@pytest.mark.parametrize(
    "changes",
    [
        {"nbytes": 1 << 16},
        {"lattice": Cold("lww")},
        {"lattice": LWW(7, "c1", Value(b"stream", [], Shared("", 1, 1, 0, [8])))},
        {"stamp": 2**63},
    ],
    ids=["large", "on disk", "holds shared memory", "of no clock"],
)
def test_what_bytes_cannot_stand_for_stays_the_same_object(changes: dict[str, object]) -> None:
    version = msgspec.structs.replace(PLAIN, **{"stamp": 8, **changes})
    assert comes_back(version) is version
    past = Packed(keys_min=0, large_bytes=1 << 16)
    past["k"] = [PLAIN]
    past.pack("k")
    assert past.add("k", version, most=8) is None


def step(records: Records, seed: str, now: int) -> object:
    """One of all that may happen to a key; what its caller learns of it."""
    luck = Random(seed)
    key, stamp, writer = (
        luck.choice("ab"),
        max(1, now - luck.choice((0, 0, 0, 1, 5))),
        luck.choice(("c1", "c2")),
    )
    put = LWW(stamp, writer, Value(bytes(luck.choice((1, 2, 3, 3, 3, 9, 10, 30, 50)))))
    generation, what = records.generation(key), luck.random()
    if what < 0.02:
        change = records.keep(key, generation + 1, None, now, writer)
    elif what < 0.05 and key in records.live:
        return records.fall_back(key, records.live[key]) if records.past.length_of(key) else None
    elif what < 0.15:
        change = records.lay(key, [Earlier(generation, put, stamp, writer, {"s2": now})])
    elif what < 0.25:
        change = records.absorb(key, Entry(generation, put, {"s2": now}))
    else:
        change = records.keep(key, generation, put, stamp, writer)
    if change is not None and luck.random() < 0.1:
        records.undo(change)
    return change and fields([version for _, version in change.dropped])


@pytest.mark.parametrize("versions_max", [2, 4])
def test_a_store_that_packs_does_as_one_that_does_not(versions_max: int) -> None:
    bounds = Config(history_max=versions_max, history_bytes_max=40)
    packing, other = (Records(msgspec.structs.replace(bounds, pasts_unpacked_max=most)) for most in (0, 9))
    were_packed = 0
    for now in range(1, 4_000):
        assert step(packing, f"{now}", now) == step(other, f"{now}", now)
        assert (packing.warm_bytes, packing.pasts.cuts) == (other.warm_bytes, other.pasts.cuts)
        for key in "ab":
            assert fields(packing.versions(key)) == fields(other.versions(key))
            assert packing.past.length_of(key) == len(other.past.get(key, ()))
            assert packing.pasts.floor(key) == other.pasts.floor(key)
            were_packed += packing.past.is_packed(key)
    assert were_packed > 500


def test_an_earlier_version_of_a_small_key_takes_under_a_hundred_bytes() -> None:
    records, keys = Records(Config(pasts_unpacked_max=10)), [f"key{each}" for each in range(300)]

    def write(turn: int) -> int:
        for key in keys:
            records.keep(key, 0, LWW(1_800_000_000_000_000 + turn, "c1-ab12cd", encode(b"%8d" % turn)))
        return tracemalloc.get_traced_memory()[0]

    comes_back(PLAIN)  # the decoder is made
    tracemalloc.start()
    try:
        first, *_, last = map(write, range(10))
    finally:
        tracemalloc.stop()
    assert len(records.versions(keys[0])) == 8
    assert (last - first) / len(keys) / 7 < 100


def on_disk(keys: list[str], count: int, others: dict[str, int] | None = None) -> list[tuple[bytes, bytes]]:
    """So many versions of each, in the order of their places."""
    records = []
    for seq, (turn, key) in enumerate(itertools.product(range(count), keys), 1):
        put, place = LWW(seq, "c1", encode((key, turn))), durable.version_place(key, seq)
        records.append(
            (place, bytes(durable.pack(place, Stored(put, 0, seq, others, seq, "c1", put.nbytes))))
        )
    return sorted(records)


@pytest.mark.parametrize("others", [None, {"s2": 3}])
def test_what_is_found_on_disk_is_the_same_whether_it_is_packed_or_not(others: dict[str, int] | None) -> None:
    keys, begun = ["a", "a" + "\0" * 7 + "\5", "b"], []  # the second lies amid the versions of the first
    for most in (0, 9):
        config = Config(pasts_unpacked_max=most)
        begin_anew(found := recover(on_disk(keys, 5, others), config=config))
        records = ReplicaCore(config, "node", found).records
        begun.append([fields([*records.past[key], records.live[key]]) for key in keys])
    assert begun[0] == begun[1]
    assert [[(each.seq, each.others) for each in versions] for versions in begun[0]] == [
        [(seq, None) for seq in range(first, 16, 3)] for first in (1, 2, 3)
    ]


def test_a_store_needs_little_more_to_begin_than_it_keeps() -> None:
    config, records = Config(pasts_unpacked_max=10), on_disk([f"key{each}" for each in range(1_000)], 8)
    ReplicaCore(config, "node", recover(records[:200], config=config))  # the decoders are made
    tracemalloc.start()
    try:
        replica = ReplicaCore(config, "node", recover(records, config=config))
        kept, most = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert len(replica.records.versions("key7")) == 8
    assert most < 1.5 * kept
