"""Looks of who asks again and again: how many there are, and that nobody reads less for them."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace

import pytest

from cloudburst_runtime.messages import Hello
from cloudburst_runtime.shell.clock import now_ms
from cloudburst_runtime.shell.loop import REFUSED_MAX, Loop
from cloudburst_runtime.shell.polling import FREE_MS, PAUSE_FACTOR, Polling
from cloudburst_runtime.shell.transport import Hub
from tests.processes.watching import eventually
from tests.test_loop import Echo


def test_the_background_thread_steps_in_and_stays_however_often_somebody_looks(tmp_path: Path) -> None:
    """Else work would go on by one message for each look, as that of a progress bar."""
    loop, refusals = Loop(Echo(), Hub(str(tmp_path), Hello("c1", "test")), {}), []
    polling = Polling(loop, 0.0, lambda: refusals.append(loop._unwanted))
    loop.start_background("background")
    try:
        eventually(lambda: polling.look(now_ms()) or len(refusals) > 2 * REFUSED_MAX)
        assert not any(refusals)
        assert loop._background.visits == 0
    finally:
        loop.close()


@pytest.mark.parametrize(("takes_ms", "pause_ms"), [(0.0, 1.0), (5.0, 5.0 * PAUSE_FACTOR)])
def test_looks_take_a_bounded_share(
    takes_ms: float, pause_ms: float, monkeypatch: pytest.MonkeyPatch
) -> None:
    polling, end = Polling(SimpleNamespace(read_at=10.0, look=lambda: True), 1.0), 12.0 + takes_ms
    monkeypatch.setattr("cloudburst_runtime.shell.polling.now_ms", lambda: end)
    assert (polling.is_due(10.5), polling.is_due(12.0)) == (False, True)
    polling.look(12.0)
    assert (polling.is_due(end + pause_ms), polling.is_due(end + pause_ms + 0.1)) == (False, True)


def test_the_first_looks_for_a_new_call_are_not_held_up_by_earlier_ones(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """The pause after the look that had found a result delayed the next one by four times its length."""
    polling, now = Polling(SimpleNamespace(read_at=0.0, look=lambda: True), 0.05), 10.0
    monkeypatch.setattr("cloudburst_runtime.shell.polling.now_ms", lambda: now)
    polling.look(now - 5.0)
    polling.renew()
    assert polling.is_due(now)
    pauses = []
    for _ in range(4):
        now += 10.0
        polling.look(now - FREE_MS / 2)
        pauses.append(polling.due - now)
    assert pauses == pytest.approx([0.05, 0.05] + [FREE_MS / 2 * PAUSE_FACTOR] * 2)
