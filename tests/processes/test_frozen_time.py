"""A function that sets the clock of its process, as tests do with freezegun, and does not set it back."""

from __future__ import annotations

import pytest

from tests.processes.watching import PATIENCE, runtime


@pytest.mark.usefixtures("alone")
def test_timings_are_not_by_that_clock():
    def freeze():
        import sys
        import time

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
