"""The host's monotonic clock, where user code cannot set it.

Law: users' tests freeze `time.monotonic`, or set it decades ahead, in every module that has it under any
name. So the runtime reads this one where it shares a process with user code. Cores read none.
"""

from __future__ import annotations

import time
from functools import partial

MONOTONIC: int = getattr(time, "CLOCK_UPTIME_RAW", time.CLOCK_MONOTONIC)
"""The clock of `time.monotonic`."""

monotonic = partial(time.clock_gettime, MONOTONIC)
"""Its seconds."""
