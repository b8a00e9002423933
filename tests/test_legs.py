"""A result waits for the legs of its trail, whichever comes first, and whatever is lost."""

from __future__ import annotations

from typing import Any

import pytest
from msgspec.structs import replace

from cloudburst_runtime.client.calls import CancelCall, Observed, Resolve
from cloudburst_runtime.executor.tasks import Outcome
from cloudburst_runtime.messages import (
    AskLeg,
    Call,
    ExecutorLost,
    Gone,
    Leg,
    Moved,
    Result,
    Running,
    Shed,
    Step,
    Unknown,
)
from cloudburst_runtime.trails import after_leg, grown, merged, with_legs
from cloudburst_runtime.values import encode
from tests import test_links as links
from tests.client_bench import Bench, messages, one, outcomes


def step(node: int) -> Step:
    return Step(node, "e1", 1.0, 1.0, 2.0)


def leg(node: int, attempt: int = 0) -> Leg:
    """Of ``wide``: that of its source, or that of a branch, which names the first."""
    return Leg(1, attempt, node, grown(after_leg(0) if node else {}, step(node)))


def result(attempt: int = 0) -> Result:
    trail = merged([after_leg(1), grown(after_leg(0), step(2)), grown(after_leg(0), step(3))])
    return Result(1, attempt, encode("v"), [step(4)], trail=trail)


def nodes(effects: list[Any]) -> list[int]:
    [resolve] = [each for each in effects if isinstance(each, Resolve)]
    return [each.node for each in resolve.result.steps]


def is_quiet(effects: list[Any]) -> bool:
    """Whether nothing is sent, and no call ends."""
    return all(isinstance(each, Observed) for each in effects)


@pytest.fixture
def client() -> Bench:
    bench = Bench()
    bench.running(1, "wide", retries=1)
    return bench


# ---------------------------------------------------------------- the client


def test_a_result_waits_for_the_legs_that_its_legs_name(client: Bench) -> None:
    assert client.tell("e2", Result(1, 0, encode("v"), [step(4)], trail=after_leg(1))) == []
    assert is_quiet(client.tell("e1", leg(1)))
    assert nodes(client.tell("e3", leg(0))) == [0, 1, 4]


def test_it_does_not_wait_for_those_of_a_branch_that_it_has_not_used(client: Bench) -> None:
    client.tell("e1", Leg(1, 0, 3, grown(after_leg(2), step(3))))
    client.tell("e1", leg(0))
    trail = grown(after_leg(0), step(1))
    assert nodes(client.tell("e1", Result(1, 0, encode("v"), [step(4)], trail=trail))) == [0, 1, 4]


def test_the_result_that_came_first_counts(client: Bench) -> None:
    client.tell("e1", Result(1, 0, encode("first"), [step(4)], trail=after_leg(0)))
    client.tell("e2", Result(1, 0, encode("second"), [step(4)], trail=after_leg(1)))
    assert outcomes(client.tell("e1", leg(0))) == [(1, "first")]


def test_what_comes_twice_counts_once(client: Bench) -> None:
    for message in (leg(1), leg(1), result(), result()):
        assert is_quiet(client.tell("e1", message))
    assert nodes(client.tell("e1", leg(0))) == [0, 1, 2, 3, 4]
    assert client.tell("e1", leg(0)) == client.tell("e1", result()) == []


def test_a_leg_that_does_not_come_is_asked_for_and_nothing_else(client: Bench) -> None:
    client.tell("e1", leg(0))
    client.tell("e1", result())
    assert messages(client.tick(2.0)) == [("e1", AskLeg("c1", 1, 0, 1))]
    assert outcomes(client.tell("e1", leg(1))) == [(1, "v")]


@pytest.mark.parametrize("late", [Gone(1, 0, 4), Unknown(1, 0, 2), Leg(1, 0, 0, None)])
def test_answers_to_earlier_questions_do_not_take_the_result_away(client: Bench, late: Any) -> None:
    client.tell("e1", leg(0))
    client.tell("e1", result())
    assert client.tell("e1", late) == []
    assert outcomes(client.tell("e1", leg(1))) == [(1, "v")]


def test_it_is_asked_for_where_its_task_went(client: Bench) -> None:
    executor = links.begun([links.fed(links.header_of())])
    executor.tell("e2", links.fed(replace(links.header_of(), number=2)))
    moved = one(executor.tell("node", Shed(["e3"])), Moved)[1]
    assert messages(executor.tell("c1", AskLeg("c1", 2, 0, 1))) == [("c1", moved)]
    known = AskLeg("c1", 2, 0, 1, moved.hops)  # the client would take no notice, and ask for ever
    assert messages(executor.tell("c1", known)) == [("c1", Leg(2, 0, 1, None))]
    for message in (leg(0), result(), replace(moved, number=1)):
        client.tell("e1", message)
    assert messages(client.tick(2.0), AskLeg) == [("e3", AskLeg("c1", 1, 0, 1, 1))]


def test_without_a_leg_that_is_no_longer_kept_the_call_is_made_again(client: Bench) -> None:
    client.tell("e1", leg(0))
    client.tell("e1", result())
    assert one(client.tell("e1", Leg(1, 0, 1, None)), Call)[1].header.attempt == 1
    for message in (leg(1), leg(1, attempt=1), leg(0), result(attempt=1)):
        assert is_quiet(client.tell("e1", message)), "the legs of the first attempt are none of this one"
    assert outcomes(client.tell("e1", Leg(1, 1, 0, None))) == [(1, "ExecutorLost")]


def test_so_it_is_if_their_executor_is_lost(client: Bench) -> None:
    client.tell("e1", result())
    effects = client.place(client.tell("node", ExecutorLost("e1", "killed")), ("e2",))
    assert one(effects, Call)[1].header.attempt == 1


def test_a_call_whose_result_waits_can_be_cancelled(client: Bench) -> None:
    client.tell("e1", result())
    assert outcomes(client.take(CancelCall(1))) == [(1, "CallCancelled")]


def test_the_nodes_of_a_leg_are_known_to_be_done(client: Bench) -> None:
    [news] = client.tell("e1", Leg(1, 0, 1, grown(grown({}, step(0)), step(1), behind=0)))
    assert isinstance(news, Observed)
    assert news.running == Running(1, 0, 1, "", waits=True, done=[0, 1])


def test_there_may_be_more_legs_in_a_row_than_calls_may_be_nested() -> None:
    legs = {node: grown(after_leg(node - 1) if node else {}, step(node)) for node in range(5_000)}
    assert list(with_legs(after_leg(4_999), legs)) == list(range(5_000))


# ---------------------------------------------------------------- an executor


@pytest.mark.parametrize("early", [False, True])
@pytest.mark.parametrize(("printed", "is_kept"), [(10_000, True), (100_000, False)])
def test_a_leg_is_sent_again_unless_it_is_large(printed: int, is_kept: bool, early: bool) -> None:
    executor = links.begun([links.fed(links.header_of())])
    peer, sent = one(links.ended(executor, Outcome(encode(7), None, 3.0, 4.0, "x" * printed), early), Leg)
    assert (peer, sent.node, sent.trail is None) == ("c1", 1, False)
    again = sent if is_kept else Leg(1, 0, 1, None)
    assert messages(executor.tell("c1", AskLeg("c1", 1, 0, 1))) == [("c1", again)]
