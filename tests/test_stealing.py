"""Work stealing by events and effects: who tells of a backlog, what goes, and whom the scheduler sends."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Send, SetTimer, Timer
from cloudburst_runtime.executor.pace import RUNS_AFTER_SLOW, RUNS_AT_FIRST, SURPRISE_MS_MAX, Pace
from cloudburst_runtime.executor.stealing import HEAVY_BYTES, OFFER_MS, SHORT_RUNS_MIN, TIMER
from cloudburst_runtime.executor.tasks import Outcome, Ran, StillRunning
from cloudburst_runtime.messages import (
    STOLEN_MAX,
    Args,
    Backlog,
    Free,
    Handover,
    Header,
    Load,
    Moved,
    Ref,
    Steal,
    Trigger,
    Unread,
    WhenFree,
)
from cloudburst_runtime.scheduler.stealing import Broker
from cloudburst_runtime.values import Value, encode
from tests.executor_bench import BATCH, JOIN, RACE, SINGLE, Bench, messages, one
from tests.scheduling import World, fn, receivers
from tests.test_convoys import meant
from tests.test_crowding import end

AFTER_MS = Config().steal_after_ms
FREE = Free(["c1"])


def backlog(queued, functions):
    return Backlog(queued, functions, ["c1"] if functions else [])


def calls(bench, count, **how):
    return [effect for number in range(1, count + 1) for effect in bench.call(number, **how)]


def timers(effects):
    return [each.due for each in effects if type(each) is SetTimer and each.key == TIMER]


def told(bench):
    """What is said when the timer is due."""
    bench.now += AFTER_MS
    return [message for _, message in messages(bench.take(Timer(TIMER)))]


def steal(bench, functions=("f",), client="c1"):
    """The numbers of the calls that go, and what is told of the rest."""
    effects = bench.tell("node", Steal("e2", list(functions), [client]))
    said = meant(effects)
    gone = [message.header.number for peer, message in said if type(message) is Handover and peer == "e2"]
    assert gone == [message.number for _, message in said if type(message) is Moved]
    return gone, one(effects, Backlog)[1]


def with_quick_f():
    bench = Bench()
    for number in range(RUNS_AT_FIRST):
        bench.call(1000 + number)
        end(bench, 0.0)
    return bench


def test_what_waits_behind_a_slow_call_is_told_once_for_a_while():
    bench = Bench()
    assert timers(calls(bench, 4)) == [AFTER_MS]
    assert told(bench) == [backlog(3, ["f"])]
    assert not timers(bench.call(5) + end(bench, 5.0))
    assert timers(end(bench, OFFER_MS)), "that may have been lost"


def test_nothing_is_told_of_what_has_begun_by_then():
    bench = Bench()
    calls(bench, 2)
    end(bench, 1.0)
    assert not told(bench)
    assert not messages(end(bench, 1.0), Free)


def test_quick_calls_cost_no_timer_until_one_is_late():
    bench = with_quick_f()
    assert not timers(calls(bench, 4) + end(bench, 0.0))
    bench.now += 30.0
    assert timers(bench.take(StillRunning("", ""))) == [30.0]


@pytest.mark.parametrize(("before", "is_watched"), [(with_quick_f, True), (Bench, False)])
def test_a_function_that_is_slow_now_and_then_is_not_taken_for_quick_in_between(before, is_watched):
    bench = before()
    bench.call(1), end(bench, 20.0)
    for number in range(2, 100):
        bench.call(number), end(bench, 0.0)
    bench.call(100)
    assert bool(timers(bench.call(101))) == is_watched


def test_it_is_quick_again_after_a_bounded_number_of_runs():
    pace = Pace()
    pace.note("f", 0.01, RUNS_AT_FIRST), pace.note("f", 1e6, 1)
    pace.note("f", 0.01, int(RUNS_AFTER_SLOW * SURPRISE_MS_MAX))
    assert "f" in pace.quick


@pytest.mark.parametrize("config", [{"policy": "random"}, {"policy": "round-robin"}, {"executors_max": 1}])
def test_there_is_none_where_the_load_does_not_count_or_nobody_else_is(config):
    assert not timers(calls(Bench(**config), 4))


@given(st.integers(1, 200))
def test_half_goes_with_the_next_one_and_no_task_is_lost_or_doubled(waiting):
    bench = Bench()
    bench.call(999), end(bench, 20.0)
    calls(bench, waiting + 1)
    told(bench)
    gone, rest = steal(bench)
    left = [task.id.number for task in bench.core.runner.queue]
    assert (gone[0], len(gone)) == (2, (min(waiting, STOLEN_MAX) + 1) // 2)
    assert left == [number for number in range(2, waiting + 2) if number not in gone]
    assert rest == backlog(len(left), ["f"] if left else [])


def test_quick_calls_behind_a_slow_one_all_go():
    bench = with_quick_f()
    bench.call(99, JOIN, node=1)
    calls(bench, 3)
    told(bench)
    assert steal(bench) == ([1, 2, 3], backlog(0, []))


@pytest.mark.parametrize("how", [{"plan": BATCH}, {"args": Args(Value(bytes(HEAVY_BYTES + 1)))}])
def test_what_makes_a_batch_or_is_heavy_stays(how):
    bench = Bench()
    calls(bench, 4, **how)
    assert not told(bench)


def test_a_race_stays_where_it_has_tried():
    bench = Bench()
    bench.trigger(1, 0, 2, plan=RACE)
    bench.ran(invalid=True)
    bench.call(2)
    bench.trigger(1, 1, 2, plan=RACE)
    assert bench.core.runner.queue.count == 1
    assert not told(bench)


def test_a_great_many_quick_calls_stay():
    bench = with_quick_f()
    bench.call(99, JOIN, node=1)
    calls(bench, STOLEN_MAX + 1)
    assert not told(bench)


@pytest.mark.parametrize(("loaded", "goes"), [({}, False), ({"f": 2}, False), ({"f": 1, "g": 1}, True)])
def test_what_takes_long_to_load_goes_only_to_who_has_it(loaded, goes):
    bench, broker = Bench(), Broker(lambda name: ["e1", "e2"], 1_000.0, cores=2)
    calls(bench, 4)
    end(bench, 3000.0, load_ms=3000.0)
    broker.on_backlog("e1", *told(bench), 0.0)
    order = Steal("e2", ["f"], ["c1"], loaded)
    assert broker.on_free("e2", Free(["c1"], loaded)) == [Send("e1", order)] * goes
    assert len(messages(bench.tell("node", order), Handover)) == goes


def test_who_is_free_says_what_it_has_loaded():
    bench = Bench()
    calls(bench, 1)
    end(bench, 3000.0, load_ms=3000.0)
    assert one(bench.tell("node", WhenFree()), Free)[1].loaded == {"f": 1}


@pytest.mark.parametrize("takes", [{"functions": ["g"]}, {"client": "c2"}])
def test_a_thief_that_may_run_nothing_of_it_is_not_called_again(takes):
    bench = Bench()
    calls(bench, 3)
    told(bench)
    assert steal(bench, **takes) == ([], backlog(2, []))


def test_an_old_offer_is_made_anew_before_anything_goes():
    """After C code had kept the interpreter, calls went to a thief that their client had made elsewhere."""
    bench = Bench()
    calls(bench, 2)
    told(bench)
    bench.now += OFFER_MS + 1
    assert steal(bench) == ([], backlog(1, ["f"]))
    assert steal(bench)[0] == [2]


def test_who_is_asked_says_once_that_it_is_free_when_it_is():
    bench = Bench()
    assert bench.tell("node", WhenFree()) == [Send("node", FREE)]
    calls(bench, 2)
    assert not messages(bench.tell("node", WhenFree()) + end(bench, 1.0), Free)
    assert messages(end(bench, 1.0), Free)
    assert not messages(bench.call(3) + end(bench, 1.0), Free)


def test_a_thief_tells_the_client_what_it_has():
    bench, args = Bench(), Args(encode(((), {})))
    for number in (1, 2):
        effects = bench.tell("e2", Handover(Header("c1", number, 0, SINGLE, ["e2"]), 0, args, [], {}))
        assert effects[0] == Send("c1", Moved(number, 0, 0, "e1", 1, arrived=True))


def test_a_thief_is_not_free_while_it_fetches_what_its_task_refers_to():
    bench, args = Bench(), Args(encode(((None,), {})), [Ref(0, "k")])
    bench.tell("e2", Handover(Header("c1", 1, 0, SINGLE, ["e2"]), 0, args, [], {}))
    assert not bench.core.running
    assert not bench.tell("node", WhenFree())


def test_a_thief_is_free_while_it_stores_what_its_task_gave():
    bench, header = Bench(), Header("c1", 1, 0, SINGLE, ["e2"], output_key="k")
    bench.tell("e2", Handover(header, 0, Args(encode(((), {}))), [], {}))
    bench.ran()
    assert one(bench.tell("node", WhenFree()), Free) == ("node", Free(["c1"], {"f": 1}))


def test_a_thief_is_free_while_its_race_waits_for_another_input():
    bench, header = Bench(), Header("c1", 1, 0, RACE, ["e2"] * 3)
    bench.tell("e2", Handover(header, 2, None, [Trigger(header, 0, 2, encode(1), {})], {}))
    bench.ran(invalid=True)
    assert one(bench.tell("node", WhenFree()), Free) == ("node", Free(["c1"], {"h": 1}))


# ---------------------------------------------------------------- the scheduler


@pytest.fixture
def broker():
    return Broker({"f": ["e1", "e2", "e3"], "on a gpu": ["e1"]}.__getitem__, resend_ms=1000.0, cores=2)


def asked(broker, victim, queued, now=0.0, functions=("f",)):
    return [send.peer for send in broker.on_backlog(victim, backlog(queued, list(functions)), now)]


def test_all_who_could_help_are_asked_once_and_again_if_that_may_be_lost(broker):
    assert asked(broker, "e1", 3) == ["e2", "e3"]
    assert asked(broker, "e2", 3, now=500.0) == []
    assert asked(broker, "e1", 3, now=1000.0) == ["e3"]


def test_a_thief_is_sent_to_the_longest_backlog_and_then_to_the_next(broker):
    asked(broker, "e1", 3), asked(broker, "e2", 5)
    assert broker.on_free("e3", FREE) == [Send("e2", Steal("e3", ["f"], ["c1"]))]
    assert asked(broker, "e2", 0, functions=()) == ["e3"]
    assert broker.on_free("e3", FREE) == [Send("e1", Steal("e3", ["f"], ["c1"]))]


def test_a_thief_gets_only_what_is_placed_on_it(broker):
    assert asked(broker, "e1", 3, functions=["on a gpu"]) == []
    assert broker.on_free("e2", FREE) == []
    asked(broker, "e1", 3, functions=["on a gpu", "f"])
    assert broker.on_free("e2", FREE) == [Send("e1", Steal("e2", ["f"], ["c1"]))]


def test_who_is_free_has_no_backlog(broker):
    asked(broker, "e1", 3)
    assert broker.on_free("e1", FREE) + broker.on_free("e2", FREE) == []


def test_a_thief_that_the_client_is_not_connected_to_leaves_the_offer_to_others(broker):
    asked(broker, "e1", 3)
    assert broker.on_free("e2", Free(["c2"])) == []
    assert broker.on_free("e3", FREE) == [Send("e1", Steal("e3", ["f"], ["c1"]))]


def test_who_seemed_silent_a_moment_ago_may_steal():
    """As one does whose client looks just after it has sent a cancel."""
    world = World(executors_min=2, executors_max=2)
    world.hello("e1", "e2")
    world.join("c1")
    world.register("c1", fn("f"))
    world.say("c1", Unread("e2", Load(0, "f", computing=True)))
    assert world.lease("c1", "f").placement == [["e1"]]
    assert receivers(world.say("e1", backlog(2, ["f"])), WhenFree) == ["e2"]
    assert receivers(world.say("e2", FREE), Steal) == ["e1"]


def lagging(runs=SHORT_RUNS_MIN, took_ms=0.0, first=SINGLE):
    """After such runs, calls wait while the main thread is between two of them."""
    bench = Bench()
    for number in range(runs):
        bench.call(1000 + number)
        began, bench.now = bench.now, bench.now + 5.0
        bench.take(Ran(bench.core.running, [Outcome(encode(1), None, began, began + took_ms)]))
    bench.core.stealing.is_at_task = bool
    bench.call(100, first)
    calls(bench, 4)
    return bench


def test_short_calls_that_only_lag_are_not_offered_until_one_of_them_is_slow():
    bench = lagging()
    bench.now += AFTER_MS
    assert bench.take(Timer(TIMER)) == [SetTimer(TIMER, bench.now + AFTER_MS)]
    bench.core.stealing.is_at_task = lambda: True
    assert told(bench) == [backlog(4, ["f"])]


def test_a_thief_that_comes_when_the_slow_one_is_over_gets_none_and_the_next_slow_one_is_told():
    bench = lagging()
    bench.core.stealing.is_at_task = iter([True, False, True]).__next__
    told(bench)
    effects = bench.tell("node", Steal("e2", ["f"], ["c1"]))
    assert effects == [Send("node", backlog(4, [])), SetTimer(TIMER, bench.now + AFTER_MS)]
    assert told(bench) == [backlog(4, ["f"])]


@pytest.mark.parametrize("how", [{"runs": SHORT_RUNS_MIN - 1}, {"took_ms": 5.0}, {"first": BATCH}])
def test_other_runs_are_offered_wherever_the_main_thread_is(how):
    assert told(lagging(**how)) == [backlog(4, ["f"])]


def test_whatever_holds_short_calls_up_for_long_they_are_offered():
    bench = lagging()
    bench.now += OFFER_MS
    assert told(bench) == [backlog(4, ["f"])]


def with_idle(count):
    """A broker to whom all but ``e0`` have said in vain that they are free."""
    names = [f"e{number}" for number in range(count + 1)]
    broker = Broker(lambda name: names, resend_ms=1000.0, cores=2)
    for name in names[1:]:
        broker.on_free(name, FREE)
    return broker


def questions(effects):
    """How many are asked, and whether more will be."""
    return sum(type(each) is Send for each in effects), any(type(each) is SetTimer for each in effects)


def test_few_idle_executors_are_woken_for_a_backlog():
    """Among 32, ten were woken for each theft: more than the calls took."""
    broker = with_idle(20)
    assert questions(broker.on_backlog("e0", backlog(3, ["f"]), 0.0)) == (2, True)
    assert [send.peer for send in broker.on_free("e1", FREE)] == ["e0"]
    assert broker.on_timer(3.0) == []


@pytest.mark.parametrize("answer", [None, Free(["c2"])], ids=["busy by now", "of no use"])
def test_all_are_asked_in_the_end_and_each_once(answer):
    broker = with_idle(20)
    effects, seen = broker.on_backlog("e0", backlog(3, ["f"]), 0.0), []
    for now in range(1, 6):
        seen.append(questions(effects))
        for send in effects if answer else ():
            assert type(send) is SetTimer or broker.on_free(send.peer, answer) == []
        effects = broker.on_timer(3.0 * now)
    assert seen == [(2, True), (4, True), (8, True), (6, False), (0, False)]


def test_an_idle_executor_that_has_left_is_not_asked():
    broker = with_idle(3)
    broker.on_backlog("e0", backlog(3, ["f"]), 0.0)
    broker.forget("e3")
    assert broker.on_timer(3.0) == []
