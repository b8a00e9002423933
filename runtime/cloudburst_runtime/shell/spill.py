"""Where large arguments, results and stored values go: to shared memory, and if that is short, to disk.

Law: a spilled value is a `Shared` as any other, in an arena whose file lies in the runtime's directory. To
its readers nothing is different, and the system keeps as much of it in memory as there is room for.

In a message a value is copied several times, and then each waiting call and each cache has one of its own.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Callable
from functools import cached_property

from cloudburst_runtime.config import Config
from cloudburst_runtime.segments import SHARED_BYTES_MIN, Segment
from cloudburst_runtime.shared import Shared
from cloudburst_runtime.shell import arena_file, backing
from cloudburst_runtime.shell.arena import SPARE_SECONDS, Arena
from cloudburst_runtime.shell.copying import Copy
from cloudburst_runtime.shell.memory import spare
from cloudburst_runtime.shell.repeats import APART_BYTES_MIN, Section
from cloudburst_runtime.steady import monotonic
from cloudburst_runtime.values import Value

FILL_MAX = 1 / 3
"""Of what arenas may take: by default a quarter of the room that the disk has besides what is `_promised`."""

KEPT = arena_file.FURTHER + "kept"
"""After the name of a store: the node has an arena for functions, too."""


class _OnDisk(Arena):
    """It is not written through a mapping: a disk that fills up would end the process."""

    def __init__(self, runtime: str, name: str, config: Config, section: Section) -> None:
        super().__init__(runtime, name + arena_file.SPILLED, config.arena_bytes_max, section, FILL_MAX)
        self._config = config

    @cached_property
    def _promised(self) -> int:
        """How much of this disk the stores count on: on a full one they stall."""
        config, runtime = self._config, self._runtime
        if config.disk_bytes_max is None:
            return 0
        is_same = os.stat(config.state_dir or runtime).st_dev == os.stat(runtime).st_dev
        return config.stores_max * config.disk_bytes_max if is_same else 0

    def _fits(self, nbytes: int, used: int, free: int) -> bool:
        return super()._fits(nbytes, used, free - self._promised)

    def _fill(self, segment: Segment, copy: Copy, size: int, soon: Callable[[], None]) -> None:
        with contextlib.ExitStack() as stack:
            with self._section():  # other threads may lengthen the file, or close it and open another
                file = self._files[segment.file]
                file.reach(segment)
                stack.callback(os.close, fd := os.dup(file.fd))
            copy.into_file(fd, segment.offset)
        segment.resident = max(segment.resident, size)

    def discard(self, segment: Segment) -> None:
        """As of `Arena`. Where the file system makes no holes, the room stays taken."""
        backing.punch(self._files[segment.file].fd, segment.offset, segment.size)
        segment.resident = 0


class Spilling(Arena):
    """The `Arena` of a client, executor or store, with a second one on disk for what finds no room in it."""

    def __init__(self, runtime: str, name: str, config: Config, section: Section) -> None:
        super().__init__(runtime, name, config.arena_bytes_max, section)
        self._disk = _OnDisk(runtime, name, config, section)
        self._is_short, self._looks_at = False, 0.0
        self._refused, self._refused_until = 0, 0.0

    def written(self, value: Value, soon: Callable[[], None], bytes_min: int) -> Value | None:
        """As of `Once`. To find that there is no room takes long, so that is remembered for a moment."""
        nbytes = sum(map(len, value.buffers))
        if nbytes < bytes_min or not self._usable:
            return None
        is_full = nbytes >= self._refused and monotonic() < self._refused_until
        if is_full or (nbytes >= APART_BYTES_MIN and self._is_memory_short()):
            return self._disk.written(value, soon, bytes_min) or super().written(value, soon, bytes_min)
        if (written := super().written(value, soon, bytes_min)) is not None:
            return written
        self._refused, self._refused_until = nbytes, monotonic() + SPARE_SECONDS
        return self._disk.written(value, soon, bytes_min)

    def _is_memory_short(self) -> bool:
        """Whether more is in shared memory than the system has left: functions need some, too."""
        if (now := monotonic()) >= self._looks_at:
            self._is_short, self._looks_at = arena_file.taken() > spare(), now + SPARE_SECONDS
        return self._is_short

    def pledge(self, shared: Shared) -> bool:
        """As of `Arena`, of either."""
        return super().pledge(shared) or self._disk.pledge(shared)

    def redeem(self) -> None:
        """As of `Arena`, of either."""
        super().redeem()
        self._disk.redeem()

    def close(self) -> None:
        """As of `Arena`, of both."""
        super().close()
        self._disk.close()

    def disown(self) -> None:
        """As of `Arena`, of both."""
        super().disown()
        self._disk.disown()


def for_store(runtime: str, name: str, config: Config) -> Callable[[Value], Value | None]:
    """What a store shares its values by (`ReplicaCore.share`)."""
    arena = Spilling(runtime, name + KEPT, config, contextlib.nullcontext)
    return lambda value: arena.written(value, lambda: None, SHARED_BYTES_MIN)
