"""What leaves together: the results of a row or batch, and the inputs that one task has from several.

Law: to each client results go in the order in which the core hears of them, and an input waits only while a
task runs that feeds the same one, which needs both.

Telling a client of a call costs a system call here and one there, which is as much as a tiny call itself.
"""

from __future__ import annotations

from typing import Any

import msgspec

from cloudburst_runtime.anna import sessions
from cloudburst_runtime.effects import Hand, Send, SetTimer
from cloudburst_runtime.executor.tasks import Execute, Task
from cloudburst_runtime.ids import PeerName
from cloudburst_runtime.messages import (
    Header,
    Input,
    Result,
    Results,
    Session,
    Trigger,
    Triggers,
)
from cloudburst_runtime.values import Value
from cloudburst_runtime.vectors import joined

Effects = list[Any]

OUTCOME_BYTES_MAX = 4_096
"""A larger result or input goes by itself, and a larger input at once."""


class Departures:
    """The outcomes of one executor that are about to leave."""

    def __init__(self) -> None:
        self._inputs: list[Trigger] = []
        self._inputs_for: PeerName = ""

    def after_run(self, effects: Effects) -> Effects:
        """A call has run, with these effects: let an input wait, or let those go that do."""
        if len(effects) >= 2 and type(effects[1]) is Execute and type(effects[0]) is Send:
            send, execute, *timers = effects
            is_all = not timers or all(type(each) is SetTimer for each in timers)
            if is_all and type(send.message) is Trigger and _waits_for(execute.tasks[0], send.message):
                return [*self._put_beside(send.peer, send.message), execute, *timers]
        if not self._inputs:
            return effects
        if effects and type(effects[0]) is Send and self._joins(effects[0].message):
            effects = effects[1:]
        return [*self.release(), *effects]

    def _joins(self, message: Any) -> bool:
        """Let an input go with those that waited, if it can."""
        joins = type(message) is Trigger and _goes_with(self._inputs[0], message)
        if joins:
            self._inputs.append(message)
        return joins

    def _put_beside(self, peer: PeerName, trigger: Trigger) -> Effects:
        """Let an input wait, with those for the same task; what waits for anything else leaves."""
        leaving = self.release() if self._inputs and not _goes_with(self._inputs[0], trigger) else []
        self._inputs.append(trigger)
        self._inputs_for = peer
        return leaving

    def release(self) -> Effects:
        """Let all go that waits."""
        inputs, self._inputs = self._inputs, []
        return [Send(self._inputs_for, in_one(inputs))] if inputs else []

    def validate(self, running: bool) -> None:
        """Assert what must hold between events; ``running``: whether something does."""
        assert running or not self._inputs, "inputs wait, and nothing runs"


def after_row(effects: Effects) -> Effects:
    """The same effects with the small results of each client in one message, where the first of them was.

    Examples
    --------
    >>> effects = [Send("c1", Result(number, 0, None, [])) for number in (1, 2)]
    >>> [len(send.message.results) for send in after_row(effects)]
    [2]
    """
    grouped: dict[PeerName, list[Result]] = {}
    kept: Effects = []
    for effect in effects:
        kind = type(effect)
        message = effect.message if kind is Send or kind is Hand else None
        if type(message) is not Result:
            kept.append(effect)
        elif message.given is not None or not _is_small(message.value):
            grouped.pop(effect.peer, None)  # those behind it stay behind it
            kept.append(effect)
        elif effect.peer in grouped:
            grouped[effect.peer].append(message)
        else:
            results = grouped[effect.peer] = [message]
            kept.append(Send(effect.peer, Results(results)))
    return kept


def _is_small(value: Value | None) -> bool:
    if value is None or value.buffers or value.shared is not None:
        return value is None or value.nbytes <= OUTCOME_BYTES_MAX
    return len(value.data) <= OUTCOME_BYTES_MAX


def _waits_for(behind: Task, trigger: Trigger) -> bool:
    """Whether the task that is triggered can do nothing with this input before ``behind`` has run."""
    header = trigger.header
    return (
        behind.id[:3] == (header.client, header.number, header.attempt)
        and behind.known is not None
        and behind.targets == (trigger.target,)
        and trigger.target not in behind.known.races
        and _is_plain(trigger)
    )


def _is_plain(trigger: Trigger) -> bool:
    """Whether it is a small value, and no failure."""
    return trigger.failure is None and _is_small(trigger.value)


def _goes_with(first: Trigger, trigger: Trigger) -> bool:
    """Whether an input is for the same task as those that wait, and may go with them."""
    if trigger.target != first.target or not _is_plain(trigger):
        return False
    one, other = first.header, trigger.header
    return other is one or (
        (one.client, one.number, one.attempt) == (other.client, other.number, other.attempt)
    )


def in_one(inputs: list[Trigger]) -> Trigger | Triggers:
    """Small inputs of one task, as one message."""
    first = inputs[0]
    if len(inputs) == 1:
        return first
    together = [Input(each.source, each.value, each.trail) for each in inputs]
    return Triggers(_header_of(inputs), first.target, together)


def _header_of(inputs: list[Trigger]) -> Header:
    """A header for them all: who gets it has seen what each of them has."""
    header = inputs[0].header
    for other in (each.header for each in inputs[1:]):
        if other is not header:
            clock, floor = max(header.clock, other.clock), joined(header.floor, other.floor)
            session = _both(header.session, other.session)
            header = msgspec.structs.replace(header, clock=clock, floor=floor, session=session)
    return header


def _both(one: Session | None, other: Session | None) -> Session | None:
    """What two sessions know."""
    if one is None or other is None or one is other:
        return one or other
    both = sessions.begun(one)
    sessions.join(both, other)
    return both
