"""Who hands waiting tasks over to whom, and how many.

Law: this file starts no executor; it notes in those of the pool what they give and get.

How long tasks will take is not known, so each free executor gets one at first; who is soon free again gets
twice as many, and so on, and new executors are started only for what still waits at the next report: so
hundreds of tiny calls behind a long one are a matter of milliseconds, and of no more processes. A helper gets
more at once only of a queue whose pace is known, or in order that they are measured (`_half`, `_sample`).
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudburst_runtime.effects import Send
from cloudburst_runtime.ids import Millis, PeerName
from cloudburst_runtime.messages import Shed
from cloudburst_runtime.scheduler import spares
from cloudburst_runtime.scheduler.events import Effect
from cloudburst_runtime.scheduler.rations import Rations
from cloudburst_runtime.scheduler.reserve import Reserve

if TYPE_CHECKING:
    from cloudburst_runtime.scheduler.pool import Executor, Pool

UNHELPED_MS = 1_000.0
"""A queue from which nothing was taken for so long goes before longer ones: these may never end."""
HALF_MAX = 32
"""So many runs at most are given as half of a queue: many more would be taken for quick (`executor.load`)."""


class Shedding:
    """That of one pool, with its reserve and rations."""

    def __init__(self, pool: Pool, reserve: Reserve, rations: Rations) -> None:
        self._pool = pool
        self._reserve = reserve
        self._rations = rations

    def orders(
        self, gpu_only: dict[str, None], now: Millis, to_held: bool = False
    ) -> tuple[list[Effect], bool]:
        """What loaded executors are told now, and whether any free one gets tasks.

        ``to_held``: those get them that are in a long call, and have no queue; else those that are in none.
        """
        shed: dict[tuple[PeerName, tuple[str, ...], tuple[str, ...]], list[PeerName]] = {}
        gives = False
        for free in self._free(to_held, now):
            loaded, but = self._source(free, gpu_only, now)
            if loaded is None:
                free.share = 1
            else:
                staying = self._rations.staying(loaded, free, self._pool.ready(), now)
                gives, count = True, self._give(loaded, free, staying.union(but), now)
                if not loaded.silent:  # else its client gives them away
                    granted = tuple(name for name in loaded.needs if name not in staying)
                    shed.setdefault((loaded.name, tuple(but), granted), []).extend([free.name] * count)
        effects: list[Effect] = [
            Send(name, Shed(to, [*but], [*granted])) for (name, but, granted), to in shed.items()
        ]
        return effects, gives

    def _free(self, held: bool, now: Millis) -> list[Executor]:
        """Those with no report of load that were not given a task just now, and would read of one.

        New ones come first. Callers are among them only at the maximum: that is how a `standstill` comes
        to be known.
        """
        soon = 2 * self._pool.config.pressure_after_ms
        is_full = len(self._pool.executors) >= self._pool.most()
        free = [
            e
            for e in self._pool.ready()
            if bool(e.doing) == held
            if e.avoided_until is None and (e.given_at is None or now - e.given_at >= soon)
            if is_full or not self._pool.is_calling(e.name)
            if not self._pool.is_overdue(e.name, now)
        ]
        return sorted(free, key=lambda e: (e.regular, e.given_at is not None))

    def _source(
        self, free: Executor, gpu_only: dict[str, None], now: Millis
    ) -> tuple[Executor | None, list[str]]:
        """Who is to give it tasks, and those of which functions are to stay."""
        withheld = self._reserve.withheld_from(free, self._pool.executors.values(), now)
        others = self._reserve.passed_over_at(free, self._pool.executors.values(), now)
        if others is not None and (loaded := self._most_loaded(free, gpu_only, others, now)):
            if withheld:
                self._reserve.give_up(now)
            return loaded, self._reserve.staying(loaded, others)
        loaded = self._most_loaded(free, gpu_only, withheld, now)
        if loaded is None:
            return None, []
        return loaded, self._reserve.staying(loaded, withheld | self._reserve.unreported(loaded, free, now))

    def _most_loaded(
        self, free: Executor, gpu_only: dict[str, None], withheld: set[str], now: Millis
    ) -> Executor | None:
        """Those that are blocked first: new executors come for their tasks, for as long as those wait."""
        best: Executor | None = None
        for executor in (ready := self._pool.ready()):
            if executor is free or not executor.queued:
                continue
            if executor.in_rounds and self._pool.is_running(free.name):  # they would wait as long there
                continue
            if not free.gpus and any(name in gpu_only for name in executor.waiting):
                continue
            kept = set(self._reserve.staying(executor, withheld))
            if withheld and executor.waiting.keys() <= kept:
                continue
            if best is not None and _need(executor, now) <= _need(best, now):
                continue
            staying = self._rations.staying(executor, free, ready, now)
            if staying and not executor.queued_but(staying | kept):
                continue
            if not spares.is_spare(free, executor, now) or spares.may_join(
                executor, ready, self._pool.config.cores, now
            ):
                best = executor
        return best

    def _give(self, loaded: Executor, free: Executor, but: set[str], now: Millis) -> int:
        """Note what goes from one to the other, and return how many runs that are."""
        rations = [name for name in self._rations.rationed(loaded, now) if name not in but]
        config = self._pool.config
        slept = free.slept if now - free.computed_at < config.pressure_after_ms else ""
        share = max(free.share, _half(loaded, free, slept), _sample(loaded, free, rations, config.cores))
        if loaded.paced and (free.regular or loaded.running in free.functions):  # a first call loads it
            share = min(max(share, loaded.runs // self._pool.maximum), loaded.paced)
        count = loaded.runs if loaded.building else min(share, loaded.runs)
        free.share, tasks = count, count * loaded.queued // loaded.runs
        _take(loaded, tasks, but)
        loaded.queued -= tasks
        loaded.runs -= count
        free.given_at = loaded.unhelped_since = now
        if spares.is_spare(free, loaded, now):
            free.joined_at, free.joining = now, True
        if free.computed:  # that a new one begins a call is no sign that any end
            loaded.moved_at = now
        if not free.regular:  # with a source alone, it would be sent all of those, and flood the others
            brought = [name for name in (*loaded.waiting, *loaded.along) if name not in but]
            free.functions.update(dict.fromkeys(brought))
            free.equipped.update(need for name in brought for need in loaded.needs.get(name, ()))
            free.given_rations.update(dict.fromkeys(rations, now))
        return count


def _take(loaded: Executor, tasks: int, but: set[str]) -> None:
    """So many go; as in the executor, those of other functions than the one that runs first."""
    for name in sorted(loaded.left, key=loaded.running.__eq__):
        taken = 0 if name in but else min(tasks, loaded.left[name])
        loaded.left[name] -= taken
        tasks -= taken


def _need(executor: Executor, now: Millis) -> tuple[bool, Millis, int, int]:
    overdue_ms = max(0.0, now - executor.unhelped_since - UNHELPED_MS)
    return not executor.computing, overdue_ms, executor.pressing, executor.queued


def _half(loaded: Executor, free: Executor, slept: str) -> int:
    """How many runs a helper is given at once in order that they are measured; mostly none.

    That a call computes says nothing of others behind it, and who gets one of these at a time has no queue,
    so never asks for help with them. He gets half, as a thief would: of the function in which he has just
    ``slept``; or, if he came under load, of those that were not seen to compute.
    """
    if loaded.silent or loaded.load_ms or not loaded.computing:
        return 0
    if slept in loaded.waiting:  # that it is `doing` nothing, it says only afterwards
        return min(loaded.left[slept] // 2, loaded.runs // 2, HALF_MAX)
    if free.regular or free.doing or free.computed in loaded.waiting:
        return 0
    known = loaded.left.get(loaded.running, 0)
    return min((min(loaded.runs, sum(loaded.left.values())) - known) // 2, HALF_MAX)


def _sample(loaded: Executor, free: Executor, rations: list[str], cores: int) -> int:
    """The same of `rations` that wait behind another function: each of their few holders gets its share.

    Not at first: until one has ended, they may be waiting for each other.
    """
    tried = [name for name in rations if name in free.functions]
    unknown = sum(loaded.waiting[name] for name in tried if name not in (loaded.running, free.computed))
    return 0 if free.doing or loaded.silent else min(unknown // max(2, cores), HALF_MAX)
