"""The scenario of the other ways to write and read: deletions, output keys, and several keys at once.

Law: draws what clients do; `executions` runs and judges it. Besides the keys that all write, each client has
some of its own, which all have found before anything else happens. It deletes one after the other, itself or
by a function, and may put it again; meanwhile all read it. Only its owner writes such a key, for a deletion
also ends writes that it has not seen, which the checkers of siblings would take for lost.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from cloudburst_runtime.levels import CAUSAL
from cloudburst_runtime.sim import executions
from cloudburst_runtime.sim.executions import KEYS
from cloudburst_runtime.sim.visits import SHAPES, Script, Visitor, size
from cloudburst_runtime.sim.world import World

DOOMED_EACH, TOGETHER_MAX = 6, 5


def at(level: str, is_fused: bool) -> Callable[[World], list[str]]:
    """The scenario at a level; perhaps with chains that are one task."""
    return partial(_drive, level, executions.set_up_fusible if is_fused else Visitor.set_up)


def _drive(level: str, set_up: executions.Action, world: World) -> list[str]:
    mix = _Mix()
    return executions.drive(level, mix.act, world, set_up, mix.keys, preparations=(mix.create, mix.find))


class _Mix:
    """What the clients of one world do.

    Attributes
    ----------
    keys
        All that there are.
    """

    def __init__(self) -> None:
        self.keys = [*KEYS]
        self._doomed: dict[str, list[str]] = {}  # by client, its keys that are yet to be deleted
        self._watched: dict[str, str] = {}  # by client, that which it has deleted last, or is about to

    def create(self, visitor: Visitor) -> None:
        """Put the client's own keys."""
        own = self._doomed[visitor.label] = [f"{visitor.label}/d{nth}" for nth in range(DOOMED_EACH)]
        self._watched[visitor.label] = own[0]
        self.keys += own
        for key in own:
            visitor.put(key)

    def find(self, visitor: Visitor) -> None:
        """Wait until those of all clients are there."""
        visitor.await_keys(self.keys[len(KEYS) :])

    def act(self, visitor: Visitor) -> None:
        """One thing, which stands alone."""
        random = visitor.random
        visitor.begin()
        pick = random.random()
        if pick < 0.2 and self._doomed[visitor.label]:
            self._delete(visitor)
        elif pick < 0.5:
            keys = random.choices([*KEYS, *self._watched.values()], k=random.randint(2, TOGETHER_MAX))
            visitor.look_together(keys, whole=KEYS if visitor.level in CAUSAL else ())
        elif pick < 0.6:
            visitor.put(random.choice(KEYS))
        else:
            shape = random.randrange(len(SHAPES))
            output_key = random.choice(KEYS) if random.random() < 0.6 else None
            visitor.visit(shape, self._scripts(visitor, shape), output_key)

    def _scripts(self, visitor: Visitor, shape: int) -> list[Script]:
        random = visitor.random
        scripts = [executions.script(visitor) for _ in range(size(shape))]
        for script in scripts:
            if random.random() < 0.5:
                script.insert(0, ["get", random.choice([*self._watched.values()]), None])
        return scripts

    def _delete(self, visitor: Visitor) -> None:
        """After a put, so that the deletion depends on something new. No function may at ``atomic``."""
        random = visitor.random
        key = self._watched[visitor.label] = self._doomed[visitor.label].pop(0)
        steps: list[Callable[[], None]] = [partial(visitor.put, random.choice(KEYS))]
        if visitor.level not in CAUSAL:  # at ``atomic``, the record of this call must not bring it back
            script = [["put", each, visitor.unique()] for each in (key, *random.sample(KEYS, 2))]
            steps.append(partial(visitor.visit, 0, [script, []]))
        if visitor.level == "atomic" or random.random() < 0.5:
            steps += [partial(visitor.delete, key, is_judged=True), partial(visitor.get, key)]
            if random.random() < 0.3:
                steps.append(partial(visitor.put, key))
        else:
            shape = random.randrange(len(SHAPES))
            scripts = self._scripts(visitor, shape)
            random.choice(scripts).append(["delete", key, None])
            steps += [partial(visitor.visit, shape, scripts), partial(visitor.get, key)]
        visitor.to_do[:0] = [each for step in steps for each in (step, visitor.wait)]
