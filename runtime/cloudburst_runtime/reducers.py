"""Which objects of other libraries are not pickled in their own way, for that is slow, or wrong here.

Law: no library is imported for it, and what the user has registered with ``copyreg`` goes first.
"""

from __future__ import annotations

import copyreg
from collections.abc import Callable
from typing import Any

from . import arrow, generators, scalars, tensors, unbuffered

Reducer = Callable[[Any], Any]

_BY_MODULE: dict[str, Callable[[type], Reducer | None]] = {
    "numpy": lambda kind: unbuffered.reducer(kind) or scalars.reducer(kind),
    **dict.fromkeys(("numpy.ma", "numpy.ma.core", "numpy.rec"), unbuffered.reducer),
    "torch": tensors.reducer,
    "pyarrow.lib": arrow.reducer,
    **dict.fromkeys(generators.MODULES, generators.reducer),
}


def reducer(kind: type) -> Reducer | None:
    """What takes the objects of this very type apart, as their ``__reduce__`` would.

    Examples
    --------
    >>> import numpy
    >>> reducer(numpy.ndarray) is unbuffered.reduced, reducer(range)
    (True, None)
    """
    module = getattr(kind, "__module__", None)
    if type(module) is not str or module not in _BY_MODULE or kind in copyreg.dispatch_table:
        return None
    return _BY_MODULE[module](kind)
