"""A client's or a store's connections to a runtime on another host: the `Hub` of a process that reaches its
peers, and is reached by them, through the runtime's gateway.

Law: as `transport`, this moves messages; of calls it sees their `deposits`. One ZeroMQ socket, encrypted
by CURVE, carries a channel per peer (frames in `relay`); each channel looks like a socket to the
`Connection` on top of it, which frames and decodes as it does on one host.

ZeroMQ's sockets are not thread-safe: all but `wait`, which only looks at file descriptors, happens under
the loop's lock. A ZeroMQ descriptor tells of a change once, and sending may use that up; so after sending,
what has arrived meanwhile is looked for.
"""

from __future__ import annotations

import itertools
import socket
from typing import Any

import msgspec
import zmq
from zmq.utils.monitor import recv_monitor_message

from cloudburst_runtime.client.silence import READ_AT_ONCE
from cloudburst_runtime.config import PYTHON, Config
from cloudburst_runtime.effects import PeerLost
from cloudburst_runtime.errors import RuntimeUnavailable
from cloudburst_runtime.ids import NODE, PeerName
from cloudburst_runtime.messages import Call, Calls, Hello
from cloudburst_runtime.shared import Shared, spans
from cloudburst_runtime.shell import relay, zeromq
from cloudburst_runtime.shell.clock import RemoteClock, now_ms, uptime_us
from cloudburst_runtime.shell.connection import Connection, frame
from cloudburst_runtime.shell.deposits import Sent, deposited_in
from cloudburst_runtime.shell.lag import Lag
from cloudburst_runtime.shell.relay import (
    ASK,
    CALLED,
    CHUNK_BYTES,
    DATA,
    DEPOSIT,
    ECHO,
    ECHOED,
    FILL,
    LAGGING,
    LOST,
    OPEN,
    PIECE,
    PROTOCOL,
    READ,
    REFUSED,
    RELEASE,
    SERVE,
    SHUT,
    TIME,
    WELCOME,
)
from cloudburst_runtime.shell.ticket import Ticket, split_address
from cloudburst_runtime.shell.transport import READABLE, Hub
from cloudburst_runtime.steady import monotonic
from cloudburst_runtime.wire import pack

CONNECT_SECONDS_MAX = 5.0
HEARTBEAT_MS = 5_000
HEARTBEAT_TIMEOUT_MS = 15_000
"""Silence after which a runtime whose machine vanished is given up."""

TIME_MS = 1_000
"""How often the runtime is asked for the time while anything passes; clocks drift some 20 µs in it."""

LINGER_MS = 500
RECONNECT_MS = 1_000_000_000
"""Not before this client is closed: another connection would be another client to the runtime. But to a
socket that never is to reconnect, or is told to disconnect, ZeroMQ loses what has arrived and was not read
when the connection ends, and may wait for ever when its context is to end."""

_ENDED: dict[int, str] = {
    zmq.EVENT_CLOSED: "nothing listens there, or a firewall is in between",
    zmq.EVENT_HANDSHAKE_FAILED_AUTH: "it refused the client key: the file is of an earlier runtime",
    zmq.EVENT_HANDSHAKE_FAILED_NO_DETAIL: (
        "it does not have the server key: the file is of another runtime, or none listens there"
    ),
    zmq.EVENT_HANDSHAKE_FAILED_PROTOCOL: "what listens there is no runtime",
    zmq.EVENT_DISCONNECTED: "the connection ended",
}


class Channel:
    """A stream to one peer, in the form of a socket."""

    __slots__ = ("arrived", "asked", "hub", "number", "read")

    def __init__(self, hub: RemoteHub, number: int) -> None:
        self.hub = hub
        self.number = number
        self.arrived = b""
        self.asked = 0
        """How often the gateway was asked whether the peer reads."""
        self.read: bool | None = True
        """What it said to the last of these questions; None: nothing yet."""

    def recv(self, bufsize: int, /) -> bytes:
        if not self.arrived:
            raise BlockingIOError
        data, self.arrived = self.arrived, b""
        return data

    def recv_into(self, buffer: memoryview, /) -> int:
        data = self.recv(len(buffer))
        count = min(len(data), len(buffer))
        buffer[:count] = data[:count]
        self.arrived = data[count:]
        return count

    def send(self, data: bytes | memoryview, /) -> int:
        for start in range(0, len(data), CHUNK_BYTES):
            self.hub.tell(DATA, self.number, data[start : start + CHUNK_BYTES])
        self.hub.passed(len(data))
        return len(data)

    def setblocking(self, flag: bool, /) -> None:
        """It never blocks."""

    def fileno(self) -> int:
        return self.number

    def close(self) -> None:
        self.hub.tell(SHUT, self.number)


class RemoteHub(Hub):
    """All connections of a client to the runtime that a connection file is of.

    Parameters
    ----------
    ticket
        The connection file.
    hello
        How this client introduces itself to each peer.

    Attributes
    ----------
    config : Config
        The runtime's configuration, as it says.
    clock : RemoteClock
        The runtime's clock, by what it says of it.

    Raises
    ------
    RuntimeUnavailable
        If it does not let this client in within a few seconds; the message says why.
    """

    def __init__(self, ticket: Ticket, hello: Hello) -> None:
        _check_host(ticket)
        self._context = zmq.Context()
        self._socket = _make_socket(self._context, ticket)
        super().__init__("", hello)
        self.ticket = ticket
        self.broken = ""
        self.clock: RemoteClock = RemoteClock()
        self._time_due = 0.0
        self._numbers = itertools.count(1)
        self._sent = Sent(self.ended)
        self._doubted: dict[Channel, None] = {}
        self._lagging: set[PeerName] = set()  # stores on other hosts, as the gateway says
        self._monitor = self._socket.get_monitor_socket(sum(_ENDED))
        self._socket_fd, self._monitor_fd = zeromq.descriptor(self._socket), zeromq.descriptor(self._monitor)
        self._poller.add(self._socket_fd)
        self._poller.add(self._monitor_fd)
        try:
            self._socket.connect(ticket.address)
            self.config = self._greet()
        except BaseException:
            self.broken = "it was never there"
            self.close()
            raise
        self._lag = Lag(self.config.resend_ms)

    def _greet(self) -> Config:
        """Introduce this client; wait for the configuration, or for the reason why there is none."""
        asked = uptime_us()
        zeromq.send(self._socket, [relay.HELLO, PROTOCOL, PYTHON.encode()])  # or the monitor says why not
        deadline = monotonic() + CONNECT_SECONDS_MAX
        while True:
            why = self._monitored()
            frames = zeromq.receive(self._socket)
            if frames is not None and frames[0] == WELCOME:
                self.clock.begin(int(frames[2]), asked)
                self.kept_bytes_max = int(frames[3])
                return msgspec.json.decode(frames[1], type=Config)
            if frames is not None and frames[0] == REFUSED:
                raise RuntimeUnavailable(f"{self._there()} refuses: {frames[1].decode()}")
            left = deadline - monotonic()
            if why or left <= 0:
                why = why or (
                    f"it gave no answer within {CONNECT_SECONDS_MAX:g} s; its host may be off, "
                    "or a firewall in between"
                )
                raise RuntimeUnavailable(
                    f"{self._there()} cannot be used: {why}. A runtime writes its connection file anew "
                    "when it starts; cloudburst-nb status shows, on its host, where"
                )
            self._poller.poll(left * 1000)

    def _there(self) -> str:
        return f"the runtime at {self.ticket.address} (key file {self.ticket.path})"

    # ------------------------------------------------------------ opening and closing

    def connect(self, peer: PeerName) -> Connection | None:
        """The channel to ``peer``, opened if need be; None once the gateway is gone."""
        connection = self.peers.get(peer)
        if connection is not None or self.broken:
            return connection
        number = next(self._numbers)
        connection = Connection(Channel(self, number), peer)
        self.connections[number] = connection
        self.tell(OPEN, number, peer.encode())
        self.send_on(connection, frame(self.hello))
        self._named(connection)
        return connection

    def drop(self, connection: Connection, reason: str) -> None:
        """Shut a channel; `collect` will report the loss if it was the one to its peer."""
        if self.connections.pop(connection.sock.fileno(), None) is None:
            return
        connection.sock.close()
        if self.peers.get(connection.peer) is connection:
            del self.peers[connection.peer]
            self.lost.append(PeerLost(connection.peer, reason, cut=bool(self.broken)))
            self.wake()

    def serve(self, hello: Hello) -> Connection | None:
        """From now on be a store of this name: reachable for all, and introduced by it.

        Returns
        -------
        Connection or None
            The one to the node under the former name, to be dropped when it is not needed any more.
        """
        former = self.peers.pop(NODE, None)
        self.hello = hello
        self._send([SERVE, hello.name.encode()])
        return former

    def disown(self) -> None:
        """In a forked child: ZeroMQ's sockets are its parent's, and not to be touched."""

    def close(self) -> None:
        """Disconnect; nothing is reported."""
        super().close()
        linger = 0 if self.broken else LINGER_MS
        self.broken = self.broken or "it was closed"
        self._socket.disable_monitor()
        self._monitor.close()
        self._socket.close(linger)
        self._context.term()

    # ------------------------------------------------------------ sending and receiving

    def has_read(self, peer: PeerName) -> bool | None:
        """What the gateway said of it, which is asked when this peer is sent what it should read at once."""
        connection = self.peers.get(peer)
        return True if connection is None else _channel(connection).read

    def _lags(self, peer: PeerName) -> bool:
        return peer in self._lagging or self._lag.lags(now_ms())

    def passed(self, nbytes: int) -> None:
        """So much of some channel was sent or received."""
        now = now_ms()
        if self._lag.passed(nbytes, now):
            self._send([ECHO])
        if now >= self._time_due:
            self._time_due = now + TIME_MS
            self._send([TIME, b"%d" % uptime_us()])

    def send(self, peer: PeerName, message: Any) -> None:
        if type(message) in (Call, Calls) and (found := deposited_in(message)):
            self._send_with(peer, message, [deposit for _, deposits in found for deposit in deposits])
        else:
            super().send(peer, message)
        if type(message) in READ_AT_ONCE:
            self._doubt(peer)

    def _send_with(self, peer: PeerName, message: Call | Calls, deposits: list[Shared]) -> None:
        """Send calls behind the deposits that they name."""
        connection = self.peers.get(peer) or self._connect_for(peer, message)
        if connection is None:
            return
        if self._batch is not None:
            self._send_batch()
        self._release()  # first, so that their memory is used again
        for deposit in deposits:
            if deposit not in self._sent:
                self._send_pieces(*deposit.within(0, [spans(deposit.lengths)[1]]).views())
                self.tell(DEPOSIT, deposit.segment, self.hello.name.encode())
                self._sent.add(deposit)
        self._send_pieces(pack(message))
        self.tell(FILL, connection.sock.fileno())

    def _send_pieces(self, data: bytes | memoryview) -> None:
        for start in range(0, len(data), CHUNK_BYTES):
            self.tell(PIECE, start, data[start : start + CHUNK_BYTES])
        self.passed(len(data))

    def _release(self) -> None:
        while self.ended:
            self.tell(RELEASE, self._sent.release())

    def rouse(self, peer: PeerName) -> None:
        super().rouse(peer)
        self._doubt(peer)

    def _doubt(self, peer: PeerName) -> None:
        connection = self.peers.get(peer)
        if connection is not None:
            self._doubted[_channel(connection)] = None
            if self._batch is None:
                self._ask()

    def end_batch(self) -> None:
        super().end_batch()
        if self._doubted:
            self._ask()

    def _ask(self) -> None:
        """Ask the gateway who reads, behind what is to be read."""
        doubted, self._doubted = self._doubted, {}
        for channel in doubted:
            channel.asked += 1
            channel.read = None
            self.tell(ASK, channel.number, b"%d" % channel.asked)

    def tell(self, kind: bytes, number: int, *frames: bytes | memoryview) -> None:
        """Send one frame with a number to the gateway; nothing once that is gone, which `collect` tells."""
        self._send([kind, b"%d" % number, *frames])

    def _send(self, frames: list[bytes | memoryview]) -> None:
        if not self.broken and (not zeromq.send(self._socket, frames) or zeromq.has_input(self._socket)):
            self.wake()

    def collect(self, ready: list[tuple[int, int]]) -> list[Any]:
        """What has arrived on all channels, and which were lost."""
        events: list[Any] = []
        why = ""
        self._release()
        for fd, _ in ready:
            if fd == self._monitor_fd:
                why = self._monitored()  # first: what was sent before the connection ended is there by now
            elif fd != self._socket_fd:
                self._other(fd, events)
        while (frames := zeromq.receive(self._socket)) is not None:
            self._take(frames, events)
        if why:
            self._break(why)
        if self.lost:
            events += self.lost
            self.lost = []
        return events

    def _take(self, frames: list[bytes], events: list[Any]) -> None:
        kind = frames[0]
        if kind not in (DATA, LOST, READ):
            self._take_of_link(kind, frames)
            return
        if kind == DATA:
            self.passed(len(frames[2]))
        connection = self.connections.get(int(frames[1]))
        if connection is None:  # it was shut, and the gateway did not know yet
            return
        if kind == LOST:
            self.drop(connection, frames[2].decode(errors="replace"))
            return
        channel = _channel(connection)
        if kind == READ:
            if int(frames[2]) == channel.asked:
                channel.read = frames[3] == b"1"
            return
        channel.arrived = frames[2]
        while channel.arrived and connection.sock.fileno() in self.connections:
            self._receive(connection, READABLE, events)

    def _take_of_link(self, kind: bytes, frames: list[bytes]) -> None:
        """What is not about a channel that there is."""
        if kind == REFUSED:
            self._break(frames[1].decode(errors="replace"))
        elif kind == CALLED:
            number = int(frames[1])
            self.connections[number] = Connection(Channel(self, number))
        elif kind == TIME:
            self.clock.follow(int(frames[2]), asked=int(frames[1]))
        elif kind == ECHO:
            self._send([ECHOED])
        elif kind == ECHOED and self._lag.echoed(now_ms()):
            self._send([ECHO])
        elif kind == LAGGING:
            note = self._lagging.add if frames[2] == b"1" else self._lagging.discard
            note(frames[1].decode())

    def _monitored(self) -> str:
        """Why there is no connection to the gateway any more; empty if there is one."""
        why = ""
        while zeromq.has_input(self._monitor):
            event = recv_monitor_message(self._monitor)["event"]
            why = why or _ENDED[event]
        return why

    def _break(self, why: str) -> None:
        self.broken = self.broken or why
        for connection in list(self.connections.values()):
            self.drop(connection, f"{self.ticket.address}: {why}")


def _channel(connection: Connection) -> Channel:
    assert isinstance(connection.sock, Channel)
    return connection.sock


def _make_socket(context: zmq.Context[zmq.Socket[bytes]], ticket: Ticket) -> zmq.Socket[bytes]:
    made = context.socket(zmq.DEALER)
    try:
        made.curve_serverkey = ticket.server_key.encode()
        made.curve_publickey = ticket.client_key.encode()
        made.curve_secretkey = ticket.client_secret.encode()
    except zmq.ZMQError:  # of the right length and alphabet, and still none
        context.destroy(0)
        raise RuntimeUnavailable(f"the key file {ticket.path} is damaged: it has no valid keys") from None
    made.setsockopt(zmq.RECONNECT_IVL, RECONNECT_MS)
    made.setsockopt(zmq.HEARTBEAT_IVL, HEARTBEAT_MS)
    made.setsockopt(zmq.HEARTBEAT_TIMEOUT, HEARTBEAT_TIMEOUT_MS)
    made.setsockopt(zmq.SNDHWM, 0)
    made.setsockopt(zmq.RCVHWM, 0)  # a full queue would keep heartbeats from being read
    made.setsockopt(zmq.LINGER, 0)
    made.setsockopt(zmq.IPV6, ticket.address.startswith("tcp://["))
    return made


def _check_host(ticket: Ticket) -> None:
    """ZeroMQ waits in silence for a host that has no address."""
    host, port = split_address(ticket.address)
    try:
        socket.getaddrinfo(host.strip("[]"), port, type=socket.SOCK_STREAM)
    except OSError as error:
        raise RuntimeUnavailable(
            f"{ticket.address}: the host {host!r} has no address here ({error.strerror}): give one that has, "
            "as in cb.connect('tcp://10.0.0.7:7000', key_file=…)"
        ) from None
