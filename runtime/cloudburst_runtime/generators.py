"""The generators behind the functions of ``random`` and ``numpy.random``.

Law: each process has its own, and they travel by name; other generators are copied.

``from random import random`` gives a method of such a generator, and SciPy's distributions hold NumPy's. With
a copy, each executor would draw the same numbers, and each call that got it as an argument.
"""

from __future__ import annotations

import sys
from collections.abc import Callable
from typing import Any

_SHARED = {"random": ("Random", "_inst"), "numpy.random.mtrand": ("RandomState", "_rand")}
"""By module: the class, and the variable that has the one for all."""
MODULES = tuple(_SHARED)


def reducer(kind: type) -> Callable[[Any], Any] | None:
    """As `reducers.reducer`, of a class of one of the `MODULES`."""
    if kind.__name__ == "SystemRandom":  # behind those of `secrets`: it has no state, and refuses to tell it
        return lambda _: (kind, ())
    return _reduced if kind.__name__ == _SHARED[kind.__module__][0] else None


def is_shared(value: object) -> bool:
    """Whether it is one of the two.

    Examples
    --------
    >>> import random
    >>> is_shared(random.random.__self__), is_shared(random.Random())
    (True, False)
    """
    module = type(value).__module__
    return module in MODULES and getattr(sys.modules.get(module), _SHARED[module][1], None) is value


def _reduced(generator: Any) -> Any:
    if not is_shared(generator):
        return generator.__reduce_ex__(5)
    import pkgutil  # nothing of ours, which whoever uses an exported package need not have

    module = type(generator).__module__
    return pkgutil.resolve_name, (f"{module}:{_SHARED[module][1]}",)
