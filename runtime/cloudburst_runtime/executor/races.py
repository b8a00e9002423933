"""Which results a step drops that runs once per trigger (the original's MULTIEXEC).

Law: those that are equal to a listed one and of its type, so ``False`` is not ``0``; but NumPy's numbers
count as Python's, and a NaN is equal to another.
"""

from __future__ import annotations

from typing import Any

from cloudburst_runtime.imported import imported
from cloudburst_runtime.values import Value, decode


def is_invalid(result: Any, invalid: list[Value]) -> bool:
    """Whether a result is one of these."""
    return any(_are_equal(decode(encoded), result) for encoded in invalid)


def _are_equal(one: Any, other: Any) -> bool:
    numpy = imported("numpy", "generic")
    if numpy is not None:
        one, other = (each.item() if isinstance(each, numpy.generic) else each for each in (one, other))
    if type(one) is not type(other):
        return False
    try:
        if numpy is not None and isinstance(one, numpy.ndarray):
            return bool(numpy.array_equal(one, other, equal_nan=one.dtype.kind in "fc"))
        return bool(one == other or (type(one) is float and one != one and other != other))
    except Exception:  # frames compare element by element
        return False
