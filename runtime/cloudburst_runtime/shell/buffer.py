"""The write buffer: memory in which a process leaves writes for the store, which takes them before all else.

Law: a stream of frames that one process writes and another one reads; what is entrusted to whom is decided
elsewhere (`anna.entrusted`). Neither waits for the other, and no system call is made.

The writer leaves a frame, and then looks whether the store has *withdrawn*; the store withdraws, and then
takes what there is. So one of the two notices, as in Dekker's algorithm. `lines`, whose memory this is a
part of, says on which machines that holds.
"""

from __future__ import annotations

import mmap
import threading
from collections import deque
from collections.abc import Callable
from typing import Any

from cloudburst_runtime.anna.withdrawals import COUNT, WORDS, Withdrawals

WORD = 8
LEFT, TAKEN, OPEN, WITHDRAWALS, DATA = 0, 8, 9, 16, 16 + WORDS
"""In words of eight bytes: how many bytes were left, how many were taken, whether the store looks here at
all, what it has withdrawn, and the bytes, round and round. What the two ends write lies in different lines
of their processors' caches."""
WITHDRAWN = WITHDRAWALS + COUNT
BUFFER_BYTES = 262_144
"""Enough for a few of the largest values that do not lie in an arena."""
HEAD_BYTES = DATA * WORD
"""Of a buffer that has its words, and no room."""

FRAMES_MAX = 256
"""So many wait at most, however short: whoever asks the store anything waits until it has taken them."""

LOOKS_MAX = 10
"""After so many looks at all buffers it matters no more whether something was left amid the last one."""

DUE_BYTES = 4096
"""Each time that so much was left, the store is to be woken: it should not have to take all at once …"""
DUE_FRAMES, URGENT_BYTES = 8, BUFFER_BYTES // 4
"""… but for fewer frames than these only if they are so long: a wake-up takes longer than a small array."""


class WriteBuffer:
    """One end of it.

    Parameters
    ----------
    memory, words
        What both ends share, as it is and in words.
    first
        The buffer's first word; all memory from there on is the buffer's.

    Attributes
    ----------
    kept
        What is to live until the store has taken so many bytes, and these; None: nothing.
    on_taken
        Is called when that is found to be so, while it still lives.
    withdrawals
        What the store has withdrawn.

    Examples
    --------
    >>> memory = mmap.mmap(-1, BUFFER_BYTES)
    >>> writer, store = (WriteBuffer(memory, memoryview(memory).cast("Q"), 0) for _ in range(2))
    >>> writer.leave(b"one", 0), writer.leave(b"two", 0), store.take(), store.took(6), store.take()
    (True, True, b'onetwo', None, b'')
    >>> store.withdraw()
    >>> writer.leave(b"three", 0), writer.withdrawals.count
    (False, 1)
    """

    __slots__ = (
        "_bytes",
        "_ends",
        "_fence",
        "_room",
        "_untold",
        "_untold_bytes",
        "_words",
        "kept",
        "on_taken",
        "withdrawals",
    )

    def __init__(self, memory: mmap.mmap, words: memoryview[int], first: int) -> None:
        self._words = words[first:]
        self._bytes = memoryview(memory)[(first + DATA) * WORD :]
        self._room = len(self._bytes)
        self._ends = deque([0], FRAMES_MAX)  # of the frames that were left last
        self._untold = self._untold_bytes = 0  # frames since the store was last woken
        self._fence = threading.Lock()
        self.kept: tuple[int, Any] | None = None
        self.on_taken: Callable[[], None] = lambda: None
        self.withdrawals = Withdrawals(self._words[WITHDRAWALS:DATA])

    # ------------------------------------------------------------ the writer's end

    @property
    def is_open(self) -> bool:
        """Whether the store takes what is left here: it may have had no room for this memory."""
        return bool(self._words[OPEN])

    def leave(self, data: bytes, withdrawn: int) -> bool:
        """Leave a frame; False if the store may not look for it, as it has withdrawn again, or there is no
        room."""
        words, room, size = self._words, self._room, len(data)
        left, taken = words[LEFT], words[TAKEN]
        end = left + size
        if end - taken > room or self._ends[0] > taken or words[WITHDRAWN] != withdrawn:
            return False
        at = left % room
        if at + size <= room:
            self._bytes[at : at + size] = data
        else:
            self._bytes[at:], self._bytes[: at + size - room] = data[: room - at], data[room - at :]
        words[LEFT] = end
        self._ends.append(end)
        with self._fence:  # not by `acquire`: an interrupt after that would leave it locked for good
            pass
        return words[WITHDRAWN] == withdrawn

    def note_left(self, size: int, large: bool = False) -> bool:
        """A frame of so many bytes was left, ``large`` with shared memory: whether to wake the store."""
        self._untold += 1
        self._untold_bytes += size
        if not large and self._untold_bytes < (DUE_BYTES if self._untold >= DUE_FRAMES else URGENT_BYTES):
            return False
        self._untold = self._untold_bytes = 0
        return True

    def keep(self, what: Any) -> None:
        """Let this live until the store has taken the last frame."""
        self.kept = (self._words[LEFT], what)

    def keeps(self) -> bool:
        """Whether anything is kept that the store has not taken yet."""
        if self.kept is not None and self.kept[0] <= self._words[TAKEN]:
            self.on_taken()
            self.kept = None
        return self.kept is not None

    # ------------------------------------------------------------ the store's end

    def open(self) -> None:
        """From now on `take` is called."""
        self._words[OPEN] = 1

    @property
    def left(self) -> int:
        """How many bytes were left until now."""
        return self._words[LEFT]

    @property
    def is_empty(self) -> bool:
        """Whether all that was left was taken."""
        return self._words[LEFT] == self._words[TAKEN]

    def take(self, left: int | None = None) -> bytes:
        """The frames that there are, or were when so many bytes had been left; they stay until `took`."""
        words, room = self._words, self._room
        taken = words[TAKEN]
        if left is None:
            left = words[LEFT]
        if left == taken:
            return b""
        at, end = taken % room, left % room
        return bytes(self._bytes[at:end]) if at < end else b"".join((self._bytes[at:], self._bytes[:end]))

    def took(self, size: int) -> None:
        """So many bytes were read, and whatever they name is held."""
        self._words[TAKEN] += size

    def withdraw(self, keys: list[str] | None = None) -> None:
        """From now on the writer leaves nothing under these keys, or at all, that `take` would not find."""
        self.withdrawals.note(keys)
        with self._fence:
            pass


def at_one_moment(buffers: list[WriteBuffer]) -> list[int]:
    """How many bytes were left in each of several buffers: with what one process has left because of what
    another one had, that, too."""
    left = [buffer.left for buffer in buffers]
    for _ in range(LOOKS_MAX):
        before, left = left, [buffer.left for buffer in buffers]
        if left == before:
            break
    return left
