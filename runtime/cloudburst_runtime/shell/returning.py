"""Gives memory back to the system that was free for some seconds: the arenas' large values come and go.

Law: memory is given back under the segment's exclusive lock, so by whoever finds that nobody holds it, and
after its next generation has begun, so that its writer and late readers notice.

Segments are recycled, which is why one that is free keeps its memory at first. Nobody knows who is the last
to hold one; but each process knows what it has let go of itself, and looks at it again a pause or two
later. If others still hold it, they will look after it; if it was used again meanwhile, it is looked at
once more. So that ends when the segment is held or has no memory left, and the thread that looks sleeps for
good while nothing is let go of. The last to hold anything of a writer that is gone removes its file.

The thread takes no lock of this process while that has a loop: Python may run anybody's finalizer in it, who
waits for the runtime.

What a process held that was killed nobody has let go of: the node looks through all arenas then (`search`).
What a forked process has inherited keeps its memory after that, until it is used again or such a search.
The files of a runtime that has ended have no names: who still has one open gives back by that (`prune`).
"""

from __future__ import annotations

import contextlib
import errno
import fcntl
import os
import time
import weakref
from collections import deque
from typing import Any, Protocol

from cloudburst_runtime.shell import arena_file, backing, threads
from cloudburst_runtime.shell.arena_file import Line
from cloudburst_runtime.shell.descriptors import is_shortage

PAUSE_SECONDS = 1.5
"""Between two looks: where values come and go all the time, this thread is to be in nobody's way."""

Free = dict[tuple[str, int], int]
"""Segments that may be free, by arena and number, with the generation that they had."""


class Holds(Protocol):
    """What a process holds of shared memory (`holding.Holding`)."""

    bell: threads.Queue[Any]
    ended: deque[Any]
    released: deque[tuple[str, int, int]]

    def settle(self) -> None:
        """Give up the locks of the holds that have ended."""


class Sleeper(Protocol):
    """A loop, which gives up the locks of what is held no longer when it comes by."""

    closed: bool
    hub: Any


class Returning:
    """Looks after what this process has let go of.

    Parameters
    ----------
    holds
        What this process holds.
    """

    def __init__(self, holds: Holds) -> None:
        self._holds = holds
        self._free: Free = {}
        self._started = False
        self.loops: weakref.WeakSet[Sleeper] = weakref.WeakSet()
        """All of this process: they may sleep while a user drops arrays."""

    def start(self) -> None:
        """Begin to look, in a thread of its own, unless that was done."""
        if not self._started:  # if there are no more threads, the runtime's end gives back all
            self._started = threads.start(self._run)

    def after_fork_in_child(self) -> None:
        """The thread is the parent's, and so is what it looks after."""
        self._free = {}
        self._started = False

    def search(self, runtime: str) -> None:
        """A process is gone that may have held segments of any arena of the runtime in this directory."""
        self._holds.bell.put(arena_file.directory_name(runtime))
        self.start()

    def _run(self) -> None:
        while True:
            bell = self._holds.bell
            bell.put(bell.get())  # sleep until there is something, and leave it there
            while self._free or not bell.empty():
                time.sleep(PAUSE_SECONDS)
                if self._holds.ended or any(loop.hub.ended for loop in list(self.loops) if not loop.closed):
                    self._wake_loops()
                self.look()

    def _wake_loops(self) -> None:
        """Have the locks given up of what users have dropped while all sleep, or have ended."""
        loops = [loop for loop in list(self.loops) if not loop.closed]
        for loop in loops:
            loop.hub.wake()
        if not loops:
            self._holds.settle()

    def look(self) -> None:
        """Give back what was let go of before the last look and is still free; note what was since."""
        rung: list[Any] = []
        while not self._holds.bell.empty():
            rung.append(self._holds.bell.get())
        again = _give_back(self._free)
        for directory in {each for each in rung if type(each) is str}:
            again |= _all_segments(directory)
        while self._holds.released:
            arena, number, generation = self._holds.released.popleft()
            again[arena, number] = generation
        self._free = again


def _all_segments(directory: str) -> Free:
    found: Free = {}
    for arena in arena_file.others(f"{directory}/"):
        with contextlib.suppress(OSError), arena_file.opened(arena) as fd:
            found |= {(arena, number): line.generation for number, line in arena_file.lines(fd)}
    return found


def _give_back(free: Free) -> Free:
    """Give back what is free; returns what is to be looked at again."""
    again: Free = {}
    for arena in dict.fromkeys(arena for arena, _ in free):
        here = {segment: generation for segment, generation in free.items() if segment[0] == arena}
        try:
            with arena_file.opened(arena) as fd:
                for (_, number), generation in here.items():
                    if (now := _return_segment(fd, number, generation)) is not None:
                        again[arena, number] = now
                _bury(fd, arena)
        except (OSError, ImportError) as error:
            if is_shortage(error):  # else the arena is gone
                again |= here
    return again


def bury(arena: str) -> None:
    """Remove a file whose writer is gone, unless somebody holds a segment: he may yet name that to others."""
    with contextlib.suppress(OSError), arena_file.opened(arena) as fd:
        _bury(fd, arena)


def prune(fd: int) -> None:
    """Give back at once what nobody holds of a file that has no name any more, and is open here."""
    with contextlib.suppress(OSError), arena_file.reopened(fd) as again:
        for number, line in arena_file.lines(again.fileno()):
            _return_segment(again.fileno(), number, line.generation)


def _bury(fd: int, arena: str) -> None:
    if arena_file.is_orphaned(fd) and arena_file.lock(fd, 0, fcntl.F_WRLCK, arena_file.ALL):
        for number, line in arena_file.lines(fd):
            if _has_memory(fd, line):  # which would stay as long as anybody has the file open
                discard(fd, number, line)
        arena_file.unlink(arena)


def discard(fd: int, number: int, line: Line) -> None:
    """Begin a segment's next generation, and give its memory back; the caller has its exclusive lock."""
    arena_file.write_line(fd, number, line._replace(generation=line.generation + 1))
    backing.punch(fd, line.offset, line.size)


def _return_segment(fd: int, number: int, generation: int) -> int | None:
    """Give a segment's memory back, if it is free and was since it had this generation.

    Returns
    -------
    int | None
        The generation that it has now if it is to be looked at again; None if it has no memory, or somebody
        holds it and will let go of it: the store, if it is pledged.
    """
    line = arena_file.read_line(fd, number)
    if not _has_memory(fd, line):
        return None
    if line.generation != generation:
        return line.generation
    if not arena_file.seize(fd, number):
        return None if _is_read(fd, number) else generation
    try:
        if arena_file.read_line(fd, number).generation != generation:
            return generation
        discard(fd, number, line)
        return None
    finally:
        arena_file.lock(fd, number, fcntl.F_UNLCK)


def _has_memory(fd: int, line: Line) -> bool:
    try:
        return os.lseek(fd, line.offset, os.SEEK_DATA) < line.offset + line.size
    except OSError as error:
        if error.errno != errno.ENXIO:  # nothing from there on
            raise
        return False


def _is_read(fd: int, number: int) -> bool:
    """Whether those who hold a segment are readers; its writer may yet give it up unused."""
    is_read = arena_file.lock(fd, number, fcntl.F_RDLCK)
    if is_read:
        arena_file.lock(fd, number, fcntl.F_UNLCK)
    return is_read
