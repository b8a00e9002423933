"""What a call's steps did reaches the client, whatever way they went: by events, effects and laws."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from operator import attrgetter
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from cloudburst_runtime import trails
from cloudburst_runtime.client.legs import Legs
from cloudburst_runtime.config import Config
from cloudburst_runtime.messages import PLACES_MIN, Header, Leg, Message, Result, Step, Trail, as_bits
from cloudburst_runtime.trails import steps_of
from cloudburst_runtime.wire import pack
from tests.executors import NAMES, Edges, Executors


def run(edges: Edges, schedule: list[str], **config: Any) -> list[Message]:
    """Call a DAG, and return what its client is sent."""
    executors = Executors(edges, schedule, **config)
    executors.call()
    return executors.told


def heard(told: Sequence[Message]) -> list[Step]:
    """The steps of the one result that a client makes of these."""
    legs, whole = Legs(), []
    for message in told:
        result = legs.take(message.node, message.trail or {}) if isinstance(message, Leg) else message
        if isinstance(result, Result) and (result.trail is None or legs.complete(result)):
            whole.append(steps_of(result.trail or {}, result.steps))
    [steps] = whole
    return steps


def chain(length: int) -> Edges:
    return [(node, node + 1) for node in range(length - 1)]


def ladder(length: int) -> Edges:
    """Forks and joins in turn; ``length`` is one more than a multiple of three."""
    return [(at + a, at + b) for at in range(0, length - 1, 3) for a, b in ((0, 1), (0, 2), (1, 3), (2, 3))]


def in_turn(length: int, names: Sequence[str] = NAMES[:2]) -> list[str]:
    return [names[node % len(names)] for node in range(length)]


@st.composite
def dags(draw: st.DrawFn) -> tuple[Edges, list[str]]:
    """The edges of a DAG with one sink, the last of its nodes, and where each node runs."""
    size = draw(st.integers(1, 7))
    edges = []
    for source in range(size - 1):
        targets = draw(st.sets(st.integers(source + 1, size - 1), min_size=1, max_size=3))
        edges += [(source, target) for target in sorted(targets)]
    return edges, draw(st.lists(st.sampled_from(NAMES), min_size=size, max_size=size))


@given(dags())
@settings(deadline=None)
def test_the_client_hears_of_each_step_once_and_of_none_before_those_that_fed_it(
    dag: tuple[Edges, list[str]],
) -> None:
    edges, schedule = dag
    steps = heard(run(edges, schedule))
    nodes = [step.node for step in steps]
    assert sorted(nodes) == list(range(len(schedule)))
    assert [schedule[node] for node in nodes] == [step.executor for step in steps]
    assert [step.stdout for step in steps] == [f"{node} " for node in nodes]
    assert all(nodes.index(source) < nodes.index(target) for source, target in edges)


@given(dags(), st.integers(0, 400), st.data())
@settings(deadline=None)
def test_it_hears_the_same_wherever_the_trail_is_cut_and_in_whatever_order_its_legs_come(
    dag: tuple[Edges, list[str]], limit: int, data: st.DataObject
) -> None:
    told = data.draw(st.permutations(run(*dag, trail_bytes_max=limit)))
    said = attrgetter("node", "executor", "stdout")
    assert list(map(said, heard(told))) == list(map(said, heard(run(*dag))))


def test_nobody_on_the_way_opens_what_a_long_chain_did(monkeypatch: pytest.MonkeyPatch) -> None:
    length = 300

    def opened(packed: bytes) -> list[Step]:
        pytest.fail("an executor has unpacked what others did")

    with monkeypatch.context() as patched:
        patched.setattr(trails, "unpack", opened)
        told = run(chain(length), in_turn(length))
    assert [step.node for step in heard(told)] == list(range(length))


@pytest.mark.parametrize("shape", [chain, ladder])
def test_the_messages_of_a_large_dag_have_a_bounded_trail(shape: Callable[[int], Edges]) -> None:
    length = 1_501
    executors = Executors(shape(length), in_turn(length))
    executors.call()
    assert executors.largest < 2 * Config().trail_bytes_max + length, "and a byte for each node's place"
    assert sum(len(pack(message)) for message in executors.told) < 300 * length
    assert sorted(step.node for step in heard(executors.told)) == list(range(length))


@pytest.mark.parametrize("names", [("e1",), ("e1", "e2")])
def test_of_a_long_chain_no_executor_keeps_the_square(names: tuple[str, ...]) -> None:
    length = 1_500
    executors = Executors(chain(length), in_turn(length, names))
    executors.call()
    kept = executors.cores["e1"].past.finished.values()
    sent = [output for done in kept for _, output in getattr(done, "outputs", None) or ()]
    assert sum(len(pack(output)) for output in sent) < 20_000_000
    executors.probe(2)
    first, again = (message for message in executors.told if isinstance(message, Result))
    assert first == again


def test_a_step_that_ran_again_counts_as_it_was_last() -> None:
    def step(node: int, executor: str) -> Step:
        return Step(node, executor, 1.0, 1.0, 2.0)

    trail: Trail = trails.trail_of([step(0, "e1"), step(1, "e1")])
    told = steps_of(trail, [step(0, "e2")])
    assert [(each.node, each.executor) for each in told] == [(1, "e1"), (0, "e2")]


@given(st.lists(st.sampled_from(NAMES), min_size=1, max_size=2 * PLACES_MIN))
def test_a_brief_header_has_the_same_places(schedule: list[str]) -> None:
    header = Header("c1", 1, 0, 1, schedule, as_bits([2]))
    brief = header.brief()
    assert [brief.place(node) for node in range(len(schedule))] == schedule
    assert (brief.numbered(7).places, brief.fixed) == (brief.places, header.fixed)
    assert (brief is header) == (len(schedule) < PLACES_MIN)


def test_what_more_than_256_executors_do_is_said_at_length() -> None:
    header = Header("c1", 1, 0, 1, [f"e{number}" for number in range(257)])
    assert header.brief() is header
