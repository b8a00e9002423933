"""Pickles of NumPy's arrays and numbers, spelled out here: NumPy's own take several times as long.

Law: ``pickle.loads`` makes of them what it makes of NumPy's own, and they name nothing but NumPy. But
what is read-only for being `unbuffered.is_borrowed` does not stay so.

NumPy and pickle import five modules to write one array, and two to read it; of a call with a small array that
is nearly half. Only what is most common is spelled: arrays of numbers in C's order, and single numbers, by
themselves or among a few simple values in tuples, lists and dicts, as arguments and results are. Where
there are many, pickle writes them, and is told how by `REDUCERS`.
"""

from __future__ import annotations

import pickle
from collections.abc import Callable
from functools import lru_cache, partial
from itertools import chain
from typing import Any

from . import unbuffered
from .imported import imported
from .reducers import Reducer
from .scalars import FLOATS, INTEGERS
from .triage import FEW, NUMBERS

OUT_OF_BAND_BYTES_MIN = 4096
"""A buffer below this is copied into the pickle: cheaper than a frame of its own."""
TEXT_CHARACTERS_MAX = 256
"""A text is spelled as often as it is there; pickle writes it once."""
ARRAY_BYTES_MAX = 1 << 30
"""A row of an array is read as one element, and NumPy has none of 2 GB."""

DEEP = 3
"""How deep to spell: arguments are in a tuple in a tuple."""

KINDS: dict[type, bytes] = {}
"""NumPy's types that are spelled, and what names the function that makes each; see `learn`."""
REDUCERS: dict[type, Reducer] = {}
"""For `by_name.dumps`; see `learn`."""

_SCALARS = "bool_", *INTEGERS, *FLOATS
_BEGIN = pickle.PROTO + b"\5"
_ARRAY = pickle.GLOBAL + b"numpy\nfrombuffer\n"
_ENDS: dict[type, bytes] = {tuple: pickle.TUPLE, list: pickle.LIST, dict: pickle.DICT}


def learn() -> None:
    """Fill `KINDS` and `REDUCERS`, if NumPy is imported."""
    numpy = imported("numpy", "ndarray")
    if all(hasattr(numpy, name) for name in _SCALARS):
        scalars = {getattr(numpy, name): pickle.GLOBAL + f"numpy\n{name}\n".encode() for name in _SCALARS}
        REDUCERS[numpy.ndarray] = partial(_reduced, numpy.frombuffer)
        KINDS.update(scalars | {numpy.ndarray: _ARRAY})


def spelled(value: Any) -> tuple[bytes, list[memoryview]] | None:
    """The pickle of a value and its out-of-band buffers; None if it is not of those that are spelled.

    Examples
    --------
    >>> import numpy
    >>> learn()
    >>> data, buffers = spelled({"x": numpy.arange(3), "n": 2})
    >>> pickle.loads(data), spelled([numpy.arange(3), range(3)])
    ({'x': array([0, 1, 2]), 'n': 2}, None)
    """
    parts: list[bytes] = [_BEGIN]
    buffers: list[memoryview] = []
    if not _spell(value, parts, buffers, set(), DEEP):
        return None
    parts.append(pickle.STOP)
    return b"".join(parts), buffers


def is_of_an_array(data: bytes) -> bool:
    """Whether a pickle is that of one array, and was spelled: it says all but how many rows there are."""
    return data.startswith(_BEGIN + _ARRAY)


def is_read_only(data: bytes) -> bool:
    """Whether that array, whose data lie beside it, is never to be written to."""
    return data.startswith(_BEGIN + _ARRAY + pickle.NEXT_BUFFER + pickle.READONLY_BUFFER)


def _spell(value: Any, parts: list[bytes], buffers: list[memoryview], met: set[int], depth: int) -> bool:
    """Add the parts of a value; False if it cannot be spelled, as when it has one object in two places."""
    kind = type(value)
    if kind in NUMBERS or (kind is str and len(value) <= TEXT_CHARACTERS_MAX):
        parts.append(_bare(value))
        return True
    maker = KINDS.get(kind)
    if maker is not None and maker is not _ARRAY:
        parts += maker, _bare(value.item()), pickle.TUPLE1, pickle.REDUCE
        return bool(value == value)  # a NaN might come back as another one
    if kind is not tuple:
        if id(value) in met:
            return False
        met.add(id(value))
    if maker is not None:
        return _spell_array(value, parts, buffers)
    if kind not in _ENDS or len(value) > FEW or (not depth and value):
        return False
    parts.append(pickle.MARK)
    for part in chain.from_iterable(value.items()) if kind is dict and value else value:
        if not _spell(part, parts, buffers, met, depth - 1):
            return False
    parts.append(_ENDS[kind])
    return True


def _spell_array(array: Any, parts: list[bytes], buffers: list[memoryview]) -> bool:
    if not _is_plain(array):
        return False
    raw, size = pickle.PickleBuffer(array).raw(), array.nbytes
    stays_read_only = raw.readonly and not unbuffered.is_borrowed(array)
    if size >= OUT_OF_BAND_BYTES_MIN:
        buffers.append(raw)
        parts += _ARRAY, pickle.NEXT_BUFFER, pickle.READONLY_BUFFER if stays_read_only else b""
    else:
        kind = pickle.BINBYTES8 if stays_read_only else pickle.BYTEARRAY8
        parts += _ARRAY, kind, size.to_bytes(8, "little"), raw.tobytes()
    parts.append(_end(array.dtype, array.shape[1:]))
    return True


def _reduced(array_over: Any, array: Any) -> Any:
    """An array as pickle takes objects apart, to be made as one that was spelled."""
    if not _is_plain(array):
        return unbuffered.reduced(array)
    view = array.data
    is_borrowed = view.readonly and unbuffered.is_borrowed(array)
    if view.nbytes < OUT_OF_BAND_BYTES_MIN and (is_borrowed or not view.readonly):
        data: Any = bytearray(view)
    else:
        data = pickle.PickleBuffer(unbuffered.as_if_writable(array) if is_borrowed else array)
    return array_over, (data, _row(array.dtype, array.shape[1:]))


def _is_plain(array: Any) -> Any:
    elements = array.dtype
    is_of_numbers = elements.kind in "biufc" and elements.isnative and elements.metadata is None
    if not is_of_numbers or elements.names is not None:
        return False
    return array.flags.c_contiguous and array.ndim and 0 < array.nbytes <= ARRAY_BYTES_MAX


@lru_cache(maxsize=1_000)
def _row(elements: Any, shape: tuple[int, ...]) -> Any:
    """The type of an array's rows: elements of this type, or this shape of them."""
    return (elements.str, shape) if shape else elements.str


@lru_cache(maxsize=1_000)
def _end(elements: Any, shape: tuple[int, ...]) -> bytes:
    """The end of the pickle of an array with such rows."""
    return _bare(_row(elements, shape)) + pickle.TUPLE2 + pickle.REDUCE


def _bare(value: object) -> bytes:
    """A pickle without its beginning and end. At this protocol it has no frames."""
    return pickle.dumps(value, 3)[2:-1]


def collector(buffers: list[memoryview]) -> Callable[[pickle.PickleBuffer], bool]:
    """The ``buffer_callback`` of a pickler, which adds the large ones to a list."""

    def collect(buffer: pickle.PickleBuffer) -> bool:
        try:
            raw = buffer.raw()
        except BufferError:  # not contiguous: the pickle takes a copy
            return True
        if raw.nbytes < OUT_OF_BAND_BYTES_MIN:
            return True
        buffers.append(raw)
        return False

    return collect
