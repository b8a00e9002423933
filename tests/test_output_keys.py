"""Calls with output keys travel together and run in rows; each result is under its key before it is sent."""

from unittest.mock import Mock

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from cloudburst_runtime.client.calls import SendNow, Submit, SubmitAll
from cloudburst_runtime.executor.tasks import Ran
from cloudburst_runtime.messages import (
    Args,
    Calls,
    Cancel,
    Failed,
    Failure,
    Header,
    Put,
    PutReply,
    Shed,
)
from cloudburst_runtime.shell.rows import Rows
from cloudburst_runtime.values import decode, encode
from tests.together_bench import PLANS, Client, Executor, F, numbers, own, sent, shapes, tasks_in


@given(st.lists(st.sampled_from([None, "a", "b"]), min_size=1, max_size=40), st.booleans())
def test_each_call_is_sent_its_own_key(keys, at_once):
    client = Client()
    calls = [replace(own(number), output_key=key) for number, key in enumerate(keys, 1)]
    events = [SubmitAll(calls)] if at_once else [*map(Submit, calls), SendNow()]
    effects = [effect for event in events for effect in client.take(event)]
    assert [header.output_key for _, header, _ in tasks_in(effects).values()] == keys
    assert len(sent(effects)) <= (1 if at_once else 10)


def in_a_row(keys, **config):
    """An executor that is told calls 21, 22, … with these keys, of a function that it knows to be short."""
    executor = Executor(**config).settled(0)
    header = Header("c1", 21, 0, F, ["e1"], output_key=keys[0])
    executor.tell(
        Calls(
            header,
            [*range(21, 21 + len(keys))],
            [0] * len(keys),
            [Args(encode(((), {})))] * len(keys),
            [],
            keys,
        )
    )
    return executor


def end(executor):
    """Each call that runs gives its number."""
    tasks = list(executor.core.running)
    return executor.take(Ran(tasks, [executor.outcome(task.id.number) for task in tasks]))


def test_of_a_row_each_result_leaves_when_its_own_write_is_answered():
    executor = in_a_row(["a", None, "b", "c", "d"])
    assert executor.row() == [21, 22, 23, 24, 25]
    effects = end(executor)
    puts = {put.key: put for _, put in sent(effects, Put)}
    assert {key: decode(put.lattice.value) for key, put in puts.items()} == {
        "a": 21,
        "b": 23,
        "c": 24,
        "d": 25,
    }
    assert [numbers(message) for peer, message in sent(effects) if peer == "c1"] == [[22]]
    assert shapes(executor.tell(PutReply(puts["b"].req, 0, 1), "node")) == [("c1", "Result", [23])]
    [(_, refused)] = sent(executor.tell(Failed(puts["a"].req, Failure("StorageFull", "no")), "node"))
    assert (refused.number, refused.failure.kind) == (21, "StorageFull")
    executor.tell(Cancel("c1", 24, 0, 1))
    assert sent(executor.tell(PutReply(puts["c"].req, 0, 2), "node")) == []


def test_a_row_whose_outputs_were_all_left_ends_as_any_other():
    executor = in_a_row(["a", None, "b"])
    for task in executor.core.running[::2]:
        executor.core.endings.output_left(task)
    assert shapes(end(executor)) == [("c1", "Returns", [21, 22, 23])]


def test_after_an_output_that_was_left_in_vain_the_row_leaves_none():
    """Of those only a few are remembered, and a put that does not say so might undo a deletion."""
    executor = in_a_row(list("abcdef"), row_max=4)
    endings, (first, second, third, fourth) = executor.core.endings, executor.core.running

    def is_offered(task):
        return endings.output_to_leave(task, executor.outcome(), executor.now) is not None

    assert is_offered(first)
    endings.output_left(first)
    assert [is_offered(task) for task in (second, third, fourth)] == [True, False, False]
    assert [put.key for _, put in sent(end(executor), Put)] == ["b", "c", "d"]
    assert is_offered(executor.core.running[0])


@pytest.mark.parametrize("whose", ["the call's", "the function's"])
def test_no_call_follows_one_with_a_key_and_no_retries(whose, monkeypatch):
    """Should that crash, the first one would fail and yet have written."""
    monkeypatch.setitem(PLANS, F, replace(PLANS[F], retries=int(whose == "the call's")))
    executor, keys = Executor().settled(0), [None, None, "a", "b"]
    header = Header("c1", 21, 0, F, ["e1"], one_chance=whose == "the call's")
    executor.tell(Calls(header, [21, 22, 23, 24], [0] * 4, [Args(encode(((), {})))] * 4, [], keys))
    assert executor.row() == [21, 22, 23]


def test_a_call_that_fails_in_a_row_writes_nothing():
    effects = in_a_row(["a", "b"]).ran(failure=Failure("user", "no"))
    assert shapes(effects) == [("c1", "Results", [21, 22])]


def test_the_shell_offers_each_output_of_a_row_and_waits_for_a_store_that_is_behind():
    core, shell = in_a_row(["a", None, "b"]).core, Mock()
    rows = Rows(core, Mock(), shell.loop, Mock(), Mock(), Mock(), Mock(), shell.store)
    rows.run_row(core.running)
    assert [name for name, *_ in shell.mock_calls] == [
        *["store.leave_output"] * 2,
        "store.wait_if_behind",
        "loop.post",
    ]


@pytest.mark.parametrize("keys", [["a", "b", "c"], ["a", None, "c"], [None, "b", "b"]])
def test_a_call_that_is_handed_over_takes_its_key_along(keys):
    executor = in_a_row(keys, row_max=1)
    handed = [
        message.header for peer, message in sent(executor.tell(Shed(["e2", "e2"]), "node")) if peer == "e2"
    ]
    assert {header.number: header.output_key for header in handed} == {22: keys[1], 23: keys[2]}
