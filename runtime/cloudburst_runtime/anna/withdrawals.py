"""What the store has withdrawn from one writer (`entrusted`): numbers that it writes, and that he looks at.

Law: withdrawals are numbered, and each key has a *lot*, which bears the number of the last one that was about
it. What was entrusted before that counts no more. The count changes last: who finds it the same before he
looks at a lot and after he has left a write has missed nothing.

Several keys have the same lot. That costs the others one put in the ordinary way, and nothing else.
"""

from __future__ import annotations

from collections.abc import Iterable
from zlib import crc32

COUNT, ALL, LOTS, WORDS = 0, 1, 2, 256
"""Where the count is, the number of the last withdrawal of everything, and the lots; and where they end."""


def lot_of(key: str) -> int:
    """Where to look whether a key was withdrawn."""
    return LOTS + crc32(key.encode()) % (WORDS - LOTS)


class Withdrawals:
    """Those from one writer.

    Parameters
    ----------
    words
        `WORDS` numbers that both see; None: they are in one process.

    Examples
    --------
    >>> withdrawals = Withdrawals()
    >>> withdrawals.note(["k"])
    >>> [withdrawals.spare(lot_of(key), first) for key, first in [("k", 1), ("k", 2), ("other", 1)]]
    [False, True, True]
    """

    __slots__ = ("_words",)

    def __init__(self, words: memoryview[int] | None = None) -> None:
        self._words = [0] * WORDS if words is None else words

    @property
    def count(self) -> int:
        """How many there have been."""
        return self._words[COUNT]

    def note(self, keys: Iterable[str] | None) -> None:
        """These keys are withdrawn; None: everything is."""
        number = self.count + 1
        for lot in [ALL] if keys is None else map(lot_of, keys):
            self._words[lot] = number
        self._words[COUNT] = number

    def spare(self, lot: int, first: int) -> bool:
        """Whether none was about this lot, from the one with the number ``first`` on."""
        return self._words[lot] < first and self._words[ALL] < first
