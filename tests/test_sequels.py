"""A call that has waited for a result goes before those that would give more of them."""

import os
import time

import pytest
from hypothesis import given
from hypothesis import strategies as st

import cloudburst_nb as cb
from cloudburst_runtime.client.recovery import may_have_begun
from cloudburst_runtime.client.sequels import LARGE_BYTES, SEQUELS_MAX
from cloudburst_runtime.effects import Send
from cloudburst_runtime.executor.tasks import Outcome, Ran
from cloudburst_runtime.messages import Args, Calls, Header, Inline
from cloudburst_runtime.values import encode
from tests import client_bench, executor_bench


class Pair:
    """The cores of a client and of its only executor, where call 1 runs."""

    def __init__(self, **options):
        self.client, self.executor = client_bench.Bench(), executor_bench.Bench()
        self.count = 1
        self.send(self.client.running(1, **options))

    def send(self, effects):
        for effect in effects:
            if isinstance(effect, Send) and effect.peer == "e1":
                self.executor.now += 0.001
                self.send(self.executor.tell("c1", effect.message))
            elif isinstance(effect, Send) and effect.peer == "c1":
                self.send(self.client.tell("e1", effect.message))

    def call(self, after=None):
        self.count += 1
        args = Args(encode(((None,), {})))
        depends = {after: [(args, 0)]} if after else {}
        self.send(self.client.submit(self.count, args={None: args}, depends=depends))
        return self.count

    def again(self, number):
        core = self.client.core
        self.send(core.recovery.begin_again(core.calls[number], 0.0))

    @property
    def running(self):
        return [task.id.number for task in self.executor.core.running]

    def end(self, took=5.0, value=None):
        tasks = list(self.executor.core.running)
        self.send(self.executor.take(Ran(tasks, [Outcome(encode(value), None, 0.0, took)] * len(tasks))))

    def order(self, **how):
        numbers = []
        while self.running:
            numbers += self.running
            self.executor.now += 1.0
            self.end(**how)
        return numbers

    @property
    def suspects(self):
        return set(may_have_begun([call for call in self.client.core.calls.values() if call.header], 64))


@pytest.fixture
def pair():
    """Calls 2 to 4 wait behind the first."""
    made = Pair()
    for _ in range(3):
        made.call()
    return made


@pytest.mark.parametrize(
    ("took", "size", "order"),
    [(5.0, 0, [1, 2, 5, 3, 4]), (0.0, LARGE_BYTES, [1, 2, 5, 3, 4]), (0.0, 0, [1, 2, 3, 4, 5])],
)
def test_what_follows_a_slow_call_or_a_large_result_goes_first(pair, took, size, order):
    pair.call(after=1)
    assert pair.order(took=took, value=bytes(size)) == order


def test_what_follows_a_quick_sequel_goes_first_too(pair):
    pair.call(after=pair.call(after=1))
    pair.end()
    assert pair.order(took=0.0) == [2, 5, 3, 6, 4]


def test_many_calls_on_one_result_wait_for_their_turn(pair):
    for _ in range(SEQUELS_MAX + 1):
        pair.call(after=1)
    assert pair.order()[:5] == [1, 2, 3, 4, 5]


def test_long_chains_starve_nobody(pair):
    ends = [1, 1, 1]
    for _ in range(5 * SEQUELS_MAX):
        ends = [pair.call(after=end) for end in ends]
    assert 3 < pair.order().index(4) <= 3 + SEQUELS_MAX


@pytest.mark.parametrize(
    ("options", "order"), [({"timeout": 60.0}, [1, 2, 3, 4]), ({"level": "sk"}, [1, 2, 4, 3])]
)
def test_calls_are_passed_unless_their_time_runs(options, order):
    pair = Pair(**options)
    pair.call()
    pair.call()
    pair.call(after=1)
    assert pair.order() == order


def test_only_what_runs_is_blamed_and_only_its_cancel_may_end_the_executor(pair):
    pair.call(after=1)
    core = pair.client.core
    for running, waiting in ((2, 5), (5, 3)):
        pair.end()
        assert pair.running == [running]
        assert list(may_have_begun(list(core.calls.values()), 1)) == [running]
        assert not core.recovery.is_needed("e1", core.calls[running].turn)
        assert core.recovery.is_needed("e1", core.calls[waiting].turn)


def test_a_sequel_that_is_made_again_waits_for_its_turn(pair):
    pair.call(after=1)
    pair.end()
    pair.again(5)
    assert pair.order() == [2, 3, 4, 5]


@pytest.mark.parametrize(("plan", "first"), [(executor_bench.SINGLE, 3), (executor_bench.BATCH, 2)])
def test_a_sequel_is_known_among_calls_that_come_together_unless_it_batches(plan, first):
    bench, value = executor_bench.Bench(), encode(((None,), {}))
    bench.call(1)
    args = [Args(value), Args(value, [], [Inline(0, value, sequel=True)])]
    bench.tell("c1", Calls(Header("c1", 2, 0, plan, ["e1"]), [2, 3], [0, 0], args))
    assert next(iter(bench.core.runner.queue)).id.number == first


def test_sequels_do_not_hide_for_how_long_others_wait(pair):
    pair.call(after=1)
    pair.executor.now = 500.0
    pair.end()
    assert pair.executor.core.runner.queue.waiting_since < 1.0


@given(st.lists(st.tuples(st.sampled_from("ccffeea"), st.integers(0, 9)), min_size=80, max_size=120))
def test_the_client_knows_what_may_be_running(steps):
    pair = Pair()
    calls = pair.client.core.calls
    for step, choice in steps:
        some = list(calls)[choice % len(calls)] if calls else None
        if step in "cf":
            pair.call(after=some if step == "f" else None)
        elif step == "e" and pair.running:
            pair.end(took=choice % 3)
        elif step == "a" and some and calls[some].header and some not in pair.running:
            pair.again(some)
        assert set(pair.running) <= pair.suspects


@pytest.mark.parametrize("kind", ["plain", "reference", "dag"])
def test_a_pipeline_of_futures_goes_depth_first_and_outlives_a_call_that_kills(kind):
    with cb.up(executors=(1, 1)):

        @cb.function
        def load(i, table):
            time.sleep(0.01)
            return i, time.monotonic()

        @cb.function
        def process(loaded):
            return os._exit(1) if loaded[0] == 90 else (loaded[1], time.monotonic())

        cb.put("table", 1)
        table = cb.ref("table") if kind == "reference" else 1
        if kind == "dag":
            load = cb.dag("loading", load >> cb.function(lambda *loaded: loaded, name="check"))
        process(load(0, table)).get(timeout=60)
        futures = [process(load(i, table)) for i in range(100)]
        with pytest.raises(cb.errors.ExecutorLost):
            futures.pop(90).get(timeout=60)
        loaded, processed = zip(*cb.gather(futures, timeout=60), strict=True)
        assert min(processed) < max(loaded)
