"""Large arrays that NumPy would write into their pickle: with gaps, of times, of its derived classes.

Law: their elements are a buffer, as those of other arrays are; they arrive with the type, shape and order
that NumPy's own pickle gives them.

Within a pickle they are copied several times on their way, and again by each read.
"""

from __future__ import annotations

import sys
from collections.abc import Callable
from functools import partial
from types import SimpleNamespace
from typing import Any

from .segments import SHARED_BYTES_MIN


def reducer(kind: type) -> Callable[[Any], Any] | None:
    """As `reducers.reducer`, of a class of NumPy's."""
    return _BY_NAME.get(kind.__name__)


def reduced(array: Any) -> Any:
    """Any plain array as pickle takes objects apart."""
    if is_borrowed(array):
        array = as_if_writable(array)
    if not _is_worth_it(array):
        return array.__reduce_ex__(5)
    elements = array.dtype
    if not _has_times(elements):
        return (array.copy() if _has_gaps(array) else array).__reduce_ex__(5)
    raw = _plain(array.view(f"V{elements.itemsize}" if elements.names else "i8"))
    return type(array).view, (raw, elements if elements.names else elements.str)


def is_borrowed(array: Any) -> bool:
    """Whether it lies in a read-only buffer, as what is read of the store does. Its copies are writable.

    Examples
    --------
    >>> import numpy
    >>> is_borrowed(numpy.frombuffer(memoryview(bytes(16)))[1:]), is_borrowed(numpy.ones(2)[1:])
    (True, False)
    """
    base = array.base
    while base is not None and isinstance(base, type(array)):
        base = base.base
    return type(base) is memoryview and base.readonly


def as_if_writable(array: Any) -> Any:
    """The same for a pickler alone, which notes what is read-only: of a large one it is the same memory."""
    if array.nbytes < SHARED_BYTES_MIN:
        return array if _has_gaps(array) else array.copy("K")  # NumPy itself copies what has gaps
    told = array.view(f"V{array.itemsize}").__array_interface__
    shown = SimpleNamespace(__array_interface__=told | {"data": (told["data"][0], False)}, keeps=array)
    return sys.modules["numpy"].asarray(shown).view(array.dtype)


def _derived(array: Any) -> Any:
    """A class that has nothing of its own in its pickle."""
    if not _is_worth_it(array):
        return array.__reduce_ex__(5)
    plain = _plain(array)
    return type(plain).view, (plain, array.dtype, type(array))


def _masked(array: Any) -> Any:
    numpy = sys.modules["numpy"]
    if not _is_worth_it(array) or array.dtype.names or array.baseclass is not numpy.ndarray:
        return array.__reduce_ex__(5)
    # A mask of another type is copied where it is read: `-x` shares that of `x`, and has to be writable.
    parts = _plain(array), _plain(numpy.ma.getmaskarray(array)).view("u1")
    return partial(numpy.ma.MaskedArray, fill_value=array._fill_value), parts  # to ask for it would set it


_BY_NAME = {"ndarray": reduced, "MaskedArray": _masked}
_BY_NAME |= dict.fromkeys(("memmap", "matrix", "recarray"), _derived)


def _plain(array: Any) -> Any:
    """Of no derived class, in one piece, and writable, as NumPy has such an argument."""
    plain = sys.modules["numpy"].asarray(array)
    if not plain.flags.forc:
        return plain.copy("A")
    is_read_only = plain.__array_interface__["data"][1]  # the flag may warn
    return as_if_writable(plain) if is_read_only else plain


def _is_worth_it(array: Any) -> bool:
    return array.nbytes >= SHARED_BYTES_MIN and _is_simple(array.dtype)


def _is_simple(elements: Any) -> bool:
    if elements.metadata:
        return False
    if elements.names:
        return elements.kind == "V" and all(_is_simple(elements[name].base) for name in elements.names)
    return elements.kind in "biufcmMSU" and bool(elements.isnative)


def _has_times(elements: Any) -> bool:
    return elements.kind in "mM" or any(_has_times(elements[name].base) for name in elements.names or ())


def _has_gaps(array: Any) -> bool:
    """Whether it is in one piece in no order of its axes."""
    if array.flags.forc:
        return False
    return not array.transpose(sorted(range(array.ndim), key=array.strides.__getitem__)).flags.f_contiguous
