"""A short DAG as one task: results and steps are the same as in parts, which it runs in if it takes long."""

from __future__ import annotations

import itertools
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudburst_runtime.client.fusing import in_one, numbers_in_one
from cloudburst_runtime.executor.fusion import Fused, Walk
from cloudburst_runtime.executor.tasks import Execute, Known, Outcome, Ran, Task
from cloudburst_runtime.laps import times_of, unfolded
from cloudburst_runtime.lattices import LWW
from cloudburst_runtime.messages import (
    Args,
    Arrival,
    Call,
    Calls,
    Cancel,
    DagNode,
    Entry,
    Failure,
    Fetch,
    FunctionSpec,
    Get,
    GetReply,
    Handover,
    Header,
    Intake,
    Moved,
    Pin,
    Plan,
    Put,
    PutReply,
    Ref,
    Result,
    Session,
    Step,
    Unpin,
)
from cloudburst_runtime.scheduler.dag import Topology
from cloudburst_runtime.values import decode, encode
from cloudburst_runtime.wire import pack, unpack
from tests import executor_bench as executors
from tests.scheduling import World, dag, fn

# ---------------------------------------------------------------- the walk


def plan_of(size: int, edges: list[tuple[int, int]]) -> Plan:
    nodes = [DagNode(f"f{node}") for node in range(size)]
    return Plan(9, "whole", nodes, [1] * size, edges, fusible=True)


LARGE = plan_of(1_000, [(node, node + 1) for node in range(999)])


def holed(*refs: str) -> Args:
    return Args(encode(((None,), {})), [Ref(0, key) for key in refs], [])


def task_of(plan: Plan, args: dict[int, Args]) -> Task:
    members = [FunctionSpec(node.function, 1 + number, b"") for number, node in enumerate(plan.nodes)]
    function = Fused.of(Known.of(plan), members, "e1", apart_ms=2.0)
    header = Header("c1", 1, 0, -plan.number, ["e1"])
    return Task(header.task(0), header, args=in_one(args), function=function, ready_at=5.0)


def unread(task: Task, keys: list[str]) -> None:
    raise AssertionError(f"nobody is to read {keys} in turn")


def inputs(member: Task) -> list[Any]:
    """What a function is called with."""
    given = [] if member.args is None else list(decode(member.args.value)[0])
    return [*given, *(decode(trigger.value) for trigger in member.inputs if trigger.value is not None)]


def walk(task: Task, took_ms: float = 0.1, fails: int = -1) -> tuple[Outcome, list[int]]:
    """Run the functions of a task, each of which returns its number and what it was given."""
    walked, now = Walk(task, unread), 5.0
    for node, _, _ in walked:
        member = walked.member()
        assert member.id.node == node
        failure = Failure("user", "no") if node == fails else None
        value = None if failure else encode([node, *inputs(member)])
        walked.take(Outcome(value, failure, now, now + took_ms))
        now += took_ms
    outcome = walked.outcome()
    return outcome, [step.node for step in unfolded(outcome.steps or [])]


@st.composite
def graphs(draw: st.DrawFn) -> Plan:
    """A DAG with one sink: each node but the last feeds some later ones."""
    size = draw(st.integers(2, 7))
    edges = [
        (node, target)
        for node in range(size - 1)
        for target in sorted(draw(st.sets(st.integers(node + 1, size - 1), min_size=1)))
    ]
    return plan_of(size, draw(st.permutations(edges)))


@given(graphs())
def test_a_walk_gives_each_function_what_the_dag_says(plan: Plan) -> None:
    topology = Topology.of(plan)
    args = {node: Args(encode(((f"to {node}",), {}))) for node in topology.sources}
    expected: dict[int, Any] = {}
    for node in topology.order:
        fixed = [f"to {node}"] if node in topology.sources else []
        expected[node] = [node, *fixed, *(expected[source] for source in topology.preds[node])]
    outcome, ran = walk(task_of(plan, args))
    assert outcome.value is not None
    assert decode(outcome.value) == expected[topology.sink]
    assert sorted(ran) == list(range(len(plan.nodes)))


@given(graphs(), st.data())
def test_each_function_has_its_references_as_of_its_turn_up_to_the_first_that_is_missing(
    plan: Plan, data: st.DataObject
) -> None:
    order = Topology.of(plan).order
    referring = data.draw(st.sets(st.sampled_from(order)))
    missing = data.draw(st.sets(st.sampled_from(order))) & referring
    ran: list[int] = []

    def read(task: Task, keys: list[str]) -> list[Any]:
        return [None if int(key) in missing else LWW(len(ran), "c1", encode(key)) for key in keys]

    walked = Walk(task_of(plan, {node: holed(str(node)) for node in referring}), read)
    for node, _, _ in walked:
        expected = {0: LWW(len(ran), "c1", encode(str(node)))} if node in referring else None
        assert walked.member().resolved == expected
        walked.take(Outcome(encode(node), None, 0.0, 0.1))
        ran.append(node)
    assert ran == list(itertools.takewhile(lambda node: node not in missing, order))
    assert (walked.outcome().given is None) == (not missing)


def test_references_that_take_long_to_decode_have_the_rest_run_apart() -> None:
    task = task_of(plan_of(3, [(0, 2), (1, 2)]), {0: holed("a"), 1: holed("b")})
    walked = Walk(task, lambda task, keys: [LWW(1, "c1", encode(7))])
    for _ in walked:
        walked.take(Outcome(encode(1), None, 10.0, 10.1, decode_ms=5.0))
    assert walked.outcome().given == {0: encode(1)}


@given(graphs(), st.floats(0.1, 3.0))
def test_what_is_given_back_is_all_that_the_rest_needs(plan: Plan, took_ms: float) -> None:
    topology = Topology.of(plan)
    outcome, ran = walk(task_of(plan, {}), took_ms)
    if outcome.given is None:
        assert len(ran) == len(plan.nodes)
        return
    assert outcome.value is None
    left = set(range(len(plan.nodes))) - set(ran)
    assert left
    assert outcome.given.keys() == {source for node in left for source in topology.preds[node]} - left


@given(graphs())
def test_what_a_function_gave_is_kept_only_until_all_that_it_feeds_have_run(plan: Plan) -> None:
    succs, walked, ran = Topology.of(plan).succs, Walk(task_of(plan, {}), unread), set()
    for node, _, _ in walked:
        assert walked.values.keys() == {each for each in ran if not ran.issuperset(succs[each])}
        walked.take(Outcome(encode("large"), None, 0.0, 0.0))
        ran.add(node)


@pytest.mark.parametrize(
    ("level", "met", "goes_apart"),
    [
        ("dsrr", {"k": {}}, False),
        ("dsrr", {}, True),
        ("dsc", {"k": {}}, True),
        ("atomic", {"k": {}}, False),
        ("atomic", {}, True),
    ],
)
def test_one_that_is_to_read_a_key_again_as_it_was_stays_one_task(
    level: str, met: dict[str, Any], goes_apart: bool
) -> None:
    task = task_of(plan_of(2, [(0, 1)]), {})
    task.session, task.met = Session(level), met
    assert walk(task, took_ms=50.0)[1] == ([0] if goes_apart else [0, 1])


def test_a_function_that_is_given_numbers_has_them_as_a_task_of_its_own() -> None:
    task = task_of(plan_of(3, [(0, 2), (1, 2)]), {})
    task.args = numbers_in_one({0: (1, None), 2: (2.5,)})
    assert decode(walk(task)[0].value) == [2, 2.5, [0, 1, None], [1]]


def test_a_step_is_ready_when_its_last_input_is_there() -> None:
    outcome, _ = walk(task_of(plan_of(3, [(0, 2), (1, 2)]), {}), took_ms=0.5)
    assert [step.ready for step in unfolded(outcome.steps or [])] == [5.0, 5.0, 6.0]


@given(graphs())
def test_one_step_stands_for_all_and_unfolds_to_what_each_function_did(plan: Plan) -> None:
    topology, walked, gave = Topology.of(plan), Walk(task_of(plan, {}), unread), {}
    for turn, (node, _) in enumerate(zip(topology.order, walked, strict=True)):
        value = encode("x" * node)
        gave[node] = Outcome(value, None, 6.0 + turn, 6.125 + turn, decode_ms=turn / 8)
        walked.take(gave[node])
    expected = []
    for node, own in gave.items():
        arrivals = [Arrival(each, gave[each].value.nbytes, gave[each].ended) for each in topology.preds[node]]
        ready = max((each.at for each in arrivals), default=5.0)
        intake = Intake(own.decode_ms, arrivals) if arrivals else None
        expected.append(Step(node, "e1", ready, own.started, own.ended, intake=intake, version=1 + node))
    steps = unpack(pack(Result(1, 0, None, walked.outcome().steps))).steps
    assert len(steps) == 1
    assert unfolded(steps) == expected
    assert times_of(steps) == times_of(expected) == [0.125] * len(expected)


@pytest.mark.parametrize("shown", [{"stdout": "out"}, {"stderr": "err"}, {"figures": [b"png"]}])
def test_what_a_function_prints_or_shows_is_in_its_own_step(shown: dict[str, Any]) -> None:
    walked = Walk(task_of(plan_of(3, [(0, 1), (1, 2)]), {}), unread)
    for node, _, _ in walked:
        walked.take(Outcome(encode(node), None, 6.0, 6.1, **(shown if node == 1 else {})))
    [(name, what)] = shown.items()
    assert [getattr(step, name) or None for step in walked.outcome().steps] == [None, what, None]


def test_after_a_failure_nothing_runs() -> None:
    outcome, ran = walk(task_of(plan_of(4, [(0, 3), (1, 3), (2, 3)]), {}), fails=1)
    assert outcome.failure == Failure("user", "no")
    assert ran == [0, 1]


# ---------------------------------------------------------------- which DAGs


def test_a_dag_is_fusible_if_its_functions_ask_nobody() -> None:
    world = World()
    world.hello("e1", "e2")
    world.register("c1", fn("a"), fn("b"), fn("c", library=True), fn("d", batching=True))
    world.register("c1", fn("e", kind="class", library_init=True), fn("f", asks=True))
    world.register("c1", fn("g", timeout=1.0))
    for name, functions in (
        ("plain", "ab"),
        ("asks", "ac"),
        ("waits", "ad"),
        ("may ask", "ae"),
        ("indirectly", "af"),
        ("has a limit of its own", "ag"),
    ):
        world.define("c1", dag(name, functions, functions))
        assert world.lease("c1", name, kind="dag").plan.fusible == (functions in ("ab", "ag"))
    assert not world.lease("c1", "a").plan.fusible
    world.register("c1", fn("h", library=True, library_use="nothing"))
    world.define("c1", dag("only takes it", "ah", "ah"))
    assert world.lease("c1", "only takes it", kind="dag").plan.fusible


@pytest.mark.parametrize(("timeout", "retries"), [(None, 0), (1.0, 1), (1.0, 0)])
def test_a_late_step_is_not_to_cost_the_calls_before_it_their_only_chance(timeout: Any, retries: int) -> None:
    world = World()
    world.hello("e1")
    world.register("c1", fn("a", retries=retries), fn("b", timeout=timeout))
    world.define("c1", dag("chain", "ab", "ab"))
    assert world.lease("c1", "chain", kind="dag").plan.fusible == (timeout is None or retries > 0)


@pytest.mark.parametrize(("storing", "fusible"), [("", True), ("a", False), ("b", False), ("abcd", False)])
def test_of_dags_that_use_the_store_only_chains_are_fusible(storing: str, fusible: bool) -> None:
    world = World()
    world.hello("e1", "e2")
    world.register("c1", *(fn(name, library=name in storing, library_use="store") for name in "abcd"))
    world.define("c1", dag("diamond", "abcd", "ab", "ac", "bd", "cd"))
    assert world.lease("c1", "diamond", kind="dag").plan.fusible == fusible
    world.define("c1", dag("chain", "abcd", "ab", "bc", "cd", "ad"))
    assert world.lease("c1", "chain", kind="dag").plan.fusible


# ---------------------------------------------------------------- the executor

JOIN = executors.JOIN


@pytest.fixture
def executor() -> executors.Bench:
    return executors.Bench()


def call_whole(executor: executors.Bench, *numbers: int, output_key: str | None = None) -> list[Any]:
    header = Header("c1", numbers[0], 0, -JOIN, ["e1"], output_key=output_key)
    args = in_one({0: Args(encode(((1,), {}))), 1: Args(encode(((2,), {})))})
    message: Any = Call(header, 0, args)
    if len(numbers) > 1:
        message = Calls(header, list(numbers), [0] * len(numbers), [args] * len(numbers))
    effects: list[Any] = executor.tell("c1", message)
    return effects


def run_whole(executor: executors.Bench) -> list[Any]:
    tasks = list(executor.core.running)
    effects: list[Any] = executor.take(Ran(tasks, [walk(task)[0] for task in tasks]))
    return effects


def test_a_whole_dag_is_one_task_with_a_step_for_each_function(executor: executors.Bench) -> None:
    (execute,) = [each for each in call_whole(executor, 1) if isinstance(each, Execute)]
    assert isinstance(execute.tasks[0].function, Fused)
    peer, result = executors.one(run_whole(executor), Result)
    assert (peer, decode(result.value)) == ("c1", [2, [0, 1], [1, 2]])
    steps = unfolded(result.steps)
    assert [(step.node, step.executor, step.version) for step in steps] == [
        (0, "e1", 1),
        (1, "e1", 1),
        (2, "e1", 1),
    ]
    assert [arrival.source for arrival in steps[2].intake.arrivals] == [0, 1]
    assert executors.one(call_whole(executor, 1), Result)[1] == result, "a repetition has it sent again"


def test_a_whole_dag_writes_its_output_key_before_its_result_is_sent(
    executor: executors.Bench,
) -> None:
    call_whole(executor, 1, output_key="k")
    effects = run_whole(executor)
    _, put = executors.one(effects, Put)
    assert (put.key, executors.messages(effects, Result)) == ("k", [])
    _, result = executors.one(executor.tell("node", PutReply(put.req, 0, 1)), Result)
    assert (result.value, result.floor, len(unfolded(result.steps))) == (put.lattice.value, {"node": 1}, 3)
    assert executor.core.tasks == {}


def test_one_that_is_cancelled_meanwhile_gives_nothing(executor: executors.Bench) -> None:
    call_whole(executor, 1, output_key="k")
    _, put = executors.one(run_whole(executor), Put)
    executor.tell("c1", Cancel("c1", 1, 0, 1))
    assert executors.messages(executor.tell("node", PutReply(put.req, 0, 1)), Result) == []


def test_nothing_is_written_of_one_that_goes_apart(executor: executors.Bench) -> None:
    call_whole(executor, 1, output_key="k")
    [task] = executor.core.running
    effects = executor.take(Ran([task], [walk(task, took_ms=100.0)[0]]))
    assert (executors.messages(effects, Put), list(executors.one(effects, Result)[1].given)) == ([], [0])


def test_a_whole_dag_waits_for_the_key_that_its_source_refers_to(executor: executors.Bench) -> None:
    executor.tell("node", Pin([], [executors.plan(9, ["f", "g"], [(1, 0)])]))
    effects = executor.tell("c1", Call(Header("c1", 1, 0, -9, ["e1"]), 0, in_one({1: holed("k")}, 1)))
    assert executors.executed(effects) == []
    get = executors.one(effects, Get)[1]
    assert (get.keys, get.wait) == (["k"], True)
    lattice = LWW(1, "c1", encode(7))
    executor.tell("node", GetReply(get.req, [Entry(0, lattice)], 1))
    walked = Walk(executor.core.running[0], unread)
    resolved = []
    for _ in walked:
        resolved.append(walked.member().resolved)
        walked.take(Outcome(encode(1), None, 0.0, 0.1, decode_ms=0.5))
    assert resolved == [{0: lattice}, None]
    source, sink = unfolded(walked.outcome().steps)
    assert (source.intake, sink.intake.misses) == (Intake(0.5, misses=1), 0)


def test_it_runs_as_it_was_if_a_function_is_replaced_meanwhile(executor: executors.Bench) -> None:
    executor.tell("node", Pin([], [executors.plan(9, ["f", "g"], [(0, 1)])]))
    effects = executor.tell("c1", Call(Header("c1", 1, 0, -9, ["e1"]), 0, in_one({0: holed("k")}, 0)))
    executor.tell("node", Unpin([("g", 1)]))
    reply = GetReply(executors.one(effects, Get)[1].req, [Entry(0, LWW(1, "c1", encode(7)))], 1)
    assert executors.executed(executor.tell("node", reply)) == [["c1.1.0.0"]]
    assert [member.version for member in executor.core.running[0].function.members] == [1, 1]


@pytest.mark.parametrize(("each_ms", "is_whole"), [(0.019, True), (0.021, False)])
def test_a_large_dag_has_more_time_until_it_is_taken_apart(
    executor: executors.Bench, each_ms: float, is_whole: bool
) -> None:
    executor.tell("node", Pin([FunctionSpec(node.function, 1, b"") for node in LARGE.nodes], [LARGE]))
    executor.tell("c1", Call(Header("c1", 1, 0, -LARGE.number, ["e1"]), 0, in_one({})))
    walked = Walk(executor.core.running[0], unread)
    for _ in walked:
        walked.take(Outcome(encode(1), None, 0.0, each_ms))
    assert (walked.outcome().given is None) == is_whole


def test_what_is_missing_of_a_whole_dag_is_fetched() -> None:
    executor = executors.Bench()
    plan = executors.plan(9, ["f", "new"], [(0, 1)])
    header = Header("c1", 1, 0, -9, ["e1"])
    effects = executor.tell("c1", Call(header, 0, in_one({})))
    assert executors.one(effects, Fetch)[1] == Fetch([], [9])
    effects = executor.tell("node", Pin([], [plan]))
    assert executors.one(effects, Fetch)[1] == Fetch([("new", 1)], [])
    effects = executor.tell("node", Pin([FunctionSpec("new", 1, b"")], []))
    assert executors.executed(effects) == [["c1.1.0.0"]]


@pytest.mark.parametrize(
    ("missing", "kind"), [("#9", "DagNotFound"), ("new@1", "FunctionNotFound"), ("other@1", None)]
)
def test_a_whole_dag_fails_if_a_part_of_it_is_no_longer_kept(missing: str, kind: str | None) -> None:
    executor = executors.Bench()
    executor.tell("node", Pin([], [executors.plan(9, ["f", "new"], [(0, 1)])]))
    executor.tell("c1", Call(Header("c1", 1, 0, -9, ["e1"]), 0, in_one({})))
    results = executors.messages(executor.tell("node", Pin(missing=[missing])), Result)
    assert [result.failure.kind for _, result in results] == ([kind] if kind else [])


def test_functions_that_are_dropped_are_not_kept_in_a_whole(executor: executors.Bench) -> None:
    call_whole(executor, 1)
    run_whole(executor)
    executor.tell("node", Unpin([("g", 1)]))
    assert executor.core.dropped() == [("g", 1)]
    assert executors.one(call_whole(executor, 2), Fetch)[1] == Fetch([("g", 1)], [])
    assert -JOIN not in executor.core.catalog.plans


def test_a_whole_goes_with_its_plan(executor: executors.Bench) -> None:
    call_whole(executor, 1)
    run_whole(executor)
    executor.tell("node", Unpin([], [JOIN]))
    assert list(executor.core.catalog.functions.values()) == executors.FUNCTIONS
    assert executors.one(call_whole(executor, 2), Fetch)[1] == Fetch([], [JOIN])


def test_a_whole_dag_can_go_elsewhere_and_is_named_by_its_functions(executor: executors.Bench) -> None:
    call_whole(executor, 1, 2, 3)
    effects = executors.shed(executor, "e4", "e5")
    given = executors.messages(effects, Handover)
    assert [(peer, message.header.number) for peer, message in given] == [("e4", 2), ("e5", 3)]
    assert [message.number for _, message in executors.messages(effects, Moved)] == [2, 3]
    other = executors.Bench()
    effects = other.tell("e1", given[1][1])
    assert executors.executed(effects) == [["c1.3.0.0"]]
