"""What is kept of a map that is `reread`, entry by entry: the value, or the cheapest way to another like it.

Law: readers share only what nobody can change. One entry that has to be decoded for each reader costs its own
time, not that of the whole map.
"""

from __future__ import annotations

from collections.abc import Callable
from numbers import Number
from types import MethodType
from typing import Any

from cloudburst_runtime.canonical import BARE, levels
from cloudburst_runtime.lattices.basic import SetLattice
from cloudburst_runtime.lattices.compound import AnyLattice
from cloudburst_runtime.lattices.reread import PARTS_MAX, SHORT_BYTES_MAX, KeptMap, Maker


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
    makers: dict[Any, Maker] = {}
    if doubtful := _doubtful(set(map(type, values.values()))):
        for name, value in values.items():
            if type(value) in doubtful and (maker := _maker(value, parts[name], reveal)) is not None:
                makers[name] = maker
    return KeptMap(values | dict.fromkeys(makers), makers, values)


def _maker(value: Any, part: AnyLattice, reveal: Callable[[Any], Any]) -> Maker | None:
    """None if it may be shared. A method takes a third of the memory of a ``partial``."""
    kind, is_short = type(value), part.nbytes <= SHORT_BYTES_MAX
    count_max = SHORT_BYTES_MAX if is_short else PARTS_MAX
    if kind in (tuple, list, dict) and len(value) <= count_max:
        items = [*value, *value.values()] if kind is dict else list(value)
        if _are_fixed(items, count_max):
            return None if kind is tuple else value.copy().copy
    if type(part) is SetLattice and is_short:  # a set's copy may have another order
        return MethodType(set, part.listed())
    return MethodType(reveal, part)


def _doubtful(kinds: set[type]) -> set[type]:
    """Without the types of which nothing can be changed."""
    kinds = kinds - BARE
    return kinds and {kind for kind in kinds if not (kind.__module__ == "numpy" and issubclass(kind, Number))}


def _are_fixed(items: list[Any], count_max: int) -> bool:
    """Whether nobody can change any of them, and they are no more than so many with all their parts."""
    for level, kinds in levels(items):
        count_max -= len(level)
        if count_max < 0 or not _doubtful(kinds) <= {tuple, frozenset}:
            return False
    return True
