"""What the scheduler does about load: helpers, further executors, and the word of a standstill."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from cloudburst_runtime.effects import Send
from cloudburst_runtime.ids import TaskId
from cloudburst_runtime.messages import (
    A_DAG,
    Begun,
    Doing,
    Inherit,
    Inherited,
    Load,
    Peek,
    Peeked,
    Pin,
    Revoke,
    Shed,
    Standstill,
    Unread,
)
from cloudburst_runtime.scheduler.pool import SILENT_MS, Executor
from cloudburst_runtime.scheduler.reserve import CROWDED_MS, PATIENCE_MS, RESERVE_MS
from tests.scheduling import World, fn, receivers, sent, spawned


@pytest.fixture
def world() -> Iterator[World]:
    world = World(executors_min=2, executors_max=6)
    world.hello("e1", "e2")
    world.join("c1")
    world.register("c1", fn("f"), fn("g"))
    yield world
    world.core.validate()


class TestLoad:
    def test_a_loaded_executor_is_avoided_for_a_while(self, world: World) -> None:
        lease = world.lease("c1", "f")
        effects = world.say("e1", Load(1, "f", ["f"], 1))
        assert [m.plans for m in sent(effects, Revoke)] == [[lease.plan.number]]
        assert world.lease("c1", "f").placement == [["e2"]]
        assert sent(world.wait(5_000), Revoke)
        assert world.lease("c1", "f").placement == [["e1", "e2"]]

    @pytest.mark.parametrize("load", [Load(1, "f", ["f"], 1, load_ms=2e3), Load(0, "f", load_ms=2e3)])
    def test_but_not_if_the_others_would_first_have_to_load_what_it_runs(
        self, world: World, load: Load
    ) -> None:
        world.lease("c1", "f")
        assert not sent(world.say("e1", load), Revoke)
        assert world.lease("c1", "f").placement == [["e1", "e2"]]

    def test_reports_that_go_on_change_nothing_more(self, world: World) -> None:
        world.lease("c1", "f")
        world.acknowledge(world.say("e1", Load(1, "f", ["f"], 1)))
        world.lease("c1", "f")
        world.wait(1_000)
        assert not sent(world.say("e1", Load(1, "f", ["f"], 1)), Revoke)
        assert not sent(world.wait(4_500), Revoke), "avoided from the last report on"
        assert sent(world.wait(1_000), Revoke)

    def test_a_report_of_no_queue_and_no_call_ends_it(self, world: World) -> None:
        world.say("e1", Load(1, "f", ["f"], 1))
        world.say("e1", Load(0))
        assert world.lease("c1", "f").placement == [["e1", "e2"]]
        assert world.core.pool.executors["e1"].running == ""

    def test_one_that_gave_its_tasks_away_and_is_still_in_a_call_is_not_free(self, world: World) -> None:
        world.say("e1", Load(1, "f", ["f"], 1))
        world.say("e1", Load(0, "f"))
        assert world.core.pool.executors["e1"].running == "f"
        world.wait(300)
        effects = world.say("e2", Load(1, "f", ["f"], 1))
        assert not sent(effects, Shed, to="e2"), "else the task goes round between two that are blocked"
        assert spawned(effects) == ["e3"]

    def test_waiting_tasks_go_to_a_free_executor_first_and_the_rest_to_new_ones(self, world: World) -> None:
        effects = world.say("e1", Load(3, "f", ["f"], 3))
        assert sent(effects, Shed, to="e1") == [Shed(["e2"])]
        assert spawned(effects) == [], "it may be free again at once"
        world.wait(100)
        assert spawned(world.say("e1", Load(2, "f", ["f"], 2))) == ["e3", "e4"]
        assert [sent(world.hello(name), Shed, to="e1") for name in ("e3", "e4")] == [
            [Shed(["e3"])],
            [Shed(["e4"])],
        ]

    def test_who_is_soon_free_again_is_given_twice_as_many(self, world: World) -> None:
        effects = world.say("e1", Load(300, "f", ["f"], 300))
        given = []
        while shed := sent(effects, Shed, to="e1"):
            assert set(shed[0].to) == {"e2"}
            given.append(len(shed[0].to))
            world.wait(1)
            effects = world.say("e2", Load(0))
        assert given == [1, 2, 4, 8, 16, 32, 64, 128, 45]
        assert spawned(world.effects) == ["e1", "e2"]
        assert sent(world.say("e1", Load(3, "f", ["f"], 3)), Shed) == [Shed(["e2"])]

    @pytest.mark.parametrize("first", [[], [Load(1, "f", ["f"], 1)]])
    def test_who_takes_long_for_what_it_was_given_is_given_one_again(
        self, world: World, first: list[Load]
    ) -> None:
        world.say("e1", Load(50, "f", ["f"], 50))
        for _ in range(3):
            world.say("e2", Load(0))
        world.wait(100)
        for report in first:
            world.say("e2", report)
        assert sent(world.say("e2", Load(0)), Shed, to="e1") == [Shed(["e2"])]

    def test_a_function_is_pinned_before_its_task_is_sent(self, world: World) -> None:
        world.say("e1", Load(3, "f", ["f"], 3))
        effects = world.hello("e3")
        kinds = [(e.peer, type(e.message)) for e in effects if isinstance(e, Send)]
        assert kinds[:2] == [("e3", Pin), ("e1", Shed)]
        assert [spec.name for spec in sent(effects, Pin)[0].functions] == ["f"]

    def test_new_executors_take_only_what_waited_and_clients_learn_of_them(self, world: World) -> None:
        world.lease("c1", "f")
        world.acknowledge(world.say("e1", Load(3, "f", ["f"], 3)))
        world.acknowledge(world.say("e2", Load(1, "f", ["f"], 1)))
        world.lease("c1", "f")
        effects = world.hello("e3", "e4", "e5")
        effects += world.wait(20)
        assert sent(effects, Revoke, to="c1")
        world.acknowledge(effects)
        assert world.lease("c1", "f").placement == [["e3", "e4", "e5"]]
        assert world.lease("c1", "g").placement == [["e1", "e2"]], "nothing else is left"

    def test_they_are_also_for_what_goes_along_with_that(self, world: World) -> None:
        world.acknowledge(world.say("e1", Load(3, "f", ["f"], 3, along=["g"])))
        world.acknowledge(world.say("e2", Load(1, "f", ["f"], 1, along=["g"])))
        world.acknowledge(world.hello("e3", "e4") + world.wait(20))
        assert world.lease("c1", "g").placement == world.lease("c1", "f").placement == [["e3", "e4"]]

    def test_tasks_of_two_loaded_executors_are_taken_evenly(self, world: World) -> None:
        world.say("e1", Load(2, "f", ["f"], 2))
        world.say("e2", Load(3, "g", ["g"], 3))
        effects = world.hello("e3", "e4", "e5", "e6")
        assert receivers(effects, Shed) == ["e2", "e2", "e1", "e2"]
        assert world.core.pool.executors["e5"].functions == {"f": None}

    def test_no_more_than_the_maximum_are_started(self, world: World) -> None:
        world.say("e1", Load(50, "f", ["f"], 50))
        world.say("e2", Load(50, "f", ["f"], 50))
        assert spawned(world.effects) == ["e1", "e2", "e3", "e4", "e5", "e6"]

    def test_those_on_their_way_are_counted(self, world: World) -> None:
        world.say("e1", Load(3, "f", ["f"], 3))
        assert spawned(world.say("e1", Load(2, "f", ["f"], 2))) == ["e3", "e4"]
        assert spawned(world.say("e1", Load(2, "f", ["f"], 2))) == []

    def test_an_executor_that_was_given_a_task_is_not_taken_for_free_at_once(self, world: World) -> None:
        world.say("e1", Load(1, "f", ["f"], 1))
        world.wait(100)
        assert not sent(world.say("e1", Load(1, "f", ["f"], 1)), Shed)

    def test_waiting_gpu_tasks_go_only_where_a_gpu_is(self, world: World) -> None:
        world.register("c1", fn("train", gpu=True))
        world.hello("e3", gpus=1)
        world.hello("e4", gpus=1)
        effects = world.say("e3", Load(2, "train", ["train"], 2))
        assert sent(effects, Shed) == [Shed(["e4"])]
        assert spawned(effects) == [], "a new one would have no GPU"

    @pytest.mark.parametrize(
        ("waiting", "asking", "executors"),
        [("f", False, 2), ("g", False, 4), ("f", True, 6)],
        ids=["same function", "another function", "asks again and again"],
    )
    def test_those_that_compute_are_joined_beyond_the_cores_only_for_what_may_wait_for_them(
        self, world: World, waiting: str, asking: bool, executors: int
    ) -> None:
        """Else a long sweep has as many executors in the end as there may be, each with its memory."""
        for _ in range(100):
            for name in ("e1", "e2"):
                world.say(name, Load(50, "f", [waiting], 50, computing=True, asking=asking))
            world.wait(100)
        assert len(spawned(world.effects)) == executors

    @pytest.mark.parametrize("most", [1, 3, 8, 12])
    def test_up_to_the_cores_they_are_joined_only_as_far_as_the_maximum_allows(self, most: int) -> None:
        world = World(executors_min=1, executors_max=most, cores=8)
        world.hello("e1")
        world.join("c1")
        world.register("c1", fn("f"))
        for _ in range(5):
            world.say("e1", Load(50, "f", ["f"], 50, computing=True))
            world.wait(100)
        assert len(spawned(world.effects)) == min(most, 8)

    def test_what_takes_long_to_load_is_loaded_by_as_many_at_a_time_as_there_are_cores(
        self, world: World
    ) -> None:
        """Else each of 32 has a copy of the model before the first of them has helped."""
        load = Load(50, "f", ["f"], 50, load_ms=2_000.0)
        world.say("e2", Load(0, "f"))
        assert spawned(world.say("e1", load)) == ["e3", "e4"]
        world.hello("e3", "e4")
        for executors, ms in ((4, 1_900), (6, 200)):
            for _ in range(0, ms, 100):
                world.wait(100)
                for name in ("e2", "e3", "e4"):
                    world.say(name, Load(0, "f"))
                world.say("e1", load)
            assert len(spawned(world.effects)) == executors

    def test_no_more_follow_while_those_are_at_it_however_long_that_takes(self, world: World) -> None:
        """Each two that came made the imports of the others last longer, and none was done for seconds."""
        load = Load(50, "f", ["f"], 50, load_ms=1_000.0)
        importing = Load(1, "f", ["f"], 1, computing=True, loading=True)
        world.say("e2", Load(0, "f"))
        world.hello(*spawned(world.say("e1", load)))
        for executors, of_e4 in ((4, importing), (5, Load(0, "f"))):
            for _ in range(30 if of_e4 is importing else 1):
                world.wait(100)
                world.say("e2", Load(0, "f")), world.say("e3", importing), world.say("e4", of_e4)
                world.say("e1", load)
            assert len(spawned(world.effects)) == executors

    def test_calls_that_compute_once_it_is_loaded_hold_up_none(self, world: World) -> None:
        """They may be waiting for those that sleep in the queue."""
        load, computing = Load(50, "f", ["f"], 50, load_ms=500.0), Load(1, "f", ["f"], 1, computing=True)
        world.say("e2", Load(0, "f"))
        world.hello(*spawned(world.say("e1", load)))
        for _ in range(6):
            world.wait(100)
            world.say("e2", Load(0, "f")), world.say("e3", computing), world.say("e4", computing)
            world.say("e1", load)
        assert len(spawned(world.effects)) == 6

    def test_there_are_no_more_than_memory_is_there_for(self, world: World) -> None:
        load = Load(50, "f", ["f"], 50, places=1)
        world.say("e1", load)
        world.wait(100)
        assert spawned(world.say("e1", load)) == ["e3"]
        world.hello("e3")
        world.wait(100)
        assert spawned(world.say("e1", load)) == [], "it has not taken its memory yet"
        world.wait(1_000)
        assert spawned(world.say("e1", Load(50, "f", ["f"], 50, places=0))) == []
        assert spawned(world.say("e1", Load(50, "f", ["f"], 50))), "they may wait for each other"

    def test_what_waits_at_silent_ones_gets_another_by_what_its_client_says(self, world: World) -> None:
        load = Load(1, "f", ["g"], 1, computing=True)
        effects = world.say("c1", Unread("e1", load))
        assert not sent(effects, Shed), "it reads nothing"
        assert not spawned(effects), "e2 may take it"
        assert world.lease("c1", "g").placement == [["e2"]]
        world.wait(1_000)
        world.say("c1", Unread("e1", load))
        assert spawned(world.say("c1", Unread("e2", load))) == ["e3"]
        world.hello("e3")
        assert world.lease("c1", "g").placement == [["e3"]]
        world.wait(SILENT_MS)
        assert world.lease("c1", "g").placement == [["e1", "e2", "e3"]]

    def test_another_one_stands_in_for_a_silent_one_that_makes_batches(self, world: World) -> None:
        """The requests waited beside an executor that had nothing to do."""
        world.register("c1", fn("all", batching=True))
        assert world.lease("c1", "all").placement == [["e2"]]
        world.say("c1", Unread("e2", Load(9, "all", ["all"], 9, computing=True)))
        assert world.lease("c1", "all").placement == [["e1"]]
        world.wait(SILENT_MS)
        assert world.lease("c1", "all").placement == [["e2"]]

    def test_a_client_is_told_what_the_slate_of_a_silent_one_says(self, world: World) -> None:
        assert world.say("c1", Peek("e1", "c1", 7.0, 1)) == [Peek("e1", "c1", 7.0, 1)]
        for running in ((TaskId("c1", 1, 0, 0),), (), None):
            word = Peeked("e1", "c1", 7.0, running, Begun([(1, 0)], 50.0))
            assert world.event(word) == [Send("c1", word)]
        world.lose("c1")
        assert world.event(word) == []

    def test_what_a_client_says_of_one_that_is_gone_is_nothing(self, world: World) -> None:
        world.exit("e1")
        assert world.say("c1", Unread("e1", Load(1, "f", ["g"], 1))) == []

    @pytest.mark.parametrize(("served", "executors"), [(["g", "h"], 2), (["g"], 4)])
    def test_functions_that_take_turns_are_no_reason_to_go_beyond_the_cores(
        self, world: World, served: list[str], executors: int
    ) -> None:
        """Else each graph of calls has twice as many executors as cores, and is the slower for it."""
        for _ in range(100):
            for name in ("e1", "e2"):
                world.say(name, Load(50, "f", ["g", "h"], 50, computing=True, served=served))
            world.wait(100)
        assert len(spawned(world.effects)) == executors

    @pytest.mark.parametrize(
        ("called", "maximum", "reserved"),
        [(["g"], 16, 2), (["g"], 8, 1), (["g"], 7, 0), (["f", "g"], 16, 0), ([A_DAG, "g"], 16, 0)],
        ids=["two", "one", "too few", "recursion", "a DAG"],
    )
    def test_the_last_executors_are_kept_for_what_functions_wait_for(
        self, called: list[str], maximum: int, reserved: int
    ) -> None:
        world = World(executors_min=2, executors_max=maximum)
        world.hello("e1", "e2")
        world.register("c1", fn("f"))
        world.register("c1", fn("g"))
        effects = world.say("e1", Load(99, "f", ["f", "g"], 99, calling=True, called=called))
        world.wait(100)
        effects += world.say("e1", Load(99, "f", ["f", "g"], 99, calling=True, called=called))
        sheds = []
        while coming := spawned(effects):
            effects = world.hello(*coming)
            sheds += sent(effects, Shed)
        kept = [name for shed in sheds if shed.but == ["f"] for name in shed.to]
        assert kept == [f"e{number + 1}" for number in range(maximum - reserved, maximum)]
        assert all([*world.core.pool.executors[name].functions] == ["g"] for name in kept)
        world.wait(300)
        effects = world.say("e1", Load(99, "f", ["f"], 99, calling=True, called=called))
        given = {name for shed in sent(effects, Shed) for name in shed.to}
        assert len(given) == maximum - 1 - reserved
        assert given.isdisjoint(kept)

    @pytest.mark.parametrize("waiting", [["s", "g"], ["f", "g"]])
    def test_a_caller_is_not_handed_over_unless_it_was_said_to_wait(self, waiting: list[str]) -> None:
        """As the step after ``s`` it may have come to wait since, and would take a kept executor unseen."""
        world = World(executors_min=2, executors_max=8)
        world.hello("e1", "e2")
        load = Load(2, "f", waiting, 2, calling=True, called=["g"])
        world.say("e2", Load(0, "f"))
        [shed] = sent(world.hello(spawned(world.say("e1", load) + world.say("e1", load))[0]), Shed)
        assert shed.but == ([] if "f" in waiting else ["f"])

    def test_executors_stay_kept_while_the_dag_of_a_known_caller_waits_for_its_lease(self) -> None:
        world = World(executors_min=2, executors_max=8)
        world.hello("e1", "e2")
        world.register("c1", fn("f"))
        waits = Load(99, "f", ["f"], 99, calling=True, called=["g"])
        world.hello(*spawned(world.say("e1", waits) + world.say("e1", waits)))
        world.wait(300)
        effects = world.say("e1", Load(99, "f", ["f"], 99, calling=True, called=[A_DAG]))
        assert len({name for shed in sent(effects, Shed) for name in shed.to}) == 6

    @pytest.mark.parametrize(
        ("calling", "first", "kept_ms"), [(True, 7, None), (False, 7, RESERVE_MS), (False, 14, CROWDED_MS)]
    )
    def test_no_executor_is_kept_once_nobody_has_waited_for_calls_for_a_while(
        self, calling: bool, first: int, kept_ms: float | None
    ) -> None:
        """That is longer if there were more calls at ``first`` than fit, also for the last ones of these."""
        world = World(executors_min=2, executors_max=8)
        world.hello("e1", "e2")
        world.register("c1", fn("f"))
        waits = Load(99, "f", ["f"], 99, calling=True, called=["g"])
        world.hello(*spawned(world.say("e1", waits) + world.say("e1", waits)))

        def given_within(ms: float, load: Load) -> set[str]:
            effects = []
            for _ in range(int(ms / 100)):
                world.wait(100)
                effects += world.say("e1", load)
            return {name for shed in sent(effects, Shed) for name in shed.to}

        world.wait(60_000)  # a time without load does not count
        given_within(100, Load(first, "f", ["f"], first))
        load = Load(7, "f", ["f"], 7, calling=calling, called=["g"] * calling)
        assert len(given_within((kept_ms or RESERVE_MS) - 200, load)) == 6
        assert len(given_within(1_000, load)) == (6 if calling else 7)

    def test_executors_stay_kept_though_the_whole_machine_has_stood_still(self) -> None:
        """The first to report afterwards may be a kept one, which has nothing to do."""
        world = World(executors_min=2, executors_max=8)
        world.hello("e1", "e2")
        world.register("c1", fn("f"))
        waits = Load(99, "f", ["f"], 99, calling=True, called=["g"])
        world.hello(*spawned(world.say("e1", waits) + world.say("e1", waits)))
        world.wait(300)
        given = {name for shed in sent(world.say("e1", waits), Shed) for name in shed.to}
        [kept] = {f"e{number}" for number in range(2, 9)} - given
        world.now += RESERVE_MS + 500
        assert kept not in {name for shed in sent(world.say(kept, Load(0, "")), Shed) for name in shed.to}

    def test_executors_are_kept_again_when_new_callers_come_amid_other_load(self) -> None:
        world = World(executors_min=2, executors_max=8)
        world.hello("e1", "e2")
        world.register("c1", fn("f"))
        waits = Load(99, "f", ["f"], 99, calling=True, called=["g"])
        world.hello(*spawned(world.say("e1", waits) + world.say("e1", waits)))
        world.say("e1", Load(0, "f"))  # it is avoided for longer than any is kept
        world.wait(RESERVE_MS + 500)
        effects = world.say("e2", Load(99, "f", ["f"]))  # before anything is measured
        assert len({name for shed in sent(effects, Shed) for name in shed.to}) == 5

    @pytest.mark.parametrize(
        ("waiting", "doing", "given_up"),
        [(3, "f", [1, 2, 3, 3, 3]), (4, "f", [0, 0, 0, 0, 0]), (3, "", [0, 0, 0, 0, 0])],
        ids=["room for all", "too many", "short calls"],
    )
    def test_kept_executors_are_given_up_one_by_one_if_all_callers_fit(
        self, waiting: int, doing: str, given_up: list[int]
    ) -> None:
        world, kept = self.all_but_four_doing(doing)
        few = Load(waiting + 9, "f", ["f", "g"], 12, calling=True, called=["g"], counts=[waiting, 9])
        seen, effects = [], []
        for _ in given_up:
            for _ in range(int(PATIENCE_MS / 100)):
                world.wait(100)
                world.say("e1", Load(0, "f"))  # as when they are on their way to another
                effects += world.say("e1", few)
            seen.append(sum("f" in each.functions for each in kept))
        assert seen == given_up
        assert any(shed.but == ["g"] for shed in sent(effects, Shed)) == any(given_up)

    @pytest.mark.parametrize(("doing", "waiting", "given_up"), [("g", 3, 3), ("h", 3, 0), ("h", 2, 2)])
    def test_an_executor_in_a_long_call_that_no_caller_waits_for_is_none_to_spare(
        self, doing: str, waiting: int, given_up: int
    ) -> None:
        world, kept = self.all_but_four_doing("f")
        world.say(kept[0].name, Doing(doing))
        for _ in range(int(5 * PATIENCE_MS / 100)):
            world.wait(100)
            world.say("e1", Load(12, "f", ["f", "g"], 12, calling=True, called=["g"], counts=[waiting, 9]))
        assert sum("f" in each.functions for each in kept) == given_up

    def test_ten_functions_that_wait_for_each_other_all_get_to_run(self) -> None:
        world = World(executors_min=2, executors_max=32)
        world.hello("e1", "e2")
        world.register("c1", fn("f"))
        queued = {"e1": 4, "e2": 4}
        running = 2
        for _ in range(40):
            effects = [effect for name in queued for effect in self.report(world, queued, name)]
            while effects:
                effect = effects.pop(0)
                if isinstance(effect, Send) and isinstance(effect.message, Shed):
                    for target in effect.message.to[: queued[effect.peer]]:
                        queued[effect.peer] -= 1
                        if target in ("e1", "e2") or queued.get(target) is not None:
                            queued[target] += 1
                        else:
                            queued[target] = 0
                            running += 1
                for name in spawned([effect]):
                    effects += world.hello(name)
            world.wait(100)
        assert running == 10
        assert not any(queued.values())
        world.core.validate()

    def all_but_four_doing(self, doing: str) -> tuple[World, list[Executor]]:
        """Thirty-two executors, and those that are kept for the calls of ``g`` that ``f`` makes."""
        world = World(executors_min=2, executors_max=32, cores=4)
        world.hello("e1", "e2")
        world.register("c1", fn("f"), fn("g"))
        many = Load(99, "f", ["f", "g"], 99, calling=True, called=["g"])
        world.hello(*spawned(world.say("e1", many) + world.say("e1", many)))
        executors = world.core.pool.executors
        kept = [each for each in executors.values() if [*each.functions] == ["g"]]
        assert len(kept) == 4
        for name in executors.keys() - {each.name for each in kept}:
            world.say(name, Doing(doing))
        return world, kept

    def report(self, world: World, queued: dict[str, int], name: str) -> list[object]:
        return world.say(name, Load(queued[name], "f", ["f"], queued[name])) if queued[name] else []


class TestStandstill:
    """Every executor runs a function that waits for calls, which wait for an executor."""

    def test_clients_are_told_once_it_has_lasted(self) -> None:
        world = self.full()
        told: list[tuple[float, Standstill]] = []
        for _ in range(700):
            world.wait(100.0)
            told += [(world.now, each) for name in ("e1", "e2") for each in self.report(world, name)]
        (first, told_first), (second, told_again) = told
        assert told_first == told_again == Standstill(2, ["outer"], ["inner"])
        assert 1_000.0 <= first < 1_300.0
        assert second - first >= 60_000.0

    def test_it_is_none_while_one_executor_goes_on(self) -> None:
        for other in (Load(1, "f", ["inner"], 1), Load(1, "f", ["inner"], 1, True, True), Load(0)):
            world = self.full()
            for _ in range(30):
                world.wait(100.0)
                assert self.report(world, "e1") == []
                assert sent(world.say("e2", other), Standstill) == []

    @pytest.mark.parametrize("still_waits", [True, False])
    def test_it_is_one_though_fewer_calls_wait_than_there_are_executors(self, still_waits: bool) -> None:
        """The call goes from one to the other; but what was said before that may not hold any more."""
        world = self.full()
        world.say("e2", Load(0, "outer", calling=True))
        for _ in range(30):
            world.wait(100.0)
            assert self.report(world, "e1") == []
        effects = world.say("e2", Load(1, "outer", ["inner"]))  # not measured yet
        effects += world.say("e2", Load(0, "outer", calling=still_waits))
        told = sent(effects, Standstill, to="c1") + self.report(world, "e1")
        assert told == [Standstill(2, ["outer"], ["inner"])] * still_waits

    def test_it_is_none_while_runs_end_on_top_of_a_function_that_waits(self) -> None:
        world, told = self.full(), []
        for step in range(60):
            world.wait(100.0)
            effects = world.say("e2", Load(0, "outer", calling=True, ran=min(step, 30)))
            told += [step for _ in sent(effects, Standstill, to="c1") + self.report(world, "e1")]
        assert told == [40]

    def test_it_is_none_while_there_may_be_more(self) -> None:
        world = self.full(executors_max=3)
        for _ in range(30):
            world.wait(100.0)
            assert self.report(world, "e1") + self.report(world, "e2") == []

    @staticmethod
    def full(**config: int) -> World:
        world = World(**{"executors_min": 2, "executors_max": 2, **config})
        world.hello("e1", "e2")
        world.join("c1")
        world.register("c1", fn("inner"), fn("outer"))
        return world

    @staticmethod
    def report(world: World, name: str) -> list[Standstill]:
        load = Load(1, "outer", ["inner"], 1, calling=True)
        return sent(world.say(name, load), Standstill, to="c1")


def test_one_executor_is_told_that_a_store_is_back_until_it_has_answered() -> None:
    world = World()
    assert world.core.bequest.make(True, world.now) == [], "there is none yet"
    assert set(receivers(world.hello("e1", "e2"), Inherit)) == {"e1"}
    world.exit("e1")
    assert receivers(world.wait(world.core.config.resend_ms), Inherit) == ["e2"]
    assert sent(world.core.bequest.make(False, world.now), Inherit) == [Inherit(2, at_once=True)]
    world.say("e2", Inherited(1))
    assert sent(world.wait(world.core.config.resend_ms), Inherit) == [Inherit(2, at_once=False)]
    world.say("e2", Inherited(2))
    assert sent(world.wait(world.core.config.resend_ms), Inherit) == []
    assert "bequest" not in world.timers
