"""How many further executors are started for what waits.

Law: this file looks at the pool and changes nothing there; it keeps only what it has promised, and when.

Calls behind one that is blocked get an executor each, those behind one that computes as many as there are
cores. But that a function is blocked says nothing of other functions that wait behind it: where these have
been seen to compute elsewhere, that counts.

What takes long to load is brought to as many executors at a time as there are cores: once they have it, what
still waits tells whether more would help. And no more are started than there is memory for, unless functions
are seen to wait for others: those could wait for ever. Few are started for what they wait for if that
computes (`awaited`).
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from cloudburst_runtime.ids import Millis, PeerName
from cloudburst_runtime.messages import A_DAG
from cloudburst_runtime.scheduler import awaited
from cloudburst_runtime.scheduler.policy import executors_wanted
from cloudburst_runtime.scheduler.rations import Rations
from cloudburst_runtime.scheduler.reserve import Reserve

if TYPE_CHECKING:
    from cloudburst_runtime.scheduler.pool import Executor, Pool

FILL_MS = 1_000.0
"""So long after its start an executor may not have taken the memory yet that its calls need."""


class Growth:
    """That of one pool, with its reserve and rations."""

    def __init__(self, pool: Pool, reserve: Reserve, rations: Rations) -> None:
        self._pool = pool
        self._reserve = reserve
        self._rations = rations
        self._config = config = pool.config
        self._owed = 0
        """So many are to be started for awaited calls, each when another is ready."""
        self._compute_grown_at: Millis = config.computing_growth_ms
        """When the next executor beyond the cores may be added for calls that compute."""

    def wanted(self, now: Millis, gpu_only: dict[str, None]) -> int:
        """How many to start now for what waits; further ones may be owed then."""
        if self._pool.broken(now, further=True):
            return 0
        loaded = [
            e for e in self._pool.ready() if self._config.gpus or not any(f in gpu_only for f in e.waiting)
        ]
        in_the_way = _in_the_way(loaded, now)
        blocked = self._affordable([e for e in loaded if not (e.computing or e.name in in_the_way)], now)
        computing = self._affordable([e for e in loaded if e.computing or e.name in in_the_way], now)
        nested, room = awaited.worth(loaded, now), awaited.room(loaded, self._config.cores, now)
        if room is not None and nested > room:
            blocked, nested = max(0, blocked - nested + room), room
        present, coming = (
            len(self._pool.executors) - self._pool.starting(),
            self._pool.starting() + self._owed,
        )
        count = executors_wanted(blocked, coming, present, self._pool.maximum)
        owed = min(count, nested)
        worth = computing - max(0, coming - blocked)
        total = present + coming + count
        asleep = _asleep(loaded, in_the_way) + self._reserve.unused(loaded, now)
        count += self._grow_for_computing(worth, total, asleep, self._useful(loaded), now)
        self._owed += owed
        return count - owed

    def due(self, now: Millis) -> int:
        """How many of those that are owed are next; none if what they are for is gone, or computes."""
        if not self._owed:
            return 0
        ready = self._pool.ready()
        if self._pool.broken(now, further=True) or not any(executor.pressing for executor in ready):
            self._owed = 0
        elif (room := awaited.room(ready, self._config.cores, now)) is not None:
            self._owed = min(self._owed, room)
        self._owed = min(self._owed, max(0, self._pool.maximum - len(self._pool.executors)))
        count = max(0, min(self._owed, self._config.cores + awaited.AHEAD - self._pool.starting()))
        self._owed -= count
        return count

    def _affordable(self, loaded: list[Executor], now: Millis) -> int:
        """How many more executors what waits in these is worth, with time and memory for them."""
        worths = [(e, self._worth(e, now)) for e in loaded if e.worth and e.pressing]
        load_ms = max((e.load_ms for e, _ in worths), default=0.0)
        slow = sum(worth for e, worth in worths if e.load_ms)
        count = sum(worth for e, worth in worths if not e.load_ms)
        count += max(0, min(slow, self._config.cores - self._loading(worths, load_ms, now)))
        places = [e.places for e, _ in worths if e.places is not None]
        if places and len(places) == len(worths):
            filling = sum(_is_younger(e, max(load_ms, FILL_MS), now) for e in self._pool.ready())
            count = max(0, min(count, min(places) - filling))
        return count

    def _worth(self, loaded: Executor, now: Millis) -> int:
        staying = self._rations.full(loaded, self._pool.ready(), now) if loaded.needs else set()
        return min(loaded.worth, loaded.runs, loaded.pressing, loaded.queued_but(staying))

    def _loading(self, worths: list[tuple[Executor, int]], load_ms: Millis, now: Millis) -> int:
        """How many may be loading what these have: the new ones, and those that say so.
        The more they are, the longer that takes each."""
        slow = {e.running for e, _ in worths if e.load_ms}
        return sum(
            _is_younger(e, load_ms, now) or (e.loading and e.running in slow) for e in self._pool.ready()
        )

    def _useful(self, loaded: list[Executor]) -> int:
        """Up to how many executors may help though those that there are compute.

        Beyond the cores nothing is done sooner, and each takes memory. But functions may wait for each other
        by asking again and again; and among those that run nowhere there may be a quick one. If callers
        wait for that, it does not matter how many others compute; and callers that wait take no core.
        """
        if any(executor.asking for executor in loaded) or self._reserve.is_starved(
            self._pool.executors.values()
        ):
            return self._pool.maximum
        executors = self._pool.executors.values()
        running = {executor.running for executor in executors}
        running.update(e.doing for e in executors if not e.silent)  # else it may be in another call by now
        running.update(name for executor in loaded if executor.waiting for name in executor.served)
        if any(name not in running for executor in loaded for name in executor.waiting):
            callers = sum(map(self._pool.waits_for_calls, loaded))
            return min(self._pool.maximum, 2 * self._config.cores + callers)
        return 0

    def _grow_for_computing(self, worth: int, total: int, asleep: int, useful: int, now: Millis) -> int:
        """How many executors to add to ``total`` for calls that compute: up to the cores at once, beyond them
        one now and then. ``asleep``: so many of these use no core."""
        count = max(0, min(worth, self._config.cores + asleep - total, self._pool.maximum - total))
        if not count and worth > 0 and total < useful and now >= self._compute_grown_at:
            count = 1
        if count:
            self._compute_grown_at = now + self._config.computing_growth_ms
        return count


def _is_younger(executor: Executor, age: Millis, now: Millis) -> bool:
    """Whether it came or joined in under load, and so lately that it may still be loading functions."""
    return not executor.regular and now - max(executor.began, executor.joined_at) < age


def _in_the_way(ready: Sequence[Executor], now: Millis) -> set[PeerName]:
    """Who is blocked, as a server is that waits for mail, ahead of calls that it has nothing to do with:
    some are seen to compute elsewhere, none to wait, and no function waits for them."""
    called = awaited.functions(ready)
    if A_DAG in called:
        return set()
    blocked = [e for e in ready if e.queued and e.worth and not e.computing]
    computed = {e.computed for e in ready if now - e.computed_at < awaited.COMPUTED_MS}
    wanted = called.union(e.running for e in blocked)
    behind = {e.name: {*e.waiting, *e.along} for e in blocked}
    return {name for name, names in behind.items() if names & computed and not names & wanted}


def _asleep(ready: Sequence[Executor], ahead: set[PeerName]) -> int:
    """How many leave a core to what waits behind those ``ahead``: these, and who is in a long call of a third
    function without a queue, for that is not measured."""
    behind = {name for e in ready if e.name in ahead for name in (*e.waiting, *e.along)}
    others = [e for e in ready if not e.queued and (e.running or e.doing) not in ("", *behind)]
    return len(ahead) + len(others) if ahead else 0
