"""Threads of the system's own, also where gevent has made greenlets of all others.

Law: such a thread may wait in a `Queue` of this module, whatever was patched and when; a greenlet that did so
would hold up its whole process.
"""

from __future__ import annotations

import _thread
from _queue import SimpleQueue as Queue
from collections.abc import Callable
from types import ModuleType
from typing import Any

from cloudburst_runtime.imported import imported

__all__ = ["Queue", "are_green", "original", "start"]


def start(work: Callable[[], None]) -> bool:
    """Begin a thread; False if there can be no more.

    It is not waited for, as `threading` would: a finalizer may run in it that waits for its caller.
    """
    try:
        original(_thread, "start_new_thread")(work, ())
    except RuntimeError:
        return False
    return True


def original(module: ModuleType, name: str) -> Any:
    """What a module has by this name, or had before gevent replaced or removed it; None if nothing."""
    monkey = imported("gevent.monkey", "is_object_patched")
    if monkey is not None and monkey.is_object_patched(module.__name__, name):
        return monkey.get_original(module.__name__, name)
    return getattr(module, name, None)


def are_green() -> bool:
    """Whether the threads of `threading` are greenlets, and its locks made for those."""
    monkey = imported("gevent.monkey", "is_module_patched")
    return monkey is not None and bool(monkey.is_module_patched("_thread"))
