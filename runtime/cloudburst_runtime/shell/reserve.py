"""Room on the disk that a store's file has been given in advance, so that keys can be deleted at a full disk.

Law: the file's length and bytes stay as they are; it only gets blocks.

LMDB writes over no page that is in use, and takes those that a transaction has freed only for the next but
one. A file that has taken the disk's last block may so have no page for any transaction, and none will ever
free one. Hence what is new has to leave some of the file's blocks unused. They are also for what another
store has taken already, since deletions wait behind that.
Where a file system gives no blocks in advance, or writes each to a new place, there is no reserve.
"""

from __future__ import annotations

import ctypes
import errno
import os

from cloudburst_runtime.libc import LIBC, failure

RESERVE_BYTES_MIN, RESERVE_BYTES_MAX = 1 << 17, 3 << 19
"""In between, as much as is used. A deletion takes ten pages, and a five-hundredth of the value's size."""
DELETIONS_SHARE = 0.5
"""So much of it is not even for what was acknowledged, and is written at the end."""
KEEP_SIZE = 1  # FALLOC_FL_KEEP_SIZE
NO_ROOM = (errno.ENOSPC, errno.EDQUOT)


def is_left_by(nbytes: int, path: str, share: float = 1.0) -> bool:
    """Whether a file has, or gets now, room for so many bytes and a share of the reserve; true if nobody can
    tell.

    Examples
    --------
    >>> import tempfile
    >>> with tempfile.NamedTemporaryFile() as file:
    ...     is_left_by(1000, file.name), os.path.getsize(file.name)
    (True, 0)
    """
    reserve = int(share * min(max(nbytes, RESERVE_BYTES_MIN), RESERVE_BYTES_MAX))
    step = reserve // 4
    try:
        has = os.stat(path).st_blocks * 512  # asked each time: ext4 takes them back when a write fails
        if has < nbytes + reserve and hasattr(LIBC, "fallocate"):
            # Some blocks only say where the others lie. XFS wants room for all of a range, had or not.
            _allocate(path, max(0, has - step), nbytes + reserve + step)
    except OSError as error:
        return error.errno not in NO_ROOM
    return True


def _allocate(path: str, start: int, end: int) -> None:
    room = os.statvfs(path)
    free = room.f_frsize * (room.f_bavail if os.geteuid() else room.f_bfree)
    if room.f_blocks and free < end - start:  # ext4 would keep what there is
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
    fd = os.open(path, os.O_WRONLY)
    try:
        if LIBC.fallocate(fd, KEEP_SIZE, ctypes.c_long(start), ctypes.c_long(end - start)):
            raise failure()
    finally:
        os.close(fd)
