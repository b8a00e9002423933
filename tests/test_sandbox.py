"""The sandbox by itself; what it makes of user code is tested with real processes."""

from __future__ import annotations

import asyncio
import io
import math
import os
import pickle
import sys
import threading
import time
import weakref
from types import SimpleNamespace
from unittest.mock import Mock

import numpy as np
import pytest

from cloudburst_runtime.client.fusing import in_one
from cloudburst_runtime.executor import figures, races
from cloudburst_runtime.executor.fusion import Fused, Walk, count
from cloudburst_runtime.executor.printed import Streams
from cloudburst_runtime.executor.sandbox import LONG_MS, Sandbox
from cloudburst_runtime.executor.tasks import Known, Task
from cloudburst_runtime.laps import unfolded
from cloudburst_runtime.lattices import LWW
from cloudburst_runtime.messages import (
    Args,
    Context,
    DagNode,
    Failure,
    FunctionSpec,
    Header,
    Inline,
    Plan,
    Ref,
)
from cloudburst_runtime.runs import Counter
from cloudburst_runtime.values import Value, decode, encode

HAPPENED: list[str] = []


@pytest.fixture(autouse=True)
def streams_restored(monkeypatch):
    for stream in ("stdout", "stderr"):  # the sandbox takes them over
        monkeypatch.setattr(sys, stream, getattr(sys, stream))


class Noticed:
    def __reduce__(self):
        HAPPENED.append("encoded")
        return int, ()


def takes_long():
    time.sleep(2 * LONG_MS / 1000)
    return Noticed()


@pytest.mark.parametrize(
    ("long_ms", "in_a_row", "expected"),
    [(LONG_MS, False, ["told", "encoded"]), (LONG_MS, True, ["encoded"]), (math.inf, False, ["encoded"])],
)
def test_a_long_run_is_told_of_before_its_result_is_encoded_unless_that_waits(
    long_ms, in_a_row, expected, monkeypatch
):
    monkeypatch.setattr("cloudburst_runtime.executor.sandbox.LONG_MS", long_ms)
    HAPPENED.clear()
    sandbox = Sandbox(SimpleNamespace(), Streams(100), soon=lambda task: HAPPENED.append("told"))
    header, function = Header("c1", 1, 0, 1, ["e1"]), FunctionSpec("f", 1, pickle.dumps(takes_long))
    task = Task(header.task(0), header, args=Args(encode(((), {}))), node=DagNode("f"), function=function)
    assert sandbox.run_one(task, in_a_row).failure is None
    assert expected == HAPPENED


def test_it_is_at_a_task_until_the_result_is_encoded(monkeypatch):
    sandbox, seen = Sandbox(SimpleNamespace(), Streams(100)), []
    monkeypatch.setattr(Noticed, "__reduce__", lambda self: (seen.append(sandbox.at_task) or int, ()))
    header, function = Header("c1", 1, 0, 1, ["e1"]), FunctionSpec("f", 1, pickle.dumps(takes_long))
    sandbox.run_one(
        Task(header.task(0), header, args=Args(encode(((), {}))), node=DagNode("f"), function=function)
    )
    assert (seen, sandbox.at_task) == ([True], False)


@pytest.mark.parametrize("late", [None, Failure("CallTimeout", "late")])
@pytest.mark.parametrize("timeout", [None, 2.0])
def test_only_user_code_with_a_limit_is_timed_and_gives_nothing_if_it_was_late(timeout, late):
    HAPPENED.clear()
    sandbox = Sandbox(SimpleNamespace(), Streams(100))
    sandbox.stopwatch = SimpleNamespace(
        start=lambda tasks, seconds, now: HAPPENED.append(seconds),
        stop=lambda task, now: HAPPENED.append("stopped") or late,
    )
    header = Header("c1", 1, 0, 1, ["e1"])
    function = FunctionSpec("f", 1, pickle.dumps(Noticed), timeout=timeout)
    task = Task(header.task(0), header, args=Args(encode(((), {}))), node=DagNode("f"), function=function)
    failure = sandbox.run_one(task).failure
    assert failure == (late if timeout else None)
    assert [*([timeout, "stopped"] if timeout else []), *([] if failure else ["encoded"])] == HAPPENED


# ---------------------------------------------------------------- batches


def run_batch(batching, *requests, cancelled=()):
    """The outcomes of requests, as (args, kwargs), that have waited together."""
    function = FunctionSpec("f", 1, pickle.dumps(batching))
    headers = [Header("c1", number, 0, 1, ["e1"]) for number in range(len(requests))]
    tasks = [
        Task(header.task(0), header, args=Args(encode(request)), node=DagNode("f"), function=function)
        for header, request in zip(headers, requests, strict=True)
    ]
    for task in tasks:
        task.batching, task.cancelled = True, task.id.number in cancelled
    return Sandbox(SimpleNamespace(), Streams(100)).run(tasks)


def with_all(xs):
    return [xs] * len(xs)


@pytest.mark.parametrize(("cancelled", "served"), [([0], [1, 2]), ([1], [0, 2]), ([0, 1, 2], [])])
def test_what_is_cancelled_before_its_batch_begins_is_left_out(cancelled, served):
    outcomes = run_batch(with_all, *(((x,), {}) for x in range(3)), cancelled=cancelled)
    gave = [outcome.failure.kind if outcome.failure else decode(outcome.value) for outcome in outcomes]
    assert gave == ["CallCancelled" if x in cancelled else served for x in range(3)]


class Series:
    """As that of pandas: ``[]`` looks for a label, and ``iloc`` for a position."""

    def __init__(self, labels):
        self.by_label = {label: 10 * label for label in labels}
        self.iloc = list(self.by_label.values())

    def __len__(self):
        return len(self.iloc)

    def __getitem__(self, label):
        return self.by_label[label]


@pytest.mark.parametrize("labels", [[3, 2, 1, 0], [7, 8, 9]])
def test_results_with_labels_are_dealt_out_by_position(labels):
    outcomes = run_batch(Series, *(((label,), {}) for label in labels))
    assert [decode(outcome.value) for outcome in outcomes] == [10 * label for label in labels]


class Frame:
    """As that of pandas, of integers and fractions: a row has one type."""

    columns = ("id", "score")

    def __init__(self, ids, kind=float):
        self.ids, self.iloc = ids, [(kind(each), 0.5) for each in ids]
        self.dtypes = SimpleNamespace(nunique=lambda: 2)

    def astype(self, kind):
        return Frame(self.ids, int if kind is object else kind)

    def __len__(self):
        return len(self.ids)

    def __getitem__(self, column):
        raise KeyError(column)


def test_the_rows_of_a_frame_keep_their_integers():
    outcomes = run_batch(Frame, ((2**53 + 1,), {}), ((7,), {}))
    assert [decode(outcome.value) for outcome in outcomes] == [(2**53 + 1, 0.5), (7, 0.5)]


def one_result():
    return ["one"]


def test_requests_without_arguments_are_served_one_by_one():
    assert [decode(outcome.value) for outcome in run_batch(one_result, ((), {}), ((), {}))] == ["one"] * 2


class Immeasurable(Series):
    def __len__(self):
        raise ArithmeticError("no length")


def test_results_that_cannot_be_taken_apart_fail_their_batch():
    outcomes = run_batch(Immeasurable, ((1,), {}), ((2,), {}))
    assert [outcome.failure.message for outcome in outcomes] == ["no length"] * 2


class Spoiled:
    def __reduce__(self):
        return int, ("no number",)


ROWS = np.zeros((4, 20_000))


def scaled(xs, by=None):
    HAPPENED.append(f"{len(xs)} at once")
    ROWS[: len(xs)] = np.multiply(xs, by or 1)[:, None]
    return ROWS[: len(xs)]


@pytest.mark.parametrize("spoiled_at", [0, 2])
def test_a_request_does_not_fail_by_the_arguments_of_those_that_wait_with_it(spoiled_at):
    HAPPENED.clear()
    requests = [((1,), {}), ((2,), {"by": 10}), ((3, 100), {}), ((4,), {}), ((5,), {"by": 10})]
    requests.insert(spoiled_at, ((Spoiled(),), {}))
    outcomes = run_batch(scaled, *requests)
    assert len({(outcome.started, outcome.ended) for outcome in outcomes}) == 1, "a replay knows it by that"
    assert "no number" in outcomes.pop(spoiled_at).failure.message
    assert [decode(outcome.value)[-1] for outcome in outcomes] == [1, 20, 300, 4, 50]
    assert HAPPENED == ["2 at once", "2 at once", "1 at once"]


# ---------------------------------------------------------------- a DAG as one task

KEPT = np.zeros(1000)
SEEDED: list[int] = []


def first(*args, **kwargs):
    return [args, kwargs]


def last(*given):
    KEPT[:] += 1
    print("last")
    return repr(given), os.getcwd(), SEEDED


def gives_a_tuple(given):
    return given, 2


def changes_its_input(given):
    given.clear()


def gives_what_it_keeps(given):
    return KEPT


def gives_a_lock(given):
    return threading.Lock()


async def waits(given):
    await asyncio.sleep(0)
    return given


def prints(given):
    print("out")


def complains(given):
    print("err", file=sys.stderr)


def takes_stdout(given):
    sys.stdout = io.StringIO()


def shows(given):
    figures.shown.append(b"png")


def moves(given):
    os.chdir("/")


def fails(given):
    print("before")
    raise ValueError(given)


def exits(given):
    sys.exit(3)


def stop():
    raise StopIteration


class Stops:
    def __reduce__(self):
        return stop, ()


def gives_what_stops(given):
    return Stops()


def gives_a_number(*given, two=0.5):
    return len(given) + two


def takes_nothing():
    return 1


def whole(middle, first=first):
    """A task of ``first >> middle >> last``, where the last has what the first gives as well."""
    functions, here = (first, middle, last), Context(cwd=os.getcwd())
    nodes = [DagNode(function.__name__) for function in functions]
    members = [FunctionSpec(each.__name__, 1, pickle.dumps(each), context=here) for each in functions]
    plan = Plan(9, "whole", nodes, [1] * 3, [(0, 1), (1, 2), (0, 2)], fusible=True)
    header = Header("c1", 1, 0, -9, ["e1"])
    args = in_one({0: Args(encode(((1,), {"two": 2}))), 2: Args(encode((("fixed",), {})))})
    return Task(header.task(0), header, args=args, function=Fused.of(Known.of(plan), members, "e1", math.inf))


def one_by_one(sandbox, task):
    walk = Walk(task, lambda task, keys: None)
    for _ in walk:
        walk.take(sandbox.run_one(walk.member(), True))
    return walk.outcome()


def all_but_times(run, task):
    KEPT[:] = 0
    SEEDED.clear()
    seeds = SimpleNamespace(for_loading=lambda *_: None, for_task=lambda task: SEEDED.append(task.id.node))
    sandbox = Sandbox(SimpleNamespace(), Streams(100), seeds)
    sandbox.streams.take()
    run(sandbox, task)  # it loads the functions
    outcome = run(sandbox, task)
    steps = [
        (
            step.node,
            step.stdout,
            step.stderr,
            step.figures,
            step.intake and [(each.source, each.nbytes) for each in step.intake.arrivals],
        )
        for step in unfolded(outcome.steps)
    ]
    failure = outcome.failure
    if failure is not None and failure.exception is not None:  # once Dask is imported, its pickle has frames
        failure.exception = encode(decode(failure.exception).with_traceback(None))
    return outcome.value and decode(outcome.value), failure, steps


@pytest.mark.parametrize(
    "middle",
    [
        *(gives_a_number, gives_a_tuple, changes_its_input, gives_what_it_keeps, gives_a_lock, waits),
        *(prints, complains, takes_stdout, shows, moves, fails, exits, takes_nothing),
    ],
)
@pytest.mark.parametrize("begins", [first, gives_a_number])
def test_functions_do_in_one_task_what_they_do_one_by_one(begins, middle, monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    together, apart = whole(middle, begins), whole(middle, begins)
    assert all_but_times(Sandbox.run_one, together) == all_but_times(one_by_one, apart)


@pytest.mark.parametrize("copy", [True, False])
@pytest.mark.parametrize("middle", [gives_a_tuple, changes_its_input, fails])
def test_so_they_do_with_references_and_what_other_calls_gave(middle, copy):
    def holed():
        task, hole = whole(middle, gives_what_it_gets), encode(((None, 5), {"two": None}))
        source = Args(hole, [Ref(0, "k", copy)], [Inline("two", encode("awaited"))])
        task.args = in_one({2: Args(encode(((None,), {})), [], [Inline(0, encode((8, 9)))]), 0: source})
        task.resolved = {0: LWW(1, "c1", encode("stored"))}
        return task

    value, failure, _ = told = all_but_times(Sandbox.run_one, holed())
    assert told == all_but_times(one_by_one, holed())
    assert failure is not None or all(part in repr(value) for part in ("stored", "awaited", "(8, 9)"))


def gives_what_it_gets(*given, **named):
    return [given, named]


@pytest.mark.parametrize(
    ("middle", "counted"),
    [(prints, [("first", 0), ("prints", 0), ("last", 0)]), (fails, [("first", 0), ("fails", 1)])],
)
def test_the_functions_that_have_run_in_one_task_are_counted(middle, counted):
    task, counter = whole(middle), Counter()
    count(task.function, Sandbox(SimpleNamespace(), Streams(100)).run_one(task), counter)
    told = {runs.name: (runs.count, runs.failed) for runs in counter.take(0.0)}
    assert told == {name: (1, failed) for name, failed in counted}


def test_an_input_that_cannot_be_decoded_is_not_left_out_whatever_it_raises():
    _, failure, _ = all_but_times(Sandbox.run_one, whole(gives_what_stops))
    assert type(decode(failure.exception)) is StopIteration


def test_of_a_dag_that_is_cancelled_no_further_function_begins():
    task = whole(prints)
    seeds = SimpleNamespace(
        for_loading=lambda *_: None, for_task=lambda member: setattr(task, "cancelled", member.id.node == 1)
    )
    outcome = Sandbox(SimpleNamespace(), Streams(100), seeds).run_one(task)
    assert outcome.failure.kind == "CallCancelled"
    assert [step.stdout for step in outcome.steps] == ["", ""]


@pytest.mark.parametrize("run", [Sandbox.run_one, one_by_one])
def test_a_result_that_there_is_no_memory_for_ends_its_dag(run, monkeypatch):
    def copied(value, writable):
        raise MemoryError

    monkeypatch.setattr(Value, "copied", copied)
    value, failure, steps = all_but_times(run, whole(gives_what_it_keeps))
    assert (value, type(decode(failure.exception)), len(steps)) == (None, MemoryError, 2)


WATCHED = []


def gives_what_is_watched(*given, **named):
    result = {1, 2}
    WATCHED[:] = [weakref.ref(result)]
    return result


def finds_it_gone(*given):
    assert WATCHED[0]() is None


def test_a_result_that_is_encoded_takes_no_memory_beside_its_copy_in_the_next_function():
    _, failure, _ = all_but_times(Sandbox.run_one, whole(finds_it_gone, gives_what_is_watched))
    assert failure is None


# ---------------------------------------------------------------- what cannot be loaded


class Unbuildable:
    """It takes the clock on, and fails as often as it is told."""

    now_ms = took_ms = 0.0
    tries = failures = 0

    def __init__(self):
        Unbuildable.now_ms += self.took_ms
        Unbuildable.tries += 1
        if self.tries <= self.failures:
            raise LookupError("no model")

    def run(self):
        return "built"


@pytest.fixture
def build(monkeypatch):
    """Runs a call of that class; by default one that has waited from the beginning."""
    for name, value in {"now_ms": 1000.0, "took_ms": 300.0, "tries": 0, "failures": math.inf}.items():
        monkeypatch.setattr(Unbuildable, name, value)
    monkeypatch.setattr("cloudburst_runtime.executor.sandbox.monotonic", lambda: Unbuildable.now_ms / 1000)
    function = FunctionSpec("f", 1, pickle.dumps((Unbuildable, (), {})), kind="class")
    sandbox = Sandbox(SimpleNamespace(), Streams(100))

    def run(record=False, **more):
        header, args = Header("c1", 1, 0, 1, ["e1"], record=record), Args(encode(((), {})))
        return sandbox.run_one(
            Task(header.task(0), header, args=args, node=DagNode("f"), function=function, **more)
        )

    return run


@pytest.mark.parametrize(("took_ms", "tries"), [(5000.0, 2), (60.0, 5), (0.0, 100)])
def test_a_slow_init_that_keeps_raising_is_not_run_for_each_call_that_has_waited_meanwhile(
    build, took_ms, tries
):
    Unbuildable.took_ms = took_ms
    failures = [build().failure for _ in range(100)]
    assert Unbuildable.tries == tries
    assert {repr(pickle.loads(failure.exception.data)) for failure in failures} == {"LookupError('no model')"}
    assert all(failure.traceback.startswith(failures[0].traceback) for failure in failures)
    assert ["not tried again" in failure.traceback for failure in failures].count(False) == tries


def test_an_init_that_raises_once_fails_one_call(build):
    Unbuildable.failures = 1
    assert [build().failure is None for _ in range(3)] == [False, True, True]


@pytest.mark.parametrize("other", [{"ready_at": 1500.0}, {"floor": {"node": 1}}, {"record": True}])
def test_an_init_is_tried_again_for_a_call_that_came_later_or_knows_more_or_is_recorded(build, other):
    Unbuildable.failures = 2
    assert all(build().failure for _ in range(5))
    assert decode(build(**other).value) == decode(build().value) == "built"


def test_failures_of_an_init_before_a_call_came_do_not_count_against_it(build):
    Unbuildable.failures = 3
    assert all(build().failure for _ in range(2))
    assert [build(ready_at=1599.0).failure is None for _ in range(2)] == [False, True]


def test_unloading_tells_how_much_shared_memory_it_has_left_in_the_garbage():
    sandbox = Sandbox(SimpleNamespace(), Streams(100), dropped=lambda: [("f", 1), ("f", 2), ("never", 1)])
    sandbox._loaded = {("f", version): SimpleNamespace(shared_bytes=100) for version in (1, 2)}
    sandbox.on_unloaded = Mock()
    sandbox._unload()
    assert (sandbox._loaded, sandbox.on_unloaded.call_args.args) == ({}, (200,))


@pytest.mark.parametrize(
    ("listed", "result", "is_invalid"),
    [
        (-1, np.int64(-1), True),
        (np.False_, False, True),
        (float("nan"), np.float64("nan"), True),
        (np.zeros(2), np.zeros(2), True),
        (np.zeros(2), np.arange(2.0), False),
        (np.zeros(1), np.zeros(2), False),
        (0, False, False),
        (0, np.float64(0), False),
        (None, np.zeros(2), False),
    ],
)
def test_an_invalid_result_is_known_also_as_numpy_has_it(listed, result, is_invalid):
    assert races.is_invalid(result, [encode(listed)]) is is_invalid
