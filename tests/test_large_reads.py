"""What is large, and read again, does not travel again."""

from __future__ import annotations

import itertools
from typing import Any

import pytest

from cloudburst_runtime.anna import unwatched
from cloudburst_runtime.anna.cache import CacheCore
from cloudburst_runtime.anna.interest import ITEMS_PER_UPDATE, SHY_READS, UNREAD_MAX, Interest
from cloudburst_runtime.anna.outbox import Answer
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Received, Send
from cloudburst_runtime.ids import NODE, HybridClock
from cloudburst_runtime.lattices.wrap import delta, reveal
from cloudburst_runtime.messages import Delete, GetReply
from cloudburst_runtime.sim.run import run
from tests.test_entrusted import Bench

LONG = "x" * unwatched.BYTES_MIN
PATIENCE = 8
MANY = set(range(PATIENCE * ITEMS_PER_UPDATE))


class Reader:
    """The process ``p``, and how many values its store has sent it whole."""

    def __init__(self, caching: bool = False, interest: Interest | None = None, **config: Any) -> None:
        self.bench, self.fetched = Bench(), 0
        self.cache = CacheCore(Config(**config), "p", HybridClock(0), caching, itertools.count(1).__next__)
        self.cache.interest = interest
        self.bench.caches["p"] = self.cache

    def get(self, *keys: str) -> Any:
        effects = self.cache.read(0, list(keys), {}, 0.0)
        for effect in effects:
            for answer in self.bench.ask("p", effect.message) if isinstance(effect, Send) else ():
                if isinstance(answer, GetReply):
                    self.fetched += sum(bool(each and each.lattice) for each in answer.entries)
                effects += self.cache.handle(Received(NODE, answer), 0.0)
        [lattice] = [effect.result[0].lattice for effect in effects if isinstance(effect, Answer)]
        return lattice and reveal(lattice)


@pytest.mark.parametrize("caching", [True, False])
def test_a_long_set_is_held_while_it_is_added_to_and_read_in_turn(caching: bool) -> None:
    reader = Reader(caching, None if caching else Interest())
    reader.bench.put("p", MANY)
    for added in range(1, 21):
        reader.bench.put("p", {-added})
        assert len(reader.get("k")) == len(MANY) + added
    assert reader.fetched == (1 if caching else 3)
    were_left = [reader.bench.put("p", {str(added)}) for added in range(20)]
    assert all(were_left[PATIENCE + UNREAD_MAX :]), "who only adds soon waits no more"
    assert len(reader.get("k")) == len(MANY) + 40


def test_a_short_set_that_changes_is_not_worth_holding() -> None:
    interest = Interest()
    for version in range(3):
        interest.asked("k", {NODE: version}, delta(set(range(100)), None, "p", 1))
    assert not interest.wants(["k"])


def test_a_set_that_grows_by_much_is_let_go_soon_and_for_a_while() -> None:
    interest, many, wanted = Interest(), delta(MANY, None, "p", 1), []
    for version in range(2):
        interest.asked("k", {NODE: version}, many)
    assert [interest.changed("k", many, many) for _ in range(2)] == [True, False]
    for version in range(SHY_READS + 1):
        interest.asked("k", {NODE: version}, many)
        wanted.append(interest.wants(["k"]))
    assert wanted == [False] * SHY_READS + [True]


@pytest.mark.parametrize("kind", ["set", "map[set]"])
@pytest.mark.parametrize("who", ["a client that is informed", "another client", "an executor"])
def test_sets_take_room_as_the_objects_that_they_are(who: str, kind: str) -> None:
    reader = Reader(
        "executor" in who, Interest() if "informed" in who else None, cache_bytes_max=100 * len(MANY)
    )
    value = MANY if kind == "set" else {"all": MANY}
    for key in "ab":
        reader.bench.put("e1", value, kind, key=key)
        assert [reader.get(key) for _ in range(3)] == [value] * 3
    before = reader.fetched
    assert (reader.get("b"), reader.fetched) == (value, before), "one always fits"
    assert (reader.get("a"), reader.fetched) == (value, before + 1)


@pytest.mark.parametrize("caching", [True, False])
def test_a_map_that_nearly_fills_the_room_stays_beside_small_keys(caching: bool) -> None:
    reader = Reader(caching, None if caching else Interest(), cache_bytes_max=1_000_000)
    reader.bench.put("e1", dict.fromkeys(range(1000), "x" * 900), "map[lww]")
    reader.bench.put("e1", 1, key="small")
    fetched = [(reader.get("k"), reader.get("small"), reader.fetched)[2] for _ in range(6)]
    assert fetched[-1] == fetched[2]


def test_a_map_of_a_few_long_sets_is_held_while_it_is_added_to() -> None:
    reader = Reader(interest=Interest())
    reader.bench.put("p", {"log": MANY}, "map[set]")
    for added in range(1, 21):
        reader.bench.put("p", {"log": {-added}}, "map[set]")
        assert len(reader.get("k")["log"]) == len(MANY) + added
    assert reader.fetched == 3


def test_who_is_not_kept_informed_gets_each_version_twice_at_most() -> None:
    reader = Reader()
    for version in range(1, 6):  # from the third on they are left, and have no number until they are taken
        reader.bench.put("e1", (version, LONG))
        assert [reader.get("k")[0] for _ in range(5)] == [version] * 5
        assert reader.fetched == 2 * version
    assert not reader.bench.store.holders("k")
    reader.bench.ask("e1", Delete(99, "k", 100))
    assert reader.get("k") is None


@pytest.mark.parametrize(("value", "room"), [("short", 1 << 20), (LONG, 1_000)], ids=["short", "no room"])
def test_it_does_not_keep_everything(value: str, room: int) -> None:
    reader = Reader(cache_bytes_max=room)
    reader.bench.put("e1", value)
    assert [reader.get("k") for _ in range(5)] == [value] * 5
    assert reader.fetched == 5


def test_keys_that_are_read_together_come_in_one_answer() -> None:
    reader = Reader()
    reader.bench.put("e1", LONG)
    assert reader.get("k") == reader.get("k") == reader.get("k", "other")
    assert reader.fetched == 3


@pytest.fixture
def keeps_all(monkeypatch: pytest.MonkeyPatch) -> None:
    """Simulated values are short, and seldom stay as they are."""
    monkeypatch.setattr(unwatched, "BYTES_MIN", 0)
    monkeypatch.setattr(Interest, "wants", lambda self, keys: True)


@pytest.mark.usefixtures("keeps_all")
@pytest.mark.parametrize("scenario", ["lww/stores", "dsc/stores", "atomic/stores", "calls/stores"])
def test_no_checker_can_tell(scenario: str) -> None:
    assert [run(seed, scenario=scenario).violations for seed in range(3)] == [[]] * 3


@pytest.mark.usefixtures("keeps_all")
def test_they_could_if_versions_were_not_compared(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(unwatched.Unwatched, "confirmed", lambda self, key, head: self.entries.get(key))
    found = [each for seed in range(3) for each in run(seed, scenario="dsc/stores").violations]
    assert [each for each in found if not each.startswith("crash")]


@pytest.mark.parametrize("caching", [True, False])
def test_who_only_adds_what_a_held_set_has_soon_waits_no_more(caching: bool) -> None:
    reader = Reader(caching, None if caching else Interest())
    for added in (MANY, {-1}, {-2}):
        reader.bench.put("p", added)
        reader.get("k")
    were_left = [reader.bench.put("p", {known}) for known in range(50)]
    assert were_left == [False] * PATIENCE + [True] * (50 - PATIENCE)
    reader.bench.put("p", {0, -3})
    assert reader.get("k") == MANY | {-1, -2, -3}
