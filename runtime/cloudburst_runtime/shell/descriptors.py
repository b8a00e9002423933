"""Whether this process has file descriptors left, and what to tell its user if not.

Law: nothing is kept open here, and nothing is remembered: a shortage is over once files are closed.

Each connection takes a descriptor, so does each arena and each mapping of one, and for a moment each import.
"""

from __future__ import annotations

import contextlib
import errno
import os
from collections.abc import Iterator

from cloudburst_runtime.errors import RuntimeUnavailable

SHORTAGES = (errno.EMFILE, errno.ENFILE)

TO_BEGIN = 16
"""So many are to be free before a runtime is started or connected to: neither can be done by half."""

TO_SPARE = 8
"""With fewer, none is spent on what only saves time: connections and results need them."""

ADVICE = (
    "this process has too many files open. Close some, or raise the limit before Python starts, as with "
    "`ulimit -n 4096`, and try again"
)


def is_shortage(error: BaseException) -> bool:
    """Whether something has failed for want of a descriptor.

    Examples
    --------
    >>> is_shortage(OSError(errno.EMFILE, "Too many open files")), is_shortage(FileNotFoundError())
    (True, False)
    """
    if isinstance(error, ImportError):  # of a compiled module: the loader has only words for it
        return any(os.strerror(number) in str(error) for number in SHORTAGES)
    return isinstance(error, OSError) and error.errno in SHORTAGES


@contextlib.contextmanager
def needed(otherwise: str) -> Iterator[None]:
    """What fails in here for want of a descriptor raises `RuntimeUnavailable`, with these words."""
    try:
        yield
    except (OSError, ImportError) as error:
        if is_shortage(error):
            raise RuntimeUnavailable(f"{otherwise}: {ADVICE}") from None
        raise


def shortage(count: int = 1) -> str:
    """What to tell the user if so many descriptors cannot be had now; empty if they can.

    Examples
    --------
    >>> shortage()
    ''
    """
    opened: list[int] = []
    try:
        while len(opened) < count:
            opened.append(os.open(os.devnull, os.O_RDONLY))
    except OSError as error:
        if is_shortage(error):
            return ADVICE
    finally:
        for fd in opened:
            os.close(fd)
    return ""
