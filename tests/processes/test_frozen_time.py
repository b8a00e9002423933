"""User code that sets the clock of its process, as tests do with freezegun."""

from __future__ import annotations

import time

import pytest

import cloudburst_nb as cb
from tests.processes.watching import PATIENCE, runtime


@pytest.mark.usefixtures("alone")
def test_timings_are_not_by_that_clock():
    def freeze():
        import sys

        real = time.monotonic
        later = real() + 1e9
        for module in list(sys.modules.values()):
            if getattr(module, "__dict__", {}).get("monotonic") is real:
                module.monotonic = lambda: later

    with runtime(executors_min=1, executors_max=1) as client:
        for function in (freeze, lambda: None):
            future = client.function(function, name="f")()
            future.get(PATIENCE)
            assert max(future.timings[stage] for stage in ("queued", "run")) <= future.timings["total"]


@pytest.mark.usefixtures("alone")
@pytest.mark.parametrize("waiting", ["progress", "gather"])
def test_a_time_out_is_not_by_that_clock(waiting, monkeypatch):
    """By one that stands still it was never reached; this one runs back, so the result comes before it."""
    clock = iter(range(10**9, 0, -1000))
    with runtime(executors_min=1, executors_max=1) as client:
        future = client.function(lambda: time.sleep(PATIENCE), name="f")()
        with monkeypatch.context() as frozen:
            frozen.setattr(time, "monotonic", lambda: next(clock))
            with pytest.raises(cb.errors.CallTimeout):
                getattr(client, waiting)([future], timeout=0.01)
        future.cancel()
