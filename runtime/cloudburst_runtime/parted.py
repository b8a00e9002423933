"""Pickles of lists whose items are pickled one by one, and pickles of one item of another pickle.

Law: both are pickles as any other, so that whoever stores, sends or records values need not know of them.
And to make the one from the other runs no code of the user's.

In a shuffle each of *n* calls gives a part for each of *n* others. If all of these get and decode all that
was given, that takes *n* times as long as it must.
"""

from __future__ import annotations

import pickle
from collections.abc import Iterable, Mapping
from typing import Any, TypeVar, final

import msgspec

from . import arrays

T = TypeVar("T")
Index = int | str
Bytes = bytes | memoryview
Table = list[tuple[Bytes, int]]
"""Of each item its pickle, and how many of the buffers are its own."""

_LENGTH_BYTES = 8
_read_table = msgspec.msgpack.Decoder(list[tuple[memoryview, int]]).decode


@final
class Parts(list[T]):
    """A list for a function to return, if other calls are to get one item of it each (``future.part(i)``).

    Each item is encoded by itself, so that it travels and is decoded without the others. Whoever gets the
    whole gets a plain list. What items have in common is in each of them: an object, which becomes several,
    and a class of the notebook. Many items of a few kilobytes reach who gets all of them later than a list.

    Raises
    ------
    TypeError
        For a mapping, of which a list would have the keys alone.

    Examples
    --------
    >>> from cloudburst_nb import Parts
    >>> def deal(cards, players):
    ...     return Parts(cards[player::players] for player in range(players))
    >>> deal("abcdef", 2)
    ['ace', 'bdf']
    """

    __slots__ = ()

    def __init__(self, items: Iterable[T] = (), /) -> None:
        if isinstance(items, Mapping):
            raise TypeError("Parts are a list: of a mapping give its values(), or return it as it is")
        super().__init__(items)

    def __reduce__(self) -> Any:
        return list, (), None, iter(self)


def _begin(function: str) -> bytes:
    """How a pickle begins that calls a function here with bytes and buffers. No pickler writes it so."""
    named = f"{__name__}\n{function}\n".encode()
    return b"".join((pickle.PROTO, b"\5", pickle.GLOBAL, named, pickle.MARK, pickle.BINBYTES8))


_ITEMS, _PICKED = _begin("load_items"), _begin("load_picked")


def _call(begin: bytes, given: bytes, buffers: int) -> bytes:
    length, end = len(given).to_bytes(_LENGTH_BYTES, "little"), pickle.TUPLE + pickle.REDUCE + pickle.STOP
    return b"".join((begin, length, given, pickle.NEXT_BUFFER * buffers, end))


def of_items(table: Table) -> bytes:
    """The pickle of a list of these items.

    Examples
    --------
    >>> pickle.loads(of_items([(pickle.dumps("a"), 0), (pickle.dumps(2), 0)]))
    ['a', 2]
    """
    return _call(_ITEMS, msgspec.msgpack.encode(table), sum(count for _, count in table))


def table_in(data: bytes) -> Table | None:
    """What a pickle is `of_items` of, as views of it; None of any other."""
    if not data.startswith(_ITEMS):
        return None
    start = len(_ITEMS) + _LENGTH_BYTES
    length = int.from_bytes(data[len(_ITEMS) : start], "little")
    return [*_read_table(memoryview(data)[start : start + length])]


def load_items(table: bytes, *buffers: Any) -> list[Any]:
    """What the pickle `of_items` calls."""
    items, start = [], 0
    for data, count in _read_table(table):
        items.append(arrays.load(bytes(data), buffers[start : start + count]))
        start += count
    return items


def picked(data: bytes, buffers: int, index: Index) -> bytes:
    """The pickle of one item of what any pickle with so many buffers is of; it takes all of these.

    Examples
    --------
    >>> pickle.loads(picked(pickle.dumps({"a": 1, "b": 2}), 0, "b"))
    2
    """
    return _call(_PICKED, pickle.dumps((data, index), 5), buffers)


def load_picked(given: bytes, *buffers: Any) -> Any:
    """What a `picked` calls."""
    data, index = pickle.loads(given)
    return pick(arrays.load(data, buffers), index)


def pick(value: Any, index: Index) -> Any:
    """``value[index]``; what that raises says that a part was asked for."""
    try:
        return value[index]
    except (LookupError, TypeError) as error:
        what = type(value).__name__ + (f" of {len(value)}" if isinstance(value, list | tuple | dict) else "")
        error.add_note(f"part({index!r}) of a future was asked for, and its value is a {what}")
        raise
