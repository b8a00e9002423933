"""Links to other hosts that hold up what is sent: nothing is sent again that is still on its way."""

from __future__ import annotations

import contextlib
import os
import socket
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import msgspec
import pytest

import cloudburst_nb as cb
from cloudburst_nb import runtimes
from cloudburst_runtime.config import Config
from cloudburst_runtime.messages import Hello, Keys
from cloudburst_runtime.shell.gateway import Gateway
from cloudburst_runtime.shell.remote import RemoteHub
from cloudburst_runtime.shell.ticket import TICKET_NAME, read_ticket
from cloudburst_runtime.shell.transport import Hub
from tests.processes.elsewhere import ANYWHERE, hosts
from tests.processes.link import DOWN, UP, Link
from tests.processes.watching import PATIENCE, eventually, forget_all, runtime

LARGE_BYTES = 900_000
RESEND_MS = 2_500.0
"""A process that gets no turn for two thirds of this may send twice."""


# ---------------------------------------------------------------- what hubs know


class Ends:
    """A node, a store ``s2`` behind a `Link`, and a client on a third host."""

    def __init__(self, directory: Path, stack: contextlib.ExitStack) -> None:
        ticket = read_ticket(str(directory / TICKET_NAME))
        self.link = stack.enter_context(contextlib.closing(Link(ticket.address)))
        self.node = Hub(str(directory), Hello("node", "node"))
        self.node.listen()
        self.store = RemoteHub(msgspec.structs.replace(ticket, address=self.link.address), Hello("c1", "x"))
        self.client = RemoteHub(ticket, Hello("c2", "client"))
        self.hubs = (self.node, self.store, self.client)
        for hub in self.hubs:
            stack.callback(hub.close)
        self.store.serve(Hello("s2", "store"))
        self.store.connect("node")
        self.until(lambda: "s2" in self.node.peers)
        self.client.connect("s2")
        self.until(lambda: "c2" in self.store.peers)

    def until(self, condition) -> None:
        eventually(lambda: ([hub.collect(hub.wait(1)) for hub in self.hubs], condition())[1])

    def amid(self) -> list[bool]:
        store = self.store
        return [
            self.node.is_amid("s2"),
            self.client.is_amid("s2"),
            store.is_amid("node"),
            store.is_amid("c2"),
        ]


@pytest.fixture
def ends(tmp_path: Path) -> Iterator[Ends]:
    ours, its = socket.socketpair()
    thread = threading.Thread(target=Gateway(str(tmp_path), Config(listen=ANYWHERE, resend_ms=100), its).run)
    thread.start()
    with its, contextlib.ExitStack() as stack:
        stack.callback(thread.join, PATIENCE)
        stack.callback(ours.close)
        yield Ends(tmp_path, stack)


@pytest.mark.parametrize("way", [UP, DOWN], ids=["up", "down"])
def test_all_who_speak_over_a_link_know_while_it_lags(ends: Ends, way: int) -> None:
    ends.until(lambda: not any(ends.amid()))
    ends.link.hold(way)
    sender, peer = (ends.store, "node") if way == UP else (ends.node, "s2")
    sender.send(peer, Keys(1, "k" * LARGE_BYTES))
    ends.until(lambda: ends.link.holds(way) and all(ends.amid()))
    ends.link.release()
    ends.until(lambda: not any(ends.amid()))


def test_a_gateway_that_ends_before_its_stores_leaves_no_socket_open(tmp_path: Path) -> None:
    ours, its = socket.socketpair()
    gateway = Gateway(str(tmp_path), Config(listen=ANYWHERE), its)
    thread = threading.Thread(target=gateway.run)
    thread.start()
    with ours, its, contextlib.ExitStack() as stack:
        Ends(tmp_path, stack)
        sockets = [listener for _, listener in gateway.listeners.values()]
        sockets += [connection.sock for connection in gateway.by_key.values()]
        ours.close()
        thread.join(PATIENCE)
        assert {sock.fileno() for sock in sockets} == {-1}


# ---------------------------------------------------------------- what is sent


@pytest.fixture
def owner() -> Iterator[cb.Client]:
    forget_all()
    with runtime(executors_min=1, listen=ANYWHERE, replication=2, resend_ms=RESEND_MS) as client:
        yield client
        runtimes.use(client)


@pytest.fixture
def link(owner: cb.Client) -> Iterator[Link]:
    with contextlib.closing(Link(owner.addresses[1])) as made:
        yield made


def held_up(link: Link, way: int, action) -> None:
    """Do something, of which the link holds up a part for longer than an answer is waited for."""
    link.hold(way)
    with ThreadPoolExecutor(1) as pool:
        done = pool.submit(action)
        try:
            eventually(lambda: link.holds(way))
            time.sleep(1.5 * RESEND_MS / 1000)
        finally:
            link.release()
        done.result(PATIENCE)


def test_a_function_that_captures_much_is_sent_once(owner: cb.Client, link: Link) -> None:
    data = os.urandom(LARGE_BYTES)
    with cb.connect(link.address, key_file=owner.key_file) as far:
        held_up(link, UP, lambda: far.function(lambda: len(data), name="large")().get(PATIENCE))
        far.keys()  # behind whatever was sent
    assert LARGE_BYTES < link.passed[UP] < 2 * LARGE_BYTES


@pytest.mark.parametrize("is_there", [True, False], ids=["gossip", "handover"])
def test_a_store_elsewhere_is_sent_a_value_once(
    owner: cb.Client, link: Link, tmp_path: Path, is_there: bool
) -> None:
    with hosts(tmp_path) as start:
        steps = [
            lambda: start(owner, address=link.address).joined(),
            lambda: owner.put("k", os.urandom(LARGE_BYTES)),
        ]
        first, second = steps if is_there else reversed(steps)
        first()
        held_up(link, DOWN, second)
        owner.put("behind", 1)
    assert LARGE_BYTES < link.passed[DOWN] < 2 * LARGE_BYTES
