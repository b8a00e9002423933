"""Keys that are put and deleted again and again, across restarts, and what must be left of them.

Law: one client at a time changes such a key, and waits for each change; so the last one that was
acknowledged stands, but that clocks decide between the puts of several clients. One that was not acknowledged
may take effect at any time, or never.
"""

from __future__ import annotations

from collections.abc import Iterator

from cloudburst_runtime.sim.consistency.record import FINAL
from cloudburst_runtime.sim.history import History, Operation
from cloudburst_runtime.sim.visits import Visitor

PREFIX = "mortal/"
KEYS_EACH = 8


def keys_of(client: int) -> list[str]:
    """Those that the so-manieth client of each life changes."""
    return [f"{PREFIX}{client}/{number}" for number in range(KEYS_EACH)]


def change(visitor: Visitor, client: int) -> None:
    """Put or delete one of them."""
    random = visitor.random
    visitor.begin()
    random.choice((visitor.put, visitor.delete))(random.choice(keys_of(client)))


def undone(history: History) -> Iterator[str]:
    """Last reads that show a deleted value, an overwritten one, or none where there must be one."""
    operations = [each for each in history.operations() if each.act.name.startswith(PREFIX)]
    for read in operations:
        if read.session.startswith(FINAL) and read.kind == "ok":
            changes = [
                each for each in operations if each.act.name == read.act.name and each.act.kind != "get"
            ]
            shown = (read.value or [None]) if read.act.siblings else [read.value]
            if not set(shown).issubset(possible := _possible(changes)):
                yield f"undone: {read}, and not one of {possible}"


def _possible(changes: list[Operation]) -> list[str | None]:
    """What these may leave of their key."""
    standing: dict[str, str] = {}
    for change in changes:
        if change.kind == "ok":
            standing = {**standing, change.session: change.act.value} if change.act.kind == "put" else {}
    return [*(standing.values() or [None]), *(each.act.value for each in changes if each.kind != "ok")]
