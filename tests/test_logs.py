"""Large sets and maps on disk: a change writes what it brought, and all is found again whatever happens."""

from __future__ import annotations

from typing import Any

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudburst_runtime.anna import journal, logs
from cloudburst_runtime.anna.durable import key_of, unpack
from cloudburst_runtime.anna.estates import come_back
from cloudburst_runtime.anna.journal import TIMER
from cloudburst_runtime.anna.logs import Leeway
from cloudburst_runtime.anna.recovery import recover
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Persist, Received, Send, SetTimer, Timer
from cloudburst_runtime.lattices import AnyLattice, below, lub
from cloudburst_runtime.lattices.wrap import delta, reveal
from cloudburst_runtime.messages import Delete, Entry, Failed, Get, Put, PutReply
from tests.stored import Disk, Store

CONFIG = Config(state_dir="somewhere", history_max=3, history_bytes_max=2_000)
WORDS = {f"word {number:035}" for number in range(500)}


class CountingDisk(Disk):
    """It knows how many bytes it was given."""

    given = 0

    def write(self, changes: dict[bytes, bytes | None], leeway: Leeway = Leeway.NONE) -> None:
        super().write(changes, leeway)
        self.given += sum(len(data or b"") for data in changes.values())


def element(value: Any, lattice: str = "set", stamp: int = 1) -> AnyLattice:
    return delta(value, lattice, "c1", stamp)


def pieces(disk: Disk) -> list[bytes]:
    return sorted(place for place in disk.data if place[:1] == b"p")


def grown(disk: Disk, puts: int = 4, config: Config = CONFIG) -> Store:
    """A store with a large set under ``k``, to which the numbers below ``puts`` were added."""
    store = Store(disk, config)
    for value in (WORDS, *({number} for number in range(puts))):
        assert type(store.ask(Put, "k", element(value))) is PutReply
    return store


@pytest.mark.parametrize(
    ("lattice", "whole", "change"),
    [
        ("set", lambda size: {f"word {n:015}" for n in range(size)}, lambda n: {n}),
        ("map", lambda size: dict.fromkeys(range(size), "old"), lambda n: {n % 7: n}),
        ("map", lambda size: {n: bytes(1000) for n in range(size // 100)}, lambda n: {n % 7: n}),
        ("map[set]", lambda size: {"all": {f"word {n:015}" for n in range(size)}}, lambda n: {"all": {n}}),
    ],
    ids=["set", "map", "few and large", "nested"],
)
def test_what_a_change_writes_does_not_grow_with_the_value(lattice: str, whole: Any, change: Any) -> None:
    for size in (2_000, 50_000):
        disk = CountingDisk()
        store, expected = Store(disk, CONFIG), element(whole(size), lattice)
        store.ask(Put, "k", expected)
        alone, before = disk.nbytes, disk.given
        for number in range(2_000):
            part = element(change(number), lattice, 2 + number)
            store.ask(Put, "k", part)
            expected = lub(expected, part)
        assert disk.given - before - alone < 2_000 * 1_500
        assert disk.nbytes < 1.6 * alone
        assert reveal(Store(disk, CONFIG).get("k")) == reveal(expected)


def test_a_log_goes_on_after_a_restart() -> None:
    disk = CountingDisk()
    grown(disk)
    store, before = Store(disk, CONFIG), disk.given
    store.ask(Put, "k", element({"more"}))
    assert disk.given - before < 200
    assert reveal(Store(disk, CONFIG).get("k")) == WORDS | {0, 1, 2, 3, "more"}


def test_what_another_store_sends_is_added_too() -> None:
    store = grown(Disk())
    [written] = [
        each for each in store.replica.absorb("k", Entry(0, element({"far"}), {"s2": 1})) if each.record
    ]
    assert written.growth.part == element({"far"})


def test_what_another_store_has_from_before_a_deletion_is_neither_added_nor_told_to_caches() -> None:
    disk = Disk()
    store = Store(disk, CONFIG)
    store.ask(Delete, "k", 5)
    for value in (WORDS, {0}, {1}):
        store.ask(Put, "k", element(value), 5)
    store.journal.handle(Received("e1", Get(1, ["k"], watch=True)), 0.0)
    effects = store.replica.absorb("k", Entry(0, element({"deleted"}), {"s2": 1}))
    [told] = [each.message.entry for each in effects if type(each) is Send]
    assert "deleted" not in reveal(told.lattice)
    written = [each for each in effects if type(each) is Persist]
    growth = {each.place: each.growth for each in written if each.growth}
    store.replica.keeper.logs.write(disk, {each.place: each.record for each in written}, growth)
    assert reveal(Store(disk, CONFIG).get("k")) == WORDS | {0, 1}


@pytest.mark.parametrize("restart", [False, True])
def test_a_value_that_has_shrunk_gives_its_room_back(restart: bool) -> None:
    disk = CountingDisk()
    store = Store(disk, CONFIG)
    store.ask(Put, "k", element({"large": bytes(1_000_000), "rest": bytes(10_000)}, "map"))
    store.ask(Put, "k", element({"more": 1}, "map", 2))
    store = Store(disk, CONFIG) if restart else store
    store.ask(Put, "k", element({"large": None}, "map", 3))
    assert disk.nbytes < 15_000
    assert reveal(Store(disk, CONFIG).get("k")) == {"large": None, "rest": bytes(10_000), "more": 1}


def test_a_log_has_only_so_many_pieces(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(logs, "PIECES_MAX", 5)
    disk = Disk()
    grown(disk, puts=7)
    assert len(pieces(disk)) == 2
    assert reveal(Store(disk, CONFIG).get("k")) == WORDS | set(range(7))


def test_a_value_that_may_be_an_earlier_version_is_written_whole() -> None:
    disk = Disk()
    grown(disk, config=msgspec.structs.replace(CONFIG, history_bytes_max=100_000))
    assert pieces(disk) == []


def test_not_so_where_no_earlier_versions_are_kept() -> None:
    disk, config = Disk(), Config(state_dir="somewhere", history_max=1)
    grown(disk, config=config)
    assert len(pieces(disk)) == 4
    assert reveal(Store(disk, config).get("k")) == WORDS | {0, 1, 2, 3}


def test_a_version_in_pieces_stays_when_more_history_is_kept() -> None:
    disk, roomy = Disk(), msgspec.structs.replace(CONFIG, history_bytes_max=100_000)
    grown(disk)
    Store(disk, roomy).ask(Put, "k", element({"more"}))
    earlier = min(place for place in disk.data if place[:1] == b"k")
    assert reveal(logs.read(disk, earlier).lattice) == WORDS | {0, 1, 2, 3}


def test_a_deletion_leaves_no_piece() -> None:
    disk = Disk()
    grown(disk)
    assert pieces(disk)
    Store(disk, CONFIG).ask(Delete, "k", 9)
    assert pieces(disk) == []


def test_a_store_that_comes_back_drops_the_pieces_of_what_is_not_its_own() -> None:
    disk = Disk()
    grown(disk)
    found = recover(disk.data.items())
    disk.write(dict.fromkeys(come_back(found, "s2", None, True)))
    assert (list(disk.data), found.pieces) == ([b"m"], {})


def test_a_map_that_does_not_grow_is_not_refused_for_its_pieces() -> None:
    disk = CountingDisk()
    store = Store(disk, CONFIG)
    store.ask(Put, "k", element(dict.fromkeys(range(20), bytes(2_000)), "map"))
    disk.bytes_max = disk.nbytes + 3_000
    for stamp in range(2, 40):
        assert type(store.ask(Put, "k", element({0: bytes([stamp]) * 2_000}, "map", stamp))) is PutReply
    assert reveal(Store(disk, CONFIG).get("k"))[0] == bytes([39]) * 2_000


@pytest.mark.parametrize("index", [0, 2, -1])
@pytest.mark.parametrize("harm", ["head", "value", "gone"])
def test_a_value_with_a_damaged_piece_is_not_shown_without_it(index: int, harm: str) -> None:
    disk = Disk()
    grown(disk)
    place = pieces(disk)[index]
    data = bytearray(disk.data.pop(place))
    if harm != "gone":
        data[0 if harm == "head" else -1] ^= 1
        disk.data[place] = bytes(data)
    store = Store(disk, CONFIG)
    assert bool(store.found.said) == (harm == "head")
    answer = store.get("k")
    assert type(answer) is Failed
    assert "key 'k' cannot be read from disk" in answer.failure.message
    store.ask(Put, "k", element({"anew"}))
    assert (reveal(Store(disk, CONFIG).get("k")), pieces(disk)) == ({"anew"}, [])


def test_pieces_without_their_version_are_damage_and_go_with_the_next_change() -> None:
    disk = Disk()
    grown(disk)
    disk.data = {place: data for place, data in disk.data.items() if place[:1] != b"k"}
    store = Store(disk, CONFIG)
    assert "damaged" in store.get("k").failure.message
    store.ask(Put, "k", element({"anew"}))
    assert (reveal(Store(disk, CONFIG).get("k")), pieces(disk)) == ({"anew"}, [])


@pytest.mark.parametrize("latest_is_lost", [False, True])
def test_an_earlier_version_that_a_rescue_brings_back_takes_no_piece_away(latest_is_lost: bool) -> None:
    disk = Disk()
    store = grown(disk)
    earlier = {place: data for place, data in disk.data.items() if place[:1] == b"k"}
    store.ask(Put, "k", element({"latest"}))
    disk.data = {place: data for place, data in disk.data.items() if place[:1] != b"k" or not latest_is_lost}
    disk.data.update(earlier)
    Store(disk, CONFIG).ask(Put, "k", element({"more"}))
    expected = WORDS | {0, 1, 2, 3, "more"} | (set() if latest_is_lost else {"latest"})
    assert reveal(Store(disk, CONFIG).get("k")) == expected
    assert_no_piece_is_left_over(disk)


def test_what_something_else_has_written_is_not_taken_for_pieces() -> None:
    assert recover([(b"p", b"short"), (b"people/alice/address", b"somewhere in the town")]).is_strange


def assert_no_piece_is_left_over(disk: Disk) -> None:
    versions = [unpack(place, data) for place, data in disk.data.items() if place[:1] == b"k"]
    lengths = [log[1] for each in versions if (log := getattr(each.lattice, "log", None))]
    assert len(pieces(disk)) == sum(lengths)


PUTS = st.tuples(st.sampled_from("ab"), st.sampled_from([1, 1, 1, 30, 600]), st.booleans())
STEPS = st.one_of(
    st.lists(PUTS, min_size=1, max_size=4),
    st.lists(PUTS, min_size=1, max_size=1),
    st.sampled_from(["flush", "restart", "delete", 0, 400, 3_000, 10**9]),
)


@given(steps=st.lists(STEPS, max_size=25), memory=st.sampled_from([None, 25_000]))
def test_all_that_was_acknowledged_is_on_disk_whatever_was_refused(
    steps: list[Any], memory: int | None
) -> None:
    """Batches of puts that are waited for or not, on a disk with so much room, and restarts."""
    disk, config = CountingDisk(), msgspec.structs.replace(CONFIG, memory_bytes_max=memory)
    store = Store(disk, config)
    durable: dict[str, AnyLattice] = dict.fromkeys("ab", element(WORDS))
    for key, value in durable.items():
        store.ask(Put, key, value)
    for number, step in enumerate(steps, 1):
        if step == "flush":
            store.journal.handle(Timer(TIMER), 0.0)
        elif step == "restart":
            disk.bytes_max = 10**9
            store = Store(disk, config)
        elif step == "delete":
            if type(store.ask(Delete, "b", number)) is PutReply:
                durable.pop("b", None)
        elif isinstance(step, int):
            disk.bytes_max = disk.nbytes + step
        else:
            for put in acknowledged(store, step, number):
                durable[put.key] = lub(durable.get(put.key, put.lattice), put.lattice)
        on_disk = {key_of(place): logs.read(disk, place) for place in sorted(disk.data) if place[:1] == b"k"}
        assert all(below(value, on_disk[key].lattice) for key, value in durable.items())
        assert_no_piece_is_left_over(disk)


def acknowledged(store: Store, batch: list[tuple[str, int, bool]], number: int) -> list[Put]:
    """Put new elements, all in one batch; those puts that were said to be on disk."""
    generation = store.replica.records.generation
    puts = [
        Put(req, key, element({f"{number} {req} {n:030}" for n in range(size)}), generation(key), sync=sync)
        for req, (key, size, sync) in enumerate(batch)
    ]
    effects = store.journal.handle_all([Received("c1", put) for put in puts], 0.0)
    replies = [each.message for each in effects if type(each) is Send and type(each.message) is PutReply]
    return [puts[reply.req] for reply in replies if puts[reply.req].sync]


# ---------------------------------------------------------------- how much may wait to be written


def flushes_asked_for(store: Store, puts: list[tuple[str, AnyLattice]]) -> list[int]:
    """After which of these puts, which nobody waits for, the disk is to be written at once."""
    asked = []
    for number, (key, lattice) in enumerate(puts):
        writes = store.disk.writes
        for request in (Put(2 * number + 100, key, lattice, sync=False), Get(2 * number + 101, ["other"])):
            effects = store.journal.handle(Received("c1", request), 5.0)
            assert store.disk.writes == writes
            if SetTimer(TIMER, 5.0) in effects:
                asked.append(number)
                store.journal.handle(Timer(TIMER), 5.0)
                writes += 1
    return asked


@pytest.mark.parametrize(
    ("keys", "size", "expected"), [(20, 3_000, [4, 9, 14, 19]), (3, 3_000, []), (1, 30_000, [])]
)
def test_what_nobody_waits_for_is_written_at_once_if_it_is_much(monkeypatch, keys, size, expected):
    """All of a tenth of a second went into one transaction: 300 MB, for which the store stood a second."""
    monkeypatch.setattr(journal, "STAGED_BYTES_MAX", 10_000)
    puts = [(f"k{number % keys}", element(bytes(size), "lww", 1 + number)) for number in range(20)]
    assert flushes_asked_for(Store(Disk(), CONFIG), puts) == expected


def test_small_changes_of_large_values_are_not_much(monkeypatch):
    monkeypatch.setattr(journal, "STAGED_BYTES_MAX", 10_000)
    store = grown(Disk())
    for value in (WORDS, {0}):  # the first change begins its log
        store.ask(Put, "k2", element(value))
    assert flushes_asked_for(store, [(key, element({n})) for n in range(9, 15) for key in ("k", "k2")]) == []


def test_large_changes_of_a_large_value_are_much(monkeypatch):
    monkeypatch.setattr(journal, "STAGED_BYTES_MAX", 2_500)
    puts = [("k", element({f"{number:01000}"})) for number in range(8)]
    assert flushes_asked_for(grown(Disk()), puts) == [3, 7]


@pytest.mark.parametrize("pieces_max", [None, 2], ids=["no log", "a full log"])
def test_small_changes_are_much_if_the_values_are_written_whole_for_them(monkeypatch, pieces_max):
    """An entry more in each of 300 maps of 1 MB was one transaction of 300 MB."""
    monkeypatch.setattr(journal, "STAGED_BYTES_MAX", 30_000)
    monkeypatch.setattr(logs, "PIECES_MAX", pieces_max or logs.PIECES_MAX)
    store, keys = Store(Disk(), CONFIG), [f"k{number}" for number in range(6)]
    for key in keys:
        for value in (WORDS, *({number} for number in range(pieces_max or 0))):
            store.ask(Put, key, element(value))
    assert flushes_asked_for(store, [(key, element({"more"})) for key in keys]) == [2, 5]


def test_a_value_counts_whole_and_once_when_its_changes_together_outgrow_its_log(monkeypatch):
    monkeypatch.setattr(journal, "STAGED_BYTES_MAX", 50_000)
    puts = [("k", element({f"{number:05000}"})) for number in range(6)]
    assert flushes_asked_for(grown(Disk()), puts) == [5]


def test_an_entry_that_is_overwritten_again_and_again_counts_once(monkeypatch):
    monkeypatch.setattr(journal, "STAGED_BYTES_MAX", 2_500)
    store, value = Store(Disk(), CONFIG), dict.fromkeys(range(20), bytes(1_000))
    for stamp, entries in enumerate((value, {0: b""}), 1):  # the first change begins its log
        store.ask(Put, "k", element(entries, "map", stamp))
    changes = [{number % 2: bytes([number]) * 1_000} for number in range(3, 30)]
    puts = [("k", element(entries, "map", stamp)) for stamp, entries in enumerate(changes, 3)]
    assert flushes_asked_for(store, puts) == []
    store.journal.flush()
    assert Store(store.disk, CONFIG).get("k") == store.get("k")
