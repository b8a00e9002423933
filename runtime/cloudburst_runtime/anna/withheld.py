"""Answers and updates that a store keeps back until another store has what they show.

Law: what was kept back is given out once, in the order in which it came for its key; whether it may be is
said by whoever asks for it.
"""

from __future__ import annotations

from collections.abc import Container
from typing import NamedTuple

from cloudburst_runtime.effects import Send
from cloudburst_runtime.ids import Micros


class Kept(NamedTuple):
    """A message that was kept back, and the changes that it shows: keys, and numbers of changes.

    ``deletes``: it acknowledges a deletion. ``for_all``: it waits until every owner has them. ``ended_by``:
    the generation of a deletion that this store has made of the key since.
    """

    send: Send
    shows: list[tuple[str, int]]
    deletes: bool = False
    for_all: bool = False
    ended_by: Micros = 0


class Withheld:
    """What is kept back, by a key for which it is.

    Examples
    --------
    >>> from cloudburst_runtime.messages import PutReply
    >>> withheld = Withheld()
    >>> withheld.add(Kept(Send("c1", PutReply(1, generation=0, seq=7)), [("k", 7)]))
    >>> withheld.keys, len(withheld.take("k")), withheld.keys
    (['k'], 1, [])
    """

    def __init__(self) -> None:
        self._kept: dict[str, list[Kept]] = {}

    def add(self, kept: Kept) -> None:
        """Keep it back for the first of the keys that it shows."""
        self._kept.setdefault(kept.shows[0][0], []).append(kept)

    @property
    def keys(self) -> list[str]:
        """The keys for which something is kept back."""
        return list(self._kept)

    @property
    def shown(self) -> list[tuple[str, int]]:
        """The changes that it shows."""
        return [change for each in self._kept.values() for kept in each for change in kept.shows]

    def drop(self, changes: Container[tuple[str, int]]) -> list[Send]:
        """What shows one of these changes, for whichever key it was kept back; it is not any more."""
        dropped = []
        for kept in [kept for each in self.keys for kept in self.take(each)]:
            if any(change in changes for change in kept.shows):
                dropped.append(kept.send)
            else:
                self.add(kept)
        return dropped

    def take(self, key: str) -> list[Kept]:
        """What is kept back for a key, which is not any more."""
        return self._kept.pop(key, [])
