"""What a deletion must end, and what it must not, where a key has many of them.

Law: by real time. A put that was acknowledged before a deletion began is ended by it; one that began after a
deletion was acknowledged is not. Of those that overlap nothing is demanded, nor that they take effect once.
A read has to know of what its session has done, and the last ones of all that was acknowledged.
"""

from __future__ import annotations

from collections.abc import Iterator

from cloudburst_runtime.sim.consistency.order import Causality
from cloudburst_runtime.sim.consistency.record import Access, Record
from cloudburst_runtime.sim.history import GONE, History


def misplaced(history: History) -> Iterator[str]:
    """Reads that show what was deleted, or miss what was not, as sentences."""
    record = Record.with_deletions(history)
    causality, accesses = Causality(record), record.accesses
    own = causality.along(lambda position: causality.bits([position]))
    last: dict[str, Access] = {}
    for position, read in enumerate(accesses):
        if read.kind != "read":
            continue
        writes = {each: accesses[each] for each in causality.writes if accesses[each].key == read.key}
        known = [
            write
            for each, write in writes.items()
            if write.acknowledged and (read.final or own[position] & causality.bit[each])
        ]
        yield from _revived(read, [*writes.values()], [*filter(_deletes, known)])
        yield from _lost(read, [each for each in known if not _deletes(each)], [*writes.values()])
        if read.final and set(last.setdefault(read.key, read).values) != set(read.values):
            yield f"divided: {_named(last[read.key])}, and {_named(read)}"


def _revived(read: Access, writes: list[Access], deletions: list[Access]) -> Iterator[str]:
    puts = {write.values[0]: write for write in writes}
    for value in read.values:
        if value not in puts:
            yield f"alien: {_named(read)}, and nobody has put {value}"
        elif later := [each for each in deletions if _precedes(puts[value], each)]:
            yield f"revived: {_named(puts[value])}, then {_named(later[0])}, then {_named(read)}"


def _lost(read: Access, puts: list[Access], writes: list[Access]) -> Iterator[str]:
    possible = [each for each in writes if _deletes(each) and not _precedes(read, each)]
    for put in puts:
        is_missed = put.values[0] not in read.values if read.piles else not read.values
        if is_missed and all(_precedes(each, put) for each in possible):
            yield f"lost: {_named(put)}, then {_named(read)}"


def _deletes(write: Access) -> bool:
    return write.values[0].startswith(GONE)


def _precedes(first: Access, second: Access) -> bool:
    return first.end is not None and first.end < second.number


def _named(access: Access) -> str:
    return f"{access.lane} at {access.number}: {access}"
