"""What all tests have in common: drawn examples are the same each time, and may take as long as they need."""

from __future__ import annotations

import gc
import os
import signal
import sys

import pytest
from hypothesis import HealthCheck, find, settings, strategies

sys.modules.setdefault("rfc3987_syntax", None)  # type: ignore[arg-type]  # see tests/absent

# The threads of OpenMP and OpenBLAS spin while they wait for each other, and here they do not have the
# processors for themselves: that took four times what the quick start's models compute.
os.environ.setdefault("OMP_WAIT_POLICY", "passive")
os.environ.setdefault("OPENBLAS_THREAD_TIMEOUT", "4")

if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:  # as of what a shell runs in the background
    signal.signal(signal.SIGINT, signal.default_int_handler)
if signal.getsignal(signal.SIGHUP) is signal.SIG_IGN:  # under nohup; a handler is not left to children
    signal.signal(signal.SIGHUP, lambda *_: None)

settings.register_profile(
    "steady", derandomize=True, deadline=None, suppress_health_check=[HealthCheck.too_slow]
)
settings.load_profile("steady")  # others are drawn with: pytest --hypothesis-profile=default


def pytest_collection_finish() -> None:
    """Thousands of tests, and what they import, stay to the end: no collection of garbage need look there."""
    # Hypothesis makes its generator at its first use, and asks the collector who holds it: that sees nothing
    # that is frozen.
    find(strategies.none(), lambda _: True)
    gc.collect()
    gc.freeze()


@pytest.fixture(autouse=True, scope="module")
def _frozen_before() -> None:
    """Nor need it look at what earlier files have left: late in a run that took a second each time."""
    gc.collect()
    gc.freeze()
