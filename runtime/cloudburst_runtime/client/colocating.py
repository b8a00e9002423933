"""Which DAGs have all their steps on one executor, though their branches could run side by side.

Law: decided from what earlier calls took, of DAGs that are not fused only because their branches use the
store (`fusing`). Each step stays a task of its own, which another executor may take: so one that is slow
after all, or waits for what another branch writes, costs some time and nothing else.

To wake a second executor, and for the first to be woken by its answer, takes as long as a dozen short steps.
"""

from __future__ import annotations

from cloudburst_runtime.client.calls import Held
from cloudburst_runtime.client.fusing import Streak
from cloudburst_runtime.client.warmth import Warmths
from cloudburst_runtime.config import Config
from cloudburst_runtime.ids import PeerName
from cloudburst_runtime.messages import Result

NODES_MAX = 32
"""Of more steps two executors get done as many in the time that it takes to wake one."""
SHORT_SHARE = 0.5
"""Of ``fuse_ms``: less is spared than by fusing."""
OWED_PER_MS, OWED_MAX = 16, 4_096
"""So many short calls make up for each millisecond of one that was long on one executor; and at most."""


class Colocating:
    """Decides for the calls on one lease.

    Parameters
    ----------
    places
        The executors that may run all of its functions.
    config
        For ``fuse_ms`` and ``steal_after_ms``.
    streak
        That of its plan.
    """

    def __init__(self, places: list[PeerName], config: Config, streak: Streak) -> None:
        self.places = places
        self._short_ms = SHORT_SHARE * config.fuse_ms
        self._long_ms = config.steal_after_ms
        self._streak = streak

    @classmethod
    def of(cls, held: Held, config: Config, streaks: dict[int, Streak]) -> Colocating | None:
        """For a lease, if its plan and its placement allow it. ``streaks``: by plan; one may be added."""
        lease = held.lease
        if not (lease.plan.colocatable and lease.policy == "locality" and config.fuse_ms):
            return None
        if len(lease.placement) > NODES_MAX or not (places := held.for_all()):
            return None
        return cls(places, config, streaks.setdefault(lease.plan.number, Streak(config.fuse_after)))

    def is_on(self, warmths: Warmths | None) -> bool:
        """Whether the next call has all its steps on one executor; ``warmths`` is the lease's."""
        return self._streak.is_long_enough(self.places, warmths)

    def note(self, result: Result, warmths: Warmths | None) -> None:
        """A call has ended. To decode counts too: a quick function may be given, or give, a long list."""
        streak, took_ms = self._streak, 0.0
        for step in result.steps:
            took_ms += step.ended - step.started + (0.0 if step.intake is None else step.intake.decode_ms)
        if took_ms <= self._short_ms:
            streak.short += result.failure is None
        elif took_ms >= self._long_ms and self.is_on(warmths):  # branches that meet would do so each time
            streak.short = -min(int(took_ms * OWED_PER_MS), OWED_MAX)
        else:
            streak.short = min(streak.short, 0)
