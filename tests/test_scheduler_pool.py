"""The life of executors: start, loss, retirement."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from cloudburst_runtime.effects import Send
from cloudburst_runtime.ids import TaskId
from cloudburst_runtime.messages import (
    Backlog,
    ExecutorLost,
    Failed,
    Free,
    Hello,
    Idle,
    Load,
    Peeked,
    Pin,
    Place,
    Placed,
    Retire,
    Revoke,
    Revoked,
    Shed,
    Steal,
    Unread,
    Unwanted,
)
from cloudburst_runtime.scheduler.core import ORPHANED, ORPHANED_MS
from cloudburst_runtime.scheduler.events import Kill
from tests.scheduling import World, dag, fn, killed, receivers, sent, spawned


@pytest.fixture
def world() -> Iterator[World]:
    world = World(executors_min=2, executors_max=6)
    world.hello("e1", "e2")
    world.join("c1")
    world.register("c1", fn("f"), fn("g"))
    yield world
    world.core.validate()


class TestStart:
    def test_the_minimum_is_started(self) -> None:
        assert spawned(World(executors_min=3).effects) == ["e1", "e2", "e3"]

    def test_there_is_always_at_least_one(self) -> None:
        assert spawned(World(executors_min=0).effects) == ["e1"]

    def test_a_placement_waits_for_the_first_executor_and_knows_the_others_later(self) -> None:
        world = World(executors_min=2)
        world.register("c1", fn("f"))
        assert not sent(world.place("c1", "f"), Placed)
        effects = world.hello("e1")
        (placed,) = sent(effects, Placed)
        assert placed.lease.placement == [["e1"]]
        assert [type(e.message) for e in effects if isinstance(e, Send)] == [Pin, Placed]
        assert sent(world.hello("e2"), Revoke)
        assert world.lease("c1", "f").placement == [["e1", "e2"]]

    def test_a_repeated_request_that_waits_is_answered_once(self) -> None:
        world = World(executors_min=1)
        world.register("c1", fn("f"))
        world.place("c1", "f")
        world.req -= 1
        world.place("c1", "f")
        assert len(sent(world.hello("e1"), Placed)) == 1

    def test_a_placement_does_not_wait_for_ever(self) -> None:
        world = World(executors_min=1)
        world.register("c1", fn("f"))
        world.place("c1", "f")
        assert not sent(world.wait(9_000), Failed)
        world.place("c1", "f")
        (failed,) = sent(world.wait(1_500), Failed)
        assert failed.failure.kind == "RuntimeUnavailable"
        assert failed.failure.message == "no executor of runtime 'local' became ready within 10 s"
        assert len(sent(world.wait(10_000), Failed)) == 1

    def test_a_function_that_vanished_while_it_waited_is_said(self) -> None:
        world = World(executors_min=1)
        world.register("c1", fn("f"))
        world.define("c1", dag("p", "f"))
        world.place("c1", "p", "dag")
        world.core.registry.delete("p")
        assert sent(world.hello("e1"), Failed)[0].failure.kind == "DagNotFound"

    def test_a_waiting_client_that_is_lost_is_forgotten(self) -> None:
        world = World(executors_min=1)
        world.register("c1", fn("f"))
        world.place("c1", "f")
        world.lose("c1")
        assert not sent(world.hello("e1"), Placed)
        world.core.validate()

    def test_a_hello_brings_all_functions_and_the_plans_in_use(self, world: World) -> None:
        plan = world.lease("c1", "f").plan
        world.exit("e1")
        (pin,) = sent(world.hello("e3"), Pin, to="e3")
        assert [spec.name for spec in pin.functions] == ["f", "g"]
        assert pin.plans == [plan]
        assert not sent(world.hello("e3"), Pin)

    def test_one_that_is_never_ready_is_ended_and_replaced(self) -> None:
        world = World(executors_min=1)
        effects = world.wait(30_000)
        assert killed(effects) == ["e1"]
        assert spawned(effects) == ["e2"]
        assert not sent(effects, ExecutorLost)


class TestLoss:
    def test_everybody_is_told_and_another_is_started(self, world: World) -> None:
        effects = world.exit("e1", "killed by signal 9")
        assert sent(effects, ExecutorLost, to="c1") == [ExecutorLost("e1", "killed by signal 9", heir="e2")]
        assert sent(effects, ExecutorLost, to="e2") == [ExecutorLost("e1", "killed by signal 9", heir="e2")]
        assert spawned(effects) == ["e3"]

    def test_the_loss_is_told_again_a_few_times(self, world: World) -> None:
        world.exit("e1")
        world.hello("e3")
        effects = world.wait(60_000)
        assert receivers(effects, ExecutorLost) == ["c1", "e2", "e3"] * 3
        assert {loss.heir for loss in sent(effects, ExecutorLost)} == {""}, "there is one, who knows"

    def test_losses_that_go_on_do_not_put_that_off(self, world: World) -> None:
        told = []
        for number in range(1, 31):
            world.exit(f"e{number}")
            world.hello(f"e{number + 2}")
            told += [loss.name for loss in sent(world.wait(600), ExecutorLost, to="c1")]
        assert [told.count(f"e{number}") for number in range(1, 26)] == [3] * 25
        assert len(sent(world.wait(60_000), ExecutorLost, to="c1")) < 15, "nothing has piled up"

    def test_a_loss_waits_for_its_heir_as_long_as_others_follow(self) -> None:
        world = World(executors_min=1)
        for number in range(1, 11):
            world.hello(f"e{number}")
            world.exit(f"e{number}")
            world.wait(600)
        world.hello("e11")
        heirs = [loss.name for loss in sent(world.wait(60_000), ExecutorLost, to="e11") if loss.heir]
        assert sorted(heirs) == sorted(f"e{number}" for number in range(1, 11))

    def test_the_first_that_comes_is_the_heir_of_all_if_none_was_left(self, world: World) -> None:
        world.exit("e1")
        assert {loss.heir for loss in sent(world.exit("e2"), ExecutorLost)} == {""}
        world.hello("e3")
        heirs = [(loss.name, loss.heir) for loss in sent(world.wait(60_000), ExecutorLost, to="e3")]
        assert heirs.count(("e2", "e3")) == 1

    def test_a_broken_connection_ends_the_process_and_the_supervisor_says_why(self, world: World) -> None:
        effects = world.lose("e1", "reset by peer")
        assert killed(effects) == ["e1"]
        assert not sent(effects, ExecutorLost)
        assert world.lease("c1", "f").placement == [["e2"]]
        effects = world.exit("e1", "killed by signal 11 (segmentation fault)")
        assert sent(effects, ExecutorLost, to="c1")[0].reason == "killed by signal 11 (segmentation fault)"
        assert world.exit("e1") == world.lose("e1") == []

    def test_without_a_word_of_the_supervisor_the_connection_is_the_reason(self, world: World) -> None:
        world.lose("e1", "reset by peer")
        effects = world.wait(100)
        assert sent(effects, ExecutorLost, to="c1") == [ExecutorLost("e1", "reset by peer", heir="e2")]
        assert spawned(effects) == ["e3"]
        assert world.exit("e1") == []

    def test_who_goes_on_with_what_its_client_has_cancelled_is_ended(self, world: World) -> None:
        effects = world.say("c1", Unwanted(["e1", "e2", "e9"]))
        assert killed(effects) == ["e1", "e2"]
        world.say("c1", Place(7, "f"))
        assert not sent(world.effects, Placed), "there is nobody to place it on"
        assert spawned(world.effects) == ["e1", "e2", "e3", "e4"]
        assert sent(world.hello("e3"), Placed)[0].lease.placement == [["e3"]]

    def test_not_if_it_may_work_for_another_client(self, world: World) -> None:
        world.join("c2")
        assert killed(world.say("c1", Unwanted(["e1"]))) == []

    def test_who_is_silent_amid_calls_of_clients_that_are_gone_is_ended(self, world: World) -> None:
        world.join("c2", "c3")
        world.lose("c2")
        orphan = TaskId("c2", 1, 0, 0)
        word = Peeked("e1", "c1", 0.0, (orphan,), None)
        assert world.event(word) == [Send("c1", word)]
        world.wait(ORPHANED_MS)
        assert Kill("e1", ORPHANED, (orphan,)) in world.event(word)
        assert world.lease("c1", "f").placement == [["e1", "e2"]], "it may have gone on, and is spared then"
        for running in ((orphan, TaskId("c1", 1, 0, 0)), (orphan, TaskId("c3", 1, 0, 0)), (), None):
            assert killed(world.event(Peeked("e1", "c1", 0.0, running, None))) == []

    def test_a_name_that_was_given_up_is_not_taken_back(self, world: World) -> None:
        world.exit("e1")
        assert killed(world.hello("e1")) == ["e1"]
        assert "e1" not in world.core.pool.executors

    def test_one_that_says_hello_while_it_is_doubted_gets_nothing(self, world: World) -> None:
        world.lose("e1")
        assert world.hello("e1") == []

    def test_a_stranger_is_taken_in_and_its_name_not_used_again(self, world: World) -> None:
        world.hello("e9", "gpu-host")
        assert spawned(world.exit("e1")) == []
        assert spawned(world.exit("e2")) == []
        assert spawned(world.exit("e9")) == ["e10"]


class TestFailingStarts:
    def fail(self, world: World) -> None:
        """End whatever is starting until nothing is started any more."""
        for _ in range(50):
            starting = [e.name for e in world.core.pool.executors.values() if e.phase == "starting"]
            if not starting:
                return
            world.exit(starting[0], "exit status 1: no module named 'torch'")
        raise AssertionError("starts are repeated without end")

    def test_starts_are_repeated_five_times(self) -> None:
        world = World(executors_min=1)
        self.fail(world)
        assert spawned(world.effects) == ["e1", "e2", "e3", "e4", "e5", "e6"]

    def test_then_placements_fail_with_the_reason(self) -> None:
        world = World(executors_min=2)
        world.register("c1", fn("f"))
        world.place("c1", "f")
        self.fail(world)
        (waited,) = sent(world.effects, Failed)
        (asked,) = sent(world.place("c1", "f"), Failed)
        assert waited.failure == asked.failure
        assert asked.failure.kind == "RuntimeUnavailable"
        assert asked.failure.message.endswith("the last one: exit status 1: no module named 'torch'")
        world.core.validate()

    def test_a_placement_later_tries_again(self) -> None:
        world = World(executors_min=1)
        world.register("c1", fn("f"))
        self.fail(world)
        world.wait(10_000)
        assert spawned(world.place("c1", "f")) == ["e7"]
        assert sent(world.hello("e7"), Placed)

    def test_further_ones_that_failed_do_not_keep_the_last_from_being_replaced(self) -> None:
        world = World(executors_min=1, executors_max=16)
        world.hello("e1")
        pool = world.core.pool
        for _ in range(6):
            pool.spawn(0.0, regular=False)
        self.fail(world)
        assert pool.broken(0.0, further=True)
        assert spawned(world.exit("e1")) == ["e8"]

    def test_nor_do_those_that_fail_after_its_end(self) -> None:
        world = World(executors_min=1, executors_max=16)
        world.hello("e1")
        for _ in range(6):
            world.core.pool.spawn(0.0, regular=False)
        for number in range(1, 8):
            world.exit(f"e{number}")
        assert list(world.core.pool.executors) == ["e8"]

    def test_a_hello_in_between_starts_the_count_afresh(self) -> None:
        world = World(executors_min=1)
        for number in range(1, 20):
            world.hello(f"e{number}")
            world.exit(f"e{number}")
        assert spawned(world.effects)[-1] == "e20"

    def test_executors_that_calls_have_ended_are_restarted_at_once(self) -> None:
        world = World(executors_min=1)
        for number in range(1, 200):
            world.hello(f"e{number}")
            assert spawned(world.exit(f"e{number}", running=(TaskId("c1", number, 0, 0),)))
        world.hello("e200")
        assert spawned(world.exit("e200")), "nor is the next one held up by them"

    @pytest.mark.parametrize("running", [None, ()])
    def test_executors_that_end_soon_after_their_hello_are_not_restarted_in_a_hot_loop(
        self, running: tuple[()] | None
    ) -> None:
        world = World(executors_min=1)
        for number in range(1, 40):
            world.hello(f"e{number}")
            world.exit(f"e{number}", running=running)
        assert len(spawned(world.effects)) < 30
        assert len(spawned(world.wait(100))) == 1, "but calls do not wait for long"
        assert not spawned(world.wait(10_000))


class TestRetirement:
    @pytest.fixture
    def grown(self, world: World) -> World:
        world.say("e1", Load(2, "f", ["f"], 2))
        world.hello("e3")
        world.say("e1", Load(0))
        world.wait(10_000)
        return world

    @pytest.mark.parametrize("word", [Load(0), Load(0, "f"), Backlog(0, [], []), Free(["c1"]), Idle()])
    def test_one_stays_while_an_order_to_hand_it_tasks_may_lie_unread(
        self, grown: World, word: object
    ) -> None:
        """C code keeps the giver from reading for any time, and no client knows that it needs the taker."""
        assert sent(grown.say("e1", Load(2, "f", ["f"], 2)), Shed) == [Shed(["e3", "e2"])]
        grown.say("c1", Unread("e1", Load(0, "f")))
        grown.wait(60_000)
        assert not sent(grown.say("e3", Idle()), Revoke)
        grown.say("e1", word)
        assert sent(grown.say("e3", Idle()), Revoke)

    def test_a_thief_stays_until_its_victim_has_nothing_left(self, grown: World) -> None:
        grown.lease("c1", "f")
        grown.say("e1", Backlog(2, ["f"], ["c1"]))
        assert sent(grown.say("e3", Free(["c1"])), Steal, to="e1")
        assert not sent(grown.say("e3", Idle()), Revoke)
        grown.say("e1", Free(["c1"]))
        assert sent(grown.say("e3", Idle()), Revoke)

    def test_an_idle_executor_above_the_minimum_leaves_when_nobody_needs_it(self, grown: World) -> None:
        lease = grown.lease("c1", "f")
        assert lease.placement == [["e1", "e2", "e3"]]
        effects = grown.say("e3", Idle())
        assert not sent(effects, Retire)
        voided, leaving = sent(effects, Revoke, to="c1")
        assert (voided.plans, leaving.leaving) == ([lease.plan.number], ["e3"])
        assert grown.lease("c1", "f").placement == [["e1", "e2"]]
        assert grown.say("c1", Revoked(leaving.req)) == []
        assert receivers(grown.say("c1", Revoked(voided.req)), Retire) == ["e3"]
        effects = grown.exit("e3", "exit status 0")
        assert sent(effects, ExecutorLost, to="c1") == [
            ExecutorLost("e3", "retired", retired=True, heir="e1")
        ]
        assert spawned(effects) == []

    def test_a_client_with_an_unfinished_call_there_is_waited_for_without_limit(self, grown: World) -> None:
        (leaving,) = sent(grown.say("e3", Idle()), Revoke)
        assert not sent(grown.wait(3_600_000), Retire)
        assert sent(grown.say("c1", Revoked(leaving.req)), Retire)

    @pytest.mark.parametrize(
        ("maximum", "told", "stays"), [(3, False, True), (3, True, False), (4, False, False)]
    )
    def test_one_that_is_waited_for_stays_if_its_place_is_needed(
        self, maximum: int, told: bool, stays: bool
    ) -> None:
        world = World(executors_min=2, executors_max=maximum)
        world.hello("e1", "e2")
        world.join("c1")
        world.register("c1", fn("f"))
        world.say("e2", Load(0, "f"))
        world.hello(*spawned(world.say("e1", Load(1, "f", ["f"], 1))))
        world.say("e1", Load(0, "f"))
        world.wait(10_000)
        (leaving,) = sent(world.say("e3", Idle()), Revoke)
        if told:
            world.say("c1", Revoked(leaving.req))
        world.say("e2", Load(0, "f"))
        effects = world.say("e1", Load(1, "f", ["f"], 1, calling=True))
        assert sent(effects, Shed) == [Shed(["e3"])] * stays
        later = world.say("c1", Revoked(leaving.req)) + world.wait(20_000)
        assert bool(sent(later, Retire)) != stays

    def test_a_lost_client_is_not_waited_for(self, grown: World) -> None:
        grown.say("e3", Idle())
        assert receivers(grown.lose("c1"), Retire) == ["e3"]

    def test_the_word_to_leave_is_repeated(self, grown: World) -> None:
        grown.acknowledge(grown.say("e3", Idle()))
        assert sent(grown.wait(20_000), Retire, to="e3")
        grown.exit("e3")
        assert not sent(grown.wait(60_000), Retire)

    def test_one_that_dies_before_it_was_told_to_leave_is_lost(self, grown: World) -> None:
        grown.say("e3", Idle())
        effects = grown.exit("e3", "killed by signal 9")
        assert sent(effects, ExecutorLost, to="c1")[0].reason == "killed by signal 9"
        assert grown.core.leases.notices == {}

    def test_one_whose_connection_ends_as_it_leaves_is_retired(self, grown: World) -> None:
        grown.acknowledge(grown.say("e3", Idle()))
        grown.lose("e3")
        assert sent(grown.exit("e3"), ExecutorLost, to="c1")[0].reason == "retired"

    def test_the_minimum_does_not_leave(self, world: World) -> None:
        assert not sent(world.say("e1", Idle()), Revoke)
        assert world.core.pool.executors["e1"].phase == "ready"

    def test_an_elastic_executor_takes_the_place_of_a_lost_one(self, grown: World) -> None:
        effects = grown.exit("e1")
        assert spawned(effects) == []
        assert grown.lease("c1", "g").placement == [["e2", "e3"]]
        assert not sent(grown.say("e3", Idle()), Retire)


def test_a_new_client_learns_nothing_of_the_past(world: World) -> None:
    world.exit("e1")
    assert world.say("c2", Hello("c2", "client")) == []
