"""The C library, for what Python has no function of its own.

Law: the handles are made before any fork: each is a new class, for which a forked process copies a quarter of
a megabyte. Not every system has every function.
"""

import ctypes
import os

LIBC = ctypes.CDLL(None, use_errno=True)
"""Its calls let go of the interpreter."""
KEEPING = ctypes.PyDLL(None, use_errno=True)
"""Its calls keep it: for those that take no time."""


def failure() -> OSError:
    """Why this thread's last call has failed."""
    return OSError(number := ctypes.get_errno(), os.strerror(number))
