"""What feeds a running total is held back, so that its results do not pile up."""

from functools import partial

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from cloudburst_runtime.client import gates
from cloudburst_runtime.client.calls import CancelCall
from cloudburst_runtime.client.core import ClientCore
from cloudburst_runtime.client.inlining import Missed
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Received, SetTimer, Timer
from cloudburst_runtime.ids import HybridClock
from cloudburst_runtime.messages import Args, Call, Cancel, Reclaim, Reclaimed, Result
from cloudburst_runtime.values import encode
from tests.client_bench import PLANS, Bench, messages
from tests.test_growth import bytecodes

SIZE, FIT = 10_000, 16


class Scene(Bench):
    """A client with room for `FIT` results, and an executor that runs links only when it has nothing else."""

    def __init__(self):
        super().__init__()
        self.core = ClientCore(Config(window_bytes_max=FIT * SIZE), "c1", HybridClock(0), lambda: 0.5)
        self.sent, self.links, self.ran = {}, set(), []
        self.count = self.reclaimed = self.peak = 0
        self.running(0)
        self.run()

    def take(self, event):
        effects = super().take(event)
        for _, message in messages(effects):
            if isinstance(message, Call):
                self.sent[message.header.number] = message.header.attempt
            elif isinstance(message, Cancel):
                self.sent.pop(message.number, None)
        for _, reclaim in messages(effects, Reclaim):
            self.reclaimed += len(reclaim.attempts)
            self.tell("e1", Reclaimed("e1", reclaim.attempts))
        if SetTimer(gates.TIMER, self.now) in effects:
            self.take(Timer(gates.TIMER))
        return effects

    def tick(self, seconds=1.0):
        self.now += seconds * 1000
        return self.take(Timer(gates.WATCH_TIMER))

    def call(self, *after, **options):
        self.count += 1
        args = Args(encode(((None,) * len(after), {})))
        depends = {number: [(args, slot)] for slot, number in enumerate(after) if number in self.core.calls}
        self.submit(self.count, args={None: args}, depends=depends, **options)
        return self.count

    def calls(self, count=100, **options):
        return (self.call(**options) for _ in range(count))

    def total(self, feeders, link=None):
        for feeder in feeders:
            self.links.add(link := self.call(link, feeder))
        return link

    def run(self, but=(), size=SIZE):
        while ready := self.sent.keys() - set(but):
            self.end(min(ready - self.links or ready), size)

    def end(self, number, size=SIZE):
        self.ran.append(number)
        self.result(number, bytes(size), attempt=self.sent.pop(number))
        self.peak = max(self.peak, sum(len(call.args[None].inline) for call in self.core.calls.values()))

    @property
    def is_over(self):
        return not (self.core.calls or self.core.gates.behind)


@pytest.fixture
def scene():
    return Scene()


@pytest.mark.parametrize("made", [iter, list])
def test_no_more_piles_up_than_fits(scene, made):
    scene.total(made(scene.calls()))
    scene.run()
    assert scene.peak <= FIT + 2
    assert sorted(scene.ran) == [*range(201)]
    assert scene.is_over


def test_it_is_the_first_step_of_each_input_that_waits(scene):
    scene.total(map(scene.call, scene.calls()))
    scene.run()
    assert scene.peak <= FIT + 2
    assert scene.is_over


def test_links_that_are_added_later_get_gates_too(scene):
    last = scene.total(scene.calls(30))
    scene.run(but=scene.links)
    scene.total(scene.calls(), last)
    scene.run()
    assert scene.peak <= FIT + 3
    assert scene.is_over


def test_of_two_totals_the_slower_one_holds_the_inputs_back(scene):
    feeders, quick, slow = [], None, [None]
    for feeder in scene.calls():
        feeders.append(feeder)
        quick = scene.total([feeder], quick)
        slow.append(scene.total([feeder], slow[-1]))
    scene.run(but=scene.links)
    scene.run(but=slow)
    assert len(set(scene.ran) & set(feeders)) <= FIT + 2
    scene.run()
    assert scene.is_over


def test_steps_that_run_beside_a_link_are_not_taken_for_feeders_that_it_waits_for(scene):
    """Rounds of two steps, each with an input, and their mean."""
    mean = None
    for _ in range(100):
        mean = scene.call(*[scene.total([feeder], mean) for feeder in scene.calls(2)])
        scene.links.add(mean)
    while scene.sent:
        scene.run(but=scene.links)
        scene.end(min(scene.sent))
        scene.tick(0.1)
    assert scene.peak <= 2 * FIT
    assert scene.is_over


def test_what_branches_off_each_link_is_not_taken_for_the_chain(scene):
    link = None
    for feeder in scene.calls():
        scene.call(scene.call(link := scene.total([feeder], link)))
    scene.run()
    assert scene.peak <= FIT + 3


@pytest.mark.parametrize("hurry", [{"urgent": True}, {"timeout": 9.0}])
@pytest.mark.parametrize("is_held", [False, True])
def test_an_input_that_another_call_needs_in_a_hurry_is_let_go(scene, hurry, is_held):
    scene.total(feeders := [*scene.calls()])
    if is_held:
        scene.run(but=scene.links)
    other = scene.call(feeders[-1], **hurry)
    scene.run(but=scene.links)
    assert scene.ran[-2:] == [feeders[-1], other]
    scene.run()
    assert scene.is_over


def test_a_chain_that_keeps_up_with_huge_inputs_is_not_followed_to_its_end():
    costs = []
    for count in (20, 200):
        scene = Scene()
        scene.total(feeders := [*scene.calls(count)])
        result = Received("e1", Result(feeders[1], 0, encode(bytes(2 * FIT * SIZE)), []))
        costs.append(bytecodes(partial(scene.core.handle, result, 0.0)))
    assert costs[1] <= costs[0]


def tree(scene):
    level = [*scene.calls(128)]
    while len(level) > 1:
        level = [*map(scene.call, level[::2], level[1::2])]


@pytest.mark.parametrize(
    "make",
    [
        tree,
        lambda scene: scene.call(*scene.calls()),
        lambda scene: [*map(scene.call, [*scene.calls()], [*scene.calls()])],
        lambda scene: scene.total([scene.call()] * 100),
        lambda scene: scene.total(scene.calls(FIT - 1)),
        lambda scene: scene.total(scene.calls(timeout=9.0)),
        lambda scene: scene.total(scene.calls(urgent=True)),
    ],
    ids=["tree", "fan-in", "pairs", "one-input", "few", "timed", "urgent"],
)
def test_nothing_else_is_held_back(scene, make):
    make(scene)
    scene.run()
    assert scene.is_over
    assert not scene.reclaimed


def test_other_calls_pass(scene):
    scene.total(scene.calls())
    other = scene.call()
    scene.run(but=scene.links)
    assert scene.ran.index(other) <= FIT + 2


def test_the_inputs_of_a_total_that_is_given_up_are_made_all_the_same(scene):
    scene.total(feeders := [*scene.calls()])
    scene.run(but=scene.links)
    scene.take(CancelCall(min(scene.links)))
    scene.run()
    assert scene.ran[1:] == feeders
    assert scene.is_over


def test_while_a_total_stands_still_ever_more_inputs_are_made(scene):
    scene.total(scene.calls())
    scene.run(but=scene.links)
    made = []
    for _ in range(5):
        scene.ran.clear()
        scene.tick(gates.PATIENCE_MS / 1000)
        scene.run(but=scene.links)
        made.append(len(scene.ran))
    assert made[:4] == [4, 8, 16, 32]
    assert scene.core.calls.keys() == scene.links


def test_behind_a_slow_input_the_others_are_soon_made(scene):
    scene.total(feeders := [*scene.calls()])
    scene.run(but=[feeders[30]])
    assert feeders[50] not in scene.ran
    for _ in range(5):
        scene.tick(gates.WATCH_MS / 1000)
    assert feeders[-1] in scene.sent


def test_a_function_that_waits_for_an_input_gets_it(scene):
    scene.total(feeders := [*scene.calls()])
    scene.run(but=scene.links)
    scene.take(Missed([scene.core.calls[feeders[-1]]]))
    assert scene.sent.keys() - scene.links == {feeders[-1]}


def test_the_calls_of_an_instance_stay_in_their_order(scene, monkeypatch):
    monkeypatch.setattr(PLANS["f"], "stateful", True)
    scene.total(feeders := [*scene.calls()])
    last = scene.call()
    scene.run(but=scene.links)
    assert scene.ran[1:] == [*feeders, last]


def test_links_that_are_all_slow_are_waited_for(scene):
    scene.total(scene.calls())
    scene.run(but=scene.links)
    for link in sorted(scene.links):
        for _ in range(10):
            scene.tick()
            scene.run(but=scene.links)
        scene.end(link)
    assert scene.peak <= 2 * FIT


@settings(max_examples=30)
@given(st.randoms(use_true_random=True))
def test_totals_over_the_same_inputs_in_any_order_never_wait_for_each_other(random):
    scene = Scene()
    inputs = [*scene.calls(60)]
    for _ in range(random.randint(1, 3)):
        some = random.choice((inputs, inputs[::-1], random.choices(inputs, k=40)))
        inputs.append(scene.total([*some] if random.random() < 0.5 else [*map(scene.call, some)]))
    while scene.sent:
        if random.random() < 0.005:
            scene.take(CancelCall(random.choice([*scene.core.calls])))
        else:
            scene.end(random.choice(sorted(scene.sent)[:9]))
    assert scene.is_over
