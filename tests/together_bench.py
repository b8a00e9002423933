"""The cores of a client and an executor with the same plans, for tests of what travels together."""

from msgspec.structs import replace

from cloudburst_runtime.client.calls import (
    Held,
    OwnedCall,
    Resolve,
    ResolveAll,
    Submit,
)
from cloudburst_runtime.client.core import ClientCore
from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Received, Send
from cloudburst_runtime.executor.core import ExecutorCore
from cloudburst_runtime.executor.tasks import Outcome, Ran
from cloudburst_runtime.ids import HybridClock
from cloudburst_runtime.messages import (
    Args,
    Call,
    Calls,
    DagNode,
    FunctionSpec,
    Header,
    Lease,
    Pin,
    Plan,
    Result,
    Results,
    Returns,
)
from cloudburst_runtime.values import Value, encode
from cloudburst_runtime.wire import pack, unpack

F, G, JOIN, RACE = 1, 2, 3, 4
INVALID = encode("no good")
FUNCTIONS = [FunctionSpec(name, 1, b"") for name in ("f", "g", "a", "b", "c", "join")]
SOURCES = ("a", "b", "c")
EDGES = [(0, 3), (1, 3), (2, 3)]
PLANS = {
    F: Plan(F, "f", [DagNode("f")], [1], []),
    G: Plan(G, "g", [DagNode("g")], [1], []),
    JOIN: Plan(JOIN, "join", [DagNode(name) for name in (*SOURCES, "join")], [1] * 4, EDGES),
    RACE: Plan(RACE, "race", [*map(DagNode, SOURCES), DagNode("join", [INVALID])], [1] * 4, EDGES),
}


def sent(effects, kind=None):
    return [
        (e.peer, e.message)
        for e in effects
        if isinstance(e, Send) and (kind is None or type(e.message) is kind)
    ]


def shapes(effects):
    """Whom something is sent to, what, and the numbers of the calls in it."""
    return [(peer, type(message).__name__, numbers(message)) for peer, message in sent(effects)]


def numbers(message):
    if isinstance(message, Calls | Returns):
        return message.numbers
    if isinstance(message, Results):
        return [result.number for result in message.results]
    return [message.header.number if isinstance(message, Call) else message.number]


def tasks_in(effects):
    """By number, all that a call is sent, which is sent once: its executor, its header, its arguments."""
    tasks = {}
    for peer, made in sent(effects):
        message = unpack(pack(made))
        if type(message) is Call:
            assert message.header.number not in tasks
            tasks[message.header.number] = (peer, message.header, message.args)
        elif type(message) is Calls:
            plans = message.plans or [message.header.plan] * len(message.numbers)
            keys = message.keys or [message.header.output_key] * len(message.numbers)
            for number, plan, key, args in zip(message.numbers, plans, keys, message.args, strict=True):
                assert number not in tasks
                tasks[number] = (
                    peer,
                    replace(message.header, number=number, plan=plan, output_key=key),
                    args,
                )
    return tasks


def resolved(effects):
    """The results that calls end with."""
    some = [
        e.results if type(e) is ResolveAll else [e.result]
        for e in effects
        if type(e) in (Resolve, ResolveAll)
    ]
    return [result for results in some for result in results]


def own(number, argument=None, target="f"):
    value = encode(((number if argument is None else argument,), {}))
    return OwnedCall(number, "function", target, {None: Args(value)}, plain=True)


class Client:
    """A client ``c1`` that holds leases on all plans, on the executors given."""

    def __init__(self, places=("e1",), **config):
        self.core = ClientCore(Config(**config), "c1", HybridClock(0), lambda: 0.5)
        self.now = 0.0
        for plan in PLANS.values():
            kind = "function" if len(plan.nodes) == 1 else "dag"
            lease = Lease(plan, [list(places)] * len(plan.nodes), "locality", 1)
            self.core.leases.held[(kind, plan.target, None, ())] = Held.of(lease)

    def take(self, event):
        effects = self.core.handle(event, self.now)
        self.core.validate()
        return effects

    def submit(self, *numbers, target="f"):
        return [effect for number in numbers for effect in self.take(Submit(own(number, target=target)))]

    def result(self, number, **session):
        return self.take(Received("e1", Result(number, 0, encode(number), [], **session)))


class Executor:
    """An executor ``e1`` that knows all plans, and makes a row of as few as two calls."""

    def __init__(self, name="e1", row_queued_min=2, **config):
        self.core = ExecutorCore(Config(row_queued_min=row_queued_min, **config), name, HybridClock(0))
        self.now = 0.0
        self.core.start(0.0)
        self.tell(Pin(FUNCTIONS, list(PLANS.values())), "node")

    def take(self, event):
        effects = self.core.handle(event, self.now)
        self.core.validate()
        return effects

    def tell(self, message, peer="c1"):
        return self.take(Received(peer, message))

    def calls(self, *numbers, plan=F, client="c1"):
        head = Header(client, numbers[0], 0, plan, [self.core.name])
        args = [Args(encode(((number,), {}))) for number in numbers]
        return self.tell(Calls(head, list(numbers), [0] * len(numbers), args), client)

    def join(self, plan=JOIN, sink="e2", nodes=(0, 1, 2)):
        """The three sources of a DAG run here, its sink elsewhere."""
        schedule = [self.core.name] * 3 + [sink]
        args = [Args(encode(((node,), {}))) for node in nodes]
        return self.tell(Calls(Header("c1", 1, 0, plan, schedule), [1] * len(nodes), list(nodes), args))

    def ran(self, run_ms=0.01, value="v", failure=None):
        """All that runs has ended, each call after so long."""
        tasks = list(self.core.running)
        return self.take(Ran(tasks, [self.outcome(value, failure, run_ms) for _ in tasks]))

    def outcome(self, value="v", failure=None, run_ms=0.0):
        given = None if failure else value if isinstance(value, Value) else encode(value)
        self.now += run_ms
        return Outcome(given, failure, self.now - run_ms, self.now)

    def settled(self, count=100):
        """So many calls wait behind a row that runs."""
        after = self.core.config.together_after
        self.calls(*range(1, after + 1 + count))
        for _ in range(after):
            self.ran()
        return self

    def row(self):
        return [task.id.number for task in self.core.running]

    def queue(self):
        return [task.id.number for task in self.core.runner.queue]
