"""Large arrays that NumPy would write into their pickle: those with gaps, as ``X[:, :-1]``, and of times.

Law: their elements are a buffer, as those of other arrays are; they arrive with the type, shape and order
that NumPy's own pickle gives them.

Within a pickle they are copied several times on their way, and again by each read.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from .imported import imported
from .segments import SHARED_BYTES_MIN

Reducers = dict[type, Callable[[Any], Any]]


def reducers() -> Reducers:
    """For a pickler's ``dispatch_table``."""
    numpy = imported("numpy", "ndarray")
    return {} if numpy is None else {numpy.ndarray: reduced}


def reduced(array: Any) -> Any:
    """Any array as pickle takes objects apart."""
    elements = array.dtype
    if array.nbytes < SHARED_BYTES_MIN or not _is_simple(elements):
        return array.__reduce_ex__(5)
    if elements.kind not in "mM":
        return (array.copy() if _has_gaps(array) else array).__reduce_ex__(5)
    ticks = array.view("i8")
    if not ticks.flags.forc or ticks.data.readonly:  # as an argument it is writable, as NumPy has it
        ticks = ticks.copy("A")
    return type(array).view, (ticks, elements.str)


def _is_simple(elements: Any) -> bool:
    return elements.kind in "biufcmMSU" and elements.isnative and not (elements.metadata or elements.names)


def _has_gaps(array: Any) -> bool:
    """Whether it is in one piece in no order of its axes."""
    axes = sorted(range(array.ndim), key=array.strides.__getitem__)
    return not (array.flags.forc or array.transpose(axes).flags.f_contiguous)
