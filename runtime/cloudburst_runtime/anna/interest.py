"""Which keys a client is kept informed of: those that it reads again and again while they change little.

Law: keys, versions and sizes only. An executor holds what it has read once, for others will ask for it,
until that keeps changing unread (`shelf`); a notebook reads most keys once, and each that it watches costs
the store a message per change, and the notebook the time to read it. So a key has to stay as it is between
two reads, unless it is a large set or map: of those only what is added comes.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Iterable

from cloudburst_runtime.lattices import AnyLattice
from cloudburst_runtime.lattices.compound import count_items
from cloudburst_runtime.vectors import Vector

KEYS_MAX = 512
"""So many keys are remembered, the last that were read."""

UNREAD_MAX = 2
"""A key that has changed so many times without being read is let go."""

ITEMS_PER_UPDATE = 512
"""So many items of a set or map are fetched and decoded in the time that a writer waits for the store."""

ADDED_PER_CHANGE = 64
"""An update counts as one more change for each so many items that it brings."""

SHY_READS = 16
"""A set or map that was let go is fetched so many times before it is held again while it changes."""


def changes_worth(lattice: AnyLattice | None) -> int:
    """How many additions to a set or map that is held cost as much as to fetch it anew; 0 for other types."""
    return count_items(lattice) // ITEMS_PER_UPDATE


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
        self._versions: OrderedDict[str, Vector] = OrderedDict()
        self._steady: dict[str, int] = {}  # keys that are worth holding: changes not read
        self._shy: dict[str, int] = {}  # by key, how many of `SHY_READS` are left

    def wants(self, keys: Iterable[str]) -> bool:
        """Whether these keys, which are about to be asked for, are worth being held."""
        return all(map(self._steady.__contains__, keys))

    def asked(self, key: str, version: Vector, lattice: AnyLattice | None = None) -> None:
        """The store was asked for the key, and has this version of it."""
        before = self._versions.pop(key, None)
        if shy := self._shy.pop(key, 0):
            self._shy[key] = shy - 1
        if before is not None and not shy and changes_worth(lattice):
            self._steady[key] = 0
        elif before == version:
            self._steady.setdefault(key, 0)
        else:
            self._steady.pop(key, None)
        self._versions[key] = version
        if len(self._versions) > KEYS_MAX:
            oldest, _ = self._versions.popitem(last=False)
            self._steady.pop(oldest, None)
            self._shy.pop(oldest, None)

    def used(self, key: str) -> None:
        """The key was read from what is held."""
        if self._steady.get(key):
            self._steady[key] = 0

    def changed(self, key: str, held: AnyLattice | None = None, added: AnyLattice | None = None) -> bool:
        """The key that is held has changed; whether to go on holding it."""
        if key in self._steady and self._steady[key] + 1 < UNREAD_MAX + changes_worth(held):
            self._steady[key] += 1 + count_items(added) // ADDED_PER_CHANGE
            return True
        self._steady.pop(key, None)
        if self._versions.pop(key, None) is not None and changes_worth(held):
            self._versions[key], self._shy[key] = {}, SHY_READS
        return False
