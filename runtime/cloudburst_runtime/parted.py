"""Pickles of lists whose items are pickled one by one, and pickles of one item of another pickle.

Law: both are pickles as any other, so that whoever stores, sends or records values need not know of them.
And to make the one from the other runs no code of the user's.

In a shuffle each of *n* calls gives a part for each of *n* others. If all of these get and decode all that
was given, that takes *n* times as long as it must.
"""

from __future__ import annotations

import pickle
from typing import Any, TypeVar

import msgspec

from . import arrays

T = TypeVar("T")
Key = int | str
Table = list[tuple[bytes, int]]
"""Of each item its pickle, and how many of the buffers are its own."""

_LENGTH_BYTES = 8
_read_table = msgspec.msgpack.Decoder(Table).decode


class Parts(list[T]):
    """A list for a function to return, if other calls are to get one item of it each (``future.part(i)``).

    Each item is encoded by itself, so that it travels and is decoded without the others. Whoever gets the
    whole gets a plain list; an object that was in two of its items is two objects there.

    Examples
    --------
    >>> from cloudburst_nb import Parts
    >>> def deal(cards, players):
    ...     return Parts(cards[player::players] for player in range(players))
    >>> deal("abcdef", 2)
    ['ace', 'bdf']
    """

    __slots__ = ()

    def __reduce__(self) -> Any:
        return list, (), None, iter(self)


def _begin(function: str) -> bytes:
    """How a pickle begins that calls a function here with bytes and buffers. No pickler writes it so."""
    named = f"{__name__}\n{function}\n".encode()
    return b"".join((pickle.PROTO, b"\5", pickle.GLOBAL, named, pickle.MARK, pickle.BINBYTES8))


_WHOLE, _PICKED = _begin("load_whole"), _begin("load_picked")


def _call(begin: bytes, given: bytes, buffers: int) -> bytes:
    length, end = len(given).to_bytes(_LENGTH_BYTES, "little"), pickle.TUPLE + pickle.REDUCE + pickle.STOP
    return b"".join((begin, length, given, pickle.NEXT_BUFFER * buffers, end))


def whole(table: Table) -> bytes:
    """The pickle of a list of these items.

    Examples
    --------
    >>> pickle.loads(whole([(pickle.dumps("a"), 0), (pickle.dumps(2), 0)]))
    ['a', 2]
    """
    return _call(_WHOLE, msgspec.msgpack.encode(table), sum(count for _, count in table))


def table_in(data: bytes) -> Table | None:
    """What a pickle is the `whole` of; None of any other."""
    if not data.startswith(_WHOLE):
        return None
    start = len(_WHOLE) + _LENGTH_BYTES
    length = int.from_bytes(data[len(_WHOLE) : start], "little")
    return _read_table(memoryview(data)[start : start + length])


def load_whole(table: bytes, *buffers: Any) -> list[Any]:
    """What a `whole` calls."""
    items, start = [], 0
    for data, count in _read_table(table):
        items.append(arrays.load(data, buffers[start : start + count]))
        start += count
    return items


def picked(data: bytes, buffers: int, key: Key) -> bytes:
    """The pickle of one item of what any pickle with so many buffers is of; it takes all of these.

    Examples
    --------
    >>> pickle.loads(picked(pickle.dumps({"a": 1, "b": 2}), 0, "b"))
    2
    """
    return _call(_PICKED, pickle.dumps((data, key), 5), buffers)


def load_picked(given: bytes, *buffers: Any) -> Any:
    """What a `picked` calls."""
    data, key = pickle.loads(given)
    return item(arrays.load(data, buffers), key)


def item(value: Any, key: Key) -> Any:
    """``value[key]``; what that raises says that a part was asked for."""
    try:
        return value[key]
    except (LookupError, TypeError) as error:
        error.add_note(f"part({key!r}) of a future was asked for, and its value is a {type(value).__name__}")
        raise
