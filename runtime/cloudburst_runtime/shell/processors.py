"""The processors of this machine: on which one a thread runs, and whether there is time to spare on them.

Law: what is changed of a thread's choice of processors is as it was before when the function is left. An
interrupt may prevent that; who catches it calls `affinity.free`.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Callable
from typing import Any

from cloudburst_runtime.libc import LIBC
from cloudburst_runtime.shell import cgroups
from cloudburst_runtime.shell.affinity import bind, free

_getcpu = getattr(LIBC, "sched_getcpu", None)

NOWHERE = -1
"""In place of the number of a processor."""


def leave() -> None:
    """Have this thread go on on another processor than the one that it runs on."""
    with contextlib.suppress(OSError):  # some sandboxes let nobody choose
        processors = os.sched_getaffinity(0)
        others = processors - {here()}
        if others:
            bind(processors, others)
    free()


def staying(poll: Callable[[float], list[Any]], timeout: float, seat: int = NOWHERE) -> list[Any]:
    """``poll(timeout)``, woken on the processor ``seat``, or else on that on which it fell asleep."""
    try:  # `suppress` takes longer than the system calls
        processors = os.sched_getaffinity(0)
        own = here() if seat == NOWHERE else seat
        if own in processors:
            bind(processors, {own})
    except OSError:
        pass
    try:
        return poll(timeout)
    finally:
        free()


def here() -> int:
    """The number of the processor that this thread runs on; `NOWHERE` if nobody says."""
    return int(_getcpu()) if _getcpu is not None else NOWHERE


def to_spare() -> bool:
    """Whether this process may keep more than one processor busy, and the machine is not on its battery."""
    return cgroups.cores() > 1 and not on_battery()


def on_battery(supplies: str | os.PathLike[str] = "/sys/class/power_supply") -> bool:
    """Whether a battery is what this machine lives on now; as far as Linux says."""
    with contextlib.suppress(OSError):
        return any(_discharges(os.path.join(supplies, name)) for name in os.listdir(supplies))
    return False


def _discharges(supply: str) -> bool:
    """Whether this supply is a battery that is being used, and not that of a mouse or the like."""

    def said(name: str) -> str:
        return cgroups.read(os.path.join(supply, name)).strip()

    return said("type") == "Battery" and said("scope") != "Device" and said("status") == "Discharging"
