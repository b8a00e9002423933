"""The scenario of races: `executions` in which a MULTIEXEC step reads and writes in each of its tries.

Inputs come while it runs, waits or is handed over, and steps that were outrun go on after their call has
ended. Some steps take long, so that others are moved away from behind them.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any, NamedTuple

from cloudburst_runtime.messages import DagNode, DagSpec
from cloudburst_runtime.sim import executions
from cloudburst_runtime.sim.programs import INVALID
from cloudburst_runtime.sim.visits import FUNCTIONS, Script, Visitor
from cloudburst_runtime.sim.world import World
from cloudburst_runtime.values import encode

REFEREES = ("referee0", "referee1")
SPANS_MS = (0.0, 0.0, 0.0, 5.0, 40.0, 260.0)
RAISE = ["raise", "", None]


class Race(NamedTuple):
    """A DAG: its edges, and which of its nodes are MULTIEXEC ones."""

    edges: list[tuple[int, int]]
    referees: list[int]

    @property
    def functions(self) -> list[str]:
        """That of each node."""
        referees, others = iter(REFEREES), iter(FUNCTIONS)
        sink = max(end for _, end in self.edges)
        return [next(referees if node in self.referees else others) for node in range(sink + 1)]


RACES = {
    "three": Race([(0, 3), (1, 3), (2, 3)], [3]),
    "followed": Race([(0, 2), (1, 2), (2, 3)], [2]),
    "diamond": Race([(0, 1), (0, 2), (1, 3), (2, 3), (3, 4)], [3]),
    "uneven": Race([(0, 1), (1, 3), (2, 3)], [3]),
    "beside": Race([(0, 2), (1, 2), (2, 4), (3, 4)], [2]),
    "rounds": Race([(0, 2), (1, 2), (2, 4), (3, 4)], [2, 4]),
}


def at(level: str) -> Callable[[World], list[str]]:
    """The scenario at a level."""
    return partial(executions.drive, level, _act, set_up=_set_up)


def _set_up(visitor: Visitor) -> None:
    for name in REFEREES:
        visitor.will_register(name, "referee")
    visitor.set_up()
    for name, race in RACES.items():
        nodes = [DagNode(each, [encode(INVALID)] if each in REFEREES else None) for each in race.functions]
        visitor.will_define(DagSpec(name, nodes, race.edges))
    visitor.to_do.append(visitor.wait)


def _act(visitor: Visitor) -> None:
    """Mostly a race, of whose inputs one at least is taken."""
    random = visitor.random
    if random.random() < 0.25:
        executions.one(visitor)
        return
    name, race = random.choice(list(RACES.items()))
    functions = race.functions
    scripts = {each: _script(visitor) for each in functions if each not in REFEREES}
    args: dict[str | None, list[Any]] = {each: [script] for each, script in scripts.items()}
    for referee in race.referees:
        racers = [functions[start] for start, end in race.edges if end == referee]
        sure = random.choice(racers)
        tries = {each: (executions.script(visitor), each == sure or random.random() < 0.3) for each in racers}
        args[functions[referee]] = [tries]
        for each in racers:
            if each != sure and random.random() < 0.4:  # it fails, or the try of what it gives does
                random.choice((scripts.get(each, []), tries[each][0])).append(RAISE)
    visitor.begin()
    visitor.call(name, args, dag=True)


def _script(visitor: Visitor) -> Script:
    script, random = executions.script(visitor), visitor.random
    script.insert(random.randint(0, len(script)), ["sleep", "", random.choice(SPANS_MS)])
    return script
