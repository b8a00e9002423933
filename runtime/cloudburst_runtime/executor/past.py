"""What became of tasks that are not here any more: finished, moved, cancelled, or of a client that is gone.

Law: a message about such a task is a repetition, and `reply` says what to answer; nothing here makes a
task, or runs one twice. All of it is bounded: of outcomes and moves that were dropped to make room, only
the latest call of each client is remembered, so that a task before it *may be* done. A task that has
moved may not be done at all; so that is forgotten only when its client says that the call has ended.
Of the calls that have ended and are forgotten, too, the latest is remembered: one before it *may be* over.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from functools import partial
from itertools import islice
from typing import TypeAlias

import msgspec

from cloudburst_runtime.columns import results_of
from cloudburst_runtime.executor.bounded import BoundedDict
from cloudburst_runtime.executor.outgoing import Outputs
from cloudburst_runtime.executor.tasks import Attempt, Away, Finished
from cloudburst_runtime.ids import PeerName, TaskId
from cloudburst_runtime.messages import (
    AskCallsEnded,
    CallsEnded,
    Cancel,
    Gone,
    Leg,
    Message,
    Moved,
    Result,
    Returns,
    Trail,
    Trigger,
)
from cloudburst_runtime.wire import pack, unpack

Kept: TypeAlias = Finished | Result | Returns | bytes
"""What a task has sent. A single message says itself whom it is for, and may be packed."""

DROPPED = Finished(None)
"""Of a task whose outputs are not kept."""

MOVES_MAX = 1 << 18
"""So many moves are kept at most, should clients not answer."""

RECLAIMED_MIN = 1 << 14
"""So many attempts are remembered that clients have reclaimed."""


class Past:
    """The memory of one executor.

    Parameters
    ----------
    entries_min
        How many entries of each kind are kept at least.

    Examples
    --------
    >>> past = Past(entries_min=100)
    >>> task = TaskId("c1", 1, 0, 0)
    >>> past.reply(task) is None
    True
    >>> past.finish(task, None)
    >>> past.reply(task)
    [('c1', Gone(number=1, attempt=0, node=0))]
    """

    def __init__(self, entries_min: int) -> None:
        self.finished: BoundedDict[TaskId, Kept] = BoundedDict(entries_min, self._forgotten)
        self.moved: BoundedDict[TaskId, Away] = BoundedDict(MOVES_MAX, self._forgotten)
        self._moves_min = entries_min
        self._asks_at = 2 * entries_min
        self.legs: BoundedDict[TaskId, Trail] = BoundedDict(entries_min)
        """What tasks have sent their clients of the steps up to them."""
        self.reclaimed: BoundedDict[Attempt, bool] = BoundedDict(RECLAIMED_MIN)
        """These are not to begin here, whoever brings them: their client is told so."""
        self.lost: BoundedDict[PeerName, bool] = BoundedDict(entries_min)
        """Executors of which the scheduler has said `ExecutorLost`."""
        self._evicted: BoundedDict[PeerName, int] = BoundedDict(entries_min)
        self._gone: BoundedDict[PeerName, bool] = BoundedDict(entries_min)
        self._ended: BoundedDict[PeerName, int] = BoundedDict(entries_min)
        self._cancelled: BoundedDict[Attempt, bool] = BoundedDict(
            entries_min, partial(_note_latest, self._ended)
        )
        self._answered: BoundedDict[Attempt, tuple[int, int]] = BoundedDict(entries_min)
        """The latest question, and as bits the nodes that have answered it."""

    def reply(self, task_id: TaskId, asked: int = 1) -> Outputs | None:
        """What to send to whom about a task that is not here; None if it is new. ``asked`` is as in `Probe`.

        The client of a task that was moved asks there. All its inputs went along, and what comes is a
        repetition; only a MULTIEXEC task is moved with those that there were.
        """
        if (done := self.finished.get(task_id)) is not None:
            return _again(task_id, done, asked)
        if self.moved and (away := self.moved.get(task_id)) is not None:
            return (
                [(task_id.client, _moved(task_id, away))] if away.place else _again(task_id, DROPPED, asked)
            )
        if self._cancelled and task_id[:3] in self._cancelled:
            return []
        return [] if self._gone and task_id.client in self._gone else None

    def leg(self, task_id: TaskId, hops: int) -> Moved | Leg:
        """For a client that knows of so many handovers: where the task went since, or else what is kept."""
        away = self.moved.get(task_id)
        if away is not None and away.place and away.hops > hops:
            return _moved(task_id, away)
        return Leg(task_id.number, task_id.attempt, task_id.node, self.legs.get(task_id))

    def has_dropped(self, task_id: TaskId) -> bool:
        """Whether a task was finished here, and its outcome was not kept; or went to one that is gone."""
        done, away = self.finished.get(task_id), self.moved.get(task_id)
        if done is None:
            return away is not None and not away.place
        return isinstance(done, Finished) and done.outputs is None

    def answers(self, task_id: TaskId, asked: int) -> bool:
        """Whether this question is yet to be answered: it comes once for each path that leads to the task,
        and there may be billions."""
        attempt, node = task_id[:3], 1 << task_id.node
        latest, answered = self._answered.get(attempt, (0, 0))
        if asked > latest:
            answered = 0
        elif asked < latest or answered & node:
            return False
        self._answered[attempt] = asked, answered | node
        return True

    def is_due_back(self, task_id: TaskId, hops: int) -> bool:
        """Whether the handover of this number, which was to here, is later than the one that took it away."""
        away = self.moved.get(task_id)
        return away is not None and away.hops < hops

    def may_be_done(self, task_id: TaskId) -> bool:
        """Whether a task of which nothing is known may have been finished here, or moved, long ago."""
        return task_id.number <= self._evicted.get(task_id.client, -1)

    def may_be_over(self, task_id: TaskId) -> bool:
        """Whether the attempt of a task of which nothing is known may have ended long ago."""
        return task_id.number <= self._ended.get(task_id.client, -1)

    # ------------------------------------------------------------ what happens to tasks

    def finish(self, task_id: TaskId, outputs: Outputs | None) -> None:
        """A task ended; its outputs are None if they are too large to keep."""
        self.finished[task_id] = Finished(outputs)

    def keep_packed(self, task_id: TaskId, sent: Result | Trigger) -> None:
        """A task ended that sent one message, with nothing in shared memory.

        A message is a dozen objects or two. Kept as they are, the next ones are made in memory that the
        processor's caches have lost, and to forget hundreds of them holds a call up for a millisecond.
        """
        self.finished[task_id] = pack(sent)

    def give(self, results: Mapping[TaskId, Kept]) -> None:
        """Tasks ended that gave their client a result each, and nobody else anything; `DROPPED` stands for
        one that is too large. They are not packed: the results of a row have yet to be sent."""
        self.finished.update(results)

    def move(self, task_id: TaskId, away: Away) -> Moved:
        """A task was handed over; returns what its client is to be told."""
        self.moved[task_id] = away
        return _moved(task_id, away)

    def move_all(self, tasks: list[TaskId], away: Away) -> None:
        """These were handed over together."""
        self.moved.update(dict.fromkeys(tasks, away))

    def outran(self, task_id: TaskId, hops: int) -> None:
        """A MULTIEXEC task has ended before all its inputs came. That is kept as long as a move is: a late
        input is no repetition, and would begin it again."""
        self.moved[task_id] = Away("", hops)

    def ask_ended(self, executor: PeerName) -> Outputs:
        """Each time that twice as many moves are kept, ask the clients about all but the latest."""
        if len(self.moved) < self._asks_at:
            return []
        self._asks_at = 2 * len(self.moved)
        numbers: dict[PeerName, dict[int, None]] = {}
        for task_id in self._old_moves():
            numbers.setdefault(task_id.client, {})[task_id.number] = None
        return [(client, AskCallsEnded(executor, list(some), True)) for client, some in numbers.items()]

    def on_ended(self, message: CallsEnded) -> None:
        """Nobody will ask where the tasks of these calls are."""
        ended = {(message.client, number) for number in message.numbers}
        self._forget_moves([task_id for task_id in self._old_moves() if task_id[:2] in ended])

    def _old_moves(self) -> Iterator[TaskId]:
        return islice(self.moved, max(0, len(self.moved) - self._moves_min))

    def _forget_moves(self, tasks: list[TaskId]) -> None:
        for task_id in tasks:
            self.moved.pop(task_id)
        self._forgotten(tasks)
        _note_latest(self._ended, tasks)
        self._asks_at = min(self._asks_at, 2 * max(self._moves_min, len(self.moved)))

    def come_back(self, task_id: TaskId, hops: int) -> None:
        """The handover of this number has come: unless it is a repetition, the task is away no more."""
        if self.is_due_back(task_id, hops):
            del self.moved[task_id]

    def cancel(self, message: Cancel) -> None:
        """Nothing of this attempt is wanted."""
        self._cancelled[(message.client, message.number, message.attempt)] = True

    def lose_peer(self, peer: PeerName) -> None:
        """A client, which wants nothing any more, or an executor, is gone."""
        self.lose_executor(peer)
        self._forget_moves([task_id for task_id in self.moved if task_id.client == peer])
        self._gone[peer] = True

    def lose_executor(self, name: PeerName) -> None:
        """Whether tasks that went there have run, nobody knows; it may have handed them on, and they may
        come back."""
        self.lost[name] = True
        self.moved.update(
            {task_id: Away("", away.hops) for task_id, away in self.moved.items() if away.place == name}
        )

    def _forgotten(self, tasks: list[TaskId]) -> None:
        _note_latest(self._evicted, tasks)


def _note_latest(marks: dict[PeerName, int], forgotten: Iterable[TaskId | Attempt]) -> None:
    """Note each client's latest call among these."""
    latest: dict[PeerName, int] = {}
    for each in forgotten:
        if each[1] > latest.get(each[0], -1):
            latest[each[0]] = each[1]
    for client, number in latest.items():
        marks[client] = max(number, marks.get(client, -1))


def _again(task_id: TaskId, done: Kept, asked: int) -> Outputs:
    if isinstance(done, bytes):
        sent = unpack(done)
        peer = sent.header.place(sent.target) if isinstance(sent, Trigger) else task_id.client
        return [(peer, _repeated(sent, asked))]
    if isinstance(done, Result):
        return [(task_id.client, done)]
    if isinstance(done, Returns):
        place = done.numbers.index(task_id.number)
        return [(task_id.client, result) for result in results_of(done, place, place + 1)]
    if done.outputs is None:
        return [(task_id.client, Gone(task_id.number, task_id.attempt, task_id.node))]
    return [(peer, _repeated(output, asked)) for peer, output in done.outputs]


def _repeated(output: Message, asked: int) -> Message:
    return msgspec.structs.replace(output, asked=asked) if isinstance(output, Trigger) else output


def _moved(task_id: TaskId, away: Away) -> Moved:
    along = [] if away.along is None else away.along.nodes
    return Moved(task_id.number, task_id.attempt, task_id.node, away.place, away.hops, along=along)
