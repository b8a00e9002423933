"""Longer rows, also of longer calls, while very many wait: *chunks*.

Law: a chunk is a small share of the queue, so a result is late by little of the time that the last one waits
anyway (C. Polychronopoulos and D. Kuck, "Guided self-scheduling", IEEE Trans. Computers 1987). Whatever would
pass its calls in the queue ends it.

After a millisecond of user code the processor's caches have forgotten ours, and the client is asleep: to end
such a call by itself costs several times what a whole tiny one does. Where calls wait for something, dozens
of executors share a processor, and that cost is what they all queue for: so calls of a millisecond seem to
take ten, and chunks have to go on then.

A crash repeats all of a chunk. So no call is in one that may not be repeated, nor one that may write: it has
an output key, uses the user library or was seen to use a client. What else it changes is not known here.
"""

from __future__ import annotations

from itertools import islice, takewhile

from cloudburst_runtime.config import Config
from cloudburst_runtime.executor.bounded import BoundedDict
from cloudburst_runtime.executor.functions import functions_of, has_one_chance
from cloudburst_runtime.executor.outgoing import said_bytes
from cloudburst_runtime.executor.pace import PLANS_MAX, ShortRuns
from cloudburst_runtime.executor.queue import Queue
from cloudburst_runtime.executor.tasks import Outcome, Task
from cloudburst_runtime.ids import Millis

LATE_MS = 30.0
"""A chunk that takes so much longer than was to be expected ends: with ``chunk_ms`` that stays below the
100 ms from which a run counts as pressure, and its executor as silent."""
HELD_BYTES_MAX = 1 << 20
"""What the calls of one give lies in this process until all have run: so much, if they are alike."""


class Chunks:
    """Those of one executor.

    Attributes
    ----------
    each_ms
        By plan, how long its calls have taken in this queue.
    asking
        The plans whose calls have used a client.
    elsewhere
        How much longer the queue is than it seems, until it is empty: by the rest of a map that its client
        has yet to send, or by what went on waiting where a convoy came from.
    is_long
        Whether the queue has been, since it was last empty.
    """

    def __init__(self, config: Config, row_max: int) -> None:
        self._config = config
        self._row_max = row_max
        self._queued_min = config.chunk_queued_min
        self._runs = ShortRuns(config.chunk_ms / 2, config.together_after)
        self.each_ms = self._runs.each_ms
        self.asking: dict[int, None] = BoundedDict(PLANS_MAX)
        self.elsewhere = 0
        self.is_long = False
        self._calls_max = row_max

    def note(self, task: Task, busy_ms: Millis, runs: int, queue: Queue) -> None:
        """Plain calls like this one have run. That holds for as long as this queue makes chunks, and says
        nothing of the next long one."""
        waiting = queue.count + self.elsewhere
        makes_chunks = self.is_long and waiting // self._config.chunks_min > 1
        if makes_chunks or waiting >= self._queued_min:
            self._runs.note(task.header.plan, busy_ms, runs)
        elif self.each_ms:
            self._runs.clear()

    def weigh(self, outcomes: list[Outcome]) -> None:
        """Calls of a long queue have given these."""
        nbytes = 0
        for outcome in outcomes:
            nbytes += said_bytes(outcome.failure, (outcome,))
            if (value := outcome.value) is not None:
                nbytes += value.nbytes if value.shared is None else len(value.data)
        self._calls_max = min(self._row_max, HELD_BYTES_MAX * len(outcomes) // max(1, nbytes))

    def note_client(self, task: Task) -> None:
        """It has used a client of its own."""
        if task.header.plan not in self.asking:
            self.asking[task.header.plan] = None

    def after(self, first: Task, queue: Queue) -> list[Task]:
        """The next tasks that make one with this one; none if an ordinary row is about as long."""
        config, plan = self._config, first.header.plan
        each_ms, waiting = self.each_ms.get(plan), queue.count + self.elsewhere
        self.is_long |= waiting >= self._queued_min
        if not (each_ms and first.plain and self.is_long):
            return []
        most = min(self._calls_max, waiting // config.chunks_min, int(config.chunk_ms / each_ms))
        if each_ms < config.short_run_ms and most * each_ms <= 2 * config.row_ms:
            return []
        if plan in self.asking or not (queue.is_in_order_for(first.id.client) and _may_lead(first)):
            return []

        def fits(task: Task) -> bool:
            header = task.header
            return header.plan == plan and task.plain and not (header.one_chance or header.output_key)

        further = min(most, queue.count) if first.hops else most  # the last one is measured (`Computed`)
        return list(takewhile(fits, islice(queue, max(0, further - 1))))

    def late_ms(self, chunk: list[Task]) -> Millis:
        """How long it may take."""
        return len(chunk) * self.each_ms[chunk[0].header.plan] + LATE_MS


def _may_lead(task: Task) -> bool:
    if (
        task.batching
        or task.is_sequel
        or task.header.urgent
        or task.header.one_chance
        or task.header.output_key
        or has_one_chance(task)
    ):
        return False
    return all(function.may_ask == "nothing" for function in functions_of(task))
