"""Many calls of one DAG, whose tasks are handed about over connections that are slow and lose nothing."""

import random
from collections import Counter, defaultdict, deque

import pytest

from cloudburst_runtime.client.calls import CancelCall, Resolve
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Received, Send, Timer
from cloudburst_runtime.executor import reception, waiting
from cloudburst_runtime.executor.core import ExecutorCore
from cloudburst_runtime.executor.tasks import Measured, Outcome, Ran
from cloudburst_runtime.ids import NODE, HybridClock
from cloudburst_runtime.messages import Args, Call, Cancel, FunctionSpec, Header, Pin, Probe, Shed, Trigger
from cloudburst_runtime.values import encode
from cloudburst_runtime.wire import pack, unpack
from tests.client_bench import PLANS, Bench
from tests.executors import ARGS, NAMES

KEPT = 2
LARGE = Args(encode((("x" * Config().riding_bytes_max,), {})))


class Cluster:
    """The cores of a client and of executors that remember little; calls are sent to ``places``."""

    def __init__(self, target, places=NAMES[:2], **options):
        self.target, self.places, self.options = target, places, options
        self.client, config = Bench(), Config(outputs_kept_max=KEPT)
        self.cores = {name: ExecutorCore(config, name, HybridClock(0)) for name in NAMES}
        self.wires = defaultdict(deque)
        self.results, self.runs, self.count = [], [], 0
        functions = [FunctionSpec(node.function, 1, b"") for node in PLANS[target].nodes]
        for name in NAMES:
            self.take(name, Received(NODE, Pin(functions, [PLANS[target]])))

    def call(self, count=1):
        for _ in range(count):
            self.count += 1
            effects = self.client.submit(self.count, self.target, **self.options)
            self.carry("c1", effects if self.count > 1 else self.client.place(effects, self.places))

    def carry(self, name, effects):
        for effect in effects:
            if isinstance(effect, Send) and effect.peer != NODE:
                self.wires[name, effect.peer].append(pack(effect.message))
            elif isinstance(effect, Resolve):
                self.results.append(effect.result)

    def take(self, name, event):
        core = self.cores.get(name, self.client.core)
        self.carry(name, core.handle(event, self.client.now))
        core.validate()

    def read(self, wire, most):
        for _ in range(min(most, len(self.wires[wire]))):
            self.take(wire[1], Received(wire[0], unpack(self.wires[wire].popleft())))

    def read_all(self):
        while any(self.wires.values()):
            for wire in list(self.wires):
                self.read(wire, 1)

    def end(self, name, **outcome):
        if tasks := list(self.cores[name].running):
            self.runs += [(name, task.id.number, task.id.node) for task in tasks]
            self.take(name, Ran(tasks, [Outcome(encode(0), None, 0.0, 5.0, **outcome)] * len(tasks)))

    def finish(self):
        self.read_all()
        while any(core.running for core in self.cores.values()):
            for name in NAMES:
                self.end(name)
            self.read_all()

    def shed(self, name, other, count):
        self.take(name, Received(NODE, Shed([other] * count)))

    def stir(self, luck):
        """Anything may happen next; some connections are far slower than others."""
        name, other = luck.sample(NAMES, 2)
        pick = luck.random()
        if pick < 0.65:
            self.read(luck.choice(list(self.wires)), luck.choice((1, 1, 3, 30)))
        elif pick < 0.85:
            self.end(name)
        elif pick < 0.95:
            self.shed(name, other, luck.choice((1, 3, 12)))
        else:
            self.carry("c1", self.client.tick(60.0))
            self.take(name, Timer(reception.TIMER))


SHAPES = [
    ("f", {}),
    ("p", {}),
    ("wide", {}),
    ("wide", {"args": {"a": ARGS, "c": ARGS}}),
    ("wide", {"args": {"a": ARGS, "c": LARGE}}),
    ("wide", {"pinned": {"c": encode(0)}}),
    ("two", {"args": {"a": ARGS}}),
]


@pytest.mark.parametrize("seed", range(8))
@pytest.mark.parametrize(("target", "options"), SHAPES)
def test_no_call_is_made_again_however_its_tasks_move(target, options, seed):
    cluster, luck = Cluster(target, **options), random.Random(seed)
    cluster.call(30)
    for _ in range(700):
        cluster.stir(luck)
    cluster.finish()
    assert [(result.attempt, result.failure) for result in cluster.results] == [(0, None)] * 30
    assert set(Counter(run[1:] for run in cluster.runs).values()) == {1}
    assert not any(cluster.client.core.load.values())


def test_moves_are_forgotten_once_their_calls_have_ended():
    cluster = Cluster("f", ["e1"])
    publishing = cluster.cores["e1"].operations.publishing
    publishing.on_ended = lambda *_: pytest.fail("a record may be all that there is of a write")
    for _ in range(30):
        cluster.call(3)
        cluster.read_all()
        cluster.shed("e1", "e2", 2)
        cluster.finish()
    assert KEPT <= len(cluster.cores["e1"].past.moved) <= 2 * KEPT


def test_a_late_input_does_not_begin_a_race_again_that_was_won_many_tasks_ago():
    cluster = Cluster("race")

    def feed(number, source):
        header = Header("c1", number, 0, PLANS["race"].number, ["e2", "e2", "e1"])
        cluster.take("e1", Received("e2", Trigger(header, source, 2, encode(0), {})))
        cluster.end("e1")

    for number in range(1, 10 * KEPT):
        feed(number, 0)
    feed(1, 1)
    assert cluster.runs.count(("e1", 1, 2)) == 1


def race():
    """One call, of which a is to run on e1, b on e2, and the race on e3."""
    cluster = Cluster("race", NAMES[:3], args={"a": ARGS, "b": ARGS})
    cluster.call()
    cluster.read_all()
    return cluster


def many_races(cluster):
    """Each is won before its other input has come."""
    for _ in range(10 * KEPT):
        cluster.call()
        cluster.read_all()
        cluster.end("e1")
        cluster.read_all()
        cluster.end("e3")
        cluster.finish()


@pytest.mark.parametrize("end", ["won", "cancelled", "won, and its cancel is lost"])
def test_a_late_input_does_not_begin_a_race_again_whose_call_has_ended_long_ago(end):
    cluster = race()
    cluster.end("e2")
    late = cluster.wires.pop(("e2", "e3"))
    cluster.end("e1")
    if end == "cancelled":
        cluster.read_all()
        cluster.take("c1", CancelCall(1))
    cluster.read_all()
    cluster.end("e3")
    if end.endswith("lost"):
        cluster.read(("e3", "c1"), 1)
        cluster.wires["c1", "e3"].clear()
    cluster.finish()
    many_races(cluster)
    cluster.wires["e2", "e3"] += late
    cluster.finish()
    assert cluster.runs.count(("e3", 1, 2)) == 1
    assert not cluster.cores["e3"].tasks
    assert len(cluster.cores["e3"].past.moved) <= 2 * KEPT


@pytest.mark.parametrize("is_lost", [False, True])
def test_a_race_begins_whose_call_is_under_way_though_many_later_ones_have_ended(is_lost):
    cluster = race()
    for number in range(2, 10 * KEPT):
        cluster.take("e3", Received("c1", Cancel("c1", number, 0)))
    cluster.end("e2")
    cluster.read(("e2", "e3"), 1)
    if is_lost:
        cluster.wires["e3", "c1"].clear()
        cluster.take("e3", Timer(waiting.TIMER))
    cluster.read_all()
    cluster.end("e3")
    cluster.read_all()
    assert [(result.attempt, result.failure) for result in cluster.results] == [(0, None)]


def test_a_question_overtakes_no_input_that_waits_for_company():
    cluster = Cluster("wide")
    header = Header("c1", 1, 0, PLANS["wide"].number, ["e1"] * 4 + ["e2"])
    cluster.take("e1", Received("c1", Call(header, 0, ARGS)))
    for _ in range(2):
        cluster.end("e1")
    assert not cluster.wires["e1", "e2"]
    cluster.take("e1", Received("c1", Probe(header, 0, 0, 2)))
    assert [unpack(sent).asked for sent in cluster.wires["e1", "e2"]] == [0, 2]


# ---------------------------------------------------------------- what goes along


def helped(cluster):
    """What e3 runs, as (call, node), when it is given two of three calls."""
    cluster.call(3)
    cluster.read_all()
    cluster.shed("e1", "e3", 2)
    cluster.finish()
    return [(number, node) for name, number, node in cluster.runs if name == "e3"]


@pytest.mark.parametrize(
    ("options", "nodes"),
    [
        ({}, [0, 1, 2, 3, 4]),
        ({"args": {"a": ARGS, "c": ARGS}}, [0, 1, 2, 3, 4]),
        ({"args": {"a": ARGS, "c": LARGE}}, [0, 1, 3]),
        ({"pinned": {"c": encode(0)}}, [0]),
    ],
)
def test_what_only_a_source_leads_to_goes_along_and_runs_before_the_next_source(options, nodes):
    cluster = Cluster("wide", ["e1"], **options)
    cluster.call()
    cluster.finish()
    assert helped(cluster) == [(number, node) for number in (3, 4) for node in nodes]


@pytest.mark.parametrize(("has_run", "along"), [(True, ["b", "c", "d", "e"]), (False, [])])
def test_the_scheduler_is_told_what_would_go_along(has_run, along):
    cluster = Cluster("wide", ["e1"])
    if has_run:
        cluster.call()
        cluster.finish()
    cluster.call(3)
    cluster.read_all()
    effects = cluster.cores["e1"].handle(Measured(0.0), 500.0)
    [load] = [each.message for each in effects if isinstance(each, Send)]
    assert (load.functions, sorted(load.along)) == (["a"], along)


def test_a_function_that_has_not_run_yet_stays():
    assert helped(Cluster("p", ["e1"])) == [(2, 0), (3, 0)]


def test_so_does_a_new_version_of_one_that_has(monkeypatch):
    cluster = Cluster("p", ["e1"])
    cluster.call()
    cluster.finish()
    monkeypatch.setattr(PLANS["p"], "versions", [1, 2])
    for name in NAMES:
        cluster.take(name, Received(NODE, Pin([FunctionSpec("b", 2, b"")], [PLANS["p"]])))
    assert helped(cluster) == [(3, 0), (4, 0)]


def test_a_function_that_took_long_to_load_stays():
    cluster = Cluster("p", ["e1"])
    cluster.call()
    cluster.read_all()
    cluster.end("e1")
    cluster.end("e1", load_ms=2_000.0)
    assert helped(cluster) == [(3, 0), (4, 0)]


@pytest.mark.parametrize(("calling", "has_gone"), [(True, False), (False, True)])
def test_so_does_one_that_has_waited_for_calls_of_its_own(calling, has_gone):
    """It might take an executor that is kept for these."""
    cluster = Cluster("p", ["e1"])
    cluster.call()
    cluster.read_all()
    cluster.end("e1")
    cluster.take("e1", Measured(0.0, calling=calling))
    cluster.end("e1")
    assert ((3, 1) in helped(cluster)) == has_gone


@pytest.mark.parametrize(("is_fusible", "executors"), [(True, 1), (False, 2)])
def test_branches_stay_together_where_all_are_busy_unless_they_may_talk(monkeypatch, is_fusible, executors):
    monkeypatch.setattr(PLANS["wide"], "fusible", is_fusible)
    cluster = Cluster("wide")
    cluster.call()
    cluster.client.core.load.update(e1=50, e2=50)
    cluster.call()
    spread = [len(set(call.header.schedule)) for call in cluster.client.core.calls.values()]
    assert spread == [2, executors]
