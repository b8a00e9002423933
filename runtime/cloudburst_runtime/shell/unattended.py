"""What the runtime's own code raises in a thread that nobody waits for.

Law: it never ends that thread alone, which would leave a process that seems well and hears nothing while user
code runs. A process that the supervisor replaces ends, as it does for its main thread. The user's own says
what happened, and goes on.
"""

from __future__ import annotations

import contextlib
import itertools
import os
import sys
import time
from collections.abc import Callable
from typing import NoReturn

PAUSE_SECONDS = 1.0
"""After a fault, which may come again at once."""
TOLD_MAX = 5
"""So many are shown: one that stays is not to fill a notebook."""

_faults = itertools.count()
_endings: dict[int, Callable[[BaseException], NoReturn]] = {}
"""By process: one that user code forks is the user's."""


def end_by(ending: Callable[[BaseException], NoReturn]) -> None:
    """From now on a fault ends this process, in this way."""
    _endings[os.getpid()] = ending


def attempt(work: Callable[[], None]) -> None:
    """Do one turn of such a thread's work."""
    try:
        work()
    except Exception as error:
        if (ending := _endings.get(os.getpid())) is not None:
            ending(error)
        if next(_faults) < TOLD_MAX:
            with contextlib.suppress(Exception):  # there may be no memory for that either
                error.add_note("in a background thread of cloudburst-nb, which goes on")
                sys.excepthook(type(error), error, error.__traceback__)
        time.sleep(PAUSE_SECONDS)
