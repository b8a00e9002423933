"""The scenario of sessions whose calls travel together and run in rows.

Law: draws what clients do; `executions` runs and judges it. Calls outside the session go between the others,
with which they have all else in common; they touch no key that is judged at the session's level.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any

from cloudburst_runtime.sim import executions
from cloudburst_runtime.sim.visits import FUNCTIONS, Visitor
from cloudburst_runtime.sim.workload import Given
from cloudburst_runtime.sim.world import World


def at(level: str) -> Callable[[World], list[str]]:
    """The scenario at a level."""
    return partial(executions.drive, level, _round)


def _round(visitor: Visitor) -> None:
    """Now and then many calls, in one piece or one after the other; perhaps all wait for a
    key that is put next."""
    random = visitor.random
    if random.random() < 0.6:
        executions.one(visitor)
        return
    visitor.begin()
    rows: list[list[Any]] = [
        [executions.script(visitor) if random.random() < 0.4 else []] for _ in range(random.randint(4, 12))
    ]
    late = f"late/{visitor.unique()}" if random.random() < 0.3 else ""
    if late:
        rows = [[*row, Given("ref", late)] for row in rows]
    if random.random() < 0.5 and visitor.level != "atomic":
        visitor.call_all(FUNCTIONS[: random.randint(1, 2)], rows)
    else:
        for row in rows:
            visitor.call(FUNCTIONS[0], {None: row}, outside=not row[0] and random.random() < 0.5)
    if late:
        visitor.put(late)
