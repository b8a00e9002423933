"""Threads and the ways in which they wait, also where gevent has patched the standard library in part.

Law: a greenlet waits only in what is gevent's, or it would hold up its whole process; a real thread never in
a queue of gevent's, in which another one could not wake it.
"""

from __future__ import annotations

import importlib
import queue
import select
import threading
import warnings
from _queue import SimpleQueue as Queue
from collections.abc import Callable
from typing import Any

from cloudburst_runtime.imported import imported

__all__ = [
    "NoThread",
    "Queue",
    "are_green",
    "fork_unwarned",
    "needed",
    "new_poll",
    "queue_for_threading",
    "start",
    "unpatched",
]

LIMITS = "the system allows no more processes and threads (ulimit -u, or a container's pids.max)"


class NoThread(RuntimeError):
    """A thread cannot be started that there is no doing without."""


def needed(name: str, work: Callable[[], None]) -> threading.Thread:
    """Begin a thread of `threading` that ends with its process, or raise `NoThread`."""
    thread = threading.Thread(target=work, name=name, daemon=True)
    try:
        thread.start()
    except RuntimeError as error:
        raise NoThread(f"no thread can be started: {LIMITS}, or has no memory for one") from error
    return thread


def start(work: Callable[[], None]) -> bool:
    """Begin a real thread, which may wait in a `Queue`; False if there can be no more.

    It is not waited for, as `threading` would: a finalizer may run in it that waits for its caller.
    """
    begin = unpatched("_thread", "start_new_thread")
    try:
        begin(work, ())
    except RuntimeError:
        return False
    return True


def fork_unwarned() -> None:
    """From now on, who forks is not warned that this process has threads.

    Where warnings are errors, Python 3.15 raises this one when the child runs already, and its pid is lost.
    """
    warnings.filterwarnings("ignore", r"This process \(pid=\d+\) is multi-threaded", DeprecationWarning)


def unpatched(module: str, name: str) -> Any:
    """Something of the standard library, whatever gevent has put in its place."""
    monkey = imported("gevent.monkey", "get_original")
    return monkey.get_original(module, name) if monkey else getattr(importlib.import_module(module), name)


def are_green() -> bool:
    """Whether the threads of `threading` are greenlets, and its locks made for those."""
    monkey = imported("gevent.monkey", "is_module_patched")
    return monkey is not None and bool(monkey.is_module_patched("_thread"))


def queue_for_threading() -> Any:
    """A queue in which a thread of `threading` may wait."""
    if not are_green():
        return Queue()
    return queue.Queue() if queue.SimpleQueue is Queue else queue.SimpleQueue()


def new_poll() -> Any:
    """A ``select.poll`` in which this thread may wait, and no other: gevent's serves the one that made it."""
    return (importlib.import_module("gevent.select") if are_green() else select).poll()
