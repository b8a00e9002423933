"""What a function has of its process is put aside while a call runs on top of it (`inlining`).

Law: neither finds the other's output, figures, random numbers, context variables or working directory. What
all functions of an executor share, such as modules, locks and thread-local data, these two share as well.
"""

from __future__ import annotations

import contextlib
import contextvars
import signal
import sys
import threading
from collections.abc import Callable

from cloudburst_runtime import editions
from cloudburst_runtime.executor import failures, figures, seeding
from cloudburst_runtime.executor.sandbox import Sandbox
from cloudburst_runtime.imported import imported

FRAMES = 50
"""By so much the limit of recursion is raised for each level: the runtime's frames are not the user's."""


def is_possible(sandbox: Sandbox) -> bool:
    """Whether the thread that asks is a function's own, and that function can be held up.

    Not if an alarm or an event loop may end its wait, nor if another thread may use its library meanwhile.
    """
    main = threading.main_thread()
    if threading.get_ident() != main.ident or not sandbox.in_user_code or sandbox.forked:
        return False
    if (asyncio := imported("asyncio", "get_running_loop")) is not None:
        with contextlib.suppress(RuntimeError):
            asyncio.get_running_loop()
            return False
    if signal.getitimer(signal.ITIMER_REAL)[0]:
        return False
    others = (not each.name.startswith("cloudburst-") for each in threading.enumerate() if each is not main)
    return not ((sandbox.library._task or sandbox.witnessing._task) and any(others))


def on_top(sandbox: Sandbox, run: Callable[[], None]) -> None:
    """Have ``run`` use the sandbox, and leave it as it was."""
    library, witnessing = sandbox.library, sandbox.witnessing
    before = sandbox.tasks, sandbox.at_task, sandbox.load_ms, library._task, witnessing._task
    sandbox.load_ms, library._task, witnessing._task = 0.0, None, None
    limit, edition = sys.getrecursionlimit(), editions.running
    sys.setrecursionlimit(limit + FRAMES)
    try:
        with (
            sandbox.streams.aside(),
            sandbox.whereabouts.aside(),
            figures.aside(),
            seeding.aside(),
            failures.aside(),
        ):
            contextvars.Context().run(run)
    finally:
        edition.enter()
        sandbox.tasks, sandbox.at_task, sandbox.load_ms, library._task, witnessing._task = before
        if sys.getrecursionlimit() == limit + FRAMES:  # else a library may rely on what it has set
            sys.setrecursionlimit(limit)
