"""What an executor is running, written where the supervisor can read it when the executor cannot say.

Law: a slate names tasks from before their user code begins until their outcomes are sent or wait for a
socket, and else none, at whatever moment the process is killed.

A message for each task that begins would cost a system call, and wake somebody.
"""

from __future__ import annotations

import mmap

import msgspec

from cloudburst_runtime.ids import TaskId

BYTES = 1 << 16
"""Enough for some thousand tasks; only pages that are written to take memory."""

_HEAD_BYTES = 24
"""A length, whether modules are in demand, and whether messages were unsent."""
_WORDS = 1
"""In the place of a length: there are no tasks, but last words."""

_pack = msgspec.msgpack.Encoder().encode


class Slate:
    """Memory that a process shares with those that it forks afterwards.

    Examples
    --------
    >>> slate = Slate()
    >>> slate.write([TaskId("c1", 7, 0, 2)])
    >>> slate.read()
    (TaskId(client='c1', number=7, attempt=0, node=2),)
    >>> slate.wipe()
    >>> slate.read(), slate.had_unsent()
    ((), False)
    >>> slate.write([TaskId("c1", 8, 0, 0)], has_unsent=True)
    >>> slate.had_unsent()
    True
    """

    def __init__(self) -> None:
        self._memory = mmap.mmap(-1, BYTES)
        self._head = memoryview(self._memory).cast("Q")

    def write(self, tasks: list[TaskId], has_unsent: bool = False) -> None:
        """These begin. The slate is to be clean; if they are too many, it cannot be read."""
        self._head[2] = has_unsent
        data = _pack(tasks)
        end = _HEAD_BYTES + len(data)
        if end <= BYTES:
            self._memory[_HEAD_BYTES:end] = data
            self._head[0] = end
        else:
            self._head[0] = _HEAD_BYTES

    def wipe(self) -> None:
        """They have ended."""
        self._head[0] = 0

    def had_unsent(self) -> bool:
        """Whether sockets had not taken all when they began, such as the outcomes of earlier ones."""
        return bool(self._head[2])

    def demand(self) -> None:
        """It has imported what further executors would import, too (`Config.preload_on_demand`)."""
        self._head[1] = 1

    def has_demanded(self) -> bool:
        """Whether it has said so."""
        return bool(self._head[1])

    def give_up(self, why: str) -> None:
        """It is about to end, and will run nothing."""
        words = why.encode() + b"\0"
        self._memory[_HEAD_BYTES : _HEAD_BYTES + len(words)] = words
        self._head[0] = _WORDS

    def last_words(self) -> str:
        """Why it has given up, if it has."""
        if self._head[0] != _WORDS:
            return ""
        return self._memory[_HEAD_BYTES:].partition(b"\0")[0].decode(errors="replace")

    def read(self) -> tuple[TaskId, ...] | None:
        """What it names; None if that cannot be read."""
        if not self._head[0]:
            return ()
        try:
            return msgspec.msgpack.decode(self._memory[_HEAD_BYTES : self._head[0]], type=tuple[TaskId, ...])
        except (msgspec.DecodeError, UnicodeError):  # too many, or what crashed has scribbled on it
            return None
