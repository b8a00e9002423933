"""A client's core with a few plans, for tests that give it events and look at its effects."""

from cloudburst_runtime.client.calls import (
    OwnedCall,
    Resolve,
    Submit,
)
from cloudburst_runtime.client.core import ClientCore
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Received, Send, Timer
from cloudburst_runtime.ids import HybridClock
from cloudburst_runtime.messages import (
    Args,
    Call,
    Calls,
    DagNode,
    Lease,
    Place,
    Placed,
    Plan,
    Result,
)
from cloudburst_runtime.values import decode, encode

FAN = [(0, 1), (0, 2), (0, 3), (1, 4), (2, 4), (3, 4)]
PLANS = {
    "f": Plan(1, "f", [DagNode("f")], [1], []),
    "slow": Plan(2, "slow", [DagNode("slow")], [1], []),
    "p": Plan(3, "p", [DagNode("a"), DagNode("b")], [1, 1], [(0, 1)]),
    "wide": Plan(5, "wide", [DagNode(name) for name in "abcde"], [1] * 5, FAN),
    "race": Plan(6, "race", [DagNode("a"), DagNode("b"), DagNode("c", [])], [1, 1, 1], [(0, 2), (1, 2)]),
    "two": Plan(4, "two", [DagNode("a"), DagNode("b"), DagNode("c")], [1, 1, 1], [(0, 2), (1, 2)]),
}


class Bench:
    """A client ``c1`` and what it did; ``place`` answers as the scheduler would."""

    def __init__(self, **config):
        self.core = ClientCore(Config(**config), "c1", HybridClock(0), lambda: 0.5)
        self.core.start(0.0)
        self.now = 0.0
        self.serial = 0
        self.plans = {}

    def take(self, event):
        effects = self.core.handle(event, self.now)
        self.core.validate()
        return effects

    def tell(self, peer, message):
        return self.take(Received(peer, message))

    def tick(self, seconds=1.0):
        self.now += seconds * 1000
        return self.take(Timer("tick"))

    def submit(self, number, target="f", args=None, timeout=None, **options):
        kind = "dag" if target in ("p", "two", "wide", "race") else "function"
        given = {None: Args(encode(((number,), {})))} if args is None else args
        call = OwnedCall(number, kind, target, given, submitted=self.now, **options)
        if timeout is not None:
            call.set_timeout(timeout)
        return self.take(Submit(call))

    def place(self, effects, places=("e1",), serial=None):
        """Grant the lease that was asked for."""
        _, place = one(effects, Place)
        self.serial = serial or self.serial + 1
        plan = self.plans[place.target] if place.kind == "plan" else PLANS[place.target]
        self.plans[str(plan.number)] = plan
        lease = Lease(plan, [list(places)] * len(plan.nodes), "locality", self.serial)
        return self.tell("node", Placed(place.req, lease))

    def running(self, number, target="f", places=("e1",), **options):
        """Submit a call, and place it."""
        return self.place(self.submit(number, target, **options), places)

    def result(self, number, value="v", failure=None, attempt=0, **session):
        given = None if failure else encode(value)
        return self.tell("e1", Result(number, attempt, given, [], failure, **session))


def messages(effects, kind=None):
    """What is sent, and to whom; calls that travel together one by one."""
    sent = [(e.peer, m) for e in effects if isinstance(e, Send) for m in apart(e.message)]
    return [(peer, m) for peer, m in sent if kind is None or isinstance(m, kind)]


def apart(message):
    if not isinstance(message, Calls):
        return [message]
    return [Call(message.header, node, args) for node, args in zip(message.nodes, message.args, strict=True)]


def one(effects, kind):
    [(peer, message)] = messages(effects, kind)
    return peer, message


def outcomes(effects):
    """(number, value or kind of failure) of the calls that ended."""
    ended = [e for e in effects if isinstance(e, Resolve)]
    return [(e.number, e.result.failure.kind if e.result.failure else decode(e.result.value)) for e in ended]


def busy(bench):
    """The executors that have something to do, and how much."""
    return {name: count for name, count in bench.core.load.items() if count}


def plain_calls(*numbers):
    return [OwnedCall(number, "function", "f", {None: Args(encode(((1,), {})))}, True) for number in numbers]
