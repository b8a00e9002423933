"""The contents of large sets and maps: a dict that is added to without being copied.

Law: nothing is ever changed, so versions share what they have in common, and threads need no lock. To
whoever reads, compares or encodes it, it is the dict that ``before | changes`` would be, in the same order.

Changes lie on top of what was there, and a layer is merged into the one below once that is not much larger.
So an entry is copied a number of times that grows with the logarithm of the size: the logarithmic method of
Bentley and Saxe, "Decomposable Searching Problems I" (Journal of Algorithms 1, 1980), section 3.
"""

from __future__ import annotations

from collections.abc import ItemsView, Iterator, Mapping, ValuesView
from typing import Any, TypeVar

K = TypeVar("K")
V = TypeVar("V")

COPIED_MAX = 256
"""To copy so many entries takes no longer than to have a layer more."""
RATIO = 16
"""Each layer is more than so many times as large as the one on top of it."""
_ABSENT = object()


class Layers(Mapping[K, V]):
    """Dicts, the latest first, with so many different keys among them; `updated` makes it."""

    __slots__ = ("_length", "dicts")

    def __init__(self, dicts: tuple[dict[K, V], ...], length: int) -> None:
        self.dicts = dicts
        self._length = length

    def __len__(self) -> int:
        return self._length

    def __contains__(self, key: object) -> bool:
        return self.get(key, _ABSENT) is not _ABSENT

    def get(self, key: Any, default: Any = None) -> Any:
        for layer in self.dicts:  # that of `Mapping` raises and catches an error for each new key
            if key in layer:
                return layer[key]
        return default

    def __getitem__(self, key: K) -> V:
        for layer in self.dicts:
            if key in layer:
                return layer[key]
        raise KeyError(key)

    def __iter__(self) -> Iterator[K]:
        return iter(flat(self))

    def items(self) -> ItemsView[K, V]:
        return flat(self).items()

    def values(self) -> ValuesView[V]:
        return flat(self).values()

    def __repr__(self) -> str:
        return repr(flat(self))


def updated(before: Mapping[K, V], changes: Mapping[K, V]) -> Mapping[K, V]:
    """``before | changes``, in a time that depends on the changes.

    Examples
    --------
    >>> large = dict.fromkeys(range(1000), "old")
    >>> after = updated(large, {7: "new", 1000: "new"})
    >>> len(after), after[7], after[8], large[7]
    (1001, 'new', 'old', 'old')
    """
    top = flat(changes)
    if len(before) <= COPIED_MAX:
        return flat(before) | top
    below = _dicts(before)
    while below and len(below[0]) <= max(COPIED_MAX, RATIO * len(top)):
        top, below = below[0] | top, below[1:]
    return Layers((top, *below), len(before) + sum(key not in before for key in changes)) if below else top


def changes_of(before: Mapping[K, V], after: Mapping[K, V], count_max: int) -> dict[K, V] | None:
    """The entries by which one is `updated` to the other; None if they are too many, or a key is gone.

    Values are compared by identity, and layers that both have are not looked at.

    Examples
    --------
    >>> large = dict.fromkeys(range(1000))
    >>> after = updated(large, {7: "new", 8: None, 1000: None})
    >>> changes_of(large, after, 2), changes_of(large, after, 1), changes_of(after, large, 2)
    ({7: 'new', 1000: None}, None, None)
    """
    if not 0 <= len(after) - len(before) <= count_max:
        return None
    older, newer = _dicts(before), _dicts(after)
    while older and newer and older[-1] is newer[-1]:
        older, newer = older[:-1], newer[:-1]
    old, new = _joined(older), _joined(newer)
    if not old.keys() <= new.keys():
        return None
    changes = {}
    for key, value in new.items():
        if old.get(key, _ABSENT) is not value and before.get(key, _ABSENT) is not value:
            changes[key] = value
            if len(changes) > count_max:
                return None
    return changes


def _dicts(entries: Mapping[K, V]) -> tuple[dict[K, V], ...]:
    return entries.dicts if type(entries) is Layers else (flat(entries),)


def flat(entries: Mapping[K, V]) -> dict[K, V]:
    """The same as one dict, which is not to be changed."""
    if isinstance(entries, dict):
        return entries
    assert isinstance(entries, Layers), entries
    return _joined(entries.dicts)


def _joined(dicts: tuple[dict[K, V], ...]) -> dict[K, V]:
    whole: dict[K, V] = {}
    for layer in reversed(dicts):
        whole.update(layer)
    return whole


def encodable(unknown: Any) -> dict[Any, Any] | str:
    """The ``enc_hook`` of whatever encodes lattices with msgspec, and names: these may be NumPy's strings.

    Raises
    ------
    TypeError
        If it is anything but `Layers` or a string, as without a hook.
    """
    if isinstance(unknown, str):
        return str.__str__(unknown)
    if not isinstance(unknown, Layers):
        raise TypeError(f"Encoding objects of type {type(unknown).__name__} is unsupported")
    return flat(unknown)
