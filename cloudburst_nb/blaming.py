"""Which line a warning is about.

Law: the user's, however deep within this project it is given.
"""

from __future__ import annotations

import sys
import types

from cloudburst_runtime.sources import OURS


def frames_of_ours() -> int:
    """The stack level of the user's line: the first frame outside this project."""
    level = 1
    frame: types.FrameType | None = sys._getframe(1)
    while frame is not None and frame.f_globals.get("__name__", "").partition(".")[0] in OURS:
        frame = frame.f_back
        level += 1
    return level
