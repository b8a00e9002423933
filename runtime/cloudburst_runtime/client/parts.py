"""A result of which calls get one item each.

Law: nothing is decoded here, and no buffer is copied.
"""

from __future__ import annotations

from collections.abc import Callable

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

    __slots__ = ("_count", "_starts", "_value", "_whole")

    def __init__(self, value: Value) -> None:
        self._value = value
        self._count = parted.count_in(value.data)
        self._starts = spans(value.shared.lengths)[0] if self._count and value.shared is not None else []
        # a pickle is copied into each item, and a buffer is not; but none can be added to shared ones
        may_move = value.shared is None and len(value.data) >= OUT_OF_BAND_BYTES_MIN
        self._whole = in_buffers(value) if may_move else value

    def has(self, index: Index) -> bool:
        """Whether that item is there by itself."""
        return isinstance(index, int) and -self._count <= index < self._count

    def item(self, index: Index, passed_on: Callable[[Value], Value] = as_it_is) -> Value:
        """That of ``value[index]``; ``passed_on``: the whole as many calls are to get it."""
        if isinstance(index, str) or not self.has(index):
            whole = passed_on(self._whole)
            buffers = len(whole.buffers if whole.shared is None else whole.shared.lengths)
            return Value(parted.picked(whole.data, buffers, index), whole.buffers, whole.shared)
        data, first, last = parted.item_in(self._value.data, index % self._count)
        if first == last:
            return Value(data, NO_BUFFERS)
        if (shared := self._value.shared) is None:
            return Value(data, self._value.buffers[first:last])
        return Value(data, [], shared.within(self._starts[first], shared.lengths[first:last]))
