"""Large values that a client reads again and again, where no store keeps it informed of them.

Law: one is shown only when its store has just answered with the same version, as after a conditional ``GET``
of HTTP (RFC 9110, section 13.1.2). So each read is as fresh as ever, and the store knows nothing of it.

That is for a client on another host, or among several stores. Others hold such keys (`interest`).
"""

from __future__ import annotations

from cloudburst_runtime.anna.interest import Interest, changes_worth
from cloudburst_runtime.anna.shelf import Shelf
from cloudburst_runtime.lattices.wrap import is_shared
from cloudburst_runtime.messages import Entry

BYTES_MIN = 1 << 16
"""Less comes sooner than the second answer that it takes if the value has changed."""


class Unwatched:
    """Those of one client, up to so many bytes.

    Attributes
    ----------
    entries
        By key, as they were read last.
    """

    def __init__(self, bytes_max: int) -> None:
        self._interest = Interest()
        self._shelf = Shelf(bytes_max)
        self.entries = self._shelf.entries

    def note(self, key: str, entry: Entry) -> None:
        """A store has sent the whole of a key: keep it if it has sent the same before."""
        lattice = entry.lattice
        if lattice is None or not (changes_worth(lattice) or lattice.nbytes >= BYTES_MIN):
            return
        self._interest.asked(key, entry.version)
        if self._interest.wants([key]) and not is_shared(lattice):  # which would keep its writer's memory
            self._shelf.put(key, entry)
            self._shelf.evict()

    def confirmed(self, key: str, head: Entry) -> Entry | None:
        """The entry of which a store has sent the head; None if it has to be asked for."""
        kept = self.entries.get(key)
        if kept is None or (kept.generation, kept.version) != (head.generation, head.version):
            self.drop(key)
            return None
        self.entries.move_to_end(key)
        return Entry(head.generation, kept.lattice, head.version, head.deps)

    def drop(self, key: str) -> None:
        """A key has changed, or is about to."""
        if key in self.entries:
            self._shelf.drop(key)
