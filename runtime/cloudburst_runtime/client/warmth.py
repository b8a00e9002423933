"""Where functions are loaded that take long to load, such as a class whose ``__init__`` reads a model.

Law: a call goes where it is to be done first, be that behind others; but calls do not wait so for ever.

Half of the calls would wait for seconds, were they sent to an executor that has yet to load the function,
while one that has it would be done with all of them. Yet if calls wait again and again, another one had
better have it, too. So once they have waited for as long as that takes, a single call goes there: whoever
decides like this never waits more than twice as long as who knows what is to come (A. Karlin et al.,
"Competitive snoopy caching", Algorithmica, 1988).

What is known of a function holds for every DAG that has it. A DAG is kept together, fused or colocated, only
where all of its functions are loaded: that spares less than a second copy of a model costs.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence

import msgspec
from msgspec.structs import replace

from cloudburst_runtime.ids import Millis, PeerName
from cloudburst_runtime.laps import times_of, unfolded
from cloudburst_runtime.messages import Lease, Plan, Step
from cloudburst_runtime.scheduler.dag import Topology
from cloudburst_runtime.scheduler.policy import assign_locally, least

RUN_MS_MIN = 0.01
FUNCTIONS_MAX = 1_000
"""So many versions of functions are remembered, the latest ones."""

Loads = Mapping[PeerName, int]


class Warmth(msgspec.Struct):
    """What is known of one function, or of all that one call runs.

    Attributes
    ----------
    ran
        The executors that have run it, and so have it.
    load_ms, run_ms
        How long it took to load it at most, and its last run after that.
    waited
        How many calls had to wait behind others since the last one went to who had yet to load it.

    Examples
    --------
    >>> warmth = Warmth({"e1": None}, load_ms=5000.0, run_ms=50.0)
    >>> warmth.loads(["e1", "e2"], {"e1": 60})
    {'e1': 60, 'e2': 100}
    """

    ran: dict[PeerName, None] = {}
    load_ms: Millis = 0.0
    run_ms: Millis = 0.0
    waited: int = 0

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

    def loads(self, executors: Sequence[PeerName], load: Loads, tasks: int = 1) -> dict[PeerName, int]:
        """How many tasks each has to do before the next call. To load the function counts as some calls, of
        so many ``tasks`` each."""
        more = self._worth() * tasks
        return {name: load.get(name, 0) + (0 if name in self.ran else more) for name in executors}

    def choose(self, executors: Sequence[PeerName], load: Loads, tasks: int = 1) -> PeerName:
        """Who gets a call that comes by itself. It may be the one that has another executor load it."""
        loads = self.loads(executors, load, tasks)
        if min(loads.values()):
            self.waited += 1
            idle = [name for name in executors if not load.get(name)]
            if idle and self.waited > self._worth():
                self.waited = loads[idle[0]] = 0
        return least(executors, loads)

    def is_due(self, ahead: int, tasks: int) -> bool:
        """Whether the step of a DAG is to have another executor load it. Where it is loaded, so many more
        tasks are ``ahead`` of it than there; each call has so many ``tasks``. Hardly anybody is idle then."""
        if ahead <= 0:
            return False
        self.waited += 1
        is_due = self.waited > self._worth() or ahead > self._worth() * tasks
        if is_due:
            self.waited = 0
        return is_due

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
    """

    def __init__(self, plan: Plan, nodes: dict[int, Warmth]) -> None:
        self.nodes = nodes
        self.whole = nodes[0] if len(plan.nodes) == 1 else Warmth()
        self._join(sum(warmth.run_ms for warmth in nodes.values()))

    def note(self, steps: list[Step]) -> None:
        """A call has ended with these steps."""
        for step in unfolded(steps):
            if step.node in self.nodes:
                self.nodes[step.node].note(step)
        self._join(sum(times_of(steps)))

    def _join(self, run_ms: Millis) -> None:
        first, *others = self.nodes.values()
        self.whole.ran = {name: None for name in first.ran if all(name in other.ran for other in others)}
        self.whole.load_ms = first.load_ms + sum(other.load_ms for other in others)
        self.whole.run_ms = run_ms

    def are_everywhere(self, lease: Lease) -> bool:
        """Whether each function is loaded wherever it may run."""
        return all(warmth.is_everywhere(lease.placement[node]) for node, warmth in self.nodes.items())

    def schedule(self, lease: Lease, topology: Topology, load: Loads) -> list[PeerName]:
        """The executor of each node, as under locality if the functions run only where they are loaded;
        but for one that is due elsewhere. Of branches these choose first, so that the others make way."""
        placement, depth = lease.placement.copy(), topology.depth
        for node, warmth in self.nodes.items():
            placement[node] = warmth.among(placement[node]) or placement[node]
        order = sorted(topology.order, key=lambda node: (depth[node], len(placement[node])))
        chosen = assign_locally(replace(lease, placement=placement), replace(topology, order=(*order,)), load)
        beside = Counter((depth[node], chosen[node]) for node in self.nodes)  # the others have made way
        for node, warmth in self.nodes.items():
            places, warm = lease.placement[node], chosen[node]
            if cold := [name for name in places if name not in placement[node]]:
                ahead = {name: load.get(name, 0) + beside[depth[node], name] for name in places}
                other = least(cold, ahead)
                if warmth.is_due(ahead[warm] - 1 - ahead[other], len(chosen)):
                    chosen[node] = other
                    beside.update({(depth[node], warm): -1, (depth[node], other): 1})
        return chosen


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
        if is_new:
            self._functions = dict([*self._functions.items()][-FUNCTIONS_MAX:])
            self._plans.clear()
        return is_new

    def of(self, plan: Plan) -> Warmths | None:
        """What is known of a plan; None if all its functions are quick to load."""
        if self._functions and plan.number not in self._plans:
            known = enumerate(map(self._functions.get, plan.functions()))
            if nodes := {node: warmth for node, warmth in known if warmth is not None}:
                self._plans[plan.number] = Warmths(plan, nodes)
        return self._plans.get(plan.number)

    def forget(self, plan: int) -> None:
        """No call needs this plan any more."""
        self._plans.pop(plan, None)
