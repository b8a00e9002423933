"""Of the calls at a silent executor, those of the row that it has begun stay, and no others."""

import pytest

from cloudburst_runtime.client import relief
from cloudburst_runtime.client.calls import SubmitAll
from cloudburst_runtime.effects import Received
from cloudburst_runtime.executor.rows import Row
from cloudburst_runtime.messages import Result, Revoke, Step
from cloudburst_runtime.values import encode
from tests.test_silence import PLANS, Client, slate_of
from tests.together_bench import Executor, sent

SHORT_MS, SLOW_MS = 0.05, 5.0


class Scene:
    """A client, the core of ``e1``, whose rows are of four calls, and an imaginary ``e2``."""

    def __init__(self):
        self.client, self.executor = Client(), Executor(row_max=4)

    def at(self, peer):
        return [number for number, call in self.client.core.calls.items() if call.needs(peer)]

    def call(self, each):
        self.client.tell(SubmitAll([self.client.made("again") for _ in range(2 * each)]))
        self.hear(self.executor.calls(*self.at("e1")))

    def hear(self, effects):
        for peer, message in sent(effects):
            if peer == "c1":
                self.client.tell(Received("e1", message))

    def run(self, times):
        for _ in range(times):
            self.hear(self.executor.ran(SHORT_MS))

    def end_elsewhere(self, run_ms):
        for number in self.at("e2"):
            attempt, steps = self.client.core.calls[number].attempt, [Step(0, "e2", 0.0, 0.0, run_ms)]
            self.client.tell(Received("e2", Result(number, attempt, encode(1), steps)))

    def staying(self, elsewhere_ms):
        """What ``e1`` still has long after it fell silent."""
        self.client.silent.add("e1")
        self.client.slates["e1"] = slate_of(*self.executor.row())
        for look in range(1, 10):
            self.end_elsewhere(elsewhere_ms)
            self.client.look(look * relief.LOOK_MS)
        return self.at("e1")


@pytest.fixture
def scene():
    return Scene()


def test_short_runs_elsewhere_keep_no_call_behind_one_that_runs_alone(scene):
    scene.call(20)
    assert scene.staying(SHORT_MS) == scene.executor.row() == [1]


@pytest.mark.parametrize("elsewhere_ms", [SHORT_MS, SLOW_MS])
def test_a_row_stays_and_what_is_behind_it_goes(scene, elsewhere_ms):
    scene.call(20)
    scene.run(8)
    assert scene.staying(elsewhere_ms) == scene.executor.row() == [17, 19, 21, 23]


def test_so_it_is_on_a_new_lease(scene):
    scene.call(8)
    scene.run(8)
    scene.end_elsewhere(SHORT_MS)
    scene.client.serial = 2
    scene.client.tell(Received("node", Revoke(1, [PLANS["again"].number], 1)))
    scene.call(5)
    assert scene.staying(SHORT_MS) == scene.executor.row() == [17, 19, 21, 23]


def test_what_was_taken_back_of_a_row_goes(scene):
    scene.call(20)
    scene.run(8)
    row = Row(scene.executor.core.running)
    next(iter(row))
    scene.hear(scene.executor.take(row.take_back()))
    assert scene.staying(SHORT_MS) == scene.executor.row() == [17]
