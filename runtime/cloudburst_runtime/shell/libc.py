"""The C library, for what Python has no function of its own.

Law: calls by this handle let go of the interpreter. It is made before any fork: each handle is a new class,
for which a forked process copies a quarter of a megabyte. Not every system has every function.
"""

import ctypes

LIBC = ctypes.CDLL(None, use_errno=True)
