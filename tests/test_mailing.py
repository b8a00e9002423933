"""How long a function that sends a message waits for it to leave."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

import pytest

from cloudburst_runtime.shell import mailing
from cloudburst_runtime.shell.connection import LARGE_BYTES
from cloudburst_runtime.shell.mailing import BEHIND_BYTES_MAX, BUSY_MS, HEAD_BYTES, STALLED_MS, Mailing

SHORT = LARGE_BYTES // 2
FIT = BEHIND_BYTES_MAX // (SHORT + HEAD_BYTES)


class Sender:
    """With a receiver ``e2`` that reads so many bytes during each wait."""

    def __init__(self) -> None:
        self.out: deque[memoryview] = deque()
        hub: Any = SimpleNamespace(peers={"e2": SimpleNamespace(out=self.out)})
        self.mailing, self.reads, self.is_cancelled = Mailing(hub), 0, False
        self._waits: list[float] = []

    def send(self, size: int, to: str = "e2") -> list[float]:
        """For how long it was ready to wait, each time."""
        self.out.append(memoryview(bytes(size)))
        self._waits = []
        self.mailing.see_off(to, size, self._wait)
        return self._waits

    def _wait(self, done: Callable[[], bool], deadline: float) -> bool:
        self._waits.append(deadline)
        self.read()
        return done() or self.is_cancelled

    def read(self) -> None:
        if self.reads and len(rest := self.out.popleft()[self.reads :]):
            self.out.appendleft(rest)


@pytest.fixture
def sender(monkeypatch: pytest.MonkeyPatch) -> Sender:
    monkeypatch.setattr(mailing, "now_ms", float)
    return Sender()


def test_a_long_message_is_waited_for_while_its_receiver_reads_at_once(sender: Sender) -> None:
    sender.reads = SHORT
    assert (sender.send(5 * SHORT), len(sender.out)) == ([BUSY_MS] * 5, 0)


def test_short_ones_only_when_many_have_not_left(sender: Sender) -> None:
    sender.reads = SHORT // 2
    assert not any(sender.send(SHORT) for _ in range(FIT))
    assert [sender.send(SHORT) for _ in range(3)] == [[STALLED_MS] * 2] * 3
    assert len(sender.out) == FIT


def test_one_that_does_not_read_is_waited_for_once_and_again_when_it_has_gone_on(sender: Sender) -> None:
    assert [len(sender.send(2 * SHORT)) for _ in range(3)] == [1, 0, 0]
    sender.reads = SHORT
    sender.read()
    assert (len(sender.send(2 * SHORT)), len(sender.out)) == (7, 0)


def test_nobody_waits_for_one_that_is_gone_or_after_a_cancel(sender: Sender) -> None:
    sender.reads, sender.is_cancelled = SHORT, True
    assert [len(sender.send(5 * SHORT, to)) for to in ("e3", "e2")] == [0, 1]
