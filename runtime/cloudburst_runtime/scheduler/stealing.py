"""Work stealing, the scheduler's side: an executor that is free is sent to the one with the longest backlog.

Law: tasks go only where their functions are placed anyway, so no lease changes and nobody is started. Calls
do not pass here: who was free a moment ago may be busy now, so that is never relied on, but asked.

A backlog is good for one thief, and each who is asked wakes up to answer. So of those that were free in vain
the last time only a few are asked at first, and twice as many whenever that has not helped for a moment.

Short calls are left where they are while as many executors as there are cores have told of a backlog, or were
sent to one: more would only take turns on these. Who was free in vain meanwhile is asked at the next offer.

::

    victim ──Backlog──► scheduler ──WhenFree──► others
    thief ──Free──► scheduler ──Steal──► victim ──Handover──► thief, and Backlog again
"""

from __future__ import annotations

from collections.abc import Callable

from cloudburst_runtime.effects import Send, SetTimer
from cloudburst_runtime.ids import Millis, PeerName
from cloudburst_runtime.messages import Backlog, Free, Steal, WhenFree
from cloudburst_runtime.scheduler.events import Effect

TIMER = "thieves"

FIRST_ASKED = 2
PATIENCE_MS = 3.0


class Broker:
    """Brings thieves and victims together.

    Parameters
    ----------
    places
        The executors that are ready and on which a function is placed.
    resend_ms
        After so long a question may have been lost.
    cores
        Of the host.
    """

    def __init__(self, places: Callable[[str], list[PeerName]], resend_ms: Millis, cores: int) -> None:
        self._cores = cores
        self._places = places
        self._resend_ms = resend_ms
        self._backlogs: dict[PeerName, Backlog] = {}
        """Each is good for one theft: its executor then says what is left, once it reads."""
        self._asked_until: dict[PeerName, Millis] = {}
        self._busy: set[PeerName] = set()
        """Those that have told of a backlog, or were sent to one, and have not been free since."""
        self._idle: set[PeerName] = set()
        """Those that were free in vain, and have not been asked since."""
        self._spared: list[PeerName] = []
        """Those of them that are yet to be asked since the last backlog was told; `_count` at a time."""
        self._count = FIRST_ASKED

    def on_backlog(self, victim: PeerName, message: Backlog, now: Millis) -> list[Effect]:
        """Ask who could help with a backlog, unless they are going to say when they are free."""
        self._backlogs[victim] = message
        self._asked_until[victim] = now + self._resend_ms
        self._idle.discard(victim)
        if message.queued:
            self._busy.add(victim)
        functions = dict.fromkeys(name for _, each in self._open() for name in each.functions)
        able = dict.fromkeys(executor for name in functions for executor in self._places(name))
        if message.short:  # each of these makes room for a thief, and may be the one
            able.update(dict.fromkeys(sorted(self._busy)))
        unasked = [executor for executor in able if self._asked_until.get(executor, now) <= now]
        self._spared, self._count = [executor for executor in unasked if executor in self._idle], FIRST_ASKED
        return self._ask([executor for executor in unasked if executor not in self._idle], now)

    def on_timer(self, now: Millis) -> list[Effect]:
        """Ask more, if there still is a backlog."""
        return self._ask([], now) if any(each.functions for _, each in self._open()) else []

    def _open(self) -> list[tuple[PeerName, Backlog]]:
        """The backlogs to which a thief may be sent now."""
        has_room = len(self._busy) < self._cores
        return [(victim, each) for victim, each in self._backlogs.items() if has_room or not each.short]

    def _ask(self, executors: list[PeerName], now: Millis) -> list[Effect]:
        """These, and the next of the spared ones."""
        spared = [executor for executor in self._spared if executor in self._idle]
        executors, self._spared = executors + spared[: self._count], spared[self._count :]
        self._count *= 2
        self._idle.difference_update(executors)
        self._asked_until.update(dict.fromkeys(executors, now + self._resend_ms))
        effects: list[Effect] = [Send(executor, WhenFree()) for executor in executors]
        return [*effects, SetTimer(TIMER, now + PATIENCE_MS)] if self._spared else effects

    def on_free(self, thief: PeerName, message: Free) -> list[Send]:
        """An executor has nothing to do."""
        self.forget(thief)
        for victim, backlog in sorted(self._open(), key=lambda item: -item[1].queued):
            lacking = {name for name, _ in backlog.slow.items() - message.loaded.items()}
            functions = [
                name for name in backlog.functions if name not in lacking and thief in self._places(name)
            ]
            if functions and not set(backlog.clients).isdisjoint(message.clients):
                del self._backlogs[victim]
                self._busy.add(thief)
                return [Send(victim, Steal(thief, functions, message.clients, message.loaded))]
        self._idle.add(thief)
        return []

    def forget(self, executor: PeerName) -> None:
        """It has no backlog and owes no answer: it is free, or gone."""
        self._backlogs.pop(executor, None)
        self._asked_until.pop(executor, None)
        self._idle.discard(executor)
        self._busy.discard(executor)
