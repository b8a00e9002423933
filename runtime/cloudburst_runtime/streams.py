"""Pickles in pieces: what is long in a value, a text or a bytes object, is a piece by itself.

Law: what is read of the pieces is the value, and nothing in it is a view of them.

``pickle.dumps`` grows one bytes object around all that it writes, which takes several times as long as to
copy what is long. A pickler that writes to a file passes it on as it is: so it is copied once, to where it is
sent from, and once more where it is read.
"""

from __future__ import annotations

import pickle
from collections.abc import Callable, Container, Sequence
from typing import Any

from . import by_name

LONG_BYTES_MIN = 1 << 17
"""From here on the C library takes new memory from the system for each copy, and shared memory is quicker."""
PIECES_MAX = 15
"""In more pieces a pickle is not sent."""

FEW = 8
"""Longer tuples, lists and dicts are not gone through."""
DEEP = 3
"""How deep to look: arguments are in a tuple in a tuple."""

_LONG = frozenset((bytes, str, bytearray))
_LOOKED_INTO = frozenset((tuple, list, dict))


def has_long(value: Any) -> bool:
    """Whether there is a long text or bytes object in a value, as far as that is quickly found out.

    Examples
    --------
    >>> has_long(({"name": "a", "image": bytes(LONG_BYTES_MIN)},)), has_long(["a", "b"])
    (True, False)
    """
    return stands_out(value, ())


def stands_out(value: Any, kinds: Container[type], module: str = "", depth: int = DEEP) -> bool:
    """Whether a value `has_long`, an object of one of these types, or many objects of which the first is of
    a class in this module: most have none of it, and one look. Of many, the first alone is looked at."""
    kind = type(value)
    if kind in _LONG:
        return len(value) >= LONG_BYTES_MIN
    if kind not in _LOOKED_INTO or not depth:
        return kind in kinds
    if len(value) > FEW:
        first = next(iter(value.values() if kind is dict else value), None)
        if type(first) in _LOOKED_INTO:  # rows, which are likely to be alike
            return bool(kinds and first and len(first) <= FEW) and stands_out(first, kinds, "", 1)
        return type(first) in kinds or (bool(module) and getattr(type(first), "__module__", None) == module)
    for part in value.values() if kind is dict else value:  # each value that is sent comes by here
        kind = type(part)
        if kind in _LONG:
            if len(part) >= LONG_BYTES_MIN:
                return True
        elif (part and stands_out(part, kinds, module, depth - 1)) if kind in _LOOKED_INTO else kind in kinds:
            return True
    return False


class File:
    """What a pickler writes to."""

    __slots__ = ("write",)

    def __init__(self, write: Callable[[Any], object]) -> None:
        self.write = write


def pieces(value: object, collect: by_name.Collect) -> list[Any]:
    """The pickle of a value as bytes-like objects: what is long at the odd places, and all else at the even.

    It takes and raises what ``pickle.dumps`` does with ``buffer_callback``.

    Examples
    --------
    >>> image = bytes(LONG_BYTES_MIN)
    >>> [piece is image for piece in pieces(["a", image], lambda buffer: True)]
    [False, True, False]
    """
    written: list[Any] = []
    by_name.Pickler(File(written.append), 5, buffer_callback=collect).dump(value)
    found: list[Any] = []
    between: list[Any] = []
    for piece in written:
        if len(piece) >= LONG_BYTES_MIN and between and _announces(between[-1], len(piece)):
            found += b"".join(between), piece
            between = []
        else:
            between.append(piece)
    return [*found, b"".join(between)]


def _announces(before: Any, size: int) -> bool:
    """Whether what was written ends with the length of a text or bytes object; else a frame follows."""
    return bytes(before[-8:]).endswith((size.to_bytes(8, "little"), size.to_bytes(8, "little")[:4]))


# ---------------------------------------------------------------- as the buffers of a value


_CALL = b"".join(
    (pickle.PROTO, b"\5", pickle.GLOBAL, f"{__name__}\nload_buffers\n".encode(), pickle.MARK, pickle.BININT1)
)
"""How a `stream` begins. No pickler names a function in this way at protocol 5."""


def stream(count: int, arrays: int) -> bytes:
    """The pickle that goes with buffers of which ``count`` are a value's pieces, and the others its own.

    Examples
    --------
    >>> pickle.loads(stream(1, 0), buffers=[pickle.dumps("a")]), pieces_in(stream(3, 1000))
    ('a', 3)
    """
    buffers = pickle.NEXT_BUFFER * (count + arrays)
    return b"".join((_CALL, bytes([count]), buffers, pickle.TUPLE, pickle.REDUCE, pickle.STOP))


def pieces_in(data: bytes) -> int:
    """How many of the buffers that go with a pickle are pieces: none, unless it is a `stream`."""
    return data[len(_CALL)] if data.startswith(_CALL) else 0


def load_buffers(count: int, *buffers: Any) -> Any:
    """What a `stream` calls."""
    return load(*buffers[:count], buffers=buffers[count:])


def load(*pieces: Any, buffers: Sequence[Any] = ()) -> Any:
    """The value of a pickle in pieces; its arrays are views of ``buffers``.

    Examples
    --------
    >>> load(*pieces({"n": 3}, lambda buffer: True))
    {'n': 3}
    """
    if len(pieces) == 1:
        return pickle.loads(pieces[0], buffers=buffers)
    return pickle.Unpickler(_Reader(pieces), buffers=buffers).load()


class _Reader:
    """A file of several pieces, which an unpickler reads without copying more than it has to."""

    def __init__(self, pieces: tuple[Any, ...]) -> None:
        self._pieces = [memoryview(piece).cast("B") for piece in reversed(pieces)]

    def _next(self, size: int) -> memoryview:
        """Up to so many bytes, of one piece."""
        piece = self._pieces.pop()
        if len(piece) > size:
            self._pieces.append(piece[size:])
        return piece[:size]

    def read(self, size: int) -> Any:
        """So many bytes, or what is left."""
        found = self._next(size) if self._pieces else b""
        while len(found) < size and self._pieces:
            found = b"".join((found, self._next(size - len(found))))
        return found

    def readinto(self, memory: memoryview) -> int:
        """Fill memory, as far as there is something left; returns how many bytes that are."""
        filled = 0
        while filled < len(memory) and self._pieces:
            found = self._next(len(memory) - filled)
            memory[filled : filled + len(found)] = found
            filled += len(found)
        return filled

    def readline(self) -> bytes:
        """Only older protocols have lines."""
        raise pickle.UnpicklingError("a pickle in pieces has no lines")
