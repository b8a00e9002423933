"""What is registered: functions by name and version, DAGs by name, and the plans made of them.

Law: a registration never changes what was there; it adds a version. Only what an earlier runtime had
registered, and nothing in this one has run yet, keeps its number when it is registered again unchanged:
then it is as it was, but for the place that it was registered from. Nothing here knows of executors, clients
or time.

A `Plan` is a DAG with its function versions fixed, numbered and immutable, so that a call in flight is
not touched by a registration. The same plan is handed out as long as nothing in it changes. Then, or when
it is not among those used most recently, it is *outdated* for good: it can be had only by its number. Of each
function as many versions are kept as fit into some megabytes; older ones are *surplus*. Both stay until
`retention` finds that no call needs them.
"""

from __future__ import annotations

import itertools
from collections import OrderedDict
from collections.abc import Iterable
from math import inf
from typing import TYPE_CHECKING

import msgspec

from cloudburst_runtime import runs
from cloudburst_runtime.errors import DagExists, DagNotFound, FunctionNotFound, check_name
from cloudburst_runtime.messages import DagNode, DagSpec, FunctionSpec, Plan, Runs
from cloudburst_runtime.scheduler.dag import Topology, alone, compose, uses_store, validate
from cloudburst_runtime.scheduler.names import suggest

if TYPE_CHECKING:
    from cloudburst_runtime.anna.recovery import Recovered

VERSIONS_KEPT_MAX = {32 << 20: inf, 256 << 20: 8}
"""Of one function, by how many bytes these have at most: to look at, and to roll back to."""
VERSIONS_KEPT_MIN = 2
"""However large they are: the newest, and the one that is the newest again if that is withdrawn."""
PLANS_KEPT_MAX = 10_000


class Planned(msgspec.Struct, frozen=True):
    """A plan and what the scheduler wants to know of it.

    ``functions`` and ``dags`` are the names whose change makes it outdated, ``groups`` the nodes of each
    colocated group.
    """

    plan: Plan
    topology: Topology
    functions: dict[str, None]
    dags: dict[str, None]
    groups: list[list[int]]


class _Part(msgspec.Struct):
    """A function or DAG as a graph: a continuation is made of two."""

    nodes: list[DagNode]
    edges: list[tuple[int, int]]
    colocated: list[str]
    revision: int


class Registry:
    """The functions, DAGs and plans of one runtime."""

    def __init__(self, plans_kept_max: int = PLANS_KEPT_MAX, *, versions_max: int) -> None:
        self.functions: dict[str, dict[int, FunctionSpec]] = {}
        self.surplus: dict[tuple[str, int], FunctionSpec] = {}
        self.dags: dict[str, DagSpec] = {}
        self.plans: dict[int, Planned] = {}
        self.outdated: dict[int, None] = {}
        self.runs: dict[str, Runs] = {}
        """By function, since this runtime began."""
        self.damage: list[str] = []
        """A line on each damage that was found on disk."""
        self._plans_of: dict[str | tuple[str, int], dict[int, None]] = {}
        self._plans_kept_max = plans_kept_max
        self._versions_max = max(versions_max, VERSIONS_KEPT_MIN)
        self._found: dict[str, FunctionSpec] = {}  # from disk, and neither planned nor registered since
        self._batchers: dict[bool, list[str]] = {}
        """What `batchers` has said, until that may have changed."""
        self._gpu_only: list[str] | None = None
        """And what `gpu_only` has."""
        self._revisions: dict[str, int] = {}
        self._revision = 0
        self._numbers: dict[tuple[object, ...], int] = {}
        self._keys: OrderedDict[int, tuple[object, ...]] = OrderedDict()
        """Of the plans that are not outdated, the one that was not used for longest first."""
        self._number = 0

    # ------------------------------------------------------------ functions

    def count(self, told: list[Runs]) -> None:
        """Functions have run."""
        for each in told:
            if each.name in self.functions:
                runs.add(self.runs.setdefault(each.name, Runs(each.name)), each)

    def register(self, function: FunctionSpec) -> FunctionSpec:
        """Keep a function as the next version of its name, and return it with its version.

        Raises
        ------
        InvalidName
            If the name is empty or too long.
        """
        name = check_name(function.name, "function")
        versions = self.functions.setdefault(name, {})
        found = self._found.pop(name, None)
        unchanged = found is not None and found.made == function.made != ""
        spec = msgspec.structs.replace(function, version=max(versions, default=0) + (not unchanged))
        if spec.batching or any(earlier.batching for earlier in versions.values()):
            self._batchers.clear()
        self._gpu_only = None
        versions[spec.version] = spec
        self._set_aside(versions)
        return spec

    def _set_aside(self, versions: dict[int, FunctionSpec]) -> None:
        """Make the oldest versions surplus: the larger they are together, the fewer stay."""
        size = sum(len(spec.payload) for spec in versions.values())
        while len(versions) > min(_kept_max(size), self._versions_max):
            oldest = versions.pop(min(versions))
            self.surplus[oldest.name, oldest.version] = oldest
            size -= len(oldest.payload)

    def restore(self, found: Recovered) -> None:
        """Take over what an earlier runtime had registered."""
        self.damage = found.said
        for function in found.functions.values():
            self.functions[function.name] = {function.version: function}
            self._found[function.name] = function
        for dag in found.dags.values():
            self._set_dag(dag.name, dag)

    def withdraw(self, name: str, before: FunctionSpec | None = None) -> None:
        """Take the latest registration of a function back; ``before``: what an earlier runtime had."""
        versions = self.functions[name]
        self._batchers.clear()
        self._gpu_only = None
        del versions[max(versions)]
        if before is not None:
            versions[before.version] = self._found[name] = before
        if not versions:
            del self.functions[name]

    def found(self, name: str) -> FunctionSpec | None:
        """What an earlier runtime had registered, if nothing has come of it yet in this one."""
        return self._found.get(name)

    def latest(self, name: str) -> FunctionSpec:
        """The newest version of a function.

        Raises
        ------
        FunctionNotFound
            With the registered names that come close.
        """
        versions = self.functions.get(name)
        if not versions:
            if name in self.dags:
                raise FunctionNotFound(f"no function {name!r} is registered, but there is a DAG of that name")
            raise FunctionNotFound(f"no function {name!r} is registered; {suggest(name, self.functions)}")
        return versions[max(versions)]

    def version(self, name: str, version: int) -> FunctionSpec | None:
        """One version of a function, if it is still kept."""
        return self.functions.get(name, {}).get(version) or self.surplus.get((name, version))

    def batchers(self, gpu: bool) -> list[str]:
        """The batching functions (with or without a GPU), in the order of their first registration."""
        names = self._batchers.get(gpu)
        if names is None:
            latest = [versions[max(versions)] for versions in self.functions.values()]
            names = self._batchers[gpu] = [spec.name for spec in latest if spec.batching and spec.gpu == gpu]
        return names

    def all_batchers(self) -> tuple[list[str], list[str]]:
        """Those without a GPU, and those with one."""
        return self.batchers(False), self.batchers(True)

    def gpu_only(self) -> list[str]:
        """The functions that only run where there is a GPU."""
        if self._gpu_only is None:
            self._gpu_only = [name for name, each in self.functions.items() if each[max(each)].gpu]
        return self._gpu_only

    # ------------------------------------------------------------ DAGs

    def define(self, dag: DagSpec, replace: bool) -> bool:
        """Keep a DAG; return whether this changed anything.

        Raises
        ------
        InvalidName, InvalidDag, FunctionNotFound
            As `validate` says.
        DagExists
            If there is one of that name and it is not to be replaced.
        """
        name = check_name(dag.name, "DAG")
        if name in self.dags and not replace:
            raise DagExists(
                f"DAG {name!r} exists already: delete it first, define it under another name, or replace it"
            )
        validate(dag, self.functions.__contains__, self.functions)
        if self.dags.get(name) == dag:
            return False
        self._set_dag(name, dag)
        return True

    def _set_dag(self, name: str, dag: DagSpec) -> None:
        self.dags[name] = dag
        self._revision += 1
        self._revisions[name] = self._revision

    def dag(self, name: str) -> DagSpec:
        """A DAG by name.

        Raises
        ------
        DagNotFound
            With the names of DAGs that come close.
        """
        if name not in self.dags:
            if name in self.functions:
                raise DagNotFound(f"no DAG {name!r} is registered, but there is a function of that name")
            raise DagNotFound(f"no DAG {name!r} is registered; {suggest(name, self.dags)}")
        return self.dags[name]

    def delete(self, name: str) -> None:
        """Forget a DAG (`DagNotFound` if there is none). Its functions stay."""
        del self.dags[self.dag(name).name]
        del self._revisions[name]

    def reset(self, name: str, dag: DagSpec | None) -> None:
        """Take the latest definition or deletion of a DAG back: ``dag`` is what there was before."""
        if dag is not None:
            self._set_dag(name, dag)
        elif name in self.dags:
            self.delete(name)

    # ------------------------------------------------------------ plans

    def plan(self, kind: str, target: str, continuation: str | None = None) -> Planned:
        """The plan of a function or DAG as of now, followed by ``continuation``'s; or one by number.

        Raises
        ------
        FunctionNotFound, DagNotFound
            If the target or the continuation is not registered, or the plan not kept any more.
        """
        if kind == "plan":
            return self._kept(int(target))
        parts = self._parts(kind, target, continuation)
        names = [node.function for part in parts for node in part.nodes]
        versions = [self.latest(name).version for name in names]
        key = (kind, target, continuation, *(part.revision for part in parts), *versions)
        number = self._numbers.get(key)
        if number is None:
            number = self._make(key, kind, target, continuation, parts, versions)
        return self._kept(number)

    def _kept(self, number: int) -> Planned:
        if number not in self.plans:
            raise DagNotFound("what this call was to run is no longer known: make it again")
        if number in self._keys:
            self._keys.move_to_end(number)
        return self.plans[number]

    def trim(self) -> list[int]:
        """Outdate the plans that were not used for longest, over the limit; return their numbers."""
        numbers = list(itertools.islice(self._keys, max(0, len(self._keys) - self._plans_kept_max)))
        self.outdate(numbers)
        return numbers

    def outdate(self, numbers: Iterable[int]) -> None:
        """Hand these plans out no more, but to who asks by number."""
        for number in numbers:
            del self._numbers[self._keys.pop(number)]
            self.outdated[number] = None

    def drop(self, number: int) -> None:
        """Forget an outdated plan."""
        del self.outdated[number]
        for name in _made_of(self.plans.pop(number)):
            del self._plans_of[name][number]
            if not self._plans_of[name]:
                del self._plans_of[name]

    def drop_surplus(self) -> list[tuple[str, int]]:
        """Forget the surplus versions that are in no plan, and return them."""
        versions = [version for version in self.surplus if version not in self._plans_of]
        for version in versions:
            del self.surplus[version]
        return versions

    def plans_of(self, name: str) -> list[int]:
        """The numbers of the plans with a function or DAG of this name, in any version."""
        return list(self._plans_of.get(name, ()))

    def current(self, limit: int) -> list[Plan]:
        """The plans used most recently, latest first, whose functions are all at their latest version."""
        recent = [self.plans[number].plan for number in itertools.islice(reversed(self._keys), limit)]
        return [
            plan
            for plan in recent
            if all(self.latest(name).version == version for name, version in plan.functions())
        ]

    def _parts(self, kind: str, target: str, continuation: str | None) -> list[_Part]:
        first = self._dag_part(target) if kind == "dag" else self._function_part(target)
        if continuation is None:
            return [first]
        if continuation in self.functions and continuation not in self.dags:
            return [first, self._function_part(continuation)]
        return [first, self._dag_part(continuation)]

    def _function_part(self, name: str) -> _Part:
        return _Part([self._node(DagNode(self.latest(name).name))], [], [], 0)

    def _dag_part(self, name: str) -> _Part:
        spec = self.dag(name)
        nodes = [self._node(node) for node in spec.nodes]
        return _Part(nodes, spec.edges, spec.colocated, self._revisions[name])

    def _node(self, node: DagNode) -> DagNode:
        function = self.latest(node.function)
        return DagNode(
            node.function,
            node.invalid,
            gpu=node.gpu or function.gpu,
            batching=node.batching or function.batching,
        )

    def _make(
        self,
        key: tuple[object, ...],
        kind: str,
        target: str,
        continuation: str | None,
        parts: list[_Part],
        versions: list[int],
    ) -> int:
        nodes, edges = parts[0].nodes, parts[0].edges
        dags = [target] if kind == "dag" else []
        if continuation is not None:
            nodes, edges = compose(parts[0], parts[1])
            dags.append(continuation)
            target = f"{target} >> {continuation}"
        for node in nodes:
            self._found.pop(node.function, None)
        self._number += 1
        plan = Plan(self._number, target, nodes, versions, edges)
        topology = Topology.of(plan)
        plan.retries = min(self.latest(node.function).retries for node in nodes)
        plan.stateful = any(self.latest(node.function).kind == "class" for node in nodes)
        if len(nodes) > 1 and all(self._is_fusible(node, plan.retries) for node in nodes):
            plan.fusible = self._take_turns(plan, topology)
            plan.colocatable = not plan.fusible
        self.plans[self._number] = Planned(
            plan,
            topology,
            functions=dict.fromkeys(node.function for node in nodes),
            dags=dict.fromkeys(dags),
            groups=_groups(parts),
        )
        planned = self.plans[self._number]
        for name in _made_of(planned):
            self._plans_of.setdefault(name, {})[self._number] = None
        self._numbers[key] = self._number
        self._keys[self._number] = key
        return self._number

    def _is_fusible(self, node: DagNode, retries: int) -> bool:
        """Whether it takes all its inputs at once, and never waits for mail or calls. One that is late may be
        ended with its executor, and so with the results of its row: these calls must have retries."""
        function = self.latest(node.function)
        if node.invalid is not None or node.batching or (function.timeout is not None and not retries):
            return False
        return function.may_ask != "all"

    def _take_turns(self, plan: Plan, topology: Topology) -> bool:
        """Whether it is a chain, if it uses the store. A branch might wait for another one's write; and a
        task with a session does not go apart, so that slow branches would wait for each other."""
        stores = any(uses_store(self.latest(node.function)) for node in plan.nodes)
        return not stores or all(alone(plan, topology))


def _made_of(planned: Planned) -> list[str | tuple[str, int]]:
    """The names of a plan's functions and DAGs, and each function with its version."""
    return [*(planned.functions | planned.dags), *dict.fromkeys(planned.plan.functions())]


def _kept_max(size: int) -> float:
    return next((count for limit, count in VERSIONS_KEPT_MAX.items() if size <= limit), VERSIONS_KEPT_MIN)


def _groups(parts: list[_Part]) -> list[list[int]]:
    groups, shift = [], 0
    for part in parts:
        members = dict.fromkeys(part.colocated)
        group = [shift + index for index, node in enumerate(part.nodes) if node.function in members]
        if len(group) > 1:
            groups.append(group)
        shift += len(part.nodes)
    return groups
