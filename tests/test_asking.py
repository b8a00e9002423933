"""A client asks after a DAG that takes long. What has ended there tells those that it fed, and so on."""

from __future__ import annotations

import tracemalloc

import pytest

from cloudburst_runtime.executor.past import Past
from cloudburst_runtime.ids import TaskId
from cloudburst_runtime.messages import Result
from tests.executors import Edges, Executors

KEPT = {"outputs_kept_max": 10_000}
DROPPED = {"outputs_kept_max": 1}


def layers(width: int, depth: int) -> Edges:
    """Each node of a layer feeds all of the next; the last of them feed a sink."""
    sink = width * depth
    edges = [
        (width * layer + source, width * (layer + 1) + target)
        for layer in range(depth - 1)
        for source in range(width)
        for target in range(width)
    ]
    return [*edges, *((sink - 1 - source, sink) for source in range(width))]


@pytest.mark.parametrize("config", [KEPT, DROPPED])
def test_a_question_goes_along_each_edge_once_however_many_ways_there_are(config: dict[str, int]) -> None:
    edges = layers(3, 8)  # 6,561 ways lead to the sink
    executors = Executors(edges, [f"e{node % 3 + 1}" for node in range(25)], **config)
    executors.call()
    for asked in (2, 3):
        executors.sent = 0
        executors.probe(asked)
        assert executors.sent <= len(edges) + 25


def test_each_question_is_answered() -> None:
    executors = Executors(layers(2, 3), ["e1", "e2", "e1", "e2", "e1", "e2", "e3"])
    executors.call()
    executors.probe(2)
    executors.probe(3)
    first, *repeated = executors.told
    assert isinstance(first, Result)
    assert repeated == [first, first]


def test_a_question_goes_to_the_end_of_a_long_chain_on_one_executor() -> None:
    length = 3_000
    edges = [(node, node + 1) for node in range(length - 1)]
    executors = Executors(edges, ["e1"] * length, trail_bytes_max=1 << 20, **KEPT)  # without legs
    executors.call()
    executors.probe(2)
    assert len(executors.told) == 2


def test_what_was_answered_takes_little_memory() -> None:
    past = Past(entries_min=10)
    tracemalloc.start()
    for number in range(20):
        assert all(past.answers(TaskId("c1", number, 0, node), 2) for node in range(3_000))
    held, _ = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    assert held < 100_000
    assert not past.answers(TaskId("c1", 19, 0, 2_999), 2)
