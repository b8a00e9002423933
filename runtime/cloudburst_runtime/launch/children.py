"""What the supervisor's children begin and end with, and how those are ended that it did not fork.

Law: processes and what the system says of them; nothing here knows what a child is for.
"""

from __future__ import annotations

import contextlib
import os
import signal
import traceback
from collections.abc import Callable
from typing import NoReturn

from cloudburst_runtime.libc import LIBC
from cloudburst_runtime.shell.shortage import EXIT_MEMORY
from cloudburst_runtime.shell.threads import LIMITS

EXIT_ERROR = 70
OUT_OF_MEMORY = "it ran out of the memory that it may have"
PR_SET_PDEATHSIG = 1
PR_SET_CHILD_SUBREAPER = 36
ORPHANS_MAX = 10_000
EXPENDABLE = 500
"""Thousandths of the memory that an executor seems to have on top, when the system looks for what to end."""


def adopt_orphans() -> None:
    """Become the parent of what executors leave behind in sessions of its own, where the system can."""
    with contextlib.suppress(OSError, AttributeError):
        LIBC.prctl(PR_SET_CHILD_SUBREAPER, 1)


def end_adopted() -> None:
    """End the children that we did not fork, and theirs, which then are ours."""
    for _ in range(ORPHANS_MAX):
        try:
            with open(f"/proc/self/task/{os.getpid()}/children") as file:
                pids = file.read().split()
            if not pids:
                return
            os.kill(int(pids[0]), signal.SIGKILL)
            os.waitpid(int(pids[0]), 0)
        except OSError:  # no /proc; or a process of another user's, which is not ours to end
            return


def kill_group(pid: int) -> None:
    """End what a child has started and not put into a session of its own."""
    with contextlib.suppress(ProcessLookupError, PermissionError):
        os.killpg(pid, signal.SIGKILL)


def signal_name(number: int) -> str:
    """What a signal is called; most real-time ones have only their number.

    Examples
    --------
    >>> signal_name(9), signal_name(37)
    ('SIGKILL', 'signal 37')
    """
    return next((each.name for each in signal.Signals if each == number), f"signal {number}")


def describe(status: int) -> str:
    """Why a process ended, in words."""
    if os.WIFSIGNALED(status):
        number = os.WTERMSIG(status)
        hint = "; the system may have run out of memory" if number == signal.SIGKILL else ""
        return f"killed by {signal_name(number)}{hint}"
    code = os.waitstatus_to_exitcode(status)
    if code == EXIT_MEMORY:
        return OUT_OF_MEMORY
    return f"exited with status {code}"


def unforked(error: OSError) -> str:
    """Why a process could not be started, in words."""
    return f"no process can be started: {LIMITS if isinstance(error, BlockingIOError) else error.strerror}"


def is_own_failure(status: int) -> bool:
    """Whether the runtime's code has ended a child, as for a message that there was no memory for."""
    return os.waitstatus_to_exitcode(status) in (EXIT_ERROR, EXIT_MEMORY)


def become_child(mortal: bool) -> None:
    """Begin as a child: a session of its own, so that no interrupt meant for the notebook arrives.

    An executor dies with its parent. The node notices by itself, and clears up what is left.
    """
    os.setsid()
    if mortal:
        with contextlib.suppress(OSError, AttributeError):
            LIBC.prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
    null = os.open(os.devnull, os.O_RDONLY)
    os.dup2(null, 0)
    os.close(null)


def be_expendable() -> None:
    """Be ended before others when memory runs out: a notebook may be larger, and all that is in it gone."""
    with contextlib.suppress(OSError), open("/proc/self/oom_score_adj", "r+") as file:
        inherited = int(file.read())
        file.seek(0)
        file.write(str(min(inherited + EXPENDABLE, 1000)))


def run_child(body: Callable[[], object]) -> NoReturn:
    """Run a child's main function; nothing of the parent's stack may run in it."""
    status = EXIT_ERROR
    try:
        log = os.dup(2)
        try:
            body()
            status = 0
        except BaseException as error:
            if isinstance(error, MemoryError):
                status = EXIT_MEMORY
            os.write(log, traceback.format_exc().encode(errors="replace"))
    finally:
        os._exit(status)
