"""A dict that forgets its oldest entries."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from itertools import islice
from typing import TypeVar

K = TypeVar("K")
V = TypeVar("V")

EXCESS_MAX = 64
"""So many more than it must keep are forgotten at once: hundreds would hold a call up."""


class BoundedDict(dict[K, V]):
    """A dict that keeps at least the newest ``entries_min`` entries, and as many more, up to `EXCESS_MAX`.

    It forgets in bulk, so that an entry costs no more than in a plain dict; ``forgotten`` is told which.

    Examples
    --------
    >>> kept = BoundedDict(2)
    >>> for key in "abcde":
    ...     kept[key] = 0
    >>> list(kept)
    ['d', 'e']
    """

    __slots__ = ("_entries_max", "_forgotten", "entries_min")

    def __init__(self, entries_min: int, forgotten: Callable[[list[K]], None] | None = None) -> None:
        super().__init__()
        self.entries_min = entries_min
        self._entries_max = entries_min + min(entries_min, EXCESS_MAX)
        self._forgotten = forgotten

    def __setitem__(self, key: K, value: V) -> None:
        dict.__setitem__(self, key, value)
        if len(self) > self._entries_max:
            self._forget()

    def update(self, entries: Mapping[K, V]) -> None:  # type: ignore[override]
        """As of a dict."""
        dict.update(self, entries)
        if len(self) > self._entries_max:
            self._forget()

    def setdefault(self, key: K, default: V) -> V:
        """As of a dict, also if several threads do it at once."""
        value = dict.setdefault(self, key, default)
        if len(self) > self._entries_max:
            self._forget()
        return value

    def _forget(self) -> None:
        dropped = list(islice(self, max(0, len(self) - self.entries_min)))
        for old in dropped:
            self.pop(old)  # `del` takes a detour in a class that has a `__setitem__`
        if self._forgotten is not None:
            self._forgotten(dropped)
