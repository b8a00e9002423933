"""A result of which calls get one item each.

Law: no code of the user's runs here, and no array is copied.
"""

from __future__ import annotations

from collections.abc import Callable
from operator import length_hint
from typing import Any

import msgspec

from cloudburst_runtime import parted, streams
from cloudburst_runtime.parted import Index
from cloudburst_runtime.shared import spans
from cloudburst_runtime.spelling import OUT_OF_BAND_BYTES_MIN
from cloudburst_runtime.values import NO_BUFFERS, Value, in_buffers

PICKED_MAX = 16
"""So many different items are picked from the whole, before that is decoded here: this takes as long as one
of those calls does for it. After as many more that could not go alone, it is let go."""
ALONE_BYTES_MAX, ALONE_SHARE_MAX = 1 << 14, 8
"""An item goes alone if it is shorter than this, and than such a part of the whole. Each call has its own
copy of it, also of what many items have in common; they share the memory of the whole."""
EVEN_BYTES_MAX = 1 << 16
"""Up to this a longer one goes alone too, if it is under twice the mean: the copies of all such items are no
more than twice the whole, whatever they have in common."""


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
    the whole, from which the item is picked where it is decoded. But if many are taken of mere numbers, texts
    and Python's containers, these go alone as well: else *n* calls would decode *n* items each.

    Examples
    --------
    >>> from cloudburst_runtime.values import decode, encode
    >>> Apart(encode(parted.Parts("abc"))).item(-1) == encode("c")
    True
    >>> decode(Apart(encode({"a": 1})).item("a"))
    1
    """

    __slots__ = ("_count", "_decoded", "_picked", "_starts", "_value", "_whole")

    def __init__(self, value: Value) -> None:
        self._value = value
        self._count = parted.count_in(value.data)
        self._starts = spans(value.shared.lengths)[0] if self._count and value.shared is not None else []
        # a pickle is copied into each item, and a buffer is not; but none can be added to shared ones
        may_move = value.shared is None and len(value.data) >= OUT_OF_BAND_BYTES_MIN
        self._whole = in_buffers(value) if may_move else value
        self._picked: set[Index] = set()
        """Those that go with the whole."""
        self._decoded: Any = None

    def has(self, index: Index) -> bool:
        """Whether that item is there by itself."""
        return isinstance(index, int) and -self._count <= index < self._count

    def item(self, index: Index, passed_on: Callable[[Value], Value] = as_it_is) -> Value:
        """That of ``value[index]``; ``passed_on``: the whole as many calls are to get it."""
        if isinstance(index, str) or not self.has(index):
            if (alone := self._alone(index)) is not None:
                return Value(alone, NO_BUFFERS)
            whole = passed_on(self._whole)
            buffers = len(whole.buffers if whole.shared is None else whole.shared.lengths)
            return Value(parted.picked(whole.data, buffers, index), whole.buffers, whole.shared)
        data, first, last = parted.item_in(self._value.data, index % self._count)
        if first == last:
            return Value(data, NO_BUFFERS)
        if (shared := self._value.shared) is None:
            return Value(data, self._value.buffers[first:last])
        return Value(data, [], shared.within(self._starts[first], shared.lengths[first:last]))

    def _alone(self, index: Index) -> bytes | None:
        """The pickle of an item of what was no `Parts`, if it is worth making and can be made."""
        if index in self._picked:
            return None
        if self._decoded is not None:
            nbytes = self._value.nbytes
            even = min(EVEN_BYTES_MAX, 2 * nbytes // (length_hint(self._decoded) or 1))
            bytes_max = min(max(ALONE_BYTES_MAX, even), nbytes // ALONE_SHARE_MAX)
            if (data := parted.plain_item(self._decoded, index, bytes_max)) is not None:
                return data
        self._picked.add(index)
        if len(self._picked) == PICKED_MAX:
            self._decoded = _decode_if_plain(self._value)
        elif len(self._picked) == 2 * PICKED_MAX:
            self._decoded = None
        return None


def _decode_if_plain(value: Value) -> Any:
    """As `parted.plain_value`."""
    buffers = value.buffers if value.shared is None else value.shared.views()
    if len(buffers) != streams.pieces_in(value.data):
        return None
    return parted.plain_value(b"".join(buffers) or value.data)
