"""Calls whose keys were asked for: they end when the store has their values."""

import pytest

from cloudburst_runtime.client.calls import CancelCall, KeepResult, ResolveAll
from cloudburst_runtime.effects import PeerLost, Timer
from cloudburst_runtime.messages import Args, Call, ExecutorLost, Failed, Failure, Put, PutReply, Returns
from cloudburst_runtime.values import decode, encode
from tests.client_bench import Bench, messages, one, outcomes


@pytest.fixture
def bench():
    return Bench()


def come_back(bench, **options):
    """Call 1 is asked for its key, and gives "v"; returns the put."""
    bench.running(1, **options)
    bench.take(KeepResult(1))
    effects = bench.result(1)
    assert outcomes(effects) == []
    return one(effects, Put)[1]


def wait_for_the_first(bench, number):
    args = Args(encode(((None,), {})))
    return bench.submit(number, args={None: args}, depends={1: [(args, 0)]})


def test_it_ends_when_the_store_has_its_value(bench):
    put = come_back(bench)
    assert (put.key, decode(put.lattice.value)) == ("result/c1/1", "v")
    assert outcomes(bench.tell("node", PutReply(put.req, 0, 5))) == [(1, "v")]
    assert not bench.core.calls
    assert not any(bench.core.load.values())


def test_the_calls_that_wait_for_it_are_sent_only_then_and_find_the_write(bench):
    put = come_back(bench)
    assert messages(wait_for_the_first(bench, 2), Call) == []
    _, call = one(bench.tell("node", PutReply(put.req, 0, 5)), Call)
    assert (call.header.number, list(call.header.floor.values())) == (2, [5])


def test_a_write_that_is_refused_is_its_failure_and_that_of_those_that_wait(bench):
    put = come_back(bench)
    wait_for_the_first(bench, 2)
    refused = bench.tell("node", Failed(put.req, Failure("NoResources", "the store is full")))
    assert outcomes(refused) == [(1, "NoResources"), (2, "NoResources")]


def test_meanwhile_it_needs_no_executor_and_a_repeated_result_changes_nothing(bench):
    put = come_back(bench)
    effects = bench.result(1) + bench.tell("node", ExecutorLost("e1", "killed")) + bench.tick(60)
    assert (messages(effects), outcomes(effects)) == ([], [])
    assert outcomes(bench.tell("node", PutReply(put.req, 0, 5))) == [(1, "v")]


@pytest.mark.parametrize(
    ("event", "kind"),
    [
        (CancelCall(1), "CallCancelled"),
        (Timer("deadline"), "CallTimeout"),
        (PeerLost("node", "killed"), "RuntimeUnavailable"),
    ],
)
def test_meanwhile_it_may_end_otherwise_and_ends_once(bench, event, kind):
    put = come_back(bench, timeout=1.0)
    bench.now += 2_000
    assert outcomes(bench.take(event) + bench.tell("node", PutReply(put.req, 0, 5))) == [(1, kind)]


def test_one_that_the_core_hears_of_when_the_runtime_is_gone_is_not_waited_for(bench):
    bench.take(KeepResult(1))
    bench.take(PeerLost("node", "killed"))
    assert outcomes(bench.submit(1)) == [(1, "RuntimeUnavailable")]
    assert bench.core.keyed.are_over()


def test_a_failure_is_not_put(bench):
    bench.running(1)
    bench.take(KeepResult(1))
    effects = bench.result(1, failure=Failure("ValueError", "no"))
    assert (messages(effects, Put), outcomes(effects)) == ([], [(1, "ValueError")])


def test_of_a_row_those_end_at_once_that_were_not_asked(bench):
    bench.running(1)
    for number in (2, 3):
        bench.submit(number, plain=True)
    bench.take(KeepResult(2))
    times, pickles = [0.0] * 3, [encode(number).data for number in (1, 2, 3)]
    row = Returns("e1", [1] * 3, 0, {}, [1, 2, 3], pickles, times, times, times, [None] * 3)
    effects = bench.tell("e1", row)
    together = [each.number for effect in effects if type(effect) is ResolveAll for each in effect.results]
    assert sorted(together + [number for number, _ in outcomes(effects)]) == [1, 3]
    assert one(effects, Put)[1].key == "result/c1/2"
