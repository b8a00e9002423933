"""Which keys a client is kept informed of: those that it reads again and again while they stay as they are.

Law: keys, versions and counts only. An executor holds what it has read once, for others will ask for it,
until that keeps changing unread (`shelf`); a notebook reads most keys once, and each that it watches costs
the store a message per change, and the notebook the time to read it.
"""

from __future__ import annotations

from collections.abc import Iterable

from cloudburst_runtime.vectors import Vector

KEYS_MAX = 512
"""So many keys are remembered, the last that were read."""

UNREAD_MAX = 2
"""A key that has changed so many times without being read is let go."""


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
        self._steady: dict[str, int] = {}  # keys that had not changed between two reads: changes not read

    def wants(self, keys: Iterable[str]) -> bool:
        """Whether these keys, which are about to be asked for, are worth being held."""
        return all(map(self._steady.__contains__, keys))

    def asked(self, key: str, version: Vector) -> None:
        """The store was asked for the key, and has this version."""
        if self._versions.pop(key, None) == version:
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

    def changed(self, key: str) -> bool:
        """The key that is held has changed; whether to go on holding it."""
        unread = self._steady.get(key, UNREAD_MAX) + 1
        if unread < UNREAD_MAX:
            self._steady[key] = unread
            return True
        self._steady.pop(key, None)
        self._versions.pop(key, None)
        return False
