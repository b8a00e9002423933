"""What waits for keys is in nobody's way, however much of it there is; bytecodes are counted."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest

from cloudburst_runtime.anna.entrusted import Entrusted
from cloudburst_runtime.anna.marks import PLACES, Marks
from cloudburst_runtime.anna.replica import ReplicaCore
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Received, SetTimer
from cloudburst_runtime.lattices import Max
from cloudburst_runtime.messages import (
    Args,
    Call,
    Cancel,
    DagNode,
    Entry,
    Failed,
    Failure,
    FunctionSpec,
    Get,
    GetReply,
    Header,
    Keys,
    Pin,
    Plan,
    Put,
    Recall,
    Ref,
    Session,
)
from cloudburst_runtime.unanswered import Question, Unanswered
from cloudburst_runtime.values import encode
from tests.test_anna_cache import Driven, entry_bytes
from tests.test_anna_store import CONFIG, Bench
from tests.test_growth import EXTRA, ROW, Runner, bytecodes, plan, sent

FEW, MANY = 100, 2_000
JOIN = Plan(9, "join", [DagNode("f0")] * 3, [1] * 3, [(0, 2), (1, 2)])

SESSIONS: dict[str, Callable[[], Session | None]] = {
    "lww": lambda: None,
    "atomic": lambda: Session("atomic", "e1"),
    "asking its home": lambda: Session("atomic", "e2"),
}


def costs_the_same(prepare: Callable[[int], Callable[[], object]]) -> bool:
    few, many = (bytecodes(prepare(count)) for count in (FEW, MANY))
    return many <= few * EXTRA


def waiting(count: int, kind: str = "lww") -> Runner:
    """An executor with so many calls, each of which waits for a key of its own."""
    runner = Runner()
    runner.tell("node", Pin([], [JOIN]))
    for number in range(1, count + 1):
        header = Header("c1", number, 0, JOIN.number, ["e1", "e2", "e2"], session=SESSIONS[kind]())
        effects = runner.tell("c1", Call(header, 0, Args(encode(((1,), {})), [Ref(0, f"k{number}")])))
        if type(get := sent(effects)[-1]) is Get and not get.wait:  # it reads ahead first
            effects = runner.tell("node", GetReply(get.req, [None], 1, epoch=1))
        assert type(sent(effects)[-1]) is (Recall if kind == "asking its home" else Get)
    return runner


@pytest.mark.parametrize("order", [iter, reversed])
def test_a_key_costs_the_store_the_same_among_thousands_that_one_read_waits_for(order: Any) -> None:
    costs = []
    for count in (FEW, MANY):
        replica, keys, said = ReplicaCore(Config()), [f"k{number}" for number in range(count)], []
        replica.entrusted = Entrusted(Marks(bytearray(PLACES)))
        assert replica.handle(Received("e1", Get(1, keys, wait=True)), 0.0) == []

        def fill(replica: ReplicaCore = replica, keys: list[str] = keys, said: list[Any] = said) -> None:
            for key in order(keys):
                said += replica.handle(Received("c1", Put(1, key, Max(1))), 0.0)

        costs.append(bytecodes(fill) / count)
        assert [len(each.entries) for each in sent(said) if type(each) is GetReply] == [count]
    assert costs[1] <= costs[0] * EXTRA


@pytest.mark.parametrize("kind", ["atomic", "asking its home"])
def test_to_cancel_an_atomic_call_costs_the_same(kind: str) -> None:
    def prepare(count: int) -> Callable[[], object]:
        runner = waiting(count, kind)
        return lambda: [runner.tell("c1", Cancel("c1", count - number, 0, 3)) for number in range(ROW)]

    assert costs_the_same(prepare)


@pytest.mark.parametrize("kind", SESSIONS)
def test_nothing_is_left_of_calls_that_were_cancelled(kind: str) -> None:
    runner = waiting(3, kind)
    for number in (2, 1, 3):
        runner.tell("c1", Cancel("c1", number, 0, 3))
    core, snapshots = runner.core, runner.core.operations.snapshots
    assert (core.operations.pending, core.cache.outstanding, snapshots.pending) == ({}, 0, 0)
    assert snapshots._by_attempt == snapshots._readings == {}


def test_a_new_function_costs_an_executor_the_same() -> None:
    def prepare(count: int) -> Callable[[], object]:
        runner = waiting(count)
        return lambda: runner.tell("node", Pin([FunctionSpec("f1", 1, b"")], [plan(1)]))

    assert costs_the_same(prepare)


def test_to_let_go_of_a_key_costs_a_cache_the_same() -> None:
    def prepare(count: int) -> Callable[[], object]:
        cache = Driven(bytes_max=entry_bytes("a"))
        for op in range(count):
            cache.read(op, f"k{op}", wait=True)
        cache.hold("a", Max(1), seq=5)
        return lambda: cache.hold("b", Max(1), seq=5)

    assert costs_the_same(prepare)


@pytest.mark.parametrize("end", ["answer", "refusal", "cancel", "no store"])
def test_no_key_is_expected_of_a_read_that_has_ended(end: str) -> None:
    cache, failure = Driven(), Failure("StorageError", "no")
    cache.read(7, "a", "b", wait=True)
    if end == "cancel":
        cache.core.cancel(7)
    elif end == "no store":
        cache.core.fail(failure)
    else:
        cache.tell(GetReply(1, [Entry(0, Max(1))] * 2, 5, 0, 1) if end == "answer" else Failed(1, failure))
    assert cache.core._subscription._expected == {}


def test_a_read_costs_a_store_the_same_among_thousands_that_wait_for_another() -> None:
    def prepare(count: int) -> Callable[[], object]:
        store = Bench("s2").store
        reads = [Received("e1", Get(req, [f"k{req}"], floor={"s2": 7})) for req in range(count)]
        effects = [effect for read in reads[1:] for effect in store.handle(read, 10.0)]
        assert [each.due for each in effects if type(each) is SetTimer] == [10.0 + CONFIG.resend_ms]
        return lambda: store.handle(reads[0], 11.0)

    assert costs_the_same(prepare)


def test_thousands_of_questions_that_are_due_one_by_one_are_looked_through_a_few_times() -> None:
    unanswered: Unanswered[Question] = Unanswered(resend_ms=1000.0)
    for number in range(MANY):
        unanswered.ask(Question("node", Keys(number)), number * 0.1)
    looks = []
    while (due := unanswered.due) is not None and due < 2000.0:
        looks.append(len(unanswered.overdue(due)))
    assert sum(looks) == MANY
    assert len(looks) < 10
