"""The write buffers of one world, between its processes and the node's store: compare `shell.leaving`.

Law: what is left outlives who left it. A real writer may find that the store has withdrawn just after it left
something; here no two things happen at once, so now and then it is told so though nothing has happened.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable
from random import Random

from cloudburst_runtime.anna.marks import Marks
from cloudburst_runtime.anna.own import Own
from cloudburst_runtime.anna.withdrawals import Withdrawals
from cloudburst_runtime.ids import PeerName
from cloudburst_runtime.lattices import AnyLattice
from cloudburst_runtime.messages import Put
from cloudburst_runtime.vectors import Vector
from cloudburst_runtime.wire import pack, unpack

PLACES = 64
"""So few that keys often have the same."""
AFTER_ALL = 0.1
"""How often a write that was left is put in the ordinary way as well."""


class Buffers:
    """What is left for the node's store, and what that has withdrawn, by writer.

    Parameters
    ----------
    random
        Says what is put after all.
    """

    def __init__(self, random: Random) -> None:
        self.count = 0
        """How many writes did not wait for the store."""
        self.marks = Marks(bytearray(PLACES))
        self._random = random
        self._left: dict[PeerName, list[bytes]] = {}
        self.withdrawals: defaultdict[PeerName, Withdrawals] = defaultdict(Withdrawals)

    def write(
        self, writer: PeerName, own: Own, key: str, delta: AnyLattice, known: Callable[[], Vector]
    ) -> bool:
        """As `shell.leaving.Leaving.write`."""
        left = own.write(key, delta, self.withdrawals[writer], known)
        if left is None or (left.begins and self.marks.bears(key)):
            return False
        self._left.setdefault(writer, []).append(pack(left.put))
        if self._random.random() < AFTER_ALL:
            own.missed(left, delta)
            return False
        own.wrote(left)
        self.count += 1
        return True

    def read(self, reader: PeerName, own: Own, keys: list[str]) -> list[AnyLattice | None] | None:
        """As `shell.leaving.Leaving.read`."""
        return own.read(keys, self.withdrawals[reader])

    def take(self, writer: PeerName) -> list[Put]:
        """What a process has left."""
        return [unpack(data) for data in self._left.pop(writer, [])]
