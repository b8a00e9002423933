"""Libraries that write to the arrays of their objects by themselves, and so cannot do with views.

Law: they are known by their names in a pickle; none is imported. A text that happens to have such a name
costs a copy, and changes no value.

SciPy sorts the indices of a sparse matrix in place, be it for a sum. An estimator of scikit-learn that goes
on learning updates its weights there. Most of them refuse an array that is read-only. Linear models do not
look: they would change what a cache holds, or crash on shared memory.
"""

from __future__ import annotations

HEEDLESS = b"sklearn.linear_model"
_ESTIMATORS, _SPARSE = b"sklearn.", b"scipy.sparse"

COPIED_BYTES_MAX = 1 << 24
"""Where there is no private mapping, more is copied only for the `HEEDLESS`: most calls would not write."""
MAPPED_BYTES_MIN = 1 << 19
"""Less is sooner copied."""


def named_in(data: bytes) -> bytes:
    """The name of one that a pickle has, the `HEEDLESS` first; empty if there is none.

    Examples
    --------
    >>> named_in(b"scipy.sparse._csr sklearn.linear_model._base"), named_in(b"numpy")
    (b'sklearn.linear_model', b'')
    """
    if data.find(_ESTIMATORS) >= 0:
        return HEEDLESS if HEEDLESS in data else _ESTIMATORS
    return _SPARSE if data.find(_SPARSE) >= 0 else b""
