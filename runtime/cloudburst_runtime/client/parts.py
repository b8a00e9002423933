"""A result of which calls get one item each.

Law: nothing is decoded here, and no buffer is copied.
"""

from __future__ import annotations

from itertools import accumulate
from typing import NamedTuple

from cloudburst_runtime import parted
from cloudburst_runtime.parted import Key
from cloudburst_runtime.shared import spans
from cloudburst_runtime.values import NO_BUFFERS, Value


class Pick(NamedTuple):
    """An argument that is to be one item of a result: its slot, and the item's key."""

    slot: int | str
    key: Key


class Apart:
    """The items of an encoded value, each as a value by itself.

    Of what was `Parts` that is the item alone. Of anything else, and for a key that is not there, it is the
    whole, from which the item is picked where it is decoded.

    Examples
    --------
    >>> from cloudburst_runtime.values import decode, encode
    >>> Apart(encode(parted.Parts("abc"))).item(-1) == encode("c")
    True
    >>> decode(Apart(encode({"a": 1})).item("a"))
    1
    """

    __slots__ = ("_firsts", "_starts", "_table", "_value")

    def __init__(self, value: Value) -> None:
        self._value = value
        self._table = parted.table_in(value.data) or []
        self._firsts = [0, *accumulate(count for _, count in self._table)]
        self._starts = [] if value.shared is None else spans(value.shared.lengths)[0]

    def item(self, key: Key) -> Value:
        """That of ``value[key]``."""
        value, shared, length = self._value, self._value.shared, len(self._table)
        if isinstance(key, str) or not -length <= key < length:
            buffers = len(value.buffers if shared is None else shared.lengths)
            return Value(parted.picked(value.data, buffers, key), value.buffers, shared)
        (data, count), first = self._table[key], self._firsts[key % length]
        if not count:
            return Value(data, NO_BUFFERS)
        if shared is None:
            return Value(data, value.buffers[first : first + count])
        return Value(data, [], shared.within(self._starts[first], shared.lengths[first : first + count]))
