"""What an executor is running and has begun of late, which the supervisor reads when it cannot say.

Law: tasks are on the slate from when they are chosen to run. They are marked as running from before their
user code begins until their outcomes are sent or wait for a socket, and else none are, at whatever moment
the process is killed.

A message for each task that begins would cost a system call, and wake somebody. A run, be it a task, a row or
a batch, is a line of MessagePack. The slate has two sides: when one is full, the other is written over.
"""

from __future__ import annotations

import mmap
from math import inf

import msgspec

from cloudburst_runtime.executor.arrears import CLIENTS_MAX
from cloudburst_runtime.ids import Millis, PeerName, TaskId
from cloudburst_runtime.messages import Begun
from cloudburst_runtime.shell.clock import now_ms
from cloudburst_runtime.shell.stopwatch import Dial

BYTES = 1 << 17
"""Of one side: enough for some thousand tasks. Only pages that are written to take memory."""

# The words of the head.
_RUNNING = 0
"""Where the line of what runs begins; 0: nothing does."""
_DEMAND = 1
_UNSENT = 2
"""How often it was turned over since a run began with nothing that waited for a socket."""
_START, _END, _SINCE = 3, 4, 5
"""Of the side that is written on: its lines, and since when that is, in whole milliseconds."""
_OTHER = 3
"""So far behind these stands the same of the other side."""
_NEWS = _SINCE + _OTHER + 1
"""Whether a `Reclaim` was announced since the executor last caught up."""
_CHUNK, _AMID, _AMID_SINCE = range(_NEWS + 1, _NEWS + 4)
"""While a call of a chunk runs: where that line begins, else 0; the call's number, and when it began."""
_HEAD_BYTES = 8 * (_AMID_SINCE + 1)

_ANNOUNCED_BYTES = 4_096
"""At the end; only the supervisor writes there."""

_WORDS, _TOO_MANY = 1, 2
"""In the place of a line: there are no tasks, but last words; or more than a side takes."""

_STOP = b"\xc1\xc0\xc0\xc0\xc0"
"""Ends a line. These bytes stand only in numbers there, and none has five."""

_pack = msgspec.msgpack.Encoder().encode  # as messages are: JSON's encoder, being cold, adds 2 % to a call
_runs = msgspec.msgpack.Decoder(tuple[TaskId, ...])
_serials = msgspec.msgpack.Decoder(dict[PeerName, int])
_SCRIBBLED = (msgspec.DecodeError, UnicodeError)


class Slate:
    """Memory that a process shares with those that it forks afterwards; one of these writes lines.

    Examples
    --------
    >>> slate = Slate()
    >>> slate.write([TaskId("c1", 7, 0, 2)])
    >>> slate.mark()
    >>> slate.running()
    (TaskId(client='c1', number=7, attempt=0, node=2),)
    >>> slate.unmark()
    >>> slate.write([TaskId("c1", 8, 1, 0), TaskId("c2", 3, 0, 0)])
    >>> slate.running(), slate.begun("c1", 0)
    ((), Begun(attempts=[(7, 0), (8, 1)], span_ms=inf, unsent=False, beside=(), amid_ms=0.0))
    """

    def __init__(self) -> None:
        self._memory = mmap.mmap(-1, _HEAD_BYTES + 2 * BYTES + _ANNOUNCED_BYTES)
        self._head = memoryview(self._memory)[:_HEAD_BYTES].cast("Q")
        self._head[_START] = self._head[_END] = self._line = self._end = _HEAD_BYTES
        self._limit = _HEAD_BYTES + BYTES
        self.news = self._head[_NEWS:]
        """That word, which the executor reads before each run, and clears."""
        self.dial = Dial()
        """Until when that may run."""

    def write(self, tasks: list[TaskId]) -> None:
        """These are to run next."""
        data = _pack(tasks) + _STOP
        start = self._end
        end = start + len(data)
        if end > self._limit:
            start = self._turn_over()
            end = start + len(data)
            if end > self._limit:
                self._line = _TOO_MANY
                self._turn_over()  # now it says nothing of the time before
                return
        self._memory[start:end] = data
        self._line = start
        self._head[_END] = self._end = end

    def _turn_over(self) -> int:
        head = self._head
        start = _HEAD_BYTES + (BYTES if head[_START] == _HEAD_BYTES else 0)
        head[_UNSENT] += 1
        for word, value in ((_START, start), (_END, start), (_SINCE, int(now_ms()) + 1)):
            head[word + _OTHER], head[word] = head[word], value
        self._end, self._limit = start, start + BYTES
        return start

    def mark(self, has_unsent: bool = False) -> None:
        """What was written last begins; ``has_unsent``: sockets have yet to take something."""
        if not has_unsent and self._line != _TOO_MANY:
            self._head[_UNSENT] = 0
        self._head[_RUNNING] = self._line

    def unmark(self) -> None:
        """It has ended."""
        self._head[_RUNNING] = 0

    def enter(self, number: int, now: Millis) -> None:
        """What is marked is a chunk (`executor.chunks`), and this call of it begins."""
        head = self._head
        head[_AMID_SINCE], head[_AMID], head[_CHUNK] = int(now), number, head[_RUNNING]

    def leave(self) -> None:
        """That call has ended."""
        self._head[_CHUNK] = 0

    def strike(self, count: int) -> None:
        """So many at the end of what was written last will not begin after all."""
        if count and self._line != _TOO_MANY:
            self._end = self._line
            self.write([*_runs.decode(self._up_to(_STOP, self._line))[:-count]])

    def demand(self) -> None:
        """It has imported what further executors would import, too (`Config.preload_on_demand`)."""
        self._head[_DEMAND] = 1

    def has_demanded(self) -> bool:
        """Whether it has said so."""
        return bool(self._head[_DEMAND])

    def give_up(self, why: str) -> None:
        """It is about to end, and will run nothing."""
        words = why.encode() + b"\0"
        self._memory[_HEAD_BYTES : _HEAD_BYTES + len(words)] = words
        self._head[_RUNNING] = _WORDS

    def last_words(self) -> str:
        """Why it has given up, if it has."""
        if self._head[_RUNNING] != _WORDS:
            return ""
        return self._up_to(b"\0", _HEAD_BYTES).decode(errors="replace")

    def running(self) -> tuple[TaskId, ...] | None:
        """What is marked; None if that is too much, or what has crashed has scribbled on it."""
        line = self._head[_RUNNING]
        if not _HEAD_BYTES <= line < len(self._memory):
            return None if line else ()
        try:
            return _runs.decode(self._up_to(_STOP, line))
        except _SCRIBBLED:
            return None

    def _up_to(self, mark: bytes, start: int) -> bytes:
        return self._memory[start : self._memory.find(mark, start)]

    def announce(self, client: PeerName, serial: int) -> None:
        """For the supervisor: a client has sent this `Reclaim`, and may take calls."""
        others = [each for each in self.announced().items() if each[0] != client]
        data = _pack(dict([*others, (client, serial)][-CLIENTS_MAX:]))
        self._memory[-_ANNOUNCED_BYTES:] = (data + _STOP).ljust(_ANNOUNCED_BYTES)
        self._head[_NEWS] = 1

    def announced(self) -> dict[PeerName, int]:
        """By client, the last of these; none while that is being written."""
        try:
            return _serials.decode(self._up_to(_STOP, len(self._memory) - _ANNOUNCED_BYTES))
        except _SCRIBBLED:
            return {}

    def begun(self, client: PeerName, first: int) -> Begun | None:
        """What there is of a client's calls from that number on; None if it cannot be read."""
        head = self._head.tolist()
        both = b"".join(self._memory[head[_START + side] : head[_END + side]] for side in (_OTHER, 0))
        name = _pack(client)
        lines = [line for line in both.split(_STOP) if name in line]
        try:
            tasks = [task for run in map(_runs.decode, lines) for task in run if task.client == client]
        except _SCRIBBLED:
            return None
        attempts = dict.fromkeys((task.number, task.attempt) for task in tasks if task.number >= first)
        since = head[_SINCE + _OTHER]
        begun = Begun(list(attempts), now_ms() - since if since else inf, head[_UNSENT] > 1)
        if head[_CHUNK] == head[_RUNNING] != 0:
            amid_ms = now_ms() - head[_AMID_SINCE]
            others = [task for task in self.running() or () if task.number != head[_AMID]]
            if self._head[_CHUNK:].tolist() == head[_CHUNK:]:  # else it has just gone on
                begun.beside = tuple((task.number, task.attempt) for task in others if task.client == client)
                begun.amid_ms = amid_ms
        return begun
