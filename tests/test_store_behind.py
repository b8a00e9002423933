"""A task that would add to what a store is behind with waits before it ends: which, and for how long."""

from __future__ import annotations

from itertools import count

import pytest

from cloudburst_runtime.anna.transactions import record_key
from cloudburst_runtime.effects import PeerLost
from cloudburst_runtime.executor import endings
from cloudburst_runtime.executor.tasks import Op, Outcome
from cloudburst_runtime.lattices import LWW
from cloudburst_runtime.messages import (
    Cancel,
    Elsewhere,
    Failure,
    FunctionSpec,
    Members,
    Pin,
    Put,
    PutReply,
    Ring,
    Session,
)
from cloudburst_runtime.values import Value, encode
from tests.executor_bench import BATCH, CHAIN, Bench, one, plan

MUCH = 2_000_000
RING = Ring(1, Members(["node", "s2"]), replication=1, live=["node", "s2"])


@pytest.fixture(autouse=True)
def low_bound(monkeypatch):
    monkeypatch.setattr(endings, "STORING_BYTES_MAX", 1_000)


@pytest.fixture
def behind():
    """An executor whose store does not answer."""
    made = Bench()
    made.call(1, output_key="k")
    made.ran(bytes(2_000))
    return made


def wait_ms(bench, *sizes):
    """For what runs, if it gives values of these sizes; None: it fails."""
    outcomes = [
        Outcome(None, Failure("user", "boom"), 0.0, 0.0)
        if size is None
        else Outcome(Value(bytes(size)), None, 0.0, 0.0)
        for size in sizes
    ]
    return bench.core.endings.wait_ms(bench.core.running, outcomes)


def test_a_task_waits_by_what_it_adds(behind):
    """One store stood still, and each call with an output key took a second, whichever store it needed."""
    behind.call(2, output_key="other")
    assert [wait_ms(behind, size) for size in (None, 10, 30_000, MUCH)] == [0, 0, 30, 1_000]


@pytest.mark.parametrize(("limit", "waits"), [(0, False), (128 << 20, True), (512 << 20, False)])
def test_less_may_be_on_its_way_under_a_low_memory_limit(monkeypatch, limit, waits):
    """Atomic calls with writes of 50 KB failed with MemoryError."""
    monkeypatch.undo()
    bench = Bench(executor_memory_bytes=limit)
    bench.call(1, output_key="k")
    bench.ran(bytes(2 * MUCH))
    bench.call(2, output_key="other")
    assert bool(wait_ms(bench, MUCH)) == waits


def test_only_the_last_step_of_a_dag_waits(behind):
    behind.call(2, CHAIN, ["e1", "e1"], output_key="other")
    assert wait_ms(behind, MUCH) == 0
    behind.ran()
    assert wait_ms(behind, MUCH) == 1_000


def test_a_batch_waits_for_all_of_it_that_store(behind):
    behind.call(2)
    for number, key in [(3, None), (4, "a"), (5, "b"), (6, "c")]:
        behind.call(number, BATCH, output_key=key)
    behind.ran()
    behind.tell("c1", Cancel("c1", 6, 0, 1))
    assert wait_ms(behind, 1_000, 2_000, 4_000, 8_000) == 6


def test_the_result_of_an_atomic_call_counts_since_it_is_in_its_record():
    bench = Bench()
    for number in (1, 2):
        bench.call(number, session=Session("atomic"))
        bench.take(Op(bench.core.running[0], number, "write", ("k", LWW(number, "e1", encode(1)))))
        assert wait_ms(bench, MUCH) == (0 if number == 1 else 1_000)
        bench.ran(bytes(2_000))


@pytest.mark.parametrize("nodes", [["brief"], ["f", "brief"]], ids=["alone", "a step"])
def test_a_function_with_a_time_out_waits_as_others_do(behind, nodes):
    edges = [(0, 1)][: len(nodes) - 1]
    behind.tell("node", Pin([FunctionSpec("brief", 1, b"", timeout=2.0)], [plan(11, nodes, edges)]))
    behind.call(2, 11, ["e1", "e1"], output_key="other")
    if edges:
        behind.ran()
    assert wait_ms(behind, MUCH) == 1_000


def test_a_thread_that_the_function_has_left_may_put_while_the_shell_asks(behind):
    behind.call(2, session=Session("atomic"))
    writes = behind.core.running[0].session.writes

    class Overtaken:
        @property
        def value(self):
            writes["later"] = LWW(2, "e1", encode(1))
            return encode(1)

    writes["k"] = Overtaken()
    assert wait_ms(behind, MUCH) == 1_000


@pytest.fixture
def two_stores():
    """An executor, and by store some keys that it alone has."""
    bench, keys = Bench(), {}
    bench.tell("node", RING)
    for key in map(str, range(50)):
        keys.setdefault(bench.core.operations.cache.store_of(key), []).append(key)
    return bench, keys


@pytest.mark.parametrize(("store", "waited"), [("node", 0), ("s2", 1_000)])
def test_an_output_waits_for_its_own_store_alone(two_stores, store, waited):
    """One store stood still, and each output of a megabyte for another took a second."""
    bench, keys = two_stores
    bench.call(1, output_key=keys["s2"][0])
    _, put = one(bench.ran(bytes(2_000)), Put)
    bench.call(2, output_key=keys[store][1])
    assert wait_ms(bench, MUCH) == waited
    bench.tell("s2", PutReply(put.req, 0, 1))
    assert wait_ms(bench, MUCH) == 0


@pytest.mark.parametrize("of_record", ["node", "s2"])
@pytest.mark.parametrize("of_write", ["node", "s2"])
def test_an_atomic_call_waits_for_the_stores_of_its_record_and_its_writes(two_stores, of_record, of_write):
    bench, keys = two_stores
    bench.call(1, output_key=keys["s2"][0])
    bench.ran(bytes(2_000))
    store_of = bench.core.operations.cache.store_of
    number = next(each for each in count(2) if store_of(record_key(f"c1.{each}")) == of_record)
    bench.call(number, session=Session("atomic"))
    bench.take(Op(bench.core.running[0], 1, "write", (keys[of_write][1], LWW(1, "e1", encode(1)))))
    assert wait_ms(bench, MUCH) == (1_000 if "s2" in (of_record, of_write) else 0)


@pytest.mark.parametrize(("store", "waited"), [("node", 0), ("s2", 1_000)])
def test_what_is_sent_elsewhere_counts_there(two_stores, store, waited):
    """An executor hears of other stores when it first asks the wrong one."""
    bench, (_, keys) = Bench(), two_stores
    bench.call(1, output_key=keys["s2"][0])
    _, put = one(bench.ran(bytes(2_000)), Put)
    _, put = one(bench.tell("node", Elsewhere(put.req, RING)), Put)
    bench.call(2, output_key=keys[store][1])
    assert wait_ms(bench, MUCH) == waited
    bench.take(PeerLost("s2", "it has died"))
    assert wait_ms(bench, MUCH) == 1_000
