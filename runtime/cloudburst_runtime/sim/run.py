"""One seed from beginning to end: a scenario in a world of its own, and what was wrong with it."""

from __future__ import annotations

import traceback
from collections.abc import Callable
from functools import partial
from pathlib import PurePath
from typing import NamedTuple

from msgspec.structs import replace

from cloudburst_runtime.config import Config
from cloudburst_runtime.levels import CAUSAL, LEVELS
from cloudburst_runtime.sim import (
    calls,
    chains,
    contested,
    executions,
    faults,
    filling,
    letters,
    listing,
    mixed,
    nested,
    overtaking,
    races,
    references,
    restarts,
    shuffles,
    sticking,
    versions,
    volleys,
)
from cloudburst_runtime.sim.faults import Faults
from cloudburst_runtime.sim.mutant import HONEST, Mutant
from cloudburst_runtime.sim.world import World

STORES = "/stores"
"""How the names of scenarios end in which several stores keep the keys."""

RESTARTS = "/restarts"
"""How those end in which all processes are killed at once, and others begin with what is on disk."""

ESTATES = "/estates"
"""How those end in which there are several stores besides, which die, and others take over what they left."""

ABROAD = "/abroad"
"""How those end in which some of these stores are on other hosts, and come back when they were killed."""

AMBUSH = "/ambush"
"""How those end in which stores that keep all in memory are killed when others may not know what they do."""

FULL = "/full"
"""How those end in which disks are full for a while."""

TIGHT = "/tight"
"""How those end in which several stores have memory for few of their values."""

RACES = "/races"
"""What is in the names of those in which the tries of MULTIEXEC steps read and write."""

OVERTAKING = "/overtaking"
"""How those end in which a session writes while its calls wait to be sent."""

VOLLEYS = "/volleys"
"""How those end in which the calls of a session travel together."""

FUSED = "/fused"
"""What is in the names of those in which DAGs whose functions use the store run as one task."""

CHAINS = "/chains"
"""How those end in which futures order the writes of calls."""

HEAVY = "/heavy"
"""What is in the names of those in which the record of each atomic call goes as early as it may."""

FILLING = "filling"
"""The scenario of bursts of writes, of which a full disk refuses some."""

LIGHT = "filling/light"
"""The same with writes that do not wait for the disk."""

BLOCKS = "atomic/blocks"
"""The scenario of clients whose reads go together."""

VERSIONS = "versions"
"""The scenario of histories that travel with their keys."""

LISTING = "listing"
"""The scenario of lists of keys that change hands."""

MANY = "many"
"""The scenario of many calls, which travel together."""

STRETCHES = "stretches"
"""The same of so many that they take long together."""

SCATTERED = "scattered"
"""The same of calls that refer to a key each."""

WEBS = "webs"
"""The same of several functions, whose results many other calls wait for."""

HASTY = "many/hasty"
"""Both, with calls that have a time-out, or give arguments to functions by name."""

KEYED = "keyed"
"""The scenario of DAGs that are one task, though they have output keys and their later steps references."""

KEYED_LIMITS = "keyed/limits"
"""The same with functions that have time-outs."""

KEYED_MANY = "keyed/many"
"""The scenario of calls with output keys that travel together, and run in rows."""

BACKLOGS = "backlogs"
"""The scenario of many calls of one DAG, whose steps go along with their sources."""

SIBLINGS = "siblings"
"""The scenario of DAGs whose quick steps run in rows."""

LOADS = "loads"
"""The scenario of functions that take long to load."""

LIMITS = "loads/limits"
"""The same with functions that have time-outs."""

SILENT = "silent"
"""That of many calls, with executors that read nothing for a while."""

RELIEF = "relief"
"""The scenario in which nothing else goes wrong: no call is to begin twice."""

REFERRING = "relief/refs"
"""The same with calls that have references."""

ASSORTED = "relief/dags"
"""The same with DAGs, batches and output keys."""

BEHIND = "relief/behind"
"""As `RELIEF`, but a `Reclaim` is still on its way when its executor wakes."""

STUCK = "relief/stuck"
"""As `RELIEF`, but executors fall silent amid chunks."""

BEGUN_ONCE = (RELIEF, REFERRING, ASSORTED, BEHIND, STUCK)

URGENT = "urgent"
"""The scenario of calls that go before others."""

SWAPS = "swaps"
"""The scenario of calls that need versions for which the registry has no room."""

ALONE = "alone"
"""The scenario of keys that are entrusted to whoever writes them, alone or jointly."""

IN_TURN = "alone/turns"
"""That of keys without a mark, which one after the other writes."""

PARTS = "parts"
"""The scenario of calls that get one item each of what others give."""

TOTALS = "totals"
"""The scenario of running totals, whose inputs are held back."""

NESTED = "nested"
"""How the names of those begin in which functions wait for calls of their own."""

AHEAD = "/ahead"
"""After the name of a scenario: one call at a time reads its references ahead."""

GIVEN = "/given"
"""After a level: functions are given keys by reference; on odd seeds, queued calls let go of the values."""
WITH_GIVEN = ("", STORES, FUSED)

MIXED = "/mixed"
"""After a level: keys are deleted, take the results of calls, and are read together by clients."""
WITH_MIXED = ("", STORES, AMBUSH, FUSED + STORES)

PILED = "/piles"
"""After a level: keys hold sets, maps and counters. A function at ``atomic`` cannot write those."""
WITH_PILES = tuple(level for level in LEVELS if level != "atomic")

LETTERS = "/letters"
"""After a level: functions tell each other of what they have written."""

DELETING = "/deleting"
"""After a level: keys are put and deleted in turn, across restarts."""

CONTESTED = "/contested"
"""After a level: keys are put and deleted by all at once."""

MOVING = "/moving"
"""After that: up to four stores keep each key, they join and leave often, and some hear of that late."""
WITH_CONTESTED = ("", STORES, AMBUSH, MOVING)

_RESTARTING = {
    RESTARTS: (False, 0),
    ESTATES: (True, 0),
    FULL: (True, 0),
    ABROAD: (True, 2),
    ABROAD + FULL: (True, 2),
}
"""The scenarios with restarts: whether there are several stores, and how many other hosts."""
WITH_DELETING = tuple(_RESTARTING)

FIRST = "/first"
"""After the name of a scenario: calls that have waited for their lease leave together."""

IN_COMPANY = (
    KEYED_MANY,
    MANY,
    STRETCHES,
    SCATTERED,
    WEBS,
    HASTY,
    PARTS,
    TOTALS,
    SIBLINGS,
    LOADS,
    LIMITS,
    SILENT,
    URGENT,
    *BEGUN_ONCE,
)
"""Those in which calls travel together."""

SCENARIOS: dict[str, Callable[[World], list[str]]] = {
    "calls": calls.drive,
    "calls" + STORES: calls.drive_several,
    "calls" + TIGHT: calls.drive_several,
    MANY: calls.drive_many,
    STRETCHES: calls.drive_stretches,
    SCATTERED: calls.drive_scattered,
    WEBS: calls.drive_webs,
    HASTY: calls.drive_hasty,
    PARTS: shuffles.drive,
    TOTALS: calls.drive_totals,
    KEYED: calls.drive_keyed,
    KEYED_LIMITS: calls.drive_keyed_limits,
    KEYED_MANY: calls.drive_keyed_many,
    BACKLOGS: calls.drive_backlogs,
    SIBLINGS: calls.drive_siblings,
    LOADS: calls.drive_loads,
    LIMITS: calls.drive_limits,
    SILENT: calls.drive_many,
    RELIEF: calls.drive_relief,
    REFERRING: calls.drive_referring,
    ASSORTED: calls.drive_assorted,
    BEHIND: calls.drive_relief,
    STUCK: sticking.drive,
    URGENT: calls.drive_urgent,
    SWAPS: calls.drive_swaps,
    ALONE: calls.drive_alone,
    IN_TURN: calls.drive_in_turn,
    BLOCKS: executions.drive_blocks,
    VERSIONS: versions.drive,
    VERSIONS + TIGHT: versions.drive,
    LISTING: listing.drive,
    **{name + stores: filling.drive for name in (FILLING, LIGHT) for stores in ("", STORES)},
    **{f"{NESTED}/{name}": partial(nested.drive, kind) for name, kind in nested.KINDS.items()},
    **{level + stores: executions.at(level) for stores in ("", STORES, AMBUSH) for level in LEVELS},
    **{level + RACES + stores: races.at(level) for stores in ("", STORES) for level in LEVELS},
    **{level + FUSED + stores: executions.fused_at(level) for stores in ("", STORES) for level in LEVELS},
    **{level + OVERTAKING: overtaking.at(level) for level in LEVELS},
    **{level + VOLLEYS: volleys.at(level) for level in LEVELS},
    **{level + GIVEN + more: references.at(level, FUSED in more) for more in WITH_GIVEN for level in LEVELS},
    **{level + MIXED + more: mixed.at(level, FUSED in more) for more in WITH_MIXED for level in LEVELS},
    **{level + PILED + more: executions.piled_at(level) for more in ("", AMBUSH) for level in WITH_PILES},
    **{level + LETTERS + more: letters.at(level) for more in ("", AMBUSH) for level in ("lww", "dsc")},
    **{level + CHAINS: partial(chains.drive, level) for level in LEVELS if level in CAUSAL},
    **{level + name: restarts.at(level, *how) for name, how in _RESTARTING.items() for level in LEVELS},
}
"""By name: drives a world, and returns what is wrong with its history."""
SCENARIOS |= {
    name.replace("atomic", "atomic" + HEAVY): drive for name, drive in SCENARIOS.items() if "atomic" in name
}
SCENARIOS |= {
    level + DELETING + name: partial(restarts.drive, level, *how, deletes=True)
    for level in ("lww", "dsc")
    for name, how in _RESTARTING.items()
}
SCENARIOS |= {
    level + CONTESTED + more: partial(contested.drive, level)
    for level in ("lww", "dsc")
    for more in WITH_CONTESTED
}
SCENARIOS |= {name + FIRST: SCENARIOS[name] for name in (MANY, WEBS, LOADS, RELIEF, "dsc" + VOLLEYS)}
SCENARIOS |= {name + AHEAD: SCENARIOS[name] for name in (SCATTERED, "atomic" + VOLLEYS)}


class Report(NamedTuple):
    """What became of a seed."""

    seed: int
    profile: str
    violations: list[str]
    world: World


def run(
    seed: int,
    mutant: Mutant = HONEST,
    profile: str | None = None,
    trace: Callable[[str], None] | None = None,
    scenario: str | None = None,
) -> Report:
    """Run a seed, in the scenario that is to notice the mutant, and check what its clients saw."""
    scenario = scenario or mutant.scenario
    plan, config = _setting(
        seed, scenario.removesuffix(FIRST).removesuffix(AHEAD), faults.plan(seed, profile)
    )
    config = replace(config, first_volley_min=2 if scenario.endswith(FIRST) else 0)
    if scenario.endswith(AHEAD):
        config = replace(config, ahead_min=1, ahead_bytes_max=0)
        if seed % 2:  # it grows, and calls share their fetches
            config = replace(config, ahead_min=2, ahead_bytes_max=Config().ahead_bytes_max)
    world = World(seed, plan, faults.with_or_without_riding(seed, config), mutant, trace)
    try:
        violations = SCENARIOS[scenario](world)
    except Exception as error:  # a core that fails an assertion is a finding like any other
        violations = [f"crash: {type(error).__name__} {error} ({_place(error)})"]
    return Report(seed, plan.profile, violations, world)


def _setting(seed: int, scenario: str, plan: Faults) -> tuple[Faults, Config]:
    """What goes wrong in a scenario, and the runtime's configuration."""
    if scenario.endswith(AMBUSH):
        plan = faults.in_ambush(seed, plan)
    if scenario.endswith(ESTATES):
        plan = faults.dying(seed, plan)
    if scenario in BEGUN_ONCE:
        plan = faults.plan(seed, "calm")
    if scenario in (SILENT, *BEGUN_ONCE) or (
        scenario.startswith((NESTED, PARTS, TOTALS, URGENT, SIBLINGS, LOADS)) and seed % 3 == 2
    ):
        plan = faults.silencing(seed, plan)
    if scenario == BEHIND:
        plan = faults.falling_behind(seed, plan)
    if scenario.startswith((VERSIONS, LISTING, LIGHT)):
        plan = faults.moving(seed, plan)
    if scenario.endswith(MOVING):
        plan = faults.lagging(seed, plan)
    if scenario.startswith(FILLING) or scenario.endswith(FULL):
        plan = faults.filling(plan)
    config = faults.config(seed, plan)
    if scenario.startswith(FILLING):
        config = faults.with_little_room(seed, config)
    if scenario.startswith(LIGHT):
        config = replace(config, durability="memory")
    if scenario.endswith((STORES, AMBUSH, VERSIONS, LISTING, TIGHT, MOVING)):
        config = faults.with_stores(seed, config)
    if scenario.endswith(TIGHT):
        config = faults.with_little_memory(seed, config)
    if scenario.endswith(AMBUSH):
        config = faults.copied(seed, config)
    if scenario.endswith(MOVING):
        config = faults.much_copied(seed, config)
    if scenario.endswith((ESTATES, FULL)):
        config = faults.with_estates(seed, config)
    if ABROAD in scenario:
        config = faults.with_hosts(seed, config)
    if scenario in IN_COMPANY or scenario.endswith(VOLLEYS):
        config = faults.with_company(seed, config)
    if scenario == MANY and seed % 2 == 0:
        config = replace(config, chunk_queued_min=6 if seed % 8 == 6 else 2, chunks_min=1)
    if FUSED in scenario or scenario.startswith(KEYED):
        config = faults.with_fusing(seed, config)
    if (scenario == BACKLOGS and seed % 2) or scenario.endswith((OVERTAKING, f"{NESTED}/deep")):
        config = faults.with_narrow_windows(seed, config)
    if scenario == TOTALS:
        config = replace(config, window_min=0, window_bytes_max=0)
    if scenario == SWAPS:
        config = replace(config, function_versions_max=2)
    if scenario.startswith(NESTED):
        config = nested.KINDS[scenario.removeprefix(f"{NESTED}/")].configured(seed, config)
    if GIVEN in scenario and seed % 2:
        config = replace(config, held_bytes_max=0)
    if HEAVY in scenario:
        config = replace(config, records_bytes_max=0)
    return plan, config


def _place(error: Exception) -> str:
    frame = traceback.extract_tb(error.__traceback__)[-1]
    return f"{PurePath(frame.filename).name} line {frame.lineno}"
