"""How much is on its way to each store for tasks that have run.

Law: this file counts; who waits, and for how long, is decided in `endings`. What an atomic call publishes
counts whole for each store that gets some of it, until all have answered.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from itertools import count

from cloudburst_runtime.anna.transactions import record_key
from cloudburst_runtime.executor.tasks import Task
from cloudburst_runtime.ids import PeerName


class Storing:
    """The account of one executor.

    Parameters
    ----------
    store_of
        Which store is asked about a key.

    Attributes
    ----------
    nbytes
        For all stores together.
    """

    def __init__(self, store_of: Callable[[str], PeerName]) -> None:
        self.nbytes = 0
        self._store_of = store_of
        self._numbers = count()
        self._open: dict[int, tuple[list[str], int]] = {}  # keys and bytes
        self._by_store: Counter[PeerName] = Counter()

    def begin(self, task: Task, nbytes: int) -> int:
        """A task stores so much; returns the number for `end`."""
        number, keys = next(self._numbers), _keys(task)
        self._open[number] = keys, nbytes
        self.nbytes += nbytes
        self._add(self._by_store, keys, nbytes)
        return number

    def end(self, number: int) -> None:
        """The stores have answered."""
        keys, nbytes = self._open.pop(number)
        self.nbytes -= nbytes
        self._add(self._by_store, keys, -nbytes)

    def recount(self) -> None:
        """Keys have other stores, where what is under way goes now."""
        by_store: Counter[PeerName] = Counter()
        for keys, nbytes in self._open.values():
            self._add(by_store, keys, nbytes)
        self._by_store = by_store

    def ahead_of(self, task: Task) -> int:
        """The most that is on its way to one of the stores that a task would add to; from any thread."""
        return max((self._by_store[self._store_of(key)] for key in _keys(task)), default=0)

    def _add(self, by_store: Counter[PeerName], keys: list[str], nbytes: int) -> None:
        for store in set(map(self._store_of, keys)):
            by_store[store] += nbytes


def _keys(task: Task) -> list[str]:
    """What a task writes as it ends."""
    keys = [] if task.header.output_key is None else [task.header.output_key]
    if task.session is not None and task.session.level == "atomic":
        keys += task.session.writes  # at once: a thread may still put
        if keys:
            keys.append(record_key(str(task.id.call)))
    return keys
