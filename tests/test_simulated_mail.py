"""A simulated function that listens for mail goes on once, and only what it is given leaves its mailbox."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any
from unittest.mock import MagicMock

from cloudburst_runtime.sim import programs
from cloudburst_runtime.sim.usercode import UserCode
from cloudburst_runtime.values import encode


class Listener:
    """One that listens, and then waits for the store for ever; timers fire when they are told to."""

    def __init__(self, monkeypatch: Any) -> None:
        self.timers: list[Any] = []
        self.heard: list[Any] = []
        self.task, process = MagicMock(mailbox=[]), MagicMock()
        self.task.take_mail = lambda: [self.task.mailbox.pop() for _ in [*self.task.mailbox]]
        process.world.after = lambda span, action, *args: self.timers.append(lambda: action(*args))
        monkeypatch.setattr("cloudburst_runtime.sim.usercode.spot_of", MagicMock())
        self.code = UserCode(process, [self.task], None)
        self.code._steps = self._program()
        self.code._resume(0, None)

    def _program(self) -> Iterator[Any]:
        self.heard.append((yield programs.Listen(5.0)))
        self.heard.append((yield programs.Tell("another", 0)))

    def send(self, body: object) -> None:
        self.task.mailbox.append(("sender", encode(body)))
        self.code.look()


def test_mail_after_its_time_is_up_does_not_answer_its_next_request(monkeypatch: Any) -> None:
    listener = Listener(monkeypatch)
    listener.timers.pop()()
    listener.send(1)
    assert (listener.heard, listener.timers, len(listener.task.mailbox)) == ([[]], [], 1)


def test_the_time_out_of_a_wait_that_mail_has_ended_takes_none(monkeypatch: Any) -> None:
    listener = Listener(monkeypatch)
    listener.send(1)
    listener.timers.pop()()
    listener.send(2)
    listener.timers.pop()()
    assert (listener.heard, len(listener.task.mailbox)) == ([[("sender", 1)]], 1)
