"""The steps of a DAG go past an executor that has long answered nothing: they might stay there for good."""

from __future__ import annotations

import pytest

from cloudburst_runtime.client.calls import CancelCall, Submit
from cloudburst_runtime.client.dispatch import LONG_MS
from cloudburst_runtime.effects import Received, Timer
from cloudburst_runtime.messages import Result, Step
from cloudburst_runtime.values import encode
from tests.test_silence import Client

BOTH = {"e1", "e2"}


def places_of_fan(client: Client, now: float) -> set[str]:
    call = client.made("fan")
    client.tell(Submit(call), now)
    assert call.header is not None
    return set(call.header.schedule)


def end(client: Client, number: int, took_ms: float) -> None:
    header = client.core.calls[number].header
    assert header is not None
    steps = [Step(node, peer, 0.0, 0.0, took_ms) for node, peer in enumerate(header.schedule)]
    client.tell(Received(header.schedule[-1], Result(number, 0, encode(1), steps, None)), took_ms)
    assert number not in client.core.calls


@pytest.mark.parametrize(("now", "places"), [(LONG_MS / 2, BOTH), (2 * LONG_MS, {"e2"})])
def test_after_a_while(now: float, places: set[str]) -> None:
    """An ensemble waited for a training of the cell before, which had gone into C code meanwhile."""
    client = Client()
    assert client.call() == ["e1"]
    assert places_of_fan(client, now) == places


def test_not_if_all_have_such_calls() -> None:
    client = Client()
    assert client.call() + client.call() == ["e1", "e2"]
    assert places_of_fan(client, 2 * LONG_MS) == BOTH


@pytest.mark.parametrize(("took_ms", "places"), [(500.0, {"e2"}), (5_000.0, BOTH)])
def test_nor_those_of_a_dag_that_takes_longer_itself(took_ms: float, places: set[str]) -> None:
    client = Client()
    places_of_fan(client, 0.0)
    end(client, 1, took_ms)
    client.tell(Submit(client.made()), took_ms)
    assert places_of_fan(client, took_ms + 1_000.0) == places


def test_also_if_it_has_answered_the_call_before() -> None:
    client = Client()
    assert client.call() + client.call() + client.call() == ["e1", "e2", "e1"]
    end(client, 1, 1.0)
    end(client, 2, 1.0)
    client.tell(Timer("tick"), 1_000.0)
    assert places_of_fan(client, 1_000.0 + 2 * LONG_MS) == {"e2"}


def test_not_once_its_call_is_cancelled_and_it_reads_again() -> None:
    client = Client()
    client.call()
    client.silent.add("e1")
    client.tell(Timer("tick"), 1_000.0)
    client.look(1_200.0)
    client.tell(CancelCall(1), 1_300.0)
    client.silent.clear()
    assert places_of_fan(client, 1_400.0) == BOTH
