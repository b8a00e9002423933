"""The large arguments of a client on another host: each crosses the link once, however many calls get it.

Law: a *deposit* is sent before the first call that names it, and released after the last that could. The
link keeps that order, so nothing is asked or waited for. The gateway's side is `depot`.

To the rest of a client a deposit is a `Shared` as any other: one of no arena, whose segment is its number.
"""

from __future__ import annotations

import itertools
import weakref
from collections import OrderedDict, deque
from collections.abc import Callable
from typing import Any

from cloudburst_runtime.messages import Call, Calls
from cloudburst_runtime.shared import ALIGNMENT_BYTES, Shared, spans
from cloudburst_runtime.shell.holding import HOLDING, RETURNING
from cloudburst_runtime.shell.memory import check
from cloudburst_runtime.shell.repeats import APART_BYTES_MIN, CROWD_MIN, KNOWN_MAX, Once, Section, Seen
from cloudburst_runtime.values import Value

LINK_APART_BYTES_MIN = 1 << 16
"""A link is slower than a copy, so that smaller buffers are worth being by themselves."""

_numbers = itertools.count(1)
"""For all clients of this process: a recording tells contents by where they lie."""


def deposited_in(message: Call | Calls) -> list[tuple[Value, tuple[Shared, ...]]]:
    """The values in a message of such a client that are in deposits, each with these."""
    found = []
    for args in message.args if isinstance(message, Calls) else [message.args]:
        if args.inline or args.value.shared is not None:
            values = [args.value, *(inline.value for inline in args.inline)]
            found += [(each, each.shared.parts or (each.shared,)) for each in values if each.shared]
    return found


class Private:
    """Buffers in the memory of this process, laid out as in a segment.

    Examples
    --------
    >>> [*map(bytes, Private.of([memoryview(b"abc"), memoryview(b"d")]).views(0, [3, 1]))]
    [b'abc', b'd']
    """

    def __init__(self, data: bytes) -> None:
        self._data = memoryview(data)

    @classmethod
    def of(cls, buffers: list[memoryview]) -> Private | None:
        """A copy of these; None if there is no memory for it."""
        padded = [
            piece for each in buffers for piece in (each, memoryview(bytes(-len(each) % ALIGNMENT_BYTES)))
        ]
        try:
            check(sum(map(len, buffers)))
            return cls(b"".join(padded[:-1]))
        except MemoryError:
            return None

    def views(self, offset: int, lengths: list[int]) -> list[memoryview]:
        """As of a hold on a segment."""
        places = zip(spans(lengths)[0], lengths, strict=True)
        return [self._data[offset + at : offset + at + length] for at, length in places]

    def copies(self, nbytes: int) -> bool:
        """They never are."""
        return False


class Deposits(Once):
    """Those of one client. Calls hold theirs; what comes again after its calls have ended is kept, too.

    Parameters
    ----------
    section
        As of `Once`.
    kept_bytes_max
        How much of that is kept, here and so at the gateway; what was used longest ago goes first.
    """

    _expected = CROWD_MIN

    def __init__(self, section: Section, kept_bytes_max: int) -> None:
        super().__init__(section)
        self._kept: OrderedDict[Seen, Shared] = OrderedDict()
        self._kept_bytes = 0
        self._kept_bytes_max = kept_bytes_max

    def apart(self, value: Value, bytes_min: int = LINK_APART_BYTES_MIN) -> Value | None:
        """As of `Once`; if that makes too many parts, only the larger ones."""
        return super().apart(value, bytes_min) or super().apart(value, APART_BYTES_MIN)

    def written(self, value: Value, soon: Callable[[], None], bytes_min: int) -> Value | None:
        """As of `Once`."""
        lengths = [*map(len, value.buffers)]
        if sum(lengths) < bytes_min or (copy := Private.of(value.buffers)) is None:
            return None
        return Value(value.data, [], Shared.deposit(next(_numbers), lengths, copy))

    def _used(self, seen: Seen, shared: Shared) -> None:
        if not seen.recurs or shared.nbytes > self._kept_bytes_max:
            return
        with self._section():
            former = self._kept.pop(seen, None)
            self._kept[seen] = shared
            self._kept_bytes += shared.nbytes - (0 if former is None else former.nbytes)
            while self._kept_bytes > self._kept_bytes_max or len(self._kept) > KNOWN_MAX:
                self._kept_bytes -= self._kept.popitem(last=False)[1].nbytes

    def close(self) -> None:
        """Keep nothing: futures keep a client that is closed."""
        self._kept, self._kept_bytes, self._kept_bytes_max = OrderedDict(), 0, 0


class _End(weakref.ref[Shared]):
    """Watches a deposit. As with a hold, its end runs no code of ours (`holding`)."""

    __slots__ = ("bell", "number")
    number: int
    bell: weakref.ref[Shared]


class Sent:
    """The deposits that a gateway has.

    Parameters
    ----------
    ended
        Gets something for each that nobody here holds any more.
    """

    def __init__(self, ended: deque[Any]) -> None:
        self._ended = ended
        self._ends: dict[int, _End] = {}

    def __contains__(self, deposit: Shared) -> bool:
        return deposit.segment in self._ends

    def add(self, deposit: Shared) -> None:
        """It was sent."""
        assert not deposit.offset, "only results are taken apart, and they are no deposits"
        end = _End(deposit, self._ended.append)
        end.number, end.bell = deposit.segment, weakref.ref(deposit, HOLDING.bell.put)
        self._ends[end.number] = end
        RETURNING.start()

    def release(self) -> int:
        """The number of one that has ended."""
        return self._ends.pop(self._ended.popleft().number).number
