"""The keys whose value a store has lost, until it has again what the others have of them.

Law: names and numbers only; this file says whom to ask, and asks nobody.

A store's change of a key counts as including all its earlier ones. So it makes none before it has them back,
or the copies would differ for good under one version; nor does it answer a read, whose floor it may have
reached before. What came back may be lost again before all have answered: then one that has more is asked
alone, whose answer has no time to leave memory. Only answers count to what was asked in this very doubt: an
earlier one may be from before a change that was made, told, and lost since.

A store that is told of a key by one that doubts it, doubts it too: it counts as informed of changes that it
may not have been sent.

The keys of one read may push each other out of memory, to a disk that loses them each time: the read fails.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable

from cloudburst_runtime.anna.records import Records
from cloudburst_runtime.anna.shelf import includes
from cloudburst_runtime.ids import PeerName
from cloudburst_runtime.messages import Entry

Answers = dict[PeerName, Entry | None]
"""The stores that have answered, and what each has of a key, without the value."""

ROUNDS_MAX = 16
"""So often one read may be pulled for while keys of it are in doubt."""

READS_MAX = 4_096
"""Of so many reads that is counted, the latest."""


class Doubts:
    """What one store has lost.

    Attributes
    ----------
    of
        By key, what was answered since it is in doubt.

    Examples
    --------
    >>> from cloudburst_runtime.config import Config
    >>> doubts = Doubts(Records(Config()))
    >>> doubts.lose("k")
    >>> hear(doubts.among(["k"]), "s2", [("k", Entry(0, None, {"node": 7}))])
    >>> doubts.settle("k", ["s2", "s3"])
    ['s3']
    >>> hear(doubts.among(["k"]), "s3", [("k", None)])
    >>> doubts.settle("k", ["s2", "s3"])
    ['s2']
    """

    def __init__(self, records: Records) -> None:
        self.of: dict[str, Answers] = {}
        self._records = records
        self._rounds: dict[tuple[PeerName, int], int] = {}

    def lose(self, key: str) -> None:
        """The value of the key cannot be read, here or where it was told from."""
        self.of.setdefault(key, {})

    def retain(self, matters: Callable[[str], bool]) -> None:
        """Forget the other keys: only a request ends a doubt, and none will come for them."""
        self.of = {key: heard for key, heard in self.of.items() if matters(key)}

    def among(self, keys: Iterable[str]) -> dict[str, Answers]:
        """Those of these keys that are in doubt, with where answers go to what is asked of them now."""
        return {key: self.of[key] for key in keys if key in self.of} if self.of else {}

    def settle(self, key: str, holders: list[PeerName]) -> list[PeerName]:
        """Whom of these to ask before the key is served; if nobody, it is in doubt no more."""
        heard = self.of[key]
        if silent := [store for store in holders if store not in heard]:
            return silent
        here = self._records.head(key)
        for store in holders:
            if (there := heard[store]) is not None and not includes(here, there):
                return [store]
        del self.of[key]
        return []

    def is_in_vain(self, peer: PeerName, req: int) -> bool:
        """Count that all have answered for a read of keys in doubt; whether that was once too often."""
        rounds = self._rounds.pop((peer, req), 0) + 1
        if rounds > ROUNDS_MAX:
            return True
        self._rounds[peer, req] = rounds
        if len(self._rounds) > READS_MAX:
            del self._rounds[next(iter(self._rounds))]
        return False


def hear(asked: dict[str, Answers], store: PeerName, entries: Iterable[tuple[str, Entry | None]]) -> None:
    """A store has said what it has under some keys, of which these were in doubt when it was ``asked``."""
    for key, entry in entries:
        if key in asked:
            asked[key][store] = entry and Entry(entry.generation, None, entry.version)
