"""An executor reads before it begins what may have been made elsewhere meanwhile.

Law: no task begins while a `Reclaim` that the slate names is unread, for as long as `executor.arrears` waits.
"""

from __future__ import annotations

from cloudburst_runtime.executor.arrears import LOOK_MS, Arrears
from cloudburst_runtime.ids import Millis
from cloudburst_runtime.shell.clock import now_ms
from cloudburst_runtime.shell.loop import Loop
from cloudburst_runtime.shell.rows import SILENT_MS, read_on
from cloudburst_runtime.shell.slate import Slate


class CatchingUp:
    """For the main thread of one executor, between two tasks."""

    def __init__(self, loop: Loop, slate: Slate, arrears: Arrears) -> None:
        self._loop = loop
        self._slate = slate
        self._arrears = arrears

    def look(self, now: Millis, began: Millis) -> None:
        """Read before another task begins.

        If C code has kept the interpreter for long, that task may have been made elsewhere (`client.relief`).
        So then it waits for the background thread, should that be about to read. What that has read just now
        may be only what had come before the interpreter was kept: how long the code ran counts as well.
        """
        read_at = self._loop.read_at
        read_on(self._loop)
        if now > min(read_at, began) + SILENT_MS:
            self.catch_up()

    def catch_up(self) -> None:
        """Read up to each `Reclaim` that the slate names. Who was stopped learns only there that it was."""
        self._slate.news[0] = 0
        for _ in range(3):  # the last two: who has connected meanwhile, and what it wants
            self._read()
        while not self._loop.wait(self._has_caught_up, now_ms() + LOOK_MS):
            pass

    def _has_caught_up(self) -> bool:
        with self._loop.lock:  # another thread may be amid a `Reclaim`, or ask the same for an order
            return not self._arrears.are_left(now_ms())

    def _read(self) -> None:
        """Have what is there read by whoever reads."""
        loop, now = self._loop, now_ms()
        loop.glance()
        loop.wait(lambda: loop.read_at >= now, now + SILENT_MS)
        with loop.lock:  # by now what was read is handled, too
            pass
