"""Calls go past an executor that takes no messages, as long as there is another one."""

from __future__ import annotations

from collections.abc import Sequence
from math import inf
from typing import Any

import pytest

from cloudburst_runtime.client.calls import CancelAll, CancelCall, OwnedCall, SendNow, Submit, SubmitAll
from cloudburst_runtime.client.core import ClientCore
from cloudburst_runtime.client.relief import LOOK_MS, RECLAIM_MS, RECLAIM_TIMER
from cloudburst_runtime.client.relief import TIMER as RELIEF_TIMER
from cloudburst_runtime.client.silence import PATIENCE_MS, TIMER
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Received, Send, SetTimer, Timer
from cloudburst_runtime.ids import HybridClock, TaskId
from cloudburst_runtime.messages import (
    Args,
    Begun,
    Call,
    Calls,
    DagNode,
    ExecutorLost,
    Lease,
    Peek,
    Peeked,
    Place,
    Placed,
    Plan,
    Result,
    Unwanted,
)
from cloudburst_runtime.values import encode

PLANS = {
    "f": Plan(1, "f", [DagNode("f")], [1], [], retries=0),
    "again": Plan(3, "again", [DagNode("again")], [1], [], retries=1),
    "two": Plan(2, "two", [DagNode("f"), DagNode("g")], [1, 1], [(0, 1)]),
    "fan": Plan(4, "fan", [DagNode(name) for name in "abcd"], [1] * 4, [(0, 1), (0, 2), (0, 3)]),
}


def slate_of(*running: int, ran: Sequence[int] = (), attempt: int = 0) -> tuple[tuple[TaskId, ...], Begun]:
    """That of an executor which runs these calls of ``c1``, or else one of another client."""
    tasks = tuple(TaskId("c1", number, attempt, 0) for number in running) or (TaskId("c2", 1, 0, 0),)
    return tasks, Begun([(number, attempt) for number in (*ran, *running)], inf)


class Client:
    """A client of two executors. One that is ``silent`` has read nothing of late; of one that is ``unknown``,
    that is not known yet. It runs the first call that it was sent, unless its ``slates`` say otherwise."""

    def __init__(self) -> None:
        self.silent: set[str] = set()
        self.unknown: set[str] = set()
        self.slates: dict[str, tuple[tuple[TaskId, ...] | None, Begun | None]] = {}
        self.executors = ["e1", "e2"]
        self.placed: dict[str, list[str]] = {}
        """Functions that are not on all of them."""
        self.core = ClientCore(Config(), "c1", HybridClock(0), lambda: 0.5, has_read=self.has_read)
        self.number = 0
        self.serial = 1
        self.policy = "locality"

    def has_read(self, peer: str) -> bool | None:
        return None if peer in self.unknown else peer not in self.silent

    def tell(self, event: Any, now: float = 0.0) -> list[Any]:
        effects = self.core.handle(event, now)
        for effect in list(effects):
            if isinstance(effect, Send) and isinstance(effect.message, Peek):
                place = effects.index(effect)
                word = Peeked(effect.message.executor, "c1", now, *self.slate(effect.message.executor))
                effects[place : place + 1] = self.tell(Received("node", word), now)
            elif isinstance(effect, Send) and isinstance(effect.message, Place):
                target = effect.message.target
                plan = next(plan for plan in PLANS.values() if target in (plan.target, str(plan.number)))
                lease = Lease(
                    plan,
                    [self.placed.get(node.function, self.executors) for node in plan.nodes],
                    self.policy,
                    self.serial,
                )
                return effects + self.tell(Received("node", Placed(effect.message.req, lease)), now)
        return effects

    def slate(self, peer: str) -> tuple[tuple[TaskId, ...] | None, Begun | None]:
        sent = [call for call in self.core.calls.values() if call.needs(peer) and not call.moved]
        first = min(sent, key=lambda call: call.turn, default=None)
        return self.slates.get(peer) or (
            slate_of(first.number, attempt=first.attempt) if first else slate_of()
        )

    def look(self, now: float) -> list[Any]:
        """Look for silent executors, and wait in vain for what is reclaimed."""
        effects = self.tell(Timer(RELIEF_TIMER), now)
        if SetTimer(RECLAIM_TIMER, now + RECLAIM_MS) in effects:
            effects += self.tell(Timer(RECLAIM_TIMER), now + RECLAIM_MS)
        return effects

    def made(self, target: str = "f") -> OwnedCall:
        self.number += 1
        kind = "dag" if len(PLANS[target].nodes) > 1 else "function"
        return OwnedCall(self.number, kind, target, {None: Args(encode(((1,), {})))}, plain=True)

    def call(self, target: str = "f") -> list[str]:
        """Make a call; returns where it went."""
        return places([*self.tell(Submit(self.made(target))), *self.tell(SendNow())])


def places(effects: list[Any]) -> list[str]:
    return [e.peer for e in effects if isinstance(e, Send) and isinstance(e.message, Call | Calls)]


@pytest.fixture
def client() -> Client:
    return Client()


def test_after_a_cancel_an_executor_is_avoided_until_it_has_read_that(client: Client) -> None:
    assert client.call() == ["e1"]
    client.silent.add("e1")
    client.tell(CancelCall(1))
    assert client.call() + client.call() + client.call("two") == ["e2"] * 3
    assert places(client.tell(SubmitAll([client.made() for _ in range(4)]))) == ["e2"]
    client.silent.clear()
    assert client.call() == ["e1"]
    assert client.core.load == {"e1": 1, "e2": 8}


def test_so_is_one_that_does_not_read_a_question_after_a_late_call(client: Client) -> None:
    assert client.call() == ["e1"]
    client.tell(Timer("tick"), 1_000.0)
    client.silent.add("e1")
    assert client.call() + client.call() == ["e2"] * 2


def test_one_that_the_last_call_went_past_is_looked_after_until_it_reads(client: Client) -> None:
    assert client.call() == ["e1"]
    client.tell(Timer("tick"), 1_000.0)
    client.tell(Received("e1", Result(1, 0, encode(1), [], None)), 1_001.0)
    client.silent.add("e1")
    assert client.call() == ["e2"]
    client.tell(Received("e2", Result(2, 0, encode(1), [], None)), 1_002.0)
    assert client.tell(Timer("tick"), 2_000.0) == [SetTimer(RELIEF_TIMER, 2_000.0 + LOOK_MS)]
    client.silent.clear()
    assert client.tell(Timer(RELIEF_TIMER), 2_000.0 + LOOK_MS) == []
    assert client.core.load == {"e1": 0, "e2": 0}


def test_one_that_reads_is_not(client: Client) -> None:
    assert client.call() == ["e1"]
    client.tell(CancelCall(1))
    assert client.call() == ["e1"]


def test_where_all_are_silent_calls_are_dealt_out_as_ever(client: Client) -> None:
    assert client.call() + client.call() == ["e1", "e2"]
    client.silent |= {"e1", "e2"}
    client.tell(CancelCall(1))
    client.tell(CancelCall(2))
    assert client.call() + client.call() == ["e1", "e2"]


def test_an_executor_that_is_lost_is_forgotten(client: Client) -> None:
    assert client.call() == ["e1"]
    client.silent.add("e1")
    client.tell(CancelCall(1))
    assert client.call() == ["e2"]
    client.tell(Received("e2", Result(2, 0, encode(1), [], None)))
    client.tell(Received("node", ExecutorLost("e1", "killed")))
    assert client.core.load == {"e2": 0}


def test_an_executor_that_is_lost_with_its_calls_is_forgotten(client: Client) -> None:
    assert client.call() + client.call() == ["e1", "e2"]
    client.executors = ["e2"]
    client.tell(Received("node", ExecutorLost("e1", "killed")))
    assert client.call() == ["e2"]
    assert client.core.load == {"e2": 2}


def unwanted(effects: list[Any]) -> list[list[str]]:
    return [e.message.executors for e in effects if isinstance(e, Send) and isinstance(e.message, Unwanted)]


def test_who_goes_on_with_what_was_cancelled_is_to_be_ended(client: Client) -> None:
    assert client.call() + client.call() == ["e1", "e2"]
    client.silent |= {"e1", "e2"}
    effects = client.tell(CancelCall(1)) + client.tell(CancelCall(2), 500.0)
    assert [effect.due for effect in effects if isinstance(effect, SetTimer)] == [PATIENCE_MS] * 2
    assert unwanted(client.tell(Timer(TIMER), PATIENCE_MS)) == [["e1"]]
    assert unwanted(client.tell(Timer(TIMER), PATIENCE_MS + 500)) == [["e2"]]


def test_who_reads_or_has_another_call_of_this_client_is_not(client: Client) -> None:
    assert [client.call() for _ in range(3)] == [["e1"], ["e2"], ["e1"]]
    client.silent |= {"e1", "e2"}
    client.tell(CancelCall(2))
    client.tell(CancelCall(3))
    client.silent.remove("e2")
    assert unwanted(client.tell(Timer(TIMER), PATIENCE_MS)) == []
    client.tell(CancelCall(1), PATIENCE_MS)
    assert unwanted(client.tell(Timer(TIMER), 2 * PATIENCE_MS)) == [["e1"]]


def test_who_has_read_the_cancel_may_be_busy_with_the_next_call(client: Client) -> None:
    client.executors = ["e1"]
    assert client.call() == ["e1"]
    client.silent.add("e1")
    client.tell(CancelCall(1))
    assert client.call("two") == ["e1"]
    client.silent.clear()  # it reads both, and begins
    client.tell(Timer("tick"), 1_000.0)
    client.silent.add("e1")  # and does not read the question after that
    assert unwanted(client.tell(Timer(TIMER), PATIENCE_MS)) == []


def test_calls_that_wait_behind_what_was_cancelled_are_made_again_unless_they_must_not_be(
    client: Client,
) -> None:
    client.executors = ["e1"]
    assert client.call() == ["e1"]
    client.silent.add("e1")
    client.tell(CancelCall(1))
    assert client.call("two") + client.call() == ["e1", "e1"]
    assert unwanted(client.tell(Timer(TIMER), PATIENCE_MS)) == []  # the last one has no retries
    client.tell(CancelCall(3), PATIENCE_MS)
    assert unwanted(client.tell(Timer(TIMER), 2 * PATIENCE_MS)) == [["e1"]]


def test_so_are_those_that_waited_there_before_the_cancel(client: Client) -> None:
    client.executors = ["e1"]
    assert [client.call("again") for _ in range(3)] == [["e1"]] * 3
    client.silent.add("e1")
    client.tell(CancelCall(2))
    assert unwanted(client.tell(Timer(TIMER), PATIENCE_MS)) == []  # it runs the first
    client.tell(CancelCall(1), PATIENCE_MS)
    assert unwanted(client.tell(Timer(TIMER), 2 * PATIENCE_MS)) == [["e1"]]


@pytest.mark.parametrize(("numbers", "ended"), [([1, 3], [["e1"]]), ([3, 1, 3, 9], [["e1"]]), ([2, 3], [])])
def test_of_calls_that_are_cancelled_together_it_may_run_the_first(
    client: Client, numbers: list[int], ended: list[list[str]]
) -> None:
    client.executors = ["e1"]
    assert [client.call("again") for _ in range(3)] == [["e1"]] * 3
    effects = client.tell(CancelAll(numbers))
    assert [type(effect).__name__ for effect in effects] == ["Send", "Send", "SetTimer", "Resolve", "Resolve"]
    assert client.core.load == {"e1": 1}
    client.silent.add("e1")
    assert unwanted(client.tell(Timer(TIMER), PATIENCE_MS)) == ended


def test_so_it_may_of_those_whose_time_is_up_together(client: Client) -> None:
    client.executors = ["e1"]
    for timeout in (1.0, None, 1.0):
        call = client.made("again")
        if timeout:
            call.set_timeout(timeout)
        client.tell(Submit(call))
    client.tell(Timer("deadline"), 1_000.0)
    assert [*client.core.calls] == [2]
    client.silent.add("e1")
    assert unwanted(client.tell(Timer(TIMER), 1_000.0 + PATIENCE_MS)) == [["e1"]]


def test_whoever_was_told_to_stop_is_avoided_until_it_is_known_but_not_ended(client: Client) -> None:
    assert client.call() == ["e1"]
    client.unknown.add("e1")
    client.tell(CancelCall(1))
    assert client.call() == ["e2"]
    assert unwanted(client.tell(Timer(TIMER), PATIENCE_MS)) == []
    client.silent.add("e1")
    client.unknown.clear()
    assert unwanted(client.tell(Timer(TIMER), 2 * PATIENCE_MS)) == [["e1"]]
    client.silent.clear()
    assert client.call() == ["e1"]
