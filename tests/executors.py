"""What tests of whole DAGs share: executors without processes, and a client that sends what it has to."""

from __future__ import annotations

from collections import deque
from typing import Any

from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Received, Send
from cloudburst_runtime.executor.core import ExecutorCore
from cloudburst_runtime.executor.tasks import Execute, Gave, Outcome, Ran
from cloudburst_runtime.ids import HybridClock
from cloudburst_runtime.messages import Args, Call, DagNode, FunctionSpec, Header, Message, Pin, Plan, Probe
from cloudburst_runtime.values import encode
from cloudburst_runtime.wire import pack, unpack

NAMES = ("e1", "e2", "e3")
ARGS = Args(encode(((), {})))

Edges = list[tuple[int, int]]


class Executors:
    """One call of a DAG whose nodes run where ``schedule`` says. Each function prints its number.

    Attributes
    ----------
    told
        What its client was sent.
    sent, largest
        How many messages there were, and how many bytes the largest one between executors had.
    """

    def __init__(self, edges: Edges, schedule: list[str], **config: Any) -> None:
        numbers = range(len(schedule))
        plan = Plan(1, "dag", [DagNode(f"f{number}") for number in numbers], [1] * len(schedule), edges)
        functions = [FunctionSpec(f"f{number}", 1, b"") for number in numbers]
        self.cores = {name: ExecutorCore(Config(**config), name, HybridClock(0)) for name in NAMES}
        for core in self.cores.values():
            core.handle(Received("node", Pin(functions, [plan])), 0.0)
        self.header = Header("c1", 1, 0, 1, schedule).brief()
        fed = {target for _, target in edges}
        self.sources = [number for number in numbers if number not in fed]
        self.now = 0.0
        self.sent = self.largest = 0
        self.told: list[Message] = []
        self._todo: deque[tuple[str, Any]] = deque()

    def call(self) -> None:
        """Make the call, up to its end."""
        for source in self.sources:
            self._todo.append((self.header.place(source), Received("c1", Call(self.header, source, ARGS))))
        self._go_on()

    def probe(self, asked: int) -> None:
        """Ask after the call, and see what comes of that."""
        for source in self.sources:
            message = Probe(self.header, source, 0, asked)
            self._todo.append((self.header.place(source), Received("c1", message)))
        self._go_on()

    def _go_on(self) -> None:
        while self._todo:
            place, event = self._todo.popleft()
            self.now += 1
            for effect in self.cores[place].handle(event, self.now):
                if isinstance(effect, Execute):
                    self._run(place, effect)
                elif isinstance(effect, Send):
                    self._send(place, effect)

    def _run(self, place: str, effect: Execute) -> None:
        for task in effect.tasks:
            outcome = Outcome(encode(task.id.node), None, self.now, self.now + 0.5, f"{task.id.node} ")
            if task.prompt_for:
                self._todo.append((place, Gave(task, outcome)))
            self._todo.append((place, Ran([task], [outcome])))

    def _send(self, place: str, effect: Send) -> None:
        self.sent += 1
        packed = pack(effect.message)
        message = unpack(packed)
        if effect.peer in self.cores:
            self.largest = max(self.largest, len(packed))
            self._todo.append((effect.peer, Received(place, message)))
        elif effect.peer == "c1":
            self.told.append(message)
