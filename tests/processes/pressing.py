"""The clients of the stress on a full arena: processes that write, keep and check arrays when they are told.

Law: a client takes one step for each order, and lets go of all that it may before it answers. So the order of
the steps is the test's, not the machine's. Which steps make a stress is not known here.

Each array is full of a number that follows from its key. So whoever has one can tell it from that of another
key, from one that is half written, and from memory that was given back, which reads as zeroes.
"""

from __future__ import annotations

import ast
import fcntl
import gc
import os
import sys
import zlib

import numpy as np

import cloudburst_nb as cb
from cloudburst_runtime.shared import Shared
from cloudburst_runtime.shell import arena, arena_file
from cloudburst_runtime.shell.holding import HOLDING, RETURNING
from tests.processes.watching import Script, eventually

COUNT = 25_000
"""So many numbers has an array, unless it says otherwise."""

FILLED_MAX = 1_000
"""So many are far more than the arenas of the stress have room for."""


def array_of(key: str, count: int = COUNT) -> np.ndarray:
    return np.full(count, zlib.crc32(key.encode()) + 1)


def is_of(key: str, array: np.ndarray) -> bool:
    return bool(array.size and (array == array_of(key, 1)).all())


class Actor(Script):
    """A client in a process of its own, which takes the `Steps` that it is told to."""

    def __init__(self, address: str) -> None:
        super().__init__(f"from {__name__} import serve; serve({address!r})")

    def __call__(self, *order):
        """Have a step taken, by its name and arguments; what it gives."""
        self.process.stdin.write(f"{order!r}\n")
        self.process.stdin.flush()
        return ast.literal_eval(self.line())


def serve(address: str) -> None:
    """Be an `Actor`."""
    arena.RECLAIM_SECONDS = 0.0  # else it depends on the clock whether a full arena takes from others
    RETURNING.start = lambda: None  # nor is a clock to say when memory is given back
    steps = Steps(cb.connect(address))
    gc.freeze()  # or each collection would take longer than the step
    while line := sys.stdin.readline():
        name, *arguments = ast.literal_eval(line)
        answer = getattr(steps, name)(*arguments)
        gc.collect()
        HOLDING.settle()
        print(repr(answer))


class Steps:
    """What an `Actor` can do."""

    def __init__(self, client) -> None:
        self._client = client
        self._kept = {}
        self._children = {}

    def _shared(self, key):
        [lattice] = self._client._shell.store("read", [key])
        return lattice.value.shared

    # ------------------------------------------------------------ writing

    def keep_to(self, place):
        """Write to "memory" alone from now on, or to "disk"."""
        own = self._client._shell.arena
        {"memory": own._disk, "disk": own}[place]._fill_max = 0

    def put(self, key, count=COUNT):
        """Put the array of a key; its arena and segment, or None if there was no room."""
        array = array_of(key, count)
        self._client.put(key, array)
        array[:] = 0  # it is its owner's again, also if it went to no arena
        shared = self._shared(key)
        return shared and (shared.arena, shared.segment)

    def fill(self, prefix):
        """Put arrays until one finds no room: by then all memory that seemed free was taken. Their keys."""
        keys = [f"{prefix}/{number}" for number in range(FILLED_MAX)]
        for count, key in enumerate(keys, 1):
            if self.put(key) is None:
                return keys[:count]
        raise AssertionError("the arena does not get full")

    def delete(self, keys):
        for key in keys:
            self._client.delete(key)

    def give_back(self):
        """What a pause of some seconds does: the first look notes what was let go of, the second frees it."""
        RETURNING.look()
        RETURNING.look()

    # ------------------------------------------------------------ reading

    def wrong(self, keys):
        """Those of the keys that have another array than their own; one that is deleted has none."""
        found = {key: self._client.get(key, None) for key in keys}
        return [key for key, array in found.items() if array is not None and not is_of(key, array)]

    def missing(self, keys):
        return [key for key in keys if self._client.get(key, None) is None]

    def await_deletion(self, keys):
        """From then on its cache holds nothing of these."""
        eventually(lambda: self.missing(keys) == keys)

    def held_up(self, kind, segment, *order):
        """Take a step, but stand still right before this lock, as a process may that loses its processor.

        That is answered with "held up"; the next order, whatever it is, gets the step's own answer.
        """
        lock = arena_file.lock

        def late(*arguments):
            if arguments[1:] == (segment, kind):
                arena_file.lock = lock
                print(repr("held up"))
                sys.stdin.readline()
            return lock(*arguments)

        arena_file.lock = late
        return getattr(self, order[0])(*order[1:])

    # ------------------------------------------------------------ keeping

    def keep_whole(self, key):
        self._kept[key] = self._client.get(key)

    def keep_part(self, key):
        self._kept[key] = np.frombuffer(memoryview(self._client.get(key)[5:]), np.int64)[::3]

    def keep_named_twice(self, key):
        """A second message names the value, and its hold ends while the first goes on."""
        self.keep_whole(key)
        assert self._named_again(key, generations_ago=0).held is not None

    def keep_named_late(self, key):
        """A late message names what lay there before."""
        self.keep_whole(key)
        assert self._named_again(key, generations_ago=1).held is None, "it would be read as another value"

    def _named_again(self, key, generations_ago):
        now = self._shared(key)
        return Shared(now.arena, now.segment, now.generation - generations_ago, now.offset, now.lengths)

    def keep_in_child(self, key):
        """Only a forked process keeps it, which looks at it once the pipe is closed, and ends."""
        array, (waits, pipe) = self._client.get(key), os.pipe()
        if not (pid := os.fork()):
            try:
                os.close(pipe)
                os.read(waits, 1)
                os._exit(0 if is_of(key, array) else 1)
            finally:
                os._exit(2)
        os.close(waits)
        self._children[key] = pid, pipe

    def changed(self):
        """The keys of what was kept and is no longer as it was; nothing is kept from then on."""
        changed = [key for key, array in self._kept.items() if not is_of(key, array)]
        for key, (pid, pipe) in reversed(self._children.items()):  # a child has the pipes of earlier ones
            os.close(pipe)
            if os.waitpid(pid, 0)[1]:
                changed.append(key)
        self._kept, self._children = {}, {}
        return changed


def is_free(name: str, segment: int) -> bool:
    """Whether nobody holds this segment of an arena."""
    with arena_file.opened(name) as fd:
        return arena_file.lock(fd, segment, fcntl.F_WRLCK)
