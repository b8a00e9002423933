"""How many keys a writer keeps its numbers of (`totals`, `dots`): more, where dropped ones are written again.

Law: counts and keys only. A key that is written again after it was dropped gets another entry, under a fresh
name, which its store keeps for good. A writer that goes round more keys than it keeps would add one with each
put; one whose keys come and go is to stay small.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable, Iterable
from itertools import islice

from cloudburst_runtime.ids import Micros

KEYS_MIN = 100_000
KEY_BYTES = 512
"""What a writer's numbers of one key take, roughly."""
BYTES_MAX = 1 << 29
"""And those of all keys, at most."""
SAMPLED = 64
"""One of so many dropped keys is remembered."""


class Capacity:
    """That of one table.

    Attributes
    ----------
    keys_max
        So many keys it may have now.

    Examples
    --------
    >>> capacity = Capacity(keys_min=2)
    >>> capacity.evict("abc", lambda key: 0)
    ['a']
    >>> for key in "da":
    ...     capacity.begun(key, 0)
    ...     print(capacity.keys_max)
    2
    130
    """

    def __init__(self, keys_min: int = KEYS_MIN, bytes_max: int = BYTES_MAX) -> None:
        self.keys_max = keys_min
        self._ceiling = max(keys_min, bytes_max // KEY_BYTES)
        self._went: OrderedDict[str, Micros] = OrderedDict()

    def evict(self, table: Iterable[str], generation: Callable[[str], Micros]) -> list[str]:
        """The keys that are to go from a table that has too many; half at once, so that names are few."""
        keys = list(islice(table, self.keys_max // 2))
        self._went.update((key, generation(key)) for key in keys[::SAMPLED])
        while len(self._went) > self._ceiling // SAMPLED + 1:
            self._went.popitem(last=False)
        return keys

    def begun(self, key: str, generation: Micros) -> None:
        """A key's numbers begin anew. One of the sample stands for many; twice that, as half go at once."""
        if self._went.pop(key, None) == generation:
            self.keys_max = min(self.keys_max + 2 * SAMPLED, self._ceiling)
