"""Files without a name, in memory: they go with the last process that has them open."""

from __future__ import annotations

import os

from cloudburst_runtime.libc import LIBC, failure

MEMORY = "/dev/shm"
MFD_CLOEXEC = 1


def unnamed_file(label: str) -> int:
    """Make one; the label is for whoever looks at what a process has open.

    Returns
    -------
    int
        Its descriptor, open for reading and writing.

    Raises
    ------
    OSError
        If the system has none, or nothing left for one.

    Examples
    --------
    >>> fd = unnamed_file("notes")
    >>> os.write(fd, b"hello"), os.pread(fd, 9, 0), os.fstat(fd).st_nlink
    (5, b'hello', 0)
    >>> os.close(fd)
    """
    if hasattr(os, "memfd_create"):
        return os.memfd_create(label)
    if hasattr(LIBC, "memfd_create"):  # a Python built for older systems, as conda-forge's
        if (fd := int(LIBC.memfd_create(label.encode(), MFD_CLOEXEC))) < 0:
            raise failure()
        return fd
    if hasattr(os, "O_TMPFILE"):  # on such a system; others may fill that place
        return os.open(MEMORY, os.O_TMPFILE | os.O_RDWR | os.O_CLOEXEC, 0o600)
    raise OSError("this system has no files without a name")
