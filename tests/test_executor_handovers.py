"""Tasks that go from one executor to another, by events and effects."""

import msgspec
import pytest

from cloudburst_runtime.effects import Timer
from cloudburst_runtime.executor.tasks import (
    Computed,
)
from cloudburst_runtime.messages import (
    Args,
    ExecutorLost,
    Failure,
    Gone,
    Handover,
    Header,
    Load,
    Moved,
    Probe,
    Result,
    Trigger,
    Unknown,
)
from cloudburst_runtime.values import encode
from tests.executor_bench import (
    JOIN,
    RACE,
    SINGLE,
    Bench,
    executed,
    messages,
    one,
    shed,
)


@pytest.fixture
def bench():
    return Bench()


def test_tasks_of_another_function_than_the_one_they_wait_for_are_handed_over_first(bench):
    for number in (1, 2, 3):
        bench.call(number)
    bench.call(4, plan=JOIN, schedule=("e2", "e1", "e3"), node=1)
    assert [m.header.number for _, m in messages(shed(bench, "e4", "e5"), Handover)] == [4, 2]


def test_waiting_tasks_are_handed_over_and_the_client_is_told(bench):
    for number in (1, 2, 3):
        bench.call(number)
    effects = shed(bench, "e4", "e5")
    assert [(peer, m.header.number) for peer, m in messages(effects, Handover)] == [("e4", 2), ("e5", 3)]
    assert [(m.number, m.executor, m.hops) for _, m in messages(effects, Moved)] == [
        (2, "e4", 1),
        (3, "e5", 1),
    ]
    assert messages(bench.call(2)) == [("c1", Moved(2, 0, 0, "e4", 1))]
    assert executed(bench.ran()) == []


@pytest.mark.parametrize(("surplus_ms", "said"), [(1.0, Load(0, computed="f")), (-1.0, Load(0, slept="f"))])
def test_who_is_free_again_says_once_whether_what_it_ran_last_has_computed(bench, surplus_ms, said):
    for number in (1, 2, 3):
        bench.call(number)
    first, second = (one(shed(bench, "e2"), Handover)[1] for _ in range(2))
    bench.ran()
    bench.tell("e2", msgspec.structs.replace(first, hops=2))
    assert [bench.core.handle(Computed(each), bench.now) for each in (1.0, surplus_ms)] == [[], []]
    assert one(bench.ran(), Load) == ("node", said)
    bench.tell("e2", msgspec.structs.replace(second, hops=2))
    assert one(bench.ran(), Load) == ("node", Load(0))


def test_who_was_given_a_task_says_when_it_is_free_again(bench):
    bench.call(1)
    bench.call(2)
    _, given = one(shed(bench, "e2"), Handover)
    assert not messages(bench.ran(), Load)
    bench.tell("e2", msgspec.structs.replace(given, hops=2))
    assert one(bench.ran(), Load) == ("node", Load(0))
    bench.call(3)
    assert not messages(bench.ran(), Load)


def test_a_task_may_come_back_and_its_repetition_is_not_taken_for_that(bench):
    bench.call(1)
    bench.call(2)
    _, given = one(shed(bench, "e2"), Handover)
    assert executed(bench.tell("e2", given)) == []
    assert len(bench.core.tasks) == 1
    bench.tell("e2", msgspec.structs.replace(given, hops=2))
    assert executed(bench.ran()) == [["c1.2.0.0"]]
    assert bench.core.past.moved == {}


def test_a_handover_back_that_was_lost_is_noticed_by_a_probe(bench):
    bench.call(1)
    bench.call(2)
    shed(bench, "e2")
    assert messages(bench.probe(2, hops=0)) == [("c1", Moved(2, 0, 0, "e2", 1))]
    assert [(peer, type(sent)) for peer, sent in messages(bench.probe(2, hops=1))] == [("e2", Probe)]
    assert messages(bench.probe(2, hops=2)) == [("c1", Unknown(2, 0, 0))]


def test_a_question_may_be_read_before_the_task_that_was_handed_over_earlier(bench):
    """As where C code has kept the interpreter, and both wait in sockets."""
    bench.call(1)
    assert messages(bench.probe(2, hops=1)) == []
    assert messages(bench.probe(3, hops=1)) == []
    bench.tell("e2", Handover(Header("c1", 2, 0, SINGLE, ["e2"]), 0, Args(encode(((2,), {}))), [], {}))
    assert messages(bench.take(Timer("arrival"))) == [("c1", Unknown(3, 0, 0))]
    assert executed(bench.ran()) == [["c1.2.0.0"]]


@pytest.mark.parametrize("comes", [False, True])
def test_a_handover_is_missed_though_the_client_has_sent_one_of_its_inputs_again(bench, comes):
    """The others are sent again to where the task began, and go no further."""
    bench.trigger(1, 0, 2)
    assert messages(bench.probe(1, 2, JOIN, ("e2", "e3", "e1"), hops=1)) == []
    if comes:
        header = Header("c1", 1, 0, JOIN, ["e2", "e3", "e4"])
        inputs = [Trigger(header, source, 2, encode("v"), {}) for source in (0, 1)]
        assert executed(bench.tell("e4", Handover(header, 2, None, inputs, {}))) == [["c1.1.0.2"]]
    assert messages(bench.take(Timer("arrival"))) == ([] if comes else [("c1", Unknown(1, 0, 2))])


def test_a_race_takes_its_failed_and_rejected_inputs_along_as_such(bench):
    bench.call(9)
    bench.trigger(1, 0, 2, "a", RACE)
    bench.trigger(1, 1, 2, plan=RACE, failure=Failure("user", "boom"))
    _, given = one(shed(bench, "e2"), Handover)
    other = Bench()
    assert executed(other.tell("e1", given)) == [["c1.1.0.2"]]
    assert one(other.ran(invalid=True), Result)[1].failure.message == "boom"


def test_a_race_goes_with_the_inputs_that_there_are_and_the_others_follow(bench):
    bench.call(9)  # which may be one of those that compete, and never end
    bench.trigger(1, 0, 2, "a", RACE)
    _, given = one(shed(bench, "e2"), Handover)
    _, late = one(bench.trigger(1, 1, 2, "b", RACE), Trigger)
    other = Bench()
    assert executed(other.tell("e1", given)) == [["c1.1.0.2"]]
    other.tell("e1", late)
    assert executed(other.ran(invalid=True)) == [["c1.1.0.2"]]
    overtaken = Bench()
    overtaken.call(8)
    overtaken.tell("e1", late)
    overtaken.tell("e1", given)
    overtaken.tell("e1", late)  # as a probe has it sent again
    assert len(overtaken.core.tasks[given.header.task(2)].unused) == 2


def test_what_a_race_has_tried_is_not_tried_again_where_its_handover_was_lost(bench):
    bench.trigger(1, 0, 2, "a", RACE)
    bench.ran(invalid=True)
    bench.call(9)
    bench.trigger(1, 1, 2, "b", RACE)
    assert one(shed(bench, "e2"), Handover)[1].used == [0]
    _, repeated = one(bench.trigger(1, 0, 2, "a", RACE), Trigger)
    other = Bench()
    assert other.tell("e1", repeated) == []
    assert other.core.tasks == {}


def test_a_task_whose_way_back_was_lost_does_not_begin_anew_after_a_probe(bench):
    bench.call(9)
    bench.trigger(1, 0, 2, "a", RACE)
    _, given = one(shed(bench, "e2"), Handover)
    assert messages(bench.tell("c1", Probe(given.header, 2, 2, 2))) == [("c1", Unknown(1, 0, 2))]
    bench.trigger(1, 0, 2, "a", RACE)
    assert given.header.task(2) not in bench.core.tasks


def test_an_input_that_has_overtaken_its_race_makes_no_task_that_could_be_handed_on(bench):
    """That handover would have a number that the client knows already, and takes no notice of."""
    bench.call(9)
    header = Header("c1", 1, 0, RACE, ["e2", "e3", "e2"])
    bench.tell("e2", Trigger(header, 1, 2, encode("b"), {}, hops=1))
    assert header.task(2) not in bench.core.tasks
    assert messages(shed(bench, "e3"), Handover) == []
    bench.tell("e2", Handover(header, 2, None, [Trigger(header, 0, 2, encode("a"), {})], {}, 1))
    assert one(shed(bench, "e3"), Handover)[1].hops == 2


def test_an_input_follows_a_race_forwards_alone(bench):
    """Where the handover back is lost, each of two executors takes the task to be with the other."""
    bench.call(9)
    bench.trigger(1, 0, 2, "a", RACE)
    shed(bench, "e2")
    _, late = one(bench.trigger(1, 1, 2, "b", RACE), Trigger)
    assert late.hops == 1
    assert messages(bench.tell("e2", msgspec.structs.replace(late, hops=2)), Trigger) == []
    assert one(bench.tell("e3", msgspec.structs.replace(late, asked=2, hops=0)), Trigger)[0] == "e2"


def test_a_task_that_went_to_a_lost_executor_is_gone(bench):
    bench.call(1)
    bench.call(2)
    shed(bench, "e2")
    bench.tell("node", ExecutorLost("e2", "killed"))
    assert messages(bench.probe(2)) == [("c1", Gone(2, 0, 0))]
