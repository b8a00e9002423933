"""What this process holds of shared memory: mappings, and the locks behind each `Shared`.

Law: a segment's lock is taken before its generation is looked at, and given up after the last object that
may look into the segment is gone. A `Hold` is that object: a `Shared` refers to it, and so does each view.

A hold may end anywhere, in any thread, in the middle of anything; so its end runs no code of ours, not even
in an interrupted function: the weak reference that watches it is appended to a queue, and the loop gives up
the locks when it comes by (`Holding.settle`). A loop that sleeps is woken by `returning`, after a while: a
hold that ends rings its bell, too.
"""

from __future__ import annotations

import errno
import fcntl
import math
import mmap
import os
import sys
import threading
import weakref
from collections import deque
from collections.abc import Callable
from typing import Any

from cloudburst_runtime.imported import imported
from cloudburst_runtime.shared import Installed, Shared, spans
from cloudburst_runtime.shell import arena_file, backing, spare_files, threads
from cloudburst_runtime.shell.brief import CALLS
from cloudburst_runtime.shell.descriptors import is_shortage
from cloudburst_runtime.shell.returning import Returning, prune
from cloudburst_runtime.steady import monotonic

RELEASED_MAX = 100_000
"""So many segments that were let go of are remembered; `returning` forgets them every second or two."""

DESCRIPTORS_PER_ARENA = 4
"""A file that is read takes two, and as many are left for all else."""

COPIED_BYTES_MAX = 1 << 20
"""So much is rather copied than NumPy imported for a view of it."""

READ_BYTES_MAX = 1 << 30
"""The system reads less than 2 GB at a time."""


class Mapped:
    """One arena as a reader has it: a descriptor, a mapping once it is needed, and counts of holds."""

    __slots__ = ("arena", "counts", "fd", "is_left", "map")

    def __init__(self, arena: str) -> None:
        self.arena = arena
        self.fd = arena_file.open_arena(arena)
        self.counts: dict[int, int] = {}
        self.map: mmap.mmap | None = None
        self.is_left = False
        """Whether a connection to its runtime has ended, and so that may have, too."""

    def acquire(self, segment: int, generation: int) -> bool:
        """Hold a segment once more, if it still is of that generation."""
        count = self.counts.get(segment, 0)
        if not count and not arena_file.lock(self.fd, segment, fcntl.F_RDLCK):
            return False
        if arena_file.read_line(self.fd, segment).generation != generation:
            if not count:
                arena_file.lock(self.fd, segment, fcntl.F_UNLCK)
            return False
        self.counts[segment] = count + 1
        return True

    def release(self, segment: int) -> bool:
        """Hold a segment once less; True if it is no longer held."""
        self.counts[segment] -= 1
        if self.counts[segment]:
            return False
        del self.counts[segment]
        arena_file.lock(self.fd, segment, fcntl.F_UNLCK)
        return True

    def held_again(self) -> int:
        """A descriptor with locks of its own on all that is held."""
        fd = os.open(f"/proc/self/fd/{self.fd}", os.O_RDONLY | os.O_CLOEXEC)
        for segment in self.counts:
            arena_file.lock(fd, segment, fcntl.F_RDLCK)
        return fd

    def memory(self, offset: int, size: int) -> tuple[mmap.mmap, int]:
        """A mapping that has this range of the file, and where in the mapping it begins."""
        if self.map is None or len(self.map) < offset + size:  # the file only ever grows
            length = backing.to_map(os.fstat(self.fd).st_size, offset + size)
            try:
                self.map = backing.mapped(self.fd, length, mmap.ACCESS_READ)
            except OSError:  # the address space is limited, and used up
                begin = offset // mmap.ALLOCATIONGRANULARITY * mmap.ALLOCATIONGRANULARITY
                length = offset + size - begin
                return mmap.mmap(self.fd, length, access=mmap.ACCESS_READ, offset=begin), offset - begin
        return self.map, offset

    def read(self, offset: int, size: int) -> memoryview:
        """A read-only copy of this range of the file, which takes no further descriptor."""
        copy = memoryview(bytearray(size))
        for at in range(0, size, READ_BYTES_MAX):
            os.preadv(self.fd, [copy[at : at + READ_BYTES_MAX]], offset + at)
        return copy.toreadonly()

    def is_over(self) -> bool:
        """Whether nothing new will lie there: its writer is gone, or the file was removed. The writer pledges
        before it looks for the file, and we look first: so one of us notices."""
        return arena_file.is_orphaned(self.fd) or (self.is_removed() and not arena_file.pledged(self.fd))

    def is_removed(self) -> bool:
        """Whether the file has no name any more."""
        return os.fstat(self.fd).st_nlink == 0

    def prune(self) -> None:
        """If the file was removed, give back what is not held: a small array would keep all of it."""
        if self.is_removed():
            prune(self.fd)

    def close(self) -> None:
        """Close the descriptor; views keep the mapping."""
        self.map = None
        os.close(self.fd)


class Hold:
    """A hold on one segment."""

    __slots__ = ("__weakref__", "mapped")

    def __init__(self, mapped: Mapped) -> None:
        self.mapped = mapped

    def views(self, offset: int, lengths: list[int]) -> list[memoryview]:
        """Read-only views of the buffers that lie there; each of them keeps this hold, or is a copy."""
        starts, size = spans(lengths)
        places = list(zip(starts, lengths, strict=True))
        try:
            memory, begin = self.mapped.memory(offset, size)
            if self.copies(sum(lengths)):
                return [memoryview(memory[begin + at : begin + at + length]) for at, length in places]
            from cloudburst_runtime.shell.window import window  # not every client has NumPy loaded
        except (OSError, ImportError) as error:  # a mapping takes a descriptor, and so does an import
            if not is_shortage(error):
                raise
            return [self.mapped.read(offset + at, length) for at, length in places]
        return [window(memory, begin + at, length, self) for at, length in places]

    def copies(self, nbytes: int) -> bool:
        """Whether the views of so many bytes are copies."""
        return nbytes <= COPIED_BYTES_MAX and "numpy" not in sys.modules


def map_privately(shared: Shared) -> tuple[mmap.mmap, list[memoryview]] | None:
    """A private mapping of one segment, which keeps the hold on it, and the buffers in that.

    Each is of an array that has just its bytes, as a copy is: user code may ask for their ``obj``.
    """
    hold, numpy = shared.held, imported("numpy", "frombuffer")
    if not isinstance(hold, Hold) or numpy is None:
        return None
    starts, size = spans(shared.lengths)
    try:
        mapping, begin = backing.private(hold.mapped.fd, shared.offset, size)
    except OSError:  # no room for a mapping: perhaps there is for a copy
        return None
    mapping.hold = hold
    places = zip(starts, shared.lengths, strict=True)
    return mapping, [memoryview(numpy.frombuffer(mapping, "B", length, begin + at)) for at, length in places]


def private_views(shared: Shared) -> list[memoryview] | None:
    """The buffers of `map_privately`; the mapping ends with them."""
    made = map_privately(shared)
    return made and made[1]


class _End(weakref.ref[Hold]):
    """Watches a hold; what is queued when it has ended."""

    __slots__ = ("bell", "generation", "mapped", "segment")
    mapped: Mapped
    segment: int
    generation: int
    bell: weakref.ref[Hold]


class Holding:
    """All that this process holds. There is one, `HOLDING`, whatever runtimes the process is connected to."""

    def __init__(self) -> None:
        self.ended: deque[Any] = deque()
        """Holds that have ended and are not settled."""
        self.on_release: Callable[[list[tuple[str, int]]], None] | None = None
        """Told of the segments, by arena, that this process holds no longer."""
        self.on_open: Callable[[], None] = lambda: None
        """Called when an arena is first looked into."""
        self.lend: Callable[[Shared], list[memoryview] | None] = private_views
        """Makes what `private` gives."""
        self.bell: threads.Queue[Any] = threads.Queue()
        """Gets something when a hold has ended: whoever waits for it wakes up, without any code of ours; and
        when its segment was let go of."""
        self.released: deque[tuple[str, int, int]] = deque(maxlen=RELEASED_MAX)
        """Arena, number and generation of segments that this process has let go of, for `returning`."""
        self.arenas_max: float = math.inf
        """What lies in more arenas than these cannot be reached."""
        self._lock = threading.Lock()
        self._arenas: dict[str, Mapped] = {}
        self._ends: set[_End] = set()
        self._for_child: list[int] = []

    def hold(self, shared: Shared) -> Hold | None:
        """Hold what ``shared`` names; None if it is no longer there, or cannot be reached."""
        with self._lock:
            began = monotonic()
            try:
                mapped = self._arenas.get(shared.arena) or self._open(shared.arena)
                if not mapped.acquire(shared.segment, shared.generation):
                    return None
            except (OSError, ValueError):  # gone, too many files, a name that is none
                return None
            hold = Hold(mapped)
            end = _End(hold, self.ended.append)
            end.mapped, end.segment, end.generation = mapped, shared.segment, shared.generation
            end.bell = weakref.ref(hold, self.bell.put)
            self._ends.add(end)
            CALLS.note(began)
            return hold

    def private(self, shared: Shared) -> list[memoryview] | None:
        """As `Shared.private`."""
        return self.lend(shared) if backing.may_be_private() else None

    def settle(self) -> None:
        """Give up the locks of the holds that have ended."""
        with self._lock:
            released = self._settle()
        if released and self.on_release is not None:
            self.on_release(released)

    def leave(self, runtime: str) -> None:
        """A connection to this runtime has ended: keep only what somebody here looks into."""
        self.settle()
        prefix = arena_file.directory_name(runtime) + "/"
        with self._lock:
            for mapped in [mapped for arena, mapped in self._arenas.items() if arena.startswith(prefix)]:
                if mapped.counts:
                    mapped.is_left = True
                    mapped.prune()
                else:
                    self._arenas.pop(mapped.arena).close()

    def orphan_removed(self, runtime: str, name: str) -> None:
        """A process is gone, and the store has all that it left: note that in its files without a name."""
        first = f"{arena_file.directory_name(runtime)}/{name}"
        with self._lock:
            for mapped in list(self._arenas.values()):
                if mapped.arena.partition(arena_file.FURTHER)[0] == first and mapped.is_removed():
                    arena_file.orphan_open(mapped.fd)
                    if not mapped.counts:
                        self._close_if_over(mapped.arena)

    def segments(self, arena: str) -> dict[int, int]:
        """The segments of an arena that this process holds, with the number of holds."""
        with self._lock:
            mapped = self._arenas.get(arena)
            return {} if mapped is None else dict(mapped.counts)

    def _open(self, arena: str) -> Mapped:
        for name in [name for name, mapped in self._arenas.items() if not mapped.counts]:
            self._close_if_over(name)
        if len(self._arenas) >= self.arenas_max:
            raise OSError(errno.EMFILE, "too many arenas are open")
        mapped = self._arenas[arena] = Mapped(arena)
        self.on_open()
        return mapped

    def _settle(self) -> list[tuple[str, int]]:
        released, left = [], {}
        while self.ended:
            end: _End = self.ended.popleft()
            self._ends.discard(end)
            if not end.mapped.release(end.segment):
                continue
            released.append((end.mapped.arena, end.segment))
            self.released.append((end.mapped.arena, end.segment, end.generation))
            self.bell.put(None)
            if not end.mapped.counts:
                self._close_if_over(end.mapped.arena)
            elif end.mapped.is_left:
                left[end.mapped.arena] = end.mapped
        for mapped in left.values():
            if mapped.counts:
                mapped.prune()
        return released

    def _close_if_over(self, arena: str) -> None:
        if self._arenas[arena].is_over():
            self._arenas.pop(arena).close()

    # ------------------------------------------------------------ forks

    def before_fork(self) -> None:
        """The child has our views, too: what is held now gets locks that last as long as it lives."""
        self.settle()  # what was dropped just now is not to be held for a pool of processes
        self._lock.acquire()
        for mapped in self._arenas.values():
            if mapped.counts:
                try:
                    self._for_child.append(mapped.held_again())
                except OSError:  # too many files: then we hold it for the child, as long as we live
                    for segment in mapped.counts:
                        mapped.counts[segment] += 1

    def after_fork_in_parent(self) -> None:
        """Go on."""
        while self._for_child:
            os.close(self._for_child.pop())
        self._lock.release()

    def after_fork_in_child(self) -> None:
        """Begin anew. What is held so far is left alone: the locks behind it are the parent's, too."""
        for fd in self._for_child:
            backing.keep_open(fd)
        self._arenas, self._ends, self._for_child = {}, set(), []
        self.ended.clear()
        self.released.clear()
        self.bell = threads.Queue()  # the parent's thread waits at the other one
        self._lock.release()


HOLDING = Holding()
RETURNING = Returning(HOLDING)


def as_store() -> None:
    """Let a store reach shared memory, but no more arenas than it has descriptors for: it keeps those of
    writers that are gone, and who reads from it gets them, too. Further writers send their bytes.

    From now on it has `spare_files`, too.
    """
    install()
    HOLDING.arenas_max = os.sysconf("SC_OPEN_MAX") // DESCRIPTORS_PER_ARENA
    spare_files.put_aside()  # afterwards: it raises the limit, and readers keep the lower one


def install() -> None:
    """Let this process reach shared memory: to be called by each process that receives values."""
    if Installed.memory is None:
        Installed.memory = HOLDING
        HOLDING.on_open = RETURNING.start
        os.register_at_fork(
            before=HOLDING.before_fork,
            after_in_parent=HOLDING.after_fork_in_parent,
            after_in_child=HOLDING.after_fork_in_child,
        )
        os.register_at_fork(after_in_child=RETURNING.after_fork_in_child)
