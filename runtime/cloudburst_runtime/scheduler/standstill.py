"""Whether nothing can go on: all executors run functions that wait for calls, which wait for an executor.

Law: this file looks at the pool and changes nothing. As long as more executors may come, that is what helps
(`pool`), and there is nothing to be said. After that functions are told to run their calls themselves
(`client.inlining`). If they cannot, somebody has to be warned, for such calls never end.

It is a guess, as an executor knows only that its function has made calls and does nothing: so a standstill is
one that each of them has confirmed after a while. One without a queue does so when it is next taken for free,
and given what waits elsewhere.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudburst_runtime.effects import Send
from cloudburst_runtime.ids import Millis, PeerName
from cloudburst_runtime.messages import Exhausted, Standstill

if TYPE_CHECKING:  # clients import this file for its `words`
    from cloudburst_runtime.scheduler.pool import Pool

EXHAUSTED_MS = 200.0
"""That is said no more often."""
LASTS_MS = 1_000.0
AGAIN_MS = 60_000.0
"""It is told again after this long."""


class StandstillWatch:
    """Watches one runtime's executors.

    Parameters
    ----------
    pool
        The executors.
    """

    def __init__(self, pool: Pool) -> None:
        self._pool = pool
        self._since: Millis | None = None
        self._exhausted_due: Millis = 0.0

    def on_queue(self, clients: dict[PeerName, None], now: Millis) -> list[Send]:
        """Tasks wait in an executor: tell the clients if no other is to be had for them."""
        if now < self._exhausted_due or not self._pool.is_exhausted():
            return []
        self._exhausted_due = now + EXHAUSTED_MS
        return [Send(client, Exhausted()) for client in clients]

    def look(self, clients: dict[PeerName, None], now: Millis) -> list[Send]:
        """An executor has said how much waits there: tell the clients if nothing can go on."""
        waited_at = self._pool.all_waited_at()
        if waited_at is None:
            self._since = None
            return []
        if self._since is None:
            self._since = now
        executors = self._pool.ready()
        since = max([self._since, *(executor.ran_at for executor in executors)])  # they may run calls inline
        if waited_at - since < LASTS_MS or not any(executor.queued for executor in executors):
            return []
        self._since = now + AGAIN_MS - LASTS_MS
        running = list(dict.fromkeys(executor.running for executor in executors if executor.running))
        waiting = list(dict.fromkeys(name for executor in executors for name in executor.waiting))
        return [Send(client, Standstill(len(executors), running, waiting)) for client in clients]


def words(told: Standstill, maximum: int) -> str:
    """What is said of it in a notebook whose runtime may have so many executors.

    Examples
    --------
    >>> words(Standstill(2, ["outer"], ["inner"]), 2)[:81]
    "nothing goes on: each of the 2 executors runs a function that waits for calls ('o"
    """
    running, waiting = (", ".join(map(repr, names)) for names in (told.running, told.waiting))
    count = told.executors
    each = "the only executor" if count == 1 else f"each of the {count} executors"
    remedy = f"allow more executors: cb.down(), then cb.up(executors=({count}, {4 * count}))"
    if count < maximum:
        remedy = "see why no further executor starts: `ulimit -u`, a container's pids.max, or memory"
    return (
        f"nothing goes on: {each} runs a function that waits for calls ({running}), and calls of {waiting} "
        f"wait for an executor. They cannot run these themselves, as with a timeout, async def, threads "
        f"or an instance that calls itself. Cancel some, or {remedy}"
    )
