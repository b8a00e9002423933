"""Large values that grow by small changes: on disk each is a *log*, to which a change adds what it brought.

Law: the value of a version that lies in a log is the join of the log's *pieces*, of which the first is a
whole value (as in `deltas`). A log belongs to one version, and passes to the next in the transaction that
removes that one. What is known here changes only when a transaction was written; so a piece is added only to
what is on disk, and a version that does not go on from there is written whole.

A log begins anew once what was added to it is half as large as its first piece, or the value has lost a third
of its size, or there are `PIECES_MAX` pieces. So a change costs about three times what it brought, and of a
value of many megabytes its share of one rewrite; and a value takes about twice its room at most.
"""

from __future__ import annotations

from collections.abc import Mapping
from enum import Enum, auto
from functools import reduce
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol

import msgspec

from cloudburst_runtime.anna.durable import Damaged, key_of, pack, piece_place, seq_of, unpack, version_place
from cloudburst_runtime.anna.stored import Cold, Stored, type_of
from cloudburst_runtime.errors import StorageFull
from cloudburst_runtime.lattices import AnyLattice, lub
from cloudburst_runtime.lattices.wrap import plain

if TYPE_CHECKING:
    from cloudburst_runtime.anna.recovery import Recovered

PIECE_BYTES = 512
"""What a piece counts for besides its bytes: to read and join it takes as long as to read so many."""
PIECES_MAX = 4_096
"""To read and join so many takes a fifteenth of a second."""

Packed = Mapping[bytes, bytes | bytearray | None]
"""What is to lie under some places; None: nothing."""


class Leeway(Enum):
    """How much more than it is to have a storage may take for a write."""

    NONE = auto()
    MOST = auto()
    """All that the disk has, but for what it takes to delete keys."""
    ALL = auto()


class Storage(Protocol):
    """What lies on disk, by place."""

    is_overdrawn: bool
    """Whether it has more than it is to have, by some `Leeway`."""

    def write(self, changes: Packed, leeway: Leeway = Leeway.NONE) -> None:
        """Write all of this, or, with an exception, nothing; it is on disk when this returns.

        Raises
        ------
        StorageFull, StorageError
            If it cannot be done.
        """
        ...

    def read(self, place: bytes) -> bytes | None:
        """What was written under a place."""
        ...

    def close(self) -> None:
        """Let go of it."""
        ...


class Growth(NamedTuple):
    """A version is the join of the one at the place ``upon`` and of ``part``."""

    upon: bytes
    part: AnyLattice


class _Log(NamedTuple):
    """The log that began with the change ``first``: how many pieces it has, how many bytes may follow, and
    the most that its value has had."""

    first: int
    length: int
    room: int
    nbytes: int


def read(storage: Storage, place: bytes) -> Any:
    """The record under a place, with its value; None if nothing is there.

    Raises
    ------
    Damaged, StorageError
        If it cannot be had.
    """
    data = storage.read(place)
    record = None if data is None else unpack(place, data)
    if not isinstance(record, Stored) or not isinstance(record.lattice, Cold):
        return record
    assert record.lattice.log is not None
    key, (first, length) = key_of(place), record.lattice.log
    pieces = (read(storage, piece_place(key, first, index)) for index in range(length))
    return msgspec.structs.replace(record, lattice=reduce(lub, map(_present, pieces)))


def _present(piece: AnyLattice | None) -> AnyLattice:
    if piece is None:
        raise Damaged("a piece of it is missing")
    return piece


class Logs:
    """The logs on one disk, by the place of the version that each belongs to.

    Examples
    --------
    >>> from cloudburst_runtime.lattices import SetLattice
    >>> class Disk(dict):
    ...     read, close = dict.get, dict.clear
    ...     def write(self, changes, leeway):
    ...         self.update(changes)
    ...         print(sum(len(data or b"") for data in changes.values()))
    >>> disk, logs, value = Disk(), Logs(), SetLattice({b"%d" % n: None for n in range(10_000)})
    >>> for seq in (2, 3):
    ...     before, place = version_place("k", seq - 1), version_place("k", seq)
    ...     part = SetLattice({b"new %d" % seq: None})
    ...     value = value.merge(part)
    ...     version = Stored(value, 0, seq, nbytes=value.nbytes)
    ...     logs.write(disk, {place: version, before: None}, {place: Growth(before, part)})
    68947
    55
    >>> read(disk, place).lattice == value
    True
    """

    def __init__(self) -> None:
        self._of: dict[bytes, _Log] = {}

    def recover(self, found: Recovered) -> dict[str, list[bytes]]:
        """Take over the logs that were on disk; by key, the pieces that no version has, which is damage.

        In a file that was damaged there may be earlier versions again, and later pieces: then a log is the
        latest one's, and nothing is added to it.
        """
        strays = {}
        for key, pieces in found.pieces.items():
            left, versions = dict(pieces), found.versions.get(key, {})
            for seq in sorted(versions, reverse=True):
                lattice = versions[seq].lattice
                if isinstance(lattice, Cold) and lattice.log is not None:
                    first, length = lattice.log
                    sizes = {index: left.pop((log, index)) for log, index in list(left) if log == first}
                    if sizes:
                        self._of[version_place(key, seq)] = _found(first, length, sizes, versions[seq].nbytes)
            if left:
                strays[key] = [piece_place(key, first, index) for first, index in left]
        return strays

    def room(self, place: bytes) -> int:
        """How large a piece may be that is added to the version at this place; negative if none can be."""
        log = self._of.get(place)
        return -1 if log is None or log.length >= PIECES_MAX else log.room - PIECE_BYTES

    def write(
        self,
        storage: Storage,
        changes: dict[bytes, Any],
        grown: dict[bytes, Growth],
        leeway: Leeway = Leeway.NONE,
    ) -> None:
        """Write records, or with None remove them, in one transaction, as `Storage.write` does bytes.

        ``grown``: by place, what is known of how versions came about, also of those that were never written.
        """
        try:
            self._write(storage, changes, grown, leeway)
        except StorageFull:
            if grown.keys().isdisjoint(changes):
                raise
            self._write(storage, changes, {}, leeway)  # what later pieces have replaced takes no room then

    def _write(
        self, storage: Storage, changes: dict[bytes, Any], grown: dict[bytes, Growth], leeway: Leeway
    ) -> None:
        packed: dict[bytes, bytearray | None] = {}
        ending = {place: self._of[place] for place in self._of.keys() & changes.keys()}
        going_on: dict[bytes, _Log] = {}
        for place, record in changes.items():
            if record is None or place not in grown or place in self._of:
                packed[place] = None if record is None else pack(place, record)
                continue
            log, piece = _added(place, record.nbytes, grown, ending) or _begun(place, record.lattice)
            head = msgspec.structs.replace(
                record, lattice=Cold(type_of(record.lattice), (log.first, log.length))
            )
            packed[place] = pack(place, head)
            packed[piece_place(key_of(place), log.first, log.length - 1)] = piece
            going_on[place] = log
        for place, log in ending.items():
            key = key_of(place)
            packed.update(dict.fromkeys(piece_place(key, log.first, index) for index in range(log.length)))
        storage.write(packed, leeway)
        for place in self._of.keys() & changes.keys():
            del self._of[place]
        self._of.update(going_on)


def _found(first: int, length: int, sizes: dict[int, int], nbytes: int) -> _Log:
    """A log of which a version has so many pieces, and of which these were found, by index."""
    if sorted(sizes) != list(range(length)):
        return _Log(first, max(sizes) + 1, 0, nbytes)
    added = sum(sizes[index] + PIECE_BYTES for index in range(1, length))
    return _Log(first, length, sizes[0] // 2 - added, nbytes)


def _begun(place: bytes, whole: AnyLattice) -> tuple[_Log, bytearray]:
    """A new log for the version at this place, and its first piece."""
    first = seq_of(place)
    piece = pack(piece_place(key_of(place), first, 0), plain(whole))
    return _Log(first, 1, len(piece) // 2, whole.nbytes), piece


def _added(
    place: bytes, nbytes: int, grown: dict[bytes, Growth], ending: dict[bytes, _Log]
) -> tuple[_Log, bytearray] | None:
    """The log that this version can go on with, which is ``ending`` no more then, and its new piece."""
    key, parts = key_of(place), []
    while place in grown and place not in ending:
        place, part = grown[place]
        parts.append(part)
    log = ending.get(place)
    if log is None or log.length >= PIECES_MAX or 3 * nbytes < 2 * log.nbytes:
        return None
    piece = pack(piece_place(key, log.first, log.length), plain(reduce(lub, reversed(parts))))
    room = log.room - len(piece) - PIECE_BYTES
    if room < 0:
        return None
    del ending[place]
    return _Log(log.first, log.length + 1, room, max(log.nbytes, nbytes)), piece
