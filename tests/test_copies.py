"""Further copies of what takes long to load: who asks for them, who is told to build, and what that does."""

import pytest
from msgspec.structs import replace

from cloudburst_runtime.effects import Timer
from cloudburst_runtime.executor import building, limits
from cloudburst_runtime.executor.rounds import Tallied, Tally
from cloudburst_runtime.executor.tasks import (
    Constructed,
    Leave,
    Measure,
    Measured,
    Op,
    Outcome,
    Ran,
    StillRunning,
)
from cloudburst_runtime.messages import (
    Args,
    Awaits,
    Build,
    Built,
    Convoy,
    Copies,
    Doing,
    Failure,
    Header,
    Load,
    Result,
    Revoke,
    Shed,
    Unpin,
    WantCopies,
)
from cloudburst_runtime.messages import Ran as Counted
from cloudburst_runtime.scheduler.copies import PAUSE_MS
from cloudburst_runtime.scheduler.reserve import RESERVE_MS
from cloudburst_runtime.values import encode
from tests.executor_bench import BATCH, CHAIN, SINGLE, Bench, executed, messages, one
from tests.scheduling import World, fn, receivers, sent, spawned

LOAD_MS = 1_000.0
F = [("f", 1)]
WANTED = WantCopies(F, LOAD_MS, along=["f"])
BUILD = Build(WANTED, 20_000.0)


class Host:
    """An executor that has loaded ``f``, whose runs take so long and use this share of a processor."""

    def __init__(self, share=0.0, plan=SINGLE, run_ms=100.0):
        self.bench, self.share, self.plan, self.run_ms = Bench(), share, plan, run_ms
        self.number, self.used_ms, self.asked = 0, 0.0, []
        self.call()
        self.end(LOAD_MS)
        while self.bench.core.running:
            self.end()

    def call(self, count=1):
        for _ in range(count):
            self.number += 1
            self.bench.call(self.number, self.plan, ("e1", "e1"), floor={"node": 0})

    def end(self, load_ms=0.0):
        bench, running = self.bench, list(self.bench.core.running)
        run_ms = 0.01 if running[0].function.name == "g" else self.run_ms
        bench.now += load_ms + run_ms
        self.used_ms += self.share * run_ms
        outcome = Outcome(encode(1), None, bench.now - run_ms, bench.now, load_ms=load_ms)
        effects = bench.take(Ran(running, [outcome] * len(running)))
        if Tally(for_rounds=False) in effects:
            self.asked += [each for _, each in messages(bench.take(Tallied(self.used_ms, 50, False)))]
        return sum(message.value is not None for _, message in messages(effects, Result))

    def serve(self, at_once, ms):
        """So many callers each make the next call when they have an answer."""
        until = self.bench.now + ms
        self.call(at_once)
        while self.bench.now < until:
            self.call(self.end())
        return self.asked


# ---------------------------------------------------------------- who asks


@pytest.mark.parametrize(("share", "computing"), [(0.0, False), (1.0, True)])
def test_when_calls_keep_waiting_for_as_long_as_a_load_takes_a_copy_is_asked_for_each(share, computing):
    assert Host(share).serve(4, LOAD_MS / 2) == []
    assert Host(share).serve(4, LOAD_MS) == [
        WantCopies(F, LOAD_MS, 3, ["f"], {"node": 0}, False, computing, 50)
    ]


def test_not_for_what_others_hand_over_which_they_do_only_when_it_is_free():
    host = Host(run_ms=20.0)
    for first in range(100, 400, 10):
        header, args = Header("c1", first, 0, SINGLE, ["e2"]), [Args(encode(((1,), {})))] * 10
        host.bench.tell("e2", Convoy(header, [*range(first, first + 10)], args, 1))
        while host.bench.core.running:
            host.end()
    assert host.asked == []


def test_not_again_while_these_are_built():
    assert [len(Host().serve(4, loads * LOAD_MS)) for loads in (2, 3)] == [1, 2]


def test_the_quick_functions_of_its_dag_are_to_come_along():
    [wanted] = Host(plan=CHAIN).serve(4, LOAD_MS)
    assert (wanted.functions, set(wanted.along)) == (F, {"f", "g"})


def test_batches_get_one_copy_at_a_time():
    host = Host(plan=BATCH, run_ms=400.0)
    for _ in range(4):
        host.call(8)
        host.end()
    assert [wanted.count for wanted in host.asked] == [1]


def bursts(size, pause_ms, count):
    host = Host()
    for _ in range(count):
        host.call(size)
        while host.bench.core.running:
            host.end()
        host.bench.now += pause_ms
    return host.asked


@pytest.mark.parametrize(
    ("size", "pause_ms", "count"), [(1, 0.0, 20), (50, 0.0, 1), (9, 3 * LOAD_MS, 20), (2, 0.8 * LOAD_MS, 20)]
)
def test_none_is_asked_for_one_call_at_a_time_a_burst_or_calls_that_seldom_meet(size, pause_ms, count):
    assert bursts(size, pause_ms, count) == []


def test_but_for_bursts_that_come_again_and_again():
    """A cell that was run each second took 820 ms for ever."""
    assert bursts(9, LOAD_MS, 2)


def test_and_for_two_callers_of_what_runs_for_most_of_a_load():
    """The call that waited had come just after the watch began, which so began anew with each run."""
    host = Host(run_ms=0.7 * LOAD_MS)
    host.call(2)
    for _ in range(3):
        host.end()
        host.bench.now += 1.0
        host.call()
    assert [wanted.count for wanted in host.asked] == [1]


@pytest.mark.parametrize(("running_ms", "is_asked"), [(100.0, False), (300.0, True)])
def test_a_model_that_reads_the_store_asks_for_help_only_if_it_may_wait_for_something(running_ms, is_asked):
    """With a reference among its arguments, one of four calls had another executor load it."""
    host = Host()
    host.call(3)
    host.bench.core.runner.mean_run_ms = 100.0
    host.bench.now += running_ms
    assert bool(messages(host.bench.take(Measured(0.0, looking=True)), Load)) == is_asked


def test_nor_of_a_function_that_waits_for_calls():
    host = Host()
    host.call()
    host.bench.take(Measured(0.0, calling=True))
    assert host.serve(4, 3 * LOAD_MS) == []


def test_clients_are_sent_elsewhere_only_once_there_may_be_copies():
    host = Host()
    host.call()
    loading, [task] = host.bench.core.load.loading, host.bench.core.running
    assert not loading.may_move(task)
    host.serve(3, LOAD_MS)
    assert loading.may_move(task)


# ---------------------------------------------------------------- who builds


def constructed(bench, failure=None, stdout=""):
    bench.now += LOAD_MS
    return bench.take(Constructed(Outcome(None, failure, 0.0, 0.0, stdout, load_ms=LOAD_MS)))


def test_a_builder_has_calls_kept_away_until_it_is_done_and_tells_only_the_node():
    bench = Bench()
    effects = bench.tell("node", BUILD)
    assert (len(executed(effects)), messages(effects)) == (1, [("node", Load(0, "loading f"))])
    assert bench.tell("node", BUILD) == []
    bench.now += 500.0
    assert Measure() in bench.take(Timer(building.TIMER))
    for calling in (False, True):  # which tells the node of a standstill
        told = Load(0, "loading f", calling=calling)
        assert messages(bench.take(Measured(0.0, calling=calling))) == [("node", told)]
    assert messages(bench.take(StillRunning("", ""))) == [("node", Doing("loading f"))]
    assert messages(bench.take(Op(bench.core.running[0], 1, "progress", (0.5, "")))) == []
    assert messages(constructed(bench)) == [("node", Built(F)), ("node", Load(0)), ("node", Doing(""))]
    assert bench.take(Timer(building.TIMER)) == []
    assert (bench.core.tasks, bench.core.load.loading.load_ms) == ({}, {F[0]: LOAD_MS})


def test_who_is_needed_or_lacks_the_function_refuses():
    busy, lately, lacking = Bench(), Host().bench, Bench()
    busy.call(1)
    lacking.tell("node", Unpin(F))
    for bench in (busy, lately, lacking):
        effects = bench.tell("node", BUILD)
        assert (executed(effects), messages(effects)) == ([], [("node", Built())])
    lately.now += LOAD_MS
    assert executed(lately.tell("node", BUILD))


def test_but_not_for_a_call_that_waits_for_its_input_or_a_model_that_is_seldom_at_work():
    """In a pool of two there never was a second copy then."""
    parked, seldom = Bench(), Host(run_ms=1.0).bench
    parked.call(1, CHAIN, ("e2", "e1"), node=1)
    seldom.now += 100.0
    assert parked.core.tasks
    assert all(executed(bench.tell("node", BUILD)) for bench in (parked, seldom))


def test_calls_that_come_all_the_same_are_handed_over_or_run_after_a_failure():
    bench = Bench()
    bench.tell("node", BUILD)
    bench.call(1)
    bench.call(2)
    bench.now += 100.0
    assert one(bench.take(Timer("held up")), Load)[1].queued == 2
    bench.tell("node", Shed(["e2"]))
    effects = constructed(bench, Failure("ValueError", "no model"))
    assert (one(effects, Built)[1], executed(effects)) == (Built(failed=True), [["c1.2.0.0"]])


def test_the_time_out_of_an_earlier_step_may_come_during_a_build():
    """That ended the thread which reads while user code runs."""
    bench = Bench()
    bench.tell("node", BUILD)
    assert bench.take(Timer(limits.TIMER)) == []


def test_one_whose_build_hangs_leaves():
    bench = Bench()
    bench.tell("node", BUILD)
    bench.now += BUILD.patience_ms
    assert bench.take(Timer(building.TIMER)) == [Leave()]


def test_the_first_recorded_call_tells_how_its_instance_was_built():
    bench = Bench()
    bench.tell("node", replace(BUILD, wanted=replace(WANTED, record=True)))
    bench.core.running[0].built = encode("instance")
    constructed(bench, stdout="built")
    bench.tell("node", replace(BUILD, wanted=replace(WANTED, functions=[("g", 1)], record=True)))
    constructed(bench, stdout="another, which is not to push it out")
    steps = []
    for number in (1, 2):
        bench.call(number, record=True)
        steps += one(bench.ran(), Result)[1].steps
    assert [(step.stdout, step.witness.built) for step in steps] == [
        ("built", encode("instance")),
        ("", None),
    ]


# ---------------------------------------------------------------- who is told to


def world_of(least=2, most=6, cores=2):
    world = World(executors_min=least, executors_max=most, cores=cores)
    world.hello(*spawned(world.effects))
    world.join("c1")
    world.register("c1", fn("f"), fn("g"))
    return world


def test_new_executors_build_and_are_in_leases_once_they_have_it():
    world = world_of()
    assert spawned(world.say("e1", replace(WANTED, count=2, along=["f", "g"]))) == ["e3", "e4"]
    assert receivers(world.hello("e3", "e4"), Build) == ["e3", "e4"]
    assert world.lease("c1", "f").placement == [["e1", "e2"]]
    assert sent(world.say("e4", Built(F)), Revoke)
    lease = world.lease("c1", "f")
    assert (lease.placement, lease.copies) == ([["e1", "e2", "e4"]], [Copies("f", 1, LOAD_MS, ["e1", "e4"])])
    assert world.lease("c1", "g").placement == lease.placement
    world.exit("e4")
    assert world.lease("c1", "f").copies[0].executors == ["e1"]


def test_where_the_pool_cannot_grow_those_are_asked_in_turn_that_seem_idle():
    world = world_of(4, 4)
    world.say("e2", Doing("g"))
    world.wait(1)
    for name in ("e3", "e4", "e3"):
        assert receivers(world.say("e1", WANTED), Build) == [name]
        world.say(name, Built())
        world.wait(1)


def test_an_executor_that_is_kept_for_awaited_calls_builds_no_caller():
    """It was the only idle one, and so the one to be asked. Then callers had all, and nothing went on."""
    world, waits = world_of(2, 8), Load(99, "f", ["f"], 99, calling=True, called=["g"])
    world.hello(*spawned(world.say("e1", waits) + world.say("e1", waits)))
    world.wait(300)
    given = {name for shed in sent(world.say("e1", waits), Shed) for name in shed.to}
    [kept] = {f"e{number}" for number in range(2, 9)} - given
    for name in given:
        world.say(name, Doing("f"))
    assert receivers(world.say("e1", WANTED), Build) == []
    assert receivers(world.say("e1", WantCopies([("g", 1)], LOAD_MS, along=["g", "f"])), Build) == [kept]
    world.say(kept, Built([("g", 1)]))
    assert kept in world.lease("c1", "g").placement[0]
    assert kept not in world.lease("c1", "f").placement[0]


def builders_of_copies(world, count=2):
    return receivers(world.hello(*spawned(world.say("e1", replace(WANTED, count=count)))), Build)


def build_and_use(world, builders):
    for name in builders:
        world.say(name, Built(F))
        world.say(name, Counted([]))


def test_no_executor_is_started_for_a_copy_that_it_would_be_kept_from():
    """It would leave unused, and the next one build it again."""
    world = world_of(2, 8)
    world.say("c1", Awaits("f", "function", "g", None))
    for _ in range(4):
        build_and_use(world, builders_of_copies(world))
        world.wait(2 * RESERVE_MS)
    assert len(world.core.pool.executors) == len(world.lease("c1", "f").placement[0]) == 7


def test_but_one_is_though_it_is_the_last_if_the_others_are_there_for_other_functions():
    world = world_of(2, 8)
    world.say("c1", Awaits("f", "function", "h", None))
    for count in (2, 2, 1):
        started = spawned(world.say("e1", WantCopies([("g", 1)], LOAD_MS, count, along=["g"])))
        for name in receivers(world.hello(*started), Build):
            world.say(name, Built([("g", 1)]))
            world.say(name, Counted([]))
    assert spawned(world.say("e1", WANTED)) == ["e8"]


def test_a_copy_of_what_has_become_a_caller_is_not_used_and_prevents_no_other():
    world = world_of(2, 8)
    for _ in range(2):
        build_and_use(world, builders_of_copies(world))
    builders = builders_of_copies(world)
    world.say("c1", Awaits("f", "function", "g", None))
    build_and_use(world, builders[:1])
    world.say("e8", Built(F))
    assert world.lease("c1", "f").placement[0] == [f"e{number}" for number in range(1, 8)]
    world.exit("e3")
    build_and_use(world, builders_of_copies(world, 1))
    assert "e9" in world.lease("c1", "f").placement[0]


def test_where_all_have_a_queue_calls_go_to_those_that_do_not_build():
    """A call of 2 ms waited for the rest of the build, a second."""
    world = world_of(2, 2)
    assert receivers(world.say("e1", WANTED), Build) == ["e2"]
    world.say("e2", Load(0, "loading f"))
    world.say("e1", Load(3, "f", ["f"]))
    assert world.lease("c1", "g").placement == [["e1"]]
    world.say("e2", Built(F))
    assert world.lease("c1", "g").placement == [["e1", "e2"]]


def test_what_comes_to_wait_behind_a_build_is_handed_over_at_once():
    """Four calls whose key had come went one by one, each 200 ms after the last."""
    world = world_of(2, 2)
    world.say("e1", WANTED)
    world.wait(1_000)
    assert sent(world.say("e2", Load(4, "loading f", ["g"])), Shed) == [Shed(["e1"] * 4)]


@pytest.mark.parametrize(
    ("said", "new", "asked"),
    [({}, 2, []), ({"places": 1}, 1, []), ({"computing": True}, 0, ["e2"])],
)
def test_no_more_build_at_a_time_than_cores_and_memory_allow(said, new, asked):
    world = world_of(3, 32)
    effects = world.say("e1", replace(WANTED, count=20, **said))
    assert (len(spawned(effects)), receivers(effects, Build)) == (new, asked)


def test_no_more_come_while_some_are_built_or_have_not_been_used():
    world = world_of()
    world.say("e1", WANTED)
    world.hello("e3")
    assert world.say("e1", WANTED) == []
    world.say("e3", Built(F))
    assert world.say("e1", WANTED) == []
    world.say("e3", Counted())
    assert spawned(world.say("e1", WANTED)) == ["e4"]


@pytest.mark.parametrize("how", ["fails", "dies", "never answers"])
def test_after_a_build_that_went_wrong_there_is_a_pause(how):
    world = world_of()
    world.say("e1", WANTED)
    world.hello("e3")
    if how != "never answers":
        world.say("e3", Built(failed=True)) if how == "fails" else world.exit("e3")
        assert world.say("e2", WANTED) == []
    assert world.say("e1", WANTED) == []
    assert world.lease("c1", "f").placement == [["e1", "e2"]]
    world.wait(2 * PAUSE_MS)
    assert spawned(world.say("e1", WANTED)) == ["e4"]


def test_a_version_that_is_replaced_is_not_copied_and_its_copies_count_for_nothing():
    world = world_of()
    world.say("e1", WANTED)
    world.hello("e3")
    world.acknowledge(world.register("c1", replace(fn("f"), payload=b"another")))
    world.say("e3", Built(F))
    assert world.lease("c1", "f").placement == [["e1", "e2"]]
    assert world.say("e1", WANTED) == []
    world.say("e2", replace(WANTED, functions=[("f", 2)]))
    assert world.lease("c1", "f").copies == [Copies("f", 2, LOAD_MS, ["e2"])]
