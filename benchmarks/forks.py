"""Children that a contender forks itself: they live as long as its station."""

from __future__ import annotations

import os
import signal
from collections.abc import Callable
from typing import Any, ClassVar

from benchmarks.contender import Contender


class Forks(Contender):
    """A contender that is nothing but processes, and what connects them; unasked, they sleep in a read."""

    stirs: ClassVar[bool] = False
    settle_seconds: ClassVar[float] = 0.0

    def __init__(self) -> None:
        self._children: list[int] = []
        self._kept: list[Any] = []
        """What is closed at the end."""

    def stop(self) -> None:
        for pid in self._children:
            os.kill(pid, signal.SIGKILL)
            os.waitpid(pid, 0)
        for each in self._kept:
            each.close()

    def _fork(self, serve: Callable[[], None], core: int | None = None) -> None:
        """A child that serves, on a core of its own if one is given."""
        pid = os.fork()
        if pid:
            self._children.append(pid)
            return
        try:
            signal.signal(signal.SIGINT, signal.SIG_IGN)
            if core is not None:
                os.sched_setaffinity(0, {core})
            serve()
        finally:
            os._exit(0)
