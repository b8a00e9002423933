"""Where two arrays of one type and shape differ.

Law: arrays in, texts out; of each field the first element that differs is told, and how many do.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import numpy as np

from cloudburst_nb.records.showing import element_text


def elements_apart(
    mine: Any, theirs: Any, relative: float, absolute: float, path: str
) -> Iterator[tuple[str, str, str]]:
    """The way to an element that differs by more than a tolerance, and how it reads in each.

    Examples
    --------
    >>> [*elements_apart(np.array([1, 2]), np.array([2, 5]), 0.0, 1.0, "x")]
    [('x[1]', '2', '5 (1 of 2 elements differ, by at most 3)')]
    """
    if mine.dtype.names is not None:
        for name in mine.dtype.names:
            yield from elements_apart(mine[name], theirs[name], relative, absolute, f"{path}[{name!r}]")
        return
    shape, mine, theirs = mine.shape, mine.ravel(), theirs.ravel()
    apart = _apart(mine, theirs, relative, absolute)
    if apart.any():
        first = int(np.flatnonzero(apart)[0])
        place = [int(step) for step in np.unravel_index(first, shape)] if shape else ""
        count = f"{int(apart.sum()):,} of {len(mine):,} elements differ"
        told = "" if len(mine) == 1 else f" ({count}{_most(mine, theirs)})"
        yield f"{path}{place}", element_text(mine[first]), element_text(theirs[first]) + told


def _apart(mine: Any, theirs: Any, relative: float, absolute: float) -> Any:
    same = mine == theirs
    if mine.dtype.kind in "fcmM":
        same |= np.isnan(mine) & np.isnan(theirs)
    if (relative > 0 or absolute > 0) and mine.dtype.kind in "fciu":
        with np.errstate(invalid="ignore"):
            limit = absolute + relative * np.maximum(np.abs(_wide(mine)), np.abs(_wide(theirs)))
            same |= (_distance(mine, theirs) <= limit) & np.isfinite(limit)
    return ~same


def _distance(mine: Any, theirs: Any) -> Any:
    """Element by element; as floats, whole numbers beyond 2**53 would be their neighbours too."""
    if mine.dtype.kind in "iu":
        return np.maximum(mine, theirs).astype("u8") - np.minimum(mine, theirs).astype("u8")
    return np.abs(_wide(mine) - _wide(theirs))


def _wide(numbers: Any) -> Any:
    """As fractions of 64 bits at least."""
    return numbers.astype(np.result_type(numbers.dtype, float), copy=False)


def _most(mine: Any, theirs: Any) -> str:
    if mine.dtype.kind not in "fiu":
        return ""
    with np.errstate(all="ignore"):
        return f", by at most {float(np.nanmax(_distance(mine, theirs))):.3g}"
