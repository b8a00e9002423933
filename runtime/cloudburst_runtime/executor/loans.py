"""Which functions are lent the memory in which large arguments and stored values lie, and which get copies.

Law: names and numbers of bytes only; the mappings are for `shell.lending`.

The system copies a page when it is first written to, which takes five to fifteen times as long as to copy it
beforehand. And an array that is kept keeps all of its segment. So a function that was seen to do either gets
copies from then on. Most only read, and many only a part.
"""

from __future__ import annotations

from cloudburst_runtime.executor.bounded import BoundedDict
from cloudburst_runtime.executor.pace import FUNCTIONS_MAX
from cloudburst_runtime.segments import HUGE_BYTES

LENT_BYTES_MIN = HUGE_BYTES
"""Less lies in small pages, and to map these takes as long as to copy them."""

WRITTEN_SHARE_MAX = 1 / 16
"""If more of a value is written to, a copy would have been quicker."""

STORED_SHARE_MAX = 1 / 2
"""The same of a stored value. It is more, for a model may fill the memory once, but not twice."""

COPIES_MAX = 31
"""After 1, 3, 7 and at most so many, a stored value is lent again: who has trained a model may now ask it."""


class Borrowers:
    """What one executor knows of them."""

    def __init__(self) -> None:
        self._copied_for: dict[str, None] = BoundedDict(FUNCTIONS_MAX)

    def may_borrow(self, function: str, nbytes: int) -> bool:
        """Whether so much is better lent to this function than copied."""
        return nbytes >= LENT_BYTES_MIN and function not in self._copied_for

    def note_kept(self, function: str) -> None:
        """Its call is over, and an array is left of what it was lent."""
        self._copied_for[function] = None

    def note_returned(self, function: str, lent_bytes: int, written_bytes: int) -> None:
        """Nothing is left of a loan."""
        if written_bytes > WRITTEN_SHARE_MAX * lent_bytes:
            self._copied_for[function] = None


class Writers:
    """Who changes what it reads of the store. Values go by their magnitude: keys may be new each time, and
    who changes a small one may only read a large one."""

    def __init__(self) -> None:
        self._copies: dict[tuple[str, int], int] = BoundedDict(FUNCTIONS_MAX)
        self._granted: dict[tuple[str, int], int] = BoundedDict(FUNCTIONS_MAX)

    def take_copy(self, function: str, nbytes: int) -> bool:
        """Count a read; whether it is to be a copy."""
        if left := self._copies.get(key := (function, nbytes.bit_length()), 0):
            self._copies[key] = left - 1
        return left > 0

    def note_returned(self, function: str, nbytes: int, written_bytes: int) -> None:
        """Nothing is left of what it has read."""
        before = self._granted.pop(key := (function, nbytes.bit_length()), 0)
        if written_bytes > STORED_SHARE_MAX * nbytes:
            self._copies[key] = self._granted[key] = min(2 * before + 1, COPIES_MAX)
