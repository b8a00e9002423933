"""Values that many calls get: each is in an arena, or a deposit, once, however many of these calls wait.

Law: what is found has the very same bytes, for its owner may have changed an array between two calls, unless
these are made while it is `unchanging`; and nothing is held by being known here.
"""

from __future__ import annotations

import threading
import weakref
from abc import ABC, abstractmethod
from collections import OrderedDict
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager
from typing import Any

from cloudburst_runtime.imported import imported
from cloudburst_runtime.shared import Shared
from cloudburst_runtime.values import Value, in_buffers, in_one_piece, with_ends_apart

TRAVELLING_BYTES_MIN = 1 << 17
"""What is read once, and then is nobody's any more, had better travel in the message if it is smaller."""

REPEATED_BYTES_MIN, REPEATS_MIN = 1 << 14, 12
"""Unless so many calls that wait together get it: each of their messages would have a copy."""

CROWD_MIN = 4
"""With so many calls under way, it is worth finding out whether they get the same."""

KNOWN_MAX = 1_024
"""So many values are remembered: a call may get hundreds of parts, and the next one the same."""

SAMPLES = 32
"""So many bytes of each buffer tell most values apart."""

COMPARED_BYTES = 1 << 16
"""Compared at a stretch: for so little the C library asks the system for no memory."""

APART_BYTES_MIN = 1 << 19
"""A buffer of this size is worth a segment of its own, which takes as long as to copy it."""
PARTS_MAX = 16
"""Arguments that would take more segments lie in one: an arena has only so many."""

Section = Callable[[], AbstractContextManager[object]]

_THREAD = threading.local()
_NEVER: tuple[object, object, list[int]] = (None, None, [])


@contextmanager
def unchanging(given: Iterable[Any]) -> Iterator[None]:
    """This thread makes calls with nothing in between but their pickling: those of these values that are
    arrays are compared only once. Not an array within one, which ``__reduce__`` may fill anew each time."""
    try:
        _THREAD.keepers = [_keeper_of(each) for each in given if _is_array(each)]
        _THREAD.spell = object() if _THREAD.keepers else None
        yield
    finally:
        _THREAD.spell, _THREAD.keepers = None, []


def runs_of(buffers: list[memoryview], bytes_min: int = APART_BYTES_MIN) -> list[list[memoryview]]:
    """Each large buffer by itself, and those between them together.

    Examples
    --------
    >>> small, large = memoryview(b"a"), memoryview(bytes(APART_BYTES_MIN))
    >>> [len(run) for run in runs_of([small, large, large, small, small])]
    [1, 1, 1, 2]
    """
    runs: list[list[memoryview]] = []
    for buffer in buffers:
        if runs and max(len(runs[-1][-1]), len(buffer)) < bytes_min:
            runs[-1].append(buffer)
        else:
            runs.append([buffer])
    return runs


class Seen:
    """What is known of values that look alike.

    Attributes
    ----------
    times
        How many were not found since one was written.
    recurs
        Whether one was written when the last one was no longer held.
    """

    __slots__ = ("_compared", "_written", "recurs", "times")

    def __init__(self) -> None:
        self.times = 0
        self.recurs = False
        self._written: weakref.ref[Shared] | None = None
        self._compared = _NEVER
        """A spell of `unchanging`, a value of `_written`, and where buffers lie that were equal to that.
        Another thread may write meanwhile."""

    def find(self, buffers: list[memoryview]) -> Shared | None:
        """Where these buffers lie, if they were written last, and somebody still holds them."""
        written = self._written
        shared = None if written is None else written()
        if shared is not None and self._has(written, shared, buffers):
            return shared
        self.times += 1
        return None

    def _has(self, written: object, shared: Shared, buffers: list[memoryview]) -> bool:
        if shared.lengths != list(map(len, buffers)):
            return False
        spell = getattr(_THREAD, "spell", None)
        addresses = _addresses(buffers) if spell and shared.nbytes >= APART_BYTES_MIN else []
        then, there, compared = self._compared
        if addresses and then is spell and there is written and addresses == compared:
            return True
        if not all(map(_are_equal, buffers, shared.views())):
            return False
        self._compared = (spell, written, addresses) if addresses else _NEVER
        return True

    def written(self, shared: Shared) -> None:
        """One of them lies there now."""
        self.recurs |= self._written is not None and self._written() is None
        self.times, self._written, self._compared = 0, weakref.ref(shared), _NEVER


class Repeats:
    """The values that calls got or gave lately; it is not thread-safe.

    Examples
    --------
    >>> repeats = Repeats()
    >>> first, other, again = (repeats.like([memoryview(data)]) for data in (b"ab", b"ac", b"ab"))
    >>> first is other, first is again
    (False, True)
    """

    def __init__(self) -> None:
        self._known: OrderedDict[int, Seen] = OrderedDict()

    def like(self, buffers: list[memoryview]) -> Seen:
        """Those that look as these buffers do."""
        # an odd stride meets each byte of a number in turn
        look = hash(tuple([(len(each), bytes(each[:: len(each) // SAMPLES | 1])) for each in buffers]))
        seen = self._known[look] = self._known.pop(look, Seen())
        if len(self._known) > KNOWN_MAX:
            self._known.popitem(last=False)
        return seen


class Once(ABC):
    """A place for the large values of calls: who gives one array to fifty calls has it there once.

    Parameters
    ----------
    section
        Makes a context in which nobody else uses this, and which no interrupt cuts short.
    usable
        Whether anything may be written.
    """

    _expected = 0
    """So many calls that may yet come count as under way."""

    def __init__(self, section: Section, usable: bool = True) -> None:
        self._section = section
        self._usable = usable
        self._repeats = Repeats()

    def arguments(self, value: Value, under_way: int) -> Value | None:
        """Those of a call that is made beside so many others, if they are better here than in its message."""
        others = under_way + self._expected
        return (self.apart(value) if others else None) or self.shared(value, crowded=others >= CROWD_MIN)

    def passed_on(self, result: Value, under_way: int) -> Value:
        """What a call has given, as another is to get it: here, if many that wait do."""
        if (
            under_way + self._expected < CROWD_MIN
            or result.shared is not None
            or result.nbytes < REPEATED_BYTES_MIN
        ):
            return result
        return self.shared(in_buffers(result), crowded=True) or result

    def shared(
        self, value: Value, soon: Callable[[], None] = lambda: None, crowded: bool = False
    ) -> Value | None:
        """The same value, which a call is to get or has given, with its buffers here; None if
        they are small, or there is no room. ``crowded``: many calls wait, and may have got it, too."""
        size = sum(map(len, value.buffers))
        if size < (REPEATED_BYTES_MIN if crowded else TRAVELLING_BYTES_MIN) or not self._usable:
            return None
        return self._once(value, soon, TRAVELLING_BYTES_MIN)

    def apart(self, value: Value, bytes_min: int = APART_BYTES_MIN) -> Value | None:
        """The same of arguments of which other calls may get only some: each large buffer lies by itself.
        None if there is nothing to part, or no room."""
        cut = with_ends_apart(value, bytes_min)
        runs = runs_of(cut.buffers, bytes_min) if self._usable else []
        if len(runs) > PARTS_MAX:
            cut = with_ends_apart(in_one_piece(value), bytes_min)
            runs = runs_of(cut.buffers, bytes_min)
        if not 1 < len(runs) <= PARTS_MAX:
            return None
        whole = self._seen(value).find(value.buffers)  # the first of many calls got them in one segment
        if whole is not None:
            return Value(value.data, [], whole)
        parts = []
        for buffers in runs:
            part = self._once(Value(b"", buffers), lambda: None, 0)
            if part is None or part.shared is None:
                return None
            parts.append(part.shared)
        return Value(cut.data, [], Shared.joined(parts))

    def _seen(self, value: Value) -> Seen:
        with self._section():
            return self._repeats.like(value.buffers)

    def _once(self, value: Value, soon: Callable[[], None], bytes_min: int) -> Value | None:
        seen = self._seen(value)
        shared = seen.find(value.buffers)
        if shared is not None:
            soon()
            self._used(seen, shared)
            return Value(value.data, [], shared)
        written = self.written(value, soon, bytes_min if seen.times < REPEATS_MIN else 0)
        if written is not None and written.shared is not None:
            seen.written(written.shared)
            self._used(seen, written.shared)
        return written

    def _used(self, seen: Seen, shared: Shared) -> None:  # noqa: B027
        """One more call gets what lies there."""

    @abstractmethod
    def close(self) -> None:
        """Its client or executor ends."""

    @abstractmethod
    def written(self, value: Value, soon: Callable[[], None], bytes_min: int) -> Value | None:
        """The same value with a copy of its buffers there; None if they have fewer bytes, or no room."""


def _addresses(buffers: list[memoryview]) -> list[int]:
    """Where each lies, if each is all of an array in memory that is `unchanging`; else nothing."""
    addresses = []
    for buffer in buffers:
        array: Any = buffer.obj
        if not _is_array(array) or array.nbytes != len(buffer):
            return []
        if not any(_keeper_of(array) is keeper for keeper in _THREAD.keepers):
            return []
        addresses.append(array.__array_interface__["data"][0])
    return addresses


def _is_array(value: Any) -> bool:
    numpy = imported("numpy", "ndarray")
    return numpy is not None and type(value) is numpy.ndarray


def _keeper_of(array: Any) -> Any:
    """The array whose memory it has: to pickle one, a view of it may be made."""
    return array.base if _is_array(array.base) else array


def _are_equal(one: memoryview, other: memoryview) -> bool:
    """Whether two buffers of one length have the same bytes. (Memoryviews compare these one by one.)"""
    return all(
        bytes(one[at : at + COMPARED_BYTES]).startswith(other[at : at + COMPARED_BYTES])
        for at in range(0, one.nbytes, COMPARED_BYTES)
    )
