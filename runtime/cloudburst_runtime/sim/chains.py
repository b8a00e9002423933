"""The scenario of calls that write one key, and are ordered by nothing but their futures.

Law: draws the chains, and judges by the history alone. Each has a key of its own, as in `overtaking`.
The checkers of `consistency` know no order by futures, and would take what is replaced here for lost.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial
from typing import NamedTuple

from cloudburst_runtime.sim import executions
from cloudburst_runtime.sim.consistency.record import Record
from cloudburst_runtime.sim.history import History
from cloudburst_runtime.sim.visits import FUNCTIONS, Visitor
from cloudburst_runtime.sim.workload import Given
from cloudburst_runtime.sim.world import World


class Chain(NamedTuple):
    """A session's first and last call that write a key, and what the first one writes."""

    session: str
    first: int
    last: int
    key: str
    value: str


def drive(level: str, world: World) -> list[str]:
    """Run the scenario at a causal level; what is wrong."""
    keys: list[str] = []
    chains: list[Chain] = []
    return executions.drive(
        level, partial(_chain, keys, chains), world, keys=keys, judge=partial(_unreplaced, chains)
    )


def _chain(keys: list[str], chains: list[Chain], visitor: Visitor) -> None:
    value = visitor.unique()
    keys.append(key := f"chained/{value}")
    op = first = visitor.call(FUNCTIONS[0], {None: [[["put", key, value]]]})
    for _ in range(visitor.random.randint(0, 2)):
        op = visitor.call(
            FUNCTIONS[1], {None: [[], Given("future", op)]}, outside=visitor.random.random() < 0.5
        )
    last = visitor.call(FUNCTIONS[2], {None: [[["put", key, visitor.unique()]], Given("future", op)]})
    chains.append(Chain(visitor.label, first, last, key, value))


def _unreplaced(chains: list[Chain], history: History) -> Iterator[str]:
    """Where the last call has succeeded, the write of the attempt is gone whose result it has waited for."""
    attempts = {(each.session, each.op): each.attempt for each in history.operations() if each.kind == "ok"}
    left = {value for access in Record.of(history) if access.final for value in access.values}
    for session, first, last, key, value in chains:
        if (session, last) in attempts and f"{value}/{attempts[session, first]}" in left:
            yield f"chains: {value} is still under {key}, which a call has written that waited for it"
