"""What is left in memory for a process that has handed a step on, and is still awake."""

from __future__ import annotations

import select
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from cloudburst_runtime.effects import Received, Send
from cloudburst_runtime.messages import Done, Hello
from cloudburst_runtime.shell import lines, processors
from cloudburst_runtime.shell.clock import now_ms
from cloudburst_runtime.shell.loop import Loop
from cloudburst_runtime.shell.spinning import MISSES_MAX
from cloudburst_runtime.shell.transport import Hub
from tests.processes.watching import eventually
from tests.test_lines import is_looked_at
from tests.test_loop import Echo, Say, pending

pytestmark = pytest.mark.skipif(not lines.POSSIBLE, reason="no memory is shared for messages here")


@pytest.fixture
def ends(tmp_path: Path) -> Iterator[tuple[Loop, Hub]]:
    """The loop of ``e1``, which has just said something to ``e2``; and that one's hub."""
    peer = Hub(str(tmp_path), Hello("e2", "test"))
    peer.listen()
    loop = Loop(Echo(), Hub(str(tmp_path), Hello("e1", "test")), {})
    loop.post(Say([Send("e2", Done(0))]))
    assert pending(peer)[1:] == [Done(0)]
    yield loop, peer
    loop.close()
    peer.close()


def heard(loop: Loop) -> list[Any]:
    assert isinstance(loop.core, Echo)
    return [event.message for event in loop.core.events if isinstance(event, Received)]


def test_it_is_picked_up_again_and_again_without_the_socket(ends: tuple[Loop, Hub]) -> None:
    loop, peer = ends
    for number in range(1, 4):
        loop.linger()
        peer.send("e1", Done(number))
        loop.pick_up()
        loop.pick_up()
    assert heard(loop) == [Done(1), Done(2), Done(3)]
    assert loop.hub.peers["e2"].read == 0


def test_what_comes_later_is_found_in_its_order_by_the_next_wait(ends: tuple[Loop, Hub]) -> None:
    loop, peer = ends
    loop.linger()
    loop.pick_up()
    peer.send("e1", Done(1))
    peer.send("e1", Done(2))
    assert loop.wait(lambda: len(heard(loop)) == 2, now_ms() + 30_000, eager=False)
    assert heard(loop) == [Done(1), Done(2)]
    assert not is_looked_at(peer, "e1"), "who may sleep is to be rung"


def test_an_event_loop_hears_of_what_was_announced_to_the_background_thread(
    ends: tuple[Loop, Hub], monkeypatch: pytest.MonkeyPatch
) -> None:
    loop, peer = ends
    loop.watched = 1
    peer.announce("e1")
    monkeypatch.setattr(loop, "_read_in_background", lambda: loop._step(0.0))  # then a callback is due
    loop._stand_in()
    peer.send("e1", Done(1))
    assert select.select([loop.hub], [], [], 0)[0]
    loop.glance()
    assert heard(loop) == [Done(1)]


def test_a_thread_that_sleeps_on_the_sockets_hears_of_it(ends: tuple[Loop, Hub]) -> None:
    loop, peer = ends
    reader = threading.Thread(target=loop.wait, args=[lambda: bool(heard(loop)), None, False])
    reader.start()
    eventually(lambda: loop._polling)
    loop.linger()
    peer.send("e1", Done(1))
    loop.pick_up()
    reader.join(30)
    assert not reader.is_alive()
    assert heard(loop) == [Done(1)]


@pytest.mark.parametrize(("there", "here", "waits"), [(0, 0, True), (1, 0, False), (-1, -1, False)])
def test_a_peer_waits_for_the_processor_that_it_lingers_on_until_it_has_its_message(
    ends: tuple[Loop, Hub], monkeypatch: pytest.MonkeyPatch, there: int, here: int, waits: bool
) -> None:
    loop, peer = ends
    monkeypatch.setattr(processors, "here", lambda: there)
    loop.linger()
    monkeypatch.setattr(processors, "here", lambda: here)
    assert not peer.waits_here("e1")
    peer.send("e1", Done(1))
    assert (peer.waits_here("e1"), peer.waits_here("nobody")) == (waits, False)
    loop.pick_up()
    assert not peer.waits_here("e1")


def test_nothing_is_picked_up_while_another_thread_reads(ends: tuple[Loop, Hub]) -> None:
    """That one may wait for just this message."""
    loop, peer = ends
    loop.linger()
    peer.send("e1", Done(1))
    loop._reader = 1
    loop.pick_up()
    assert heard(loop) == []


@pytest.mark.parametrize(("eager", "timeout_ms"), [(False, None), (True, None), (True, 0.01)])
def test_with_what_was_left_long_ago_comes_what_followed_it_through_the_socket(
    ends: tuple[Loop, Hub], eager: bool, timeout_ms: float | None
) -> None:
    """Such as the cancel of a call, while user code ran: else the call would begin all the same."""
    loop, peer = ends
    loop.hub.spin_for(80.0)
    assert loop.hub.spin is not None
    for _ in range(MISSES_MAX):
        loop.hub.spin.tries.missed()
    loop.linger()
    peer.send("e1", Done(1))
    peer.send("e1", Done(2))
    events = loop.hub.collect(loop.hub.wait(timeout_ms, eager))
    assert [event.message for event in events] == [Done(1), Done(2)]
