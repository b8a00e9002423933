"""The scenario of calls that their session overtakes: it writes a key while they wait to be sent.

Law: draws what clients do; `executions` runs and judges it. Each round has a key of its own, or a later
write would replace by right what was lost.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from cloudburst_runtime.sim import executions
from cloudburst_runtime.sim.visits import FUNCTIONS, Visitor
from cloudburst_runtime.sim.workload import Given
from cloudburst_runtime.sim.world import World


def at(level: str) -> Callable[[World], list[str]]:
    """The scenario at a level."""
    return partial(_drive, level)


def _drive(level: str, world: World) -> list[str]:
    keys = list(executions.KEYS)
    return executions.drive(level, partial(_round, keys), world, keys=keys)


def _round(keys: list[str], visitor: Visitor) -> None:
    """Now and then a call that waits, and a put of the same key, which is added to ``keys``."""
    pick = visitor.random.random()
    if pick < 0.75:
        executions.one(visitor)
        return
    visitor.begin()
    keys.append(key := f"overtaken/{visitor.unique()}")
    (_behind_future if pick < 0.95 else _behind_backlog)(visitor, key)
    visitor.put(key)


def _behind_future(visitor: Visitor, key: str) -> None:
    slow = visitor.call(FUNCTIONS[0], {None: [[["sleep", "", visitor.random.uniform(0.0, 40.0)]]]})
    visitor.call(FUNCTIONS[1], {None: [[["put", key, visitor.unique()]], Given("future", slow)]})


def _behind_backlog(visitor: Visitor, key: str) -> None:
    for _ in range(visitor.random.randint(8, 16)):
        visitor.visit(0, [[], executions.script(visitor)])
    visitor.visit(0, [executions.script(visitor), [["put", key, visitor.unique()]]])
