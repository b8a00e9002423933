"""Waiting for a virtual machine to have its processors.

Law: no sample is dropped, and nobody's figures are looked at: only the time at which the next block begins
changes, by what the system says of itself.

For seconds at a time a host may give both processors of a guest one of its own. Whatever is measured then
takes three to ten times as long, and all rounds of a short case may lie within those seconds.
"""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable, Iterator

import psutil

STOLEN_SHARE_MAX = 0.2
"""Of one processor's time."""
PAUSE_SECONDS = 0.5


def stolen_seconds() -> float:
    """How long this machine has wanted a processor that its host gave to others; 0 if nobody says."""
    return float(getattr(psutil.cpu_times(), "steal", 0.0))


class Calm:
    """Holds a run up while the host takes processors away.

    Parameters
    ----------
    trial
        Keeps two processors busy for a moment: only then is anything taken away.
    seconds_max
        How long to wait, in all.
    """

    def __init__(self, trial: Callable[[], object], seconds_max: float) -> None:
        self._trial = trial
        self._left = seconds_max
        self._disturbed = False

    @contextlib.contextmanager
    def block(self) -> Iterator[None]:
        """Begin what is measured once the host leaves this machine alone, if it did not the last time."""
        while self._disturbed and self._left > 0:
            began = time.monotonic()
            time.sleep(PAUSE_SECONDS)
            with self._watched():
                self._trial()
            self._left -= time.monotonic() - began
        with self._watched():
            yield

    @contextlib.contextmanager
    def _watched(self) -> Iterator[None]:
        began, before = time.monotonic(), stolen_seconds()
        yield
        self._disturbed = stolen_seconds() - before > STOLEN_SHARE_MAX * (time.monotonic() - began)
