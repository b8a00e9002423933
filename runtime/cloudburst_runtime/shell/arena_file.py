"""The file that an arena is: where it lies, its table, and the locks that say who holds what.

Law: all that processes must agree on about arenas stands here. ::

    /dev/shm/cloudburst-nb-UID-RUNTIME/   mode 0700, made and removed by the runtime's supervisor
        runtime -> the runtime's directory
            c1f9…+spilled                 an arena that lies there, and so as a rule on a disk
        c1f9…, e3, …                      one arena per process that writes large values
            0        the table: a line per segment (generation, offset, size); line 0 tells what the file is
            TABLE_BYTES …                 the segments
        e3+1, e3+2, …                     where it goes on if it has many: to readers, arenas like all others

Segment ``n`` is held by a shared lock on byte ``n`` of the file, and recycled under an exclusive one. The
locks belong to an open file description and the kernel keeps them: those of a process that was killed are
gone with it, so no count is ever left over; and since a lock is taken in the kernel, whoever has taken a
shared one and then finds the generation that it was told of has a segment that cannot be recycled under it.

A write that was left for the store (`leaving`) has to outlive its writer, whose lock does not: so line 0
names its segment, which is *pledged* until the store has taken it, or has noted that the writer is gone.

The file is sparse and grows by doubling its length, so that a mapping of it lasts. Where the system has no
such locks (they are Linux's) or no ``/dev/shm``, there are no arenas, and values travel in the messages.
"""

from __future__ import annotations

import contextlib
import errno
import fcntl
import io
import os
import stat
import struct
import time
import zlib
from collections.abc import Callable, Iterator
from functools import partial
from typing import NamedTuple

from cloudburst_runtime.shell.brief import CALLS, exists

ROOT = "/dev/shm"
LINK = "runtime"
FURTHER = "+"
SPILLED = FURTHER + "spilled"
MAGIC = 0x43425F4152454E41
TABLE_BYTES = 1 << 20
FILE_BYTES_MIN = 1 << 30
"""How long a new file is; it takes memory only where it was written."""

ABANDONED_SECONDS = 30.0
"""A directory without a runtime's name in it is somebody's who is making it, unless it is older."""

_SETLK = getattr(fcntl, "F_OFD_SETLK", None)
_lock = struct.Struct("hhqqi0q")  # struct flock
_line = struct.Struct("=QQQQ")
_pledge = struct.Struct("=Q")
_PLEDGE_AT = _line.size - _pledge.size


class Line(NamedTuple):
    """A segment in the table."""

    generation: int
    offset: int
    size: int


ORPHANED = Line(MAGIC, 1, 0)
"""Line 0 of a file whose writer is gone; nothing is pledged there."""
ALL = 0
"""As the number of segments to lock."""


# ---------------------------------------------------------------- directories


def directory_name(runtime: str) -> str:
    """The name of the directory for the arenas of the runtime in ``runtime``."""
    path = os.path.abspath(runtime)
    return f"{_prefix()}{os.path.basename(path)}-{zlib.crc32(os.fsencode(path)):08x}"


def _prefix() -> str:
    return f"cloudburst-nb-{os.getuid()}-"


def make_directory(runtime: str) -> None:
    """Make the directory for a runtime's arenas; where that is not possible there will be none."""
    if _SETLK is None or not os.path.isdir(ROOT):
        return
    path = os.path.join(ROOT, directory_name(runtime))
    with contextlib.suppress(OSError):
        os.mkdir(path, 0o700)
        os.symlink(os.path.abspath(runtime), os.path.join(path, LINK))


def keep(runtime: str) -> list[int]:
    """Descriptors that keep a runtime's directory and that of its arenas from being cleaned up, while open.

    Neither `sweep` nor systemd-tmpfiles removes a directory that is locked.
    """
    kept = []
    for path in (runtime, os.path.join(ROOT, directory_name(runtime))):
        with contextlib.suppress(OSError):
            kept.append(os.open(path, os.O_RDONLY))
            fcntl.flock(kept[-1], fcntl.LOCK_SH)
    return kept


def remove_directory(runtime: str) -> None:
    """Remove a runtime's arenas. What processes have mapped they keep."""
    _remove(os.path.join(ROOT, directory_name(runtime)))


def remove_runtime(directory: str) -> None:
    """Remove a runtime's directory: its arenas first, for their name follows from it."""
    for arena in others(directory_name(directory) + "/"):
        orphan(arena)  # or whoever keeps an array would keep what is pledged
    remove_directory(directory)
    _remove(directory)


def _remove(path: str) -> None:
    import shutil  # with all that it can compress: nobody is to start later for that

    shutil.rmtree(path, ignore_errors=True)


def is_reachable(runtime: str) -> bool:
    """Whether this process sees the arenas of that runtime: it may run on another host, or in a container."""
    return os.path.isdir(os.path.join(ROOT, directory_name(runtime)))


def sweep() -> None:
    """Remove the arenas of this user's runtimes that have no directory any more, unless they are kept.

    That of a runtime with a ``/tmp`` of its own, as services have, is there without being seen.
    """
    with contextlib.suppress(OSError):
        for name in os.listdir(ROOT):
            if name.startswith(_prefix()) and _is_abandoned(os.path.join(ROOT, name)):
                _remove(os.path.join(ROOT, name))


def _is_abandoned(path: str) -> bool:
    try:
        return not os.path.exists(os.readlink(os.path.join(path, LINK))) and not is_kept(path)
    except OSError:
        return time.time() - os.lstat(path).st_mtime > ABANDONED_SECONDS


def is_kept(directory: str) -> bool:
    """Whether somebody has it from `keep`."""
    try:
        fd = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)
        try:
            fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
        finally:
            os.close(fd)
    except OSError as error:
        return isinstance(error, BlockingIOError)
    return False


# ---------------------------------------------------------------- files


def create(runtime: str, name: str, file: int = 0) -> tuple[str, int]:
    """Create a file of the arena of the process ``name``; what a `Shared` calls it, and a descriptor.

    Raises
    ------
    OSError
        If there can be none.
    """
    arena = f"{directory_name(runtime)}/{name}" + (f"{FURTHER}{file}" if file else "")
    fd = os.open(_path(arena), os.O_RDWR | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC | os.O_NOFOLLOW, 0o600)
    try:
        os.ftruncate(fd, FILE_BYTES_MIN)
        os.pwrite(fd, _line.pack(MAGIC, 0, 0, 0), 0)
        if not lock(fd, 0, fcntl.F_WRLCK):
            raise OSError(errno.ENOLCK, "no locks on shared memory")
        lock(fd, 0, fcntl.F_UNLCK)
    except OSError:
        os.close(fd)
        unlink(arena)
        raise
    return arena, fd


def open_arena(arena: str, flags: int = os.O_RDONLY) -> int:
    """A descriptor of somebody's arena.

    Raises
    ------
    OSError
        If it is gone, or is none of ours.
    """
    fd = os.open(_path(arena), flags | os.O_CLOEXEC | os.O_NOFOLLOW | os.O_NONBLOCK)
    try:
        info = os.fstat(fd)
        ours = stat.S_ISREG(info.st_mode) and info.st_uid == os.getuid()
        if not ours or info.st_size < TABLE_BYTES or read_line(fd, 0)[0] != MAGIC:  # it may be made just now
            raise PermissionError(errno.EPERM, "not an arena", arena)
    except BaseException:
        os.close(fd)
        raise
    return fd


def finder(arena: str) -> Callable[[], bool]:
    """What tells quickly whether others can still open an arena: somebody may empty ``/dev/shm``."""
    return partial(exists, os.fsencode(_path(arena)))


def _path(arena: str) -> str:
    """Where an arena lies. Its name may come from a message, and must not lead elsewhere."""
    directory, _, name = arena.partition("/")
    if not directory.startswith(_prefix()) or "/" in name or name in ("", ".", "..", LINK):
        raise PermissionError(errno.EPERM, "not the name of an arena", arena)
    return os.path.join(ROOT, directory, LINK if SPILLED in name else "", name)


@contextlib.contextmanager
def opened(arena: str) -> Iterator[int]:
    """A descriptor of somebody's arena, for writing too, with locks of its own."""
    fd = open_arena(arena, os.O_RDWR)
    try:
        yield fd
    finally:
        os.close(fd)


def reopened(fd: int) -> io.FileIO:
    """The same of a file that is open for reading, and may have no name any more."""
    return open(f"/proc/self/fd/{fd}", "r+b", buffering=0)


def orphan(arena: str) -> None:
    """Note in a file that its writer is gone."""
    with contextlib.suppress(OSError), opened(arena) as fd:
        write_line(fd, 0, ORPHANED)


def orphan_open(fd: int) -> None:
    """The same of one that is open here."""
    with contextlib.suppress(OSError), reopened(fd) as again:
        write_line(again.fileno(), 0, ORPHANED)


def is_orphaned(fd: int) -> bool:
    """Whether that was noted."""
    return read_line(fd, 0) == ORPHANED


def unlink(arena: str) -> None:
    """Remove an arena's file; who has it open keeps it."""
    with contextlib.suppress(OSError):
        os.unlink(_path(arena))


def others(arena: str) -> list[str]:
    """The arenas beside this one."""
    directory, _, own = arena.partition("/")
    names = []
    with contextlib.suppress(OSError):
        names += os.listdir(os.path.join(ROOT, directory))
        names += [name for name in os.listdir(os.path.join(ROOT, directory, LINK)) if SPILLED in name]
    return [f"{directory}/{name}" for name in sorted(names) if name not in (own, LINK)]


def with_further(arena: str) -> list[str]:
    """The first file of an arena, and those in which it goes on."""
    return [arena, *(other for other in others(arena) if other.startswith(arena + FURTHER))]


def taken() -> int:
    """Bytes of all that is in shared memory, whosever it is; 0 if the system does not say."""
    with contextlib.suppress(OSError):
        return _of_system(ROOT)[0]
    return 0


def _of_system(directory: str) -> tuple[int, int]:
    """Bytes that are taken in its file system, and bytes that are free."""
    system = os.statvfs(directory)
    return (system.f_blocks - system.f_bfree) * system.f_frsize, system.f_bavail * system.f_frsize


def usage(arena: str) -> tuple[int, int]:
    """Bytes that all arenas beside and including this one take, and bytes that are free."""
    directory = os.path.dirname(_path(arena))
    used = 0
    with os.scandir(directory) as entries:
        for entry in entries:
            with contextlib.suppress(FileNotFoundError):
                used += entry.stat(follow_symlinks=False).st_blocks * 512
    return used, _of_system(directory)[1]


def usage_at_most(arena: str) -> tuple[int, int]:
    """As `usage`, but with all else that is in that file system: that takes no look at each file."""
    used, free = _of_system(os.path.dirname(_path(arena)))
    if not used:  # though an arena has its table: this system does not count
        return usage(arena)
    return used, free


# ---------------------------------------------------------------- the table and the locks


def read_line(fd: int, segment: int) -> Line:
    """A segment's line; zeroes for a segment that never was."""
    data = CALLS.pread(fd, _line.size, segment * _line.size)
    return Line(*_line.unpack(data)[:3])


def lines(fd: int) -> Iterator[tuple[int, Line]]:
    """All segments that there are, by number."""
    table = os.pread(fd, TABLE_BYTES, _line.size)
    for number, (*line, _) in enumerate(_line.iter_unpack(table[: len(table) // _line.size * _line.size]), 1):
        if not line[2]:
            return
        yield number, Line(*line)


def write_line(fd: int, segment: int, line: Line) -> None:
    """Write a segment's line; the caller has its exclusive lock."""
    CALLS.pwrite(fd, _line.pack(*line, 0), segment * _line.size)


def pledge(fd: int, segment: int) -> None:
    """Name the segment that nobody else is to discard, or with 0 none; the caller is the file's writer."""
    CALLS.pwrite(fd, _pledge.pack(segment), _PLEDGE_AT)


def pledged(fd: int) -> int:
    """Which that is."""
    return int(_pledge.unpack(CALLS.pread(fd, _pledge.size, _PLEDGE_AT))[0])


def seize(fd: int, segment: int) -> bool:
    """Take the exclusive lock on a segment of anybody's, unless that is held or pledged.

    The lock alone would keep the store from holding it; and it may be pledged just before that is taken.
    """
    if pledged(fd) == segment or not lock(fd, segment, fcntl.F_WRLCK):
        return False
    if pledged(fd) == segment:
        lock(fd, segment, fcntl.F_UNLCK)
        return False
    return True


def lock(fd: int, segment: int, kind: int, count: int = 1) -> bool:
    """Take (``F_RDLCK``, ``F_WRLCK``) or give up (``F_UNLCK``) a lock; False if another is in the way.

    Raises
    ------
    OSError
        If the system cannot lock at all.
    """
    assert _SETLK is not None
    try:
        CALLS.fcntl(fd, _SETLK, _lock.pack(kind, os.SEEK_SET, segment, count, 0))
    except (BlockingIOError, PermissionError):  # both mean this
        return False
    return True
