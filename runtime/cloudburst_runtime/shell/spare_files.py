"""A store does not end for want of a file descriptor: all keys would be gone with it. Nor does the
gateway, with which those on other hosts would.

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
_spent = 0


def put_aside() -> None:
    """Have as many descriptors as the system allows, and keep some for `make_room`, which imports call."""
    global _spent
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    most = LIMIT_MAX if hard == resource.RLIM_INFINITY else min(hard, LIMIT_MAX)
    with contextlib.suppress(OSError, ValueError):
        if 0 <= soft < most:
            resource.setrlimit(resource.RLIMIT_NOFILE, (most, hard))
    _spent = TO_SPARE
    refill()
    sys.meta_path.insert(0, _BeforeImports)


def make_room() -> None:
    """Close some of those that were put aside, if no others are free."""
    global _spent
    while _aside and shortage(AT_ONCE):
        os.close(_aside.pop())
        _spent += 1


def refill() -> None:
    """Put aside again what was spent, before those who wait to connect take it."""
    global _spent
    with contextlib.suppress(OSError):
        while _spent:
            _aside.append(os.open(os.devnull, os.O_RDONLY))
            _spent -= 1


class _BeforeImports:
    """A finder that finds nothing."""

    @staticmethod
    def find_spec(*_: object) -> None:
        make_room()
