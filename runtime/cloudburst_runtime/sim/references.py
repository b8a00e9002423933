"""The scenario of functions that are given keys by reference, or read several at once, while others write.

Law: draws what clients do; `executions` runs and judges it. What a reference gives counts as its function's
first read. Calls come several at once, so that they read while they are queued, and may be handed over, or
let go of their values, before they run. So the history does not have the order in which a cache has shown
them, and whether that is a causal cut is not judged.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any

from cloudburst_runtime.sim import executions
from cloudburst_runtime.sim.consistency import causal
from cloudburst_runtime.sim.consistency.judge import broken
from cloudburst_runtime.sim.executions import KEYS
from cloudburst_runtime.sim.visits import FUNCTIONS, SHAPES, Visitor, size
from cloudburst_runtime.sim.workload import Given
from cloudburst_runtime.sim.world import World

CALLS_MAX, TOGETHER_MAX = 4, 3


def at(level: str, is_fused: bool) -> Callable[[World], list[str]]:
    """The scenario at a level; perhaps with chains that are one task."""
    return partial(_drive, level, executions.set_up_fusible if is_fused else Visitor.set_up)


def _drive(level: str, set_up: executions.Action, world: World) -> list[str]:
    judge = partial(broken, but=[causal.cut])
    return executions.drive(level, partial(_round, set()), world, set_up, judge=judge)


def _round(begun: set[str], visitor: Visitor) -> None:
    """Now and then several calls; some of their steps may wait for a key that is put next.

    A client first puts all other keys: what one step has missed, another one that waits for it does find.
    """
    if visitor.label not in begun:
        begun.add(visitor.label)
        for key in KEYS:
            visitor.put(key)
        return
    random = visitor.random
    if random.random() < 0.7:
        executions.one(visitor)
        return
    visitor.begin()
    late = [f"late/{visitor.unique()}"] if random.random() < 0.3 else []
    for _ in range(random.randint(2, CALLS_MAX)):
        shape = random.randrange(len(SHAPES))
        names = FUNCTIONS[: size(shape)]
        referring = names if random.random() < 0.6 else names[:1]  # only then may it be one task
        keys = {name: [*KEYS, *late] if name in referring else [] for name in names}
        visitor.call(f"dag{shape}", {name: _arguments(visitor, keys[name], late) for name in names}, dag=True)
    for key in late:
        visitor.put(key)


def _arguments(visitor: Visitor, keys: list[str], late: list[str]) -> list[Any]:
    random, script = visitor.random, executions.script(visitor)
    if random.random() < 0.3:
        script.insert(random.randint(0, len(script)), ["all", random.sample(KEYS, TOGETHER_MAX), None])
    if late and random.random() < 0.3:  # a step may miss what a later one waits for
        script.append(["glance", late, None])
    referred = random.sample(keys, random.randint(0, min(len(keys), TOGETHER_MAX)))
    return [script, *(Given("ref", key) for key in referred)]
