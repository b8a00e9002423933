"""The control groups of this process: what a container, or a batch job, is given of the machine.

Law: where the system does not tell, there is no limit.

Groups lie in one another, and each limits all that is in it. From inside of a container its own may be seen
as the root; so each directory on the way to the process's own is looked at.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator
from io import FileIO

from cloudburst_runtime.imported import imported

ROOT = "/sys/fs/cgroup"

_QUOTA_FILES = {1: ("cpu.cfs_quota_us", "cpu.cfs_period_us"), 2: ("cpu.max",)}


def directories(controller: str) -> Iterator[tuple[str, int]]:
    """Where the groups may lie that limit ``"memory"`` or ``"cpu"``, and their version, innermost first."""
    for line in read("/proc/self/cgroup").splitlines():
        _, controllers, path = line.split(":", 2)
        if not controllers or controller in controllers.split(","):
            folder, version = (controller, 1) if controllers else ("", 2)
            names = [name for name in path.split("/") if name]
            for depth in range(len(names), -1, -1):
                yield os.path.join(ROOT, folder, *names[:depth]), version


def cores() -> int:
    """How many processors this process and its children can keep busy; a part of one counts as one."""
    count = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1
    for group, version in directories("cpu"):
        words = [word for name in _QUOTA_FILES[version] for word in read(os.path.join(group, name)).split()]
        if len(words) == 2 and all(word.isdecimal() and int(word) for word in words):
            quota, period = map(int, words)
            count = min(count, -(-quota // period))
    return count


def read(path: str) -> str:
    """What stands in a file of the system's; nothing if there is none."""
    brief = imported("cloudburst_runtime.shell.brief", "contents")  # a start is not to wait for `ctypes`
    with contextlib.suppress(OSError):
        if brief is not None:
            return os.fsdecode(brief.contents(path))
        with FileIO(path) as file:  # user code may have mocked `open`
            return os.fsdecode(file.read())
    return ""
