"""What a call costs does not grow with how much there is: bytecodes are counted, no time is taken.

The benchmarks show the same in microseconds, which depend on which processes share a processor as well.
"""

from __future__ import annotations

import gc
import os
import sys
from collections.abc import Callable, Iterator
from fractions import Fraction
from itertools import pairwise
from pathlib import Path
from types import FrameType, ModuleType
from typing import Any

import pytest

from cloudburst_nb.beside import beside_modules
from cloudburst_runtime.anna import tiers
from cloudburst_runtime.anna.replica import ReplicaCore
from cloudburst_runtime.by_value import BY_VALUE
from cloudburst_runtime.client.calls import CancelCall, OwnedCall, Resolve, SendNow, Submit
from cloudburst_runtime.client.core import ClientCore
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Received, Send
from cloudburst_runtime.executor.core import ExecutorCore
from cloudburst_runtime.executor.tasks import Execute, Measured, Outcome, Ran
from cloudburst_runtime.ids import HybridClock
from cloudburst_runtime.lattices.wrap import delta
from cloudburst_runtime.messages import (
    Args,
    Call,
    Cancel,
    DagNode,
    DagSpec,
    Fetch,
    FunctionSpec,
    Header,
    Lease,
    Load,
    Message,
    Moved,
    Pin,
    Place,
    Placed,
    Plan,
    Put,
    Ref,
    Result,
    Shed,
)
from cloudburst_runtime.scheduler.pool import Executor
from cloudburst_runtime.scheduler.reserve import Reserve
from cloudburst_runtime.values import encode
from tests.scheduling import World, fn

ROW = 64
"""Calls that are counted together: what comes once in many calls is in it in the same share."""
EXTRA = 1.1
"""How much more a call may take among many: of the order of what the row does not divide evenly."""


@pytest.fixture(autouse=True)
def uncollected() -> Iterator[None]:
    """What waits, waits to the end: collections would look at a hundred thousand calls time and again."""
    gc.disable()
    yield
    gc.enable()


def bytecodes(action: Callable[[], object]) -> int:
    """How many bytecodes an action executes, in all Python functions that it calls."""
    count = 0

    def local(frame: FrameType, event: str, arg: object) -> Any:
        nonlocal count
        frame.f_trace_opcodes = True
        count += event == "opcode"
        return local

    before, collects = sys.gettrace(), gc.isenabled()
    gc.disable()  # it may call functions, such as Hypothesis' own
    sys._getframe().f_trace_opcodes = True  # Python 3.12 tells of none unless some frame has asked before
    sys.settrace(local)
    try:
        action()
    finally:
        sys.settrace(before)
        if collects:
            gc.enable()
    return count


def plan(number: int) -> Plan:
    """That of function ``f0``, ``f1``, …"""
    return Plan(number, f"f{number}", [DagNode(f"f{number}")], [1], [])


def sent(effects: list[Any]) -> list[Message]:
    return [effect.message for effect in effects if isinstance(effect, Send)]


class Caller:
    """A client that has leases on so many functions, and calls under way."""

    def __init__(self, functions: int = 1) -> None:
        self.core = ClientCore(Config(), "c1", HybridClock(0), lambda: 0.5)
        self.core.start(0.0)
        self.submitted = self.ended = 0
        for number in range(functions):
            (place,) = sent(self.submit(number))
            assert isinstance(place, Place)
            self.tell("node", Placed(place.req, Lease(plan(number), [["e1"]], "locality", number + 1)))
            self.end()

    def tell(self, peer: str, message: Message) -> list[Any]:
        return self.core.handle(Received(peer, message), 0.0)

    def submit(self, function: int = 0) -> list[Any]:
        self.submitted += 1
        args = {None: Args(encode(((1,), {})))}
        call = OwnedCall(self.submitted, "function", f"f{function}", args, plain=True)
        return self.core.handle(Submit(call), 0.0)

    def end(self) -> None:
        """The call that has been under way longest has its result."""
        self.ended += 1
        effects = self.tell("e1", Result(self.ended, 0, encode(1), [], None))
        assert [effect.number for effect in effects if isinstance(effect, Resolve)] == [self.ended]

    def go_on(self) -> None:
        """As many further calls as end."""
        for _ in range(ROW):
            self.submit()
        self.core.handle(SendNow(), 0.0)
        for _ in range(ROW):
            self.end()


class Runner:
    """An executor that has so many functions, and calls that wait."""

    def __init__(self, functions: int = 1) -> None:
        self.core = ExecutorCore(Config(), "e1", HybridClock(0))
        self.core.start(0.0)
        numbers = range(functions)
        specs = [FunctionSpec(f"f{number}", 1, b"") for number in numbers]
        self.tell("node", Pin(specs, [plan(number) for number in numbers]))
        self.called = 0

    def tell(self, peer: str, message: Message) -> list[Any]:
        return self.core.handle(Received(peer, message), 0.0)

    def call(self, *keys: str) -> list[Any]:
        self.called += 1
        args = Args(encode(((1,), {})), [Ref(0, key) for key in keys])
        return self.tell("c1", Call(Header("c1", self.called, 0, 0, ["e1"]), 0, args))

    def ran(self) -> None:
        outcome = Outcome(encode(1), None, 0.0, 0.0)
        self.core.handle(Ran(list(self.core.running), [outcome] * len(self.core.running)), 0.0)

    def go_on(self) -> None:
        """As many further calls as run."""
        for _ in range(ROW):
            self.call()
        left = ROW
        while left > 0:
            left -= len(self.core.running)
            self.ran()


def test_bytecodes_are_counted_in_all_that_is_called() -> None:
    def loop(times: int) -> None:
        for _ in range(times):
            abs(times)

    few, many = bytecodes(lambda: loop(10)), bytecodes(lambda: loop(1_000))
    assert 50 < many / few < 100


@pytest.mark.parametrize("side", [Caller, Runner])
def test_a_call_costs_the_same_among_ten_thousand_functions(side: type[Caller | Runner]) -> None:
    one, hundred, many = (bytecodes(side(functions).go_on) for functions in (1, 100, 10_000))
    assert one <= hundred * EXTRA
    assert hundred <= one * EXTRA
    assert many <= one * EXTRA


def test_a_call_costs_the_client_the_same_while_a_hundred_thousand_are_under_way() -> None:
    costs = []
    for flight in (0, 1_000, 100_000):
        caller = Caller()
        for _ in range(flight):
            caller.submit()
        caller.core.handle(SendNow(), 0.0)
        costs.append(bytecodes(caller.go_on))
    assert max(costs) <= costs[0] * EXTRA


def test_a_call_costs_the_executor_the_same_while_a_hundred_thousand_wait() -> None:
    costs = []
    for waiting in (0, 1_000, 100_000):
        runner = Runner()
        begun = [runner.call() for _ in range(waiting)]
        assert sum(isinstance(effect, Execute) for effects in begun for effect in effects) == min(waiting, 1)
        runner.go_on()  # from now on they run in rows
        costs.append(bytecodes(runner.go_on))
    assert max(costs) <= costs[0] * EXTRA


def test_to_register_a_function_costs_the_same_among_thousands_that_were_called() -> None:
    costs = []
    for functions in (10, 3_000):
        world = World()
        world.hello("e1", "e2")
        world.join("c1")
        names = [f"f{number}" for number in range(functions)]
        world.register("c1", *map(fn, names))
        for name in names:
            world.lease("c1", name)
        nodes, edges = list(map(DagNode, names)), list(pairwise(range(functions)))
        world.define("c1", DagSpec("all", nodes, edges))
        world.lease("c1", "all", kind="dag")
        costs.append(bytecodes(lambda world=world: world.register("c1", *(fn(f"g{n}") for n in range(ROW)))))
    assert max(costs) <= costs[0] * EXTRA


def test_to_move_calls_costs_the_scheduler_the_same_among_a_thousand_functions() -> None:
    costs = []
    for functions in (10, 1_000):
        world = World()
        world.hello("e1", "e2")
        world.join("c1")
        world.register("c1", *(fn(f"f{number}") for number in range(functions)))
        world.say("e1", Load(0, "f0"))
        costs.append(bytecodes(lambda world=world: world.say("e1", Load(5, "f0", ["f1"], 5))))
        assert Shed(["e2"]) in sent(world.effects)
    assert max(costs) <= costs[0] * EXTRA


def test_a_lease_that_stays_costs_a_report_of_load_the_same_among_dozens_of_executors() -> None:
    def cost(executors: int, leases: int) -> int:
        world = World(executors_min=executors, executors_max=executors)
        world.hello(*(f"e{number + 1}" for number in range(executors)))
        world.join("c1")
        world.say("e1", Load(0, "f0"))
        for number in range(leases):
            world.register("c1", fn(f"f{number}"))
            world.lease("c1", f"f{number}")
        return bytecodes(lambda: world.say("e1", Load(0, "f0")))

    few, many = (cost(executors, 2 * ROW) - cost(executors, ROW) for executors in (2, 32))
    assert many <= few * EXTRA


def test_to_define_a_dag_costs_the_same_among_thousands_that_were_called() -> None:
    def define(world: World, name: str) -> None:
        world.define("c1", DagSpec(name, [DagNode("f"), DagNode("g")], [(0, 1)]))

    costs = []
    for dags in (10, 2_000):
        world = World()
        world.hello("e1", "e2")
        world.join("c1")
        world.register("c1", fn("f"), fn("g"))
        for number in range(dags):
            define(world, f"d{number}")
            world.lease("c1", f"d{number}", kind="dag")
        costs.append(bytecodes(lambda world=world: define(world, "new")))
    assert max(costs) <= costs[0] * EXTRA


def test_calls_that_have_overtaken_their_plans_ask_for_each_once_whatever_comes_first() -> None:
    runner, numbers = Runner(), range(1, ROW + 1)
    calls = [Call(Header("c1", number, 0, number, ["e1"]), 0, Args(encode(((), {})))) for number in numbers]
    effects = [effect for call in calls for effect in runner.tell("c1", call)]
    for number in range(2 * ROW, 0, -1):
        effects += runner.tell("node", Pin([FunctionSpec(f"f{number}", 1, b"")], [plan(number)]))
    assert [each for each in sent(effects) if type(each) is Fetch] == [Fetch([], [n]) for n in numbers]
    assert len(runner.core.running) + len(runner.core.runner.queue) == ROW


def test_an_executor_looks_for_dropped_functions_only_where_there_are_some() -> None:
    few, many = (bytecodes(Runner(functions).core.dropped) for functions in (10, 10_000))
    assert few == many


@pytest.mark.parametrize("for_keys", [False, True], ids=["for their turn", "for keys"])
def test_to_cancel_a_call_costs_the_executor_the_same_among_thousands_that_wait(for_keys: bool) -> None:
    costs = []
    for waiting in (200, 10_000):
        runner = Runner()
        for number in range(waiting):
            runner.call(*([f"k{number}"] if for_keys else []))
        last = runner.called
        costs.append(
            bytecodes(
                lambda runner=runner, last=last: [
                    runner.tell("c1", Cancel("c1", last - number, 0, 1)) for number in range(ROW)
                ]
            )
        )
        runner.core.validate()
    assert max(costs) <= costs[0] * EXTRA


def test_to_cancel_a_call_compares_it_with_none_of_those_that_wait_for_a_lease() -> None:
    class Compared(OwnedCall):
        """A search in a list executes no bytecodes otherwise."""

        def __eq__(self, other: object) -> bool:
            return self is other

    costs = []
    for waiting in (200, 2_000):
        core = Caller(0).core
        for number in range(waiting):
            core.handle(Submit(Compared(number, "function", "f", {})), 0.0)
        costs.append(bytecodes(lambda core=core: [core.handle(CancelCall(n), 0.0) for n in range(ROW)]))
    assert max(costs) <= costs[0] * EXTRA


def test_a_handover_costs_the_client_the_same_behind_hundreds_of_older_calls() -> None:
    costs = []
    for older in (10, 900, 1_100):
        caller = Caller()
        for _ in range(older + ROW + 2):
            caller.submit()
        moves = [Moved(caller.submitted - back, 0, 0, "e2", 1) for back in reversed(range(ROW + 2))]
        for move in moves[:2]:
            caller.tell("e1", move)
        costs.append(bytecodes(lambda c=caller, rest=moves[2:]: [c.tell("e1", move) for move in rest]))
        assert caller.core.calls[caller.submitted].needs("e2")
    assert max(costs) <= costs[0] * EXTRA


def test_to_say_what_waits_costs_the_executor_the_same_among_tens_of_thousands() -> None:
    costs = []
    for waiting in (2_000, 20_000):
        runner = Runner()
        for _ in range(waiting):
            runner.call()
        costs.append(bytecodes(lambda runner=runner: runner.core.handle(Measured(1.0), 1_000.0)))
    assert max(costs) <= costs[0] * EXTRA


def test_a_put_into_a_map_costs_the_store_the_same_among_tens_of_thousands() -> None:
    def put(entries: int) -> int:
        replica = ReplicaCore(Config())
        for stamp, keys in enumerate([range(entries), [-1]], 1):
            replica.handle(
                Received("c1", Put(stamp, "k", delta(dict.fromkeys(keys, 0), "map", "c1", stamp))), 0.0
            )
        one = Received("c1", Put(3, "k", delta({-2: 0}, "map", "c1", 3)))
        return bytecodes(lambda: replica.handle(one, 0.0))

    assert put(20_000) < EXTRA * put(2_000)


@pytest.mark.parametrize("size", [20, 400], ids=["which stay", "which have left"])
def test_to_let_values_leave_memory_costs_the_store_the_same_among_thousands_of_keys(size: int) -> None:
    def cost(keys: int) -> int:
        replica = ReplicaCore(Config(memory_bytes_max=4_000))

        def put(prefix: str, count: int, text: str) -> None:
            for number in range(count):
                replica.handle(Received("c1", Put(1, f"{prefix}{number}", delta(text, None, "c1", 1))), 0.0)

        put("old", keys, "a" * size)
        return bytecodes(lambda: put("new", ROW, "b" * 400))

    assert cost(2_000) <= EXTRA * cost(200)


def test_a_step_of_values_that_leave_memory_costs_the_same_among_thousands_that_could(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(tiers, "STEP_BYTES", 2_000)

    def cost(keys: int) -> int:
        replica = ReplicaCore(Config(memory_bytes_max=400 * keys))

        def put(prefix: str, count: int, text: str) -> None:
            for number in range(count):
                stamped = delta(text, None, "c1", len(text))
                replica.handle(Received("c1", Put(1, f"{prefix}{number}", stamped)), 0.0)

        put("old", keys, "a")  # an earlier version, which is too small to leave
        put("old", keys, "a" * 400)
        return bytecodes(lambda: put("new", ROW, "b" * 400))

    assert cost(2_000) <= EXTRA * cost(200)


@pytest.mark.parametrize(("value", "package"), [((1, "text"), ""), (Fraction(1, 3), "project.")])
def test_to_encode_a_value_costs_the_same_beside_hundreds_of_modules(value: object, package: str) -> None:
    """Those of a package are looked for at once; none is, where the value names nothing."""
    costs = []
    encode(value)  # the first of a process makes a pickler
    for modules in (0, 300):
        BY_VALUE.set(map(ModuleType, ["project", *(f"{package}m{number}" for number in range(modules))]))
        costs.append(bytecodes(lambda: encode(value)))
    BY_VALUE.set([])
    assert costs[0] == costs[1]


def test_a_folder_is_looked_at_once_for_all_its_modules(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    looked: list[str] = []
    monkeypatch.setattr(os.path, "exists", lambda path: looked.append(path))
    names = [f"beside_{number}" for number in range(100)]
    for name in names:
        module = ModuleType(name)
        module.__file__ = str(tmp_path / "folder" / f"{name}.py")
        monkeypatch.setitem(sys.modules, name, module)
    assert {module.__name__ for module in beside_modules()} >= set(names)
    assert len(looked) == len(set(looked))


def test_where_no_function_makes_calls_the_reserve_looks_at_no_executor() -> None:
    def cost(count: int) -> int:
        reserve, executors = Reserve(count, 2), [Executor(f"e{n}", True) for n in range(count)]
        return bytecodes(lambda: reserve.look(executors, 0.0))

    assert cost(32) == cost(2)
