"""How far ahead of their turn the references of queued calls are read; the other calls wait here, in order.

Law: so many of a client's calls may have their values, or have asked for them, as fit into some megabytes:
a map over all keys is not to have the whole store sent at once. Only reads that are sure to be answered
count, so no call is held back by another that waits for a key. Calls that have begun, or pass others in the
`queue`, are not held back at all; nor one that a function would run itself (`inlining`).

Clients divide that room equally, down to ``ahead_min`` calls each: else a single call of another one would
wait behind a full window of each.

Nobody knows how large values are before some have come. So a window begins narrow, and is one wider with each
answer, as in the slow start of TCP (V. Jacobson, "Congestion avoidance and control", SIGCOMM 1988).
However wide it is, no more is fetched than `holdings` have room for, if it is as large as the last.

While values are small, calls share their `fetches`. So a call that comes while one is under way waits for its
answer, and goes with all that have come by then (J. Nagle, "Congestion control in IP/TCP internetworks",
RFC 896, 1984).
"""

from __future__ import annotations

import math
from collections import OrderedDict, deque
from collections.abc import Iterator, Sequence

from cloudburst_runtime.config import Config
from cloudburst_runtime.executor.holdings import Holdings
from cloudburst_runtime.executor.tasks import Task
from cloudburst_runtime.ids import PeerName, TaskId
from cloudburst_runtime.lattices import AnyLattice
from cloudburst_runtime.lattices.wrap import private_bytes, shared_bytes

WIDTH_MAX = 2_048
NARROWEST_SHARE = 1 / 8
"""Of ``ahead_min``: so many may be ahead however many references each has, for others to steal."""
SMALL_BYTES_MAX = 4_096
"""Calls with larger values gain little by sharing a fetch; and under a memory limit the next may be huge."""
ROOM_MIN = 16
"""While some read, those that are to share a fetch wait until there is room for so many. Else each answer
would let one go (D. Clark, "Window and acknowledgement strategy in TCP", RFC 813, 1982)."""
SHARED_WEIGHT = 1 / 8
"""What a byte in shared memory counts, if the store may have had to load it: nobody has a copy of that."""


class _Window:
    """How many tasks may be ahead, about how many bytes each has, and how many the last one had; those that
    read, that have read and are queued, and that wait for room."""

    def __init__(self, width: int, last_bytes: float) -> None:
        self.width = self.width_min = width
        self.bytes_each, self.last_bytes = 0.0, last_bytes
        self.is_small = False
        self.reading: set[TaskId] = set()
        self.queued: deque[TaskId] = deque()
        self.waiting: OrderedDict[TaskId, None] = OrderedDict()


class ReadAhead:
    """That of one executor.

    Parameters
    ----------
    config
        For ``ahead_min`` and ``ahead_bytes_max``, whether the store has a disk, and the executor a limit.
    tasks, holdings
        The executor's.

    Attributes
    ----------
    windows
        By client; one lasts while it has tasks.
    """

    def __init__(self, config: Config, tasks: dict[TaskId, Task], holdings: Holdings) -> None:
        self._width_min = config.ahead_min
        self._bytes_max = config.within_memory_limit(config.ahead_bytes_max)
        self._is_limited = bool(config.executor_memory_bytes)
        self._unwatched_max = config.ahead_min * (NARROWEST_SHARE if self._is_limited else 1)
        self._shared_weight = SHARED_WEIGHT if config.state_dir or config.memory_bytes_max else 0.0
        self._tasks, self._holdings = tasks, holdings
        self.windows: dict[PeerName, _Window] = {}

    def applies(self, task: Task, before: int) -> bool:
        """Whether a task is to have a place in a window before it reads; so many are ``before`` it."""
        if before * _count_refs(task) < self._unwatched_max and task.id.client not in self.windows:
            return False
        has_begun = task.inputs or task.unused or task.hops
        return not (task.is_let_through or has_begun or task.header.urgent or task.is_sequel)

    def admit(self, task: Task, has_company: bool) -> bool:
        """Whether it may read now, and counts until `note_read`; else it waits until it is `due`.

        ``has_company``: others are being admitted in the same event.
        """
        window = self.windows.get(client := task.id.client)
        if window is None:
            share = max(NARROWEST_SHARE, 1 / _count_refs(task))
            guessed_bytes = math.inf if self._is_limited else 0.0  # then one reads until a size is known
            window = self.windows[client] = _Window(math.ceil(share * self._width_min), guessed_bytes)
        goes_later = not has_company and (window.waiting or (window.is_small and window.reading))
        if task.id in window.waiting or goes_later or not self._has_room(window):
            window.waiting[task.id] = None
            return False
        window.reading.add(task.id)
        return True

    def may_share(self, task: Task) -> bool:
        """Whether one that was admitted may read together with others."""
        return self.windows[task.id.client].is_small

    def note_read(self, task: Task, found: Sequence[AnyLattice | None] = ()) -> None:
        """Its read is over, or given up."""
        task.is_let_through = True
        window = self.windows.get(task.id.client)
        if window is None or task.id not in window.reading:
            return
        window.reading.remove(task.id)
        if not any(found):  # then nothing was learnt of sizes
            return
        nbytes = sum(private_bytes(each) + self._shared_weight * shared_bytes(each) for each in found if each)
        window.last_bytes = nbytes
        window.bytes_each += (nbytes - window.bytes_each) / window.width_min
        window.is_small = not self._is_limited and max(nbytes, window.bytes_each) < SMALL_BYTES_MAX
        fit = min(int(self._bytes_max / max(1.0, window.bytes_each)), WIDTH_MAX)
        window.width = max(window.width_min, min(window.width + 1, fit // len(self.windows)))

    def note_queued(self, task: Task) -> None:
        """One that has read ahead counts again, until it leaves the queue."""
        if (window := self.windows.get(task.id.client)) is not None:
            window.queued.append(task.id)

    def let_pass(self, task: Task) -> bool:
        """If a task waits here, it does so no more; whether it did."""
        window = self.windows.get(task.id.client)
        if window is None or window.waiting.pop(task.id, False) is False:
            return False
        task.is_let_through = True
        return True

    def due(self) -> Iterator[Task]:
        """The tasks that there is room for now; each is to be moved on before the next one is drawn."""
        for client, window in list(self.windows.items()):
            if window.is_small and window.reading and window.width - self._count(window) < ROOM_MIN:
                continue
            while self._has_room(window) and window.waiting:
                if (task := self._tasks.get(window.waiting.popitem(last=False)[0])) is not None:
                    yield task
            if not (window.waiting or window.reading or window.queued):
                del self.windows[client]

    def _has_room(self, window: _Window) -> bool:
        if not (count := self._count(window)):
            return True
        return count < window.width and self._holdings.has_room((len(window.reading) + 1) * window.last_bytes)

    def _count(self, window: _Window) -> int:
        """Tasks leave the queue in many ways, and mostly in their order: so only the first is looked at."""
        queued, tasks = window.queued, self._tasks
        while queued and ((task := tasks.get(queued[0])) is None or task.state != "queued"):
            queued.popleft()
        return len(window.reading) + len(queued)


def _count_refs(task: Task) -> int:
    assert task.args is not None
    return len(task.args.refs)
