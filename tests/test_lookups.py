"""Atomic calls of a block that is unsure of many keys: which wait, for how long, and what they are told."""

from __future__ import annotations

from typing import Any

import msgspec
import pytest

from cloudburst_runtime.anna.replica import ReplicaCore
from cloudburst_runtime.client.blocks import DOUBTED_MAX
from cloudburst_runtime.client.calls import CancelCall
from cloudburst_runtime.client.lookups import SILENT_MS, TELLING_MS, TIMER, TOLD_TIMES
from cloudburst_runtime.client.session import ClientSession
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import PeerLost, Received, SetTimer, Timer, Unreached
from cloudburst_runtime.messages import (
    Args,
    Call,
    Due,
    Entry,
    Failed,
    Failure,
    Get,
    Members,
    Place,
    Put,
    Result,
    Ring,
    Session,
)
from cloudburst_runtime.values import encode
from tests.blocks_world import part
from tests.client_bench import PLANS, Bench, messages, one, outcomes

KEYS = [f"k{n}" for n in range(3 * DOUBTED_MAX)]
CALLS = 20
LOOKUPS = len(KEYS) // DOUBTED_MAX
TOLD_MAX = TOLD_TIMES * Config().unsure_max // len(KEYS)
FIRST, OTHERS = [*range(1, TOLD_MAX + 1)], [*range(TOLD_MAX + 1, CALLS + 1)]


class Scene(Bench):
    """A client whose block has heard that all keys were published; the store lacks some."""

    def __init__(self, keys: list[str] = KEYS, lacks: list[str] | None = None) -> None:
        super().__init__()
        self.replica = ReplicaCore(Config())
        self.session = ClientSession("atomic")
        self.gets: list[Get] = []
        self.headers: dict[int, Any] = {}
        self.due: float | None = None
        self.hear(keys)
        self.store([key for key in keys if key not in (lacks or ())])

    def store(self, keys: list[str]) -> None:
        for req, key in enumerate(keys):
            self.replica.handle(Received("e9", Put(req, key, part(10, key))), 0.0)

    def hear(self, keys: list[str]) -> None:
        due = dict.fromkeys(keys, Due((10, "e9"), "t10"))
        self.session.came_back(Result(0, 0, None, [], session=Session("atomic", due=due)), "c1.0")

    def take(self, event):
        effects = super().take(event)
        self.gets += [get for _, get in messages(effects, Get)]
        self.headers |= {call.header.number: call.header for _, call in messages(effects, Call)}
        for effect in effects:
            if isinstance(effect, SetTimer) and effect.key == TIMER:
                self.due = effect.due
        if messages(effects, Place) and self.serial:
            effects += self.place(effects)
        return effects

    def map(self, target: str = "f", level: str = "atomic", **options: Any) -> None:
        """All calls are made before there is a lease, as those of a new function are."""
        made = [self.submit(n, target, level=level, session=self.session, **options) for n in FIRST + OTHERS]
        self.place(made[0])

    def answer(self) -> None:
        [reply] = self.replica.handle(Received("c1", self.gets.pop(0)), 0.0)
        self.tell("node", reply.message)

    def answer_all(self) -> int:
        count = 0
        while self.gets:
            self.answer()
            count += 1
        return count

    def ring(self) -> None:
        """The timer of the lookups goes off."""
        assert self.due is not None
        self.now, self.due = self.due, None
        self.take(Timer(TIMER))

    def wait(self) -> None:
        """The store does not answer, until nobody waits for that."""
        while self.due is not None:
            self.ring()

    def told(self, numbers: list[int]) -> set[int]:
        return {len(self.headers[number].session.due) for number in numbers}


def test_the_first_calls_are_told_of_all_and_the_others_only_of_what_the_store_lacks():
    scene = Scene(lacks=["k7"])
    scene.map()
    assert ([*scene.headers], scene.told(FIRST)) == (FIRST, {len(KEYS)})
    assert scene.answer_all() == LOOKUPS
    assert [*scene.headers] == FIRST + OTHERS, "in their order"
    assert all([*scene.headers[number].session.due] == ["k7"] for number in OTHERS)
    assert not scene.core.lookups.waiting


def test_their_floor_has_what_the_last_lookup_found():
    scene = Scene()
    scene.map()
    scene.answer_all()
    assert all(scene.headers[number].floor == {"node": scene.replica.seq} for number in OTHERS)


def test_a_few_calls_have_no_values_fetched_before_they_are_sent():
    scene = Scene()
    scene.running(1, level="atomic", session=scene.session)
    for number in FIRST[1:]:
        scene.submit(number, level="atomic", session=scene.session)
    assert ([*scene.headers], scene.gets) == (FIRST, [])


@pytest.mark.parametrize(("keys", "level"), [(KEYS[: Config().unsure_max], "atomic"), (KEYS, "dsc")])
def test_calls_that_are_told_of_little_do_not_wait(keys, level):
    scene = Scene(keys)
    scene.map(level=level)
    for number in range(CALLS + 1, 2 * TOLD_TIMES + 1):
        scene.submit(number, level=level, session=scene.session)
    assert (len(scene.headers), scene.gets, scene.due) == (2 * TOLD_TIMES, [], None)


def test_nor_do_those_from_another_host_where_the_values_would_have_to_travel():
    scene = Scene()
    scene.core.requests.store.plain = True
    scene.map()
    assert (len(scene.headers), scene.gets) == (CALLS, [])


def test_all_are_sent_though_the_store_has_none_of_the_keys():
    scene = Scene(lacks=KEYS)
    scene.map()
    assert scene.answer_all() == LOOKUPS, "none waits a second time"
    assert ([*scene.headers], scene.told(OTHERS)) == (FIRST + OTHERS, {len(KEYS)})


def test_what_the_store_lacks_makes_no_later_call_wait():
    scene = Scene(lacks=KEYS)
    scene.map()
    scene.answer_all()
    for number in range(CALLS + 1, 2 * CALLS + 1):
        scene.submit(number, level="atomic", session=scene.session)
    assert (len(scene.headers), scene.gets) == (2 * CALLS, [])


def test_a_key_counts_as_looked_up_until_more_is_due_of_it():
    scene = Scene(lacks=KEYS)
    scene.map()
    scene.answer_all()
    block = scene.session.blocks[0]
    block.excuse("k1")
    block.settled([("k2", Entry(0, part(10, "k2")))], scene.now)
    assert block.unasked_count == 0
    block.came_back("c1.0", {"k3": Due((20, "e9"), "t20")}, succeeded=True)
    assert block.unasked_count == 1


def test_what_becomes_due_meanwhile_is_looked_up_too():
    """Calls that come back bring such keys, many more than there were when the first began to wait."""
    scene = Scene(KEYS[:DOUBTED_MAX])
    scene.store(KEYS)
    scene.map()
    scene.hear(KEYS)
    assert (scene.answer_all(), scene.told([CALLS])) == (LOOKUPS, {0})


def test_and_gives_them_longer():
    scene = Scene()
    scene.map()
    scene.hear([f"later{n}" for n in range(len(KEYS))])
    scene.wait()
    assert scene.now == pytest.approx(len(OTHERS) * 2 * len(KEYS) * TELLING_MS)
    assert [*scene.headers] == FIRST + OTHERS


def test_they_do_not_wait_for_more_lookups_once_few_keys_are_left():
    scene = Scene(KEYS[: DOUBTED_MAX + 5])
    scene.map()
    assert (scene.answer_all(), scene.told([CALLS])) == (1, {5})


def test_they_wait_no_longer_than_it_would_take_to_tell_them():
    """The values may be large, and on a disk."""
    scene = Scene()
    scene.map()
    scene.ring()
    assert [*scene.headers] == FIRST, "more have joined the first that waited"
    scene.ring()
    assert scene.now == pytest.approx(len(OTHERS) * len(KEYS) * TELLING_MS)
    assert ([*scene.headers], scene.told(OTHERS), scene.due) == (FIRST + OTHERS, {len(KEYS)}, None)
    assert scene.answer_all() == 1


def test_after_a_wait_some_go_at_once_again():
    scene = Scene()
    scene.map()
    scene.wait()
    for number in range(CALLS + 1, 2 * CALLS):
        scene.submit(number, level="atomic", session=scene.session)
    assert len(scene.headers) == CALLS + TOLD_MAX


def stream(scene: Scene, numbers: range) -> None:
    """Calls are made faster than they could be told."""
    for number in numbers:
        scene.now += len(KEYS) * TELLING_MS / 2
        if scene.due is not None and scene.due <= scene.now:
            scene.take(Timer(TIMER))
        scene.submit(number, level="atomic", session=scene.session)


HALF_SILENCE = int(SILENT_MS / (len(KEYS) * TELLING_MS))
"""So many calls of a stream."""


def test_a_stream_of_calls_does_not_starve_while_the_store_is_silent():
    scene = Scene()
    scene.map()
    stream(scene, range(CALLS + 1, 3 * HALF_SILENCE))
    assert [*scene.headers] == [*range(1, 3 * HALF_SILENCE)], "and the later ones have not waited"
    assert scene.told([3 * HALF_SILENCE - 1]) == {len(KEYS)}


def test_each_answer_ends_the_silence():
    scene = Scene()
    scene.map()
    for turn in range(LOOKUPS):
        stream(scene, range(CALLS + 1 + turn * HALF_SILENCE, CALLS + 1 + (turn + 1) * HALF_SILENCE))
        assert [*scene.headers] == FIRST
        scene.answer()
    assert scene.told([*scene.headers][TOLD_MAX:]) == {0}


def test_a_lookup_that_fails_lets_them_go_with_all_that_is_due():
    scene = Scene()
    scene.map()
    scene.tell("node", Failed(scene.gets.pop().req, Failure("StorageError", "cannot be read")))
    assert (scene.told(OTHERS), scene.gets) == ({len(KEYS)}, [])


def test_so_does_one_that_cannot_be_sent():
    scene = Scene()
    scene.tell("node", Ring(1, Members(["node", "s2"]), 1, live=["node", "s2"], born=2))
    scene.map()
    scene.take(Unreached("s2", "too many open files"))
    scene.ring()  # that of the first call alone: for all of them it would not be time yet
    assert scene.told(OTHERS) == {len(KEYS)}


@pytest.mark.parametrize("options", [{"urgent": True}, {"attempt": 1}])
def test_urgent_calls_and_further_attempts_do_not_wait(options):
    scene = Scene()
    scene.map(**options)
    assert (len(scene.headers), scene.gets) == (CALLS, [])


def test_nor_do_those_of_an_instance_which_later_ones_would_pass(monkeypatch):
    monkeypatch.setitem(PLANS, "f", msgspec.structs.replace(PLANS["f"], stateful=True))
    scene = Scene()
    scene.map()
    assert ([*scene.headers], scene.gets) == (FIRST + OTHERS, [])


def test_one_that_is_cancelled_while_it_waits_is_not_sent():
    scene = Scene()
    scene.map()
    assert outcomes(scene.take(CancelCall(OTHERS[0]))) == [(OTHERS[0], "CallCancelled")]
    scene.answer_all()
    assert [*scene.headers] == FIRST + OTHERS[1:]


def test_they_end_with_the_runtime():
    scene = Scene()
    scene.map()
    assert outcomes(scene.take(PeerLost("node"))) == [(n, "RuntimeUnavailable") for n in FIRST + OTHERS]
    scene.wait()
    assert not scene.core.lookups.waiting
    assert len(scene.gets) == 1, "nobody is there to ask"


def test_calls_within_another_block_wait_for_what_that_is_unsure_of():
    scene = Scene()
    scene.session = ClientSession("atomic").within(scene.session)
    scene.map()
    assert [*scene.headers] == FIRST
    scene.answer_all()
    assert scene.told(OTHERS) == {0}


def test_those_that_have_waited_for_a_future_meanwhile_have_their_own_turn():
    scene = Scene()
    first = scene.submit(1)
    for number in range(2, CALLS):
        args = Args(encode(((None,), {})), [], [])
        depends = {1: [(args, 0)]}
        scene.submit(number, args={None: args}, depends=depends, level="atomic", session=scene.session)
    for number in range(CALLS, 2 * CALLS):
        scene.submit(number, level="atomic", session=scene.session)
    scene.place(first)
    scene.wait()
    assert len(scene.headers) == 1 + CALLS
    scene.result(1)
    assert len(scene.headers) == 1 + CALLS + TOLD_MAX
    scene.answer_all()
    assert len(scene.headers) == 2 * CALLS - 1


def test_of_two_waits_the_shorter_one_ends_first():
    scene = Scene()
    scene.map()
    scene.session = ClientSession("atomic")
    scene.hear(KEYS)
    others = range(CALLS + 1, CALLS + TOLD_MAX + 3)
    for number in others:
        scene.submit(number, level="atomic", session=scene.session)
    scene.ring()
    scene.ring()
    assert [*scene.headers] == [*FIRST, *others]


def test_those_of_another_session_pass():
    scene = Scene()
    scene.map()
    one(scene.submit(CALLS + 1, level="atomic", session=ClientSession("atomic")), Call)


def test_calls_of_a_dag_go_through_its_window_afterwards():
    scene = Scene()
    scene.map("wide")
    scene.answer_all()
    for number in FIRST + OTHERS:
        assert outcomes(scene.result(number)) == [(number, "v")]
    assert scene.told(OTHERS) == {0}
    assert not scene.core.windows.open
