"""Quick steps of one call that feed the same one run as a row, and are to all others what each would be."""

import pytest
from msgspec.structs import replace

from cloudburst_runtime.effects import SetTimer, Timer
from cloudburst_runtime.executor import stealing
from cloudburst_runtime.executor.departures import OUTCOME_BYTES_MAX
from cloudburst_runtime.executor.pace import RUNS_AT_FIRST
from cloudburst_runtime.executor.rows import Row
from cloudburst_runtime.executor.runner import REMINDER_MS, TIMER
from cloudburst_runtime.executor.tasks import Known, Ran, TakeBack
from cloudburst_runtime.lattices import LWW
from cloudburst_runtime.messages import (
    Args,
    Backlog,
    Call,
    Calls,
    Cancel,
    DagNode,
    Failure,
    FunctionSpec,
    Header,
    Input,
    Leg,
    Pin,
    Plan,
    Probe,
    Results,
    Session,
    Trigger,
    Triggers,
    Unknown,
)
from cloudburst_runtime.trails import legs_of, steps_of
from cloudburst_runtime.values import decode, encode
from tests.executor_bench import SHARED
from tests.together_bench import EDGES, JOIN, PLANS, RACE, Executor, sent

NO_ARGS = Args(encode(((), {})))
SCATTER, TWO_JOINS, OTHER = 5, 6, 7
NAMES = ("a", "b", "c", "join", "f", "g")
MORE = [
    Plan(SCATTER, "scatter", [*map(DagNode, NAMES[:5])], [1] * 5, [*EDGES, (4, 0), (4, 1), (4, 2)]),
    Plan(TWO_JOINS, "two", [*map(DagNode, NAMES)], [1] * 6, [(0, 3), (1, 3), (2, 5), (3, 5), (4, 5)]),
]


class Warm(Executor):
    """One that has seen each function to be quick."""

    def __init__(self, runs=RUNS_AT_FIRST, **config):
        super().__init__(**config)
        self.tell(Pin([], MORE), "node")
        self.number = 0
        for _ in range(runs):
            self.start()
            self.finish()

    def header(self, plan=JOIN, sink="e2", **more):
        return Header(
            "c1", self.number, more.pop("attempt", 0), plan, [*["e1"] * 3, sink, "e1", sink], **more
        )

    def start(self, nodes=(0, 1, 2), **more):
        self.number += 1
        return self.tell(
            Calls(self.header(**more), [self.number] * len(nodes), [*nodes], [NO_ARGS] * len(nodes))
        )

    def finish(self):
        while self.core.running:
            self.ran()

    def give(self, *values):
        outcomes = [
            self.outcome(failure=each) if type(each) is Failure else self.outcome(each) for each in values
        ]
        return self.take(Ran(list(self.core.running), outcomes))

    def nodes(self):
        return [task.id.node for task in self.core.running]


def inputs(effects):
    """What is sent to other steps: from whom, and the value."""
    found = []
    for _, message in sent(effects):
        each = message.inputs if type(message) is Triggers else [message] if type(message) is Trigger else []
        found += [(one.source, decode(one.value)) for one in each]
    return found


def test_siblings_are_the_nodes_whose_only_target_needs_them_all():
    assert Known.of(PLANS[JOIN]).joins == (3, 3, 3, None)
    assert Known.of(PLANS[RACE]).joins == (None,) * 4
    assert Known.of(MORE[0]).joins == (3, 3, 3, None, None)
    assert Known.of(MORE[1]).joins == (3, 3, 5, 5, 5, None)


def test_they_make_a_row_once_they_are_known_to_be_quick():
    executor = Warm(runs=RUNS_AT_FIRST - 1)
    executor.start()
    assert executor.nodes() == [0]
    executor.finish()
    executor.start()
    assert executor.nodes() == [0, 1, 2]


def test_what_they_give_goes_in_one_message_with_the_step_of_each():
    executor = Warm()
    executor.start()
    effects = executor.give("x", "y", "z")
    [(peer, message)] = sent(effects)
    assert (peer, message.target, inputs(effects)) == ("e2", 3, [(0, "x"), (1, "y"), (2, "z")])
    assert [[step.node for step in steps_of(each.trail)] for each in message.inputs] == [[0], [1], [2]]
    assert not executor.core.tasks


def test_their_join_runs_next_if_it_is_here():
    executor = Warm()
    executor.start(sink="e1")
    assert not sent(executor.give("x", "y", "z"))
    [join] = executor.core.running
    assert [decode(each.value) for each in join.inputs] == ["x", "y", "z"]


def test_those_that_one_step_feeds_make_one_row():
    executor = Warm()
    executor.start(nodes=[4], plan=SCATTER)
    executor.ran()
    assert executor.nodes() == [0, 1, 2]


def test_a_row_ends_before_a_step_for_another_join_or_call():
    executor = Warm()
    executor.start(plan=TWO_JOINS)
    assert executor.nodes() == [0, 1]
    executor.start(nodes=[0])
    executor.start(nodes=[1, 2])
    executor.ran()
    executor.ran()
    assert executor.nodes() == [0]


@pytest.mark.parametrize(
    "more",
    [
        {"plan": RACE},
        {"attempt": 1},
        {"watched": True},
        {"record": True},
        {"urgent": True},
        {"session": Session("dsrr")},
    ],
    ids=str,
)
def test_there_is_none_where_somebody_wants_each_by_itself(more):
    executor = Warm()
    executor.tell(Call(Header("c1", 99, 0, 1, ["e1"]), 0, NO_ARGS))
    executor.number += 1
    for node in range(3):
        executor.tell(Call(executor.header(**more), node, NO_ARGS))
    executor.ran()
    assert executor.nodes() == [0]


@pytest.mark.parametrize("version", [1, 2], ids=["with a time-out", "another version"])
def test_nor_is_a_function_in_it_that_is_watched_or_has_yet_to_be_loaded(version):
    executor = Warm()
    function = FunctionSpec("c", version, b"", timeout=1.0 if version == 1 else None)
    executor.tell(
        Pin([function], [Plan(OTHER, "other", PLANS[JOIN].nodes, [1, 1, version, 1], EDGES)]), "node"
    )
    executor.tell(Call(Header("c1", 99, 0, 1, ["e1"]), 0, NO_ARGS))
    executor.start(plan=OTHER)
    executor.ran()
    assert executor.nodes() == [0, 1]


def test_a_row_is_no_longer_than_should_fit_in_its_time():
    executor = Warm()
    executor.core.runner.mean_run_ms = 0.4 * executor.core.config.row_ms
    executor.start()
    assert executor.nodes() == [0, 1]


def test_one_that_takes_long_after_all_ends_the_row_and_is_in_none_the_next_time():
    executor = Warm()
    executor.start(nodes=[4], plan=SCATTER)
    executor.ran()
    row = Row(executor.core.running)
    tasks = iter(row)
    row.done((next(tasks), executor.outcome("x")))
    next(tasks)
    executor.start()
    assert TakeBack() in executor.take(Timer(TIMER))
    assert inputs(executor.take(row.take_back())) == [(0, "x")]
    executor.ran(run_ms=50.0)
    assert [task.id[1:] for task in executor.core.running] == [(executor.number - 1, 0, 2)]
    executor.ran()
    assert executor.nodes() == [0]


def _held_up_by_the_second():
    """An executor whose row was taken back, and the effects of that."""
    executor = Warm(executors_max=2)
    executor.take(Timer(stealing.TIMER))  # of the first runs
    executor.start()
    row = Row(executor.core.running)
    tasks = iter(row)
    row.done((next(tasks), executor.outcome("x", run_ms=0.01)))
    next(tasks)
    executor.now += REMINDER_MS - 0.01
    return executor, executor.take(row.take_back())


def test_those_behind_it_are_offered_to_others_though_it_was_not_the_first():
    executor, effects = _held_up_by_the_second()
    [executor.now] = [each.due for each in effects if type(each) is SetTimer and each.key == stealing.TIMER]
    [(_, backlog)] = sent(executor.take(Timer(stealing.TIMER)), Backlog)
    assert backlog.functions == ["c"]


def test_its_time_is_not_put_down_to_the_one_before_it():
    executor, _ = _held_up_by_the_second()
    executor.ran(run_ms=0.5)
    assert [name in executor.core.runner.pace.quick for name in "ab"] == [True, False]


def test_so_it_is_if_the_row_was_over_before_that_was_seen():
    executor = Warm()
    executor.start()
    executor.take(Ran(list(executor.core.running), [executor.outcome(run_ms=ms) for ms in (0.01, 0.01, 2.0)]))
    executor.start()
    assert executor.nodes() == [0, 1]


def test_a_failure_ends_the_call():
    executor = Warm()
    executor.start()
    [(peer, message)] = sent(executor.give("x", Failure("ValueError", "no"), "z"), Results)
    [result] = message.results
    assert (peer, result.failure.message, result.steps[-1].node) == ("c1", "no", 1)


def test_of_a_call_that_is_cancelled_nothing_is_sent():
    executor = Warm()
    executor.start()
    executor.tell(Cancel("c1", executor.number, 0))
    assert not sent(executor.give("x", "y", "z"))
    assert not executor.core.tasks


def test_a_large_input_goes_by_itself():
    executor, large = Warm(), "y" * OUTCOME_BYTES_MAX
    executor.start()
    effects = executor.give("x", large, "z")
    assert (len(sent(effects, Trigger)), inputs(effects)) == (3, [(0, "x"), (1, large), (2, "z")])


def test_what_one_has_seen_at_its_reads_goes_on_with_its_input():
    executor = Warm()
    executor.start()
    executor.core.running[1].session = Session("lww")
    effects = executor.give("x", "y", "z")
    assert [message.header.session is not None for _, message in sent(effects)] == [False, True, False]


def test_the_join_is_told_of_the_changes_that_any_has_seen():
    executor = Warm()
    executor.start()
    executor.core.running[2].floor = {"s1": 7}
    [(_, message)] = sent(executor.give("x", "y", "z"))
    assert message.header.floor == {"s1": 7}


def test_a_long_trail_goes_to_the_client():
    executor = Warm(trail_bytes_max=0)
    executor.start()
    effects = executor.give("x", "y", "z")
    [(_, message)] = sent(effects, Triggers)
    assert [legs_of(each.trail) for each in message.inputs] == [[0], [1], [2]]
    assert [leg.node for _, leg in sent(effects, Leg)] == [0, 1, 2]


def test_an_input_that_was_lost_is_sent_again_and_nothing_runs_twice():
    executor = Warm()
    executor.start()
    executor.give("x", "y", "z")
    assert inputs(executor.tell(Probe(executor.header(), 1, 0, 1))) == [(1, "y")]
    assert not executor.core.running


@pytest.mark.parametrize("before", [[0], [1], [2], [0, 2]])
def test_inputs_that_come_together_count_once_if_some_have_come_before(before):
    executor = Executor("e2")
    header = Header("c1", 1, 0, JOIN, ["e1", "e1", "e1", "e2"])
    for source in before:
        executor.tell(Trigger(header, source, 3, encode("first"), {}), "e1")
    executor.tell(Triggers(header, 3, [Input(source, encode("later"), {}) for source in range(3)]), "e1")
    [join] = executor.core.running
    assert [decode(each.value) for each in join.inputs] == [
        "first" if n in before else "later" for n in range(3)
    ]


@pytest.mark.parametrize("is_write", [False, True])
def test_none_counts_whose_memory_is_lost(is_write):
    executor = Executor("e2")
    header = Header("c1", 1, 0, JOIN, ["e1", "e1", "e1", "e2"])
    executor.tell(Trigger(header, 0, 3, encode("x"), {}), "e1")
    if is_write:
        header = replace(header, session=Session("atomic", writes={"k": LWW(1, "e1", SHARED)}))
    given = [Input(1, encode("y"), {}), Input(2, encode("z") if is_write else SHARED, {})]
    assert sent(executor.tell(Triggers(header, 3, given), "e1"), Unknown)
    [join] = executor.core.tasks.values()
    assert 2 not in join.triggers


def test_steps_of_an_urgent_call_that_come_together_pass_others():
    executor = Warm()
    executor.calls(91, 92)
    executor.start(urgent=True)
    executor.ran()
    assert executor.row() == [executor.number]


def test_a_function_that_batches_is_in_no_row():
    executor = Warm()
    nodes = [DagNode("a"), DagNode("b"), DagNode("c", batching=True), DagNode("join")]
    executor.tell(Pin([], [Plan(OTHER, "other", nodes, [1] * 4, EDGES)]), "node")
    executor.start(plan=OTHER)
    assert executor.nodes() == [0, 1]


def test_steps_that_are_taken_back_stay_before_those_that_became_ready_later():
    executor = Warm()
    executor.start(nodes=[4], plan=SCATTER)
    executor.ran()
    row = Row(executor.core.running)
    next(iter(row))
    later = Header("c1", 99, 0, SCATTER, ["e1"] * 5)
    executor.tell(Trigger(later, 4, 0, encode("x"), {}), "e2")
    executor.take(row.take_back())
    assert executor.queue() == [executor.number, executor.number, 99]


def test_nothing_begins_before_all_is_there_though_gathering_is_nested():
    executor = Warm()
    runner, begin = executor.core.runner, executor.core.reception.on_call

    def steps():
        yield runner.together((begin(call, 0.0) for call in calls[:2]), 0.0)
        yield begin(calls[2], 0.0)

    executor.number += 1
    calls = [Call(executor.header(), node, NO_ARGS) for node in range(3)]
    runner.together(steps(), 0.0)
    assert executor.nodes() == [0, 1, 2]
