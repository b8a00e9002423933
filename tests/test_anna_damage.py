"""A store that cannot read a value: nothing deleted comes back, and what others have of it is not lost."""

from __future__ import annotations

from collections import deque
from itertools import count, islice
from typing import Any

import pytest

from cloudburst_runtime.anna import arcs
from cloudburst_runtime.anna.durable import version_place
from cloudburst_runtime.anna.journal import Journal
from cloudburst_runtime.anna.partner import TIMER
from cloudburst_runtime.anna.replica import ReplicaCore
from cloudburst_runtime.anna.ring import partition_of
from cloudburst_runtime.anna.store import StoreCore
from cloudburst_runtime.anna.stored import Cold, type_of
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Received, Send, Timer
from cloudburst_runtime.lattices.wrap import reveal
from cloudburst_runtime.messages import (
    Delete,
    Entry,
    Failed,
    Get,
    GetVersion,
    Gossip,
    Members,
    Pull,
    Pulled,
    Put,
    PutReply,
    Ring,
    Settled,
    Told,
)
from tests.stored import Disk, Store
from tests.test_logs import element

BOTH, THREE = Members(["node", "s2"]), Members(["node", "s2", "s3"])
KEY, NEIGHBOUR = islice((key for n in count() if partition_of(key := f"k{n}") == partition_of("k0")), 2)
"""Two keys that are compared together."""

MESSAGES_MAX = 1_000


@pytest.fixture(autouse=True)
def one_key_an_answer(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(arcs, "ANSWER_BYTES_MAX", 1)


class Copies:
    """Two stores, or more, that keep every key; what they say is lost while they are ``apart``."""

    def __init__(self, history_max: int = 1, members: Members = BOTH, **more: Any) -> None:
        config = Config(state_dir="somewhere", history_max=history_max, **more)
        self.disks = {name: Disk() for name in members.names}
        self.replicas = {name: ReplicaCore(config, name) for name in members.names}
        self.journals = {
            name: Journal(StoreCore(config, replica), self.disks[name])
            for name, replica in self.replicas.items()
        }
        self.answers: list[Any] = []
        self.now, self.apart = 0.0, False
        ring = Ring(1, members, len(members.names), live=members.names, born=len(members.names))
        for name in members.names:
            self.take(name, Received("node", ring))

    def take(self, name: str, event: Any) -> None:
        queue = deque([(name, event)])
        for _ in range(MESSAGES_MAX):
            if not queue:
                return
            name, event = queue.popleft()
            for each in self.journals[name].handle(event, self.now):
                if type(each) is Send and each.peer not in self.journals:
                    self.answers.append(each.message)
                elif type(each) is Send and not self.apart and type(each.message) is not Settled:
                    queue.append((each.peer, Received(name, each.message)))
        pytest.fail("the stores talk without end")

    def ask(self, name: str, *requests: Any) -> None:
        for request in requests:
            self.take(name, Received("c1", request))

    def rest(self, *names: str) -> None:
        """Let these, or all, say again what was not answered, and compare what has changed."""
        self.apart = False
        for _ in range(4):
            self.now += 60_000.0
            for name in names or self.journals:
                self.take(name, Timer(TIMER))

    def damage(self, name: str, back: int = 0) -> None:
        """The current value of the key, or one so far before it, leaves memory, and is not on disk."""
        records = self.replicas[name].records
        record = records.versions(KEY)[back]
        assert record.lattice is not None
        records.swap(KEY, record, Cold(type_of(record.lattice)))
        del self.disks[name].data[version_place(KEY, record.seq)]

    def hand_over(self) -> None:
        """The other store leaves: the node asks for all that it has, and it asks for nothing."""
        self.apart = False
        for name in ("s2", "node"):
            ring = Ring(2, Members(["node"]), 2, former=[BOTH], live=BOTH.names, born=2)
            self.take(name, Received("node", ring))

    def kept(self, name: str, key: str = KEY) -> tuple[int, Any]:
        """The generation and the value that a store has, without anybody's asking for it."""
        entry = self.replicas[name].entry(key)
        assert entry is not None
        return entry.generation, entry.lattice and reveal(entry.lattice)


@pytest.mark.parametrize("late", [Entry(0, element({"old"}), {"s2": 9}), Entry(5, None, {"s2": 9})])
def test_what_was_before_a_value_does_not_take_its_place(late: Entry) -> None:
    two = Copies()
    two.apart = True
    two.ask("node", Delete(1, KEY, 5), Put(2, KEY, element({"new"}), 5))
    two.damage("node")
    two.take("node", Received("s2", Gossip(Told(1, 1, 9), [KEY], [late])))
    assert two.replicas["node"].records.generation(KEY) == 5
    assert list(two.replicas["node"].keeper.unreadable) == [KEY]


def test_nor_is_it_asked_for_again_and_again() -> None:
    two = Copies()
    two.apart = True
    two.ask("s2", Put(1, KEY, element({"old"})), Put(2, NEIGHBOUR, element({"other"})))
    two.ask("node", Delete(3, KEY, 5), Put(4, KEY, element({"new"}), 5))
    two.damage("node")
    two.hand_over()
    assert two.replicas["node"].records.generation(KEY) == 5
    assert two.kept("node", NEIGHBOUR) == (0, {"other"})


def test_a_store_does_not_claim_to_have_what_it_cannot_read() -> None:
    two = Copies()
    two.ask("s2", Put(1, KEY, element({"a"})))
    two.damage("node")
    two.take("node", Received("s2", Gossip(Told(1, 2, 1), [KEY], [Entry(0, element({"b"}), {"s3": 1})])))
    two.rest()
    assert two.kept("node") == two.kept("s2") == (0, {"a", "b"})


@pytest.mark.parametrize("history_max", [1, 8])
def test_all_else_is_handed_over_and_so_is_the_deletion_before_it(history_max: int) -> None:
    two = Copies(history_max)
    two.apart = True
    two.ask("node", Put(1, KEY, element({"old"})))
    two.ask("s2", Delete(2, KEY, 5), Put(3, KEY, element({"new"}), 5), Put(4, NEIGHBOUR, element({"other"})))
    two.damage("s2")
    two.hand_over()
    assert two.kept("node") == (5, None)
    assert two.kept("node", NEIGHBOUR) == (0, {"other"})


@pytest.fixture(params=[1, 8], ids=["the only version", "one before it"])
def damaged(request: pytest.FixtureRequest) -> Copies:
    """Both had a set of two, and the node's is damaged."""
    two = Copies(request.param)
    two.ask("node", Put(1, KEY, element({"a"})), Put(2, KEY, element({"b"})))
    two.rest()
    two.damage("node")
    return two


def test_a_reader_is_given_what_another_store_has(damaged: Copies) -> None:
    damaged.ask("node", Get(3, [KEY]))
    assert reveal(damaged.answers[-1].entries[0].lattice) == {"a", "b"}


def test_a_writer_adds_to_that(damaged: Copies) -> None:
    damaged.ask("node", Put(3, KEY, element({"c"})))
    damaged.rest()
    assert damaged.kept("node") == damaged.kept("s2") == (0, {"a", "b", "c"})


def test_it_comes_back_though_nobody_asks_for_it(damaged: Copies) -> None:
    damaged.take("node", Received("s2", Gossip(Told(1, 0, 0), [KEY], [Entry(0, None)])))
    damaged.rest()
    assert damaged.kept("node") == (0, {"a", "b"})


def test_what_no_store_can_read_is_said_to_be_damaged_and_may_be_written_anew() -> None:
    two = Copies()
    two.ask("node", Put(1, KEY, element({"a"})))
    two.damage("node")
    two.damage("s2")
    two.ask("node", Get(2, [KEY]), Put(3, KEY, element({"b"})))
    two.rest()
    assert [type(each) for each in two.answers] == [PutReply, Failed, PutReply]
    assert two.kept("node") == two.kept("s2") == (0, {"b"})


def test_a_write_that_was_lost_before_another_store_had_it_is_acknowledged_when_it_is_repeated() -> None:
    two, put = Copies(), Put(1, KEY, element({"a"}))
    two.apart = True
    two.ask("node", put)
    two.damage("node")
    two.rest()
    assert not two.answers
    two.ask("node", put)
    assert [type(each) for each in two.answers] == [PutReply]
    assert two.kept("s2") == (0, {"a"})


def test_a_version_that_is_asked_for_by_its_number_is_said_to_be_damaged() -> None:
    two = Copies()
    two.ask("node", Put(1, KEY, element("a", "lww", 7)))
    two.damage("node")
    two.damage("s2")
    two.ask("node", GetVersion(2, KEY, 7))
    assert two.answers[-1].failure.kind == "StorageError"


def test_unless_another_store_has_it() -> None:
    two = Copies()
    two.ask("node", Put(1, KEY, element("a", "lww", 7)))
    two.damage("node")
    two.ask("node", GetVersion(2, KEY, 7))
    assert reveal(two.answers[-1].entry.lattice) == "a"


@pytest.mark.parametrize("history_max", [1, 8], ids=["none is kept", "it has the name of the current one"])
def test_an_earlier_version_that_is_not_kept_is_not_asked_for_again_and_again(history_max: int) -> None:
    two = Copies(history_max)
    two.apart = True
    two.ask("s2", Put(1, KEY, element({"a"}), stamp=7), Put(2, NEIGHBOUR, element({"other"})))
    merged = Entry(0, element({"a", "b"}), {"s2": 1, "s3": 1})
    origin = (8, "c2") if history_max == 1 else (7, "c1")
    two.take("node", Received("s2", Gossip(Told(1, 1, 1), [KEY], [merged], origins={KEY: origin})))
    two.hand_over()
    assert two.kept("node", NEIGHBOUR) == (0, {"other"})


def test_a_write_waits_for_its_stores_earlier_ones_though_they_are_lost_again_meanwhile() -> None:
    two, three = Copies(), Members([*BOTH.names, "s3"])
    two.ask("node", Put(1, KEY, element({"a"})))
    for name in BOTH.names:
        two.take(name, Received("node", Ring(2, three, 3, live=three.names, born=3)))
    two.damage("node")
    two.ask("node", Put(2, KEY, element({"b"})))
    [pull] = [each for each in two.answers if type(each) is Pull]  # s2 has answered, s3 has not
    two.damage("node")
    two.take("node", Received("s3", Pulled(pull.req, [None], Told(2, 0, 0))))
    assert two.kept("node") == two.kept("s2") == (0, {"a", "b"})


def missing(history_max: int) -> Copies:
    """The third store has missed a write, and the node's value is damaged."""
    three = Copies(history_max, THREE)
    three.ask("node", Put(1, KEY, element({"a"})))
    three.rest()
    deaf = three.journals.pop("s3")
    three.ask("node", Put(2, KEY, element({"b"})))
    assert [each.seq for each in three.answers if type(each) is PutReply] == [1, 2]
    three.journals["s3"] = deaf
    three.damage("node")
    return three


@pytest.fixture(params=[1, 8], ids=["the only version", "one before it"])
def missed(request: pytest.FixtureRequest) -> Copies:
    """The node has told it again."""
    three = missing(request.param)
    three.now += 2_000.0
    three.take("node", Timer(TIMER))
    return three


def test_a_store_that_is_told_less_than_was_written_asks_before_it_answers(missed: Copies) -> None:
    missed.ask("s3", Get(3, [KEY], floor={"node": 2}))
    assert reveal(missed.answers[-1].entries[0].lattice) == {"a", "b"}


def test_and_gets_the_rest_though_nobody_asks_for_it(missed: Copies) -> None:
    missed.rest()
    assert missed.kept("s3") == (0, {"a", "b"})


@pytest.mark.parametrize("history_max", [1, 8], ids=["the only version", "one before it"])
def test_a_store_that_pulls_less_than_was_written_asks_the_others_too(history_max: int) -> None:
    three = missing(history_max)
    three.ask("s3", Get(3, [KEY], floor={"node": 2}))
    assert reveal(three.answers[-1].entries[0].lattice) == {"a", "b"}


def test_a_read_waits_on_if_its_key_is_lost_while_another_store_is_asked() -> None:
    three = Copies(members=THREE)
    deaf = three.journals.pop("s3")
    three.ask("s2", Put(1, KEY, element({"a"})))
    three.ask("node", Get(2, [KEY], floor={"s3": 1}))
    [pull] = [each for each in three.answers if type(each) is Pull]
    three.journals["s3"] = deaf
    three.damage("node")
    three.take("node", Received("s3", Pulled(pull.req, [None], Told(1, 0, 1))))
    assert reveal(three.answers[-1].entries[0].lattice) == {"a"}


def test_or_lost_again_before_the_last_store_has_answered() -> None:
    three = Copies(members=THREE)
    del three.journals["s3"]
    three.ask("s2", Put(1, KEY, element({"a"})))
    three.damage("node")
    three.ask("node", Get(2, [KEY]))
    [pull] = [each for each in three.answers if type(each) is Pull]
    three.damage("node")
    three.take("node", Received("s3", Pulled(pull.req, [None], Told(1, 0, 0))))
    assert reveal(three.answers[-1].entries[0].lattice) == {"a"}


def answers_for(two: Copies, request: Any) -> list[Received]:
    """What the others say when the node pulls for a request, and the node has not heard yet."""
    pulls = [
        each for each in two.journals["node"].handle(Received("c1", request), two.now) if type(each) is Send
    ]
    return [
        Received(pull.peer, said.message)
        for pull in pulls
        for said in two.journals[pull.peer].handle(Received("node", pull.message), two.now)
    ]


def test_an_answer_from_before_a_write_does_not_say_that_nobody_has_it(damaged: Copies) -> None:
    [early] = answers_for(damaged, Put(3, KEY, element({"c"})))
    damaged.ask("node", Put(4, KEY, element({"d"})))
    damaged.damage("node")
    answers_for(damaged, Get(5, [KEY]))
    damaged.take("node", early)
    damaged.rest()
    assert damaged.kept("node") == damaged.kept("s2") == (0, {"a", "b", "c", "d"})


def test_requests_that_overlap_do_not_keep_each_other_pulling() -> None:
    three = Copies(members=THREE)
    three.ask("node", Put(1, KEY, element({"a"})))
    three.apart = True
    three.damage("s3")
    three.ask("s3", Get(2, [KEY]))  # it stays in doubt, and says so
    three.damage("node")
    for answer in [*answers_for(three, Get(3, [KEY])), *answers_for(three, Get(4, [KEY]))]:
        three.take("node", answer)
    assert [each.req for each in three.answers] == [1, 3, 4]


def test_a_read_ends_though_its_keys_push_each_other_to_a_disk_that_gives_nothing_back(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    three = Copies(members=THREE, memory_bytes_max=1_500, cold_bytes_min=100)
    monkeypatch.setattr(three.disks["node"], "read", lambda place: None)
    three.ask("s2", *(Put(req, key, element({key * 1_000})) for req, key in enumerate("abc", 1)))
    three.ask("node", Get(4, ["a"]), Get(5, ["a", "b", "c"]))
    alone, together = three.answers[-2:]
    assert reveal(alone.entries[0].lattice) == {"a" * 1_000}
    assert together.failure.kind == "StorageError"


def test_a_store_doubts_a_key_no_longer_than_it_keeps_it() -> None:
    two, one = Copies(), Members(["node"])
    two.ask("node", Put(1, KEY, element({"a"})))
    two.damage("s2")
    two.hand_over()

    def doubted() -> list[str]:
        [answer] = two.journals["s2"].handle(Received("node", Pull(1, [KEY])), two.now)
        return list(answer.message.doubted)

    two.ask("node", Put(2, KEY, element({"b"})))
    assert doubted() == [KEY]
    two.take("s2", Received("node", Ring(3, one, 2, live=BOTH.names, born=2)))
    assert doubted() == []


def test_nor_does_it_begin_to_when_it_is_told_late_of_a_key_that_it_keeps_no_more() -> None:
    two = Copies()
    two.hand_over()
    two.take("s2", Received("node", Ring(3, Members(["node"]), 2, live=BOTH.names, born=2)))
    late = Gossip(Told(1, 1, 1), [KEY], [Entry(0, None)], doubted=[KEY])
    [heard] = two.journals["s2"].handle(Received("node", late), two.now)
    [pulled] = two.journals["s2"].handle(Received("node", Pull(1, [KEY])), two.now)
    assert (heard.message.number, pulled.message.doubted) == (1, [])


@pytest.mark.parametrize("history_max", [1, 8], ids=["the only version", "one before it"])
def test_but_a_former_owner_that_has_yet_to_tell_of_a_key_says_that_it_doubts_it(history_max: int) -> None:
    three = missing(history_max)
    three.apart = True
    three.ask("node", Get(3, [KEY]))  # the damage is found
    for name in THREE.names:
        three.take(name, Received("node", Ring(2, Members(["s2", "s3"]), 3, live=THREE.names, born=3)))
    three.apart, three.now = False, 2_000.0
    three.take("node", Timer(TIMER))
    three.ask("s3", Get(4, [KEY], floor={"node": 2}))
    assert reveal(three.answers[-1].entries[0].lattice) == {"a", "b"}


def test_an_earlier_version_that_is_lost_comes_back_when_its_part_is_compared_next() -> None:
    two = Copies(history_max=8)
    two.ask("node", Put(1, KEY, element("a", "lww", 7)), Put(2, KEY, element("b", "lww", 8)))
    two.rest()  # the key is hashed with both
    two.damage("node", back=1)
    two.ask("node", GetVersion(3, KEY, 7))
    records = two.replicas["node"].records
    assert [each.stamp for each in records.versions(KEY)] == [8]
    two.ask("node", Put(4, NEIGHBOUR, element({"other"})))
    two.rest()
    assert [each.stamp for each in records.versions(KEY)] == [8, 7]


@pytest.mark.parametrize("restarts", [False, True], ids=["found by a read", "found at the start"])
def test_a_damaged_key_that_was_deleted_stays_so_when_the_deletion_is_forgotten(restarts: bool) -> None:
    disk, config = (
        Disk(),
        Config(state_dir="somewhere", tombstones_max=1, memory_bytes_max=1, cold_bytes_min=1),
    )
    store = Store(disk, config)
    store.put(KEY, 1, "a")
    disk.data[version_place(KEY, 1)] = b"damaged"
    store = Store(disk, config) if restarts else store
    assert store.get(KEY).failure.kind == "StorageError"
    store.ask(Delete, KEY, 5)
    store.ask(Delete, NEIGHBOUR, 6)
    for each in (store, Store(disk, config)):
        assert each.replica.records.find(KEY) is None
        assert each.ask(Get, [KEY]).entries == [Entry(5, None)]
