"""What is kept of a map that is `reread`, entry by entry: the value, or the cheapest way to another like it.

Law: readers share only what nobody can change. One entry that has to be decoded for each reader costs its own
time, not that of the whole map.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from numbers import Number
from types import MethodType
from typing import Any

from cloudburst_runtime.canonical import BARE
from cloudburst_runtime.lattices.basic import SetLattice
from cloudburst_runtime.lattices.compound import AnyLattice
from cloudburst_runtime.lattices.reread import KeptMap

DEPTH_MAX = 8
"""Tuples in tuples are looked into so far."""


def kept(values: dict[Any, Any], parts: dict[Any, AnyLattice], reveal: Callable[[Any], Any]) -> KeptMap:
    """Of the values that ``reveal`` has made of these parts; the next reader gets ``values`` itself.

    Examples
    --------
    >>> from cloudburst_runtime.lattices import Max
    >>> each = kept({"a": (1, 2), "b": [3], "c": [[4]]}, dict.fromkeys("abc", Max(0)), lambda part: [[4]])
    >>> one, other = each.copy(), each.copy()
    >>> one == other, [one[name] is other[name] for name in "abc"]
    (True, [True, False, False])
    """
    makers: dict[Any, Callable[[], Any]] = {}
    if doubtful := _doubtful(values.values()):
        for name, value in values.items():
            if (kind := type(value)) not in doubtful or (kind is tuple and _are_fixed(value)):
                continue
            if type(part := parts[name]) is SetLattice:  # the copy of a set may have another order
                makers[name] = MethodType(set, part.listed())  # a third of the size of a `partial`
            elif kind in (list, dict) and _are_fixed(value) and (kind is list or _are_fixed(value.values())):
                makers[name] = value.copy().copy
            else:
                makers[name] = MethodType(reveal, part)
    return KeptMap(values | dict.fromkeys(makers), makers, values)


def _doubtful(items: Iterable[Any]) -> set[type]:
    """Their types, but for those of which nothing can be changed."""
    kinds = set(map(type, items)) - BARE
    return kinds and {kind for kind in kinds if not (kind.__module__ == "numpy" and issubclass(kind, Number))}


def _are_fixed(items: Iterable[Any], depth: int = DEPTH_MAX) -> bool:
    """Whether nobody can change any of them."""
    if not (kinds := _doubtful(items)):
        return True
    if not depth or not kinds <= {tuple, frozenset}:
        return False
    return _are_fixed([part for item in items if type(item) in kinds for part in item], depth - 1)
