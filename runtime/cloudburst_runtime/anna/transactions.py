"""What goes with what: of the writes that were published together, all are to be read or none.

Law: pure. An entry says which transaction wrote it, and which keys that wrote besides; so who has read it
knows what the others are *due*, and what has been read already tells whether an entry may be read now. The
metadata of RAMP-Fast (Bailis et al., "Scalable Atomic Visibility with RAMP Transactions", SIGMOD 2014), as
calls in executors and the blocks of clients need it.
"""

from __future__ import annotations

from cloudburst_runtime.anna.outbox import Terms
from cloudburst_runtime.canonical import canonical, from_canonical
from cloudburst_runtime.lattices import LWW, AnyLattice, Atomic, Causal, MapLattice
from cloudburst_runtime.lattices.atomic import RECORDS_PREFIX, RESULT
from cloudburst_runtime.lattices.causal import Order
from cloudburst_runtime.messages import Due, Entry


def order_of(entry: Entry) -> Order:
    """When what an entry has was written, or its key was deleted, if that is later.

    Examples
    --------
    >>> order_of(Entry(0, None)), order_of(Entry(7, None))
    ((0, ''), (7, ''))
    """
    lattice, deleted = entry.lattice, (entry.generation, "")
    if isinstance(lattice, Causal):
        return max(lattice.upto, deleted)
    return max((lattice.stamp, lattice.writer), deleted) if isinstance(lattice, LWW | Atomic) else deleted


def published(entry: Entry) -> Atomic | None:
    """What a transaction has written of an entry, if one has; there may be causal siblings beside it."""
    lattice = entry.lattice
    part = lattice.plain if isinstance(lattice, Causal) else lattice
    return part if isinstance(part, Atomic) else None


def dues(entry: Entry) -> dict[str, Due]:
    """What the keys of an entry's transaction are due; nothing if none wrote it."""
    part = published(entry)
    if part is None:
        return {}
    return dict.fromkeys(part.names, Due(part.when, part.transaction))


def owe(owed: dict[str, Due], key: str, due: Due) -> bool:
    """Let a key be due this, if that is more than it was; whether it is.

    Examples
    --------
    >>> owed = {"k": Due((7, "e1"), "c1.1")}
    >>> owe(owed, "k", Due((5, "e1"), "c1.0")), owe(owed, "k", Due((9, "e1"), "c1.2"))
    (False, True)
    """
    before = owed.get(key)
    is_more = before is None or before.order < due.order
    if is_more:
        owed[key] = due
    return is_more


def note(owed: dict[str, Due], noted: dict[Order, None], entry: Entry) -> None:
    """An entry was read: what that makes due, unless its transaction is among those that were ``noted``."""
    part = published(entry)
    if part is None or part.when in noted:
        return
    for key, due in dues(entry).items():
        owe(owed, key, due)
    noted[part.when] = None


def unless_deleted(part: Atomic) -> Terms:
    """The terms on which a write is published: not if its key has been deleted since the commit."""
    return Terms({}, made=part.stamp)


def record_key(transaction: str) -> str:
    """The key of a transaction's record."""
    return RECORDS_PREFIX + transaction


def record_of(parts: dict[str, Atomic], result: LWW) -> MapLattice:
    """The record of an attempt's writes; its number is the stamp of the ``result``.

    Records of several attempts meet where one lay on the disk of a single store when that died. Nobody was
    told of that one, and a later one was made in its place: so of all that they have, the latest's counts.
    """
    entries: dict[bytes, AnyLattice] = {_place(key, result.stamp): part for key, part in parts.items()}
    entries[RESULT] = result
    return MapLattice(dict(sorted(entries.items())))


def result_of(record: MapLattice) -> LWW:
    """What the attempt has returned whose record this is."""
    result = record.entries[RESULT]
    assert isinstance(result, LWW), result
    return result


def parts_of(record: MapLattice) -> dict[str, Atomic]:
    """What it has written, by key."""
    attempt, parts = _attempt(record), {}
    for place, part in record.entries.items():
        if isinstance(part, Atomic):
            name = from_canonical(place)
            key = str(name[1] if isinstance(name, tuple) else name)
            if place == _place(key, attempt):
                parts[key] = part
    return dict(sorted(parts.items()))


def _attempt(record: MapLattice) -> int:
    result = record.entries.get(RESULT)
    return result.stamp if isinstance(result, LWW) else 0


def _place(key: str, attempt: int) -> bytes:
    return canonical((attempt, key) if attempt else key)


def from_record(key: str, record: Entry) -> Entry | None:
    """What a record has for a key; None if the record is gone, because all of it has been published.

    Its version is the record's, which no entry of the key itself has: the changes are others.
    """
    if not isinstance(record.lattice, MapLattice):
        return None
    found = record.lattice.entries.get(_place(key, _attempt(record.lattice)))
    return None if found is None else Entry(0, found, record.version)
