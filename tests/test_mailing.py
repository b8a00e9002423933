"""How long a function that sends a message waits for it to leave."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

from cloudburst_runtime.shell.mailing import Mailing


class Sender:
    """With a receiver ``e2`` that reads so many bytes during each wait."""

    def __init__(self) -> None:
        self.out: deque[memoryview] = deque()
        hub: Any = SimpleNamespace(peers={"e2": SimpleNamespace(out=self.out)})
        self.mailing, self.reads, self.waits = Mailing(hub), 0, 0

    def send(self, size: int) -> int:
        """How often it has waited."""
        self.out.append(memoryview(bytes(size)))
        self.waits = 0
        self.mailing.see_off("e2", self.wait)
        return self.waits

    def wait(self, done: Callable[[], bool], deadline: float) -> bool:
        self.waits += 1
        self.read()
        return done()

    def read(self) -> None:
        if self.reads and len(rest := self.out.popleft()[self.reads :]):
            self.out.appendleft(rest)


def test_it_waits_for_as_long_as_its_receiver_reads() -> None:
    sender = Sender()
    sender.reads = 10
    assert (sender.send(50), len(sender.out)) == (5, 0)


def test_one_that_does_not_read_is_waited_for_once_and_again_when_it_has_gone_on() -> None:
    sender = Sender()
    assert [sender.send(20) for _ in range(3)] == [1, 0, 0]
    sender.reads = 10
    sender.read()
    assert (sender.send(20), len(sender.out)) == (7, 0)


def test_nobody_waits_for_one_that_is_gone_or_after_a_cancel() -> None:
    sender = Sender()
    sender.reads = 10
    sender.out.append(memoryview(bytes(50)))
    sender.mailing.see_off("e3", sender.wait)
    sender.mailing.see_off("e2", lambda done, deadline: sender.wait(done, deadline) or True)
    assert sender.waits == 1
