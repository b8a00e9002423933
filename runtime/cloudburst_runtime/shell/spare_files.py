"""A store does not end for want of a file descriptor: all keys would be gone with it.

Law: whoever connects, and whatever lies in shared memory, may use up all that there are, for both can do
without or wait. To import and to open the scratch file cannot, and come amid a transition: some are put aside
for these. No user code runs in such a process.
"""

from __future__ import annotations

import contextlib
import os
import resource
import sys

from cloudburst_runtime.shell.descriptors import TO_SPARE, shortage

AT_ONCE = 2
"""So many are needed to open a file of LMDB."""
LIMIT_MAX = 65_536
"""The limit is raised up to here, if the system allows it."""

_aside: list[int] = []


def put_aside() -> None:
    """Have as many descriptors as the system allows, and keep some for `make_room`, which imports call."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    most = LIMIT_MAX if hard == resource.RLIM_INFINITY else min(hard, LIMIT_MAX)
    with contextlib.suppress(OSError, ValueError):
        if 0 <= soft < most:
            resource.setrlimit(resource.RLIMIT_NOFILE, (most, hard))
        while len(_aside) < TO_SPARE:
            _aside.append(os.open(os.devnull, os.O_RDONLY))
    sys.meta_path.insert(0, _BeforeImports)


def make_room() -> None:
    """Close some of those that were put aside, if no others are free."""
    while _aside and shortage(AT_ONCE):
        os.close(_aside.pop())


class _BeforeImports:
    """A finder that finds nothing."""

    @staticmethod
    def find_spec(*_: object) -> None:
        make_room()
