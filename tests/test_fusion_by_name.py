"""Many calls of a DAG that is one task go together, also if they give arguments to functions by name."""

from __future__ import annotations

from typing import Any

import pytest

from cloudburst_runtime.client.calls import OwnedCall, Submit, SubmitAll
from cloudburst_runtime.effects import Send
from cloudburst_runtime.messages import (
    Args,
    Call,
)
from cloudburst_runtime.values import decode, encode
from tests import client_bench as clients
from tests.test_fusion import holed
from tests.test_fusion_client import WIDE, plans_called, settle


@pytest.fixture
def client(monkeypatch: pytest.MonkeyPatch) -> clients.Bench:
    monkeypatch.setitem(clients.PLANS, "wide", WIDE)
    return clients.Bench(fuse_branched_steps=0)


GIVEN = Args(encode(((1,), {})))


def by_name(number: int, target: str = "wide", **given: Any) -> OwnedCall:
    return OwnedCall(number, "dag", target, given.pop("args", {}), False, True, **given)


def test_calls_with_arguments_by_name_go_together_with_what_each_would_take(client: clients.Bench) -> None:
    def calls() -> list[OwnedCall]:
        return [
            by_name(10, numbers={"a": (1,), "c": (2.5,)}),
            by_name(11, args={None: GIVEN, "e": GIVEN}),
            OwnedCall(12, "dag", "wide", {None: GIVEN}, True, True),
        ]

    settle(client)
    settle(alone := clients.Bench(fuse_branched_steps=0))
    assert all(map(client.core.is_one_task, calls()))
    together, other = (e.message for e in client.take(SubmitAll(calls())) if isinstance(e, Send))
    assert together.numbers == [10, 12]
    each = [clients.one(alone.take(Submit(call)), Call)[1].args for call in calls()]
    assert [together.args[0], other.args, together.args[1]] == each


@pytest.mark.parametrize("wrong", [{"numbers": {"z": (1,)}}, {"args": {"z": GIVEN}}])
def test_one_that_names_no_function_of_the_dag_fails_alone(client: clients.Bench, wrong: Any) -> None:
    settle(client)
    calls = [by_name(10, numbers={"a": (1,)}), by_name(11, **wrong), by_name(12, numbers={"a": (1,)})]
    effects = client.take(SubmitAll(calls))
    assert clients.outcomes(effects) == [(11, "InvalidDag")]
    assert plans_called(effects) == [-WIDE.number] * 2


def test_one_with_a_reference_for_a_later_function_still_goes_by_a_window(client: clients.Bench) -> None:
    settle(client)
    calls = [by_name(10, numbers={"a": (1,)}), by_name(11, args={"e": holed("k")}, refs=("k",))]
    client.place(client.take(SubmitAll(calls)), ("e1", "e2"))
    assert [call.windowed for call in calls] == [False, True]


def test_a_dag_of_one_function_takes_arguments_by_name_too() -> None:
    client = clients.Bench(first_volley_min=2, fuse_branched_steps=0)
    calls = [by_name(number, "f", numbers={"f": (number,)}) for number in range(4)]
    effects = client.place(client.take(SubmitAll(calls[:2]))) + client.take(SubmitAll(calls[2:]))
    assert [decode(call.args.value)[0] for _, call in clients.messages(effects, Call)] == [
        (0,),
        (1,),
        (2,),
        (3,),
    ]
    assert not client.core.is_one_task(calls[0])
