"""What is to be removed from a disk that would not let us: even that needs room.

Law: pure. The places of a key go together, for a version may not outlast the one that has ended it. While the
disk refuses, a sweep costs one small transaction, however much waits.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable
from itertools import islice

Removals = dict[bytes, None]


class Litter:
    """Removals that are still to be made; true if there are any.

    Examples
    --------
    >>> litter = Litter()
    >>> litter.add({b"%d" % number: None} for number in range(5))
    >>> litter.sweep(lambda removals: print(*removals) or len(removals) < 3)
    b'0'
    b'1' b'2'
    b'3' b'4'
    >>> bool(litter)
    False
    """

    def __init__(self) -> None:
        self._units: deque[Removals] = deque()

    def __bool__(self) -> bool:
        return bool(self._units)

    def add(self, units: Iterable[Removals]) -> None:
        """Each of these is of one key."""
        self._units += units

    def sweep(self, is_made: Callable[[Removals], bool]) -> None:
        """Make more and more at once, as each makes room for the next; until one key's alone is refused."""
        units, many = self._units, 1
        while units:
            if is_made({place: None for unit in islice(units, many) for place in unit}):
                for _ in range(min(many, len(units))):
                    units.popleft()
                many *= 2
            elif many > 1:
                many = max(1, many // 4)
            else:
                units.rotate(-1)  # the next may need less
                return
