"""Reads that only fill the cache for tasks whose turn is yet to come; those of many tasks may be one.

Law: no key is waited for, and a task sees nothing: it reads as its level wants it afterwards. From `add`
until it is told or leaves, ``task.reading`` is the number of its fetch.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any

from cloudburst_runtime.executor.operations import Operations
from cloudburst_runtime.executor.tasks import Task
from cloudburst_runtime.ids import Millis, TaskId
from cloudburst_runtime.lattices import AnyLattice
from cloudburst_runtime.messages import Failure
from cloudburst_runtime.vectors import Vector

Effects = list[Any]

KEYS_MAX = 32
"""No further task joins a fetch of so many: the first would wait for all, and more save little."""


class _Fetch:
    """Its tasks with their keys; and of each key, whether the cache lacked it."""

    __slots__ = ("floor", "keys", "op", "tasks")

    def __init__(self, floor: Vector) -> None:
        self.floor, self.op = floor, 0
        self.tasks: dict[TaskId, tuple[Task, tuple[str, ...]]] = {}
        self.keys: dict[str, bool] = {}


class Fetches:
    """Those of one executor.

    Parameters
    ----------
    fetched
        Is told of each task, with what its keys have; with nothing if the fetch has failed.
    ended
        Is told after the last task of a fetch.

    Attributes
    ----------
    unsent
        The one that further tasks may join.
    under_way
        All, by their numbers.
    """

    def __init__(
        self,
        operations: Operations,
        fetched: Callable[[Task, list[AnyLattice | None], Millis], Effects],
        ended: Callable[[Millis], Effects],
    ) -> None:
        self._operations, self._fetched, self._ended = operations, fetched, ended
        self.unsent: _Fetch | None = None
        self.under_way: dict[int, _Fetch] = {}

    def add(self, task: Task, keys: tuple[str, ...], now: Millis, is_last: bool) -> Effects:
        """Fetch these for a task; unless it ``is_last``, the caller is to `send` within the same event."""
        operations, floor = self._operations, self._operations.levels.floor(task)
        other = self.unsent if self.unsent is not None and self.unsent.floor != floor else None
        if self.unsent is None or other is not None:
            self.unsent = self._begin(floor)
        fetch = self.unsent
        task.reading, fetch.tasks[task.id] = fetch.op, (task, keys)
        for key in keys:
            fetch.keys[key] = operations.cache.peek(key, floor) is None
        effects = [] if other is None else self._read(other, now)
        if is_last or len(fetch.keys) >= KEYS_MAX:
            effects += self.send(now)
        return effects

    def _begin(self, floor: Vector) -> _Fetch:
        fetch = _Fetch(floor)
        fetch.op = self._operations.begin(partial(self._on_answer, fetch))
        self.under_way[fetch.op] = fetch
        return fetch

    def send(self, now: Millis) -> Effects:
        """No further task comes for now."""
        fetch, self.unsent = self.unsent, None
        return [] if fetch is None else self._read(fetch, now)

    def leave(self, task: Task) -> Effects:
        """A task that reads, here or for itself, is not wanted any more."""
        if (fetch := self.under_way.get(task.reading)) is not None:
            del fetch.tasks[task.id]
            if fetch.tasks:
                return []
            del self.under_way[fetch.op]
            if fetch is self.unsent:
                self.unsent = None
        return self._operations.cancel(task.reading)

    def _read(self, fetch: _Fetch, now: Millis) -> Effects:
        operations = self._operations
        return operations.pass_on(operations.cache.read(fetch.op, [*fetch.keys], fetch.floor, now), now)

    def _on_answer(self, fetch: _Fetch, result: Any, now: Millis) -> Effects:
        entries = {} if isinstance(result, Failure) else dict(zip(fetch.keys, result, strict=True))
        peek, effects = self._operations.cache.peek, []
        while fetch.tasks:  # one may end others
            task, keys = fetch.tasks.pop(next(iter(fetch.tasks)))
            task.reading = 0
            for key in keys:
                if fetch.keys[key] and peek(key, fetch.floor) is not None:  # it would count as a hit
                    task.hits, task.misses = task.hits - 1, task.misses + 1
            effects += self._fetched(task, [entries[key].lattice for key in keys if entries], now)
        self.under_way.pop(fetch.op, None)
        return effects + self._ended(now)
