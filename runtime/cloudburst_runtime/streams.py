"""Pickles in pieces: what is long in a value, a text or a bytes object, is a piece by itself.

Law: what is read of the pieces is the value, and nothing in it is a view of them.

``pickle.dumps`` grows one bytes object around all that it writes, which takes several times as long as to
copy what is long. A pickler that writes to a file passes it on as it is: so it is copied once, to where it is
sent from, and once more where it is read.
"""

from __future__ import annotations

import io
import pickle
from collections.abc import Sequence
from typing import Any

from .uncollected import uncollected

LONG_BYTES_MIN = 1 << 17
"""From here on the C library takes new memory from the system for each copy, and shared memory is quicker."""
PIECES_MAX = 15
"""A `File` that would have more gives one."""

_write = io.BytesIO.write


class File(io.BytesIO):
    """What a pickler writes to. Its value is all but the long texts and bytes, which name nothing.

    Examples
    --------
    >>> image, file = bytes(LONG_BYTES_MIN), File()
    >>> pickle.dump(["a", image], file, 5)
    >>> [piece is image for piece in file.pieces()]
    [False, True, False]
    """

    long: list[tuple[int, Any]] | None = None
    """What was left out, and where."""

    def write(self, piece: Any, /) -> int:
        """Take a frame, or what lies between two."""
        if len(piece) < LONG_BYTES_MIN or not self._announces(len(piece)):
            return _write(self, piece)
        if self.long is None:
            self.long = []
        self.long.append((self.tell(), piece))
        return len(piece)

    def begin_with(self, data: bytes, long: list[tuple[int, Any]] | None) -> None:
        """Take the value of another, and what that has left out."""
        _write(self, data)
        self.long = long and long.copy()

    def _announces(self, size: int) -> bool:
        """Whether the last that was written is the length of a text or bytes object; else a frame follows."""
        if self.long and self.long[-1][0] == self.tell():
            return False
        self.seek(-8, io.SEEK_END)
        length = size.to_bytes(8, "little")
        return self.read().endswith((length, length[:4]))

    def pieces(self) -> list[Any]:
        """The whole pickle, as bytes-like objects."""
        rest, start = memoryview(self.getvalue()), 0
        found: list[Any] = []
        for end, piece in self.long or ():
            found += rest[start:end], piece
            start = end
        found.append(rest[start:])
        return found if len(found) <= PIECES_MAX else [b"".join(found)]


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
    return data[len(_CALL)] if data[: len(_CALL)] == _CALL else 0


def load_buffers(count: int, *buffers: Any) -> Any:
    """What a `stream` calls."""
    return load(*buffers[:count], buffers=buffers[count:])


def load(*pieces: Any, buffers: Sequence[Any] = ()) -> Any:
    """The value of a pickle in pieces; its arrays are views of ``buffers``.

    Examples
    --------
    >>> data = pickle.dumps({"n": 3})
    >>> load(data[:5], data[5:])
    {'n': 3}
    """
    if len(pieces) == 1:
        return uncollected(lambda: pickle.loads(pieces[0], buffers=buffers))
    return uncollected(pickle.Unpickler(_Reader(pieces), buffers=buffers).load)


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
