"""The scenario of keys that all put, read and delete at the same time, clients and their functions.

Law: draws what is done; it is judged by `consistency.deletions`, for which deletion a read has seen is not
known, and so nothing that a level promises beyond.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial

from cloudburst_runtime.sim import executions
from cloudburst_runtime.sim.consistency.deletions import misplaced
from cloudburst_runtime.sim.visits import SHAPES, Visitor, size
from cloudburst_runtime.sim.world import World

ACTIONS = 60
KEYS = (("k0",), ("k0", "k1"), ("set",), ("map[counter]",), ("k0", "map"))
"""Those of one run: few, so that they meet."""

IN_TURN, TURN_MS = tuple(f"k{number}" for number in range(80)), 150.0
"""Or these, each for so long: the last reads show what came of each, and no later write hides it."""


def drive(level: str, world: World) -> list[str]:
    """Run the scenario at a level; what is wrong."""
    luck = world.random("contested")
    keys = IN_TURN if luck.random() < 0.6 else luck.choice(KEYS)
    return executions.drive(level, partial(_one, keys), world, keys=keys, judge=misplaced, actions=ACTIONS)


def _one(keys: Sequence[str], visitor: Visitor) -> None:
    """An execution, or some things that the client does to one key in turn."""
    random = visitor.random
    if keys is IN_TURN:
        keys = [keys[int(visitor.world.now / TURN_MS) % len(keys)]]
    if random.random() < 0.4:
        shape = random.randrange(len(SHAPES))
        scripts = [[_step(visitor, keys) for _ in range(random.randint(0, 3))] for _ in range(size(shape))]
        visitor.visit(shape, scripts)
        return
    look, put, delete = visitor.look, visitor.put, visitor.delete
    turns: Sequence[Sequence[Callable[[str], None]]] = (
        (look,),
        (put,),
        (delete,),
        (put, look),
        (put, put, put, look),
        (look, delete, look),
        (delete, put, look),
    )
    key = random.choice(keys)
    visitor.to_do[:0] = [then for do in random.choice(turns) for then in (partial(do, key), visitor.wait)]


def _step(visitor: Visitor, keys: Sequence[str]) -> list[str | None]:
    pick, key = visitor.random.random(), visitor.random.choice(keys)
    if 0.35 <= pick < 0.5:
        return ["delete", key, None]
    return executions.step(visitor, key, write=pick < 0.35)
