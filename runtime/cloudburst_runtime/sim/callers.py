"""Executors whose functions make calls, by a client that lives and dies in the executor's process.

Law: as in `processes`; compare `shell.executor`. The scheduler goes by what executors measure, so here that
is not drawn but true: a function computes, or sleeps, or waits for its calls.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

from cloudburst_runtime.effects import Told
from cloudburst_runtime.executor.functions import name_of_first
from cloudburst_runtime.executor.rounds import Tallied, Tally
from cloudburst_runtime.executor.tasks import (
    BeginMeasure,
    Computed,
    Measure,
    Measured,
    Outcome,
    StillRunning,
    Task,
)
from cloudburst_runtime.ids import Millis, PeerName
from cloudburst_runtime.messages import Failure, Result
from cloudburst_runtime.sim import programs
from cloudburst_runtime.sim.processes import ExecutorProcess
from cloudburst_runtime.sim.programs import Job
from cloudburst_runtime.sim.usercode import STEP_MS, UserCode
from cloudburst_runtime.sim.workload import THROUGH, Session
from cloudburst_runtime.sim.world import World
from cloudburst_runtime.values import decode

REPORT_MS = 100.0
"""Within this time the background thread finds that a call still runs."""
PRINTS_MS = 2_000.0
"""So often a function prints, and is reported again: only so its client learns that a `Cancel` was lost."""


class Caller(Session):
    """The calls of a notebook, or of all functions of one executor."""

    def __init__(self, world: World, name: PeerName, in_executor: bool = False) -> None:
        super().__init__(world.start_client(name, in_executor), world.random(f"workload/{name}"))
        self.on_result: Callable[[], None] = lambda: None

    def give(self, jobs: tuple[Job, ...]) -> list[int]:
        """Make a call for each job, in one piece or one after the other; returns the operations' numbers."""
        names = {job.name for job in jobs}
        if len(names) == 1 and THROUGH not in names and self.random.random() < 0.5:
            return self.call_all(jobs[0].name, [[job] for job in jobs])
        return [self._give_one(job) for job in jobs]

    def _give_one(self, job: Job) -> int:
        if job.name == THROUGH:
            return self.call(THROUGH, {None: [], "middle": [job]}, dag=True)
        return self.call(job.name, {None: [job]})

    def give_up(self, ops: Sequence[int] | None = None) -> None:
        """Cancel all that is under way, or these."""
        for op in list(self.pending) if ops is None else ops:
            self._cancel(op, self.results[op][0])

    def _resolved(self, op: int, result: Result) -> None:
        super()._resolved(op, result)
        self.on_result()


class CallingCode(UserCode):
    """A running call that may make others."""

    process: CallingExecutor
    ops: Sequence[int] = ()
    """The calls that it has made last."""

    def _serve(self, request: programs.Request) -> None:
        if not isinstance(request, programs.Await):
            super()._serve(request)
            return
        core, caller = self.process.core, self.process.connected()
        caller.client.take(Told(core.operations.levels.floor(self._asker), core.clock.last))
        self.process.has_called = True
        caller.client.caller = name_of_first(core.running)
        self.ops = caller.give(request.jobs)
        caller.client.perform(caller.client.core.awaiting.waits(caller.client.caller, self.process.world.now))
        self._wait(caller)

    def _wait(self, caller: Caller) -> None:
        caller.on_result = lambda: self._go_on(caller)
        caller.on_result()

    def _go_on(self, caller: Caller) -> None:
        def gathered() -> list[Any]:
            self.process.take(Told(caller.client.core.floor, caller.client.core.clock.last))
            return [_shown(caller.results[op][1]) for op in self.ops]

        if not (self._over or any(op in caller.pending for op in self.ops)):
            caller.on_result = lambda: None
            self._continue(STEP_MS, gathered)

    def _finish(self, results: list[tuple[Any, Failure | None]]) -> None:
        self._over = True
        if self.process.caller is not None:
            self.process.caller.give_up(self.ops)  # there are some only if it was interrupted
        super()._finish(results)


def _shown(result: Result | None) -> Any:
    assert result is not None
    if result.failure is not None:
        return result.failure.kind
    assert result.value is not None
    return decode(result.value)


class CallingExecutor(ExecutorProcess):
    """An executor that knows how much it computes, and has a client once a function needs one."""

    code_type = CallingCode

    def __init__(self, world: World, name: PeerName) -> None:
        super().__init__(world, name)
        self.caller: Caller | None = None
        self.has_called = False
        """What it has on the board (`shell.board`)."""
        self._used_ms = self._computes_until = self._used_before_ms = 0.0
        self._measured_from = (world.now, 0.0)
        self.carry[BeginMeasure] = lambda effect: self._begin_measure()
        self.carry[Measure] = lambda effect: self._measure()
        self.carry[Tally] = lambda effect: self.take(Tallied(self._used()))

    def connected(self) -> Caller:
        """Its client."""
        if self.caller is None:
            self.caller = Caller(self.world, f"c{self.name}", in_executor=True)
            self.caller.client.core.leases.within = self.name
            if self.world.seed % 4 >= 2:  # the board is a hint: all must go on without it, too
                self.caller.client.core.dispatcher.mind_callers(self._is_calling)
                self.world.node().core.scheduler.pool.is_calling = self._is_calling
                self.world.node().core.scheduler.pool.is_waiting = self._is_waiting
        return self.caller

    def _is_calling(self, name: PeerName) -> bool:
        other = self.world.processes.get(name)
        return isinstance(other, CallingExecutor) and other.has_called

    def _is_waiting(self, name: PeerName) -> bool | None:
        other = self.world.processes.get(name)
        return (
            bool(other.connected().pending)
            if isinstance(other, CallingExecutor) and other.has_called
            else None
        )

    def end(self) -> None:
        """Its client ends with it."""
        if self.caller is not None:
            self.world.kill(self.caller.client.name, "its executor ended")
            self.caller.crashed()

    def compute(self, span: Millis) -> Millis:
        """While the interpreter is kept, its client reads nothing either."""
        span = super().compute(span)
        self._used_ms, self._computes_until = self._used() + span, self.world.now + span
        if self.caller is not None:
            self.caller.client.silent_until = self.silent_until
        return span

    def _used(self) -> Millis:
        return self._used_ms - max(0.0, self._computes_until - self.world.now)

    def _begin_measure(self) -> None:
        self._measured_from = (self.world.now, self._used())

    def _measure(self) -> None:
        running = name_of_first(self.core.running)
        called = () if self.caller is None else tuple(sorted(self.caller.client.core.called(running)))
        then, used_ms = self._measured_from
        share = (self._used() - used_ms) / max(self.world.now - then, STEP_MS)
        self._begin_measure()
        calling = bool(called) and self.connected().client.core.has_calls_since(self.core.runner.since)
        self.take(Measured(share, calling, called=called))

    def _begin(self, tasks: list[Task]) -> None:
        super()._begin(tasks)
        self._used_before_ms = self._used()
        self.world.after(self.pace.uniform(0.0, REPORT_MS), self._report, self.code)

    def _report(self, code: UserCode) -> None:
        if self.code is not code or not self.alive:
            return
        if self.silent_until > self.world.now or len(self.core.running) > 1:
            self.world.after(REPORT_MS, self._report, code)
        else:
            self.take(StillRunning("", ""))
            self.world.after(PRINTS_MS, self._report, code)

    def ended(self, tasks: list[Task], outcomes: list[Outcome]) -> None:
        """The last call that was taken over is measured."""
        self._used_ms, self._computes_until, self.has_called = self._used(), 0.0, False
        if tasks[0].hops and not self.core.runner.queue.count:
            used_ms, took_ms = self._used_ms - self._used_before_ms, outcomes[0].ended - outcomes[0].started
            self.take(Computed(used_ms - (took_ms - used_ms)))
        super().ended(tasks, outcomes)
