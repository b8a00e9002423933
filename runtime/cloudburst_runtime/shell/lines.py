"""Small messages by way of memory that two processes share.

Law: a connection's bytes arrive in the order in which they were sent, each once, whichever way they go.

A message through a socket takes system calls at both ends, and each of them microseconds. So a process that
looks for messages before it sleeps (`spinning`) also looks at memory that it shares with the peer, and
whoever has a small message for it puts it there. Back and forth that takes 2 µs instead of 17.

Who stops looking says so, and then looks once more; who has put something there looks afterwards whether
somebody still looks, and *rings* if not. So one of the two notices, as in Dekker's algorithm (E. W. Dijkstra,
"Cooperating sequential processes", 1965). That needs processors that let others see their writes in order, as
those of PCs do, and a fence between a write and the read that follows. Elsewhere there are no lines, and all
goes through the socket.

If the other end hears a `doorbell`, that is what rings, and small messages go by way of memory also while
nobody looks. Without one, a ring is an empty message through the socket, which is no cheaper than a full one.

Who rings ahead of a message says in the other end's stead that it looks (`Line.announce`): it will, when it
reads the ring. So that message takes no second system call at either end.

What lies in memory must not overtake what is in the socket. So it is put there only if the other end has
taken all that went that way; how much that is stands beside it.
"""

from __future__ import annotations

import contextlib
import mmap
import os
import platform
import socket
import sys
import threading
import weakref
from collections.abc import Callable

from cloudburst_runtime.shell import doorbell
from cloudburst_runtime.shell.buffer import BUFFER_BYTES, HEAD_BYTES, WriteBuffer
from cloudburst_runtime.unnamed import unnamed_file

POSSIBLE = platform.machine() in ("x86_64", "AMD64") and sys.platform == "linux"
"""Whether this machine's processors write in order, and memory can be shared without a name."""

SIZE, SEAT, BEHIND, LOOKS, TAKEN, HEARS, PIECE = 0, 1, 2, 8, 9, 10, 16
"""Where things stand in one way's part, in words of eight bytes: the size of the piece of the stream that is
there, the sender's seat (`seats`), whether it has more than the socket would take, whether somebody looks for
a piece, how many bytes were taken out of the socket, whether a doorbell is heard, and the piece. What the two
ends write lies in different lines of their caches."""
RUNG = 2
"""Who looks writes 1; this is what the other end writes there, who rings ahead of a message."""
WORD = 8
WAY_WORDS = 2048
PIECE_BYTES_MAX = (WAY_WORDS - PIECE) * WORD
BYTES = 2 * WAY_WORDS * WORD + HEAD_BYTES
BUFFERED_BYTES = 2 * WAY_WORDS * WORD + BUFFER_BYTES
"""Of a line to a store that takes what is left for it."""

IN_MEMORY = 0
"""In place of the flags of a descriptor that is ready: there is a piece in memory."""
RING = b"\0\0\0\0"
"""A message without anything in it."""

LINES_MAX = 100
"""So many connections have one, as each takes a descriptor more; the others have their sockets."""

NEAR_MAX = 6
"""So many lines are looked at: those of the peers that were last spoken to."""
LOOKS_MAX = 96
"""So many looks at them, however many they are, before the sockets' turn comes: some microseconds."""


_alive: weakref.WeakSet[Line] = weakref.WeakSet()


class Line:
    """One end of the memory between two processes.

    Parameters
    ----------
    memory
        Is shared with the other end.
    fd
        The connection's descriptor.
    begins
        Whether this end has made the connection.
    bell
        This end's, if there is one.

    Attributes
    ----------
    sent
        How many bytes went through the socket; rings are not counted.
    near
        Whether it is among those that are looked at.
    seat
        A view of one word: the seat that the other end names.
    begins, bell, buffer
        As given, and where the end that has begun leaves writes for the other one.

    Examples
    --------
    >>> memory = mmap.mmap(-1, BYTES)
    >>> here, there = Line(memory, 3, True), Line(memory, 4, False)
    >>> here.put(b"hello")
    b'hello'
    >>> there.look(True)
    >>> here.put(b"hello"), here.put(b"again"), there.take()
    (b'', b'again', b'hello')
    """

    __slots__ = (
        "__weakref__",
        "_begin",
        "_fence",
        "_hears",
        "_looks",
        "_memory",
        "_start",
        "_taken",
        "begins",
        "bell",
        "buffer",
        "fd",
        "into",
        "near",
        "out",
        "seat",
        "sent",
        "words",
    )

    def __init__(
        self, memory: mmap.mmap, fd: int, begins: bool, bell: doorbell.Doorbell | None = None
    ) -> None:
        self.bell = bell
        self._memory = memory
        self.words = memoryview(memory).cast("Q")  # whoever reads one finds it whole
        self.fd = fd
        self.out, self.into = (0, WAY_WORDS) if begins else (WAY_WORDS, 0)
        self._looks, self._taken, self._hears = self.out + LOOKS, self.out + TAKEN, self.out + HEARS
        self._start, self._begin = (self.out + PIECE) * WORD, (self.into + PIECE) * WORD
        self.seat = self.words[self.into + SEAT : self.into + SEAT + 1]
        self.sent = 0
        self.near = False
        self._fence = threading.Lock()
        self.begins = begins
        self.buffer = WriteBuffer(memory, self.words, 2 * WAY_WORDS)
        if not begins:
            self.buffer.open()
        _alive.add(self)

    def put(self, data: bytes) -> bytes:
        """Put a piece of the stream there; what is returned is to go through the socket: nothing if the other
        end surely finds the piece, a ring if it may have stopped looking, or the piece itself."""
        words, size = self.words, len(data)
        bell = self.bell if words[self._hears] else None
        if (
            (bell is None and not words[self._looks])
            or words[self.out]
            or size > PIECE_BYTES_MAX
            or words[self._taken] != self.sent
        ):
            return data
        self._memory[self._start : self._start + size] = data
        words[self.out] = size
        with self._fence:  # not by `acquire`: an interrupt after that would leave it locked for good
            pass
        if words[self._looks]:
            return b""
        if bell is None:
            return RING
        bell.ring()
        return b""

    def announce(self, send: Callable[[bytes], object]) -> None:
        """A piece will be put in a moment: ring now, if need be by ``send``, unless the other end looks."""
        if self.words[self._looks]:
            return
        try:
            self.words[self._looks] = RUNG
            if self.bell is not None and self.words[self._hears]:
                self.bell.ring()
            else:
                send(RING)
        except BaseException:
            self.words[self._looks] = 0
            raise

    @property
    def is_rung(self) -> bool:
        """Whether the other end counts on a look here. Who has heard its ring owes that: by taking a piece,
        by `take_after_socket` or by `Lines.expect`."""
        return self.words[self.into + LOOKS] == RUNG

    @property
    def is_shared(self) -> bool:
        """Whether the other end has this memory, too: it may have no room for it, or not know of it yet."""
        return not self.begins or self.buffer.is_open

    @property
    def was_taken(self) -> bool:
        """Whether the other end has what was put there last."""
        return not self.words[self.out]

    def taken(self) -> int:
        """How many bytes the other end has taken out of the socket."""
        return int(self.words[self._taken])

    def look(self, looks: bool) -> None:
        """Say whether this end looks for pieces."""
        self.words[self.into + LOOKS] = looks

    def name_seat(self, seat: int) -> None:
        """Say where this end and those that work for it are to sleep."""
        self.words[self.out + SEAT] = seat

    def say_behind(self, is_behind: bool) -> None:
        """Say whether this end has sent what is neither here nor in the socket yet."""
        self.words[self.out + BEHIND] = is_behind

    def hear(self) -> None:
        """Say that this end's bell wakes it from now on."""
        self.words[self.into + HEARS] = 1

    def take(self) -> bytes:
        """The piece that there is; empty if there is none."""
        words, into = self.words, self.into
        size = words[into]
        if not size:
            return b""
        data = self._memory[self._begin : self._begin + size]
        if words[into + LOOKS] == RUNG:  # before there is room for the next, which is to ring
            words[into + LOOKS] = 0
        words[into] = 0
        return data

    def take_after_socket(self) -> bytes:
        """The same, by one who has read the socket and may not look again."""
        if self.is_rung:
            with self._fence:
                self.words[self.into + LOOKS] = 0
        return self.take()

    def took(self, count: int) -> None:
        """So many bytes were taken out of the socket until now, and no part of a message is missing."""
        self.words[self.into + TAKEN] = count


def offer(sock: socket.socket, greeting: bytes, size: int = BYTES) -> Line | None:
    """Send the first message of a connection, and with it memory to share, if there is any to be had.

    Raises
    ------
    OSError
        If the other end is gone.
    """
    line = None
    with contextlib.suppress(OSError):  # some sandboxes have no such memory, or let it go nowhere
        if POSSIBLE and len(_alive) < LINES_MAX:
            fd = unnamed_file("cloudburst-line")
            try:
                os.posix_fallocate(fd, 0, size)  # a page that could not be had would be fatal later
                line = Line(mmap.mmap(fd, size), sock.fileno(), True, bell := doorbell.make())
                socket.send_fds(sock, [greeting], [fd] if bell is None else [fd, bell.chime, bell.button])
                line.sent = len(greeting)
                return line
            finally:
                os.close(fd)
    sock.sendall(greeting)
    return None


def accept(sock: socket.socket, bytes_max: int) -> tuple[bytes, Line | None]:
    """What a stranger sends first, and the memory that came with it.

    Raises
    ------
    BlockingIOError, OSError
        As ``sock.recv``.
    """
    data, fds, _, _ = socket.recv_fds(sock, bytes_max, 3, getattr(socket, "MSG_CMSG_CLOEXEC", 0))
    line, bell = None, doorbell.adopt(fds[1:])
    for fd in fds[:1]:
        with contextlib.suppress(OSError, ValueError):  # no memory, or less than there should be
            if POSSIBLE and len(_alive) < LINES_MAX:
                size = BYTES if os.fstat(fd).st_size <= BYTES else BUFFERED_BYTES
                line = Line(mmap.mmap(fd, size), sock.fileno(), False, bell)
        os.close(fd)
    return data, line


class Lines:
    """The lines that one process looks at.

    Attributes
    ----------
    near
        Those of the peers that it has spoken to last. It is replaced, never changed: others may look at it.
    open
        Those whose other ends know that somebody looks there.
    left
        What was found by an interrupted look, as descriptors that are ready.
    """

    def __init__(self) -> None:
        self.near: tuple[Line, ...] = ()
        self.open: tuple[Line, ...] = ()
        self.left: list[tuple[int, int]] = []
        self._ended: tuple[Line, ...] = ()
        self._places: tuple[tuple[memoryview, int], ...] = ()
        self._lock = threading.RLock()  # also the fence between what `end` writes and reads

    def use(self, line: Line) -> None:
        """There is something to say to this peer; it may have an answer."""
        line.near = True
        for far in self.near[NEAR_MAX - 1 :]:
            far.near = False
        self._choose((line, *self.near[: NEAR_MAX - 1]))

    def forget(self, line: Line) -> None:
        """The peer is gone."""
        self._choose(tuple(each for each in self.near if each is not line))

    def forget_all(self) -> None:
        """Nobody is spoken to any more: memory and descriptors do not wait for the garbage collector."""
        self._choose(())
        self.open = self._ended = ()

    def _choose(self, near: tuple[Line, ...]) -> None:
        self._places = tuple((line.words, line.into) for line in near) * (LOOKS_MAX // max(1, len(near)))
        self.near = near

    def begin(self) -> None:
        """From now on others need not ring."""
        near = self.near
        with self._lock:  # not by `acquire`: an interrupt after that would leave it locked for good
            if self.open and self.open is not near:  # who has been told stays among them until `end`
                near += tuple(line for line in self.open if line not in near)
            self.open = near
            for line in near:
                line.words[line.into + LOOKS] = 1
            self.open = near  # again, as a finalizer that waits may have called `end` meanwhile

    def expect(self, line: Line) -> None:
        """This line `is_rung`, and has no piece yet: it is looked at once more before the next sleep."""
        if not line.near:
            self.use(line)
        self.begin()

    def watch(self) -> bool:
        """Look for some microseconds, without a system call; returns whether there is something."""
        for words, into in self._places:  # noqa: SIM110  (a generator would hold the message up)
            if words[into]:
                return True
        return False

    def add_found(self, ready: list[tuple[int, int]]) -> None:
        """Add what there is to some descriptors that are ready; others still need not ring."""
        for line in self.open:
            if line.words[line.into]:
                ready += ((line.fd, IN_MEMORY),)

    def has_piece(self) -> bool:
        """Whether there is something that nobody has taken yet, also after a look; from any thread."""
        return bool(self.left) or any(line.words[line.into] for line in self.open or self._ended)

    def end(self) -> list[tuple[int, int]]:
        """From now on others ring: what there is until then, as descriptors that are ready."""
        with self._lock:
            looked = self._ended = self.open
            for line in looked:
                line.words[line.into + LOOKS] = 0
            self.open = ()
        return [(line.fd, IN_MEMORY) for line in looked if line.words[line.into]]

    def break_off(self) -> None:
        """The same after an interrupt, which may have come amid a look, or at its end."""
        ended = self._ended
        self.end()
        found = {line.fd for line in (*ended, *self._ended) if line.words[line.into]}
        self.left += [(fd, IN_MEMORY) for fd in found]
