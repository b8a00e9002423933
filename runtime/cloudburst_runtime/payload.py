"""The payload of a registered function: its pickle, and behind that its large arrays, NumPy's and Arrow's.

Law: whoever loads one gets arrays of his own, which he may write to if their owner could. Without large ones
it is a plain pickle.

Within the pickle, each executor would have a copy of each array. Behind it they can be mapped privately where
the payload lies in shared memory (`shell.payloads`): a page is copied only if the function writes to it.

::

    pickle, buffer, buffer, … (as of `shared.spans`), the length of each, their number, `MARK`
"""

from __future__ import annotations

import pickle
import struct
from typing import Any

from .segments import SHARED_BYTES_MIN
from .shared import Shared, spans
from .values import Value

MARK = b"beside"
"""No pickle ends so."""
_WORD = 8


class Beside:
    """The ``buffer_callback`` of one pickler.

    Examples
    --------
    >>> import numpy
    >>> beside, arrays = Beside(), [numpy.ones(3), numpy.arange(100_000)]
    >>> payload = beside.after(pickle.dumps(arrays, 5, buffer_callback=beside))
    >>> [len(buffer) for buffer in parts(payload)[1]], loads(payload)[1][-1]
    ([800000], np.int64(99999))
    """

    def __init__(self) -> None:
        self._buffers: list[memoryview] = []

    def __call__(self, buffer: pickle.PickleBuffer) -> bool:
        """Whether it stays in the pickle. One of no array does, whose owner may count on a bytearray.
        A read-only array passes for one of the store: if it is returned, it arrives writable."""
        raw = buffer.raw()
        is_of_array = hasattr(raw.obj, "__array_interface__") or type(raw.obj).__module__ == "pyarrow.lib"
        if raw.nbytes < SHARED_BYTES_MIN or not is_of_array:
            return True
        self._buffers.append(raw)
        return False

    def after(self, data: bytes) -> bytes:
        """The payload, of what that pickler has written."""
        if not self._buffers:
            return data
        pieces: list[bytes | memoryview] = [data, *self._buffers]
        lengths = list(map(len, pieces))
        laid: list[bytes | memoryview] = []
        end = 0
        for start, piece in zip(spans(lengths)[0], pieces, strict=True):
            laid += (bytes(start - end), piece)
            end = start + len(piece)
        return b"".join([*laid, struct.pack(f"<{len(lengths) + 1}Q", *lengths, len(lengths)), MARK])


def parts(payload: bytes | memoryview, shared: Shared | None = None) -> tuple[memoryview, list[memoryview]]:
    """The pickle, and writable buffers for it; ``shared``: where the payload lies, if not only here."""
    whole = memoryview(payload)
    if not has_buffers(whole):
        return whole, []
    end = len(whole) - len(MARK) - _WORD
    [count] = struct.unpack_from("<Q", whole, end)
    lengths = list(struct.unpack_from(f"<{count}Q", whole, end - count * _WORD))
    starts, _ = spans(lengths)
    data, *views = (whole[start : start + length] for start, length in zip(starts, lengths, strict=True))
    mapped = None if shared is None else shared.within(starts[1], lengths[1:]).private()
    return data, mapped or Value(b"", views).copied(writable=True).buffers


def has_buffers(payload: bytes | memoryview) -> bool:
    """Whether it is more than a pickle."""
    return payload[-len(MARK) :] == MARK


def loads(payload: bytes) -> Any:
    """What it is the payload of."""
    data, buffers = parts(payload)
    return pickle.loads(data, buffers=buffers)
