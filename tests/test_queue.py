"""The queue of an executor is the plain list that it stands for."""

from __future__ import annotations

from typing import Any

from hypothesis import settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, precondition, rule

from cloudburst_runtime.executor.queue import Queue
from cloudburst_runtime.executor.tasks import Task
from cloudburst_runtime.ids import TaskId
from cloudburst_runtime.messages import Args, Header, Inline, Trigger
from cloudburst_runtime.values import encode

HEADER = Header("c1", 1, 0, 1, ["e1"])
INPUT = Trigger(HEADER, 0, 1, None, {})
OF_SEQUEL = Args(encode(0), [], [Inline(0, encode(0), sequel=True)])
BEGUN, SEQUEL, FRESH = LANES = range(3)


class Queues(RuleBasedStateMachine):
    """``ready`` are the tasks of calls that have begun, sequels, and the others."""

    def __init__(self) -> None:
        super().__init__()
        self.queue = Queue()
        self.ready: list[list[Task]] = [[] for _ in LANES]
        self.count = 0

    def made(self, lane: int = FRESH) -> Task:
        self.count += 1
        task = Task(TaskId("c1", self.count, 0, 0), HEADER)
        task.inputs = [INPUT] if lane == BEGUN else []
        task.args = OF_SEQUEL if lane == SEQUEL else None
        return task

    @property
    def expected(self) -> list[Task]:
        return [task for lane in self.ready for task in lane]

    def remove(self, task: Task) -> None:
        next(lane for lane in self.ready if task in lane).remove(task)

    @rule(lane=st.sampled_from(LANES))
    def append(self, lane: int) -> None:
        task = self.made(lane)
        self.queue.append(task)
        self.ready[lane].append(task)

    @rule(count=st.integers(0, 5), again=st.booleans())
    def add(self, count: int, again: bool) -> None:
        tasks = [self.made() for _ in range(count)]
        (self.queue.restore if again else self.queue.extend)(tasks)
        place = 0 if again else len(self.ready[FRESH])
        self.ready[FRESH][place:place] = tasks

    @precondition(lambda self: self.expected)
    @rule()
    def popleft(self) -> None:
        task = self.queue.popleft()
        assert task is self.expected[0]
        self.remove(task)

    @rule(most=st.integers(0, 4))
    def drop(self, most: int) -> None:
        tasks = self.expected[:most]
        self.queue.drop(len(tasks))
        for task in tasks:
            self.remove(task)

    @precondition(lambda self: self.expected)
    @rule(data=st.data())
    def leave(self, data: st.DataObject) -> None:
        chosen = data.draw(st.sets(st.integers(0, len(self.expected) - 1), min_size=1))
        tasks = [self.expected[place] for place in sorted(chosen)]
        for task in tasks:
            task.cancelled = True
            self.remove(task)
        self.queue.leave(len(tasks))

    @rule(most=st.integers(0, 4), divisor=st.integers(1, 3))
    def take(self, most: int, divisor: int) -> None:
        def fits(task: Task) -> bool:
            return task.id.number % divisor == 0

        expected = list(filter(fits, self.expected))[:most]
        assert self.queue.take(most, fits) == expected
        for task in expected:
            self.remove(task)

    @invariant()
    def is_the_same(self) -> None:
        assert list(self.queue) == self.expected
        assert len(self.queue) == len(self.expected)
        assert bool(self.queue) == bool(self.expected)


TestQueues: Any = Queues.TestCase
TestQueues.settings = settings(max_examples=200, stateful_step_count=30, deadline=None)
