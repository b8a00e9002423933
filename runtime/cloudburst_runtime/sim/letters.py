"""The scenario of functions that write a key, and tell another one so by a direct message.

Law: draws what clients do; `executions` runs it, and judges all but this: who has got the message finds the
key.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial

from cloudburst_runtime.sim import executions
from cloudburst_runtime.sim.consistency.judge import broken
from cloudburst_runtime.sim.history import History
from cloudburst_runtime.sim.visits import Visitor
from cloudburst_runtime.sim.world import World

FUNCTIONS = ("addressee", "announcer")


def at(level: str) -> Callable[[World], list[str]]:
    """The scenario at a level at which reads are not repeated."""
    return partial(executions.drive, level, _round, set_up=_set_up, judge=_judge)


def _set_up(visitor: Visitor) -> None:
    for name in FUNCTIONS:
        visitor.will_register(name, name)
    visitor.set_up()


def _round(visitor: Visitor) -> None:
    if visitor.random.random() < 0.5:
        executions.one(visitor)
        return
    box, key = f"box/{visitor.unique()}", f"told/{visitor.unique()}"
    for name in FUNCTIONS:
        visitor.call(name, {None: [box, key]})


def _judge(history: History) -> Iterator[str]:
    yield from broken(history)
    for each in history.operations():
        if each.act.name == "addressee" and each.kind == "ok" and each.value == [True, None]:
            yield f"letters: {each} was told of {each.act.value[None][1]}, and missed it"
