"""Who sees to the records of atomic calls that a store brings back from its own disk, or has held up.

Law: one executor is told, again and again until it has answered; while there is none, nothing is done. From
then on these records are as its own: if it ends, its heir finds them (`executor/leftovers.py`).
"""

from __future__ import annotations

from cloudburst_runtime.effects import Send, SetTimer
from cloudburst_runtime.ids import Millis
from cloudburst_runtime.messages import Inherit, Inherited
from cloudburst_runtime.scheduler.events import Effect
from cloudburst_runtime.scheduler.pool import Pool

TIMER = "bequest"


class Bequest:
    """What is still to be told to one of the executors of a pool, every ``resend_ms``."""

    def __init__(self, pool: Pool, resend_ms: Millis) -> None:
        self._pool = pool
        self._resend_ms = resend_ms
        self._made = 0
        self._taken = 0
        self._pressing = 0  # the last that was to be seen to at once

    def make(self, at_once: bool, now: Millis) -> list[Effect]:
        """A store is back, or given up; ``at_once`` is as in `Inherit`."""
        self._made += 1
        if at_once:
            self._pressing = self._made
        return self.offer(now)

    def offer(self, now: Millis) -> list[Effect]:
        """Tell an executor, if that is still to be done and there is one."""
        heir = next(iter(self._pool.ready()), None) if self._taken < self._made else None
        if heir is None:
            return []
        inherit = Inherit(self._made, self._taken < self._pressing)
        return [Send(heir.name, inherit), SetTimer(TIMER, now + self._resend_ms)]

    def taken(self, message: Inherited) -> None:
        """An executor has answered."""
        self._taken = max(self._taken, message.number)
