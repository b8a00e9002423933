"""Where functions are loaded that take long to load, such as a class whose ``__init__`` reads a model.

Law: a call goes where it is to be done first, be that behind others.

Half of the calls would wait for seconds, were they sent to an executor that has yet to load the function,
while one that has it would be done with all of them. If calls wait there again and again, others build it
meanwhile (`scheduler.copies`), and the next lease says so.

What is known of a function holds for every DAG that has it. A DAG is kept together, fused or colocated, only
where all of its functions are loaded: that spares less than a second copy of a model costs.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from math import inf

import msgspec

from cloudburst_runtime.ids import Millis, PeerName
from cloudburst_runtime.laps import times_of, unfolded
from cloudburst_runtime.messages import Copies, Lease, Plan, Step
from cloudburst_runtime.scheduler.dag import Topology
from cloudburst_runtime.scheduler.policy import least

RUN_MS_MIN = 0.01
LIGHT_SHARE = 0.1
FUNCTIONS_MAX = 1_000
"""So many versions of functions are remembered, the latest ones."""

Loads = Mapping[PeerName, float]


class Warmth(msgspec.Struct):
    """What is known of one function, or of all that one call runs.

    Attributes
    ----------
    ran
        The executors that have run it, and so have it.
    load_ms, run_ms
        How long it took to load it at most, and its last run after that.

    Examples
    --------
    >>> warmth = Warmth({"e1": None}, load_ms=5000.0, run_ms=50.0)
    >>> warmth.choose(["e1", "e2"], {"e1": 60}), warmth.choose(["e1", "e2"], {"e1": 101})
    ('e1', 'e2')
    """

    ran: dict[PeerName, None] = {}
    load_ms: Millis = 0.0
    run_ms: Millis = 0.0

    def note(self, step: Step) -> None:
        """It has run."""
        self.ran[step.executor] = None
        self.run_ms = step.ended - step.started
        if step.intake is not None:
            self.load_ms = max(self.load_ms, step.intake.load_ms)

    def is_everywhere(self, executors: Sequence[PeerName]) -> bool:
        """Whether all of them have it."""
        return all(name in self.ran for name in executors)

    def among(self, executors: Sequence[PeerName]) -> list[PeerName]:
        """Those of them that have it."""
        return [name for name in executors if name in self.ran]

    def choose(self, executors: Sequence[PeerName], load: Loads, tasks: int = 1) -> PeerName:
        """Who gets a call of so many ``tasks``."""
        more = self._worth() * tasks
        loads = {name: load.get(name, 0) + (0 if name in self.ran else more) for name in executors}
        return least(executors, loads)

    def _worth(self) -> int:
        """How many runs take as long as to load it."""
        return int(self.load_ms / max(self.run_ms, RUN_MS_MIN))


class Warmths:
    """What is known of the functions of one plan.

    Attributes
    ----------
    nodes
        Of those that take long to load.
    whole
        Of a call that stays on one executor, which has it if it has them all.
    light
        The nodes that ran for much less than the longest one, the last time: they hardly count as load.
    """

    def __init__(self, plan: Plan, nodes: dict[int, Warmth]) -> None:
        self.nodes = nodes
        self.whole = nodes[0] if len(plan.nodes) == 1 else Warmth()
        self.light: set[int] = set()
        self._join(sum(warmth.run_ms for warmth in nodes.values()))

    def note(self, steps: list[Step]) -> None:
        """A call has ended with these steps."""
        if steps[0].laps is not None and steps[0].executor in self.whole.ran:  # to unfold tells nothing new
            self.whole.run_ms = steps[0].ended - steps[0].started
            return
        steps = unfolded(steps)
        times = times_of(steps)
        light_ms = LIGHT_SHARE * max(times)
        for step, run_ms in zip(steps, times, strict=True):
            if step.node in self.nodes:
                self.nodes[step.node].note(step)
            (self.light.add if run_ms < light_ms else self.light.discard)(step.node)
        self._join(sum(times))

    def _join(self, run_ms: Millis) -> None:
        first, *others = self.nodes.values()
        if self.whole is first:
            return
        self.whole.ran = {name: None for name in first.ran if all(name in other.ran for other in others)}
        self.whole.load_ms = first.load_ms + sum(other.load_ms for other in others)
        self.whole.run_ms = run_ms

    def are_everywhere(self, lease: Lease) -> bool:
        """Whether each function is loaded wherever it may run."""
        return all(warmth.is_everywhere(lease.placement[node]) for node, warmth in self.nodes.items())

    def schedule(self, lease: Lease, topology: Topology, load: Loads) -> list[PeerName]:
        """The executor of each node; ``load``: how many tasks each has that are not light.

        Of branches the models choose first, so that the others make way. In a chain only light steps stay
        with their neighbours, for a model does not go where there is least to do. That spares hops; and a
        call that has begun elsewhere could not be taken from behind C code (`relief`).
        """
        placement, chosen = lease.placement, [""] * len(lease.placement)
        ahead: dict[int, dict[PeerName, float]] = {}
        for node in sorted(topology.order, key=lambda at: (topology.depth[at], *self._rank(at))):
            beside, preds = ahead.setdefault(topology.depth[node], dict(load)), topology.preds[node]
            near = {chosen[pred] for pred in preds}
            places = sorted(placement[node], key=lambda name: name not in near)
            if node in self.nodes:
                name = self.nodes[node].choose(places, beside)
            elif node in self.light and len(preds) == 1 and len(topology.succs[preds[0]]) == 1:
                name = places[0]
            else:
                name = least(places, beside)
            chosen[node] = name
            beside[name] = beside.get(name, 0) + (LIGHT_SHARE if node in self.light else 1)
        for source in topology.sources:
            *leading, first = self._up_to_the_first_long_one(source, topology)
            for node in leading:
                chosen[node] = chosen[first] if chosen[first] in placement[node] else chosen[node]
        return chosen

    def _up_to_the_first_long_one(self, source: int, topology: Topology) -> list[int]:
        """The nodes from a source on, to the first that is not light, is a model, or ends the chain."""
        chain = [source]
        while chain[-1] in self.light and chain[-1] not in self.nodes:
            succs = topology.succs[chain[-1]]
            if len(succs) != 1 or len(topology.preds[succs[0]]) != 1:
                break
            chain += succs
        return chain

    def _rank(self, node: int) -> tuple[float, bool]:
        """The model with the fewest copies has the least choice."""
        return len(self.nodes[node].ran) if node in self.nodes else inf, node in self.light


class SlowFunctions:
    """Those that one client has seen to take long to load, and the plans that have some."""

    def __init__(self) -> None:
        self._functions: dict[tuple[str, int], Warmth] = {}
        self._plans: dict[int, Warmths] = {}

    def learn(self, plan: Plan, steps: list[Step]) -> bool:
        """A call has ended; whether there are more such functions now."""
        is_new = False
        for step in steps:
            if step.intake is not None and step.intake.load_ms:
                function = (plan.nodes[step.node].function, plan.versions[step.node])
                if function not in self._functions:
                    self._functions[function], is_new = Warmth(), True
        return is_new and self._renew()

    def hear(self, copies: Copies) -> bool:
        """A lease has said who has a function; whether that is news."""
        key = (copies.function, copies.version)
        warmth = self._functions.setdefault(key, Warmth(load_ms=copies.load_ms))
        if warmth.is_everywhere(copies.executors):
            return False
        warmth.ran.update(dict.fromkeys(copies.executors))
        return self._renew()

    def _renew(self) -> bool:
        self._functions = dict([*self._functions.items()][-FUNCTIONS_MAX:])
        self._plans.clear()
        return True

    def of(self, plan: Plan) -> Warmths | None:
        """What is known of a plan; None if all its functions are quick to load, or if some compete.

        These go apart whatever is loaded: one that has yet to be loses, and holds up nobody.
        """
        is_new = self._functions and plan.number not in self._plans
        if is_new and all(node.invalid is None for node in plan.nodes):
            known = enumerate(map(self._functions.get, plan.functions()))
            if nodes := {node: warmth for node, warmth in known if warmth is not None}:
                self._plans[plan.number] = Warmths(plan, nodes)
        return self._plans.get(plan.number)

    def forget(self, plan: int) -> None:
        """No call needs this plan any more."""
        self._plans.pop(plan, None)
