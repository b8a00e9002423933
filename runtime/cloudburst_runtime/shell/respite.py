"""An interruption that comes amid an import is put off until the import has ended.

Law: an import is for later calls, too. Cut short, that of a large library leaves modules behind that are half
made, and extensions that cannot be set up twice: every later call that needs it would fail, or crash.

Nothing of the function runs after the import. Python tells of its end only to a tracer, so there is one for
that long; beside somebody else's, the next signal has to do.
"""

from __future__ import annotations

import sys
from collections.abc import Callable
from types import FrameType
from typing import Any

from cloudburst_runtime.executor.sandbox import OWN_FILES
from cloudburst_runtime.ids import Millis
from cloudburst_runtime.shell.clock import now_ms

RESPITE_MS = 30_000.0
"""An import that goes on for so long is taken to hang."""


class Respite:
    """That of the thread of user code; ``interrupt`` raises there, and ``show`` is told when it ends."""

    def __init__(self, interrupt: Callable[[], None], show: Callable[[Millis], None]) -> None:
        self._show = show
        self._interrupt = interrupt
        self._until: Millis | None = None

    def renew(self) -> None:
        """Other user code is to be interrupted."""
        self._until = None

    def grant(self, frame: FrameType | None) -> bool:
        """A signal has come in this frame: if that is amid an import, let it go on, and say so."""
        now = now_ms()
        if self._until is None:
            self._until = now + RESPITE_MS
        if now >= self._until or (importing := _outermost_import(frame)) is None:
            return False
        self._show(self._until)
        if sys.gettrace() is None:
            importing.f_trace = self._watch
            sys.settrace(lambda *_: None)
        return True

    def _watch(self, frame: FrameType, event: str, argument: object) -> Any:
        if event == "return":
            try:
                self._interrupt()
            finally:
                self._show(now_ms())
                sys.settrace(None)
        return self._watch


def _outermost_import(frame: FrameType | None) -> FrameType | None:
    """Of the call that runs: below it there may be others."""
    found = None
    while frame is not None and frame.f_code.co_filename not in OWN_FILES:
        if frame.f_code.co_name == "_find_and_load" and "importlib" in frame.f_code.co_filename:
            found = frame
        frame = frame.f_back
    return found
