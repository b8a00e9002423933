"""A ring is told only once, and none is lost; doorbells take only descriptors that can be spared."""

from __future__ import annotations

import contextlib
import gc
import itertools
import os
import select
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from cloudburst_runtime.effects import PeerLost
from cloudburst_runtime.ids import NODE
from cloudburst_runtime.messages import Done, Hello
from cloudburst_runtime.shell import descriptors, doorbell, lines, poller
from cloudburst_runtime.shell.transport import Hub
from tests.amid import Amid
from tests.test_lines import Pair, acquainted, arrive

pytestmark = pytest.mark.skipif(not (lines.POSSIBLE and doorbell.POSSIBLE), reason="there are none here")


@pytest.fixture
def pair(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Pair]:
    monkeypatch.setattr(doorbell, "DOORBELLS_MAX", 1000)  # whatever other tests have open
    with acquainted(tmp_path) as hubs:
        yield hubs


def heard(hub: Hub) -> list[Any]:
    return [event.message for event in hub.collect(hub.wait(0.0))]


def counters() -> int:
    """How many of the kernel's this process has open."""
    return sum("eventfd" in os.path.realpath(path) for path in Path("/proc/self/fd").iterdir())


def test_who_sleeps_is_woken_once_for_each_message_and_reads_no_socket(pair: Pair) -> None:
    for sender, receiver in (pair, pair[::-1]):
        connection = receiver.peers[sender.hello.name]
        read = connection.read
        for number in range(3):
            sender.send(receiver.hello.name, Done(number))
            assert select.select([receiver], [], [], 0)[0], "as an event loop finds out"
            assert heard(receiver) == [Done(number)]
            assert receiver.wait(0.0) == []
        assert connection.read == read


def test_who_asks_for_news_of_one_peer_does_not_use_up_the_ring_of_another(
    pair: Pair, tmp_path: Path
) -> None:
    here, there = pair
    with contextlib.closing(Hub(str(tmp_path), Hello("c2", "test"))) as third:
        third.connect(NODE)
        arrive(here, 1)
        there.send(NODE, Done(1))
        assert here.has_news("c2")
        assert heard(here) == [Done(1)]


def test_a_message_is_news_also_when_another_thread_has_heard_its_ring(pair: Pair) -> None:
    here, there = pair
    there.send(NODE, Done(1))
    assert here.wait(0.0)
    assert here.has_news("c1")


@pytest.mark.parametrize("announced", [False, True])
def test_a_wait_that_has_heard_a_ring_may_be_interrupted_anywhere(pair: Pair, announced: bool) -> None:
    here, there = pair

    def interrupt() -> None:
        raise KeyboardInterrupt

    for number in itertools.count():
        if announced:
            there.announce(NODE)
        there.send(NODE, Done(number))
        with contextlib.suppress(KeyboardInterrupt), Amid(number, interrupt) as amid:
            here.wait(0.0)
        here.break_off()
        assert heard(here) == [Done(number)]
        if not amid.done:
            break


def test_who_rings_for_one_that_is_gone_learns_that_and_keeps_no_descriptor(pair: Pair) -> None:
    here, there = pair
    gc.collect()
    before = counters()
    there.disown()
    here.send("c1", Done(1))
    assert [type(event) for event in here.collect(here.wait(0.0))] == [PeerLost]
    assert counters() == before - 2
    heard(here)
    there.send(NODE, Done(2))  # a child that it has forked has the doorbell still
    assert here.wait(0.0) == []


def test_programs_that_either_end_starts_do_not_get_it(pair: Pair) -> None:
    bells = [each.line.bell for hub in pair for each in hub.peers.values() if each.line and each.line.bell]
    assert [os.get_inheritable(fd) for bell in bells for fd in (bell.button, bell.chime)] == [False] * 4


@pytest.mark.parametrize("deaf", [NODE, "c1"])
@pytest.mark.parametrize(
    "lack",
    [
        (doorbell, "POSSIBLE", False),
        (doorbell, "DOORBELLS_MAX", 0),
        (descriptors, "shortage", lambda count: "too many"),
        (poller, "select", SimpleNamespace(POLLIN=select.POLLIN)),
    ],
    ids=["no eventfd", "too many", "few descriptors", "no epoll"],
)
def test_an_end_that_cannot_hear_one_gets_its_messages_through_the_socket(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, deaf: str, lack: tuple[Any, str, Any]
) -> None:
    @contextlib.contextmanager
    def at(name: str) -> Iterator[None]:
        with monkeypatch.context() as patched:
            if name == deaf:
                patched.setattr(*lack)
            yield

    gc.collect()
    before = counters()
    with at(NODE):
        here = Hub(str(tmp_path), Hello(NODE, "test"))
        here.listen()
    with at("c1"):
        there = Hub(str(tmp_path), Hello("c1", "test"))
        there.connect(NODE)
    with at(NODE):
        arrive(here, 1)
    for sender, receiver in [(here, there), (there, here)]:
        name, peer = sender.hello.name, receiver.hello.name
        read = receiver.peers[name].read
        sender.send(peer, Done(1))
        assert heard(receiver) == [Done(1)]
        assert peer != deaf or receiver.peers[name].read > read
        sender.announce(peer)
        sender.send(peer, Done(2))
        assert heard(receiver) == [Done(2)]
    here.close()
    there.close()
    assert counters() == before


@pytest.mark.parametrize(("limit", "count"), [(64, 0), (128, 0), (256, 8), (1024, 32), (1 << 20, 32)])
def test_a_process_that_may_open_few_files_keeps_those_for_later(
    monkeypatch: pytest.MonkeyPatch, limit: int, count: int
) -> None:
    monkeypatch.setattr(os, "sysconf", lambda name: limit)
    monkeypatch.setattr(doorbell, "_alive", set())
    assert sum(doorbell.make() is not None for _ in range(40)) == count
