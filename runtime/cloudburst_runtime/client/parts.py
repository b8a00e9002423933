"""A result of which calls get one item each.

Law: nothing is decoded here, and no buffer is copied.
"""

from __future__ import annotations

from collections.abc import Callable
from itertools import accumulate

import msgspec

from cloudburst_runtime import parted
from cloudburst_runtime.parted import Index
from cloudburst_runtime.shared import spans
from cloudburst_runtime.spelling import OUT_OF_BAND_BYTES_MIN
from cloudburst_runtime.values import NO_BUFFERS, Value, in_buffers


def as_it_is(value: Value) -> Value:
    """A result that is passed on from where it lies."""
    return value


class Pick(msgspec.Struct, gc=False):
    """An argument that is to be one item of a result: its slot, and the item's index."""

    slot: int | str
    index: Index


class Apart:
    """The items of an encoded value, each as a value by itself.

    Of what was `Parts` that is the item alone. Of anything else, and for an index that is not there, it is
    the whole, from which the item is picked where it is decoded.

    Examples
    --------
    >>> from cloudburst_runtime.values import decode, encode
    >>> Apart(encode(parted.Parts("abc"))).item(-1) == encode("c")
    True
    >>> decode(Apart(encode({"a": 1})).item("a"))
    1
    """

    __slots__ = ("_firsts", "_starts", "_table", "_value", "_whole")

    def __init__(self, value: Value) -> None:
        self._value = value
        self._table = parted.table_in(value.data) or []
        self._firsts = [0, *accumulate(count for _, count in self._table)]
        self._starts = spans(value.shared.lengths)[0] if self._table and value.shared is not None else []
        # a pickle is copied into each item, and a buffer is not; but none can be added to shared ones
        may_move = value.shared is None and len(value.data) >= OUT_OF_BAND_BYTES_MIN
        self._whole = in_buffers(value) if may_move else value

    def has(self, index: Index) -> bool:
        """Whether that item is there by itself."""
        return isinstance(index, int) and -len(self._table) <= index < len(self._table)

    def item(self, index: Index, passed_on: Callable[[Value], Value] = as_it_is) -> Value:
        """That of ``value[index]``; ``passed_on``: the whole as many calls are to get it."""
        if isinstance(index, str) or not self.has(index):
            whole = passed_on(self._whole)
            buffers = len(whole.buffers if whole.shared is None else whole.shared.lengths)
            return Value(parted.picked(whole.data, buffers, index), whole.buffers, whole.shared)
        (data, count), first = self._table[index], self._firsts[index % len(self._table)]
        shared = self._value.shared
        if shared is None or not count:
            return Value(bytes(data), self._value.buffers[first : first + count] or NO_BUFFERS)
        return Value(
            bytes(data), [], shared.within(self._starts[first], shared.lengths[first : first + count])
        )
