"""One connection: messages in frames, through a stream socket or, if they are small, memory (`lines`).

Law: each message arrives once, in the order of sending, and sending never blocks: what the kernel does not
take stays in a buffer until it does. A frame is four bytes of length, little-endian, and a packed message.
"""

from __future__ import annotations

import contextlib
import fcntl
import mmap
import socket
import struct
import termios
from collections import deque
from typing import Any, Protocol

import msgspec

from cloudburst_runtime.ids import PeerName
from cloudburst_runtime.messages import Hello
from cloudburst_runtime.shell import lines
from cloudburst_runtime.wire import pack, unpack

READ_BYTES = 65_536
BULKY_BYTES_MIN = 4_096
"""With a message of this length, what waits is tried again. After so much of one, `LARGE_BYTES` are read at
once: as much of short ones would keep other peers waiting."""
WIDE_BYTES = 1 << 20
"""What a socket is to hold after `Connection.widen`; the system may allow less."""
STRANGER_BYTES_MAX = 4096
"""The most that a connection may send as one message before it said Hello."""
LARGE_BYTES = 131_072
"""A message from here on is read into a buffer of its own, and its arrays are views of that."""

_length = struct.Struct("<I")
length_bytes = _length.pack


def frame(message: Any) -> bytes:
    """A message as it travels: its length, then itself."""
    body = pack(message)
    return length_bytes(len(body)) + body


def unframed(data: bytes) -> list[Any]:
    """The messages in some whole frames."""
    size = len(data)
    if size and _length.unpack_from(data)[0] == size - 4:  # the common case, as of `receive`
        return [unpack(data[4:])]
    messages: list[Any] = []
    start = 0
    while start < size:
        end = start + 4 + _length.unpack_from(data, start)[0]
        messages.append(unpack(data[start + 4 : end]))
        start = end
    return messages


def _room_for(length: int) -> bytearray | mmap.mmap:
    """For a message. Beyond an executor's ``memory_limit`` it is shared memory, which does not count, as if
    its values had found room in an arena: nobody knows yet whose call it is that would have to fail."""
    try:
        return bytearray(length)
    except MemoryError:
        with contextlib.suppress(OSError):
            return mmap.mmap(-1, length)
        raise


class Stream(Protocol):
    """What a connection needs of a socket."""

    def recv(self, bufsize: int, /) -> bytes: ...
    def recv_into(self, buffer: memoryview, /) -> int: ...
    def send(self, data: bytes | memoryview, /) -> int: ...
    def setblocking(self, flag: bool, /) -> None: ...
    def fileno(self) -> int: ...
    def close(self) -> None: ...


class Connection:
    """One stream socket with its buffers; ``peer`` is empty until the other side said Hello.

    ``is_accepted``: the other side has made it.
    """

    __slots__ = (
        "filled",
        "handed",
        "is_accepted",
        "large",
        "line",
        "out",
        "peer",
        "read",
        "rest",
        "sock",
    )

    def __init__(self, sock: Stream, peer: PeerName = "") -> None:
        self.sock = sock
        self.peer = peer
        self.is_accepted = not peer
        self.rest = b""
        self.large: bytearray | mmap.mmap | None = None
        self.filled = 0
        self.out: deque[memoryview] = deque()
        self.line: lines.Line | None = None
        self.read = 0  # bytes out of the socket, but for rings
        self.handed: deque[tuple[int, Any]] = deque()
        """What is to stay until the peer has taken so many bytes out of the socket."""

    def widen(self) -> None:
        """Ask for room for what is sent; Linux doubles the number. It takes no memory while it is unused."""
        sock, option = self.sock, (socket.SOL_SOCKET, socket.SO_SNDBUF)
        with contextlib.suppress(OSError):
            if type(sock) is socket.socket and sock.getsockopt(*option) < WIDE_BYTES // 2:
                sock.setsockopt(*option, WIDE_BYTES // 2)

    def keeps(self) -> bool:
        """Whether anything is to stay until the peer has read it."""
        return bool(self.handed) or (self.line is not None and self.line.buffer.keeps())

    def was_read(self) -> bool:
        """Whether the peer has taken all out of the socket, as the system says it."""
        try:
            unread = fcntl.ioctl(self.sock.fileno(), termios.TIOCOUTQ, bytes(4))
        except OSError:  # it does not say; who finds a value gone asks for it again
            return not self.out
        return not self.out and not any(unread)

    def receive(self) -> list[Any] | None:
        """The messages that are here; None at the end of the stream. If there is none, see `Line.is_rung`."""
        messages = self._receive()
        line = self.line
        if line is not None:
            if (messages or line.words[line.into]) and (piece := line.take_after_socket()):
                messages = unframed(piece) + (messages or [])  # it was put there before these were sent
            if not self.rest and self.large is None:
                line.took(self.read)
        return messages

    def take(self) -> list[Any]:
        """The messages that lie in shared memory."""
        if self.line is None:  # it was in that of a connection that had this descriptor before
            return []
        return unframed(self.line.take())

    def take_left(self, left: int | None = None) -> list[Any]:
        """The messages that the other end, which has begun, left in its buffer; ``left``: as in `take`."""
        assert self.line is not None
        buffer = self.line.buffer
        data = buffer.take(left)
        messages = unframed(data)
        buffer.took(len(data))
        return messages

    def _receive(self) -> list[Any] | None:
        if self.large is not None:
            return self._receive_large()
        try:
            if self.peer or type(self.sock) is not socket.socket:
                data = self.sock.recv(READ_BYTES if len(self.rest) < BULKY_BYTES_MIN else LARGE_BYTES)
            else:
                data, line = lines.accept(self.sock, READ_BYTES)
                self.line = self.line or line
        except (BlockingIOError, InterruptedError):
            return []
        except OSError:
            return None
        if not data:
            return None
        if data == lines.RING and not self.rest:
            return []
        self.read += len(data)
        if self.rest:
            data = self.rest + data
            self.rest = b""
        size = len(data)
        if size > 4 and _length.unpack_from(data)[0] == size - 4:  # the common case: one whole message
            return [unpack(data[4:])]
        return self._split(data, size)

    def _split(self, data: bytes, size: int) -> list[Any]:
        messages: list[Any] = []
        start = 0
        while size - start >= 4:
            length = _length.unpack_from(data, start)[0]
            end = start + 4 + length
            if not length:  # a ring
                self.read -= 4
                start = end
                continue
            if end > size:
                known = self.peer or (messages and type(messages[0]) is Hello)
                if length > STRANGER_BYTES_MAX and not known:
                    raise msgspec.DecodeError(f"{length} bytes before a Hello")
                if length >= LARGE_BYTES:
                    self._begin_large(data, start + 4, length)
                    return messages
                break
            messages.append(unpack(data[start + 4 : end]))
            start = end
        self.rest = data[start:]
        return messages

    def _begin_large(self, data: bytes, start: int, length: int) -> None:
        self.large = _room_for(length)
        self.filled = len(data) - start
        self.large[: self.filled] = data[start:]

    def _receive_large(self) -> list[Any] | None:
        assert self.large is not None
        view = memoryview(self.large)
        while self.filled < len(self.large):
            try:
                count = self.sock.recv_into(view[self.filled :])
            except (BlockingIOError, InterruptedError):
                return []
            except OSError:
                return None
            if not count:
                return None
            self.filled += count
            self.read += count
        try:
            message = unpack(self.large)
        except MemoryError:
            from cloudburst_runtime.shell.unsendable import too_large

            if (message := too_large(self.large)) is None:
                raise
        self.large = None
        return [message]

    def send(self, data: bytes, near: bool = True) -> bool:
        """Send or buffer framed messages; False if the peer is gone. Only what is ``near`` goes by memory."""
        if self.line is not None:
            if near:
                data = self.line.put(data)
                if not data:
                    return True
            if data is not lines.RING:
                self.line.sent += len(data)
        if self.out:
            self.out.append(memoryview(data))
            return len(data) < BULKY_BYTES_MIN or self.flush()  # or the peer idles while more are made
        try:
            sent = self.sock.send(data)
        except (BlockingIOError, InterruptedError):
            sent = 0
        except OSError:
            return False
        if sent < len(data):
            self.out.append(memoryview(data)[sent:])
        return True

    def send_long(self, body: bytes) -> bool:
        """As `send`, of a packed message that is too long to be copied for the sake of its frame."""
        if self.line is not None:
            self.line.sent += 4 + len(body)
        first = length_bytes(len(body)) + body[:READ_BYTES]
        self.out.extend((memoryview(first), memoryview(body)[READ_BYTES:]))
        return self.flush()

    def flush(self) -> bool:
        """Send what is buffered as far as the kernel takes it; False if the peer is gone."""
        while self.out:
            head = self.out[0]
            try:
                sent = self.sock.send(head)
            except (BlockingIOError, InterruptedError):
                return True
            except OSError:
                return False
            if sent < len(head):
                self.out[0] = head[sent:]
                return True
            self.out.popleft()
        return True
