"""Repeatable reads within one execution of a DAG.

Law: all reads of a key in one execution return the same version, on whichever cache, unless the execution
wrote the key since: reads that have the same of its own writes behind them must agree.

Where branches meet, one may have written the key, and another one have read what came after that. Who goes on
from both cannot agree with the first and not go back behind the second; it may *go on* from the latter.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice

from cloudburst_runtime.sim.consistency.order import Bits, Causality
from cloudburst_runtime.sim.consistency.violations import Violation, where


def repeatable(causality: Causality) -> Iterator[Violation]:
    """Reads of a key in one execution agree."""
    record = causality.record
    own = causality.along(lambda position: causality.bit.get(position, 0))
    mine: dict[tuple[str, str], int] = {}
    for position in causality.writes:
        access = record.accesses[position]
        mine[access.execution, access.key] = (
            mine.get((access.execution, access.key), 0) | causality.bit[position]
        )
    seen = causality.along(lambda position: causality.bits(causality.read_from[position]))
    alike: dict[tuple[str, str, int], list[int]] = {}
    for position, access in enumerate(record):
        if access.kind == "read" and access.execution:
            written = own[position] & mine.get((access.execution, access.key), 0)
            others = alike.setdefault((access.execution, access.key, written), [])
            contrary = (other for other in others if not _agree(causality, seen, position, other))
            yield from (_differ(causality, position, other) for other in islice(contrary, 1))
            others.append(position)


def _agree(causality: Causality, seen: list[Bits], one: int, other: int) -> bool:
    """Whether two reads that have the same own writes behind them may be of one execution."""
    accesses = causality.record.accesses
    if set(accesses[one].values) == set(accesses[other].values):
        return True
    return _goes_on(causality, seen, one, other) or _goes_on(causality, seen, other, one)


def _goes_on(causality: Causality, seen: list[Bits], position: int, other: int) -> bool:
    """Whether a read shows what had been read before it, and what may be later than what the other shows."""
    accesses, shown = causality.record.accesses, causality.read_from[position]
    if accesses[position].piles:
        was_read = not causality.bits(shown) & ~seen[position]
        return was_read and set(shown).issuperset(causality.read_from[other])
    ends = [accesses[write].end for write in shown if seen[position] & causality.bits([write])]
    begins = [accesses[write].number for write in causality.read_from[other]]
    return bool(ends) and all(end is None or end > begin for end in ends for begin in begins)


def _differ(causality: Causality, position: int, before: int) -> Violation:
    accesses = causality.record.accesses
    access, other = accesses[position], accesses[before]
    sources = [*causality.read_from[position], *causality.read_from[before]]
    shown = tuple(accesses[source] for source in dict.fromkeys(sources))
    reason = f"{where(access)} {access}, and {where(other)} {other}"
    return Violation("repeatable read", reason, (access, other, *shown))
