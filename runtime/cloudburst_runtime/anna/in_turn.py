"""Reads of several keys at the levels with dependencies.

Law: they show what reads of one key after the other could: each entry includes all that those before it
depend on. Keys are asked for together all the same, though their entries may be of different moments and
stores. So those behind the first entry that goes beyond the floor are read again, with all that any of them
comes after: the second round of COPS-GT (W. Lloyd et al., "Don't settle for eventual", SOSP 2011, section
4.4). No versions are kept for that, so keys that change meanwhile lead to further rounds. Each settles one
key at least; and they get narrower, so that all of them together ask for each key a few times on average.
"""

from __future__ import annotations

from functools import reduce

from cloudburst_runtime.anna.sessions import after
from cloudburst_runtime.messages import Entry
from cloudburst_runtime.vectors import Vector, covers, joined


class InTurn:
    """One such read. A key that is named twice is read once.

    Attributes
    ----------
    wanted, floor
        The keys of the next round, none when all are read; and the changes that it must include.
    found
        The entries of the keys before those, in their order.

    Examples
    --------
    >>> read = InTurn(["album", "access"], {})
    >>> read.take([Entry(0, None, {"s2": 9}, deps={"s3": 5}), Entry(0, None, {"s3": 2})])
    >>> read.wanted, read.floor
    (['access'], {'s2': 9, 's3': 5})
    """

    __slots__ = ("_keys", "_named", "floor", "found", "wanted")

    def __init__(self, keys: list[str], floor: Vector) -> None:
        self._named = keys
        self._keys = self.wanted = list(dict.fromkeys(keys))
        self.floor = floor
        self.found: dict[str, Entry] = {}

    def take(self, entries: list[Entry], of_one_moment: bool = False) -> None:
        """This is what the keys that were wanted have; ``of_one_moment``: of the only store, so all hold."""
        assert len(entries) == len(self.wanted), self.wanted
        afters = [] if of_one_moment else [*map(after, entries)]
        beyond = (count for count, each in enumerate(afters, 1) if not covers(self.floor, each))
        count = next(beyond, len(entries))
        width = 2 * count if self.found else len(entries)
        self.found.update(zip(self.wanted, entries[:count], strict=False))
        self.wanted = self._keys[len(self.found) : len(self.found) + width]
        self.floor = reduce(joined, afters, self.floor)

    def entries(self) -> list[Entry]:
        """One for each key as it was named, once none is wanted."""
        return [self.found[key] for key in self._named]
