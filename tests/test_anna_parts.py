"""The parts of the cache, one by one."""

from __future__ import annotations

import gc
from collections.abc import Callable
from typing import Any

import pytest

from cloudburst_runtime.anna.capacity import KEY_BYTES, Capacity
from cloudburst_runtime.anna.dots import Dots
from cloudburst_runtime.anna.freshness import Freshness
from cloudburst_runtime.anna.outbox import Change, Outbox, Reading, Request
from cloudburst_runtime.anna.shelf import GENERATIONS_MAX, Shelf
from cloudburst_runtime.anna.totals import Totals
from cloudburst_runtime.lattices import LWW, AnyLattice, Bool, Counter, Grow, MapLattice, Max, Mixed
from cloudburst_runtime.lattices.wrap import reveal
from cloudburst_runtime.messages import Delete, Entry
from cloudburst_runtime.values import Value


def test_totals_continue_under_another_name_when_tallies_were_dropped() -> None:
    totals = Totals("w", Capacity(2, bytes_max=0))
    put: dict[str, AnyLattice] = {}
    for key in ("a", "b", "c", "a", "c"):
        draft = totals.draft(key, 0, Counter({"w": (1, 0)}))
        totals.commit(key, draft)
        put[key] = put.get(key, Counter()).merge(draft.lattice)  # type: ignore[arg-type]
    assert {key: reveal(lattice) for key, lattice in put.items()} == {"a": 2, "b": 1, "c": 2}
    assert put["a"] == Counter({"w": (1, 0), "w~1": (1, 0)})


def naming(kind: str, capacity: Capacity) -> Callable[[str, int], str]:
    """What writes a key in a generation, and says under which name."""
    totals, dots = Totals("w", capacity), Dots("w", capacity)

    def add(key: str, generation: int) -> str:
        totals.commit(key, draft := totals.draft(key, generation, Counter({"w": (1, 0)})))
        return draft.tally.writer

    return add if kind == "counter" else lambda key, generation: dots.next(key, generation).writer


@pytest.mark.parametrize("kind", ["counter", "causal"])
def test_a_writer_that_goes_round_many_keys_soon_takes_no_more_names(kind: str) -> None:
    write = naming(kind, Capacity(1_000))
    laps = [[write(f"k{number}", 0) for number in range(5_000)] for _ in range(5)]
    assert laps[0] != laps[2] == laps[3] == laps[4]


@pytest.mark.parametrize("kind", ["counter", "causal"])
def test_a_writer_keeps_no_more_for_keys_that_were_deleted_nor_more_than_its_memory(kind: str) -> None:
    write = naming(kind, capacity := Capacity(1_000, bytes_max=2_000 * KEY_BYTES))
    for generation, keys_max in [(0, 1_000), (1, 1_000), (2, 1_000), (2, 2_000), (2, 2_000)]:
        for number in range(2_500):
            write(f"k{number}", generation)
        assert capacity.keys_max == keys_max


def count_words(
    totals: Totals, store: dict[str, Any], key: str, generation: int = 0, words: int = 10
) -> None:
    delta = MapLattice({b"%d" % word: Counter({"w": (1, 0)}) for word in range(words)})
    totals.commit(key, draft := totals.draft(key, generation, delta))
    store[key] = store.get(key, MapLattice({})).merge(draft.lattice)


def sums_kept(totals: Totals) -> int:
    return sum(len(tally.sums) for tally in totals._tallies.values())


@pytest.mark.parametrize("names", [500, 20], ids=["new keys", "keys that were deleted"])
def test_the_totals_of_maps_that_are_written_no_more_do_not_pile_up(names: int) -> None:
    totals = Totals("w", sums_max=50)
    for job in range(500):
        count_words(totals, {}, f"job{job % names}", generation=job // names)
        assert sums_kept(totals) <= 60


@pytest.mark.parametrize(("keys", "words"), [(20, 10), (2, 1_000)])
def test_maps_that_are_written_in_turn_get_room_and_few_names(keys: int, words: int) -> None:
    totals, store = Totals("w", sums_max=50), dict[str, Any]()
    for _ in range(30):
        for key in range(keys):
            count_words(totals, store, f"k{key}", words=words)
    counters = [counter for each in store.values() for counter in each.entries.values()]
    assert set(map(reveal, counters)) == {30}
    assert max(len(counter.totals) for counter in counters) <= 3


def test_a_small_map_that_is_seldom_written_among_many_others_gets_few_names() -> None:
    totals, store = Totals("w", sums_max=500), dict[str, Any]()
    for job in range(2_000):
        count_words(totals, {}, f"job{job}")
        if job % 100 == 0:
            count_words(totals, store, "lasting", words=2)
    assert [(reveal(each), len(each.totals)) for each in store["lasting"].entries.values()] == [(20, 2)] * 2
    assert sums_kept(totals) < 600


def test_totals_of_a_counter_that_only_grows() -> None:
    totals = Totals("w")
    for expected in (1, 3):
        draft = totals.draft("k", 0, MapLattice({b"a": Grow({"w": expected - expected // 2})}))
        totals.commit("k", draft)
        assert draft.lattice == MapLattice({b"a": Grow({"w": expected})})
    with pytest.raises(OverflowError, match="64 bits"):
        totals.draft("k", 0, MapLattice({b"a": Grow({"w": 2**63 - 1})}))


def test_infinite_totals_are_refused() -> None:
    with pytest.raises(OverflowError, match="inf"):
        Totals("w").draft("k", 0, Counter({"w": (float("inf"), 0)}))


def test_shelf_remembers_so_many_generations() -> None:
    shelf = Shelf(10**6)
    for index in range(GENERATIONS_MAX + 1):
        shelf.note_generation(f"k{index}", 5)
    assert (shelf.generation("k0"), shelf.generation("k1")) == (0, 5)


def test_freshness_takes_repetitions_for_nothing() -> None:
    fresh = Freshness()
    for number, seq in ((1, 4), (1, 4), (3, 9), (3, 9), (2, 7), (2, 7)):
        fresh.receive(number, seq, 0.0)
    assert (fresh.received, fresh.synced, fresh.gap_since) == (3, 9, None)


def test_freshness_never_goes_back_with_a_new_epoch() -> None:
    fresh = Freshness()
    fresh.promise(0, 9, 0.0)
    fresh.promise(5, 12, 0.0)
    fresh.restart()
    assert (fresh.epoch, fresh.synced, fresh.seen, fresh.gap_since) == (2, 9, 12, None)


@pytest.mark.parametrize(
    ("held", "learnt", "later"),
    [
        (Entry(0, Max(1)), Entry(0, Max(2)), Entry(0, Max(2))),
        (Entry(0, Max(2)), Entry(0, Max(1)), Entry(0, Max(2))),
        (Entry(5, None), Entry(0, Max(2)), Entry(5, None)),
        (Entry(0, Max(2)), Entry(5, None), Entry(5, None)),
        (Entry(5, None), Entry(5, Max(1)), Entry(5, Max(1))),
        (Entry(5, Max(1)), Entry(5, None), Entry(5, Max(1))),
        (Entry(5, Max(1)), Entry(5, Bool(True)), Entry(5, Mixed({"bool": Bool(True), "max": Max(1)}))),
        (Entry(5, Max(9)), Entry(6, Counter()), Entry(6, Counter())),
    ],
)
def test_entries_only_move_forward(held: Entry, learnt: Entry, later: Entry) -> None:
    shelf = Shelf(10**6)
    shelf.put("k", held)
    assert shelf.absorb("k", learnt) == later
    assert shelf.entries["k"] == later
    assert shelf.absorb("x", learnt) == learnt
    assert list(shelf.entries) == ["k"]


def test_the_version_of_what_is_held_includes_all_that_was_learnt() -> None:
    shelf = Shelf(10**6)
    shelf.put("k", Entry(0, Max(2), {"a": 3}))
    assert shelf.absorb("k", Entry(0, Max(1), {"b": 1})) == Entry(0, Max(2), {"a": 3, "b": 1})
    assert shelf.absorb("k", Entry(0, Max(4), {"a": 5})) == Entry(0, Max(4), {"a": 5, "b": 1})
    assert shelf.absorb("k", Entry(9, None, {"b": 2})) == Entry(9, None, {"a": 5, "b": 2})


def test_shelf_keeps_account_of_its_size() -> None:
    shelf = Shelf(10**6)
    shelf.put("k", Entry(0, Counter({"a": (1, 0)})))
    one = shelf.nbytes
    shelf.absorb("k", Entry(0, Counter({"b": (1, 0)})))
    assert shelf.nbytes == one + 17
    shelf.absorb("k", Entry(7, None))
    assert shelf.nbytes == one - 17
    shelf.clear()
    assert (shelf.nbytes, shelf.evict(), shelf.generation("k")) == (0, [], 0)


def test_outbox_takes_only_the_kind_asked_for() -> None:
    outbox = Outbox(10.0)
    outbox.ask(Change(1, Delete(5, "k", 7)), 0.0)
    assert outbox.take_as(Reading, 5) is None
    assert outbox.take_as(Request, 6) is None
    assert outbox.take_as(Change, 5) is not None
    assert (outbox.take_as(Change, 5), outbox.due) == (None, None)


def test_a_shelf_leaves_no_object_for_each_plain_value_to_the_garbage_collector() -> None:
    shelf, before = Shelf(10**6), len(gc.get_objects())
    for number in range(1_000):
        shelf.put(f"k{number}", Entry(0, LWW(1, "c1", Value(b"as it is decoded", []))))
    assert len(gc.get_objects()) - before < 100
