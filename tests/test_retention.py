"""An old version or plan is kept as long as a client has a call that needs it, and no longer."""

import pytest

from cloudburst_runtime.client.calls import CancelCall, Submit
from cloudburst_runtime.client.core import ClientCore
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Received, Send
from cloudburst_runtime.executor.core import ExecutorCore
from cloudburst_runtime.ids import HybridClock
from cloudburst_runtime.messages import AskPlansDone, DeleteDag, Fetch, Pin, PlansDone, Result, Step, Unpin
from cloudburst_runtime.scheduler import registry
from cloudburst_runtime.values import encode
from tests.scheduling import World, dag, fn, sent
from tests.together_bench import own

LONG_MS = 60_000.0


class Scene:
    """A scheduler, and the core of its client ``c1``; ``c2`` registers."""

    def __init__(self):
        self.world = World()
        self.world.hello("e1", "e2")
        self.world.register("c2", fn("f"), fn("g"))
        self.client = ClientCore(Config(), "c1", HybridClock(0), lambda: 0.5)

    def carry(self, effects):
        for send in [effect for effect in effects if type(effect) is Send]:
            if send.peer == "node":
                self.carry(self.world.say("c1", send.message))
            elif send.peer == "c1":
                self.tell(Received("node", send.message))
        self.world.core.validate()

    def tell(self, event):
        self.carry(self.client.handle(event, self.world.now))

    def replace(self, times=5):
        return self.world.register("c2", *[fn("f")] * times)

    def wait(self):
        self.carry(self.world.wait(LONG_MS))

    def kept(self):
        [pin] = sent(self.world.say("e1", Fetch([("f", version) for version in range(20)], [])), Pin)
        return [spec.version for spec in pin.functions]


@pytest.fixture
def scene(monkeypatch):
    monkeypatch.setattr(registry, "VERSIONS_KEPT_MAX", {})  # as of the largest functions: two
    return Scene()


def plain(scene):
    scene.tell(Submit(own(1)))
    scene.tell(CancelCall(1))
    scene.tell(Submit(own(9)))


def behind_a_future(scene):
    scene.tell(Submit(own(1, target="g")))
    call = own(9)
    call.depends = {1: [(call.args[None], 0)]}
    scene.tell(Submit(call))


def fused(scene):
    scene.world.define("c2", dag("d", "gf", "gf"))
    for number in range(1, 10):
        call = own(number, target="d")
        call.kind = "dag"
        scene.tell(Submit(call))
        if number < 9:
            steps = [Step(node, "e1", 0.0, 0.0, 0.01) for node in (0, 1)]
            scene.tell(Received("e1", Result(number, 0, encode(1), steps)))
    assert call.header.plan < 0


@pytest.mark.parametrize("call", [plain, behind_a_future, fused])
def test_a_version_stays_until_its_call_has_ended_and_then_all_is_at_rest(scene, call):
    call(scene)
    scene.carry(scene.replace())
    scene.wait()
    assert scene.kept() == [1, 5, 6]
    scene.tell(CancelCall(9))
    scene.world.effects.clear()
    scene.wait()
    assert scene.kept() == [5, 6]
    unpinned = [each.functions for each in sent(scene.world.effects, Unpin)]
    assert unpinned == [[("f", 1)]] * 2  # they may have fetched it again
    scene.wait()
    assert not scene.world.timers


def test_without_calls_it_goes_at_once(scene):
    plain(scene)
    scene.tell(CancelCall(9))
    scene.carry(scene.replace())
    assert scene.kept() == [5, 6]


def test_it_goes_with_the_last_client_that_may_need_it(scene):
    plain(scene)
    scene.world.lease("c3", "f")  # and never answers
    scene.carry(scene.replace())
    scene.world.lose("c1")
    scene.world.wait(LONG_MS)
    assert scene.kept() == [1, 5, 6]
    scene.world.lose("c3")
    assert scene.kept() == [5, 6]


def test_a_question_that_is_lost_is_asked_again(scene):
    plain(scene)
    scene.tell(CancelCall(9))
    scene.replace()
    assert scene.kept() == [1, 5, 6]
    scene.wait()
    assert scene.kept() == [5, 6]


def test_a_lease_that_the_question_has_overtaken_is_not_used(scene):
    place = scene.client.handle(Submit(own(1)), 0.0)[0].message
    late = scene.world.say("c1", place)
    scene.replace(1)  # the revocation is lost
    scene.carry(scene.replace(4))
    scene.carry(late)
    assert (scene.kept(), scene.client.calls[1].plan.versions) == ([5, 6], [6])


def other_dags(scene, count):
    for number in range(count):
        scene.carry(scene.world.define("c2", dag(f"other {number}", "g")))


def test_a_waiting_call_outlasts_more_plans_than_there_is_room_for(scene):
    behind_a_future(scene)
    other_dags(scene, registry.PLANS_KEPT_MAX + 200)
    scene.tell(Received("e1", Result(1, 0, encode(1), [Step(0, "e1", 0.0, 0.0, 0.01)])))
    number = scene.client.calls[9].header.plan
    [pin] = sent(scene.world.say("e1", Fetch([], [number])), Pin)
    assert [plan.target for plan in pin.plans] == ["f"]
    assert len(scene.world.core.registry.plans) < registry.PLANS_KEPT_MAX + 100


def test_a_late_answer_is_not_taken_for_a_plan_that_is_in_use_again(scene):
    old = scene.world.lease("c1", "f").plan.number
    other_dags(scene, registry.PLANS_KEPT_MAX)
    new = scene.world.lease("c1", "f").plan.number
    scene.world.say("c1", PlansDone([old]))
    assert scene.world.lease("c1", str(new), "plan").plan.number == new != old


def another_version(world, number):
    return "function", "f", world.register("c2", fn("f"))


def another_shape(world, number):
    return "dag", "d", world.define("c2", dag("d", "fg", "fg" if number % 2 else "gf"))


def another_name(world, number):
    deleted = world.say("c2", DeleteDag(world.next_req(), f"d{number - 1}"))
    return "dag", f"d{number}", deleted + world.define("c2", dag(f"d{number}", "fg", "fg"))


@pytest.mark.parametrize("change", [another_version, another_shape, another_name])
def test_plans_do_not_pile_up_but_one_that_a_call_needs_stays(change):
    scene = Scene()
    for number in range(1, 300):
        kind, target, effects = change(scene.world, number)
        scene.carry(effects)
        call = own(number, target=target)
        call.kind = kind
        scene.tell(Submit(call))
        if number > 1:
            scene.tell(CancelCall(number))
    executor = ExecutorCore(Config(), "e1", HybridClock(0))
    for message in sent(scene.world.effects, Pin | Unpin, to="e1"):
        executor.handle(Received("node", message), 0.0)
    for plans in (scene.world.core.registry.plans, executor.catalog.plans):
        assert scene.client.calls[1].plan.number in plans
        assert len(plans) < 100
    assert not scene.client.leases.revoked_until
    scene.wait()
    assert not scene.world.timers


def test_a_client_that_needs_many_old_plans_is_asked_ever_more_seldom(scene):
    for number in range(2_000):
        scene.world.acknowledge(another_shape(scene.world, number)[2])
        scene.world.lease("c1", "d", "dag")
    assert 0 < sum(len(each.plans) for each in sent(scene.world.effects, AskPlansDone)) < 4_000
