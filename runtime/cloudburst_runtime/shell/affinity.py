"""Binding a thread to some of its processors for a moment (`processors`).

Law: whatever cuts into that, `free` gives all of them back. Handlers of signals need that before any runtime
is there, so this does without the C library.
"""

from __future__ import annotations

import os
import threading

_bound: dict[int, set[int]] = {}
"""The threads that may not use all their processors at the moment, and what those are."""


def bind(processors: set[int], some: set[int]) -> None:
    """Let this thread use only some of its processors until it is freed."""
    thread = threading.get_ident()
    try:
        _bound.setdefault(thread, processors)
        os.sched_setaffinity(0, some)
    finally:  # again, as a signal handler that waits may have called `free` between the two
        _bound.setdefault(thread, processors)


def free() -> None:
    """Let this thread use all its processors again, if it is bound."""
    thread = threading.get_ident()
    processors = _bound.get(thread)
    if processors is not None:
        try:  # noqa: SIM105  (`suppress` takes longer than the system call)
            os.sched_setaffinity(0, processors)
        except OSError:  # they were taken away meanwhile: the kernel has chosen others
            pass
        _bound.pop(thread, None)  # last, as an interrupt may come before
