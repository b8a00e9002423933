"""Executes the steps of recorded calls again, each from what it was given and told then.

Law: no runtime is needed, and no notebook. Each executor of the recording has a `Sandbox` of its own here,
in which its steps run in the order in which they ran there: so what a class keeps between two requests is
what it kept then. A step gets the inputs that are recorded, not those that the replay has just made: one
divergence is one divergence.
"""

from __future__ import annotations

import contextlib
import importlib
import math
import warnings
from collections import OrderedDict
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any, NoReturn

import msgspec

from cloudburst_nb import runtimes
from cloudburst_nb.coroutines import completed
from cloudburst_nb.records.difference import EXACT, Tolerance
from cloudburst_nb.records.errors import RecordError
from cloudburst_nb.records.format import Called, Kept, KeptArgs, KeptSeen, KeptStep
from cloudburst_nb.records.librarian import Librarian, Strayed
from cloudburst_nb.records.record import Record
from cloudburst_runtime import inplace
from cloudburst_runtime.editions import Edition
from cloudburst_runtime.executor import seeding
from cloudburst_runtime.executor.printed import Streams
from cloudburst_runtime.executor.sandbox import Sandbox
from cloudburst_runtime.executor.tasks import Outcome, Task
from cloudburst_runtime.executor.workers import REDUCTION, by_value
from cloudburst_runtime.ids import TaskId
from cloudburst_runtime.imported import imported
from cloudburst_runtime.messages import Args, DagNode, FunctionSpec, Header, Inline, Ref, Trigger
from cloudburst_runtime.shell.threads import fork_unwarned
from cloudburst_runtime.values import Value, decode_own, encode

NO_ARGS = encode(((), {}))
CLIENT = "replay"
UNRECORDED = "its __init__ asks for what is not in the record: bind the class while the record is on"
BYPASSED = (
    "it uses the runtime by way of cloudburst_nb itself (cb.get, cb.put, calls of other functions), which no "
    "record sees; what it does by its `cloudburst` parameter can be replayed"
)

Wrap = Callable[[Callable[..., Any]], Callable[..., Any]]


@dataclass(frozen=True)
class Replayed:
    """One step that was executed again.

    Attributes
    ----------
    outcome
        What came of it; None if it could not be executed.
    strayed
        How it asked its library for something else than then; empty if it did not.
    why_not
        Why it could not be executed.
    """

    call: Called
    step: KeptStep
    outcome: Outcome | None
    strayed: str = ""
    why_not: str = ""


class _Silent:
    """In the place of `Streams` where what is printed shall show itself."""

    def take(self, by_descriptor: bool = True) -> tuple[str, str]:
        """Nothing was kept."""
        return "", ""


class _Sandbox(Sandbox):
    """A sandbox whose functions may be wrapped, and that can do without a class's ``__init__``."""

    library: Librarian
    wrap: Wrap | None = None
    built: Value | None = None
    """The instance of the next step as it was built then, if that is recorded."""
    earlier: list[KeptSeen] | None = None
    """What was asked by the step that built it, if that was another one."""
    instead = ""
    """Why that instance was taken, once it was."""
    unsure = False
    """Whether an ``__init__`` has just run of which it is not known what it printed in this step then."""
    unrecorded = False
    """Whether one has just asked for what it was told before the record began."""
    bypassed = False
    """Whether user code has just asked for the runtime itself."""

    def run(self, tasks: list[Task]) -> list[Outcome]:
        """As ever; what user code calls in place is served from the same record."""
        before, inplace.library = inplace.library, self.library_in_place
        try:
            with runtimes.barred(self._refuse):
                return super().run(tasks)
        finally:
            inplace.library = before

    def _refuse(self) -> NoReturn:
        self.bypassed = True
        raise Strayed(BYPASSED)

    def complete(self, coroutine: Any) -> Any:
        return completed(coroutine, super().complete)

    def _load_class(self, function: FunctionSpec, edition: Edition) -> Any:
        with contextlib.nullcontext() if self.earlier is None else self.library.aside(self.earlier):
            run = self._build(function, edition)
        if self.built is None or self.earlier is not None or self.instead:
            self.unsure = self.earlier is None  # else it printed in another step
            self.streams.take()
        return run

    def _build(self, function: FunctionSpec, edition: Edition) -> Any:
        try:
            return super()._load_class(function, edition)
        except Strayed:
            self.unrecorded = self.built is None
            raise
        except Exception as error:  # such as a file that it read then, and that is gone
            if self.built is None:
                raise
            self.instead = f"{type(error).__name__}: {error}"
            self.library.pass_over()
            return decode_own(self.built).run

    def _load(self, function: FunctionSpec) -> Any:
        loaded = super()._load(function)
        return loaded if self.wrap is None else msgspec.structs.replace(loaded, call=self.wrap(loaded.call))


def _run_of(call: Called, step: KeptStep) -> tuple[Any, ...]:
    """What the steps of one batch have in common, and no others."""
    alone = (call.index, step.node) if step.size == 1 else ()
    return (call.client, step.executor, step.function, step.version, step.started, alone)


def _instance_of(call: Called, step: KeptStep) -> tuple[Any, ...]:
    """What the steps have in common that one instance of a class has served, and no others."""
    return (call.client, step.executor, step.function, step.version)


def _was_late(step: KeptStep) -> bool:
    return step.failure is not None and step.failure.kind == "CallTimeout" and not step.failure.traceback


def _order(each: tuple[Called, KeptStep]) -> tuple[Any, ...]:
    return (each[0].client, each[1].started, each[1].place)


@dataclass
class Replay:
    """Executes steps of one record.

    Parameters
    ----------
    record
        Which.
    streams
        What is printed goes there; None: it shows itself.
    wrap
        What to make of each function before it is called, such as one that starts a debugger.
    tolerance
        How far numbers may be apart in what a step puts or sends.

    Attributes
    ----------
    instead
        The classes that were taken as they were built then, and why they could not be built now.
    """

    record: Record
    streams: Streams | None = None
    wrap: Wrap | None = None
    tolerance: Tolerance = EXACT
    instead: dict[str, str] = field(default_factory=dict)
    _sandboxes: dict[tuple[int, str], _Sandbox] = field(default_factory=dict)
    _functions: dict[tuple[int, str, int], FunctionSpec] = field(default_factory=dict)
    _unrecorded: set[tuple[Any, ...]] = field(default_factory=set)

    def all(self) -> Iterator[Replayed]:
        """Every step of every call, in the order in which each executor ran them; none that was cut short."""
        calls = self.record.calls
        return self.steps([(call, step) for call in calls for step in call.steps if not _was_late(step)])

    def steps(self, wanted: list[tuple[Called, KeptStep]]) -> Iterator[Replayed]:
        """These steps; those that ran as one batch run as one."""
        ordered = sorted(wanted, key=_order)
        batches: dict[tuple[Any, ...], list[tuple[Called, KeptStep]]] = {}
        for call, step in ordered:
            batches.setdefault(_run_of(call, step), []).append((call, step))
        for batch in batches.values():
            yield from self._batch(batch)

    def with_batches(self, wanted: list[tuple[Called, KeptStep]]) -> Iterator[Replayed]:
        """These steps, and those of other calls that ran in one batch with them."""
        if all(step.size == 1 for _, step in wanted):
            return self.steps(wanted)
        runs = {_run_of(*each) for each in wanted}
        steps = ((call, step) for call in self.record.calls for step in call.steps)
        return self.steps([each for each in steps if _run_of(*each) in runs])

    def _batch(self, batch: list[tuple[Called, KeptStep]]) -> Iterator[Replayed]:
        call, step = batch[0]
        if self.wrap is None and any(_was_late(each) for _, each in batch):
            yield from self._not(batch, "it was ended by its timeout, and might never end by itself")
            return
        if (missing := step.size - len(batch)) > 0:
            yield from self._not(
                batch, f"it ran in a batch with {missing} calls of others, or cancelled ones"
            )
            return
        try:
            tasks = [self._task(*each) for each in batch]
        except RecordError as error:
            yield from self._not(batch, str(error))
            return
        instance = _instance_of(call, step)
        outcomes, strayed = ([], "") if instance in self._unrecorded else self._run(call, step, tasks)
        if instance in self._unrecorded or strayed == BYPASSED:
            yield from self._not(batch, BYPASSED if strayed == BYPASSED else UNRECORDED)
            return
        for (each, its_step), outcome in zip(batch, outcomes, strict=True):
            yield Replayed(each, its_step, outcome, strayed)

    def _run(self, call: Called, step: KeptStep, tasks: list[Task]) -> tuple[list[Outcome], str]:
        """What comes of the tasks of a batch that begins with this step, and how they strayed."""
        sandbox = self._sandbox(call, step)
        sandbox.library.begin(step.seen, call.level)
        if (
            self._function(call, step).kind == "class"
            and (step.function, step.version) not in sandbox._loaded
        ):
            self._prepare_building(sandbox, call, step)
        sandbox.instead, sandbox.unsure, sandbox.unrecorded, sandbox.bypassed = "", False, False, False
        outcomes = sandbox.run(tasks)
        if sandbox.instead:
            self.instead[step.function] = sandbox.instead
        if sandbox.unrecorded and not sandbox.bypassed:
            self._unrecorded.add(_instance_of(call, step))
        if sandbox.unsure and step.stdout.endswith(outcomes[0].stdout):
            outcomes = [msgspec.structs.replace(each, stdout=step.stdout) for each in outcomes]
        strayed = sandbox.library.end()
        return outcomes, BYPASSED if sandbox.bypassed else strayed

    def _prepare_building(self, sandbox: _Sandbox, call: Called, step: KeptStep) -> None:
        first = self._firsts.get(_instance_of(call, step), step)
        builder = first if first.started < step.started else step
        sandbox.built = None if builder.built is None else self.record.value(builder.built)
        sandbox.earlier = None if builder is step else builder.seen

    @cached_property
    def _firsts(self) -> dict[tuple[Any, ...], KeptStep]:
        """Of each instance, the first step that surely had it: if any has built it, it is that one."""
        steps = ((call, step) for call in self.record.calls for step in call.steps)
        return {
            _instance_of(call, step): step
            for call, step in sorted(steps, key=_order, reverse=True)
            if step.built is not None or step.failure is None
        }

    @staticmethod
    def _not(batch: list[tuple[Called, KeptStep]], why: str) -> Iterator[Replayed]:
        for call, step in batch:
            yield Replayed(call, step, None, why_not=why)

    # ------------------------------------------------------------ what a step needs

    def _sandbox(self, call: Called, step: KeptStep) -> _Sandbox:
        place = (call.client, step.executor)
        found = self._sandboxes.get(place)
        if found is None:
            runtime = self.record.runtime_of(call)
            seeds = None if runtime is None or runtime.seed is None else seeding.Seeds(runtime.seed)
            streams: Any = _Silent() if self.streams is None else self.streams
            found = self._sandboxes[place] = _Sandbox(Librarian(self.record, self.tolerance), streams, seeds)
            found.wrap = self.wrap
        return found

    def _task(self, call: Called, step: KeptStep) -> Task:
        header = Header(CLIENT, call.number, call.attempt, 0, [], lineage=call.lineage)
        function, _, invalid, batching = call.nodes[step.node]
        task = Task(TaskId(CLIENT, call.number, call.attempt, step.node), header)
        task.ready_at = math.inf  # it has waited for no other: what fails to load is tried for each, as then
        dropped = None if invalid is None else [self.record.value(each) for each in invalid]
        task.node = DagNode(function, dropped, batching=batching)
        task.batching = batching
        task.function = self._function(call, step)
        task.args = self._args(call, step)
        if task.args is not None and task.args.refs:
            found = [self.record.lattice(kept) for kept in step.refs]
            task.resolved = {ref.slot: each for ref, each in zip(task.args.refs, found, strict=True) if each}
        values = results_of(call)
        task.inputs = []
        for source in step.inputs:
            kept = values.get(source)
            if kept is None:
                raise RecordError(f"what node {source} gave it is not in the record")
            task.inputs.append(Trigger(header, source, step.node, self.record.value(kept), {}))
        return task

    def _function(self, call: Called, step: KeptStep) -> FunctionSpec:
        key = (call.client, step.function, step.version)
        if key not in self._functions:
            kept = self.record.functions.get(key)
            if kept is None or not kept.payload.parts:
                raise RecordError(f"the code of {step.function!r} v{step.version} is not in the record")
            self._functions[key] = self.record.spec(kept)
        return self._functions[key]

    def _args(self, call: Called, step: KeptStep) -> Args | None:
        """The fixed arguments of a node; those for no node in particular are the only source's."""
        kept = args_of(call, step.node)
        if kept is None:
            return None if step.inputs else Args(NO_ARGS)
        return Args(
            self.record.value(kept.value),
            [Ref(slot, key) for slot, key in kept.refs],
            [Inline(slot, self.record.value(value)) for slot, value in kept.inline],
        )


def results_of(call: Called) -> dict[int, Kept | None]:
    """What each node of a call has given; also those that did not run, since it was given to them."""
    found = {each.node: each.value for each in call.steps}
    for node, (name, *_) in enumerate(call.nodes):
        if name in call.pinned:
            found.setdefault(node, call.pinned[name])
    return found


def args_of(call: Called, node: int) -> KeptArgs | None:
    """The fixed arguments that a node of a call was given."""
    fed = {edge[1] for edge in call.edges}
    sources = [index for index in range(len(call.nodes)) if index not in fed]
    first = {each[0]: index for index, each in reversed(list(enumerate(call.nodes)))}
    for name, kept in call.args:
        if (sources[0] if name is None else first.get(name)) == node:
            return kept
    return None


@contextlib.contextmanager
def undisturbed() -> Iterator[None]:
    """What the replay of a seeded call does to the generators of this process is undone.

    Executors have NumPy imported, and seed it: so does the replay, also if nobody here has asked for it yet.
    """
    with contextlib.suppress(ImportError):
        importlib.import_module("numpy.random")
    with seeding.kept(), _own_figures(), _own_workers():
        yield


@contextlib.contextmanager
def _own_figures() -> Iterator[None]:
    """What runs does not draw on the figures that pyplot has open here, nor close them, as a sandbox does."""
    pyplot: Any = imported("matplotlib._pylab_helpers", "Gcf")
    if pyplot is None:
        yield
        return
    figures, pyplot.Gcf.figs = pyplot.Gcf.figs, OrderedDict()
    try:
        yield
    finally:
        pyplot.Gcf.figs = figures


@contextlib.contextmanager
def _own_workers() -> Iterator[None]:
    """Processes that it starts take its functions and are forked without a warning, as in an executor."""
    forking: Any = importlib.import_module(REDUCTION).ForkingPickler
    before = vars(forking)["dumps"]
    forking.dumps = classmethod(by_value(forking))
    try:
        with warnings.catch_warnings():
            fork_unwarned()
            yield
    finally:
        forking.dumps = before
