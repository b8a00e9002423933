"""How much memory there is for this process: of the machine, or less, if its container is given less.

Law: this file measures, and refuses what would not fit. Where the system does not tell, there is no limit.

A container that takes more than its control group may have is killed: no call fails before. What the group
keeps of files does not count as taken, for the system drops it first.
"""

from __future__ import annotations

import mmap
import os
import resource

import msgspec

from cloudburst_runtime.shell import cgroups

UNLIMITED = 1 << 62

SPARED_SHARE = 1 / 8
"""So much of all memory is left to what nobody asks for: what functions do, and the system."""
SPARED_BYTES_MAX = 1 << 28
"""But no more than this: a machine that its user's data nearly fills is to go on working."""
COPIED_BYTES_MIN = 1 << 20
"""What is smaller is copied without a look at how much memory is left."""
COPIES = 3
"""A value in a message is there so often until it has arrived: here, as it is read, and as it is kept."""
OWN_COPIES = 2.5
"""And so often where it is sent: as it was then, and packed, in a buffer that grows by halves."""


class _Names(msgspec.Struct, frozen=True):
    """What the files of a control group are called, which differs between the two versions."""

    limit: str
    used: str
    files: tuple[str, str]


_NAMES = {
    2: _Names("memory.max", "memory.current", ("active_file", "inactive_file")),
    1: _Names("memory.limit_in_bytes", "memory.usage_in_bytes", ("total_active_file", "total_inactive_file")),
}


def total() -> int:
    """How many bytes all processes of this machine, or of its container, may have together."""
    return _measured()[0]


def allowed() -> int:
    """How many bytes this process may have: `total`, or less by ``ulimit -v`` or ``ulimit -d``."""
    return min(total(), addresses(), _limit(resource.RLIMIT_DATA))


def addresses() -> int:
    """How many bytes this process may map."""
    return _limit(resource.RLIMIT_AS)


def _limit(kind: int) -> int:
    limit = resource.getrlimit(kind)[0]
    return UNLIMITED if limit == resource.RLIM_INFINITY else limit


def available() -> int:
    """How many bytes more can be had now."""
    return _measured()[1]


def spare() -> int:
    """How many bytes large values may take more."""
    whole, left = _measured()
    return max(0, left - min(int(SPARED_SHARE * whole), SPARED_BYTES_MAX))


def check(nbytes: int) -> None:
    """See that there is memory for a value that travels in a message.

    Raises
    ------
    MemoryError
        If not. Else the system would end a process, perhaps the notebook's.
    """
    if nbytes >= COPIED_BYTES_MIN and COPIES * nbytes > (left := spare()):
        raise MemoryError(
            f"{nbytes / 1e6:,.0f} MB are to go to another process, which takes up to {COPIES} times as much "
            f"memory, and {left / 1e6:,.0f} MB are left. Delete keys, arrays and futures that are no longer "
            "needed, send less at a time, or have the function read the data itself, from a file"
        )
    if nbytes >= COPIED_BYTES_MIN and not _is_allowed(int(OWN_COPIES * nbytes)):
        raise MemoryError(
            f"{nbytes / 1e6:,.0f} MB are to go to another process, and not by way of shared memory: that "
            f"takes up to {OWN_COPIES} times as much here, which is more than this process may have. Raise "
            "its limit (memory_limit), make room in /dev/shm, or send less at a time"
        )


def _is_allowed(nbytes: int) -> bool:
    """Whether this process may take so much more. To pack a message without it may crash the process."""
    if _limit(resource.RLIMIT_DATA) < UNLIMITED:
        try:
            bytes(nbytes)  # what is large is not written to
        except MemoryError:
            return False
    return True


def places() -> int:
    """How many more processes such as this one there is memory for."""
    return spare() // private()


def private() -> int:
    """How many bytes this process takes that are of no file and no shared memory; a page at least."""
    _, resident, shared, *_ = map(int, (cgroups.read("/proc/self/statm") or "1 1 0").split())
    return max(1, resident - shared) * mmap.PAGESIZE


def data_bytes(pid: int) -> int:
    """How many bytes of a process count towards its ``memory_limit``; 0 if the system does not tell."""
    return _machine(cgroups.read(f"/proc/{pid}/status").expandtabs(), "VmData", 0)


def _measured() -> tuple[int, int]:
    """`total` and `available`, reading each file once: executors with a queue ask ten times a second."""
    table = cgroups.read("/proc/meminfo")
    whole, left = (
        _machine(table, "MemTotal"),
        _machine(table, "MemAvailable") + _machine(table, "SwapFree", 0),
    )
    for group, version in cgroups.directories("memory"):
        names = _NAMES[version]
        if (limit := _number(group, names.limit)) < UNLIMITED:
            whole, left = min(whole, limit), min(left, limit - _taken(group, names))
    return whole, max(0, left)


def _machine(table: str, name: str, unknown: int = UNLIMITED) -> int:
    kilobytes = _entry(table, f"{name}:")
    return unknown if kilobytes is None else kilobytes * 1024


def _taken(group: str, names: _Names) -> int:
    table = cgroups.read(os.path.join(group, "memory.stat"))
    return _number(group, names.used) - sum(_entry(table, name) or 0 for name in names.files)


def _entry(table: str, name: str) -> int | None:
    """The number in the line that begins with this word."""
    _, found, rest = f"\n{table}".partition(f"\n{name} ")
    return int(rest.split(maxsplit=1)[0]) if found else None


def _number(group: str, name: str) -> int:
    """What stands in a file; ``max``, or nothing, is no limit."""
    text = cgroups.read(os.path.join(group, name)).strip()
    return min(int(text), UNLIMITED) if text.isdecimal() else UNLIMITED
