"""Where a large value lies: what a message carries instead of the bytes.

Law: a `Shared` *is* the hold on its memory. While the object lives, what it names does not change; when the
last reference to it goes, so does the hold. So whoever stores, caches or sends a value has nothing to count:
a core that keeps an entry keeps its memory, and one that replaces the entry lets go.

This file knows neither files nor locks: the process installs a `Memory` (`shell.holding`), which is asked
whenever a `Shared` comes into being, by unpacking a message or otherwise. One that comes too late, after the
memory was given to another value, is *lost*: it says so, and its bytes cannot be had from it.
"""

from __future__ import annotations

from copy import copy
from typing import ClassVar, Protocol

import msgspec

from .errors import RuntimeUnavailable

LOST = "SharedMemoryLost"
"""The kind of the failure with which the store refuses a put whose memory it cannot reach."""

ALIGNMENT_BYTES = 64
"""Where each buffer begins, counted from the first: what NumPy likes."""


class Held(Protocol):
    """A hold on one segment: the memory does not change while this object lives."""

    def views(self, offset: int, lengths: list[int]) -> list[memoryview]:
        """Read-only views of the buffers that lie there; each of them keeps the hold, or is a copy."""
        ...

    def copies(self, nbytes: int) -> bool:
        """Whether the views of so many bytes are copies."""
        ...


class Memory(Protocol):
    """What a process reaches shared memory by."""

    def hold(self, shared: Shared) -> Held | None:
        """Hold what ``shared`` names; None if it is no longer there, or cannot be reached."""
        ...

    def private(self, shared: Shared) -> list[memoryview] | None:
        """As `Shared.private`."""
        ...


class Installed:
    """The process's memory; None where values never lie in shared memory, as in the simulator."""

    memory: ClassVar[Memory | None] = None


class Shared(msgspec.Struct, array_like=True, dict=True, weakref=True):
    """A value's buffers in shared memory, and the hold on them.

    Attributes
    ----------
    arena
        Whose memory it is: a runtime's directory of arenas, and the name of the process that wrote it.
        Empty of a `deposit`, and of one that has parts.
    segment, generation
        Which part of it, and how often that part has been given out.
    offset, lengths
        Where the first buffer begins, and how many bytes each buffer has.
    parts
        Where the buffers lie instead, if that is in several segments; only so for the arguments of calls.

    Examples
    --------
    >>> Shared("runtime/c1", 1, 1, 4096, [100, 28]).nbytes
    128
    """

    arena: str
    segment: int
    generation: int
    offset: int
    lengths: list[int]
    parts: tuple[Shared, ...] = ()

    def __post_init__(self) -> None:
        memory = Installed.memory
        if self.parts:
            holds = [part.held for part in self.parts]
            self.__dict__["_held"] = None if None in holds else holds[0]
        else:
            self.__dict__["_held"] = None if memory is None or not self.arena else memory.hold(self)

    @property
    def held(self) -> Held | None:
        """The hold; None if the value is lost."""
        held: Held | None = self.__dict__["_held"]
        return held

    @property
    def nbytes(self) -> int:
        """Size of the buffers, in bytes."""
        return sum(part.nbytes for part in self.parts) if self.parts else sum(self.lengths)

    @classmethod
    def joined(cls, parts: list[Shared]) -> Shared:
        """One that has the buffers of all these, and keeps them alive."""
        return cls("", 0, 0, 0, [], tuple(parts))

    @classmethod
    def deposit(cls, number: int, lengths: list[int], copy: Held | None) -> Shared:
        """One that only this process has, and a gateway knows by its number (`shell.deposits`)."""
        made = cls("", number, 0, 0, lengths)
        made.__dict__["_held"] = copy
        return made

    def within(self, start: int, lengths: list[int]) -> Shared:
        """One with the same hold on some of these buffers, which begin so many bytes behind the first."""
        some = copy(self)  # a new one would ask for a hold of its own
        some.offset, some.lengths = self.offset + start, lengths
        some.__dict__["_held"] = self.held
        return some

    @property
    def places(self) -> tuple[tuple[str, int, int, int, int], ...]:
        """What no other contents have: of each part its segment, and which buffers of that."""
        parts = self.parts or (self,)
        return tuple(
            (each.arena, each.segment, each.generation, each.offset, len(each.lengths)) for each in parts
        )

    def private(self) -> list[memoryview] | None:
        """Writable buffers, of which a page is copied when it is written to; None if there can be none."""
        return None if Installed.memory is None or self.parts else Installed.memory.private(self)

    def views(self) -> list[memoryview]:
        """Read-only views of the buffers; the same ones each time, unless they are copies.

        Raises
        ------
        RuntimeUnavailable
            If the value is lost.
        """
        if self.parts:
            return [view for part in self.parts for view in part.views()]
        views: list[memoryview] | None = self.__dict__.get("_views")
        if views is None:
            if self.held is None and not self.arena:
                raise RuntimeUnavailable(
                    "the runtime's host had no memory for the arguments of this call: make fewer such calls "
                    "at a time, make room in its /dev/shm, or give what many calls need by cb.ref"
                )
            if self.held is None:
                raise RuntimeUnavailable(
                    f"the shared memory {self.arena!r} no longer has this value: read its key again "
                    "or, if it is a call's result, make that call again (this process may have too many "
                    "files open to look there, or somebody has emptied /dev/shm)"
                )
            keeps = not self.held.copies(self.nbytes)
            views = self.held.views(self.offset, self.lengths)
            if keeps:
                self.__dict__["_views"] = views
        return views


def spans(lengths: list[int]) -> tuple[list[int], int]:
    """Where buffers of these lengths begin when they lie one behind the other, and where the last ends.

    Examples
    --------
    >>> spans([100, 28])
    ([0, 128], 156)
    """
    starts, end = [], 0
    for length in lengths:
        start = -(-end // ALIGNMENT_BYTES) * ALIGNMENT_BYTES
        starts.append(start)
        end = start + length
    return starts, end
