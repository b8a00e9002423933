"""The gateway process: clients and stores on other hosts, over TCP, encrypted and authenticated by CURVE.

Law: this file carries out what the `relay` core says, and looks into nothing that it relays but calls that
name deposits (`depot`). ZeroMQ decodes nothing of a peer that has not proven to hold the client key of this
runtime: it is asked for the key during the handshake, and answered by `_answer_zap`, in this very loop.

For each channel there is one unix connection to the peer meant. Who does not read is not read from: while
a client's queue is full, its unix connections are left alone, and whoever writes to them keeps the bytes.

A store on another host has a listening socket here besides, under its name in the runtime's directory. When
its link is lost (the connection ended, or ZeroMQ's heartbeats were not answered for ``silence_ms``), socket
and connections are closed first, and then the supervisor is told that it ended, as of a process that it has
reaped; why that is a fence is said in `relay`. When this process ends, all such stores have, and the
supervisor says so to the node, and forks another gateway, which finds address and keys in the directory.
"""

from __future__ import annotations

import contextlib
import hmac
import math
import os
import select
import signal
import socket
import time
from collections import deque
from typing import Any, NoReturn

import msgspec
import zmq
from zmq.utils import z85
from zmq.utils.monitor import recv_monitor_message

from cloudburst_runtime.config import PYTHON, Config
from cloudburst_runtime.messages import Exited
from cloudburst_runtime.shell import spare_files, zeromq
from cloudburst_runtime.shell.attention import Attention, Key
from cloudburst_runtime.shell.clock import RuntimeClock, wall_us
from cloudburst_runtime.shell.connection import Connection, frame
from cloudburst_runtime.shell.depot import Depot, kept_bytes_max
from cloudburst_runtime.shell.lag import Lag
from cloudburst_runtime.shell.log import log
from cloudburst_runtime.shell.names import GATEWAY_NAME, LAGGING_SUFFIX
from cloudburst_runtime.shell.relay import (
    CHUNK_BYTES,
    ECHO,
    NOTHING,
    READ,
    REFUSED,
    RUNTIME_ENDED,
    TIME,
    UNKNOWN,
    WELCOME,
    Accept,
    Arrived,
    Called,
    Connect,
    Departed,
    Disconnect,
    Echoed,
    Ended,
    Fill,
    Flag,
    Keep,
    Lagged,
    Listen,
    Pass,
    RelayCore,
    Release,
    Report,
    Said,
    Tell,
    Unlisten,
    Unserved,
    Watch,
)
from cloudburst_runtime.shell.ticket import LISTENING, Ticket, split_address, write_ticket
from cloudburst_runtime.shell.transport import bind, peer_uid

HEARTBEATS = 3
"""How often a peer is asked for a sign of life in the time after which one that gives none is given up."""

HANDSHAKE_MS = 5_000
QUEUE_FRAMES_MAX = 256
"""Frames that wait for one client's link; beyond these its unix connections are not read."""

RETRY_MS = 5
LOOK_AFTER_MS = (0.0, 100.0, 1_000.0)
"""When to look who is gone after a TCP connection has ended: ZeroMQ says that one did, not whose."""
LOOK_STEP_MS = 20
"""But no more often: a port scan ends thousands."""

FRAMES_PER_TURN_MAX = 64
LINGER_MS = 500
FRAME_OVERHEAD_BYTES = 1_024
ZAP_ADDRESS = "inproc://zeromq.zap.01"
WILDCARDS = ("0.0.0.0", "[::]")


class _Identity(msgspec.Struct, frozen=True):
    """What a gateway needs for the connection file of the first one to hold."""

    address: str
    server_secret: bytes
    client_key: bytes


class Gateway:
    """Listens at ``config.listen`` and writes the connection file; or as the gateway before it did.

    Parameters
    ----------
    directory
        The runtime's directory.
    config
        The runtime's configuration.
    supervisor
        One end of a socket pair; when the other closes, this ends.

    Raises
    ------
    OSError, zmq.ZMQError
        If the address cannot be listened at.
    """

    def __init__(self, directory: str, config: Config, supervisor: socket.socket) -> None:
        self.directory = directory
        self._clock = RuntimeClock(directory)
        self.supervisor = supervisor
        self.core = RelayCore(msgspec.json.encode(config), PYTHON)
        self.links: dict[int, tuple[Key, Connection]] = {}
        self.by_key: dict[Key, Connection] = {}
        self.stuck: dict[bytes, deque[list[bytes]]] = {}
        self.listeners: dict[int, tuple[bytes, socket.socket]] = {}
        self.look_at: list[float] = []
        self.attention = Attention()
        self.lags: dict[bytes, Lag] = {}
        self.depots: dict[bytes, Depot] = {}
        self._config = config
        self._lags_due: float | None = None
        self._resend_ms = config.resend_ms
        self._context = zmq.Context()
        former = _former(directory)
        identity, ticket = (former, None) if former else _fresh(config.listen)
        self._client_key = identity.client_key
        self._zap = self._context.socket(zmq.REP)
        self._zap.bind(ZAP_ADDRESS)
        self._router = self._make_router(identity.address, identity.server_secret, config.silence_ms)
        self._monitor = self._router.get_monitor_socket(zmq.EVENT_DISCONNECTED)
        self._router.bind(identity.address)
        if ticket is not None:
            self._publish(identity, ticket)
        self._chunk = memoryview(bytearray(CHUNK_BYTES))
        self._zap_fd, self._monitor_fd = zeromq.descriptor(self._zap), zeromq.descriptor(self._monitor)
        self._poller = select.poll()
        for fd in (supervisor.fileno(), zeromq.descriptor(self._router), self._zap_fd, self._monitor_fd):
            self._poller.register(fd, select.POLLIN)

    def _make_router(self, address: str, secret: bytes, silence_ms: int) -> zmq.Socket[bytes]:
        router = self._context.socket(zmq.ROUTER)
        router.curve_server = True
        router.curve_secretkey = secret
        router.zap_domain = b"cloudburst"
        router.setsockopt(zmq.ZAP_ENFORCE_DOMAIN, 1)  # nobody is let in if nobody answers for them
        router.setsockopt(zmq.ROUTER_MANDATORY, 1)  # to be told that a client is gone
        router.setsockopt(zmq.MAXMSGSIZE, CHUNK_BYTES + FRAME_OVERHEAD_BYTES)
        router.setsockopt(zmq.HANDSHAKE_IVL, HANDSHAKE_MS)
        router.setsockopt(zmq.HEARTBEAT_IVL, max(1, silence_ms // HEARTBEATS))
        router.setsockopt(zmq.HEARTBEAT_TIMEOUT, silence_ms)
        router.setsockopt(zmq.SNDHWM, QUEUE_FRAMES_MAX)
        router.setsockopt(zmq.LINGER, LINGER_MS)
        router.setsockopt(zmq.IPV6, address.startswith("tcp://["))
        return router

    def _publish(self, identity: _Identity, ticket: Ticket) -> None:
        """Write both with the port that was given; the server's secret apart, for it is not to be copied."""
        bound = self._router.getsockopt_string(zmq.LAST_ENDPOINT)
        host, port = split_address(bound)
        address = f"tcp://{os.uname().nodename if host in WILDCARDS else host}:{port}"
        write_ticket(self.directory, msgspec.structs.replace(ticket, address=address))
        path = os.path.join(self.directory, GATEWAY_NAME)
        with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as file:
            file.write(msgspec.json.encode(msgspec.structs.replace(identity, address=bound)))

    # ------------------------------------------------------------ the loop

    def run(self) -> None:
        """Relay until the supervisor is gone; what peers have said by then still arrives."""
        self._answer_zap()
        self._note_departures()
        supervisor, is_over = self.supervisor.fileno(), False
        while not is_over:
            has_more = self._read_clients()  # last of all that uses the router, before a sleep
            for fd, flags in self._poller.poll(0 if has_more else self._timeout_ms()):
                is_over |= fd == supervisor
                self._serve(fd, flags)
            if self.stuck:
                self._retry()
            self._look()
            if self.attention.due is not None:
                self._look_who_reads()
            if self._lags_due is not None and self._lags_due <= time.monotonic() * 1000:
                self._look_who_lags()
        self._finish()

    def _finish(self) -> None:
        for fd in list(self.links):
            self._read(fd)
        for route in list(self.core.serving):
            self._tell(route, [REFUSED, RUNTIME_ENDED.encode()])
        self._router.disable_monitor()
        self._monitor.close()
        self._router.close()
        self._zap.close()
        self._context.term()
        for _, listener in self.listeners.values():
            listener.close()
        for connection in self.by_key.values():
            connection.sock.close()

    def _timeout_ms(self) -> int | None:
        if self.stuck:
            return RETRY_MS
        due = [self.look_at[0] * 1000] if self.look_at else []
        due += [at for at in (self.attention.due, self._lags_due) if at is not None]
        return max(0, round(min(due) - time.monotonic() * 1000)) if due else None

    def _serve(self, fd: int, flags: int) -> None:
        if fd in self.links:
            if flags & select.POLLOUT:
                self._flush(fd)
            if flags & ~select.POLLOUT:
                self._read(fd)
        elif fd == self._zap_fd:
            self._answer_zap()
        elif fd == self._monitor_fd:
            self._note_departures()
        elif fd in self.listeners:
            self._handle(Called(self.listeners[fd][0]))

    # ------------------------------------------------------------ who may come in

    def _answer_zap(self) -> None:
        """ZeroMQ asks whether a peer with this public key, whose secret it has proven, may connect."""
        while zeromq.has_input(self._zap):
            version, request, _, _, _, mechanism, *credentials = self._zap.recv_multipart()
            known = z85.decode(self._client_key)
            allowed = mechanism == b"CURVE" and credentials and hmac.compare_digest(credentials[0], known)
            said = [b"200", b"OK"] if allowed else [b"400", b"unknown key"]
            self._zap.send_multipart([version, request, *said, b"", b""])

    def _note_departures(self) -> None:
        while zeromq.has_input(self._monitor):
            recv_monitor_message(self._monitor)
            now_ms = time.monotonic() * 1000
            due = (
                math.ceil((now_ms + after) / LOOK_STEP_MS) * LOOK_STEP_MS / 1000 for after in LOOK_AFTER_MS
            )
            self.look_at = sorted({*self.look_at, *due})

    def _look(self) -> None:
        """Say nothing to each client: ZeroMQ refuses that for those who are gone."""
        if not self.look_at or self.look_at[0] > time.monotonic():
            return
        while self.look_at and self.look_at[0] <= time.monotonic():
            self.look_at.pop(0)
        for route in list(self.core.clients):
            self._tell(route, [NOTHING])

    # ------------------------------------------------------------ events in, effects out

    def _time(self) -> int:
        """The runtime's, also if the wall clock was set forward and the node has slept since."""
        return max(self._clock.read(), wall_us())

    def _measured(self, kind: bytes) -> list[bytes]:
        """The last frames of what a client is told, which no core knows."""
        if kind == WELCOME:
            return [b"%d" % self._time(), b"%d" % kept_bytes_max(self._config.arena_bytes_max)]
        return [b"%d" % self._time()] if kind == TIME else []

    def _handle(self, event: Any) -> None:
        for effect in self.core.handle(event):
            kind = type(effect)
            if kind is Tell:
                self._tell(effect.route, effect.frames + self._measured(effect.frames[0]))
            elif kind is Pass:
                self._pass(effect)
            elif kind is Connect:
                self._connect(effect)
            elif kind is Disconnect:
                self._disconnect((effect.route, effect.channel))
            elif kind is Watch:
                key = (effect.route, effect.channel)
                self.attention.watch(key, effect.number, time.monotonic() * 1000)
            elif kind in (Keep, Fill, Release):
                self._act_for_depot(effect)
            else:
                self._act_for_store(effect)

    def _act_for_depot(self, effect: Keep | Fill | Release) -> None:
        route = effect.route
        if isinstance(effect, Keep):
            if route not in self.depots:
                self.depots[route] = Depot(self.directory, effect.name, self._config)
            self.depots[route].keep(effect.number, effect.pieces)
        elif isinstance(effect, Fill):
            try:
                data = self.depots[route].filled(effect.body)
            except (KeyError, msgspec.MsgspecError):  # other clients are not to lose their gateway for it
                self._tell(route, [REFUSED, UNKNOWN.encode()])
            else:
                self._pass(Pass(route, effect.channel, data))
        elif route in self.depots:
            if effect.number is None:
                self.depots.pop(route).close()
            else:
                self.depots[route].release(effect.number)

    def _act_for_store(self, effect: Echoed | Flag | Listen | Accept | Unlisten | Report) -> None:
        if isinstance(effect, Echoed):
            self._echoed(effect.route)
        elif isinstance(effect, Flag):
            self._flag(effect)
        elif isinstance(effect, Listen):
            self._listen(effect)
        elif isinstance(effect, Accept):
            self._accept(effect)
        elif isinstance(effect, Unlisten):
            self._unlisten(effect)
        else:
            log(f"the store {effect.name} has left or was given up: {effect.reason}")
            with contextlib.suppress(OSError):  # the supervisor is gone, and all is about to end
                self.supervisor.sendall(frame(Exited(effect.name, effect.reason)))

    def _read_clients(self) -> bool:
        """Take what has come, or a turn's share of it; whether there may be more."""
        for _ in range(FRAMES_PER_TURN_MAX):
            frames = zeromq.receive(self._router)
            if frames is None:
                return False
            self._handle(Arrived(frames[0], frames[1:]))
        return True

    def _tell(self, route: bytes, frames: list[bytes]) -> None:
        waiting = self.stuck.get(route)
        if waiting is not None:
            waiting.append(frames)
        elif not self._send(route, frames):
            self.stuck[route] = deque([frames])
            self._watch(route, False)

    def _send(self, route: bytes, frames: list[bytes]) -> bool:
        """False if the client's queue is full."""
        try:
            return zeromq.send(self._router, [route, *frames])
        except zmq.ZMQError as error:
            if error.errno != zmq.EHOSTUNREACH:
                raise
            self.stuck.pop(route, None)
            self._handle(Departed(route))
        return True

    def _retry(self) -> None:
        for route, waiting in list(self.stuck.items()):
            while waiting and self._send(route, waiting[0]):
                waiting.popleft()
            if not waiting and self.stuck.pop(route, None) is not None:
                self._watch(route, True)

    def _watch(self, route: bytes, readable: bool) -> None:
        """Read, or do not read, the unix connections of one client."""
        for fd, ((owner, _), connection) in self.links.items():
            if owner == route:
                self._want(fd, connection, readable)

    def _want(self, fd: int, connection: Connection, readable: bool) -> None:
        mask = (select.POLLIN if readable else 0) | (select.POLLOUT if connection.out else 0)
        if mask:
            self._poller.register(fd, mask)
        else:  # a peer's end is reported whatever is asked for
            self._ignore(fd)

    def _ignore(self, fd: int) -> None:
        with contextlib.suppress(KeyError):
            self._poller.unregister(fd)

    # ------------------------------------------------------------ the peers

    def _connect(self, effect: Connect) -> None:
        sock = None
        spare_files.refill()
        spare_files.make_room()  # strangers may have all descriptors
        try:
            sock = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
            sock.connect(os.path.join(self.directory, effect.peer))
        except OSError:
            if sock is not None:
                sock.close()
            self._handle(Ended(effect.route, effect.channel, "it does not accept connections"))
            return
        self._link((effect.route, effect.channel), sock)

    def _link(self, key: Key, sock: socket.socket) -> None:
        """This connection is the channel's other end."""
        sock.setblocking(False)
        connection = Connection(sock)
        self.links[sock.fileno()] = (key, connection)
        self.by_key[key] = connection
        self._want(sock.fileno(), connection, key[0] not in self.stuck)

    def _pass(self, effect: Pass) -> None:
        connection = self.by_key[(effect.route, effect.channel)]
        if not connection.send(effect.data):
            self._lose(connection.sock.fileno(), "the connection broke")
        elif connection.out:
            self._want(connection.sock.fileno(), connection, effect.route not in self.stuck)
        self._passed(effect.route, len(effect.data))

    def _flush(self, fd: int) -> None:
        (route, _), connection = self.links[fd]
        if not connection.flush():
            self._lose(fd, "the connection broke")
        else:
            self._want(fd, connection, route not in self.stuck)

    def _read(self, fd: int) -> None:
        link = self.links.get(fd)
        if link is None:
            return
        (route, channel), connection = link
        try:
            data = bytes(self._chunk[: connection.sock.recv_into(self._chunk)])
        except (BlockingIOError, InterruptedError):
            return
        except OSError:
            data = b""
        if data:
            self._handle(Said(route, channel, data))
            self._passed(route, len(data))
        else:
            self._lose(fd, "the process ended")

    def _lose(self, fd: int, reason: str) -> None:
        (route, channel), _ = self.links[fd]
        self._disconnect((route, channel))
        self._handle(Ended(route, channel, reason))

    def _look_who_reads(self) -> None:
        for key, number, read in self.attention.look(self._has_read, time.monotonic() * 1000):
            self._tell(key[0], [READ, key[1], number, b"%d" % read])

    def _has_read(self, key: Key) -> bool:
        """Whether this channel's peer has taken all that came for it; so it is if there is none any more."""
        connection = self.by_key.get(key)
        return connection is None or connection.was_read()

    def _disconnect(self, key: Key) -> None:
        connection = self.by_key.pop(key, None)
        if connection is not None:
            fd = connection.sock.fileno()
            del self.links[fd]
            self._ignore(fd)
            connection.sock.close()

    # ------------------------------------------------------------ stores on other hosts

    def _listen(self, effect: Listen) -> None:
        """What the store says next may bring peers here, so there is somebody to answer by then."""
        try:
            listener = bind(os.path.join(self.directory, effect.name))
        except OSError as error:
            self._handle(Unserved(effect.route, f"{effect.name} cannot be listened for: {error.strerror}"))
            return
        listener.setblocking(False)
        self.listeners[listener.fileno()] = (effect.route, listener)
        self.lags[effect.route] = Lag(self._resend_ms)
        self._poller.register(listener.fileno(), select.POLLIN)

    def _accept(self, effect: Accept) -> None:
        found = [listener for route, listener in self.listeners.values() if route == effect.route]
        if not found:  # the store was lost when it was told
            return
        sock: socket.socket | None = None
        with contextlib.suppress(OSError):
            sock, _ = found[0].accept()
        if sock is not None and effect.channel is not None and peer_uid(sock) in (None, os.getuid()):
            self._link((effect.route, effect.channel), sock)
            return
        if sock is not None:
            sock.close()
        if effect.channel is not None:
            self._handle(Ended(effect.route, effect.channel, "it did not wait"))

    def _unlisten(self, effect: Unlisten) -> None:
        self.lags.pop(effect.route, None)
        for fd, (route, listener) in list(self.listeners.items()):
            if route == effect.route:
                del self.listeners[fd]
                self._ignore(fd)
                listener.close()
                with contextlib.suppress(OSError):
                    os.unlink(os.path.join(self.directory, effect.name))

    def _passed(self, route: bytes, nbytes: int) -> None:
        lag = self.lags.get(route)
        if lag is not None and lag.passed(nbytes, time.monotonic() * 1000):
            self._lags_due = 0.0
            self._tell(route, [ECHO])

    def _echoed(self, route: bytes) -> None:
        self._lags_due = 0.0
        if self.lags[route].echoed(time.monotonic() * 1000):
            self._tell(route, [ECHO])

    def _look_who_lags(self) -> None:
        now = time.monotonic() * 1000
        dues = [lag.due(now) for lag in self.lags.values()]
        self._lags_due = min((due for due in dues if due is not None), default=None)
        for route, lag in list(self.lags.items()):
            self._handle(Lagged(route, lag.lags(now)))

    def _flag(self, effect: Flag) -> None:
        path = os.path.join(self.directory, effect.name + LAGGING_SUFFIX)
        with contextlib.suppress(OSError):  # without it, something is sent twice
            if effect.lags:
                os.close(os.open(path, os.O_WRONLY | os.O_CREAT, 0o600))
            else:
                os.unlink(path)


def _former(directory: str) -> _Identity | None:
    try:
        with open(os.path.join(directory, GATEWAY_NAME), "rb") as file:
            return msgspec.json.decode(file.read(), type=_Identity)
    except FileNotFoundError:
        return None


def _fresh(address: str) -> tuple[_Identity, Ticket]:
    """New keys: the gateway's share of them, and that of clients."""
    client_key, client_secret = zmq.curve_keypair()
    server_key, server_secret = zmq.curve_keypair()
    ticket = Ticket(address, server_key.decode(), client_key.decode(), client_secret.decode())
    return _Identity(address, server_secret, client_key), ticket


def run_gateway(directory: str, config: Config, supervisor: socket.socket) -> NoReturn:
    """Tell the supervisor in one line that this listens, or why not; then relay until it is gone."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    spare_files.put_aside()
    try:
        gateway = Gateway(directory, config, supervisor)
    except (OSError, zmq.ZMQError) as error:
        supervisor.sendall(f"cannot listen at {config.listen}: {error.strerror}\n".encode())
        os._exit(1)
    supervisor.sendall(LISTENING.encode())
    gateway.run()
    os._exit(0)
