"""The keys that begin with some text, without a look at all others.

Law: the answer is that of a scan. Keys are kept in order only once scans have cost about as much as to sort
them: that takes a microsecond or two for each new key from then on.
"""

from __future__ import annotations

import contextlib
from collections.abc import Collection
from itertools import takewhile
from typing import Any

KEYS_MIN = 1_000
"""To scan fewer takes no longer than to be asked."""
SCANS_MAX = 8


class Prefixes:
    """An index of ``keys``, whose owner says when one comes or goes.

    Examples
    --------
    >>> Prefixes({"job/1", "done/1"}).under("job/")
    ['job/1']
    """

    def __init__(self, keys: Collection[str]) -> None:
        self._keys = keys
        self._scans = 0
        self._sorted: Any = None

    def add(self, key: str) -> None:
        """There is a key that there was not."""
        if self._sorted is not None:
            self._sorted.add(key)

    def discard(self, key: str) -> None:
        """A key is gone, if it was there."""
        if self._sorted is not None:
            self._sorted.discard(key)

    def under(self, prefix: str) -> list[str]:
        """The keys that begin so, in any order."""
        if self._sorted is None and self._scans >= SCANS_MAX:
            # Few stores need it, and none is to end because it can open no file, or the package is gone.
            with contextlib.suppress(ImportError, OSError):
                from sortedcontainers import SortedList

                self._sorted = SortedList(self._keys)
        if self._sorted is None:
            self._scans += len(self._keys) >= KEYS_MIN
            return [key for key in self._keys if key.startswith(prefix)]
        return list(takewhile(lambda key: key.startswith(prefix), self._sorted.irange(prefix)))
