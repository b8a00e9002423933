"""Rounds of calls of which none waits for long: more executors are asked for if they are blocked."""

import pytest

from cloudburst_runtime.effects import SetTimer, Timer
from cloudburst_runtime.executor.rounds import Tallied, Tally
from cloudburst_runtime.messages import FunctionSpec, Load, Pin, Shed
from tests.executor_bench import BATCH, JOIN, SINGLE, Bench, messages, plan
from tests.scheduling import World, fn, sent, spawned


class Rounds(Bench):
    """An executor whose timers fire, and what it has asked for."""

    def __init__(self, **config):
        self.timers, self.asked, self.used_ms, self.number = {}, [], 0.0, 0
        super().__init__(**config)

    def take(self, event):
        effects = super().take(event)
        self.timers |= {each.key: each.due for each in effects if isinstance(each, SetTimer)}
        self.asked += [load for _, load in messages(effects, Load) if load.worth]
        if any(isinstance(each, Tally) for each in effects):
            self.take(Tallied(self.used_ms, places=7))
        return effects

    def spend(self, count_ms, share=0.0):
        for _ in range(count_ms):
            self.now += 1
            self.used_ms += share
            for key in [key for key, due in self.timers.items() if due <= self.now]:
                del self.timers[key]
                self.take(Timer(key))

    def play(self, rounds=12, calls=4, share=0.0, pause_ms=1, **call):
        """Each call takes 20 ms, with this share of a processor."""
        self.asked = []
        for _ in range(rounds):
            for _ in range(calls):
                self.number += 1
                self.call(self.number, **call)
            while self.core.running:
                self.spend(20, share)
                self.ran()
            self.spend(pause_ms)
        return self.asked


@pytest.mark.parametrize("calls", [2, 3, 4])
def test_rounds_of_blocked_calls_ask_for_one_more_at_a_time(calls):
    asked = Rounds().play(calls=calls)
    assert {(load.worth, load.computing, load.places) for load in asked} == {(1, False, 7)}
    assert all(load.in_rounds for load in asked)


@pytest.mark.parametrize(
    ("in_rounds", "running", "started"), [(True, ["e2"], ["e3"]), (True, [], []), (False, ["e2"], [])]
)
def test_who_is_at_a_call_of_the_round_is_not_free_for_another(in_rounds, running, started):
    """So it seemed, and rounds took twice as long as their calls however often they were made."""
    world = World(executors_min=2, executors_max=8)
    world.hello("e1", "e2")
    world.register("c1", fn("f"))
    world.core.pool.beat_due = dict.fromkeys(running, world.now).get
    effects = world.say("e1", Load(1, "f", ["f"], 1, in_rounds=in_rounds))
    assert (spawned(effects), sent(effects, Shed)) == (started, [] if started else [Shed(["e2"])])


def test_so_they_do_if_their_caller_takes_longer_than_they():
    assert Rounds().play(calls=2, pause_ms=60)


@pytest.mark.parametrize("pause_ms", [1, 30, 100])
def test_those_that_compute_do_not_though_the_executor_rests_in_between(pause_ms):
    assert not Rounds().play(share=0.6, pause_ms=pause_ms)


@pytest.mark.parametrize("played", [{"rounds": 2}, {"calls": 1}, {"pause_ms": 500}, {"plan": BATCH}])
def test_nor_do_few_rounds_or_rare_ones_or_requests_that_wait_for_their_batch(played):
    assert not Rounds().play(**played)


def test_what_was_computed_before_only_puts_it_off():
    bench = Rounds()
    bench.spend(1_000, share=1.0)
    assert bench.play()


def test_one_that_has_to_import_is_asked_for_each_time_that_as_long_was_waited():
    """Rounds of 20 ms were held up by six imports of a second, one after the other."""
    bench = Rounds()
    bench.tell("node", Pin([FunctionSpec("fetch", 1, b"", libraries=["boto3"])], [plan(10, ["fetch"])]))
    bench.core.load.loading.needs.took_ms = {"boto3": 900.0}.get
    assert [len(bench.play(rounds=count, plan=10)) for count in (12, 12, 18)] == [0, 1, 1]


def test_nor_any_where_the_number_of_executors_is_fixed():
    assert not Rounds(executors_min=2, executors_max=2).play()


def test_who_is_told_to_be_patient_is_so_with_rounds_too():
    assert not Rounds(pressure_after_ms=10_000.0).play()


def test_what_was_found_holds_for_that_function_and_not_for_long():
    bench = Rounds()
    assert bench.play(plan=SINGLE)
    assert not bench.play(rounds=2, share=1.0, plan=JOIN, node=1)
    assert bench.play()
    bench.spend(1_000)
    assert not bench.play(share=1.0)
