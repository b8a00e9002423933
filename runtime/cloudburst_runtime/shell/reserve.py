"""Room on the disk that a store's file has been given in advance, so that keys can be deleted at a full disk.

Law: the file's length and bytes stay as they are; it only gets blocks.

LMDB writes over no page that is in use, and takes those that a transaction has freed only for the next but
one. A file that has taken the disk's last block may so have no page for any transaction, and none will ever
free one. Hence what makes the records grow has to leave `RESERVE_BYTES` of the file's blocks unused.
Where a file system gives no blocks in advance, or writes each to a new place, there is no reserve.
"""

from __future__ import annotations

import ctypes
import errno
import math
import os

from cloudburst_runtime.shell.libc import LIBC, failure

RESERVE_BYTES = 1 << 19
"""A deletion takes ten pages, and a five-hundredth of the value's size to note which pages are free."""
HANDED_BYTES = 1 << 20
"""A store refuses what is new so much sooner than what others have taken: deletions wait behind that."""
STEP_BYTES = 1 << 18
KEEP_SIZE = 1  # FALLOC_FL_KEEP_SIZE
NO_ROOM = (errno.ENOSPC, errno.EDQUOT)


class Reserve:
    """The blocks of one file.

    Examples
    --------
    >>> import tempfile
    >>> with tempfile.NamedTemporaryFile() as file:
    ...     Reserve(file.name).is_left_by(1000), os.path.getsize(file.name)
    (True, 0)
    """

    def __init__(self, path: str) -> None:
        self._path = path
        self._allocated = 0 if hasattr(LIBC, "fallocate") else math.inf

    def is_left_by(self, nbytes: int, is_handed: bool = False) -> bool:
        """Whether the file has, or gets now, room for so many bytes and the reserve; true if none can tell.

        ``is_handed``: another store has taken what is to be written.
        """
        nbytes += RESERVE_BYTES if is_handed else RESERVE_BYTES + HANDED_BYTES
        if nbytes <= self._allocated:
            return True
        wanted = math.ceil(nbytes / STEP_BYTES) * STEP_BYTES
        try:
            _allocate(self._path, int(self._allocated), wanted)
        except OSError as error:
            if error.errno == errno.EOPNOTSUPP:
                self._allocated = math.inf
            return error.errno not in NO_ROOM
        self._allocated = wanted
        return True


def _allocate(path: str, start: int, end: int) -> None:
    fd = os.open(path, os.O_WRONLY)
    try:
        if LIBC.fallocate(fd, KEEP_SIZE, ctypes.c_long(start), ctypes.c_long(end - start)):
            raise failure()
    finally:
        os.close(fd)
