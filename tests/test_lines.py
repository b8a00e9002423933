"""Messages by way of shared memory: none is lost, and none overtakes another, whoever looks when."""

from __future__ import annotations

import contextlib
import itertools
import mmap
import os
import socket
import subprocess
import sys
import threading
import weakref
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from cloudburst_runtime.effects import PeerLost, Received
from cloudburst_runtime.ids import NODE
from cloudburst_runtime.lattices import LWW
from cloudburst_runtime.messages import Done, Hello, Put
from cloudburst_runtime.shell import doorbell, lines, threads
from cloudburst_runtime.shell.roaming import Roaming
from cloudburst_runtime.shell.spinning import Spin
from cloudburst_runtime.shell.transport import COPIED_BYTES_MAX, Hub
from cloudburst_runtime.unnamed import unnamed_file
from cloudburst_runtime.values import Value
from tests.amid import Amid

pytestmark = pytest.mark.skipif(not lines.POSSIBLE, reason="these processors may reorder what is written")

PATIENCE_MS = 10_000.0
Pair = tuple[Hub, Hub]


@pytest.fixture(params=["doorbell", "socket"])
def pair(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, request: pytest.FixtureRequest) -> Iterator[Pair]:
    """Two that ring in one way or the other."""
    monkeypatch.setattr(doorbell, "DOORBELLS_MAX", 1000 if request.param == "doorbell" else 0)
    with acquainted(tmp_path) as hubs:
        yield hubs


@contextlib.contextmanager
def acquainted(tmp_path: Path) -> Iterator[Pair]:
    """Two hubs that have spoken to each other."""
    here, there = (Hub(str(tmp_path), Hello(name, "test")) for name in (NODE, "c1"))
    here.listen()
    there.send(NODE, Done(0))
    assert len(arrive(here, 2)) == 2
    here.send("c1", Done(0))
    assert arrive(there, 1) == [Received(NODE, Done(0))]
    yield here, there
    for hub in (here, there):
        hub.close()


def look(hub: Hub) -> None:
    """Begin to look for messages, as a wait does."""
    hub._poller.lines.begin()


def is_looked_at(hub: Hub, peer: str) -> bool:
    """Whether a peer is sure to look for what this hub may put into memory."""
    line = hub.peers[peer].line
    return line is not None and line.words[line.out + lines.LOOKS] != 0


def arrive(hub: Hub, count: int) -> list[Any]:
    hub._poller.lines.break_off()
    events: list[Any] = []
    while len(events) < count:
        ready = hub.wait(PATIENCE_MS)
        assert ready, f"only {events} came"
        events += hub.collect(ready)
    return events


def leave(hub: Hub, message: Any, withdrawn: int, large: bool = False) -> bool:
    """Leave something for e1, if there is where."""
    buffer = hub.buffer(NODE)
    return buffer is not None and hub.leave(NODE, buffer, message, withdrawn, large)


def through_sockets(hub: Hub, monkeypatch: pytest.MonkeyPatch) -> list[bytes]:
    """What this hub sends through sockets from now on; the ring of a doorbell counts as one there."""
    sent: list[bytes] = []
    for connection in hub.connections.values():
        sock: Any = connection.sock
        if connection.line is not None and (bell := connection.line.bell) is not None:
            monkeypatch.setattr(bell, "ring", lambda ring=bell.ring: (sent.append(lines.RING), ring()))

        class Watched:
            def __init__(self, sock: socket.socket) -> None:
                self.sock = sock

            def __getattr__(self, name: str) -> Any:
                return getattr(self.sock, name)

            def send(self, data: bytes) -> int:
                sent.append(bytes(data))
                return self.sock.send(data)

        monkeypatch.setattr(connection, "sock", Watched(sock))
    return sent


def test_who_looks_gets_messages_without_a_system_call(pair: Pair, monkeypatch: pytest.MonkeyPatch) -> None:
    here, there = pair
    sent = through_sockets(there, monkeypatch)
    look(here)
    there.send(NODE, Done(1))
    assert sent == []
    assert arrive(here, 1) == [Received("c1", Done(1))]
    there.send(NODE, Done(2))  # nobody looks any more
    assert len(sent) == 1
    assert arrive(here, 1) == [Received("c1", Done(2))]


def test_several_go_in_their_order_by_whatever_way(pair: Pair) -> None:
    here, there = pair
    look(here)
    for number in range(5):  # the first by way of memory, and none of the others may before it is taken
        there.send(NODE, Done(number))
    look(here)
    there.send(NODE, Done(5))
    assert arrive(here, 6) == [Received("c1", Done(number)) for number in range(6)]
    look(here)
    there.send(NODE, Done(6))
    assert arrive(here, 1) == [Received("c1", Done(6))]


@pytest.mark.parametrize("batch", [False, True])
def test_a_long_message_keeps_its_place_and_memory_is_used_again_after_it(
    pair: Pair, monkeypatch: pytest.MonkeyPatch, batch: bool
) -> None:
    here, there = pair
    long = Put(1, "k", LWW(1, "c1", Value(os.urandom(4 * COPIED_BYTES_MAX))))
    messages, events = [Done(1), long, Done(2), long, long, Done(3)], []
    look(here)
    if batch:
        there.begin_batch()
    for message in messages:
        there.send(NODE, message)
    there.end_batch()
    while len(events) < len(messages):
        there.collect(there.wait(0.0))
        ready = here.wait(PATIENCE_MS)
        assert ready, f"only {len(events)} came"
        events += here.collect(ready)
    assert events == [Received("c1", message) for message in messages]
    sent = through_sockets(there, monkeypatch)
    look(here)
    there.send(NODE, Done(4))
    assert (sent, arrive(here, 1)) == ([], [Received("c1", Done(4))])


def test_who_stops_looking_finds_what_came_last(pair: Pair) -> None:
    here, there = pair
    look(here)
    there.send(NODE, Done(1))
    here.break_off()  # an interrupt: whoever waits next takes it
    assert here.wait(0.0) != []
    look(here)
    there.send(NODE, Done(2))
    assert arrive(here, 2) == [Received("c1", Done(1)), Received("c1", Done(2))]


def test_who_puts_something_there_rings_if_nobody_looks_any_more(
    pair: Pair, monkeypatch: pytest.MonkeyPatch
) -> None:
    here, there = pair
    sent = through_sockets(there, monkeypatch)
    look(here)
    line = there.peers[NODE].line
    assert line is not None

    @contextlib.contextmanager
    def stop_looking() -> Iterator[None]:
        line.words[line.out + lines.LOOKS] = 0  # as the other end does it, just after the piece was put there
        yield

    with monkeypatch.context() as patched:
        patched.setattr(line, "_fence", stop_looking())
        there.send(NODE, Done(1))
    assert sent == [lines.RING]
    assert arrive(here, 1) == [Received("c1", Done(1))]
    there.send(NODE, Done(2))
    assert arrive(here, 1) == [Received("c1", Done(2))]


def test_who_is_roused_is_told_nothing_and_looks(pair: Pair) -> None:
    here, there = pair
    there.rouse(NODE)
    there.rouse("nobody")
    assert here.collect(here.wait(PATIENCE_MS)) == []
    look(here)
    there.send(NODE, Done(1))
    there.rouse(NODE)
    assert arrive(here, 1) == [Received("c1", Done(1))]


def test_a_ring_before_a_message_does_not_keep_the_next_one_out_of_memory(
    pair: Pair, monkeypatch: pytest.MonkeyPatch
) -> None:
    here, there = pair
    assert not is_looked_at(there, NODE)
    there.rouse(NODE)
    there.send(NODE, Done(1))
    assert arrive(here, 1) == [Received("c1", Done(1))]
    sent = through_sockets(there, monkeypatch)
    look(here)
    assert is_looked_at(there, NODE)
    there.send(NODE, Done(2))
    assert (arrive(here, 1), sent) == ([Received("c1", Done(2))], [])


@pytest.mark.parametrize("ring_is_read", [False, True])
def test_what_was_announced_takes_one_system_call(
    pair: Pair, monkeypatch: pytest.MonkeyPatch, ring_is_read: bool
) -> None:
    here, there = pair
    sent = through_sockets(there, monkeypatch)
    there.announce(NODE)
    there.announce(NODE)
    if ring_is_read:
        assert here.collect(here.wait(0.0)) == []
    there.send(NODE, Done(1))
    assert here.has_news("c1")
    assert (here.collect(here.wait(0.0)), sent) == ([Received("c1", Done(1))], [lines.RING])
    assert not is_looked_at(there, NODE)


@pytest.mark.parametrize("before", [0, 1])
def test_what_was_announced_is_found_whenever_it_is_sent(pair: Pair, before: int) -> None:
    """Between any two steps of the one who reads the ring; and so is the next message."""
    here, there = pair
    for number in itertools.count():
        for _ in range(before):
            there.send(NODE, Done(0))
        there.announce(NODE)
        with Amid(number, lambda: there.send(NODE, Done(1))) as amid:
            events = here.collect(here.wait(0.0)) + here.collect(here.wait(0.0))
        if not amid.done:
            there.send(NODE, Done(1))
        events += here.collect(here.wait(0.0))
        there.send(NODE, Done(2))
        events += here.collect(here.wait(0.0))
        assert [event.message for event in events] == [Done(0)] * before + [Done(1), Done(2)]
        if not amid.done:
            break


def test_what_was_announced_is_found_whenever_the_other_end_reads(pair: Pair) -> None:
    here, there = pair
    events: list[Any] = []

    def read() -> None:
        events.extend(here.collect(here.wait(0.0)) + here.collect(here.wait(0.0)))

    for number in itertools.count():
        with Amid(number, read) as amid:
            there.announce(NODE)
            there.send(NODE, Done(number))
        read()
        assert events[number:] == [Received("c1", Done(number))]
        if not amid.done:
            break


def test_an_announcement_may_be_interrupted_anywhere(pair: Pair) -> None:
    here, there = pair

    def interrupt() -> None:
        raise KeyboardInterrupt

    for number in itertools.count():
        with contextlib.suppress(KeyboardInterrupt), Amid(number, interrupt) as amid:
            there.announce(NODE)
        there.send(NODE, Done(number))
        assert here.collect(here.wait(0.0)) == [Received("c1", Done(number))]
        if not amid.done:
            break


def test_what_is_handed_over_is_kept_until_it_was_read(pair: Pair) -> None:
    here, there = pair
    look(here)  # all the same it goes through the socket, where one can see what was read
    kept = Done(1)
    there.begin_batch()
    there.send(NODE, Done(0))
    there.end_batch()
    there.hand(NODE, kept)
    [connection] = there.connections.values()
    there.collect(there.wait(0.0))
    assert [message for _, message in connection.handed] == [kept]
    assert arrive(here, 2) == [Received("c1", Done(0)), Received("c1", kept)]
    there.collect(there.wait(PATIENCE_MS))  # it looks after that by itself
    assert not connection.handed


def test_what_is_handed_to_a_peer_that_has_no_room_for_memory_is_kept_until_it_was_read(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """That peer cannot say there how much it has read, and would have all of it kept for ever."""
    here, there = (Hub(str(tmp_path), Hello(name, "test")) for name in (NODE, "e2"))
    here.listen()
    there.send(NODE, Done(0))
    monkeypatch.setattr(lines, "LINES_MAX", 0)
    there.hand(NODE, Done(1))
    [connection] = there.connections.values()
    there.collect(there.wait(0.0))
    assert [message for _, message in connection.handed] == [Done(1)]
    assert arrive(here, 3)[1:] == [Received("e2", Done(0)), Received("e2", Done(1))]
    there.collect(there.wait(PATIENCE_MS))  # it looks after that by itself
    assert not connection.handed
    for hub in (here, there):
        hub.close()


def test_the_last_message_of_a_process_comes_before_its_end(pair: Pair) -> None:
    here, there = pair
    look(here)
    there.send(NODE, Done(1))
    there.connections[next(iter(there.connections))].sock.close()
    here.break_off()
    message, lost = arrive(here, 2)
    assert message == Received("c1", Done(1))
    assert isinstance(lost, PeerLost)


def test_an_interrupted_look_loses_nothing(pair: Pair, monkeypatch: pytest.MonkeyPatch) -> None:
    here, there = pair
    here.spin_for(100.0)

    def interrupted(self: lines.Lines) -> bool:
        there.send(NODE, Done(1))
        raise KeyboardInterrupt

    with monkeypatch.context() as patched:
        patched.setattr(lines.Lines, "watch", interrupted)
        with pytest.raises(KeyboardInterrupt):
            here.wait(PATIENCE_MS, eager=True)
    here.break_off()
    assert arrive(here, 1) == [Received("c1", Done(1))]


def test_a_look_may_be_interrupted_anywhere(pair: Pair) -> None:
    here, there = pair
    here.spin_for(100.0)

    def interrupt() -> None:
        raise KeyboardInterrupt

    for number in itertools.count():
        look(here)
        there.send(NODE, Done(number))
        ready = []
        try:
            with Amid(number, interrupt) as amid:
                ready = here.wait(PATIENCE_MS, eager=True)
        except KeyboardInterrupt:
            here.break_off()
        assert (here.collect(ready) or arrive(here, 1)) == [Received("c1", Done(number))]
        if not amid.done:
            break


def test_what_was_left_comes_before_all_that_was_sent(pair: Pair) -> None:
    here, there = pair
    here.entrusted = ["c1"]
    there.send(NODE, Done(2))
    assert leave(there, Done(1), withdrawn=0)
    assert arrive(here, 2) == [Received("c1", Done(1)), Received("c1", Done(2))]
    assert leave(there, Done(3), withdrawn=0)
    assert here.withdraw("c1") == [Received("c1", Done(3))]
    assert not leave(there, Done(4), withdrawn=0)
    assert here.take_left("c1") == []


def test_something_large_is_left_once_the_one_before_was_taken(pair: Pair) -> None:
    here, there = pair
    assert leave(there, Done(1), withdrawn=0, large=True)
    assert not leave(there, Done(2), withdrawn=0, large=True)
    assert here.take_left("c1") == [Received("c1", Done(1))]
    assert leave(there, Done(2), withdrawn=0, large=True)


def test_who_leaves_what_is_no_message_is_dropped(pair: Pair) -> None:
    here, there = pair
    buffer = there.buffer(NODE)
    assert buffer is not None
    assert buffer.leave(b"\1\0\0\0\xc1", 0)
    assert here.take_left("c1") == []
    assert isinstance(arrive(here, 1)[0], PeerLost)


def test_nothing_of_the_memory_is_left_when_a_hub_is_closed(pair: Pair, tmp_path: Path) -> None:
    third = Hub(str(tmp_path), Hello("c2", "test"))
    third.send(NODE, Done(0))
    look(third)
    third.break_off()
    look(third)
    shared = [weakref.ref(connection.line) for connection in third.connections.values() if connection.line]
    assert len(shared) == 1
    third.close()
    assert shared[0]() is None


def test_what_has_come_is_news_until_it_is_taken(pair: Pair) -> None:
    here, there = pair
    assert not here.has_news("c1")
    look(here)
    assert not here.has_news("c1")
    there.send(NODE, Done(1))
    assert here.has_news("c1")
    ready = here.wait(0.0)  # another thread may be here, and wait for the lock
    assert here.has_news("c1")
    assert here.collect(ready) == [Received("c1", Done(1))]
    assert not here.has_news("c1")


def test_there_is_news_while_the_peer_has_more_than_the_socket_took(tmp_path: Path) -> None:
    """Else a client would show what it holds, though the store has acknowledged a later write."""
    with acquainted(tmp_path) as (here, there):
        count = 0
        while not there.backlogs:
            there.send(NODE, Done(count := count + 1))
        got = arrive(here, count - 1)
        assert here.has_news("c1")
        there.collect(there.wait(0.0))
        assert [*got, *arrive(here, 1)][-1] == Received("c1", Done(count))
        here.collect(here.wait(0.0))
        assert not here.has_news("c1")


def test_a_node_whose_listener_closes_last_is_not_said_to_run(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with acquainted(tmp_path) as (here, there):
        poll = threads.new_poll
        monkeypatch.setattr(threads, "new_poll", lambda: (here.listener.close(), poll())[1])
        here.peers["c1"].sock.close()
        [lost] = arrive(there, 1)
        assert (lost.peer, lost.runs) == (NODE, False)


def test_memory_is_shared_also_by_a_python_that_was_built_for_older_systems(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.delattr(os, "memfd_create", raising=False)
    with acquainted(tmp_path) as (here, there):
        line = there.peers[NODE].line
        look(here)
        there.send(NODE, Done(2))
        assert line.words[line.out]
        assert arrive(here, 1) == [Received("c1", Done(2))]


def test_such_a_python_needs_no_room_in_dev_shm_for_it(monkeypatch: pytest.MonkeyPatch) -> None:
    """Else a function's subprocesses could not print while that is full."""
    monkeypatch.delattr(os, "memfd_create", raising=False)
    with open(unnamed_file("label"), "rb") as file:
        assert os.readlink(f"/proc/self/fd/{file.fileno()}").startswith("/memfd:label")
        assert not os.get_inheritable(file.fileno())


def test_memory_is_there_before_it_is_written() -> None:
    """Where `/dev/shm` is full, a page that is made by writing to it ends the process (SIGBUS)."""
    here, there = socket.socketpair()
    with here, there:
        assert lines.offer(here, b"hello")
        _, (fd,), _, _ = socket.recv_fds(there, 100, 1)
        assert os.fstat(fd).st_blocks * 512 >= lines.BYTES
        os.close(fd)


def test_where_memory_cannot_be_shared_all_goes_through_the_socket(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(lines, "POSSIBLE", False)
    here, there = (Hub(str(tmp_path), Hello(name, "test")) for name in (NODE, "c1"))
    here.listen()
    there.send(NODE, Done(1))
    assert arrive(here, 2)[1] == Received("c1", Done(1))
    look(here)
    there.send(NODE, Done(2))
    assert arrive(here, 1) == [Received("c1", Done(2))]
    for hub in (here, there):
        hub.close()


def test_a_put_that_a_signal_handler_breaks_off_does_not_hold_up_the_next_one() -> None:
    def interrupt() -> None:
        raise KeyboardInterrupt

    memory = mmap.mmap(-1, lines.BYTES)
    here, there = lines.Line(memory, 3, True), lines.Line(memory, 4, False)
    there.look(True)
    for number in itertools.count():
        with contextlib.suppress(KeyboardInterrupt), Amid(number, interrupt) as amid:
            here.put(b"one")
        there.take()
        again = threading.Thread(target=here.put, args=[b"another"], daemon=True)
        again.start()
        again.join(timeout=5)
        assert not again.is_alive()
        assert there.take() == b"another"
        if not amid.done:
            break


@settings(suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(
    st.lists(
        st.tuples(st.sampled_from(["use", "begin", "end", "put", "break_off"]), st.integers(0, 3)),
        min_size=30,
    )
)
def test_nothing_is_left_in_memory_of_which_nobody_was_told(
    monkeypatch: pytest.MonkeyPatch, steps: list[tuple[str, int]]
) -> None:
    """However many peers there are, and whoever of them was spoken to last."""
    memories = [mmap.mmap(-1, lines.BYTES) for _ in range(4)]
    here = [lines.Line(memory, number, True) for number, memory in enumerate(memories)]
    there = [lines.Line(memory, number, False) for number, memory in enumerate(memories)]
    looked_at = lines.Lines()

    def take(ready: list[tuple[int, int]]) -> None:
        for number, _ in ready:
            here[number].take()

    monkeypatch.setattr(lines, "NEAR_MAX", 2)
    for step, number in steps:
        if step == "use" and not here[number].near:
            looked_at.use(here[number])
        elif step == "begin":
            looked_at.begin()
        elif step == "put":
            there[number].put(b"something")
        elif step == "end":
            take(looked_at.end())
        elif step == "break_off":
            looked_at.break_off()
            take(looked_at.left)
            looked_at.left = []
        if step in ("end", "break_off"):
            assert [line.take() for line in here] == [b""] * 4
            assert [line.put(b"more") for line in there] == [b"more"] * 4


@pytest.mark.parametrize("seed", range(3))
def test_two_processes_that_look_and_sleep_as_they_like_miss_nothing(tmp_path: Path, seed: int) -> None:
    def start(name: str, peer: str) -> subprocess.Popen[str]:
        command = [sys.executable, "-m", "tests.lines_chat", str(tmp_path), name, peer, str(seed)]
        return subprocess.Popen(command, stdout=subprocess.PIPE, text=True)

    first = start("c1", "c2")
    assert first.stdout is not None
    assert first.stdout.readline() == "listening\n"
    second = start("c2", "c1")
    assert [each.communicate(timeout=150)[0] for each in (first, second)] == ["done\n", "done\n"]


def test_who_always_finds_something_in_memory_looks_at_the_sockets_all_the_same() -> None:
    memory = mmap.mmap(-1, lines.BYTES)
    here, there = lines.Line(memory, 3, True), lines.Line(memory, 4, False)
    looked_at = lines.Lines()
    looked_at.use(here)
    now = itertools.count(0.0, 20.0)
    spin = Spin(
        lambda timeout_s: [(7, 1)],
        100.0,
        lambda: True,
        Roaming(0, lambda: None),
        lambda poll, timeout_s: poll(timeout_s),
        clock=lambda: next(now),
        lines=looked_at,
    )
    looked_at.begin()
    caught = 0
    for _ in range(40):
        assert there.put(b"more") == b""
        ready = spin.catch()
        caught += bool(ready)
        assert sorted(fd for fd, _ in ready or spin.wait(-1)) == [3, 7]
        assert here.take() == b"more"
        looked_at.begin()
    assert caught >= 38


def test_who_has_caught_something_is_still_found_looking(pair: Pair) -> None:
    here, there = pair
    here.spin_for(1e6)
    for number in range(20):
        there.send(NODE, Done(number))
        ready = here.catch() or here.wait(PATIENCE_MS, eager=True)
        assert here.collect(ready) == [Received("c1", Done(number))]
    there.send(NODE, Done(20))
    assert here.collect(here.catch()) == [Received("c1", Done(20))]
    there.send(NODE, Done(21))
    assert here.connections[next(iter(here.connections))].take() == [Done(21)]


@pytest.mark.parametrize("lines_max", [0, lines.LINES_MAX])
def test_nothing_is_left_where_nobody_looks(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, lines_max: int
) -> None:
    """Who is connected to very many has no memory with the latest of them, which do not know that."""
    here, there = (Hub(str(tmp_path), Hello(name, "test")) for name in (NODE, "c1"))
    here.listen()
    there.send(NODE, Done(1))
    monkeypatch.setattr(lines, "LINES_MAX", lines_max)
    assert arrive(here, 2)[1] == Received("c1", Done(1))
    assert leave(there, Done(2), 0) == bool(lines_max)
    assert here.take_left("c1") == [Received("c1", Done(2))] * bool(lines_max)
    for hub in (here, there):
        hub.close()
