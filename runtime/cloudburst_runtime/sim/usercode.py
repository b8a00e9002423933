"""Running calls: a program of `programs` in virtual time, and what it asks of its executor.

Law: does what the real sandbox does, one request after the other; each thing asked of the store is a step of
the history, which ends when the program has the answer.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from functools import partial
from typing import TYPE_CHECKING, Any

from cloudburst_runtime.effects import Timer
from cloudburst_runtime.executor import limits
from cloudburst_runtime.executor.functions import versions_of
from cloudburst_runtime.executor.fusion import Walk
from cloudburst_runtime.executor.session import Levels
from cloudburst_runtime.executor.tasks import LEFT_OUT, LET_GO, Op, Outcome, Task, wanted_of
from cloudburst_runtime.ids import Millis
from cloudburst_runtime.lattices.wrap import delta, reveal, siblings
from cloudburst_runtime.levels import CAUSAL
from cloudburst_runtime.messages import Failure, Overdue
from cloudburst_runtime.sim import programs
from cloudburst_runtime.sim.history import GONE, Act, Spot
from cloudburst_runtime.sim.piles import as_put
from cloudburst_runtime.values import decode, encode

if TYPE_CHECKING:
    from cloudburst_runtime.sim.processes import Execution, ExecutorProcess

STEP_MS = 0.02
"""What a step of user code takes besides what it asks for."""


class UserCode:
    """One running call, or one batched call; ``walk``: it is a function of that DAG, which is one task."""

    def __init__(self, process: ExecutorProcess, tasks: list[Task], walk: Walk | None) -> None:
        self.process = process
        self.world = process.world
        self.tasks = tasks
        self._served = tasks
        self._walk = walk
        self._running = tasks if walk is None else [walk.whole]
        """What runs, as the core knows it."""
        self._asker = asker = self._running[0]
        self.spot = spot_of(tasks[0], process.name, self.world.executions)
        self._noted = len(self.world.executions) - len(tasks)
        """Where its tasks are among the executions."""
        self.level = process.core.operations.levels.level(asker)
        self.started = self.world.now
        self._load_ms = 0.0
        self._steps: programs.Steps | None = None
        self._turn = 0
        self._asked = (0, "")
        self._asking: int | None = None
        self._together = programs.GetAll([])
        self._listening = False
        self._over = self._is_timed = False

    @property
    def has_begun(self) -> bool:
        """Whether the program was started."""
        return self._steps is not None

    def begin(self) -> None:
        """Start the program."""
        if all(task.cancelled for task in self.tasks):
            self.interrupt()
            return
        self._note_given_back()
        self._served = wanted_of(self.tasks)
        self.world.begun += [(task.id.client, task.id.number, task.id.node) for task in self._served]
        address = self.process.core.mail_id(self.tasks[0])
        self._steps = self._program(address)
        self._load_ms = time_to_load(self.process, versions_of(self.tasks[0])[0])
        if self._load_ms:
            self._continue(self._load_ms, self._start_time)
        else:
            self._start_time()
            self._resume(self._turn, None)

    def _program(self, address: str) -> programs.Steps:
        """That of its function, after the references; what those give to a ``visit`` is judged as a read."""
        task = self.tasks[0]
        refs = [] if task.args is None else task.args.refs
        if task.resolved is LET_GO:
            self.world.met["let go"] += 1
            found = yield programs.GetAll([ref.key for ref in refs], is_judged=False)
            if isinstance(found, Failure) or None in found:
                raise ValueError(f"its references cannot be read again: {found}")
            task.resolved = self._asker.resolved = dict(zip((ref.slot for ref in refs), found, strict=True))
        if task.resolved and programs.is_visit(task):
            self._note_reads([ref.key for ref in refs], [task.resolved[ref.slot] for ref in refs])
        return (yield from programs.begin(self._served, address))

    def _start_time(self) -> None:
        function = self.tasks[0].function
        if function is None or function.timeout is None or self._over:
            return
        self._is_timed = True
        self.world.after(1000 * function.timeout, self._overrun)
        if self.process.core.limits.begin(self._running, function.timeout, self.world.now, self._walk):
            self.process.take(Timer(limits.TIMER))

    def _overrun(self) -> None:
        if self.process.alive and not self._over:
            for task in self.tasks:
                self.world.history.overran.setdefault(str(task.id.call), self.world.now)
            self.world.met["late in a whole"] += self._walk is not None
            timed = self.process.core.limits.timed
            word = next(run for run in timed if run.tasks is self._running).overdue()
            self.world.after(self.process.pace.uniform(0, 2 * STEP_MS), self._bark, word)

    def _bark(self, word: Overdue) -> None:
        """As the watchdog, but so soon that it often crosses the executor's own word."""
        if self.process.alive and not self._over:
            self.world.node().take(word)

    def look(self) -> None:
        """There may be a message now."""
        if self._listening and self.tasks[0].mailbox:
            self._continue(STEP_MS, self._mail)

    def replied(self, op: int, result: Any) -> None:
        """An operation was answered."""
        number, kind = self._asked
        if op == number and not self._over:
            self._asked = (0, "")
            self._continue(STEP_MS, lambda: self._ended(self._shown(kind, result)))

    def interrupt(self) -> None:
        """Some task was cancelled: stop if nobody wants this any more."""
        if not self._over and self.process.alive and all(task.cancelled for task in self.tasks):
            if not self.has_begun:
                self._note_given_back()
            self._finish([(None, LEFT_OUT)] * len(self.tasks))

    def _note_given_back(self) -> None:
        runs = self.world.executions
        for index, task in enumerate(self.tasks, self._noted):
            if task.cancelled and task.id[:3] in self.process.core.past.reclaimed:
                runs[index] = runs[index]._replace(given_back=True)

    # ------------------------------------------------------------ steps

    def _continue(self, span: Millis, answer: Callable[[], Any]) -> None:
        self._listening = False
        self._turn += 1
        self.world.after(span, lambda turn: self._resume(turn, answer()), self._turn)

    def _resume(self, turn: int, answer: Any) -> None:
        if turn != self._turn or self._over or not self.process.alive:
            return
        assert self._steps is not None
        try:
            request = self._steps.send(answer)
        except StopIteration as done:
            self._finish(list(self._outcomes(done.value)))
        except ValueError as error:
            self._finish([(None, programs.failure_of(error))] * len(self.tasks))
        else:
            self._serve(request)

    def _serve(self, request: programs.Request) -> None:
        if isinstance(request, programs.Sleep):
            span = request.span * self.process.pace.uniform(0.8, 1.2)
            self._continue(self.process.compute(span), lambda: None)
        elif isinstance(request, programs.Get):
            self._begun(Act("get", request.key, siblings=request.siblings))
            self._get(request)
        elif isinstance(request, programs.Put):
            if request.lattice is None:
                self._begun(Act("put", request.key, request.value))
            self._put(request)
        elif isinstance(request, programs.Delete):
            self._begun(Act("delete", request.key, GONE))
            self._do("delete", request.key)
        elif isinstance(request, programs.Output):
            self._begun(Act("output", request.key, request.value))
            self._continue(STEP_MS, lambda: None)
        elif isinstance(request, programs.GetAll):
            self._get_all(request)
        elif isinstance(request, programs.Tell):
            self._do("send", request.to, encode(request.body))
        else:
            assert isinstance(request, programs.Listen), "only the functions of `callers` have a client"
            self._listen(request.span)

    def _get(self, request: programs.Get) -> None:
        entry = self.process.core.operations.levels.peek(self._asker, request.key)
        found = None if entry is None else [entry.lattice]
        if found is None and self._asker.session is None:
            own = self.process.core.operations.cache.own
            found = self.world.buffers.read(self.process.name, own, [request.key])
        if found is not None:
            self._continue(STEP_MS, lambda: self._ended(revealed(found, request.siblings)))
        else:
            self._do("siblings" if request.siblings else "read", [request.key])

    def _get_all(self, request: programs.GetAll) -> None:
        self._together = request
        found = self.process.core.operations.held(self._asker, request.keys)
        if found is not None:
            self._continue(STEP_MS, lambda: self._shown("all", found))
        else:
            self._do("all", request.keys)

    def _note_reads(self, keys: list[str], found: list[Any]) -> None:
        for key, lattice in zip(keys, found, strict=True):
            self._begun(Act("get", key, siblings=self.level in CAUSAL))
            self._ended(revealed([lattice], self.level in CAUSAL))

    def _put(self, request: programs.Put) -> None:
        core = self.process.core
        stamp = core.clock.tick(self.world.now)
        element = delta(*as_put(*request), core.name, stamp, self.level)
        task, own = self._asker, core.operations.cache.own
        known = partial(Levels.known, task, request.key)
        if task.session is None and self.world.buffers.write(core.name, own, request.key, element, known):
            core.operations.left(task)
            self._continue(STEP_MS, lambda: self._ended(None))
            return
        self._do("write", request.key, element)

    def _begun(self, act: Act) -> None:
        act = act._replace(level=self.level)
        self._asking = len(self.world.history.events)  # the tries of a node are one session
        self.world.history.invoke(self.world.now, self.spot.session, self._asking, act, self.spot)

    def _ended(self, answer: Any) -> Any:
        if self._asking is not None:
            failed = isinstance(answer, Failure)
            shown = [answer.kind, answer.message] if failed else answer
            self.world.history.end(
                self.world.now, self.spot.session, self._asking, "fail" if failed else "ok", shown
            )
            self._asking = None
        return answer

    def _do(self, kind: str, *arguments: Any) -> None:
        self._turn += 1
        self.process.ops += 1
        self._asked = (self.process.ops, kind)
        asked = "read" if kind in ("siblings", "all") else kind
        self.process.take(Op(self._asker, self.process.ops, asked, arguments))

    def _shown(self, kind: str, result: Any) -> Any:
        if kind == "all" and self._together.is_judged and not isinstance(result, Failure):
            self._note_reads(self._together.keys, result)
        return revealed(result, kind == "siblings") if kind in ("read", "siblings") else result

    def _listen(self, span: Millis) -> None:
        if self.tasks[0].mailbox:
            self._continue(STEP_MS, self._mail)
            return
        self._continue(span, lambda: self._mail() if self._turn == turn else [])
        self._listening, turn = True, self._turn

    def _mail(self) -> list[tuple[str, Any]]:
        self._listening = False
        return [(sender, decode(body)) for sender, body in self.tasks[0].take_mail()]

    # ------------------------------------------------------------ the end

    def _outcomes(self, result: Any) -> Iterator[tuple[Any, Failure | None]]:
        results = result if self.tasks[0].batching else [result]
        given = {task.id: (value, None) for task, value in zip(self._served, results, strict=True)}
        return (given.get(task.id, (None, LEFT_OUT)) for task in self.tasks)

    def _finish(self, results: list[tuple[Any, Failure | None]]) -> None:
        self._over = True
        node = self.tasks[0].node
        invalid = [decode(value) for value in (node.invalid or [])] if node is not None else []
        now = self.world.now
        if self._is_timed and (late := self.process.core.limits.end(self._asker, now)):
            results = [(None, late)] * len(results)
        if self.tasks[0].is_race:
            self.world.history.tried(now, self.spot, results[0][1] is not None)
        load_ms = min(self._load_ms, now - self.started)
        outcomes = [
            Outcome(
                None if failure is not None else encode(value),
                failure,
                self.started + load_ms,
                now,
                invalid=failure is None and value in invalid,
                load_ms=load_ms,
            )
            for value, failure in results
        ]
        self.process.ended(self.tasks, outcomes)


def time_to_load(process: ExecutorProcess, function: tuple[str, int]) -> Millis:
    """Where functions may take long to load, ``slow`` and every other one do: once in each process."""
    world = process.world
    if not world.load_ms_max or function in process.loaded:
        return 0.0
    process.loaded.add(function)
    least = 0.5 if function[0] == "slow" else -1.0
    load_ms = max(0.0, world.random(f"load/{function}").uniform(least, 1.0) * world.load_ms_max)
    world.met["slow to load"] += bool(load_ms)
    return load_ms


def spot_of(task: Task, executor: str, runs: list[Execution]) -> Spot:
    """Where a task runs, as the history says it; ``runs``: all that have begun."""
    assert task.known is not None
    nodes, topology = task.known.plan.nodes, task.known.topology

    def needed(node: int) -> Iterable[int]:
        return topology.preds[node] if nodes[node].invalid is None else ()

    def taken(node: int) -> Iterable[int]:
        if nodes[node].invalid is None:
            return topology.preds[node]
        race = task.id._replace(node=node)
        return [run.source for run in runs if run.task == race]

    node, sink = task.id.node, topology.sink
    racing = node != sink and node not in _before(sink, needed)
    return Spot(str(task.id.call), task.id.attempt, node, _before(node, taken), executor, racing)


def _before(last: int, feeding: Callable[[int], Iterable[int]]) -> tuple[int, ...]:
    found: set[int] = set()
    frontier = list(feeding(last))
    while frontier:
        node = frontier.pop()
        if node not in found:
            found.add(node)
            frontier += feeding(node)
    return tuple(sorted(found))


def revealed(found: Any, every: bool = False) -> Any:
    """What a read gives of its only key: the value, or ``every`` one as a list; or the failure."""
    if isinstance(found, Failure):
        return found
    [lattice] = found
    if every:
        return [] if lattice is None else siblings(lattice)
    return None if lattice is None else reveal(lattice)
