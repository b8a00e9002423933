"""Which reports of progress are sent at once."""

from types import SimpleNamespace

import pytest

from cloudburst_runtime.executor.progress import PERIOD_MS, SENT_MAX, Throttle


@pytest.mark.parametrize(("call", "text", "now"), [(1, "solving", 0.0), (2, "", 0.0), (1, "", PERIOD_MS)])
def test_after_many_one_is_sent_with_another_text_of_another_call_or_later(call, text, now):
    throttle, batch = Throttle(), [SimpleNamespace(id=number, progress=(0.0, "")) for number in (1, 2)]
    withheld = [throttle.withholds(batch, (0.5, ""), 0.0) for _ in range(SENT_MAX + 1)]
    assert withheld == [False] * SENT_MAX + [True]
    assert [task.progress for task in batch] == [(0.5, "")] * 2
    assert not throttle.withholds(batch[call - 1 :], (0.6, text), now)
