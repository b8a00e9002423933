"""The results of a row in columns: they are what they would be one by one, at both ends."""

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from cloudburst_runtime.client.calls import CancelCall, ResolveAll, Submit, SubmitAll
from cloudburst_runtime.columns import results_of
from cloudburst_runtime.effects import Received
from cloudburst_runtime.executor.outgoing import plain_result
from cloudburst_runtime.executor.tasks import Gave, Outcome, Ran
from cloudburst_runtime.messages import Call, ExecutorLost, Header, Moved, Probe, Result, Results, Returns
from cloudburst_runtime.values import encode
from cloudburst_runtime.wire import pack, unpack
from tests.together_bench import Client, Executor, F, own, resolved, sent, shapes


def three():
    """An executor that runs the calls 9, 10 and 11 in a row, and what comes of them."""
    executor = Executor().settled(3)
    return executor, [executor.outcome(number, run_ms=0.01) for number in (9, 10, 11)]


def test_unfolded_they_are_the_results_of_the_single_calls():
    executor, outcomes = three()
    tasks = list(executor.core.running)
    tasks[1].hits = 2
    alone = [plain_result(task, outcome, "e1", 0, {}) for task, outcome in zip(tasks, outcomes, strict=True)]
    [(_, row)] = sent(executor.take(Ran(tasks, outcomes)), Returns)
    assert results_of(unpack(pack(row))) == alone
    assert alone[1].steps[0].intake.hits == 2


def test_their_floor_has_what_each_of_them_has_written():
    executor, outcomes = three()
    tasks = list(executor.core.running)
    tasks[0].floor, tasks[1].floor = {"node": 4, "s2": 1}, {"node": 2, "s3": 7}
    [(_, row)] = sent(executor.take(Ran(tasks, outcomes)), Returns)
    assert row.floor == {"node": 4, "s2": 1, "s3": 7}


@pytest.mark.parametrize("more", [{"stdout": "x"}, {"stderr": "x"}, {"figures": [b"x"]}, {"load_ms": 300.0}])
def test_nothing_is_lost_of_a_call_that_has_more_to_tell(more):
    executor, outcomes = three()
    tasks, outcomes[1] = list(executor.core.running), replace(outcomes[1], **more)
    alone = plain_result(tasks[1], outcomes[1], "e1", 0, {})
    [(_, row)] = sent(executor.take(Ran(tasks, outcomes)), Results)
    assert row.results[1] == alone


def test_who_asks_after_one_of_them_is_sent_that_one_again():
    executor, outcomes = three()
    [(_, row)] = sent(executor.take(Ran(list(executor.core.running), outcomes)), Returns)
    assert sent(executor.tell(Probe(Header("c1", 10, 0, F, ["e1"]), 0))) == [("c1", results_of(row)[1])]
    assert shapes(executor.calls(11)) == [("c1", "Result", [11])]
    assert not executor.core.tasks


def test_calls_are_short_though_the_messages_around_them_take_long():
    """Whoever a result wakes may have the executor's processor for a while."""
    executor = Executor()
    executor.calls(*range(1, 20))
    for _ in range(8):
        [task] = executor.core.running
        executor.now += 0.5
        outcome = executor.outcome(run_ms=0.01)
        executor.take(Gave(task, outcome))
        executor.now += 0.5
        executor.take(Ran([task], [outcome]))
    assert len(executor.row()) == 11


def test_they_are_not_if_their_arguments_or_results_take_long():
    for decode_ms, encode_ms in ((0.5, 0.0), (0.0, 0.5)):
        executor = Executor()
        executor.calls(*range(1, 20))
        for _ in range(8):
            [task] = executor.core.running
            executor.now += decode_ms
            outcome = Outcome(encode(1), None, executor.now, executor.now, decode_ms=decode_ms)
            executor.now += encode_ms
            executor.take(Gave(task, outcome))
            executor.take(Ran([task], [outcome]))
        assert len(executor.row()) == 1


# ---------------------------------------------------------------- the client's end


def row_of(numbers):
    times, pickles = [1.0] * len(numbers), [encode(number).data for number in numbers]
    return Returns(
        "e1",
        [1] * len(numbers),
        77,
        {"node": 5},
        numbers,
        pickles,
        times,
        times,
        times,
        [None] * len(numbers),
    )


def busy_client(happened):
    """With the calls 1 to 6 at ``e1``, to some of which something has happened."""
    client = Client()
    client.take(SubmitAll([own(number) for number in range(1, 7)]))
    for what, number in happened:
        if what == "cancelled":
            client.take(CancelCall(number))
        elif what == "ended":
            client.result(number)
        elif what == "moved":
            client.take(Received("e1", Moved(number, 0, 0, "e2", 1)))
        elif what == "lost":
            client.take(Received("node", ExecutorLost("e1", "it crashed")))
        elif number in client.core.calls:
            follower = own(10 + len(client.core.calls) + 10 * number, target="g")
            follower.depends = {number: [(follower.args[None], 0)]}
            client.take(Submit(follower))
    return client


def test_calls_that_are_alike_end_together():
    client = busy_client([])
    effects = client.take(Received("e1", row_of([1, 2, 3, 4])))
    assert type(effects[0]) is ResolveAll
    assert [result.number for result in resolved(effects)] == [1, 2, 3, 4]
    assert (list(client.core.calls), client.core.load, client.core.floor) == ([5, 6], {"e1": 2}, {"node": 5})


HAPPENINGS = st.tuples(st.sampled_from(["cancelled", "ended", "moved", "lost", "awaited"]), st.integers(1, 6))


@given(
    st.lists(HAPPENINGS, max_size=3, unique_by=lambda each: each[1]),
    st.lists(st.integers(1, 7), min_size=2, unique=True),
)
def test_whatever_has_happened_to_them_a_client_does_what_it_would_of_each_result(happened, numbers):
    def after(client, effects):
        core = client.core
        return (
            resolved(effects),
            sent(effects, Call),
            list(core.calls),
            core.load,
            core.floor,
            core.clock.last,
        )

    together, apart, row = busy_client(happened), busy_client(happened), row_of(numbers)
    results: list[Result] = results_of(row)
    one_by_one = [effect for result in results for effect in apart.take(Received("e1", result))]
    assert after(together, together.take(Received("e1", row))) == after(apart, one_by_one)
