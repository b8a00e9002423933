"""Quick calls that take long together go to who is free, by events and effects."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from cloudburst_runtime.effects import Send, SetTimer
from cloudburst_runtime.executor import stealing
from cloudburst_runtime.executor.stealing import OFFER_MS
from cloudburst_runtime.executor.stretches import HEAVY_BYTES, SHARE_MAX, SHARE_MS
from cloudburst_runtime.executor.tasks import StillRunning
from cloudburst_runtime.messages import Args, Backlog, Call, Calls, Convoy, Free, Handover, Header, Steal
from cloudburst_runtime.scheduler.stealing import Broker
from cloudburst_runtime.values import Value, encode
from tests.test_convoys import meant
from tests.together_bench import Executor, F, G, sent

RUNS = 40
"""After so many the mean of the runs is near what each takes."""


def flowing(count, run_ms, **config):
    """An executor that has just been sent so many calls, of which it knows how long each takes."""
    executor = Executor(**config)
    warm(executor, run_ms)
    return executor, executor.calls(*range(1, count + 1))


def warm(executor, run_ms, plan=F):
    for number in range(RUNS):
        executor.calls(10**6 * plan + number, plan=plan)
        executor.ran(run_ms)


def offers(effects):
    return [(each.functions, each.short) for _, each in sent(effects, Backlog)]


def steal(executor, functions=("f",), client="c1"):
    return executor.tell(Steal("e2", list(functions), [client]), "node")


def gone(effects):
    return [message.header.number for _, message in meant(effects) if type(message) is Handover]


@pytest.mark.parametrize(
    ("count", "run_ms", "told"),
    [
        (1_000, 0.1, [(["f"], True)]),
        (1_000, 0.5, [(["f"], False)]),
        (60, 0.5, [(["f"], False)]),
        (200, 0.1, []),
        (20_000, 0.01, []),
    ],
)
def test_they_are_offered_if_they_take_long_and_each_longer_than_to_move_it(count, run_ms, told):
    assert offers(flowing(count, run_ms)[1]) == told


@pytest.mark.parametrize("config", [{"policy": "round-robin"}, {"executors_max": 1}])
def test_not_where_the_load_does_not_count_or_nobody_else_is(config):
    assert not offers(flowing(1_000, 0.1, **config)[1])


def test_tiny_calls_are_not_offered_for_the_slow_one_before_them():
    executor = Executor()
    warm(executor, 0.005)
    executor.calls(0, plan=G)
    executor.ran(8.0)
    assert not offers(executor.calls(*range(1, 5_000)))


def test_a_slow_call_before_them_does_not_put_the_offer_off():
    """The mean of the runs was above a millisecond for a second."""
    executor = Executor()
    executor.calls(0, plan=G)
    executor.ran(2_000.0)
    began, effects = executor.now, executor.calls(*range(1, 2_000))
    while not offers(effects):
        effects = executor.ran(0.5)
    assert executor.now - began < 10.0


def test_slow_calls_among_them_count_as_what_they_take():
    """A thief got 25 s of them."""
    executor = Executor()
    warm(executor, 50.0, G), warm(executor, 0.1)
    executor.calls(*range(1, 100))
    executor.calls(*range(100, 1_000), plan=G)
    assert offers(executor.ran(0.1)) == [(["f", "g"], True)]
    assert [number for number in gone(steal(executor, ["f", "g"])) if number >= 100] == [100, 101]


def test_the_offer_is_repeated_only_when_it_no_longer_holds():
    executor, _ = flowing(5_000, 0.1)
    began = executor.now
    while not offers(executor.ran(0.1)):
        pass
    assert OFFER_MS <= executor.now - began < 2 * OFFER_MS


@settings(max_examples=25)
@given(st.integers(400, 6_000), st.sampled_from([0.03, 0.05, 0.1, 0.25, 0.8]))
def test_a_thief_gets_the_next_ones_and_no_more_than_half(count, run_ms):
    executor, _ = flowing(count, run_ms)
    before = executor.queue()
    taken = gone(steal(executor))
    assert taken + executor.queue() == before
    most = min(len(before) // 2, SHARE_MAX, SHARE_MS / run_ms)
    assert len(taken) <= min(len(before) // 2, SHARE_MAX, 1.02 * SHARE_MS / run_ms)
    if count >= 800 and run_ms >= 0.05:  # fewer or shorter ones may not be worth it
        assert len(taken) == pytest.approx(most, rel=0.02)


def test_they_go_in_one_message_and_the_rest_is_offered_again():
    executor, _ = flowing(1_000, 0.1)
    waiting = len(executor.queue())
    effects = steal(executor)
    assert [len(each.numbers) for _, each in sent(effects, Convoy)] == [waiting // 2]
    assert offers(effects) == [(["f"], True)]


def test_an_old_offer_is_made_anew_before_anything_goes():
    executor, _ = flowing(1_000, 0.1)
    executor.now += OFFER_MS + 1
    effects = steal(executor)
    assert (gone(effects), offers(effects)) == ([], [(["f"], True)])
    assert gone(steal(executor))


@pytest.mark.parametrize("thief", [{"functions": ["g"]}, {"client": "c2"}])
def test_a_thief_that_may_have_none_is_not_called_again_at_once(thief):
    executor, _ = flowing(1_000, 0.1)
    effects = steal(executor, **thief)
    assert (gone(effects), offers(effects + executor.ran(0.1))) == ([], [([], False)])


@pytest.mark.parametrize(("size", "count"), [(HEAVY_BYTES // 100, 100), (HEAVY_BYTES // 10, 0)])
def test_no_more_than_a_megabyte_is_copied_and_that_for_enough_work(size, count):
    executor = Executor()
    warm(executor, 0.1)
    numbers, args = [*range(1, 1_001)], Args(Value(bytes(size)))
    executor.tell(Calls(Header("c1", 1, 0, F, ["e1"]), numbers, [0] * 1_000, [args] * 1_000))
    assert len(gone(steal(executor))) == count


@pytest.mark.parametrize(("run_ms", "go"), [(0.1, False), (0.25, True)])
def test_calls_that_would_each_need_a_message_have_to_be_longer(run_ms, go):
    executor = Executor()
    warm(executor, run_ms)
    for number in range(1, 400):
        executor.tell(Call(Header("c1", number, 0, F, ["e1"]), 0, Args(encode(((), {})))))
    assert offers(executor.ran(run_ms))
    assert bool(gone(steal(executor))) == go


def test_the_offer_does_not_put_off_that_of_calls_behind_a_slow_one():
    executor, effects = flowing(60, 0.5)
    assert offers(effects)
    executor.now += 30.0
    assert SetTimer(stealing.TIMER, executor.now) in executor.take(StillRunning("", ""))


# ---------------------------------------------------------------- the scheduler

NAMES = ["e1", "e2", "e3", "e4"]
FREE, SHORT = Free(["c1"]), Backlog(1_000, ["f"], ["c1"], short=True)


@pytest.fixture
def broker():
    return Broker(lambda name: NAMES, resend_ms=1_000.0, cores=2)


def asked(effects):
    return [each.peer for each in effects if type(each) is Send]


def test_short_calls_go_to_a_thief_only_while_a_core_is_free(broker):
    broker.on_backlog("e1", SHORT, 0.0), broker.on_backlog("e2", SHORT, 0.0)
    assert not broker.on_free("e3", FREE)
    assert broker.on_free("e2", FREE) == [Send("e1", Steal("e2", ["f"], ["c1"]))]


def test_others_go_to_whoever_is_free(broker):
    broker.on_backlog("e1", SHORT, 0.0), broker.on_backlog("e2", Backlog(9, ["f"], ["c1"]), 0.0)
    assert asked(broker.on_free("e3", FREE)) == ["e2"]


def test_a_thief_has_taken_that_core_until_it_says_that_it_is_free_again(broker):
    broker.on_backlog("e1", SHORT, 0.0)
    assert broker.on_free("e2", FREE)
    assert asked(broker.on_backlog("e1", SHORT, 1.0)) == ["e2"]
    assert not broker.on_free("e3", FREE)
    assert broker.on_free("e2", FREE)


def test_idle_executors_are_not_woken_while_no_core_is_free(broker):
    broker.on_backlog("e1", SHORT, 0.0), broker.on_backlog("e2", SHORT, 0.0)
    broker.on_free("e3", FREE), broker.on_free("e4", FREE)
    assert broker.on_backlog("e1", SHORT, 100.0) + broker.on_timer(103.0) == []


@pytest.mark.parametrize(
    "leave", [lambda broker: broker.forget("e2"), lambda broker: broker.on_free("e2", Free([]))]
)
def test_who_is_gone_or_free_takes_no_core_though_it_answers_a_late_thief(broker, leave):
    broker.on_backlog("e1", SHORT, 0.0), broker.on_backlog("e2", SHORT, 0.0)
    leave(broker)
    broker.on_backlog("e2", Backlog(0, [], []), 1.0)
    assert asked(broker.on_free("e3", FREE)) == ["e1"]
