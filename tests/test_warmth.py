"""The steps of DAGs go where their functions are loaded, if those take long to load."""

from __future__ import annotations

from typing import Any

import pytest
from msgspec.structs import replace

from cloudburst_runtime.client import relief, silence, warmth
from cloudburst_runtime.client.calls import CancelCall, plan_key
from cloudburst_runtime.client.silence import MOMENT_MS, SILENT_LOAD
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Rouse, Send, Timer
from cloudburst_runtime.laps import course_of
from cloudburst_runtime.messages import (
    AskPlansDone,
    Call,
    Copies,
    Crowded,
    DagNode,
    Intake,
    Laps,
    Lease,
    Moved,
    Place,
    Placed,
    Plan,
    Result,
    Revoke,
    Step,
)
from cloudburst_runtime.values import encode
from tests import client_bench as clients

LOAD_MS = 1_000.0
AFTER = Config().fuse_after
BOTH = ("e1", "e2")


class Serving:
    """A client whose calls run as they were placed. The ``models`` take long where they are first run."""

    def __init__(
        self, models: str, run_ms: float = 50.0, places: tuple[str, ...] = BOTH, others_ms: float = 0.01
    ) -> None:
        self.bench = clients.Bench(fuse_branched_steps=0)
        self.models, self.run_ms, self.places = models, run_ms, places
        self.others_ms = others_ms
        self.built: list[tuple[str, str]] = []
        self.number = 0

    def begin(self, target: str, **options: Any) -> int:
        self.number += 1
        effects = self.bench.submit(self.number, target, **options)
        if any(type(effect) is Send and type(effect.message) is Place for effect in effects):
            self.bench.place(effects, self.places)
        return self.number

    def where(self, number: int) -> dict[str, str]:
        """The executor of each function."""
        call = self.bench.core.calls[number]
        assert call.header is not None
        nodes, schedule = clients.PLANS[call.target].nodes, call.header.schedule
        schedule = schedule * len(nodes) if self.is_fused(number) else schedule
        return {node.function: name for node, name in zip(nodes, schedule, strict=True)}

    def is_fused(self, number: int) -> bool:
        header = self.bench.core.calls[number].header
        return header is not None and header.plan < 0

    def end(self, number: int) -> dict[str, str]:
        where, steps = self.where(number), []
        for node, step in enumerate(where.items()):
            is_model = step[0] in self.models
            is_built = is_model and step not in self.built
            self.built += [step] if is_built else []
            intake = Intake(load_ms=LOAD_MS) if is_built else None
            run_ms = self.run_ms if is_model else self.others_ms
            steps.append(Step(node, step[1], 0.0, 0.0, run_ms, intake=intake))
        self.bench.tell("e1", Result(number, 0, encode("v"), steps))
        return where

    def call(self, target: str, **options: Any) -> dict[str, str]:
        return self.end(self.begin(target, **options))

    def hear_of_copy(self, target: str, function: str) -> None:
        """The next lease says that both executors have it."""
        plan, self.bench.serial = clients.PLANS[target], self.bench.serial + 1
        self.bench.tell("node", Revoke(1, [plan.number], self.bench.serial - 1))
        self.number += 1
        _, place = clients.one(self.bench.submit(self.number, target), Place)
        copies = [Copies(function, 1, LOAD_MS, list(BOTH))]
        lease = Lease(plan, [list(BOTH)] * len(plan.nodes), "locality", self.bench.serial, copies)
        self.bench.tell("node", Placed(place.req, lease))
        self.built += [(function, name) for name in BOTH if (function, name) not in self.built]
        self.end(self.number)


@pytest.fixture(autouse=True)
def _functions(monkeypatch: pytest.MonkeyPatch) -> None:
    for number, name in enumerate("bc", 10):
        monkeypatch.setitem(clients.PLANS, name, Plan(number, name, [DagNode(name)], [1], []))


@pytest.fixture(params=["fusible", "colocatable"])
def kept_together(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(clients.PLANS, "wide", replace(clients.PLANS["wide"], **{request.param: True}))


@pytest.mark.parametrize("model", "ab")
def test_calls_at_once_wait_where_the_model_is_and_so_do_their_light_steps(model: str) -> None:
    serving = Serving(model)
    serving.call("p")
    assert [serving.where(serving.begin("p")) for _ in range(4)] == [{"a": "e1", "b": "e1"}] * 4


@pytest.mark.parametrize("options", [{"timeout": 60.0}, {"urgent": True}], ids=str)
@pytest.mark.parametrize("target", ["b", "p"])
def test_so_have_calls_with_options(target: str, options: dict[str, Any]) -> None:
    serving = Serving("b")
    serving.call(target)
    assert {serving.where(serving.begin(target, **options))["b"] for _ in range(4)} == {"e1"}


@pytest.mark.parametrize("options", [{}, {"urgent": True}], ids=str)
@pytest.mark.parametrize("target", ["b", "p"])
def test_but_none_waits_for_an_executor_that_is_silent(target: str, options: dict[str, Any]) -> None:
    serving = Serving("b")
    serving.call(target)
    serving.bench.core.load["e1"] = SILENT_LOAD
    assert serving.where(serving.begin(target, **options))["b"] == "e2"


@pytest.mark.parametrize(
    ("target", "late_ms", "place"),
    [("p", LOAD_MS / 2, "e1"), ("p", 2 * LOAD_MS, "e2"), ("b", 2 * LOAD_MS, "e1")],
)
def test_nor_a_dag_for_one_that_is_late_for_longer_than_a_load(
    target: str, late_ms: float, place: str
) -> None:
    serving = Serving("b")
    serving.call(target)
    assert serving.where(serving.begin("c")) == {"c": "e1"}
    serving.bench.now += late_ms
    assert serving.where(serving.begin(target))["b"] == place


@pytest.mark.parametrize(("first", "then"), [("b", "p"), ("p", "b"), ("p", "wide")])
@pytest.mark.parametrize("is_leased", [False, True])
def test_what_one_call_has_loaded_is_known_to_all_with_that_function(
    first: str, then: str, is_leased: bool
) -> None:
    serving = Serving("b")
    if is_leased:
        serving.bench.result(serving.begin(then))
    serving.places = ("e2", "e1")
    assert serving.call(first)["b"] == "e2"
    serving.places = BOTH
    assert serving.call(then)["b"] == "e2"


def test_another_version_is_not_taken_for_loaded(monkeypatch: pytest.MonkeyPatch) -> None:
    serving = Serving("b", places=("e2", "e1"))
    serving.call("b")
    monkeypatch.setitem(clients.PLANS, "p", replace(clients.PLANS["p"], versions=[1, 2]))
    serving.places = BOTH
    assert serving.call("p")["b"] == "e1"


def test_where_no_executor_of_a_lease_has_it_any_will_do() -> None:
    serving = Serving("b")
    serving.call("p")
    serving.bench.tell("node", Revoke(1, [clients.PLANS["p"].number], 1))
    serving.places = ("e2", "e3")
    assert [serving.where(serving.begin("p"))["b"] for _ in range(2)] == ["e2", "e3"]


def test_one_call_after_the_other_never_has_it_loaded_again() -> None:
    serving = Serving("b")
    serving.call("b")
    places = [serving.call("two", args={}) for _ in range(100)]
    assert serving.built == [("b", "e1")]
    assert {where["a"] for where in places} == {"e2"}, "the other branch makes way, though it comes first"


@pytest.mark.parametrize("target", ["b", "p"])
def test_no_call_has_another_executor_load_it_but_calls_go_to_one_that_has_built_it(target: str) -> None:
    serving = Serving("b")
    serving.call(target)
    for _ in range(100):
        for number in [serving.begin(target) for _ in range(4)]:
            serving.end(number)
    assert serving.built == [("b", "e1")]
    serving.hear_of_copy(target, "b")
    assert {serving.where(serving.begin(target))["b"] for _ in range(2)} == set(BOTH)


def test_a_lease_tells_a_client_that_has_never_seen_it_load() -> None:
    bench, plan = clients.Bench(), clients.PLANS["b"]
    _, place = clients.one(bench.submit(1, "b"), Place)
    lease = Lease(plan, [list(BOTH)], "locality", 1, [Copies("b", 1, LOAD_MS, ["e2"])])
    assert clients.one(bench.tell("node", Placed(place.req, lease)), Call)[0] == "e2"


def test_a_client_that_is_in_the_way_goes_on_to_the_next_copy() -> None:
    serving = Serving("b", places=("e1", "e2", "e3"))
    serving.bench.result(serving.begin("b"))
    held = serving.bench.core.leases.held[plan_key(clients.PLANS["b"])]
    serving.bench.core.leases.note_run(held, [loading(0, "e2"), loading(0, "e3")])
    serving.bench.tell("e2", Crowded("e2", clients.PLANS["b"].number))
    assert serving.where(serving.begin("b")) == {"b": "e3"}


@pytest.mark.parametrize(("tasks", "expected"), [(19, "e1"), (21, "e2")])
def test_a_step_goes_there_at_once_if_it_is_done_sooner(tasks: int, expected: str) -> None:
    serving = Serving("b")
    serving.call("p")
    serving.bench.core.load["e1"] = tasks
    assert serving.call("p")["b"] == expected


@pytest.mark.parametrize("copied", "bc")
def test_branches_that_wait_for_each_other_on_one_executor_go_apart_with_a_copy(copied: str) -> None:
    serving = Serving("bc")
    assert serving.call("b")["b"] == serving.call("c")["c"]
    serving.hear_of_copy("wide", copied)
    assert all(where["b"] != where["c"] for where in [serving.call("wide") for _ in range(100)])
    assert len(serving.built) == 3


@pytest.mark.usefixtures("kept_together")
def test_a_short_dag_is_not_kept_together_while_no_executor_has_all_its_functions() -> None:
    serving = Serving("bc", run_ms=0.01)
    assert all(len(set(serving.call("wide").values())) == 2 for _ in range(100))
    assert serving.built == [("b", "e1"), ("c", "e2")]


@pytest.mark.usefixtures("kept_together")
def test_but_it_is_where_one_has() -> None:
    serving = Serving("c", run_ms=0.01)
    places = [set(serving.call("wide").values()) for _ in range(AFTER + 5)]
    assert places[AFTER:] == [{"e2"}] * 5
    assert serving.built == [("c", "e2")]


@pytest.mark.usefixtures("kept_together")
def test_and_on_another_one_too_once_that_has_built_it() -> None:
    serving = Serving("c", run_ms=0.4)
    for _ in range(AFTER):
        serving.call("wide")
    serving.hear_of_copy("wide", "c")
    places = [set(serving.where(serving.begin("wide")).values()) for _ in range(2)]
    assert places == [{"e1"}, {"e2"}]


def test_only_the_latest_functions_are_remembered(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(warmth, "FUNCTIONS_MAX", 2)
    slow = warmth.SlowFunctions()
    plans = [Plan(version, "f", [DagNode("f")], [version], []) for version in (1, 2, 3)]
    for plan in plans:
        assert slow.learn(plan, [loading(0)])
    assert [slow.of(plan) is not None for plan in plans] == [False, True, True]


def loading(node: int, executor: str = "e1") -> Step:
    return Step(node, executor, 0.0, 0.0, 1.0, intake=Intake(load_ms=LOAD_MS))


def test_a_call_that_stays_on_one_executor_weighs_all_its_functions_against_all_its_steps() -> None:
    slow, plan, steps = warmth.SlowFunctions(), clients.PLANS["p"], [loading(0), loading(1)]
    slow.learn(plan, steps)
    warmths = slow.of(plan)
    assert warmths is not None
    warmths.note(steps)
    assert [warmths.whole.choose(BOTH, {"e1": tasks, "e2": 1}, tasks=2) for tasks in (2001, 2002)] == [*BOTH]


def test_a_fused_call_tells_where_each_of_its_functions_is() -> None:
    slow, plan = warmth.SlowFunctions(), clients.PLANS["p"]
    slow.learn(plan, [loading(0)])
    warmths = slow.of(plan)
    assert warmths is not None
    laps = Laps(course_of([(0, 1, ()), (1, 1, (0,))]), [0.0, 0.1, 0.0, 5, 0.1, 0.2, 0.0, 5])
    warmths.note([Step(1, "e2", 0.0, 0.0, 0.2, laps=laps)])
    assert warmths.nodes[0].among(BOTH) == ["e2"]


def test_a_plan_that_has_one_such_function_may_turn_out_to_have_another() -> None:
    serving = Serving("b")
    serving.call("b")
    serving.bench.result(serving.begin("wide"))
    serving.models = "bc"
    assert serving.call("c")["c"] == serving.call("wide")["c"] == "e1"


@pytest.mark.usefixtures("kept_together")
def test_a_dag_is_kept_together_where_they_are_with_the_next_lease_too() -> None:
    serving = Serving("c", run_ms=0.01)
    for _ in range(AFTER):
        serving.call("wide")
    serving.bench.tell("node", Revoke(1, [clients.PLANS["wide"].number], 1))
    assert set(serving.call("wide").values()) == {"e2"}


def test_a_plan_that_is_done_is_forgotten_but_not_its_functions() -> None:
    serving = Serving("b", places=("e2", "e1"))
    serving.call("p")
    leases, plan = serving.bench.core.leases, clients.PLANS["p"]
    before = leases.held[plan_key(plan)].warmths
    serving.bench.tell("node", AskPlansDone([plan.number], 1))
    serving.places = BOTH
    assert serving.call("p")["b"] == "e2"
    assert leases.held[plan_key(plan)].warmths is not before


def test_other_policies_take_no_notice() -> None:
    bench, plan = clients.Bench(), clients.PLANS["b"]
    _, place = clients.one(bench.submit(1, "b"), Place)
    bench.tell("node", Placed(place.req, Lease(plan, [list(BOTH)], "round-robin", 1)))
    bench.tell("e1", Result(1, 0, encode("v"), [loading(0)]))
    peers = set()
    for number in (2, 3):
        peers.add(clients.one(bench.submit(number, "b"), Call)[0])
        bench.result(number)
    assert peers == set(BOTH)


def test_models_that_keep_an_executor_each_equally_busy_are_not_loaded_again() -> None:
    """The light steps before and after them made one executor seem to have more to do."""
    serving = Serving("bcd", places=("e1", "e2", "e3"))
    serving.call("wide")
    for _ in range(100):
        for number in [serving.begin("wide") for _ in range(3)]:
            serving.end(number)
    assert serving.built == [("b", "e1"), ("c", "e2"), ("d", "e3")]


@pytest.mark.parametrize("how", ["ends", "is cancelled", "moves"])
def test_light_steps_count_for_as_long_as_they_are_there(how: str) -> None:
    serving = Serving("b", run_ms=2 * LOAD_MS)
    serving.call("p")
    number = serving.begin("p")
    if how == "moves":
        serving.bench.tell("e1", Moved(number, 0, 0, "e2", 1))
    elif how == "ends":
        serving.end(number)
    else:
        serving.bench.take(CancelCall(number))
    if how != "moves":
        serving.begin("c")
    assert serving.where(serving.begin("b"))["b"] == "e2", "e1 has a call, and to load is worth less than one"


@pytest.mark.parametrize(("model", "other"), ["ab", "ba"])
def test_a_long_step_beside_a_model_goes_where_there_is_least_to_do(model: str, other: str) -> None:
    serving = Serving(model, others_ms=20.0)
    serving.call("p")
    assert [serving.where(serving.begin("p")) for _ in range(2)] == [
        {model: "e1", other: "e1"},
        {model: "e1", other: "e2"},
    ]


def test_a_light_step_does_not_follow_a_model_to_where_it_may_not_run() -> None:
    serving = Serving("b")
    serving.call("p")
    serving.bench.core.leases.held[plan_key(clients.PLANS["p"])].lease.placement[0][:] = ["e2"]
    assert serving.call("p") == {"a": "e2", "b": "e1"}


def test_light_branches_go_apart_for_there_may_be_many() -> None:
    serving = Serving("a", places=("e1", "e2", "e3"))
    serving.call("wide")
    where = serving.call("wide")
    assert {where[name] for name in "bcd"} == {"e1", "e2", "e3"}


def test_a_fused_call_is_not_unfolded_where_all_is_known(monkeypatch: pytest.MonkeyPatch) -> None:
    slow, plan = warmth.SlowFunctions(), clients.PLANS["p"]
    slow.learn(plan, [loading(0)])
    warmths = slow.of(plan)
    assert warmths is not None
    warmths.note([loading(0)])
    monkeypatch.delattr(warmth, "unfolded")
    warmths.note([Step(1, "e1", 0.0, 0.0, 0.25, laps=Laps(b"", []))])
    assert warmths.whole.run_ms == 0.25


def test_models_that_compete_go_apart_wherever_they_are_loaded() -> None:
    serving = Serving("ab", places=("e1", "e2", "e3"))
    assert serving.call("b") == {"b": "e1"}
    assert serving.call("race", args={}) == {"a": "e1", "b": "e2", "c": "e3"}


@pytest.mark.parametrize(("after_ms", "expected"), [(1.0, "e1"), (2 * MOMENT_MS, "e2")])
@pytest.mark.parametrize("options", [{}, {"plain": True}, {"urgent": True}], ids=str)
def test_an_executor_has_a_moment_to_read_a_cancel_before_another_one_loads_it(
    options: dict[str, Any], after_ms: float, expected: str
) -> None:
    serving = Serving("b")
    serving.call("b")
    serving.bench.core.dispatcher.silence._has_read = lambda peer: False
    serving.bench.take(CancelCall(serving.begin("b")))
    serving.bench.now += after_ms
    assert serving.where(serving.begin("b", **options))["b"] == expected


@pytest.mark.parametrize(("after_ms", "expected"), [(1.0, "e1"), (2 * MOMENT_MS, "e2")])
def test_so_has_one_that_is_roused_because_calls_wait_there(after_ms: float, expected: str) -> None:
    serving = Serving("b")
    serving.call("b")
    serving.bench.core.dispatcher.silence._has_read = lambda peer: False
    for _ in range(2):
        serving.begin("b")
    serving.bench.now += relief.LOOK_MS
    assert Rouse("e1") in serving.bench.take(Timer(relief.TIMER))
    serving.bench.now += after_ms
    assert serving.where(serving.begin("b"))["b"] == expected


def test_one_that_stays_silent_has_no_further_moment_when_it_is_looked_at_again() -> None:
    serving = Serving("b")
    serving.call("b")
    serving.bench.core.dispatcher.silence._has_read = lambda peer: False
    serving.bench.take(CancelCall(serving.begin("b")))
    serving.bench.now += silence.PATIENCE_MS
    serving.bench.take(Timer(silence.TIMER))
    assert serving.where(serving.begin("b"))["b"] == "e2"


def test_a_lease_that_is_narrowed_still_goes_by_it() -> None:
    serving = Serving("b", places=("e1", "e2", "e3"))
    serving.call("b")
    serving.bench.core.leases.narrow(BOTH)
    assert {serving.where(serving.begin("b"))["b"] for _ in range(3)} == {"e1"}
