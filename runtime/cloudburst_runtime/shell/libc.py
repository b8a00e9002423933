"""The C library, for what Python has no function of its own.

Law: one handle for a process and all that it forks. Each further one would be a new class, for which a forked
process copies a quarter of a megabyte. Not every system has every function: who calls one sees to that.
"""

import ctypes

LIBC = ctypes.CDLL(None)
