"""Functions that run on after their time: their clients are told, and later their executor is ended.

Law: decided from the dials (`shell.stopwatch`) and a time that is told. Nobody is ended who has not had
`GRACE_MS` since it was found late, and nothing is looked at while no function with a limit has run of late.

An executor ends what is late by itself (`executor.limits`), unless C code keeps its interpreter. And user
code may catch the interruption, or stay in C without the interpreter.
"""

from __future__ import annotations

from collections.abc import Mapping
from math import inf

from cloudburst_runtime.config import GRACE_MS
from cloudburst_runtime.ids import Millis, PeerName
from cloudburst_runtime.messages import Kill, Overdue
from cloudburst_runtime.shell.stopwatch import Dial

LEAD_MS = 200.0
"""For so long it is left to the executor, which has more to tell: what was printed, and which steps ran.
So often, too, it is looked for runs that have begun unannounced."""

NEEDED_GRACE_MS = 60_000.0
"""In place of `GRACE_MS` where another call would pay for it, and another attempt of that fare the same."""

SLEEP_MS_MAX = 3_600_000.0
"""A limit may be longer than the system lets anybody wait."""

OVERRAN = "a function ran on after its timeout"


class Watchdog:
    """That of the supervisor.

    Attributes
    ----------
    due
        When to `look` again, unless an executor wakes the supervisor before.
    """

    def __init__(self) -> None:
        self.due: Millis = inf
        self._ends_at: dict[tuple[PeerName, Millis], Millis] = {}

    def look(self, dials: Mapping[PeerName, Dial], now: Millis) -> list[Overdue | Kill]:
        """What is to be told to the node, and who is to be ended; ``now`` is before the dials are read."""
        found: list[Overdue | Kill] = []
        before, self._ends_at, looks = self._ends_at, {}, [inf]
        for name, dial in dials.items():
            due, watched_until = dial.read()
            if now < watched_until:
                looks.append(now + LEAD_MS)
            if not due > 0:
                continue
            if now < due + LEAD_MS:
                looks.append(min(due + LEAD_MS, now + SLEEP_MS_MAX))
                continue
            if (name, due) not in before and (word := dial.overdue(due)) is not None:
                found.append(word)
            grace_ms = NEEDED_GRACE_MS if dial.is_needed() else GRACE_MS
            ends_at = self._ends_at[name, due] = before.get((name, due), now + grace_ms)
            if until := dial.respite_until():  # which may be brought forward unannounced
                ends_at = max(ends_at, min(until, now) + GRACE_MS)
            if now < ends_at:
                looks.append(ends_at)
            else:
                found.append(Kill(name, OVERRAN))
        self.due = min(looks)
        return found
