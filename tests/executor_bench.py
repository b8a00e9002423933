"""An executor's core with a few plans, for tests that give it events and look at its effects."""

from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Received, Send
from cloudburst_runtime.executor.core import ExecutorCore
from cloudburst_runtime.executor.tasks import (
    Execute,
    Outcome,
    Ran,
)
from cloudburst_runtime.ids import HybridClock
from cloudburst_runtime.messages import (
    Args,
    Call,
    DagNode,
    FunctionSpec,
    Header,
    Pin,
    Plan,
    Probe,
    Ref,
    Shed,
    Trigger,
)
from cloudburst_runtime.shared import Shared
from cloudburst_runtime.values import Value, encode

FUNCTIONS = [FunctionSpec(name, 1, b"") for name in ("f", "g", "h", "batch")]
SINGLE, CHAIN, JOIN, RACE, BATCH = 1, 2, 3, 4, 5
INVALID = encode("no good")


def plan(number, names, edges=(), multi=(), batching=False):
    nodes = [DagNode(name, [INVALID] if name in multi else None, batching=batching) for name in names]
    return Plan(number, "p", nodes, [1] * len(nodes), list(edges))


PLANS = [
    plan(SINGLE, ["f"]),
    plan(CHAIN, ["f", "g"], [(0, 1)]),
    plan(JOIN, ["f", "g", "h"], [(0, 2), (1, 2)]),
    plan(RACE, ["f", "g", "h"], [(0, 2), (1, 2)], multi=["h"]),
    plan(BATCH, ["batch"], batching=True),
]


class Bench:
    """An executor ``e1`` that knows everything, and what it did."""

    def __init__(self, **config):
        self.core = ExecutorCore(Config(**config), "e1", HybridClock(0), peers=lambda: ["node", "c1"])
        self.now = 0.0
        self.core.start(0.0)
        self.tell("node", Pin(FUNCTIONS, PLANS))

    def take(self, event):
        effects = self.core.handle(event, self.now)
        self.core.validate()
        return effects

    def tell(self, peer, message):
        return self.take(Received(peer, message))

    def call(self, number, plan=SINGLE, schedule=("e1", "e2", "e3"), node=0, args=None, **header):
        head = Header("c1", number, 0, plan, list(schedule), **header)
        return self.tell("c1", Call(head, node, args or Args(encode(((number,), {})))))

    def trigger(self, number, source, target, value="v", plan=JOIN, failure=None, **header):
        head = Header("c1", number, 0, plan, ["e2", "e3", "e1"], **header)
        given = None if failure else encode(value)
        return self.tell("e2", Trigger(head, source, target, given, {}, failure))

    def ran(self, value="result", failure=None, invalid=False):
        """The user code that runs has ended."""
        outcome = Outcome(None if failure else encode(value), failure, self.now, self.now, invalid=invalid)
        return self.take(Ran(list(self.core.running), [outcome] * len(self.core.running)))

    def probe(self, number, node=0, plan=SINGLE, schedule=("e1", "e2", "e3"), hops=0, asked=2):
        return self.tell("c1", Probe(Header("c1", number, 0, plan, list(schedule)), node, hops, asked))


def messages(effects, kind=None):
    sent = [(e.peer, e.message) for e in effects if isinstance(e, Send)]
    return [(peer, m) for peer, m in sent if kind is None or isinstance(m, kind)]


def one(effects, kind):
    [(peer, message)] = messages(effects, kind)
    return peer, message


def executed(effects):
    return [[str(task.id) for task in e.tasks] for e in effects if isinstance(e, Execute)]


SHARED = Value(b"", [], Shared("gone/e2", 1, 1, 0, [100_000]))


def shed(bench, *to):
    return bench.tell("node", Shed(list(to)))


def referring(bench, number=1):
    return bench.call(number, args=Args(encode(((None,), {})), [Ref(0, "k")]))
