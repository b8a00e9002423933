"""The arena that this process writes its large values to, and the arenas of those that are gone.

Law: a segment is written only under its exclusive lock, and named to others only when it is complete. What
does not fit (the arenas' limit, a full ``/dev/shm``, more segments than the table has lines) stays in the
message: it is slower, and takes more memory; if there is none for that either, it is an error. All but large
functions `spill` to disk first.

What lies here already need not be written again (`repeats`).

`reclaim` gives memory back at once: of an arena whose process is gone, as the node drops the values that are
in it; and of all others, when an arena is full. What is free for some seconds `returning` gives back.
"""

from __future__ import annotations

import contextlib
import errno
import fcntl
import mmap
import os
from collections.abc import Callable
from functools import partial

from cloudburst_runtime.lattices import LWW, AnyLattice, Causal
from cloudburst_runtime.lattices.wrap import detached, is_view
from cloudburst_runtime.segments import SHARED_BYTES_MIN, Pool, Segment
from cloudburst_runtime.shared import Shared, spans
from cloudburst_runtime.shell import arena_file
from cloudburst_runtime.shell.arena_file import Line
from cloudburst_runtime.shell.backing import Backing, mapped, to_map
from cloudburst_runtime.shell.brief import CALLS
from cloudburst_runtime.shell.copying import Copy
from cloudburst_runtime.shell.descriptors import TO_SPARE, is_shortage, shortage
from cloudburst_runtime.shell.memory import check, spare
from cloudburst_runtime.shell.repeats import Once, Section
from cloudburst_runtime.shell.returning import bury, discard, prune
from cloudburst_runtime.steady import monotonic
from cloudburst_runtime.values import Value

RECLAIM_SECONDS = 1.0
"""How often a full arena looks for memory in the others."""

SPARE_SECONDS = 0.05
"""So long is known how much memory is left: to find out takes longer than to copy a small array."""

USED_COPIES = 2
"""So often a value must fit into what is left: who uses it has one of his own, and so has the store while it
writes it to disk."""


class _File:
    """A file of an arena, as its writer has it."""

    def __init__(self, arena: str, fd: int) -> None:
        self.arena = arena
        self.fd = fd
        self.is_there = arena_file.finder(arena)
        self.backing = Backing(fd)
        self._map: mmap.mmap | None = None

    def reach(self, segment: Segment) -> int:
        """Be long enough for the segment; returns how long that is."""
        length = before = os.fstat(self.fd).st_size
        while length < segment.offset + segment.size:
            length *= 2
        if length > before:
            os.ftruncate(self.fd, length)
        return length

    def memory(self, segment: Segment) -> mmap.mmap:
        """A mapping that has the segment."""
        end = segment.offset + segment.size
        if self._map is None or len(self._map) < end:
            self._map = mapped(self.fd, to_map(self.reach(segment), end))
        return self._map

    def close(self) -> None:
        """From now on, all that is done with it fails."""
        fd, self.fd, self._map = self.fd, -1, None
        if fd >= 0:
            os.close(fd)


class Arena(Once):
    """One process's arena; its first file is made when the first large value is put.

    Parameters
    ----------
    runtime
        The runtime's directory.
    name
        This process's peer name.
    bytes_max
        The limit on all arenas of the runtime together; None: three quarters of what there is.
    section
        Makes a context in which nobody else uses this arena, and which no interrupt cuts short.
    fill_max
        This one takes no more memory once all together have that part of the limit.

    Notes
    -----
    The methods from `recycle` on are what the pool of segments asks for.
    """

    def __init__(
        self, runtime: str, name: str, bytes_max: int | None, section: Section, fill_max: float = 1.0
    ) -> None:
        super().__init__(section, usable=bytes_max != 0)
        self._runtime = runtime
        self._name = name
        self._bytes_max = bytes_max
        self._fill_max = fill_max
        self._files: list[_File] = []
        self._pledged: _File | None = None
        self._pool: Pool | None = None
        self._reclaimed_at = 0.0
        self._spare = 0
        self._spare_until = 0.0

    def moved(self, lattice: AnyLattice, soon: Callable[[], None] = lambda: None) -> AnyLattice:
        """The same element without a view of the writer's memory: in shared memory, if it is a large
        last-writer-wins pair or causal value, or with a copy.

        ``soon`` is called when what takes long is nearly done.
        """
        if type(lattice) is LWW:
            value = lattice.value
            return LWW(lattice.stamp, lattice.writer, self._moved(value, soon)) if value.buffers else lattice
        if not is_view(lattice):
            return lattice
        if type(lattice) is Causal:
            return lattice.changed(lambda value: self._moved(value, soon) if value.buffers else value)
        return detached(lattice)

    def _moved(self, value: Value, soon: Callable[[], None]) -> Value:
        return self.written(value, soon, SHARED_BYTES_MIN) or copied(value)

    def written(self, value: Value, soon: Callable[[], None], bytes_min: int) -> Value | None:
        """As of `Once`."""
        lengths = [buffer.nbytes for buffer in value.buffers]
        starts, size = spans(lengths)
        if size < bytes_min or not self._usable:
            return None
        shared = self._write(Copy(value.buffers, starts), lengths, size, soon)
        return None if shared is None else Value(value.data, [], shared)

    def close(self) -> None:
        """Write no more. What was written stays for those who hold it."""
        self._usable = False
        for file in self._files:
            file.close()

    def disown(self) -> None:
        """In a forked child: the arena is the parent's."""
        self._usable, self._pledged = False, None

    def pledge(self, shared: Shared) -> bool:
        """Let the memory of a value that was written here outlive this process, until `redeem`; False if that
        cannot be promised. One at a time, and within a section."""
        file = next((file for file in self._files if file.arena == shared.arena), None)
        if file is None or not self._usable:
            return False
        self._pledged = file
        with contextlib.suppress(OSError):
            arena_file.pledge(file.fd, shared.segment)
            if file.is_there():
                return True
        self.redeem()
        return False

    def redeem(self) -> None:
        """What was pledged is held by another, or is not needed."""
        file, self._pledged = self._pledged, None
        if file is not None:
            with contextlib.suppress(OSError):  # it is closed
                arena_file.pledge(file.fd, 0)

    # ------------------------------------------------------------ writing

    def _write(self, copy: Copy, lengths: list[int], size: int, soon: Callable[[], None]) -> Shared | None:
        segment: Segment | None = None
        try:
            with self._section():
                segment = self._take(size)
            if segment is None:
                return None
            self._fill(segment, copy, size, soon)
            with self._section():
                written, segment = segment, None  # an interrupt at the end of the section is too late
                return self._give_out(written, lengths)
        except OSError:  # no memory after all
            return None
        except ValueError:
            if self._usable:
                raise
            return None  # another thread has closed the files
        finally:
            if segment is not None:
                copy.end()  # should this be interrupted, too, the segment is never used again
                with self._section():
                    self._give_back(segment)

    def _take(self, size: int) -> Segment | None:
        if self._pool is None:
            self._open()
        began = monotonic()
        segment = None if self._pool is None else self._pool.take(size)
        CALLS.note(began)
        if segment is not None and not self._files[segment.file].is_there():
            self._give_back(segment)
            self._give_up()
            return None
        return segment

    def _give_up(self) -> None:
        """A file was removed: who has not opened it by now would not find what is written there."""
        self._usable = False
        for file in self._files:
            prune(file.fd)

    def _open(self) -> None:
        if self._add_file():
            self._pool = Pool(self, arena_file.TABLE_BYTES)

    def _add_file(self) -> bool:
        if shortage(TO_SPARE):
            return False
        try:
            self._files.append(_File(*arena_file.create(self._runtime, self._name, len(self._files))))
        except OSError as error:
            may_pass = is_shortage(error) or error.errno in (errno.ENOSPC, errno.EDQUOT)
            if not (self._files or may_pass):
                self._usable = False
            return False
        return True

    def _fill(self, segment: Segment, copy: Copy, size: int, soon: Callable[[], None]) -> None:
        file = self._files[segment.file]
        with self._section():  # another thread may lengthen the file, too
            memory = file.memory(segment)
        if segment.resident < size:
            segment.resident = file.backing.populate(memory, segment.offset, size)
        copy.into(memory, segment.offset, soon)

    def _give_out(self, segment: Segment, lengths: list[int]) -> Shared | None:
        assert self._pool is not None
        self._pool.give_out(segment)
        arena = self._files[segment.file].arena
        shared = Shared(arena, segment.line, segment.generation, segment.offset, lengths)
        return None if shared.held is None else shared

    def _give_back(self, segment: Segment) -> None:
        """What was to be written was not: there may be memory behind parts of the segment."""
        if self._pool is not None and self._files[segment.file].fd >= 0:
            with contextlib.suppress(OSError):
                self.discard(segment)
            self._pool.give_back(segment)

    # ------------------------------------------------------------ what the pool asks for

    def recycle(self, segment: Segment) -> bool:
        """Begin the segment's next generation, if nobody holds it; locked for us from then on."""
        if segment.file == len(self._files) and not (self._usable and self._add_file()):
            return False
        fd = self._files[segment.file].fd
        if not arena_file.lock(fd, segment.line, fcntl.F_WRLCK):
            return False
        found = arena_file.read_line(fd, segment.line).generation
        if found != segment.generation:  # somebody has reclaimed its memory
            segment.resident = 0
        segment.generation = found + 1
        line = Line(segment.generation, segment.offset, segment.size)
        arena_file.write_line(fd, segment.line, line)
        return True

    def unlock(self, segment: Segment) -> None:
        """Let others hold the segment again."""
        arena_file.lock(self._files[segment.file].fd, segment.line, fcntl.F_UNLCK)

    def discard(self, segment: Segment) -> None:
        """Give the segment's memory back to the system."""
        memory = self._files[segment.file].memory(segment)
        memory.madvise(mmap.MADV_REMOVE, segment.offset, segment.size)
        segment.resident = 0

    def room(self, nbytes: int) -> bool:
        """Whether the runtime's arenas may take so many bytes more."""
        if self._has_room(nbytes):
            return True
        now = monotonic()
        if now < self._reclaimed_at + RECLAIM_SECONDS:
            return False
        self._reclaimed_at = now
        for arena in arena_file.others(self._files[0].arena):
            if (arena_file.SPILLED in arena) == (arena_file.SPILLED in self._name):  # else it makes none here
                reclaim(arena)
        return self._has_room(nbytes)

    def _has_room(self, nbytes: int) -> bool:
        """What fits if all that is in shared memory were ours, fits: only else are the files looked at, of
        which there are more the more values there are."""
        arena, fits = self._files[0].arena, partial(self._fits, nbytes)
        try:
            is_allowed = fits(*arena_file.usage_at_most(arena)) or fits(*arena_file.usage(arena))
        except OSError:  # no descriptor to look with; the pool is to give back the segment that it has locked
            return False
        return is_allowed and USED_COPIES * nbytes <= self._left(nbytes)

    def _fits(self, nbytes: int, used: int, free: int) -> bool:
        limit = (used + free) * 3 // 4 if self._bytes_max is None else self._bytes_max
        return nbytes <= free and used + nbytes <= limit * self._fill_max

    def _left(self, nbytes: int) -> int:
        """How much memory the system has left for these bytes and others; they count as taken from now on."""
        now = monotonic()
        if now >= self._spare_until or self._spare < nbytes:
            self._spare, self._spare_until = spare(), now + SPARE_SECONDS
        left = self._spare
        self._spare -= nbytes
        return left


def copied(value: Value) -> Value:
    """The same value over buffers of its own, which travel in the message.

    Raises
    ------
    MemoryError
        If there is no memory for that.
    """
    check(value.nbytes)
    return value.copied()


def reclaim(arena: str, segments: list[int] | None = None) -> list[int]:
    """Give back the memory of an arena's segments that nobody holds, whoever wrote them.

    Parameters
    ----------
    segments
        Which; None: all.

    Returns
    -------
    list[int]
        Those that somebody holds.
    """
    with contextlib.suppress(OSError), arena_file.opened(arena) as fd:
        numbers = [number for number, _ in arena_file.lines(fd)] if segments is None else segments
        return [number for number in numbers if not _reclaim_segment(fd, number)]
    return []


def _reclaim_segment(fd: int, number: int) -> bool:
    if not arena_file.seize(fd, number):
        return False
    try:
        discard(fd, number, arena_file.read_line(fd, number))
    finally:
        arena_file.lock(fd, number, fcntl.F_UNLCK)
    return True


class Heir:
    """Frees the arenas of processes that are gone: the node's part.

    Parameters
    ----------
    runtime
        The runtime's directory.
    segments
        The segments of an arena that the node holds, for the values in the store.
    """

    def __init__(self, runtime: str, segments: Callable[[str], dict[int, int]]) -> None:
        self._directory = arena_file.directory_name(runtime)
        self._segments = segments
        self._orphans: dict[str, list[int]] = {}  # what others hold there, to be tried again

    def inherit(self, name: str) -> None:
        """The process ``name`` is gone: what it has written is now ours to free."""
        for arena in arena_file.with_further(f"{self._directory}/{name}"):
            arena_file.orphan(arena)
            held = self._segments(arena)
            self._orphans[arena] = [number for number in reclaim(arena) if number not in held]
            self._bury(arena)

    def free(self, released: list[tuple[str, int]]) -> None:
        """The store has dropped the values in these segments: free what belongs to nobody any more."""
        for arena in dict.fromkeys(arena for arena, _ in released if arena in self._orphans):
            segments = [number for place, number in released if place == arena]
            self._orphans[arena] = reclaim(arena, self._orphans[arena] + segments)
            self._bury(arena)

    def _bury(self, arena: str) -> None:
        if not self._segments(arena):  # if others hold something there, it is for the last one (`returning`)
            bury(arena)
            del self._orphans[arena]
