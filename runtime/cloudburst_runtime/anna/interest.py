"""Which keys a client is kept informed of: those that it reads again and again while they stay as they are.

Law: keys, versions and counts only. An executor holds what it has read once, for others will ask for it,
until that keeps changing unread (`shelf`); a notebook reads most keys once, and each that it watches costs
the store a message per change, and the notebook the time to read it. A large set or map is worth
that also while it changes: only what is added comes then.
"""

from __future__ import annotations

from collections.abc import Iterable

from cloudburst_runtime.lattices import AnyLattice, MapLattice, OrderedSet, SetLattice
from cloudburst_runtime.vectors import Vector

KEYS_MAX = 512
"""So many keys are remembered, the last that were read."""

UNREAD_MAX = 2
"""A key that has changed so many times without being read is let go."""

ITEMS_PER_UPDATE = 512
"""So many items of a set or map are fetched and decoded in the time that a writer waits for the store."""


def patience(lattice: AnyLattice | None) -> int:
    """How many additions to a set or map that is held cost as much as to fetch it anew; 0 for other types."""
    if type(lattice) is MapLattice:
        return len(lattice.entries) // ITEMS_PER_UPDATE
    if type(lattice) is SetLattice or type(lattice) is OrderedSet:
        return len(lattice.elements) // ITEMS_PER_UPDATE
    return 0


class Interest:
    """What one client reads.

    Examples
    --------
    >>> interest = Interest()
    >>> for _ in range(2):
    ...     print(interest.wants(["k"]))
    ...     interest.asked("k", {"node": 7})
    False
    False
    >>> interest.wants(["k"])
    True
    >>> interest.changed("k"), interest.changed("k"), interest.wants(["k"])
    (True, False, False)
    """

    def __init__(self) -> None:
        self._versions: dict[str, Vector] = {}
        self._steady: dict[str, int] = {}  # keys that are worth holding: changes not read

    def wants(self, keys: Iterable[str]) -> bool:
        """Whether these keys, which are about to be asked for, are worth being held."""
        return all(map(self._steady.__contains__, keys))

    def asked(self, key: str, version: Vector, lattice: AnyLattice | None = None) -> None:
        """The store was asked for the key, and has this version of it."""
        before = self._versions.pop(key, None)
        if before is not None and patience(lattice):
            self._steady[key] = 0
        elif before == version:
            self._steady.setdefault(key, 0)
        else:
            self._steady.pop(key, None)
        self._versions[key] = version
        if len(self._versions) > KEYS_MAX:
            oldest = next(iter(self._versions))
            del self._versions[oldest]
            self._steady.pop(oldest, None)

    def used(self, key: str) -> None:
        """The key was read from what is held."""
        if self._steady.get(key):
            self._steady[key] = 0

    def changed(self, key: str, held: AnyLattice | None = None) -> bool:
        """The key that is held has changed; whether to go on holding it."""
        if key in self._steady and self._steady[key] + 1 < UNREAD_MAX + patience(held):
            self._steady[key] += 1
            return True
        self._steady.pop(key, None)
        self._versions.pop(key, None)
        return False
