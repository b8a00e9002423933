"""The connections of a process: making them, sending to a name, and noticing that a peer is gone.

Law: this file moves messages and knows nothing of what they mean, but for `Hello`, and for `Update`, which
can do without its value and is not to be overtaken. A peer is a name, and the name is a socket in the
runtime's directory, which only the user can enter; besides, the kernel is asked for the uid of who connects.

A `Hub` is one process's end of all its connections. It is not thread-safe: the loop's lock guards it,
but for `wait` and `catch`.
Sending never blocks: what the kernel does not take stays in the connection's buffer until it does. What is
sent to a peer that cannot be connected to (a client listens nowhere) waits for that peer to connect.
"""

from __future__ import annotations

import contextlib
import os
import select
import socket
import struct
import threading
from collections import deque
from collections.abc import Callable, Collection
from typing import Any

import msgspec

from cloudburst_runtime.effects import PeerLost, Received, Unreached
from cloudburst_runtime.ids import NODE, PeerName, is_client, is_store
from cloudburst_runtime.messages import Hello, Update
from cloudburst_runtime.shell import descriptors, lines, seats, spare_files, threads
from cloudburst_runtime.shell.batch import Batch
from cloudburst_runtime.shell.buffer import WriteBuffer, at_one_moment
from cloudburst_runtime.shell.clock import HostClock
from cloudburst_runtime.shell.connection import Connection, frame, length_bytes
from cloudburst_runtime.shell.names import LAGGING_SUFFIX, REMOVED
from cloudburst_runtime.shell.poller import NO_SEAT, Poller
from cloudburst_runtime.shell.spinning import Spin
from cloudburst_runtime.wire import pack

CLOSED = -1
"""In the place of a descriptor."""
HELD_MESSAGES_MAX = 100_000
BATCHED_BYTES_MAX = 16_384
"""A longer message is sent by itself: copying it would cost more than a system call."""

COPIED_BYTES_MAX = 524_288
"""A longer message is sent in two pieces: to put its length before it would cost more than that."""

HANDED_MS = 500.0
"""How often to see, while there is nothing else, whether peers have taken what was handed to them, and
whether there is a descriptor again for who wants to connect."""

CLOSING_MS = 500
"""So long may a process that ends take to close its sockets."""

READABLE = int(select.POLLIN)


class Hub:
    """All connections of one process.

    Parameters
    ----------
    directory
        The runtime's directory: the socket of peer ``x`` is ``directory/x``.
    hello
        How this process introduces itself; ``hello.name`` is its peer name.
    """

    def __init__(self, directory: str, hello: Hello) -> None:
        self.directory = directory
        self.hello = hello
        self.listener: socket.socket | None = None
        self.connections: dict[int, Connection] = {}
        self.peers: dict[PeerName, Connection] = {}
        self._chimes: dict[int, Connection] = {}
        self.held: dict[PeerName, list[bytes]] = {}
        self._gone: PeerName = ""
        """The client that was lost last: answers to its last requests are `held` until another one is."""
        self.lost: list[PeerLost | Received] = []
        """For `collect` to report: losses, and the last words of those that a write has found gone."""
        self._refusing: set[PeerName] = set()
        self.tells_unreached = False
        """Whether a connection that there is no descriptor for is an event (`Unreached`), not an OSError; and
        one that there is no directory for, not the loss of its peer."""
        self._unreached: dict[PeerName, str] = {}
        self.on_removed: Callable[[str], None] = lambda why: None
        """Called when a connection cannot be made because the directory `is_removed`."""
        self._batch: Batch[Connection] | None = None
        self._poller = Poller()
        self._seat = seats.NONE  # that this process names
        self._wake_r, self._wake_w = os.pipe()
        os.set_blocking(self._wake_r, False)
        os.set_blocking(self._wake_w, False)
        self._poller.add(self._wake_r)
        self._watched: dict[int, str] = {}
        self._handing: list[Connection] = []
        self._is_deaf = False  # the listener stays readable while there is no descriptor to accept with
        self.spin: Spin | None = None
        """What looks in eager waits, if anything does."""
        self.shares = True
        """Whether this process sees the memory that others of the runtime share."""
        self.clock: HostClock | None = None
        """The runtime's clock, if that is on another host."""
        self.kept_bytes_max: int | None = None
        """If so, how much may stay there of `deposits` that no call needs."""
        self.ended: deque[Any] = deque()
        """Those that `collect` is to release."""
        self.entrusted: Collection[PeerName] = ()
        """Peers that leave writes for this process: they are taken before whatever else has come."""
        self.lasting: Callable[[list[Any]], list[Any]] = list
        """Which of the writes that a peer has left need be taken."""
        self.in_order: Callable[[list[Any]], list[Any]] = list
        """In which order to take what several peers have left."""
        self.on_backlog: Callable[[], None] = lambda: None
        """Called when a socket has not taken all: the rest leaves only while somebody calls `collect`."""
        self.on_peers: Callable[[], None] = lambda: None
        """Called when `peers` has changed."""
        self.backlogs: set[Connection] = set()
        """Those that have such a rest."""
        self.half_read = b""
        """What the last read has brought of a further message: if anything, more is there, as a rule."""
        self._leaving: dict[PeerName, Connection] = {}
        self._fence = threading.Lock()

    # ------------------------------------------------------------ opening and closing

    def listen(self, sock: socket.socket | None = None) -> None:
        """Accept connections on this process's own socket, or on one that was bound already."""
        self.listener = sock or bind(os.path.join(self.directory, self.hello.name))
        self.listener.setblocking(False)
        self._poller.add(self.listener.fileno())

    def adopt(self, sock: socket.socket, peer: PeerName) -> None:
        """Take over a connected socket whose other end is ``peer``."""
        self._add(Connection(sock, peer))

    def watch(self, fd: int, name: str) -> None:
        """Report the readability of a file descriptor as the loss of ``name``: the owner's pipe closed."""
        self._watched[fd] = name
        self._poller.add(fd)

    def watch_readable(self, fd: int) -> None:
        """Let `wait` return when this descriptor is readable; whoever watches it reads it."""
        self._poller.add(fd)

    def connect(self, peer: PeerName) -> Connection | None:
        """The connection to ``peer``, made if need be; None if it cannot be connected to."""
        connection = self.peers.get(peer)
        if connection is not None or self._wake_w == CLOSED:
            return connection
        sock = self._socket_for(peer)
        if sock is None:
            return None
        try:
            sock.connect(os.path.join(self.directory, peer))
        except OSError:
            sock.close()
            if not is_client(peer) and self.is_removed():
                self.on_removed(why := REMOVED.format(self.directory))
                self._note_unreached(peer, why)
            return None
        connection = Connection(sock, peer)
        is_short = self.tells_unreached and descriptors.shortage(descriptors.TO_SPARE)
        try:
            if self.shares and not is_short:  # without a line, large results come in the message
                size = lines.BUFFERED_BYTES if peer == NODE else lines.BYTES
                connection.line = lines.offer(sock, frame(self.hello), size)
            else:
                sock.sendall(frame(self.hello))
        except OSError:
            sock.close()
            return None
        self._add(connection)
        return connection

    def _socket_for(self, peer: PeerName) -> socket.socket | None:
        try:
            return socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        except OSError as error:
            if not (self.tells_unreached and descriptors.is_shortage(error)):
                raise
        self._note_unreached(peer, descriptors.ADVICE)
        return None

    def is_removed(self) -> bool:
        """Whether the runtime goes on without its sockets' names: somebody has tidied ``/tmp``."""
        return NODE in self.peers and not os.path.exists(os.path.join(self.directory, NODE))

    def _note_unreached(self, peer: PeerName, why: str) -> None:
        if self.tells_unreached:
            if not self._unreached:
                self.wake()
            self._unreached[peer] = why

    def _still_unreached(self) -> list[Unreached]:
        """Of a shortage that is over nobody is told, as later calls would suffer: a message was lost."""
        tried, self._unreached = self._unreached, {}
        for peer in tried:
            self.connect(peer)
        still, self._unreached = self._unreached, {}
        return [Unreached(peer, why, tuple(self.peers)) for peer, why in still.items()]

    def _add(self, connection: Connection) -> None:
        connection.sock.setblocking(False)
        fd = connection.sock.fileno()
        self.connections[fd] = connection
        self._poller.add(fd)
        if not self._poller.live:
            self.wake()  # a poll that runs already does not know of this descriptor
        if connection.peer:
            self._named(connection)

    def _named(self, connection: Connection) -> None:
        peer = connection.peer
        former = self.peers.get(peer)
        # Where both have connected at once, each keeps to its own: on the other, messages would overtake.
        if former is None or former.is_accepted or not connection.is_accepted:
            self.peers[peer] = connection
        if (line := connection.line) is not None:
            if _carries_calls(self.hello.name, peer):
                connection.widen()  # both ends of a map go on while the other is at work
            line.name_seat(self._seat)
            if not line.begins:
                self._leaving[peer] = connection
            if line.bell is not None and self._poller.add_bell(line.bell):
                self._chimes[line.bell.chime] = connection
                line.hear()
        for data in self.held.pop(peer, []):
            self.send_on(connection, data)
        self.on_peers()

    def _listens(self, peer: PeerName) -> bool:
        """Whether the node still accepts connections, if it is that peer: of others nobody wants to know.

        The sockets of a process that ends close one by one; a connection that waits ends with its listener.
        """
        if peer != NODE:
            return False
        try:
            with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as sock:
                sock.setblocking(False)
                sock.connect(os.path.join(self.directory, peer))
                poll = threads.new_poll()
                poll.register(sock, select.POLLHUP)
                return not poll.poll(CLOSING_MS)
        except OSError:
            return False

    def drop(self, connection: Connection, reason: str) -> None:
        """Close a connection; `collect` will report the loss if it was the one to its peer."""
        fd = connection.sock.fileno()
        if self.connections.pop(fd, None) is None:
            return
        self._poller.remove(fd)
        self.backlogs.discard(connection)
        connection.sock.close()
        if (line := connection.line) is not None:
            self._poller.lines.forget(line)
            if self._poller.seat is line.seat:  # which would keep its memory, and a descriptor
                self._poller.seat = NO_SEAT
            if line.bell is not None and self._chimes.pop(line.bell.chime, None) is not None:
                self._poller.remove(line.bell.chime)
        if connection.peer and self.peers.get(connection.peer) is connection:
            del self.peers[connection.peer]
            if is_client(connection.peer):
                self.held.pop(self._gone, None)
                self._gone = connection.peer
            self.lost.append(PeerLost(connection.peer, reason, self._listens(connection.peer)))
            self.on_peers()
            self.wake()

    def _drop_broken(self, connection: Connection) -> None:
        """A write has failed. What the peer has said by then is heard first: calls need not run again."""
        read = -1
        while self.peers.get(connection.peer) is connection and read < (read := connection.read):
            self._receive(connection, READABLE, self.lost)
        self.drop(connection, "the connection broke")

    def disown(self) -> None:
        """In a forked child: whoever is connected to its parent is to notice when that ends."""
        for connection in list(self.connections.values()):
            connection.sock.close()
        if self.listener is not None:
            self.listener.close()

    def close(self) -> None:
        """Close everything; nothing is reported, and what other threads still send goes nowhere."""
        for connection in list(self.connections.values()):
            connection.sock.close()
        self.connections.clear()
        self.peers.clear()
        self._chimes.clear()
        self._leaving.clear()
        if self.listener is not None:
            self.listener.close()
        wake_w, self._wake_w = self._wake_w, CLOSED  # the number may be that of a user's file in a moment
        os.close(self._wake_r)
        os.close(wake_w)
        self._poller.close()

    # ------------------------------------------------------------ sending

    def send(self, peer: PeerName, message: Any) -> None:
        """Send a message; to a client that is not connected, when it connects; another peer is lost then."""
        connection = self.peers.get(peer) or self._connect_for(peer, message)
        if connection is None:
            return
        if connection.out and type(message) is Update:
            message = message.brief()  # it has long not read: values would fill our memory until it does
        body = pack(message)
        if len(body) > COPIED_BYTES_MAX:
            self._send_long(connection, body)
            return
        data, line = length_bytes(len(body)) + body, connection.line  # as `frame`
        if line is None or not line.near or self._batch is not None:
            self.send_on(connection, data, is_update=type(message) is Update)
        elif rest := line.put(data):  # seldom, if it is spoken to again and again
            self.send_on(connection, rest, near=False)

    def _connect_for(self, peer: PeerName, message: Any) -> Connection | None:
        """A new connection for a message; if none can be made, the message waits, or its peer is lost."""
        if peer in self._refusing:  # thousands of calls may be taken back from one that is gone
            return None
        if (connection := self.connect(peer)) is not None:
            return connection
        if is_client(peer):  # it is expected to call back
            held = self.held.setdefault(peer, [])
            if len(held) < HELD_MESSAGES_MAX:
                held.append(frame(message))
        elif peer not in self._unreached:
            self._refusing.add(peer)
            self.lost.append(PeerLost(peer, "it does not accept connections"))
            self.wake()
        return None

    def rouse(self, peer: PeerName) -> None:
        """Wake a peer."""
        connection = self.peers.get(peer)
        if connection is not None and not connection.out:
            try:
                connection.sock.send(lines.RING)
            except OSError:  # it is gone, or has enough to read
                return

    def announce(self, peer: PeerName) -> None:
        """The same of one that will have a message in a moment, which may go by way of memory then."""
        connection = self.peers.get(peer)
        if connection is None or connection.line is None or connection.out:
            self.rouse(peer)
            return
        try:
            connection.line.announce(connection.sock.send)
        except OSError:  # as above
            return

    def may_hand(self, peer: PeerName) -> bool:
        """Whether `hand` may be used with this peer."""
        connection = self.peers.get(peer)
        return connection is not None and connection.line is not None

    def has_read(self, peer: PeerName) -> bool | None:
        """Whether a peer has taken all that it was sent; None: that will be known in a moment."""
        connection = self.peers.get(peer)
        if connection is None:
            return True
        return (connection.line is None or connection.line.was_taken) and connection.was_read()

    def is_amid(self, peer: PeerName) -> bool:
        """Whether a peer has yet to read what it was sent, or much is on its way between here and there."""
        connection = self.peers.get(peer)
        if connection is None:
            return False
        return connection.large is not None or self.has_read(peer) is False or self._lags(peer)

    def _lags(self, peer: PeerName) -> bool:
        """Of a link on the way there. The gateway reads at once, and can add nothing to what it relays."""
        return is_store(peer) and os.path.exists(os.path.join(self.directory, peer + LAGGING_SUFFIX))

    def hand(self, peer: PeerName, message: Any) -> None:
        """Send a message with values in shared memory, and keep it until the peer has read it."""
        connection = self.peers.get(peer) or self.connect(peer)
        if connection is None or connection.line is None:  # should nobody hold them, the peer will say so
            self.send(peer, message)
            return
        self.send_on(connection, frame(message), near=False)
        connection.handed.append((connection.line.sent, message))
        if connection not in self._handing:
            self._handing.append(connection)

    def _forget_handed(self) -> None:
        """Keep no longer what peers have taken."""
        for connection in self._handing:
            handed, line = connection.handed, connection.line
            while handed and line is not None and line.taken() >= handed[0][0]:
                handed.popleft()
            if handed and line is not None and not line.is_shared and connection.was_read():
                handed.clear()  # the peer does not count
        self._handing = [each for each in self._handing if each.keeps() and self.peers.get(each.peer) is each]

    def send_on(
        self, connection: Connection, data: bytes, near: bool = True, is_update: bool = False
    ) -> None:
        if self._batch is not None:
            if len(data) <= BATCHED_BYTES_MAX:
                self._batch.add(connection, data, is_update)
                return
            self._send_batch()
        if connection.line is not None and not connection.line.near:
            self._poller.lines.use(connection.line)
        if not connection.send(data, near):
            self._drop_broken(connection)
        elif connection.out:
            self._flush_later(connection)

    def _send_long(self, connection: Connection, body: bytes) -> None:
        if self._batch is not None:
            self._send_batch()
        if not connection.send_long(body):
            self._drop_broken(connection)
        elif connection.out:
            self._flush_later(connection)

    def _flush_later(self, connection: Connection) -> None:
        if connection not in self.backlogs:
            self.backlogs.add(connection)
            if connection.line is not None:
                connection.line.say_behind(True)
            self._poller.want_write(connection.sock.fileno(), True)
            self.wake()
            self.on_backlog()

    # ------------------------------------------------------------ what is left for a store

    def buffer(self, peer: PeerName) -> WriteBuffer | None:
        """Where to leave writes for a peer, if there is such a place."""
        connection = self.peers.get(peer)
        line = None if connection is None else connection.line
        return line.buffer if line is not None and line.begins and line.buffer.is_open else None

    def leave(
        self, peer: PeerName, buffer: WriteBuffer, message: Any, withdrawn: int, large: bool = False
    ) -> bool:
        """Leave a write in the `buffer` of a peer that had withdrawn so often; False if it may not find it.

        ``large``: it has a value in shared memory, and is kept until the peer has read it; one at a time.
        """
        if large and buffer.keeps():
            return False
        data = frame(message)
        if not buffer.leave(data, withdrawn):
            return False
        if large:
            buffer.keep(message)
            connection = self.peers[peer]
            if connection not in self._handing:
                self._handing.append(connection)
        if buffer.note_left(len(data), large):
            self.rouse(peer)
        return True

    def take_left(self, peer: PeerName, left: int | None = None) -> list[Any]:
        """What a peer has left, as events; ``left``: until it had left so many bytes."""
        connection = self._leaving.get(peer)
        if connection is None:
            return []
        try:
            messages = connection.take_left(left)
        except msgspec.MsgspecError as error:
            self.drop(connection, f"it left what is no message: {error}")
            return []
        return [Received(peer, message) for message in self.lasting(messages)] if messages else []

    def take_all_left(self) -> list[Any]:
        """The same of all `entrusted` peers, until one moment."""
        with self._fence:  # whoever leaves something from now on sees which keys have a mark (`anna.marks`)
            pass
        leaving = self._leaving
        buffers = {
            peer: line.buffer
            for peer in self.entrusted
            if peer in leaving and (line := leaving[peer].line) is not None
        }
        if all(buffer.is_empty for buffer in buffers.values()):
            return []
        ends = at_one_moment(list(buffers.values()))
        left = [event for peer, end in zip(buffers, ends, strict=True) for event in self.take_left(peer, end)]
        return self.in_order(left)

    def withdraw(self, peer: PeerName, keys: list[str] | None = None) -> list[Any]:
        """Tell a peer to leave nothing more under these keys, or at all, and take what it has left."""
        connection = self._leaving.get(peer)
        if connection is not None and connection.line is not None:
            connection.line.buffer.withdraw(keys)
        return self.take_left(peer)

    # ------------------------------------------------------------ several messages in one piece

    def begin_batch(self) -> None:
        """Until `end_batch`, what is sent waits, so that what goes to one peer goes in one piece."""
        self._batch = Batch()

    def _send_batch(self) -> None:
        """Send what waits, since something is not to overtake it; what follows waits again."""
        self.end_batch()
        self.begin_batch()

    def end_batch(self) -> None:
        """Send what has waited since `begin_batch`."""
        batch, self._batch = self._batch, None
        for connection, messages in () if batch is None else batch.pieces:
            self.send_on(connection, b"".join(messages))

    # ------------------------------------------------------------ receiving

    def wait(self, timeout_ms: float | None, eager: bool = False) -> list[tuple[int, int]]:
        """Block until something is ready; an ``eager`` wait spins before it sleeps, if `spin_for` allows it.
        It may be called without the loop's lock."""
        if self._handing or self._is_deaf:
            timeout_ms = HANDED_MS if timeout_ms is None else min(timeout_ms, HANDED_MS)
        return self._poller.poll(timeout_ms, eager)

    def catch(self) -> list[tuple[int, int]]:
        """What an eager `wait` would find within some microseconds; nothing: then wait."""
        return self._poller.catch()

    @property
    def looks(self) -> bool:
        """Whether others may still put messages where only a `wait` or `catch` finds them."""
        return bool(self._poller.lines.open)

    def spin_for(self, limit_us: float, turns_max: int = 0) -> None:
        """How long eager waits may spin; after so many turns taken on one processor, leave it (0: never)."""
        self.spin = self._poller.spin_for(limit_us, turns_max)

    def name_seat(self, seat: int) -> None:
        """Sleep on this seat, and have those do so that `follow` this process (`seats`)."""
        if seat == self._seat:
            return
        self._seat, self._poller.seat = seat, (seat,)
        for connection in list(self.peers.values()):
            if connection.line is not None:
                connection.line.name_seat(seat)

    def follow(self, peer: PeerName) -> None:
        """Sleep on the seat that this peer names, whenever it does; on none if there is no such peer."""
        connection = self.peers.get(peer)
        self._poller.seat = NO_SEAT if connection is None or connection.line is None else connection.line.seat

    def has_news(self, peer: PeerName) -> bool:
        """Whether something that this peer has sent may not have been collected; from any thread."""
        connection = self.peers.get(peer)
        if connection is None or connection.rest or connection.large is not None:
            return True
        line = connection.line  # another thread may have heard its ring, and wait for the lock
        if line is not None and (line.words[line.into] or line.words[line.into + lines.BEHIND]):
            return True
        return self._poller.has_news()

    def bytes_read(self) -> int:
        """How much was taken out of the sockets of the present peers; from any thread."""
        return sum(connection.read for connection in list(self.peers.values()))

    def has_any_news(self) -> bool:
        """Whether there is anything to read now, also of who is about to connect; False if nothing tells."""
        return self._poller.live and self._poller.has_news()

    def may_have_news(self) -> bool:
        """The same, but True if nothing tells."""
        return self._poller.has_news()

    def break_off(self) -> None:
        """A `wait` was interrupted: what it had found, the next one finds."""
        self._poller.break_off()

    def fileno(self) -> int:
        """A descriptor that is readable when `wait` would return at once; -1 where there is no such thing."""
        return self._poller.fileno()

    def wake(self) -> None:
        """Make `wait` return, from any thread."""
        with contextlib.suppress(BlockingIOError, OSError):
            os.write(self._wake_w, b"x")

    def collect(self, ready: list[tuple[int, int]]) -> list[Any]:
        """The events of these ready descriptors: `Received`, `PeerLost` and `Unreached`."""
        events: list[Any] = []
        for fd, flags in ready:
            if fd in self._chimes:
                self._receive(self._chimes[fd], lines.IN_MEMORY, events)
            elif (connection := self.connections.get(fd)) is None:
                self._other(fd, events)
            elif flags <= READABLE or self._flushed(connection, flags):
                self._receive(connection, flags, events)
        if self.entrusted:
            events[:0] = self.take_all_left()
        if self.lost:
            for lost in self.lost:
                self._leaving.pop(lost.peer, None)
            events += self.lost
            self.lost = []
            self._refusing.clear()
        if self._unreached:
            events += self._still_unreached()
        if self._handing:
            self._forget_handed()
        if self._is_deaf:
            self._accept()
        return events

    def _receive(self, connection: Connection, flags: int, events: list[Any]) -> None:
        try:
            messages = connection.take() if flags == lines.IN_MEMORY else connection.receive()
        except msgspec.MsgspecError as error:
            self.drop(connection, f"it sent what is no message: {error}")
            return
        if messages is None:
            self.drop(connection, "the process ended")
            return
        self.half_read = connection.rest
        if not messages and (line := connection.line) and line.is_rung:
            self._poller.lines.expect(line)
        peer = connection.peer
        for message in messages:
            if peer:
                events.append(Received(peer, message))
            elif type(message) is Hello:
                peer = connection.peer = message.name
                self._named(connection)
                events.append(Received(peer, message))

    def _flushed(self, connection: Connection, flags: int) -> bool:
        """Send what had to wait, if there is room now; returns whether there is something to read, too."""
        if flags & select.POLLOUT:
            if not connection.flush():
                self._drop_broken(connection)
                return False
            if not connection.out:
                self.backlogs.discard(connection)
                if connection.line is not None:
                    connection.line.say_behind(False)
                self._poller.want_write(connection.sock.fileno(), False)
        return bool(flags & ~select.POLLOUT)

    def _other(self, fd: int, events: list[Any]) -> None:
        if fd == self._wake_r:
            with contextlib.suppress(BlockingIOError):
                os.read(self._wake_r, 4096)
        elif self.listener is not None and fd == self.listener.fileno():
            self._accept()
        elif fd in self._watched:
            self._poller.remove(fd)
            events.append(PeerLost(self._watched.pop(fd), "it ended"))

    def _accept(self) -> None:
        assert self.listener is not None
        spare_files.refill()
        while True:
            try:
                sock, _ = self.listener.accept()
            except OSError as error:
                if descriptors.is_shortage(error) != self._is_deaf:
                    self._is_deaf = not self._is_deaf
                    (self._poller.remove if self._is_deaf else self._poller.add)(self.listener.fileno())
                return
            if peer_uid(sock) not in (None, os.getuid()):
                sock.close()
                continue
            self._add(Connection(sock))


def _carries_calls(*ends: PeerName) -> bool:
    """Whether a connection is between a client and an executor."""
    return any(map(is_client, ends)) and NODE not in ends and not any(map(is_store, ends))


def bind(path: str) -> socket.socket:
    """A listening unix socket at ``path``."""
    sock = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
    sock.bind(path)
    sock.listen(1024)
    return sock


def peer_uid(sock: socket.socket) -> int | None:
    """The uid of the process at the other end; None where the platform does not say."""
    option = getattr(socket, "SO_PEERCRED", None)
    if option is None:
        return None
    credentials = sock.getsockopt(socket.SOL_SOCKET, option, struct.calcsize("3i"))
    return int(struct.unpack("3i", credentials)[1])
