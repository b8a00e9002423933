"""The queue of an executor is the plain list that it stands for."""

from __future__ import annotations

from itertools import islice
from typing import Any

import pytest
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
CLIENTS = ("c1", "c2", "c3")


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

    @precondition(lambda self: self.expected)
    @rule(place=st.integers(0))
    def take_one(self, place: int) -> None:
        task = self.expected[place % len(self.expected)]
        self.queue.remove(task)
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


def task_of(client: str, number: int, lane: int = FRESH) -> Task:
    task = Task(TaskId(client, number, 0, 0), HEADER)
    task.hops, task.plain = int(lane == BEGUN), True
    task.args = OF_SEQUEL if lane == SEQUEL else None
    return task


@pytest.mark.parametrize("lane", LANES)
def test_clients_take_turns(lane: int) -> None:
    queue = Queue()
    for client, count in [("c1", 4), ("c2", 1), ("c3", 2)]:
        for number in range(count):
            queue.append(task_of(client, number, lane if client == "c1" else FRESH))
    assert [queue.begin_run(0.0).id.client for _ in range(7)] == ["c1", "c2", "c3", "c1", "c3", "c1", "c1"]


def test_a_long_turn_is_over_when_nothing_waits() -> None:
    queue = Queue()
    queue.append(task_of("c2", 0))
    queue.note_long_run("c1", 1e6)
    queue.begin_run(0.0)
    for client, count in [("c3", 5), ("c1", 1)]:
        for number in range(count):
            queue.append(task_of(client, number))
    assert [queue.begin_run(1.0).id.client for _ in range(2)] == ["c3", "c1"]


class SharedQueues(RuleBasedStateMachine):
    """Each client's tasks are in the order of a queue that it had for itself, and none waits for long."""

    def __init__(self) -> None:
        super().__init__()
        self.queue = Queue()
        self.own = {client: Queue() for client in CLIENTS}
        self.passed = dict.fromkeys(CLIENTS, 0)
        self.count = 0

    def remove(self, tasks: list[Task]) -> None:
        for own in self.own.values():
            own.take(len(tasks), tasks.__contains__)

    @rule(client=st.sampled_from(CLIENTS), lane=st.sampled_from(LANES), count=st.integers(1, 4))
    def add(self, client: str, lane: int, count: int) -> None:
        for _ in range(count):
            self.count += 1
            task = task_of(client, self.count, lane)
            self.queue.append(task), self.own[client].append(task)

    @precondition(lambda self: self.queue)
    @rule(more=st.integers(0, 5), back=st.integers(0, 5))
    def run(self, more: int, back: int) -> None:
        row = [self.queue.begin_run(0.0), *islice(self.queue, more)]
        self.queue.drop(len(row) - 1)
        assert row[0] is next(iter(self.own[row[0].id.client]))
        for client, own in self.own.items():
            is_served = any(task.id.client == client for task in row)
            self.passed[client] = self.passed[client] + 1 if own and not is_served else 0
        self.remove(row)
        self.queue.restore(row[1 + back :])
        for client, own in self.own.items():
            own.restore([task for task in row[1 + back :] if task.id.client == client])

    @rule(most=st.integers(0, 4), divisor=st.integers(1, 3), cancelled=st.booleans())
    def take(self, most: int, divisor: int, cancelled: bool) -> None:
        tasks = [task for task in self.queue if task.id.number % divisor == 0][:most]
        self.remove(tasks)
        if cancelled:
            for task in tasks:
                task.cancelled = True
            self.queue.leave(len(tasks))
        else:
            assert self.queue.take(most, tasks.__contains__) == tasks

    @invariant()
    def is_the_same_for_each(self) -> None:
        for client, own in self.own.items():
            assert [task for task in self.queue if task.id.client == client] == list(own)
        assert len(self.queue) == sum(map(len, self.own.values()))
        assert self.queue.has_preferred == any(own.has_preferred for own in self.own.values())
        assert max(self.passed.values()) <= len(CLIENTS)


TestSharedQueues: Any = SharedQueues.TestCase
TestSharedQueues.settings = TestQueues.settings
