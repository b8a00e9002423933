"""The hub over real sockets: framing, greeting, holding back, and noticing an end."""

from __future__ import annotations

import contextlib
import socket
import struct
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, get_args

import pytest

from cloudburst_runtime import messages
from cloudburst_runtime.effects import PeerLost, Received
from cloudburst_runtime.lattices import LWW
from cloudburst_runtime.messages import Done, Entry, Failed, Failure, Hello, Message, Reported, Update, Wire
from cloudburst_runtime.shell import lines
from cloudburst_runtime.shell.connection import READ_BYTES, WIDE_BYTES, Connection
from cloudburst_runtime.shell.transport import BATCHED_BYTES_MAX, Hub
from cloudburst_runtime.values import encode
from cloudburst_runtime.wire import pack, unpack

PATIENCE_MS = 10_000.0


@pytest.fixture
def hubs(tmp_path: Path) -> Iterator[Callable[[str], Hub]]:
    made: list[Hub] = []

    def make(name: str) -> Hub:
        made.append(Hub(str(tmp_path), Hello(name, "test")))
        return made[-1]

    yield make
    for hub in made:
        hub.close()


def arrive(hub: Hub, count: int) -> list[Any]:
    """The next ``count`` events at a hub."""
    events: list[Any] = []
    while len(events) < count:
        ready = hub.wait(PATIENCE_MS)
        assert ready, f"only {events} came"
        events += hub.collect(ready)
    return events


def frame(message: Any) -> bytes:
    body = pack(message)
    return struct.pack("<I", len(body)) + body


def stranger(hub: Hub) -> socket.socket:
    """A plain socket that is connected to a hub."""
    sock = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
    sock.connect(f"{hub.directory}/{hub.hello.name}")
    return sock


def test_messages_go_both_ways_over_one_connection(hubs: Callable[[str], Hub]) -> None:
    left, right = hubs("e1"), hubs("c1")
    left.listen()
    right.send("e1", Done(7))
    assert [type(event.message) for event in arrive(left, 2)] == [Hello, Done]
    left.send("c1", Done(8))
    assert arrive(right, 1) == [Received("e1", Done(8))]


def test_of_two_that_connect_to_each_other_at_once_no_message_overtakes(hubs: Callable[[str], Hub]) -> None:
    """Else a store that has just joined drops the gossip that comes too early, and all wait a second."""
    one, other = hubs("s2"), hubs("s3")
    one.listen()
    other.listen()
    one.send("s3", Done(1))
    other.send("s2", Done(0))
    arrive(one, 2)
    one.send("s3", Done(2))
    assert [event.message for event in arrive(other, 3)[1:]] == [Done(1), Done(2)]
    other.send("s2", Done(3))
    assert arrive(one, 1) == [Received("s3", Done(3))]


def test_the_end_of_a_peer_with_two_connections_is_noticed_once(
    hubs: Callable[[str], Hub], tmp_path: Path
) -> None:
    hub, other = hubs("s2"), Hub(str(tmp_path), Hello("s3", "test"))
    with contextlib.closing(other):
        hub.listen()
        other.listen()
        hub.connect("s3")
        other.connect("s2")
        arrive(hub, 1)
        arrive(other, 1)
    events: list[Any] = []
    while hub.connections:
        events += hub.collect(hub.wait(PATIENCE_MS))
    assert [(type(event), event.peer) for event in events] == [(PeerLost, "s3")]


def test_who_connects_again_is_answered_on_the_new_connection(hubs: Callable[[str], Hub]) -> None:
    hub, before, again = hubs("e1"), hubs("c1"), hubs("c1")
    hub.listen()
    for client in (before, again):
        client.connect("e1")
        arrive(hub, 1)
    hub.send("c1", Done(1))
    assert arrive(again, 1) == [Received("e1", Done(1))]


def test_a_socket_that_is_adopted_takes_the_place_of_the_one_before(hubs: Callable[[str], Hub]) -> None:
    """As that of a gateway which is forked again before the end of the first was read."""
    hub = hubs("supervisor")
    (first, ended), (second, living) = socket.socketpair(), socket.socketpair()
    with living:
        hub.adopt(first, "gateway")
        ended.close()
        hub.adopt(second, "gateway")
        assert hub.collect(hub.wait(PATIENCE_MS)) == []
        assert hub.peers["gateway"].sock is second


def test_a_large_first_message_may_come_with_the_greeting(hubs: Callable[[str], Hub]) -> None:
    hub = hubs("e1")
    hub.listen()
    large = Failed(1, Failure("x", "y" * 1_000_000))
    with stranger(hub) as sock:
        sock.setblocking(False)
        data = memoryview(frame(Hello("c1", "client")) + frame(large))
        events: list[Any] = []
        while len(events) < 2:
            if data:
                with contextlib.suppress(BlockingIOError):
                    data = data[sock.send(data) :]
            events += hub.collect(hub.wait(PATIENCE_MS if not data else 0.0))
    assert events[1] == Received("c1", large)


@pytest.mark.parametrize("first", [b"", frame(Done(1))], ids=["at-once", "after-another-message"])
def test_a_stranger_cannot_have_memory_set_aside(hubs: Callable[[str], Hub], first: bytes) -> None:
    hub = hubs("e1")
    hub.listen()
    with stranger(hub) as sock:
        sock.settimeout(PATIENCE_MS / 1000)
        sock.sendall(first + struct.pack("<I", 2**31) + b"x" * 100)
        while not hub.connections:
            hub.collect(hub.wait(PATIENCE_MS))
        while hub.connections:
            hub.collect(hub.wait(PATIENCE_MS))
        assert sock.recv(1) == b""


def test_what_cannot_be_delivered_waits_for_a_client_to_call_back(hubs: Callable[[str], Hub]) -> None:
    hub, client = hubs("e1"), hubs("c1")
    hub.listen()
    hub.send("c1", Done(1))
    hub.send("c1", Done(2))
    client.connect("e1")
    arrive(hub, 1)
    assert [event.message for event in arrive(client, 2)] == [Done(1), Done(2)]


def test_answers_are_not_kept_for_each_client_that_was_killed(hubs: Callable[[str], Hub]) -> None:
    hub = hubs("node")
    hub.listen()
    for name in ("c1", "c2", "c3"):
        with stranger(hub) as sock:
            sock.sendall(frame(Hello(name, "client")))
        arrive(hub, 2)
        hub.send(name, Done(1))
    hub.send("c4", Done(1))
    assert list(hub.held) == ["c3", "c4"]


def test_an_end_is_noticed_after_all_that_was_said(hubs: Callable[[str], Hub]) -> None:
    hub = hubs("e1")
    hub.listen()
    with stranger(hub) as sock:
        sock.sendall(frame(Hello("c1", "client")) + frame(Done(1)))
    events = arrive(hub, 3)
    assert events[1] == Received("c1", Done(1))
    assert isinstance(events[2], PeerLost)
    assert events[2].peer == "c1"


def test_an_executor_that_does_not_listen_is_reported_as_lost(hubs: Callable[[str], Hub]) -> None:
    hub = hubs("c1")
    hub.send("e9", Done(1))
    (lost,) = arrive(hub, 1)
    assert (type(lost), lost.peer) == (PeerLost, "e9")


def test_a_batch_goes_to_each_peer_in_one_piece_and_in_order(hubs: Callable[[str], Hub]) -> None:
    sender, one, two = hubs("c1"), hubs("e1"), hubs("e2")
    one.listen()
    two.listen()
    sender.begin_batch()
    for number in range(1, 4):
        sender.send("e1", Done(number))
        sender.send("e2", Done(10 + number))
    assert one.collect(one.wait(0.0)) == two.collect(two.wait(0.0)) == []
    sender.end_batch()
    assert [event.message for event in arrive(one, 4)[1:]] == [Done(1), Done(2), Done(3)]
    assert [event.message for event in arrive(two, 4)[1:]] == [Done(11), Done(12), Done(13)]
    sender.send("e1", Done(4))
    assert arrive(one, 1)[0].message == Done(4)


def test_a_large_message_in_a_batch_overtakes_nothing(hubs: Callable[[str], Hub]) -> None:
    sender, one = hubs("c1"), hubs("e1")
    one.listen()
    large = Failed(2, Failure("user", "x" * (2 * BATCHED_BYTES_MAX)))
    sender.begin_batch()
    for message in (Done(1), large, Done(3)):
        sender.send("e1", message)
    sender.end_batch()
    assert [event.message for event in arrive(one, 4)[1:]] == [Done(1), large, Done(3)]


def test_one_that_does_not_listen_is_reported_once_and_tried_again_later(
    hubs: Callable[[str], Hub], monkeypatch: pytest.MonkeyPatch
) -> None:
    """Of thousands of calls that a killed executor had, each took the time of a connection."""
    client = hubs("c1")
    tried: list[str] = []
    connect = client.connect
    monkeypatch.setattr(client, "connect", lambda peer: tried.append(peer) or connect(peer))
    for _ in range(3):
        client.send("e9", Done(1))
    assert tried == ["e9"]
    assert [lost.peer for lost in arrive(client, 1)] == ["e9"]
    client.send("e9", Done(1))
    assert tried == ["e9", "e9"]


def test_a_batch_to_a_peer_that_is_lost_meanwhile_is_told(hubs: Callable[[str], Hub]) -> None:
    sender, one = hubs("c1"), hubs("e1")
    one.listen()
    sender.send("e1", Done(1))
    arrive(one, 2)
    sender.begin_batch()
    sender.send("e1", Done(2))
    for connection in list(one.connections.values()):
        one.drop(connection, "as a test")
    sender.end_batch()
    assert isinstance(arrive(sender, 1)[0], PeerLost)


def test_who_does_not_read_is_sent_no_more_values_of_the_keys_that_he_holds(
    hubs: Callable[[str], Hub],
) -> None:
    """A notebook may compute for minutes, and what it does not read would fill the store's memory."""
    store, client = hubs("node"), hubs("c1")
    value = LWW(1, "e1", encode("x" * 100_000))
    client.listen()
    for number in range(1, 101):
        entry = Entry(0, value, {"node": number})
        store.send("c1", Update(1, number, number, "k", entry))
    assert sum(map(len, store.peers["c1"].out)) < 1_000_000
    ready: list[Any] = []
    while len(ready) < 101:  # a Hello, too
        ready += client.collect(client.wait(0.0))
        store.collect(store.wait(0.0))
    assert ready[1].message.entry == Entry(0, value, {"node": 1})
    assert ready[-1].message == Update(1, 100, 100, "k", Entry(0, None, {"node": 100}), base={"node": 100})


@pytest.fixture
def ends() -> Iterator[tuple[Connection, Connection]]:
    one, other = socket.socketpair()
    with one, other:
        one.setblocking(False)
        other.setblocking(False)
        yield Connection(one, "e1"), Connection(other, "c1")


def fill(connection: Connection, size: int) -> bytes:
    """Send messages of about this size until the socket takes no more; returns one."""
    data = frame(Failed(1, Failure("x", "y" * size)))
    while not connection.out:
        connection.send(data)
    return data


@pytest.mark.parametrize(
    ("one", "other", "is_wide"),
    [("c1", "e1", True), ("c1", "node", False), ("c1", "s2", False), ("e2", "e1", False)],
)
def test_both_ends_of_the_way_of_calls_have_more_room(
    hubs: Callable[[str], Hub], one: str, other: str, is_wide: bool
) -> None:
    left, right = hubs(one), hubs(other)
    right.listen()
    left.connect(other)
    arrive(right, 1)
    with socket.socket(socket.AF_UNIX) as plain:
        socks: list[Any] = [plain, left.peers[other].sock, right.peers[one].sock]
        usual, *rooms = (each.getsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF) for each in socks)
    is_widened = is_wide and usual < WIDE_BYTES // 2 and lines.POSSIBLE
    assert [room > usual for room in rooms] == [is_widened] * 2


def test_what_a_peer_has_said_is_heard_though_a_write_finds_it_gone(hubs: Callable[[str], Hub]) -> None:
    """The results of an executor that had crashed were thrown away, and their calls made again."""
    client, executor = hubs("c1"), Hub(hubs("e1").directory, Hello("e1", "test"))
    said = [Failed(number, Failure("x", "y" * 30_000)) for number in range(5)]
    with contextlib.closing(executor):
        executor.listen()
        client.connect("e1")
        arrive(executor, 1)
        for message in said:
            executor.send("c1", message)
    client.send("e1", said[0])
    *heard, lost = arrive(client, 6)
    assert heard == [Received("e1", message) for message in said]
    assert isinstance(lost, PeerLost)


def test_with_a_long_message_goes_what_has_waited(ends: tuple[Connection, Connection]) -> None:
    """It all waited until the last row of a map was encoded, and took as much memory again."""
    sender, reader = ends
    data = fill(sender, 50_000)
    for _ in range(50):
        while reader.receive():
            pass
        assert sender.send(data)
        assert len(sender.out) <= 2
    fill(sender, 50_000)
    reader.sock.close()
    assert not sender.send(data)


@pytest.mark.parametrize(("size", "is_more"), [(2_000, False), (50_000, True)])
def test_more_is_read_at_once_of_long_messages(
    ends: tuple[Connection, Connection], size: int, is_more: bool
) -> None:
    sender, reader = ends
    fill(sender, size)
    reader.receive()
    before = reader.read
    reader.receive()
    assert (reader.read - before > READ_BYTES) == is_more


def test_a_large_message_is_under_way_until_it_is_read(hubs: Callable[[str], Hub]) -> None:
    left, right = hubs("e1"), hubs("c1")
    left.listen()
    right.send("e1", Done(7))
    arrive(left, 2)
    assert not right.is_amid("e1")
    right.send("e1", Failed(1, Failure("x", "y" * 10_000_000)))
    assert right.is_amid("e1")
    assert left.collect(left.wait(PATIENCE_MS)) == []  # there is more to come
    assert left.is_amid("c1")
    while left.is_amid("c1"):
        right.collect(right.wait(0.0))
        left.collect(left.wait(0.0))
    assert not right.is_amid("e1")


def test_whatever_can_be_sent_can_be_read() -> None:
    """Who is sent what it does not know takes the sender for a stranger, and ends the connection."""
    kinds = [kind for kind in vars(messages).values() if isinstance(kind, type) and issubclass(kind, Wire)]
    tagged = {kind for kind in kinds if kind.__struct_config__.tag is not None}
    assert tagged - set(get_args(Message)) == set()
    assert unpack(pack(Reported(["page 7 is damaged"]))) == Reported(["page 7 is damaged"])
