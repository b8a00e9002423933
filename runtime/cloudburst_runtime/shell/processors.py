"""The processors of this machine: on which one a thread runs, and whether there is time to spare on them.

Law: what is changed of a thread's choice of processors is as it was before when the function is left. An
interrupt may prevent that; who catches it calls `free`.
"""

from __future__ import annotations

import contextlib
import os
import threading
from collections.abc import Callable
from typing import Any

from cloudburst_runtime.shell.libc import LIBC

_getcpu = getattr(LIBC, "sched_getcpu", None)

NOWHERE = -1
"""In place of the number of a processor."""

_bound: dict[int, set[int]] = {}
"""The threads that may not use all their processors at the moment, and what those are."""


def leave() -> None:
    """Have this thread go on on another processor than the one that it runs on."""
    with contextlib.suppress(OSError):  # some sandboxes let nobody choose
        processors = os.sched_getaffinity(0)
        others = processors - {here()}
        if others:
            _bind(processors, others)
    free()


def staying(poll: Callable[[float], list[Any]], timeout: float, seat: int = NOWHERE) -> list[Any]:
    """``poll(timeout)``, woken on the processor ``seat``, or else on that on which it fell asleep."""
    try:  # not by `suppress`, here and in `free`: that takes longer than the system calls
        processors = os.sched_getaffinity(0)
        own = here() if seat == NOWHERE else seat
        if own in processors:
            _bind(processors, {own})
    except OSError:
        pass
    try:
        return poll(timeout)
    finally:
        free()


def _bind(processors: set[int], some: set[int]) -> None:
    """Let this thread use only some of its processors until it is freed."""
    thread = threading.get_ident()
    try:
        _bound.setdefault(thread, processors)
        os.sched_setaffinity(0, some)
    finally:  # again, as a signal handler that waits may have called `free` between the two
        _bound.setdefault(thread, processors)


def free() -> None:
    """Let this thread use all its processors again, if it is bound."""
    thread = threading.get_ident()
    processors = _bound.get(thread)
    if processors is not None:
        try:  # noqa: SIM105
            os.sched_setaffinity(0, processors)
        except OSError:  # they were taken away meanwhile: the kernel has chosen others
            pass
        _bound.pop(thread, None)  # last, as an interrupt may come before


def here() -> int:
    """The number of the processor that this thread runs on; `NOWHERE` if nobody says."""
    return int(_getcpu()) if _getcpu is not None else NOWHERE


def to_spare() -> bool:
    """Whether this process has more than one processor, and the machine is not on its battery."""
    return len(os.sched_getaffinity(0)) > 1 and not on_battery()


def on_battery(supplies: str | os.PathLike[str] = "/sys/class/power_supply") -> bool:
    """Whether a battery is what this machine lives on now; as far as Linux says."""
    with contextlib.suppress(OSError):
        return any(_discharges(os.path.join(supplies, name)) for name in os.listdir(supplies))
    return False


def _discharges(supply: str) -> bool:
    """Whether this supply is a battery that is being used."""
    if os.path.basename(supply).startswith("BAT"):
        with contextlib.suppress(OSError), open(os.path.join(supply, "status")) as status:
            return status.read().strip() == "Discharging"
    return False
