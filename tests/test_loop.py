"""The loop over a core that says what it is told to: what is carried out, in which order, and who reads."""

from __future__ import annotations

import itertools
import select
import signal
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from cloudburst_runtime.effects import Received, Record, Send, SetTimer
from cloudburst_runtime.messages import Done, Entry, Hello, PutReply, Update
from cloudburst_runtime.shell.clock import now_ms
from cloudburst_runtime.shell.connection import Connection
from cloudburst_runtime.shell.interrupts import Interrupts
from cloudburst_runtime.shell.loop import Loop
from cloudburst_runtime.shell.spinning import Spin
from cloudburst_runtime.shell.transport import Hub
from tests.amid import Amid


class Act(Record, frozen=True):
    """An effect of the test's own."""

    name: str


class Say(Record, frozen=True):
    """An event that the core answers with these effects."""

    effects: list[Any]


class Echo:
    """A core that says what an event has for it, and remembers the events."""

    def __init__(self) -> None:
        self.events: list[Any] = []

    def start(self, now: float) -> list[Any]:
        return []

    def handle(self, event: Any, now: float) -> list[Any]:
        self.events.append(event)
        return list(event.effects) if isinstance(event, Say) else []


class Roll(Echo):
    """A core that remembers which threads have brought it events."""

    def __init__(self) -> None:
        super().__init__()
        self.readers: list[str] = []

    def handle(self, event: Any, now: float) -> list[Any]:
        self.readers.append(threading.current_thread().name)
        return []


@pytest.fixture
def peer(tmp_path: Path) -> Iterator[Hub]:
    hub = Hub(str(tmp_path), Hello("e1", "test"))
    hub.listen()
    yield hub
    hub.close()


@pytest.fixture
def acted() -> list[str]:
    return []


@pytest.fixture
def loop(tmp_path: Path, peer: Hub, acted: list[str]) -> Iterator[Loop]:
    made = Loop(
        Echo(), Hub(str(tmp_path), Hello("c1", "test")), {Act: lambda effect: acted.append(effect.name)}
    )
    yield made
    made.close()


def pending(hub: Hub) -> list[Any]:
    """The messages that have been sent to a hub by now."""
    found: list[Any] = []
    while ready := hub.wait(0.0):
        found += [event.message for event in hub.collect(ready) if isinstance(event, Received)]
    return found


def test_what_is_to_be_sent_has_been_when_the_next_effect_is_carried_out(
    loop: Loop, peer: Hub, acted: list[str]
) -> None:
    seen: list[Any] = []
    loop._carry[Act] = lambda effect: seen.extend([*pending(peer), effect.name])
    loop.post(Say([Send("e1", Done(1)), Send("e1", Done(2)), Act("leave"), Send("e1", Done(3))]))
    assert seen[1:] == [Done(1), Done(2), "leave"]
    assert pending(peer) == [Done(3)]


@pytest.mark.parametrize("watcher", ["c2", "e2"])
def test_who_holds_a_key_is_told_of_a_change_before_its_writer(
    watcher: str, loop: Loop, peer: Hub, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Though the writer has had a message just before, and what goes to one peer goes in one piece."""
    client = Hub(str(tmp_path), Hello(watcher, "test"))
    client.listen()
    told: list[str] = []
    monkeypatch.setattr(Connection, "send", lambda self, data, near=True: not told.append(self.peer))
    update, written = Update(1, 1, 7, "k", Entry(0, None)), PutReply(2, 0, 7)
    loop.post(Say([Send("e1", Done(1)), Send(watcher, update), Send("e1", written)]))
    client.close()
    assert told == ["e1", watcher, "e1"]


def test_a_core_can_tell_that_more_was_read_or_has_come_since(
    loop: Loop, peer: Hub, monkeypatch: pytest.MonkeyPatch
) -> None:
    loop.post(Say([Send("e1", Done(0))]))
    pending(peer)
    unread: dict[int, bool] = {}

    def handle(event: Received, now: float) -> list[Any]:
        if isinstance(event.message, Done):
            if event.message.req == 3:
                peer.send("c1", Done(4))
            unread[event.message.req] = loop.has_unread()
        return []

    monkeypatch.setattr(loop.core, "handle", handle)
    for numbers, last in (([1, 2], 2), ([3], 4)):
        for number in numbers:
            peer.send("c1", Done(number))
        assert loop.wait(lambda last=last: last in unread, now_ms() + 30_000.0)  # type: ignore[misc]
    assert unread == {1: True, 2: False, 3: loop.hub.fileno() >= 0, 4: False}


def test_an_effect_that_fails_does_not_hold_back_what_is_sent_later(loop: Loop, peer: Hub) -> None:
    def fail(effect: Act) -> None:
        raise OSError(effect.name)

    loop._carry[Act] = fail
    with pytest.raises(OSError, match="broken"):
        loop.post(Say([Send("e1", Done(1)), Act("broken"), Send("e1", Done(2))]))
    loop.post(Say([Send("e1", Done(3))]))
    assert pending(peer)[1:] == [Done(1), Done(3)]


class Replaces(Echo):
    """A core that lets go of memory with each message, and then tells somebody."""

    def __init__(self, held: Held) -> None:
        super().__init__()
        self.held = held

    def handle(self, event: Any, now: float) -> list[Any]:
        if isinstance(event, Received):
            self.held.ended.append(event.message)
        return [Act("told")] if isinstance(event, Received) else []

    def handle_all(self, events: list[Any], now: float) -> list[Any]:
        return [effect for event in events for effect in self.handle(event, now)]


class Held:
    """What a process holds of shared memory: notes when it lets go."""

    def __init__(self, acted: list[str]) -> None:
        self.ended: list[Any] = []
        self.acted = acted

    def settle(self) -> None:
        self.ended.clear()
        self.acted.append("free")


@pytest.mark.parametrize("together", [False, True])
def test_memory_that_is_let_go_is_free_before_anybody_is_told(
    loop: Loop, peer: Hub, acted: list[str], monkeypatch: pytest.MonkeyPatch, together: bool
) -> None:
    held = Held(acted)
    monkeypatch.setattr("cloudburst_runtime.shell.loop.HOLDING", held)
    core = loop.core = Replaces(held)
    loop._together = core.handle_all if together else None
    loop.hub.connect("e1")
    pending(peer)
    peer.send("c1", Done(1))
    assert loop.wait(lambda: bool(acted))
    assert acted == ["free", "told"]


def test_who_looks_again_and_again_reads_in_place_of_the_background_thread(loop: Loop, peer: Hub) -> None:
    core = loop.core = Roll()
    readers = core.readers
    loop.hub.connect("e1")
    pending(peer)
    loop.start_background("background")
    loop.nudge()
    eventually(lambda: "background" in readers, lambda: peer.send("c1", Done(1)))
    eventually(lambda: "MainThread" in readers, lambda: (peer.send("c1", Done(2)), loop.glance()))
    eventually(lambda: readers[-1] == "background", lambda: peer.send("c1", Done(3)))


@pytest.mark.parametrize("what", ["timer", "report"])
def test_the_background_thread_takes_precedence_only_with_something_to_do(
    loop: Loop, monkeypatch: pytest.MonkeyPatch, what: str
) -> None:
    looks, taken = [], []

    def report() -> list[Any]:
        looks.append(len(taken))
        if len(looks) == 3 and what == "timer":
            loop.set_timer(SetTimer("now", now_ms()))
        return [Act("told")] if len(looks) == 3 and what == "report" else []

    monkeypatch.setattr("cloudburst_runtime.shell.loop.REPORT_MS", 1.0)
    loop.on_away, loop.with_precedence = report, lambda act, *args: taken.append(act(*args))
    loop.start_background("background")
    eventually(lambda: len(looks) >= 5, lambda: None)
    assert looks[:5] == [0, 0, 0, 1, 1]


@pytest.mark.parametrize("is_all", [True, False])
def test_a_wait_goes_on_after_a_chore_that_was_all_there_was_to_do(
    loop: Loop, acted: list[str], is_all: bool
) -> None:
    core = loop.core = Echo()

    def chore() -> bool:
        acted.append("chore")
        loop.set_timer(SetTimer("later", now_ms() + 5))
        loop.hub.wake()
        return is_all

    assert loop.wait(lambda: bool(core.events), now_ms(), chore=chore) is is_all
    assert acted == ["chore"]


def test_no_chore_holds_up_what_has_come_at_the_deadline(loop: Loop) -> None:
    core = loop.core = Echo()
    loop.set_timer(SetTimer("now", now_ms()))
    assert loop.wait(lambda: bool(core.events), now_ms(), chore=pytest.fail)


@pytest.mark.parametrize("looks", [True, False])
def test_a_wait_may_begin_anywhere_in_another_one(
    loop: Loop, peer: Hub, monkeypatch: pytest.MonkeyPatch, looks: bool
) -> None:
    """As signal handlers and finalizers do; both wait for the same here."""
    loop.hub.spin_for(100.0)
    monkeypatch.setattr(Spin, "_may_look", lambda spin, now: looks)
    loop.hub.send("e1", Done(0))
    pending(peer)
    core = loop.core = Echo()

    def wait() -> None:
        if not loop.amid():
            assert loop.wait(lambda: bool(core.events))

    for number in itertools.count():
        core.events.clear()
        loop.hub._poller.lines.begin()
        peer.send("c1", Done(number))
        with Amid(number, wait) as waiting:
            wait()
        assert core.events == [Received("e1", Done(number))]
        if not waiting.done:
            break


def test_who_waits_may_close_the_loop_meanwhile(tmp_path: Path) -> None:
    loop = Loop(Echo(), Hub(str(tmp_path), Hello("c1", "test")), {})
    loop.before_waiting = loop.close  # as a signal handler that ends the runtime
    assert not loop.wait(lambda: False)


def test_who_looks_in_passing_may_close_the_loop_meanwhile(tmp_path: Path) -> None:
    loop = Loop(Echo(), Hub(str(tmp_path), Hello("c1", "test")), {})

    def catch() -> list[tuple[int, int]]:
        loop.close()  # as a signal handler that ends the runtime
        return loop.hub._poller._epoll.poll(0)

    loop.hub.catch = catch  # type: ignore[method-assign]
    assert not loop.wait(lambda: False)


def test_who_looks_in_passing_does_not_sleep_past_what_another_thread_did(
    loop: Loop, acted: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    """Such as a cancel of the call that is waited for."""

    def catch() -> list[tuple[int, int]]:
        other = threading.Thread(target=loop.post, args=[Say([Act("cancelled")])])
        other.start()
        other.join()
        return []

    monkeypatch.setattr(loop.hub, "catch", catch)
    began = time.monotonic()
    assert loop.wait(lambda: bool(acted), now_ms() + 10_000)
    assert time.monotonic() < began + 5


def test_who_looks_in_passing_may_be_interrupted(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """However shortly one message comes after the other."""
    before = signal.signal(signal.SIGINT, signal.default_int_handler)
    interrupts = Interrupts()
    loop = Loop(Echo(), Hub(str(tmp_path), Hello("c1", "test")), {}, interrupts=interrupts)
    looks = 0

    def catch() -> list[tuple[int, int]]:
        nonlocal looks
        looks += 1
        signal.raise_signal(signal.SIGINT)
        return [(-1, 0)]

    monkeypatch.setattr(loop.hub, "catch", catch)
    try:
        with pytest.raises(KeyboardInterrupt):
            loop.wait(lambda: looks == 100)
        assert looks == 1
    finally:
        interrupts.release()
        signal.signal(signal.SIGINT, before)
        loop.close()


def test_who_leaves_after_a_look_in_passing_tells_an_event_loop_that_has_begun_to_watch(
    loop: Loop, peer: Hub, monkeypatch: pytest.MonkeyPatch
) -> None:
    """That could not end the look itself, and would sleep on beside a message in memory."""
    loop.hub.spin_for(100.0)
    loop.hub.send("e1", Done(0))
    pending(peer)
    real = loop.hub.catch

    def catch() -> list[tuple[int, int]]:
        monkeypatch.setattr(loop.hub._poller._spin, "_passing", True)
        ready = real()
        loop.watched += 1
        return ready

    def is_told() -> bool:
        return bool(select.select([loop.hub.fileno()], [], [], 0.1)[0])

    monkeypatch.setattr(loop.hub, "catch", catch)
    peer.send("c1", Done(1))
    assert loop.wait(lambda: Received("e1", Done(1)) in loop.core.events)
    while is_told():
        loop.glance()
    peer.send("c1", Done(2))
    assert is_told()


def test_a_callback_is_called_that_is_left_while_the_loop_closes(loop: Loop) -> None:
    """Their thread had found none and ended, while results were still being read."""
    told: list[str] = []

    def last_read() -> None:
        assert background._caller is not None
        background._caller.join(0.05)  # time to end, if it were to
        loop.afterwards.append(lambda: told.append("late"))

    background = loop._background
    loop.afterwards.append(lambda: told.append("early"))
    loop.start_background("background")
    eventually(lambda: bool(told), lambda: None)
    loop.closed = True
    loop.hub.wake()
    background.stop(last_read)
    assert told == ["early", "late"]


@pytest.mark.parametrize("has_threads", [True, False])
def test_callbacks_are_called_in_their_order_with_or_without_a_thread_of_their_own(
    loop: Loop, monkeypatch: pytest.MonkeyPatch, has_threads: bool
) -> None:
    def refuse(thread: threading.Thread) -> None:
        raise RuntimeError("can't start new thread")

    told: list[tuple[str, str]] = []

    def act(effect: Act) -> None:
        loop.afterwards.append(lambda: told.append((effect.name, threading.current_thread().name)))

    before = set(threading.enumerate())
    loop._carry[Act] = act
    loop.start_background("background")
    if not has_threads:
        monkeypatch.setattr(threading.Thread, "start", refuse)
    for name in "abc":
        loop.post(Say([Act(name)]))
    eventually(lambda: len(told) == 3, lambda: None)
    loop.post(Say([Act("d")]))
    loop.closed = True
    loop.hub.wake()
    loop._background.stop(lambda: None)
    assert told == [(name, "cloudburst-callbacks" if has_threads else "background") for name in "abcd"]
    assert set(threading.enumerate()) <= before


def eventually(holds: Callable[[], bool], meanwhile: Callable[[], object]) -> None:
    """Do something again and again until a condition holds."""
    deadline = time.monotonic() + 60
    while not holds():
        assert time.monotonic() < deadline
        meanwhile()
        time.sleep(0.001)


def test_a_wait_does_not_sleep_for_what_came_to_another_one_within_it(
    loop: Loop, peer: Hub, monkeypatch: pytest.MonkeyPatch
) -> None:
    loop.post(Say([Send("e1", Done(1))]))
    assert Done(1) in pending(peer)
    real, outcomes = loop.hub.wait, []

    def heard(count: int) -> bool:
        return sum(isinstance(event, Received) for event in loop.core.events) >= count

    def wait(timeout_ms: float | None, eager: bool = False) -> list[tuple[int, int]]:
        """What a finalizer does that runs here, and has something to ask."""
        monkeypatch.setattr(loop.hub, "wait", real)
        peer.send("c1", Done(2))
        assert loop.wait(lambda: heard(1))
        outcomes.append(real(10_000.0))
        return outcomes[0]

    monkeypatch.setattr(loop.hub, "wait", wait)
    assert loop.wait(lambda: heard(1))
    assert outcomes[0], "it slept until its time was over"


def test_what_the_core_knows_holds_if_nothing_has_come_since(loop: Loop, peer: Hub) -> None:
    loop.post(Say([Send("e1", Done(1))]))  # they are connected now
    assert pending(peer)
    assert loop.known(lambda: "this", "e1") == "this"
    peer.send("c1", Done(2))
    assert loop.known(lambda: "this", "e1") is None
    loop.glance()
    assert loop.known(lambda: "this", "e1") == "this"


def test_who_asks_what_the_core_knows_is_not_away(
    loop: Loop, peer: Hub, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Else the background thread would begin to read, and each wait would have to send it away first."""
    loop.post(Say([Send("e1", Done(1))]))
    monkeypatch.setattr(loop._background.bell, "wait", lambda timeout: loop.known(lambda: "this", "e1"))
    assert not loop._background._is_away()
    loop.set_timer(SetTimer("tea", 0.0))
    assert loop.known(lambda: "this", "e1") is None
    loop.glance()
    assert loop.known(lambda: "this", "e1") == "this"


def test_who_finds_nothing_has_missed_no_message_and_no_timer_and_is_not_away(
    loop: Loop, peer: Hub, monkeypatch: pytest.MonkeyPatch
) -> None:
    loop.post(Say([Send("e1", Done(1))]))
    assert pending(peer)
    for bring in (lambda: peer.send("c1", Done(2)), lambda: loop.set_timer(SetTimer("tea", 0.0))):
        bring()
        assert not loop.finds_nothing()
        loop.glance()
        before = now_ms()
        assert loop.finds_nothing()
        assert loop.read_at >= before
    monkeypatch.setattr(loop._background.bell, "wait", lambda timeout: loop.finds_nothing())
    assert not loop._background._is_away()
