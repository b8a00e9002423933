"""Pickles of lists whose items are pickled one by one, and pickles of one item of another pickle.

Law: both are pickles as any other, so that whoever stores, sends or records values need not know of them.
And to make the one from the other runs no code of the user's.

In a shuffle each of *n* calls gives a part for each of *n* others. If all of these get and decode all that
was given, that takes *n* times as long as it must.
"""

from __future__ import annotations

import contextlib
import io
import pickle
import struct
from collections.abc import Iterable, Mapping
from itertools import accumulate, takewhile
from types import SimpleNamespace
from typing import Any, TypeVar, cast, final

from . import arrays
from .uncollected import uncollected

T = TypeVar("T")
Index = int | str

_LENGTH_BYTES = 8
_BOUND, _BOUNDS = struct.Struct("<2Q"), struct.Struct("<4Q")
"""Where an item's pickle and its buffers begin, and with that of the next where they end. A table of these,
with one more for the end, lies before the pickles."""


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


class _PlainPickler(pickle.Pickler):
    """Refuses all but numbers, texts, bytes and Python's own containers of these."""

    def reducer_override(self, obj: Any) -> Any:
        raise pickle.PicklingError


def short_file(written: list[bytes], bytes_max: int) -> Any:
    """What a pickler writes whole pickles to, and which refuses a longer one."""

    def write(data: bytes) -> None:
        if type(data) is not bytes or len(data) >= bytes_max:  # a large buffer comes as it is
            raise pickle.PicklingError
        written.append(data)

    return SimpleNamespace(write=write)


def plain_pickles(items: list[Any], bytes_max: int) -> list[bytes]:
    """Those of the first items, as far as they are shorter than that and name nothing.

    Of such an item there is nothing to find out, which takes several times as long as to pickle it. No code
    of the first other one runs, and little of it is looked at: a pickler writes after each 64 KB.

    Examples
    --------
    >>> [*map(pickle.loads, plain_pickles([1, {"a": [2]}, range(3), 4], 100))]
    [1, {'a': [2]}]
    """
    return cast("list[bytes]", list(takewhile(bool, map(PlainPickles(bytes_max).of, items))))


class PlainPickles:
    """The same of items that come one by one; after the first other one, none is tried.

    Examples
    --------
    >>> plain = PlainPickles(100)
    >>> pickle.loads(plain.of({"a": [2]})), plain.of(range(3)), plain.of(4)
    ({'a': [2]}, None, None)
    """

    def __init__(self, bytes_max: int) -> None:
        self._written: list[bytes] = []
        self._pickler: pickle.Pickler | None = _PlainPickler(short_file(self._written, bytes_max), 5)

    def of(self, item: Any) -> bytes | None:
        """Its pickle, if it is plain."""
        if (pickler := self._pickler) is None:
            return None
        try:
            pickler.dump(item)
        except (pickle.PicklingError, RecursionError):
            self._pickler = None
            return None
        pickler.clear_memo()
        return self._written.pop()


class _PlainUnpickler(pickle.Unpickler):
    def find_class(self, module: str, name: str) -> Any:
        raise pickle.UnpicklingError


def plain_value(data: bytes) -> Any:
    """That of a pickle which names nothing, so that no code runs; else None.

    Examples
    --------
    >>> plain_value(pickle.dumps([1, "a"])), plain_value(pickle.dumps([1, range(3)]))
    ([1, 'a'], None)
    """
    with contextlib.suppress(pickle.UnpicklingError, MemoryError):
        return uncollected(_PlainUnpickler(io.BytesIO(data)).load)
    return None


class _OrderedPickler(pickle.Pickler):
    """Refuses sets: after one more way through a pickle, their elements may come in another order."""

    def persistent_id(self, obj: Any) -> None:
        if type(obj) is set or type(obj) is frozenset:
            raise pickle.PicklingError


def plain_item(whole: Any, index: Index, bytes_max: int) -> bytes | None:
    """The pickle of an item of a `plain_value`; None if there is no such item, or it has a set or is not
    shorter than that, which is 64 KB at most.

    Examples
    --------
    >>> pickle.loads(plain_item(["a"], 0, 99)), plain_item(["a"], 1, 99), plain_item([{"a"}], 0, 99)
    ('a', None, None)
    """
    written: list[bytes] = []
    with contextlib.suppress(LookupError, TypeError, pickle.PicklingError, RecursionError, MemoryError):
        _OrderedPickler(short_file(written, bytes_max), 5).dump(whole[index])
        return written[0]
    return None


def _begin(function: str) -> bytes:
    """How a pickle begins that calls a function here with bytes and buffers. No pickler writes it so."""
    named = f"{__name__}\n{function}\n".encode()
    return b"".join((pickle.PROTO, b"\5", pickle.GLOBAL, named, pickle.MARK, pickle.BINBYTES8))


_ITEMS, _PICKED = _begin("load_items"), _begin("load_picked")
_TABLE_AT = len(_ITEMS) + _LENGTH_BYTES


def _call(begin: bytes, given: bytes, buffers: int) -> bytes:
    length, end = len(given).to_bytes(_LENGTH_BYTES, "little"), pickle.TUPLE + pickle.REDUCE + pickle.STOP
    return b"".join((begin, length, given, pickle.NEXT_BUFFER * buffers, end))


def of_items(pickles: list[bytes], buffers: list[int]) -> bytes:
    """The pickle of a list of items: of each its pickle, and how many of the buffers are its own.

    Examples
    --------
    >>> pickle.loads(of_items([pickle.dumps("a"), pickle.dumps(2)], [0, 0]))
    ['a', 2]
    """
    starts = accumulate(map(len, pickles), initial=_BOUND.size * (len(pickles) + 1))
    bounds = map(_BOUND.pack, starts, accumulate(buffers, initial=0))
    return _call(_ITEMS, b"".join((*bounds, *pickles)), sum(buffers))


def count_in(data: bytes) -> int:
    """Of how many a pickle is `of_items`; 0 of any other."""
    return _count(data, _TABLE_AT) if data.startswith(_ITEMS) else 0


def _count(data: bytes, at: int) -> int:
    start: int = _BOUND.unpack_from(data, at)[0]
    return start // _BOUND.size - 1


def item_in(data: bytes, index: int, at: int = _TABLE_AT) -> tuple[bytes, int, int]:
    """Of one of them its pickle, and from where to where its buffers are. The others are not looked at."""
    start, first, end, last = _BOUNDS.unpack_from(data, at + _BOUND.size * index)
    return data[at + start : at + end], first, last


def load_items(table: bytes, *buffers: Any) -> list[Any]:
    """What the pickle `of_items` calls."""
    items = (item_in(table, index, 0) for index in range(_count(table, 0)))
    return [arrays.load(data, buffers[first:last]) for data, first, last in items]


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
