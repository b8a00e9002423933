"""Keys that are entrusted to their writers: who gets them, when that ends, and what they make of it."""

from __future__ import annotations

import itertools
import mmap
from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path

import pytest

from cloudburst_runtime.anna.cache import CacheCore
from cloudburst_runtime.anna.entrusted import Entrusted, lasting
from cloudburst_runtime.anna.marks import PLACES, Marks
from cloudburst_runtime.anna.own import KEYS_MAX, LONG_MAX, READ_BYTES_MAX, Left
from cloudburst_runtime.anna.replica import ReplicaCore
from cloudburst_runtime.anna.withdrawals import Withdrawals
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Load, PeerLost, Persist, Received, Send, TakeLeft, Unwritten, Withdraw
from cloudburst_runtime.ids import NODE, HybridClock
from cloudburst_runtime.lattices import LWW, AnyLattice, Counter, Max
from cloudburst_runtime.lattices.wrap import delta, reveal
from cloudburst_runtime.messages import Delete, Failed, Failure, Get, Hello, History, Message, Put, PutReply
from cloudburst_runtime.node import NodeCore
from cloudburst_runtime.shell.buffer import BUFFER_BYTES, WriteBuffer, at_one_moment
from cloudburst_runtime.shell.leaving import marks_in
from cloudburst_runtime.shell.names import MARKS_NAME


class Bench:
    """A store and its writers; what they leave is taken when the store is asked for something."""

    def __init__(self, marks: Marks | None = None) -> None:
        self.marks = marks
        self.store = ReplicaCore(Config())
        self.store.entrusted = Entrusted(marks)
        self.withdrawals: defaultdict[str, Withdrawals] = defaultdict(Withdrawals)
        self.left: dict[str, list[Put]] = {}
        self.caches: dict[str, CacheCore] = {}
        self._stamps = itertools.count(1)
        self._ops = itertools.count(1)

    @property
    def withdrawn(self) -> dict[str, int]:
        return {name: each.count for name, each in self.withdrawals.items() if each.count}

    def cache(self, name: str) -> CacheCore:
        if name not in self.caches:
            self.caches[name] = CacheCore(Config(), name, HybridClock(0), True, itertools.count(1).__next__)
        return self.caches[name]

    def ask(self, peer: str, message: Message) -> list[Message]:
        """What the store answers, once it has taken what was left."""
        return self._take_left(peer) + self._take(peer, message, peer)

    def _take_left(self, asker: str) -> list[Message]:
        answers: list[Message] = []
        for writer, puts in self.left.items():
            self.left[writer] = []
            for put in puts:
                answers += self._take(writer, put, asker)
        return answers

    def _take(self, sender: str, message: Message, asker: str) -> list[Message]:
        answers: list[Message] = []
        for effect in self.store.handle(Received(sender, message), 0.0):
            if isinstance(effect, Withdraw):
                self.withdrawals[effect.peer].note(effect.keys)
                if effect.event is not None:
                    answers += self._take(effect.event.peer, effect.event.message, asker)
            elif isinstance(effect, TakeLeft):
                answers += self._take_left(asker)
                answers += self._take(effect.event.peer, effect.event.message, asker)
            elif isinstance(effect, Send) and effect.peer == asker:
                answers.append(effect.message)
        return answers

    def leave(self, name: str, key: str, lattice: AnyLattice) -> Left | None:
        own = self.cache(name).own
        left = own.write(key, lattice, self.withdrawals[name], dict)
        if left is not None and left.begins and self.marks is not None and self.marks.bears(key):
            return None
        if left is not None:
            self.left.setdefault(name, []).append(left.put)
            own.wrote(left)
        return left

    def leave_in_vain(self, name: str, lattice: AnyLattice, key: str = "k") -> Put:
        """Leave a write, and find then that the store may have looked before."""
        own = self.cache(name).own
        left = own.write(key, lattice, self.withdrawals[name], dict)
        assert left is not None
        own.missed(left, lattice)
        return left.put

    def put_after_all(self, name: str, lattice: AnyLattice, key: str = "k") -> None:
        """Put in the ordinary way what was left in vain."""
        self.carry_out(name, self.cache(name).write(next(self._ops), key, lattice, 0.0))

    def put(self, name: str, value: object, kind: str | None = None, key: str = "k") -> bool:
        """Write as a process does; returns whether the store was not asked."""
        lattice = delta(value, kind, name, next(self._stamps))
        if self.leave(name, key, lattice) is not None:
            return True
        cache = self.cache(name)
        self.carry_out(name, cache.write(next(self._ops), key, lattice, 0.0))
        return False

    def carry_out(self, name: str, effects: Sequence[object]) -> None:
        """Send what a cache has to say, and what it says to the answers."""
        for effect in effects:
            for answer in self.ask(name, effect.message) if isinstance(effect, Send) else ():
                self.carry_out(name, self.cache(name).handle(Received(NODE, answer), 0.0))

    def get(self, name: str, key: str = "k", watch: bool = False) -> object:
        [reply] = self.ask(name, Get(999, [key], watch=watch))
        lattice = reply.entries[0].lattice  # type: ignore[union-attr]
        return None if lattice is None else reveal(lattice)

    def read_alone(self, name: str, key: str = "k") -> object:
        found = self.cache(name).own.read([key], self.withdrawals[name])
        return None if found is None or found[0] is None else reveal(found[0])


@pytest.fixture
def bench() -> Bench:
    return Bench()


@pytest.fixture
def marked() -> Bench:
    """One where keys may be begun without the store."""
    return Bench(Marks(bytearray(PLACES)))


def test_who_has_written_a_key_twice_writes_on_without_the_store(bench: Bench) -> None:
    assert [bench.put("e1", n) for n in range(5)] == [False, False, True, True, True]
    assert bench.read_alone("e1") == 4
    assert bench.get("c1") == 4
    assert bench.put("e1", 5), "to be read disturbs nobody"
    assert bench.get("c1") == 5


def test_of_long_values_a_writer_keeps_the_latest_few(bench: Bench) -> None:
    long, keys = "x" * READ_BYTES_MAX, [f"k{n}" for n in range(LONG_MAX + 1)]
    for key in [*keys[:-1], keys[0], keys[-1]]:
        for _ in range(3):
            bench.put("e1", long + key, key=key)
    assert [key for key in keys if bench.read_alone("e1", key) != long + key] == ["k1"]
    assert bench.get("e1", "k1") == long + "k1"


def test_counters_and_sets_add_up(bench: Bench) -> None:
    assert [bench.put("e1", 2, "counter", "n") for _ in range(5)] == [False, False, True, True, True]
    assert [bench.put("e1", {n}, "set", "s") for n in range(4)] == [False, False, True, True]
    assert bench.get("c1", "n") == 10
    assert bench.get("c1", "s") == {0, 1, 2, 3}
    assert bench.put("e2", 1, "counter", "n") is False
    assert bench.put("e1", 1, "counter", "n") is False, "e2 has written it"
    assert bench.get("c1", "n") == 12


@pytest.mark.parametrize(
    "disturb",
    [
        lambda bench: bench.get("e2", watch=True),
        lambda bench: bench.put("e2", "other"),
        lambda bench: bench.ask("e2", Delete(1, "k", 50)),
    ],
    ids=["held", "written", "deleted"],
)
def test_it_ends_when_others_have_to_hear_of_it(bench: Bench, disturb) -> None:
    for n in range(4):
        bench.put("e1", n)
    disturb(bench)
    assert bench.read_alone("e1") is None
    assert bench.put("e1", "mine") is False
    assert bench.get("c1") == "mine"


def test_what_was_left_is_found_before_others_write(bench: Bench) -> None:
    for n in range(4):
        bench.put("e1", n)
    bench.put("e2", "later")
    assert bench.get("c1") == "later"
    [history] = bench.ask("c1", History(1, "k"))
    assert [version.writer for version in history.versions] == ["e2", *["e1"] * 4]  # type: ignore[union-attr]


def test_a_write_that_was_left_in_vain_counts_once(bench: Bench) -> None:
    """The store withdraws just after the write was left: it finds that, and gets it once more."""
    for _ in range(3):
        bench.put("e1", 1, "counter")
    own = bench.cache("e1").own
    left = own.write("k", delta(1, "counter", "e1", 9), Withdrawals(), dict)
    assert left is not None
    bench.left["e1"].append(left.put)
    bench.put("e2", 1, "counter")
    assert bench.put("e1", 1, "counter") is False
    assert bench.get("c1") == 5


def test_a_write_that_was_left_in_vain_counts_once_though_the_key_is_deleted(bench: Bench) -> None:
    """The store finds it and shows it; it must not be seen again in what begins after the deletion."""
    for _ in range(3):
        bench.put("e1", 1, "counter")
    more = delta(1, "counter", "e1", 9)
    bench.left["e1"].append(bench.leave_in_vain("e1", more))
    bench.put("e2", 1, "counter")
    assert bench.get("c1") == 5
    bench.ask("e2", Delete(1, "k", 80))
    bench.put_after_all("e1", more)
    assert bench.get("c1") is None
    bench.put("e1", 1, "counter")
    assert bench.get("c1") == 1


def test_what_was_left_in_vain_is_put_though_its_writer_forgot_a_deletion(bench: Bench) -> None:
    """Of so many keys that he does not remember that this one was deleted, long before."""
    bench.ask("e2", Delete(1, "k", 80))
    for n in range(3):
        bench.put("e1", n)
    value = delta("after all", None, "e1", 99)
    bench.leave_in_vain("e1", value)
    bench.cache("e1")._shelf._generations.clear()
    bench.put_after_all("e1", value)
    assert bench.get("c1") == "after all"


def test_one_who_holds_the_key_reads_what_he_left_and_is_not_told_of_it(bench: Bench) -> None:
    cache = bench.cache("e1")
    for n in range(2):
        bench.put("e1", {n}, "set")
    bench.carry_out("e1", cache.read(77, ["k"], {}, 0.0))
    assert cache.holds(["k"])
    assert bench.put("e1", {2}, "set")
    assert not cache.holds(["k"])
    assert bench.read_alone("e1") == {0, 1, 2}
    assert bench.ask("e1", History(1, "k"))[0].req == 1, "no update comes before it"  # type: ignore[union-attr]
    assert bench.store.holders("k") == []


@pytest.mark.parametrize("late", [False, True], ids=["in order", "in reverse"])
def test_a_put_that_is_answered_amid_a_deletion_leaves_no_trust(bench: Bench, late: bool) -> None:
    """Two threads write and delete: what was left in the generation before would be lost."""
    bench.put("e1", "before")
    cache = bench.cache("e1")
    asked = [*cache.write(77, "k", delta("put", None, "e1", 50), 0.0), *cache.delete(78, "k", 0.0)]
    answers = [each for send in asked if isinstance(send, Send) for each in bench.ask("e1", send.message)]
    for answer in reversed(answers) if late else answers:
        cache.handle(Received(NODE, answer), 0.0)
    bench.put("e1", "after")
    assert bench.get("c1") == "after"


def test_the_later_of_two_values_stays_whichever_was_left_first(bench: Bench) -> None:
    """Each thread stamps its value before it is its turn."""
    for n in range(3):
        bench.put("e1", n)
    earlier, later = (delta(word, None, "e1", stamp) for stamp, word in ((50, "earlier"), (51, "later")))
    assert bench.leave("e1", "k", later)
    assert bench.leave("e1", "k", earlier) is None
    assert bench.read_alone("e1") == bench.get("c1") == "later"


def test_nothing_is_left_while_an_answer_is_awaited(bench: Bench) -> None:
    for n in range(3):
        bench.put("e1", n)
    bench.cache("e1").read(77, ["other"], {}, 0.0)
    assert bench.leave("e1", "k", delta(4, None, "e1", 99)) is None


@pytest.mark.parametrize(
    "lattice",
    [
        delta((3, "a"), "priority", "e1", 1),
        delta({"a": 1, "b": {1}}, "map", "e1", 1),
        delta({"a": {"b": 1}}, "map[map[max]]", "e1", 1),
    ],
)
def test_what_may_be_refused_is_not_entrusted(bench: Bench, lattice: AnyLattice) -> None:
    for req in range(1, 4):
        [reply] = bench.ask("e1", Put(req, "k", lattice))
        assert isinstance(reply, PutReply)
        assert reply.entrusted == 0


def test_another_type_is_put_and_refused(bench: Bench) -> None:
    for n in range(3):
        bench.put("e1", n)
    assert bench.leave("e1", "k", delta({1}, "set", "e1", 9)) is None


def test_who_knows_of_a_write_that_was_left_has_seen_it(bench: Bench) -> None:
    """Its number is not known to whoever made it; so that of the key's last answer stands for it."""
    for n in range(4):
        bench.put("e1", n)
    heard = bench.cache("e1").floor
    bench.ask("c1", Put(1, "k", delta("b", None, "c1", 90), stamp=90, seen=heard))
    bench.ask("c2", Put(1, "k", delta("c", None, "c2", 91), stamp=91))
    [history] = bench.ask("c1", History(2, "k"))
    assert [[met.writer for met in each.met] for each in history.versions[:2]] == [["c2"], []]  # type: ignore[union-attr]


def test_a_writer_that_is_gone_is_forgotten(bench: Bench) -> None:
    for n in range(3):
        bench.put("e1", n)
    bench.store.handle(PeerLost("e1"), 0.0)
    assert bench.store.entrusted is not None
    assert not bench.store.entrusted.writers
    assert bench.put("e2", 1) is False


def test_as_many_versions_last_as_are_kept() -> None:
    """To add nothing changes a counter's value, and its history, as little as ever."""
    puts = [Put(req, "k", Counter({"e1": (total, 0)})) for req, total in enumerate((1, 2, 3, 4, 4, 4), 1)]
    assert [put.req for put in lasting(puts, versions_max=3)] == [2, 3, 4, 5, 6]


def test_who_has_written_very_many_keys_is_entrusted_with_new_ones(bench: Bench) -> None:
    for number in range(KEYS_MAX + 1):
        assert [bench.put("e1", n, key=f"k{number}") for n in range(3)] == [False, False, True]
    assert bench.store.entrusted is not None
    assert len(bench.store.entrusted.writers["e1"]) == 1
    assert [bench.get("c1", f"k{number}") for number in (0, KEYS_MAX)] == [2, 2]


def test_results_are_not_entrusted() -> None:
    entrusted = Entrusted()
    assert entrusted.entrust("result/c1/1", "e1") == 0
    assert not entrusted.writers, "nobody looks in vain for what others have left"


def test_keys_that_are_read_together_are_as_they_were_written(bench: Bench) -> None:
    """What e2 wrote may follow from what e1 wrote just before, and its buffer is taken later."""
    for n in range(3):
        bench.put("e1", n, key="cause")
        bench.put("e2", n, key="effect")
    bench.ask("c1", Get(1, ["effect", "cause"]))
    assert bench.put("e1", 3, key="cause") is False


@pytest.mark.parametrize("told", [False, True])
def test_a_full_disk_ends_it_and_what_was_left_stays(told: bool) -> None:
    """Not full memory: what was left since would be taken before the rest of what the store has at hand."""
    store = ReplicaCore(Config(memory_bytes_max=10_000))
    store.entrusted = Entrusted()
    reply = None
    for stamp in (1, 2):
        [answer] = store.handle(Received("e1", Put(stamp, "k", _text(stamp, 10))), 0.0)
        reply = answer.message
    assert isinstance(reply, PutReply)
    assert reply.entrusted == 1
    left = Received("e1", Put(3, "k", _text(3, 20_000), left=reply.seq))
    persists = store.handle(left, 0.0)
    assert persists
    assert all(isinstance(effect, Persist) for effect in persists)
    assert list(store.entrusted.writers) == ["e1"]
    full = Unwritten(left if told else None, persists, Failure("StorageFull", "no room"))
    assert store.handle(full, 0.0) == [Withdraw("e1", None)]
    assert not store.entrusted.writers
    entry = store.entry("k")
    assert entry is not None
    assert entry.lattice == left.message.lattice


def _text(stamp: int, length: int, writer: str = "e1") -> LWW:
    lattice = delta("x" * length, None, writer, stamp)
    assert isinstance(lattice, LWW)
    return lattice


def test_a_node_that_gets_other_stores_entrusts_nobody_any_more() -> None:
    replica = ReplicaCore(Config())
    replica.entrusted = Entrusted()
    node = NodeCore(Config(), replica, lambda: 0.5)
    for writer, req in itertools.product(("e1", "e2"), (1, 2)):
        node.handle(Received(writer, Put(req, writer, _text(req, 3, writer))), 0.0)
    came = Received("s2", Hello("s2", "store"))
    assert node.handle(came, 0.0) == [Withdraw("e1", None), Withdraw("e2", came)]
    left = Put(3, "e1", _text(3, 4), left=2)
    assert node.handle(Received("e1", left), 0.0) == []
    assert not any(isinstance(effect, Withdraw) for effect in node.handle(came, 0.0))
    assert replica.entrusted is None
    entry = replica.entry("e1")
    assert entry is not None
    assert entry.lattice == left.lattice


# ---------------------------------------------------------------- keys without a mark


def test_who_has_begun_a_key_begins_others_without_the_store(marked: Bench) -> None:
    assert [marked.put("e1", n, key=f"k{n}") for n in range(4)] == [False, True, True, True]
    assert [marked.get("c1", f"k{n}") for n in range(4)] == [0, 1, 2, 3]
    assert marked.put("e1", "again", key="k3")
    assert marked.get("c1", "k3") == "again"
    assert marked.put("e2", "theirs", key="k3") is False
    assert marked.get("c1", "k3") == "theirs"


@pytest.mark.parametrize(
    "use",
    [
        lambda bench, key: bench.ask("e2", Get(1, [key], watch=True)),
        lambda bench, key: bench.ask("e2", Get(1, [key], wait=True)),
        lambda bench, key: bench.ask("e2", Get(1, [key, "other"])),
        lambda bench, key: bench.ask("e2", Delete(1, key, 50)),
    ],
    ids=["held", "awaited", "read with others", "deleted"],
)
@pytest.mark.parametrize("exists", [False, True])
def test_a_key_that_is_more_than_a_place_for_values_is_put_to_the_store(
    marked: Bench, use, exists: bool
) -> None:
    marked.put("e1", "first", key="begun")
    if exists:
        assert marked.put("e1", "before", key="k")
    use(marked, "k")
    assert marked.put("e1", "mine") is False
    assert marked.get("c1") == "mine"


def test_so_is_one_that_another_has_begun_by_a_put_to_the_store(marked: Bench) -> None:
    marked.put("e1", "first", key="begun")
    marked.put("e2", "theirs")
    assert marked.put("e1", "mine") is False
    assert marked.get("c1") == "mine"


def test_what_was_left_is_there_for_who_begins_to_hold_the_key(marked: Bench) -> None:
    """It was left after the store had looked, and before there was a mark."""
    marked.put("e1", 0, key="begun")
    own = marked.cache("e1").own
    assert marked.store.entrusted is not None
    left = own.write("k", delta("late", None, "e1", 60), Withdrawals(), dict)
    assert left is not None
    [take] = marked.store.handle(Received("e2", Get(1, ["k"], watch=True)), 0.0)
    assert isinstance(take, TakeLeft)
    marked.store.handle(Received("e1", left.put), 0.0)
    [reply] = marked.store.handle(take.event, 0.0)
    assert isinstance(reply, Send)
    assert reveal(reply.message.entries[0].lattice) == "late"  # type: ignore[union-attr]


@pytest.mark.parametrize(("value", "kind"), [(1, "counter"), ({1}, "set"), (1, "max")])
def test_only_plain_values_begin_a_key(marked: Bench, value: object, kind: str) -> None:
    marked.put("e1", 0, key="begun")
    assert marked.put("e1", value, kind) is False


def test_another_type_is_refused_where_a_value_was_left(marked: Bench) -> None:
    marked.put("e1", 0, key="begun")
    assert marked.put("e1", "plain")
    [failed] = marked.ask("e2", Put(1, "k", Counter({"e2": (1, 0)})))
    assert isinstance(failed, Failed)
    assert failed.failure.kind == "LatticeMismatch"


def test_a_key_begins_though_deletions_were_forgotten(marked: Bench) -> None:
    """Whoever has no generation for a key has that of the last one that was forgotten."""
    marked.put("e1", 0, key="begun")
    marked.store.records.deletions.forgotten = 77
    assert marked.put("e1", 1)
    assert marked.put("e1", 2)
    assert marked.get("c1") == 2
    marked.ask("e2", Delete(1, "k", 80))
    assert marked.put("e1", 3) is False
    assert marked.get("c1") == 3


def test_results_bear_no_mark() -> None:
    marks = Marks(bytearray(PLACES))
    assert not marks.note(Put(1, "result/c1/1", Max(1)))


def test_keys_with_one_place_share_a_mark() -> None:
    marks = Marks(bytearray(1))
    assert not marks.bears("k")
    assert marks.note(Delete(1, "other", 5))
    assert marks.bears("k")


def test_who_lost_the_trust_asks_again_before_he_begins_a_key(marked: Bench) -> None:
    for n in range(3):
        marked.put("e1", n)
    assert marked.put("e1", 1, key="mine")
    marked.get("e2", watch=True)
    assert marked.put("e1", 1, key="new") is False
    assert marked.put("e1", 1, key="newer")


@pytest.mark.parametrize("writer", ["e1", "e2"], ids=["has lost the trust", "has never had it"])
def test_who_comes_upon_keys_that_are_there_waits_for_one_and_leaves_the_others_unmarked(
    marked: Bench, writer: str
) -> None:
    """If each such put marked its key, which is for good, all rounds from then on would wait."""
    for n in range(3):
        marked.put("e1", n)
    assert all(marked.put("e1", "old", key=f"k{n}") for n in range(4))
    marked.get("c1", watch=True)
    assert [marked.put(writer, "new", key=f"k{n}") for n in range(4)] == [False, True, True, True]
    assert [marked.get("c1", f"k{n}") for n in range(4)] == ["new"] * 4
    assert all(marked.put(writer, "newer", key=f"k{n}") for n in range(4))


@pytest.mark.parametrize("other", [Put(1, "k", Max(1)), Put(1, "k", delta(1, None, "e2", 90), once=True)])
def test_any_other_put_of_such_a_key_marks_it(marked: Bench, other: Put) -> None:
    marked.put("e1", 0, key="begun")
    assert marked.put("e1", "left")
    marked.ask("e2", other)
    assert marked.put("e1", "mine") is False


def test_who_writes_only_keys_with_a_mark_is_not_looked_after(marked: Bench) -> None:
    for writer in ("e1", "e2", "e3"):
        marked.put(writer, 0)
    assert marked.store.entrusted is not None
    assert list(marked.store.entrusted.writers) == ["e1"]


def test_what_was_left_in_vain_does_not_bring_a_key_back(marked: Bench) -> None:
    """The store withdraws, and takes what there is, just before it is left. So it is put in the ordinary way;
    and it is still there when the store looks again, after the key was deleted."""
    marked.put("e1", 0, key="begun")
    value = delta("once", None, "e1", 60)
    late = marked.cache("e1").own.write("k", value, Withdrawals(), dict)
    assert late is not None
    for writer in ("e1", "e1", "e2"):
        marked.put(writer, "disturbed", key="begun")
    assert marked.withdrawn == {"e1": 1}
    marked.carry_out("e1", marked.cache("e1").write(77, "k", value, 0.0))
    marked.ask("e2", Delete(1, "k", 80))
    marked.put("e1", 0, key="other")
    marked.left["e1"] = [late.put]
    assert marked.get("c1") is None
    assert marked.put("e1", "goes on", key="new")
    assert marked.get("c1", "new") == "goes on"


def test_what_was_left_just_before_there_was_a_mark_does_not_bring_a_key_back(marked: Bench) -> None:
    """Its writer sees the mark and puts it once more, but others have read and deleted it by then."""
    marked.put("e1", 0, key="begun")
    value = delta("once", None, "e1", 60)
    marked.left["e1"] = [marked.leave_in_vain("e1", value)]
    marked.ask("e2", Get(1, ["k"], watch=True))
    assert marked.get("c1") == "once"
    marked.ask("e2", Delete(2, "k", 80))
    marked.put_after_all("e1", value)
    assert marked.get("c1") is None


def test_what_was_left_in_vain_begins_a_key_though_deletions_were_forgotten(marked: Bench) -> None:
    marked.put("e1", 0, key="begun")
    marked.store.records.deletions.forgotten = 77
    value = delta("after all", None, "e1", 60)
    marked.leave_in_vain("e1", value)
    marked.put_after_all("e1", value)
    assert marked.get("c1") == "after all"


def test_the_later_of_two_first_values_stays_though_it_is_on_disk_alone() -> None:
    store = ReplicaCore(Config(memory_bytes_max=10_000))
    store.entrusted = Entrusted(Marks(bytearray(PLACES)))
    store.records.deletions.forgotten = 77
    store.handle(Received("e1", Put(1, "k", _text(51, 20_000), left=-1)), 0.0)
    assert store.records.cold
    earlier = Received("e2", Put(1, "k", _text(50, 10, "e2"), left=-1))
    assert [type(effect) for effect in store.handle(earlier, 0.0)] == [Load]


class _Busy(WriteBuffer):
    """One in which something is left just after it was looked at, and then in another because of that."""

    def __init__(self, other: WriteBuffer) -> None:
        memory = mmap.mmap(-1, BUFFER_BYTES)
        super().__init__(memory, memoryview(memory).cast("Q"), 0)
        self.to_leave = [(self, b"cause"), (other, b"effect")]

    @property
    def left(self) -> int:
        left = super().left
        while self.to_leave:
            buffer, data = self.to_leave.pop(0)
            assert buffer.leave(data, 0)
        return left


def test_what_was_left_is_taken_with_what_came_before_it() -> None:
    """Else one of two who write a key in turn would seem to come late, and be missing in its history."""
    memory = mmap.mmap(-1, BUFFER_BYTES)
    later = WriteBuffer(memory, memoryview(memory).cast("Q"), 0)
    buffers = [_Busy(later), later]
    ends = at_one_moment(buffers)
    assert [buffer.take(end) for buffer, end in zip(buffers, ends, strict=True)] == [b"cause", b"effect"]


def test_there_is_room_for_all_marks_from_the_beginning(tmp_path: Path) -> None:
    """The directory's disk may be full later: a look at a place that it has no room for ends the process."""
    marks_in(str(tmp_path), made=True)
    assert (tmp_path / MARKS_NAME).stat().st_blocks * 512 >= PLACES
