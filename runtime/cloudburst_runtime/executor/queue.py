"""The tasks of an executor that are ready, in the order in which they run.

Law: clients take turns: who makes one call is not to wait for the thousands of another. A turn is one run, or
as many as fit in the longest that the client has waited for: nor are thousands to wait for a long call each.
Of one client's tasks, what a call has begun, or what has waited at another executor, goes before calls that
have not begun, and of these sequels go first (`client.sequels`), with the sources of DAGs that have waited
elsewhere; else in order of readiness, but that one which has read `ahead` has its place among them by its
number. A convoy is a piece of a long queue: it passes only the last kind, and so may run in `chunks`. Those
of urgent calls go before all these. No operation costs more the more tasks there are, but to put one into the
middle, or `Queue.remove` it from there.
"""

from __future__ import annotations

from bisect import insort
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from itertools import chain, filterfalse, islice, takewhile
from operator import attrgetter
from typing import TypeAlias

from cloudburst_runtime.executor.tasks import Task
from cloudburst_runtime.ids import Millis, PeerName

Lanes: TypeAlias = tuple[deque[Task], deque[Task], deque[Task], deque[Task]]
"""The tasks of one client."""
URGENT, BEGUN, PREFERRED, FRESH = range(4)

LATEST = 256
"""One that is to be removed is first looked for among so many that came last."""

_is_cancelled, _number, _hops = attrgetter("cancelled"), attrgetter("id.number"), attrgetter("hops")


class Queue:
    """A queue that tasks can leave from anywhere, once they are cancelled.

    Those stay where they are until they would be next, or are the greater part.

    Attributes
    ----------
    count
        Its length, for those who ask with each task: ``len`` is a call more.
    """

    __slots__ = (
        "_cancelled",
        "_client",
        "_lanes",
        "_later",
        "_owed_ms",
        "_ran_last",
        "_run_ms",
        "_turn_ends",
        "count",
    )

    def __init__(self) -> None:
        self._client: PeerName = ""
        """Whose turn it is; ``_lanes`` are its."""
        self._lanes = _no_lanes()
        self._later: dict[PeerName, Lanes] = {}
        """Those of other clients, in the order of their turns. All have tasks, and ``_client`` too."""
        self._ran_last: PeerName = ""
        """Who is to make way; nobody for whom a single task was all that waited: that came first."""
        self._owed_ms: dict[PeerName, Millis] = {}
        """How long the next turn of each may be."""
        self._turn_ends = self._run_ms = 0.0
        self._cancelled = self.count = 0

    def __len__(self) -> int:
        return self.count

    def __iter__(self) -> Iterator[Task]:
        """Client by client; first the one whose turn it is."""
        return filterfalse(
            _is_cancelled, chain(*self._lanes, chain.from_iterable(chain(*self._later.values())))
        )

    @property
    def has_preferred(self) -> bool:
        return any(lanes[URGENT] or lanes[PREFERRED] for lanes in self._all())

    def is_in_order_for(self, client: PeerName) -> bool:
        """Whether all are this client's, and none has passed another."""
        return client == self._client and not (self._later or any(self._lanes[:FRESH]))

    @property
    def waiting_since(self) -> Millis:
        """When the one became ready that would be next, if neither sequels nor clients passed anybody."""
        firsts = [lanes[:PREFERRED] if lanes[BEGUN] else lanes for lanes in self._all()]
        return min(tasks[0].ready_at for tasks in chain(*firsts) if tasks)

    def append(self, task: Task) -> None:
        """A task is ready; one with inputs is of a call that has begun, one with hops was next elsewhere."""
        lanes = self._lanes_of(task.id.client)
        if task.header.urgent:  # one call after the other: what its steps give is not to pile up
            (lanes[URGENT].appendleft if task.inputs else lanes[URGENT].append)(task)
        elif task.hops and task.opens:  # what the one before it gives is to be used up first
            lanes[PREFERRED].append(task)
        elif task.inputs or task.unused or task.hops:
            lanes[BEGUN].append(task)
        elif task.is_let_through and not task.is_sequel:
            insort(lanes[FRESH], task, key=_number)
        else:
            lanes[PREFERRED if task.is_sequel else FRESH].append(task)
        self.count += 1

    def extend(self, tasks: list[Task]) -> None:
        """These of one client are ready, have no inputs, and are no sequels."""
        if not tasks:
            return
        fresh = self._lanes_of(tasks[0].id.client)[FRESH]
        if tasks[0].hops and fresh and not fresh[-1].hops:
            handed = len(list(takewhile(_hops, fresh)))
            fresh.rotate(-handed)
            fresh.extendleft(reversed(tasks))
            fresh.rotate(handed)
        else:
            fresh.extend(tasks)
        self.count += len(tasks)

    def restore(self, tasks: list[Task]) -> None:
        """These were next, and have not run; none is urgent or a sequel."""
        for task in reversed(tasks):
            self._lanes_of(task.id.client)[BEGUN if task.inputs else FRESH].appendleft(task)
            self.count += 1

    def note_long_run(self, client: PeerName, took_ms: Millis) -> None:
        """All have waited for a run of this client, whose next one may take as long."""
        owed = self._owed_ms
        others = (name for name in (self._client, *self._later) if name != client)
        self._owed_ms = {name: max(owed.get(name, 0.0), took_ms) for name in others}
        self._run_ms = took_ms

    def begin_run(self, now: Millis) -> Task:
        """Take the one that is next, once the client that was served last has made way for the others."""
        if self._later and self._client == self._ran_last and now + self._run_ms >= self._turn_ends:
            self._later[self._client] = self._lanes
            self._pass_turn()
        if self._owed_ms and self._client in self._owed_ms:
            self._turn_ends, self._run_ms = now + self._owed_ms.pop(self._client), 0.0
        return self.popleft()

    def popleft(self) -> Task:
        """Take the one that is next."""
        urgent, begun, preferred, fresh = self._lanes
        task = (urgent or begun or preferred or fresh).popleft()
        self.count -= 1
        self._ran_last = self._client if self.count > 1 else ""
        if self._cancelled:
            self._pass_cancelled(self._lanes)
        if self._later and not (urgent or begun or preferred or fresh):
            self._pass_turn()
        return task

    def drop(self, count: int) -> None:
        """Take out so many that are next."""
        urgent, begun, preferred, fresh = self._lanes
        if self._cancelled or urgent or begun or preferred or (count >= len(fresh) and self._later):
            for _ in range(count):
                self.popleft()
            return
        for _ in range(count):
            fresh.popleft()
        self.count -= count

    def take(self, most: int, fits: Callable[[Task], bool], among: int | None = None) -> list[Task]:
        """Take the first of those that fit, up to so many; it looks at the first ``among`` alone."""
        taken = list(islice(filter(fits, islice(self, among)), most))
        self.count -= len(taken)
        found = set(map(id, taken))
        for tasks in chain(*self._all()):
            passed = []
            while found and tasks:
                task = tasks.popleft()
                if id(task) in found:
                    found.remove(id(task))
                else:
                    passed.append(task)
            tasks.extendleft(reversed(passed))
        self._tidy()
        return taken

    def remove(self, task: Task) -> None:
        """Take out one that is here. Mostly it came first, or among the last; else that takes a search."""
        lanes = self._lanes_of(task.id.client)
        latest = next((tasks for tasks in lanes if task in islice(reversed(tasks), LATEST)), None)
        if latest is None:
            next(tasks for tasks in lanes if task in tasks).remove(task)
        else:
            del latest[latest.index(task, -LATEST)]
        self.count -= 1
        self._tidy()

    def leave(self, count: int) -> None:
        """So many tasks of the queue have just been cancelled: all that were since the last time."""
        self._cancelled += count
        self.count -= count
        if self._cancelled > self.count:
            for tasks in chain(*self._all()):
                wanted = list(filterfalse(_is_cancelled, tasks))
                tasks.clear()
                tasks += wanted
            self._cancelled = 0
        self._tidy()

    def _all(self) -> list[Lanes]:
        return [self._lanes, *self._later.values()]

    def _lanes_of(self, client: PeerName) -> Lanes:
        if not self.count:
            self._client, self._turn_ends = client, 0.0
        if client == self._client:
            return self._lanes
        return self._later.get(client) or self._later.setdefault(client, _no_lanes())

    def _pass_turn(self) -> None:
        self._client, self._turn_ends = next(iter(self._later)), 0.0
        self._lanes = self._later.pop(self._client)

    def _pass_cancelled(self, lanes: Iterable[deque[Task]]) -> None:
        """Let the first one of each of these be one that is to run."""
        for tasks in lanes:
            while tasks and tasks[0].cancelled:
                tasks.popleft()
                self._cancelled -= 1

    def _tidy(self) -> None:
        """The same of all lanes; and let only those have a turn who have tasks."""
        self._pass_cancelled(chain(*self._all()))
        if self._later:
            self._later = {client: lanes for client, lanes in self._later.items() if any(lanes)}
        if self._later and not any(self._lanes):
            self._pass_turn()


def _no_lanes() -> Lanes:
    return deque(), deque(), deque(), deque()
