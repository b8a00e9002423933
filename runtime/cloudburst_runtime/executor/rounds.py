"""Calls that come in rounds: none waits long enough for pressure, but in each round some wait.

Law: this only judges whether what they wait behind is blocked; `load` tells the node.

Eight requests of 20 ms each take 80 ms on two executors, however often they are made. Such runs are too short
to be measured one by one, and between rounds an executor is idle, which looks like being blocked. So all that
it has used over several rounds is put down to the runs that have held others up: who computes cannot pass.
That is all since the last verdict, so the first one after other work may say so, too, and the next one tells.
"""

from __future__ import annotations

from cloudburst_runtime.config import Config
from cloudburst_runtime.effects import Record, SetTimer
from cloudburst_runtime.ids import Millis

TIMER = "rounds"

PERIODS = 2.5
"""So many times ``pressure_after_ms`` at least rounds are watched, and about so long what was found holds."""

HELD_SHARE = 0.15
"""Tasks have waited for this share of the time: two to a round make a half, less for pauses between them."""


class Tally(Record, frozen=True):
    """An effect: say how long this process has used a processor in all its life: `Tallied`."""

    for_rounds: bool = True


class Tallied(Record, frozen=True):
    """The answer to `Tally`, counted as for `Measured`; ``places``: as there."""

    used_ms: float
    places: int | None = None
    for_rounds: bool = True


class Rounds:
    """Those of one executor.

    Attributes
    ----------
    blocked
        The functions that were found to be blocked while others waited.
    places
        For how many more executors there was memory then.
    lost_ms
        For how long blocked functions have held others up since an executor was last asked for.
    """

    def __init__(self, config: Config) -> None:
        self._run_ms_max = config.pressure_after_ms if config.executors_max > config.executors_min else 0.0
        self._window_ms = PERIODS * config.pressure_after_ms
        self._since: Millis = 0.0
        self._used_ms = 0.0
        self._held_ms: dict[str, float] = {}
        """For how long each function has held others up since then."""
        self.blocked: set[str] = set()
        self.places: int | None = None
        self.lost_ms = 0.0

    def held(self, function: str, took_ms: Millis, now: Millis) -> None:
        """A run has ended that others have waited for. A long one was pressure, and is seen to."""
        if took_ms >= self._run_ms_max:
            return
        if not self._held_ms:
            self._since = max(self._since, now - took_ms)
        self._held_ms[function] = self._held_ms.get(function, 0.0) + min(took_ms, now - self._since)

    def waits(self, due: Millis, now: Millis) -> list[SetTimer]:
        """A task waits: look at that when it is ``due``, if there is something to judge or to tell."""
        if now - self._since >= self._window_ms and not self.is_due(now):
            self._held_ms, self.blocked = {}, set()
        return [SetTimer(TIMER, due)] if self.blocked or self.is_due(now) else []

    def is_due(self, now: Millis) -> bool:
        """Whether it is time to `judge`."""
        watched_ms = now - self._since
        return watched_ms >= self._window_ms and sum(self._held_ms.values()) >= HELD_SHARE * watched_ms

    def judge(self, event: Tallied, share_max: float, now: Millis) -> None:
        """With more than this share of a processor those runs have computed. The watch begins anew."""
        held_ms = sum(self._held_ms.values())
        is_blocked = event.used_ms - self._used_ms < share_max * held_ms
        self.lost_ms = self.lost_ms + held_ms if is_blocked else 0.0
        self.blocked, self.places = set(self._held_ms) if is_blocked else set(), event.places
        self._since, self._used_ms, self._held_ms = now, event.used_ms, {}
