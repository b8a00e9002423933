"""What a replica remembers of deletions, and so in which generation a key is that does not exist.

Law: knows nothing of the keys that exist, and counts no changes; `records` says which key is deleted.

Only the node's store forgets deletions of users' keys, and only while it is alone; the newest generation that
it has forgotten then stands for all keys that it does not know. Several owners would forget at different
times, and a writer that remembers a generation which they have forgotten would end what others have put
since.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable, Iterator
from itertools import islice

from cloudburst_runtime.anna.results import is_users
from cloudburst_runtime.anna.stored import Stored
from cloudburst_runtime.ids import NODE, Micros, PeerName


class Deletions:
    """The deletions that the store ``name`` knows of.

    Attributes
    ----------
    of
        The records of the keys that were deleted, the next to be forgotten first.
    forgotten
        The newest generation among the deleted keys that are remembered no more.
    alone
        Whether no other store has these keys: until `join`.
    on_forget
        Is told each key whose deletion is remembered no more.
    gathers
        Whether deletions come in any order now; then none is forgotten, until `catch_up`.

    Examples
    --------
    >>> deletions = Deletions(1, NODE)
    >>> deletions.of.update(old=Stored(None, 5, 1), new=Stored(None, 7, 2))
    >>> [key for key, _ in deletions.trim()]
    ['old']
    >>> deletions.generation("new"), deletions.generation("old"), deletions.generation("any")
    (7, 5, 5)
    """

    def __init__(self, tombstones_max: int, name: PeerName) -> None:
        self.of: OrderedDict[str, Stored] = OrderedDict()  # of a dict the oldest is long to find
        self.forgotten: Micros = 0
        self.alone = True
        self.gathers = False
        self.on_forget: Callable[[str], None] = lambda key: None
        self._first_generation: Micros = 0
        self._tombstones_max = tombstones_max
        self._name = name

    def generation(self, key: str) -> Micros:
        """The generation that a put must know of, if its key does not exist."""
        if key in self.of:
            return self.of[key].generation
        return self.forgotten if self.alone else self._first_generation

    def was_elsewhere_after(self, stamp: Micros, heard: Micros) -> bool:
        """Whether a key that is unknown here was deleted after some time, by what a writer has ``heard``.

        What was `forgotten` does not count: that stands for any keys.
        """
        return heard > max(stamp, self._first_generation) and not self.alone

    def join(self, first_generation: Micros) -> None:
        """There are other stores; all let the keys that they do not know begin in this generation."""
        self.alone, self._first_generation = False, first_generation

    def sort(self) -> None:
        """Bring what was found on disk into the order in which it was deleted."""
        for key in sorted(self.of, key=lambda key: self.of[key].seq):
            self.of.move_to_end(key)

    def catch_up(self) -> Iterator[list[tuple[str, Stored]]]:
        """All are gathered: forget the oldest, as `trim` does, until there are not too many."""
        for key in sorted(self.of, key=lambda key: self.of[key].generation):
            self.of.move_to_end(key)
        while gone := self.trim():
            yield gone

    def trim(self) -> list[tuple[str, Stored]]:
        """Forget the oldest if there are too many, and return them; those that must stay go to the back.

        Two are looked at for each new one, so that the others hardly outnumber either the bound or these.
        """
        excess = len(self.of) - self._tombstones_max
        if excess <= 0 or self.gathers:
            return []
        gone = []
        for key in list(islice(self.of, min(2, excess))):
            if self.alone and self._name == NODE:
                self.forgotten = max(self.forgotten, self.of[key].generation)
            elif is_users(key):
                self.of.move_to_end(key)
                continue
            gone.append((key, self.of.pop(key)))
            self.on_forget(key)
        return gone
