"""Clients that get in each other's way.

Law: decides from times that it is told, and only advises: where calls go is their client's business.

A client knows of its own calls alone. So two that make one call at a time, as the workers of a web server do,
and whose leases begin alike (`scheduler.homes`), would take turns on one executor while others have nothing
to do. It sees that, and tells one of them to prefer the next; two that were told would meet again there.
"""

from __future__ import annotations

from cloudburst_runtime.effects import Send
from cloudburst_runtime.executor.tasks import Task
from cloudburst_runtime.ids import Millis, PeerName
from cloudburst_runtime.messages import Crowded

HOLDS_UP_MS = 0.5
"""A run of this length holds others up; and what is ready so soon after it has come meanwhile."""

MEETINGS_MAX, REMEMBERED_MS = 3, 1_000.0
"""So many meetings, each so soon after the last, are no chance: elsewhere a client lacks what is cached."""


class Crowding:
    """Watches the runs of the executor of this name.

    Attributes
    ----------
    holder
        The client of the last run, if that was long. While there is none, short runs need not be told of.
    """

    def __init__(self, name: PeerName) -> None:
        self._name = name
        self.holder: PeerName = ""
        self._ended: Millis = 0.0
        self._meetings = 0
        self._met: Millis = 0.0

    def ran(self, task: Task, run_ms: Millis, may_move: bool, now: Millis) -> list[Send]:
        """A task has run; ``may_move``: its like could begin as soon on another executor."""
        client = task.header.client
        has_met = self.holder not in ("", client) and task.ready_at <= self._ended + HOLDS_UP_MS
        self.holder, self._ended = client if run_ms >= HOLDS_UP_MS else "", now
        if not has_met or not may_move or task.cancelled:
            return []
        earlier = self._meetings if now < self._met + REMEMBERED_MS else 0
        self._meetings, self._met = (earlier + 1) % MEETINGS_MAX, now
        return [] if self._meetings else [Send(client, Crowded(self._name, abs(task.header.plan)))]
