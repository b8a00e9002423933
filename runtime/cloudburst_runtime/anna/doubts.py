"""The keys whose value a store has lost, until it has again what the others have of its changes.

Law: names and numbers only; this file says whom to ask, and asks nobody.

A store's change of a key counts as including all its earlier ones. So it makes none before it has them back,
or the copies would differ for good under one version. What came back may be lost again before all have
answered: then the one that has most is asked alone, whose answer has no time to leave memory.
"""

from __future__ import annotations

from collections.abc import Iterable

from cloudburst_runtime.anna.records import Records
from cloudburst_runtime.ids import PeerName
from cloudburst_runtime.messages import Entry


class Doubts:
    """What one store has lost.

    Attributes
    ----------
    of
        By key, the stores that have answered, and up to which of our changes each has it.

    Examples
    --------
    >>> from cloudburst_runtime.config import Config
    >>> doubts = Doubts(Records(Config()))
    >>> doubts.lose("k")
    >>> doubts.hear("s2", ["k"], [Entry(0, None, {"node": 7})])
    >>> doubts.settle("k", ["s2", "s3"])
    ['s3']
    >>> doubts.hear("s3", ["k"], [None])
    >>> doubts.settle("k", ["s2", "s3"])
    ['s2']
    """

    def __init__(self, records: Records) -> None:
        self.of: dict[str, dict[PeerName, int]] = {}
        self._records = records

    def lose(self, key: str) -> None:
        """The value of the key cannot be read."""
        self.of.setdefault(key, {})

    def hear(self, store: PeerName, keys: Iterable[str], entries: Iterable[Entry | None]) -> None:
        """A store has said what it has under these keys."""
        for key, entry in zip(keys, entries, strict=False):
            if key in self.of:
                self.of[key][store] = self._own(entry)

    def settle(self, key: str, holders: list[PeerName]) -> list[PeerName]:
        """Whom of these to ask before the key is changed; if nobody, it is in doubt no more."""
        heard = self.of[key]
        if silent := [store for store in holders if store not in heard]:
            return silent
        here = self._own(self._records.head(key))
        if ahead := [store for store in holders if heard[store] > here]:
            return [max(ahead, key=heard.__getitem__)]
        del self.of[key]
        return []

    def _own(self, entry: Entry | None) -> int:
        return 0 if entry is None else entry.version.get(self._records.name, 0)
