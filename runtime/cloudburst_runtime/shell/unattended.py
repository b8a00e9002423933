"""What the runtime's own code raises in a turn of a thread that nobody waits for.

Law: it is told, and the thread goes on. Without that thread a process would seem well, and hear nothing while
user code runs. Nor does the process end: the cause may be that user code has taken all memory or mocked
something for a while, and other calls wait there. Only where memory runs out amid a transition does an
executor with a limit end (`shortage`); that it has no room to begin one is no fault, and is not told.
"""

from __future__ import annotations

import contextlib
import itertools
import sys
import time
from collections.abc import Callable

from cloudburst_runtime.shell.shortage import SHORTAGE

PAUSE_SECONDS = 1.0
"""After a fault, which may come again at once."""
TOLD_MAX = 10
"""So many are told: one that stays is not to fill a notebook, or a disk."""

_faults = itertools.count()


def _show(error: Exception) -> None:
    sys.excepthook(type(error), error, error.__traceback__)


tell: Callable[[Exception], None] = _show
"""An executor has its own way, for its standard error is that of its calls."""


def attempt(work: Callable[[], None]) -> None:
    """Do one turn."""
    try:
        work()
    except Exception as error:
        time.sleep(PAUSE_SECONDS)  # first: whatever was short is needed to tell of it, too
        with contextlib.suppress(Exception):
            if not SHORTAGE.explains(error) and next(_faults) < TOLD_MAX:
                error.add_note("in a background thread of cloudburst-nb, which goes on")
                tell(error)
