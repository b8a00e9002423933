"""The thread that helps with work on much memory, of which one processor does half of what two do.

Law: nobody waits for it to begin, as it may be busy or get no processor; only for what it has begun.
"""

from __future__ import annotations

import os
import threading
from collections import deque
from collections.abc import Callable, Iterable
from functools import cache, partial

from cloudburst_runtime.shell import threads

Work = Callable[[], None]


@cache
def helper() -> threads.Queue[Work] | None:
    """Where to leave work for the other thread, which is begun now; None if there is to be none."""
    if len(os.sched_getaffinity(0)) > 1 and not threads.are_green():
        work: threads.Queue[Work] = threads.Queue()
        if threads.start(partial(_work_off, work)):
            return work
    return None


def _work_off(work: threads.Queue[Work]) -> None:
    while True:
        work.get()()


def share(pieces: Iterable[Work]) -> None:
    """Do all of these, two at a time; what one raises is raised here, and the rest left out."""
    left, helped = deque(pieces), threading.Lock()
    errors: list[BaseException] = []

    def assist() -> None:
        with helped:
            try:
                _do(left)
            except BaseException as error:
                errors.append(error)
                left.clear()

    try:
        if len(left) > 1 and (other := helper()) is not None:
            other.put(assist)
        _do(left)
    finally:
        left.clear()
        with helped:
            pass
    if errors:
        raise errors.pop()


def _do(left: deque[Work]) -> None:
    while True:
        try:
            piece = left.popleft()
        except IndexError:
            return
        piece()


os.register_at_fork(after_in_child=helper.cache_clear)
