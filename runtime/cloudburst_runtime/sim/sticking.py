"""The scenario of calls that keep the interpreter amid a chunk, some for a while and some for very long.

Law: the others of a chunk end without a call that stays for very long. No call begins twice, but those that
ran before one in its chunk that stayed for `STUCK_MS`.
"""

from __future__ import annotations

from msgspec.structs import replace

from cloudburst_runtime.client.relief import STUCK_MS
from cloudburst_runtime.effects import Timer
from cloudburst_runtime.executor import runner
from cloudburst_runtime.executor.tasks import Execute, Outcome, Task
from cloudburst_runtime.ids import Millis, PeerName
from cloudburst_runtime.messages import Begun
from cloudburst_runtime.sim import calls
from cloudburst_runtime.sim.processes import ExecutorProcess
from cloudburst_runtime.sim.world import World

LONG_MS = 4 * STUCK_MS
STAYS_MAX = 4


def drive(world: World) -> list[str]:
    """Run the scenario; what is wrong."""
    world.executor_type = _Sticking
    world.config = replace(world.config, chunk_queued_min=2, chunks_min=1, short_run_ms=0.1, executors_max=4)
    wrong = calls.drive_relief(world)
    kept = world.met["kept in a chunk"]
    return [*wrong, f"stuck: {kept} calls have waited for another of their chunk"] if kept else wrong


class _Sticking(ExecutorProcess):
    """An executor with what `shell.rows` does in a chunk."""

    _is_chunk = False
    _stays_since: Millis | None = None

    def _execute(self, effect: Execute) -> None:
        self._is_chunk = effect.is_chunk
        super()._execute(effect)

    def compute(self, span: Millis) -> Millis:
        """One at a time stays, often until just when the others are being taken."""
        world, luck = self.world, self._luck
        if not self._is_chunk or luck.random() > 0.2 or world.met["silent"] >= STAYS_MAX:
            return span
        if any(each.silent_until > world.now for each in world.executors()):
            return span
        span = luck.choice((STUCK_MS / 2, STUCK_MS + luck.uniform(0.0, 1_000.0), LONG_MS))
        self._stays_since = world.now
        self._fall_silent(span)
        if span >= STUCK_MS:
            self._excuse()
        if span == LONG_MS:
            world.after(span - 1.0, self._count_kept)
        return span

    def _excuse(self) -> None:
        """That the calls before this one have begun in its chunk does not count."""
        assert self.code is not None
        for task in self.core.running:
            if task is self.code.tasks[0]:
                return
            if not task.cancelled:
                self.world.begun.remove((task.id.client, task.id.number, task.id.node))

    def _beside(self) -> list[Task]:
        assert self.code is not None
        return [task for task in self.core.running if task is not self.code.tasks[0]]

    def _count_kept(self) -> None:
        for task in self._beside():
            is_open = task.id.number in self.world.processes[task.id.client].core.calls
            self.world.met["kept in a chunk" if is_open else "freed from a chunk"] += 1

    def begun(self, client: PeerName, first: int) -> Begun:
        begun = super().begun(client, first)
        if self._stays_since is not None:
            begun.beside = tuple(task.id[1:3] for task in self._beside() if task.id.client == client)
            begun.amid_ms = self.world.now - self._stays_since
        return begun

    def ended(self, tasks: list[Task], outcomes: list[Outcome]) -> None:
        if self._stays_since is not None:
            self._stays_since = None
            self.take(Timer(runner.TIMER))
        super().ended(tasks, outcomes)
