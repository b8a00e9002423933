"""What `functools` makes of functions, on its way to another process.

Law: what is imported there goes by its name, all else by what it is made of, and no cache goes along.

pickle knows a function under ``lru_cache`` by its name alone, cloudpickle takes one under ``singledispatch``
for a closure, whose cache has weak references in it, a ``cached_property`` has a lock in Python 3.11, and
the ``__new__`` of a ``partialmethod`` wants arguments in 3.14.
"""

from __future__ import annotations

import functools
import types
from typing import Any

from cloudpickle.cloudpickle import _is_registered_pickle_by_value, _lookup_module_and_qualname

from . import inplace

_example: Any = functools.singledispatch(print)
_DISPATCHES = _example.__code__
"""The code of every function under ``singledispatch``."""


def is_dispatcher(part: object) -> bool:
    """Whether it is a function under ``functools.singledispatch``.

    Examples
    --------
    >>> is_dispatcher(functools.singledispatch(print)), is_dispatcher(is_dispatcher)
    (True, False)
    """
    return isinstance(part, types.FunctionType) and part.__code__ is _DISPATCHES


def dispatcher(function: Any) -> Any:
    """A function under ``singledispatch`` as pickle takes objects apart."""
    choices = dict(function.registry)  # told when it is made, for they may call it
    return functools.singledispatch, (function.__wrapped__,), choices, None, None, inplace.register


def _cached(function: Any) -> Any:
    found = _lookup_module_and_qualname(function)
    if found is not None and not _is_registered_pickle_by_value(found[0]):
        return function.__qualname__
    parameters = function.cache_parameters()
    return inplace.cached, (function.__wrapped__, parameters["maxsize"], parameters["typed"])


def _property(member: functools.cached_property[Any]) -> Any:
    return functools.cached_property, (member.func,), {"attrname": member.attrname}


def _partial_method(member: functools.partialmethod[Any]) -> Any:
    return object.__new__, (functools.partialmethod,), vars(member)


REDUCERS: dict[type, Any] = {
    functools._lru_cache_wrapper: _cached,
    functools.cached_property: _property,
    functools.partialmethod: _partial_method,
}
"""For a pickler's ``dispatch_table``."""
