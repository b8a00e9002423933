"""The plans and functions that this executor was given, and those that it asked the node for.

Law: what is needed and not here is asked for once, and again only when a while has passed; which tasks
wait for it, this file does not know.

The plan of a whole DAG as one task (`dag.fused`) is made here, of the DAG's own plan and its functions.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, TypeAlias

from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Record, Send, SetTimer
from cloudburst_runtime.executor.fusion import Fused
from cloudburst_runtime.executor.tasks import Known, Task
from cloudburst_runtime.ids import NODE, Millis, PeerName
from cloudburst_runtime.messages import DagNode, Failure, Fetch, FunctionSpec, Pin, Unpin
from cloudburst_runtime.scheduler.dag import fused

FunctionKey: TypeAlias = tuple[str, int]
"""A function's name and version."""


class Ready(Record, frozen=True):
    """All that the tasks of a node need, but their arguments."""

    known: Known
    node: DagNode
    function: FunctionSpec


TIMER = "fetch"

APART_SHARE = 2.0
"""A DAG that was to be shorter than ``fuse_ms`` and takes so much longer is not run as one task further."""


class Catalog:
    """Plans by number, functions by name and version.

    Parameters
    ----------
    config
        For ``resend_ms``, how long an answer may take before it is asked for again, and ``fuse_ms``.
    name
        The executor's.

    Examples
    --------
    >>> catalog = Catalog(Config(resend_ms=1000.0), "e1")
    >>> catalog.fetch(("f", 1), now=0.0)[0].message
    Fetch(functions=[('f', 1)], plans=[])
    >>> catalog.fetch(("f", 1), now=1.0)
    []
    """

    def __init__(self, config: Config, name: PeerName) -> None:
        self._name = name
        self._resend_ms = config.resend_ms
        self._fuse_ms_of = config.fuse_ms_of
        self.plans: dict[int, Known] = {}
        self.functions: dict[FunctionKey, FunctionSpec] = {}
        self._fused: dict[int, list[FunctionKey]] = {}
        """The fused plans, and what they are made of."""
        self._ready: dict[int, Ready | None] = {}
        self._steps: dict[tuple[int, int, int], Ready | None] = {}
        self._asked: dict[int | FunctionKey, None] = {}
        self._armed = False
        self._used: dict[FunctionKey, None] = {}
        """The functions that may be loaded."""
        self._dropped: dict[FunctionKey, None] = {}
        """Those of them that were dropped, and that calls under way may still need."""

    def use(self, key: FunctionKey) -> FunctionSpec | None:
        """A function for a task, if it is here."""
        function = self.functions.get(key)
        if function is not None and type(function) is not Fused:
            self._used[key] = None
        return function

    def ready(self, number: int) -> Ready | None:
        """What tasks of that plan need, if it has one ordinary node, and all of it is here."""
        try:
            return self._ready[number]
        except KeyError:
            ready = self._ready[number] = self._find(number)
            return ready

    def _find(self, number: int) -> Ready | None:
        known = self.plan(number)
        return self._all_of(known, 0) if known is not None and known.single else None

    def _all_of(self, known: Known, number: int) -> Ready | None:
        node = known.plan.nodes[number]
        function = self.use((node.function, known.plan.versions[number]))
        return None if function is None else Ready(known, node, function)

    def step(self, number: int, node: int, inputs: int) -> Ready | None:
        """What tasks of this node need, if that is so many inputs besides, and all of it is here."""
        place = (number, node, inputs)
        try:
            return self._steps[place]
        except KeyError:
            known, ready = self.plan(number), None
            if known is not None and len(known.topology.preds[node]) == inputs:
                ready = self._all_of(known, node)
            if ready is not None and ready.node.invalid is not None:
                ready = None  # it takes inputs one at a time
            self._steps[place] = ready
            return ready

    def plan(self, number: int) -> Known | None:
        """The plan of that number, if it is here; of a fused one, all that it is made of must be."""
        known = self.plans.get(number)
        return self._fuse(number) if known is None and number < 0 else known

    def _fuse(self, number: int) -> Known | None:
        whole = self.plans.get(-number)
        members = [] if whole is None else [self.use(key) for key in whole.plan.functions()]
        found = [function for function in members if function is not None]
        if whole is None or len(found) < len(members):
            return None
        plan = fused(whole.plan)
        apart_ms = APART_SHARE * self._fuse_ms_of(len(found))
        self.functions[(plan.target, number)] = Fused.of(whole, found, self._name, apart_ms)
        self._fused[number] = whole.plan.functions()
        known = self.plans[number] = Known.of(plan)
        return known

    def fetch(self, what: int | FunctionKey, now: Millis) -> list[Any]:
        """Ask for a plan (its number) or a function; for a fused plan, ask for what of it is missing."""
        if isinstance(what, int) and what < 0:
            whole = self.plans.get(-what)
            missing: list[int | FunctionKey] = [-what]
            if whole is not None:
                missing = [key for key in whole.plan.functions() if key not in self.functions]
            return [effect for each in missing for effect in self.fetch(each, now)]
        if what in self._asked:
            return []
        self._asked[what] = None
        ask = Fetch([], [what]) if isinstance(what, int) else Fetch([what], [])
        if self._armed:
            return [Send(NODE, ask)]
        self._armed = True
        return [Send(NODE, ask), SetTimer(TIMER, now + self._resend_ms)]

    def despair(self) -> None:
        """What was asked for has not come: from now on `fetch` asks for it again."""
        self._armed = False
        self._asked.clear()

    def learn(self, pin: Pin) -> bool:
        """Keep what the node sent; whether that answers something. Thousands may come before the answer."""
        asked = len(self._asked)
        if pin.missing:
            self._asked.clear()
        self._ready.clear()
        self._steps.clear()
        for function in pin.functions:
            if function.is_lost:  # a task that needs it has it fetched
                continue
            key = (function.name, function.version)
            self.functions[key] = function
            self._dropped.pop(key, None)
            self._asked.pop(key, None)
        for plan in pin.plans:
            self.plans[plan.number] = Known.of(plan)
            self._asked.pop(plan.number, None)
        return len(self._asked) < asked

    def on_unpin(self, message: Unpin, now: Millis) -> list[Any]:
        """Drop functions and plans that nothing new needs."""
        self._ready.clear()
        self._steps.clear()
        for key in message.functions:
            self.functions.pop(key, None)
            if key in self._used:
                self._dropped[key] = None
        for number in message.plans:
            self.plans.pop(number, None)
        for number, keys in list(self._fused.items()):
            if -number not in self.plans or not all(key in self.functions for key in keys):
                del self._fused[number]
                del self.functions[self.plans.pop(number).plan.target, number]
        return []

    def take_dropped(self, plans: Iterable[int]) -> list[FunctionKey]:
        """The functions that were dropped, and that none of these plans needs; each of them once."""
        if not self._dropped:
            return []
        known = [self.plans.get(number) for number in {abs(number) for number in plans}]
        needed = {key for each in known if each is not None for key in each.plan.functions()}
        dropped = [key for key in self._dropped if key not in needed]
        for key in dropped:
            del self._dropped[key], self._used[key]
        return dropped

    def unknown(self, task: Task, missing: list[str]) -> Failure | None:
        """Why a task cannot run, if what it needs is among what the node does not know any more."""
        number = abs(task.header.plan)
        if f"#{number}" in missing:
            return Failure("DagNotFound", "what this call was to run is no longer known: make it again")
        known = self.plans.get(number, task.known)  # a task may outlive its call, and so the plan
        if known is None:
            return None
        needed = known.plan.functions() if task.header.plan < 0 else [known.plan.functions()[task.id.node]]
        for name, version in needed:
            if f"{name}@{version}" in missing:
                return Failure("FunctionNotFound", f"version {version} of {name!r} is no longer known")
        return None
