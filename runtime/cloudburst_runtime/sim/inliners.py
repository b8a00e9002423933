"""Executors whose functions wait in a way that lets them run their calls inline.

Law: as in `callers`, whose functions stand for those that cannot; compare `shell.inlining`.
"""

from __future__ import annotations

from typing import Any, cast

from cloudburst_runtime.client.inlining import LOOK_MS_MAX, LOOK_MS_MIN, Missed, Wanted, tasks_of
from cloudburst_runtime.executor.tasks import Execute, Interrupt, Nest, Ran, Suspend
from cloudburst_runtime.ids import Millis, PeerName
from cloudburst_runtime.sim.callers import Caller, CallingCode, CallingExecutor
from cloudburst_runtime.sim.usercode import STEP_MS
from cloudburst_runtime.sim.world import World

OF_A_RUN = ("code", "has_called", "_run", "_row", "_rest", "_walk", "_turns", "_used_before_ms")
"""What a real executor has on its stack."""


class InliningCode(CallingCode):
    """A running call that may run those that it makes."""

    process: InliningExecutor

    def _wait(self, caller: Caller) -> None:
        self._wanted = Wanted(caller.client.core.calls, [caller.results[op][0] for op in self.ops])
        self.wait_on()

    def wait_on(self, pause_ms: Millis = LOOK_MS_MIN) -> None:
        """Wait for its calls, and look for one to run after this pause."""
        self.world.after(pause_ms, self._look, self._turn, pause_ms)
        super()._wait(self.process.connected())

    def _look(self, turn: int, pause_ms: Millis) -> None:
        process, client = self.process, self.process.connected().client
        if turn != self._turn or self._over or not process.alive:
            return
        if client.core.permit.holds(self.world.now):
            calls = self._wanted.next()
            process.take(Suspend([task for _, task in tasks_of(calls)]))
            if process.code is not self:
                return
            client.take(Missed(calls))
        self.wait_on(min(2 * pause_ms, LOOK_MS_MAX))


class InliningExecutor(CallingExecutor):
    """An executor with a stack of runs."""

    code_type = InliningCode

    def __init__(self, world: World, name: PeerName) -> None:
        super().__init__(world, name)
        self._below: list[dict[str, Any]] = []
        self.carry[Nest] = self._nest

    def _nest(self, effect: Nest) -> None:
        self.world.met["inlined"] += 1
        self._below.append({name: getattr(self, name) for name in OF_A_RUN})
        self.connected().client.core.permit.suspend()
        self._walk, self.connected().on_result = None, lambda: None
        self._execute(Execute(effect.tasks))
        self._abandon_suspended()

    def take(self, event: Any) -> None:
        """When a run has ended, the one below it goes on."""
        super().take(event)
        if type(event) is Ran and self._below and self.alive:
            vars(self).update(self._below.pop())
            permit = self.connected().client.core.permit
            permit.resume()
            permit.note_inlined(self.world.now)
            self._interrupt(Interrupt(self.core.running[0]))  # if it was cancelled meanwhile
            self.world.after(STEP_MS, self._report, self.code)
            cast(InliningCode, self.code).wait_on()

    def _abandon_suspended(self) -> None:
        for run, below in zip(self.core.runner.suspended, self._below, strict=False):
            if run.since >= self.core.runner.unwanted_since():
                self.connected().give_up(below["code"].ops)

    def _interrupt(self, effect: Interrupt) -> None:
        self._abandon_suspended()
        super()._interrupt(effect)
