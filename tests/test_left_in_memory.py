"""What is left in memory for a process that has begun to look, and does something else."""

from __future__ import annotations

import select
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from cloudburst_runtime.effects import Received, Send
from cloudburst_runtime.messages import Done, Hello
from cloudburst_runtime.shell import doorbell, lines
from cloudburst_runtime.shell.clock import now_ms
from cloudburst_runtime.shell.loop import Loop
from cloudburst_runtime.shell.spinning import MISSES_MAX
from cloudburst_runtime.shell.transport import Hub
from tests.test_lines import is_looked_at, look
from tests.test_loop import Echo, Say, pending

pytestmark = pytest.mark.skipif(not lines.POSSIBLE, reason="no memory is shared for messages here")


@pytest.fixture(params=[1000, 0], ids=["doorbell", "socket"])
def ends(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, request: pytest.FixtureRequest
) -> Iterator[tuple[Loop, Hub]]:
    """The loop of ``e1``, which has just said something to ``e2``; and that one's hub."""
    monkeypatch.setattr(doorbell, "DOORBELLS_MAX", request.param)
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


def test_it_is_found_in_its_order_by_the_next_wait(ends: tuple[Loop, Hub]) -> None:
    loop, peer = ends
    look(loop.hub)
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
    look(loop.hub)
    peer.send("e1", Done(1))
    peer.send("e1", Done(2))
    events = loop.hub.collect(loop.hub.wait(timeout_ms, eager))
    assert [event.message for event in events] == [Done(1), Done(2)]


def test_it_is_found_though_a_signal_handler_has_raised_between_the_poll_and_the_read(
    ends: tuple[Loop, Hub], monkeypatch: pytest.MonkeyPatch
) -> None:
    loop, peer = ends
    peer.send("e1", Done(1))
    with monkeypatch.context() as patched:
        patched.setattr(loop.hub, "collect", lambda ready: 1 / 0)
        with pytest.raises(ZeroDivisionError):
            loop.glance()
    loop.glance()
    assert heard(loop) == [Done(1)]
