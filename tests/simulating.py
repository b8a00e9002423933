"""Seeds of the simulator, for tests: each is run once, and one that fails says how to replay it."""

from collections import Counter
from functools import cache
from typing import NamedTuple

import pytest

from cloudburst_runtime.sim.run import (
    run,
)

SEEDS = 120
LEVEL_SEEDS = 20
STORES_SEEDS = 6


def replay(seed: int, scenario: str) -> str:
    """The command that runs a seed again and shows its history."""
    return f"PYTHONPATH=runtime python -m cloudburst_runtime.sim --seed {seed} --scenario {scenario}"


class Came(NamedTuple):
    """What came of a seed: all of a report but its world."""

    profile: str
    violations: list[str]
    met: Counter[str]
    stores: int
    executors: int
    left: int


@cache
def ran(seed: int, scenario: str) -> Came:
    report = run(seed, scenario=scenario)
    world = report.world
    stores, executors = world.config.stores_min, world.executors_most
    return Came(report.profile, report.violations, world.met, stores, executors, world.buffers.count)


def check(seed: int, scenario: str = "calls") -> None:
    came = ran(seed, scenario)
    if came.violations:
        shown = "\n".join(came.violations)
        replayed = replay(seed, scenario)
        pytest.fail(f"seed {seed} ({came.profile}):\n{shown}\nreplay it: {replayed}", pytrace=False)
