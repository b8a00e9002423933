"""A short DAG whose branches use the store has all its steps on one executor, until that was a mistake."""

from __future__ import annotations

from typing import Any

import pytest
from msgspec.structs import replace

from cloudburst_runtime.client import colocating
from cloudburst_runtime.client.calls import Held
from cloudburst_runtime.config import Config
from cloudburst_runtime.messages import Call, Calls, Crowded, Failure, Intake, Lease, Result, Step
from cloudburst_runtime.values import encode
from tests import client_bench as clients
from tests.scheduling import World, dag, fn

AFTER = Config().fuse_after


class Caller:
    """Calls a DAG with branches, one call after the other."""

    def __init__(self, **config: Any) -> None:
        self.bench = clients.Bench(**config)
        self.number = 0

    def begin(self) -> set[str]:
        """The executors of the next call."""
        self.number += 1
        if self.number == 1:
            self.bench.running(1, "wide", ("e1", "e2"))
        else:
            effects = self.bench.submit(self.number, "wide")
            sent = [*clients.messages(effects, Call), *clients.messages(effects, Calls)]
            assert all(message.header.plan > 0 for _, message in sent), "it is not to be fused"
        header = self.bench.core.calls[self.number].header
        assert header is not None
        return set(header.schedule)

    def call(
        self, took_ms: float = 0.1, failure: Failure | None = None, intake: Intake | None = None
    ) -> set[str]:
        """The same of one whose steps take so long together."""
        places = self.begin()
        steps = [Step(node, "e1", 0.0, 0.0, took_ms / 5, intake=intake) for node in range(5)]
        self.bench.tell("e1", Result(self.number, 0, None if failure else encode("v"), steps, failure))
        return places

    def calls_until_together(self) -> int:
        return next(count for count in range(2 * colocating.OWED_MAX) if len(self.call()) == 1)


@pytest.fixture(autouse=True)
def _colocatable(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(clients.PLANS, "wide", replace(clients.PLANS["wide"], colocatable=True))


@pytest.mark.parametrize(
    ("use", "edges", "expected"),
    [("store", "ab ac bd cd", True), ("all", "ab ac bd cd", False), ("store", "ab bc cd", False)],
)
def test_it_may_if_only_the_store_keeps_it_from_being_fused(use: str, edges: str, expected: bool) -> None:
    world = World()
    world.hello("e1", "e2")
    world.register("c1", *(fn(name, library=name == "b", library_use=use) for name in "abcd"))
    world.define("c1", dag("d", "abcd", *edges.split()))
    assert world.lease("c1", "d", kind="dag").plan.colocatable == expected


def test_it_has_after_some_short_calls() -> None:
    assert Caller().calls_until_together() == AFTER


@pytest.mark.parametrize("call", [{"took_ms": 0.6}, {"failure": Failure("ValueError", "no")}], ids=str)
def test_not_after_long_ones_or_failures(call: dict[str, Any]) -> None:
    caller = Caller()
    assert [len(caller.call(**call)) for _ in range(2 * AFTER)] == [2] * 2 * AFTER


def test_nor_if_arguments_take_long_to_decode() -> None:
    caller = Caller()
    assert [len(caller.call(intake=Intake(decode_ms=1.0))) for _ in range(2 * AFTER)] == [2] * 2 * AFTER


def test_nor_if_fusing_is_off() -> None:
    caller = Caller(fuse_ms=0.0)
    assert [len(caller.call(took_ms=0.0)) for _ in range(2 * AFTER)] == [2] * 2 * AFTER


def test_nor_if_it_is_large(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(colocating, "NODES_MAX", 4)
    caller = Caller()
    assert [len(caller.call()) for _ in range(2 * AFTER)] == [2] * 2 * AFTER


def test_calls_at_once_are_shared_out_whole() -> None:
    caller = Caller()
    caller.calls_until_together()
    assert [caller.begin() for _ in range(4)] == [{"e1"}, {"e2"}] * 2


def test_a_client_that_is_in_another_ones_way_takes_the_next_executor() -> None:
    caller = Caller()
    caller.calls_until_together()
    caller.bench.tell("e1", Crowded("e1", clients.PLANS["wide"].number))
    assert caller.call() == {"e2"}


@pytest.mark.parametrize(
    ("took_ms", "owed"), [(1.0, 0), (10.0, 10 * colocating.OWED_PER_MS), (1e6, colocating.OWED_MAX)]
)
def test_the_longer_a_call_took_there_the_more_short_ones_go_apart(took_ms: float, owed: int) -> None:
    caller = Caller()
    caller.calls_until_together()
    caller.call(took_ms)
    assert caller.calls_until_together() == owed + AFTER


def test_a_call_that_was_long_apart_is_no_mistake_and_forgives_none() -> None:
    caller = Caller()
    caller.call(100.0)
    assert caller.calls_until_together() == AFTER
    caller.call(10.0)
    caller.call(1.0)
    assert caller.calls_until_together() == 10 * colocating.OWED_PER_MS + AFTER


@pytest.mark.parametrize("policy", ["locality", "random", "round-robin"])
def test_other_policies_place_each_step_themselves(policy: str) -> None:
    held = Held.of(Lease(clients.PLANS["wide"], [["e1", "e2"]] * 5, policy))
    assert (colocating.Colocating.of(held, Config(), {}) is not None) == (policy == "locality")
